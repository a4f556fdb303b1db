//! `plimsoll compare`.

use clap::Args;
use plimsoll_client::wire::http::v1::{ComparedChange, Comparison, ComparisonSide, Direction, SideKind};
use plimsoll_client::wire::problem::Kind;
use plimsoll_client::{
    Client, CommitRef, CompareQuery, Consistency, Error, PageQuery, PullRequestName, RepositoryName, UnixNanos,
    markdown_text,
};
use plimsoll_node::platform::system_time;

use crate::checkout::resolved;
use crate::failure::Failure;
use crate::options::ConsistencyArguments;
use crate::printer::age::age;
use crate::printer::table::{short, table};
use crate::printer::{Lines, Printer, one_line};
use crate::whereabouts::{or_local, trouble};

/// Longer titles are cut in the table, so that one does not push the last column off the screen.
const TITLE_LETTERS_MAX: usize = 72;

/// How often a comparison is read from its first page.
const READINGS_MAX: u32 = 3;

/// How many missing changes the error names.
const NAMED_MAX: usize = 10;

#[derive(Debug, Args)]
pub(crate) struct CompareArguments {
    /// The old side, such as the target environment, or both sides as FROM..TO.
    from: String,
    /// The new side. If FROM is an environment, the default is the previous environment, last green, or the default branch. Otherwise, it
    /// is the default branch.
    to: Option<String>,
    /// The repository, if both sides exist in several.
    #[arg(long, value_name = "NAME")]
    repository: Option<String>,
    /// Write release notes in Markdown, even to a file or a pipe.
    #[arg(long)]
    markdown: bool,
    /// Exit with 4 if the new side lacks a change or a revert that the old one has, such as a hotfix that is not merged back. This needs a quorum.
    #[arg(long)]
    fail_if_missing: bool,
    /// A pull request or commit that may be missing. It can be repeated.
    #[arg(long, value_name = "CHANGE", requires = "fail_if_missing", value_delimiter = ',')]
    allow: Vec<String>,
    /// Read the git clone in this folder instead of querying a node. Environments and verdicts are not available.
    #[arg(long)]
    pub(crate) local: bool,
    #[command(flatten)]
    consistency: ConsistencyArguments,
}

pub(crate) async fn run(client: &Client, arguments: &CompareArguments, printer: &mut Printer) -> Result<(), Failure> {
    let comparison = all_pages(client, arguments).await?;
    if arguments.markdown {
        printer.raw(release_notes(&comparison).as_bytes())?;
    } else {
        printer.answer(&comparison, || Lines::of(&text(&comparison, system_time())))?;
    }
    if let Some(stale) = &comparison.stale_history {
        printer.remark(format!("{}. Branches and tags may have moved since.", trouble(stale)));
    }
    if arguments.fail_if_missing {
        check_missing(&comparison, &arguments.allow, printer)?;
        check_current(&comparison)?;
        return doubt_of_sides(&comparison).map_or(Ok(()), |doubt| {
            Err(Failure::Undoes {
                detail: format!("{doubt}. Until its next deployment, name the commit that runs there"),
            })
        });
    }
    if let Some(doubt) = doubt_of_sides(&comparison) {
        printer.remark(format!("{doubt}."));
    }
    Ok(())
}

/// A branch or a tag may have got a hotfix since the node could last read it.
fn check_current(Comparison { from, to, stale_history, .. }: &Comparison) -> Result<(), Failure> {
    let moving = [from, to].into_iter().find(|side| matches!(side.kind(), SideKind::Branch | SideKind::Tag));
    let Some(side) = moving.filter(|_| stale_history.is_some()) else { return Ok(()) };
    Err(Failure::Passing {
        detail: format!("{} may have moved since the node read it: try again, or name its commit", side.name),
    })
}

fn doubt_of_sides(Comparison { from, to, .. }: &Comparison) -> Option<String> {
    [from, to]
        .into_iter()
        .find_map(|side| Some(one_line(&format!("{} may have other changes: {}", side.name, side.doubt.as_ref()?))))
}

fn check_missing(
    Comparison { repository, from, to, items, .. }: &Comparison,
    allowed: &[String],
    printer: &mut Printer,
) -> Result<(), Failure> {
    let repository = repository.as_deref().map(RepositoryName::new);
    let is_named = |change: &ComparedChange, name: &String| is_named(change, repository.as_ref(), name.trim());
    let mut missing = Vec::new();
    for change in items.iter().filter(|change| change.is_missing()) {
        let what = format!("{}{}", if change.reason.is_none() { "the revert of " } else { "" }, change.label());
        if allowed.iter().any(|name| is_named(change, name)) {
            printer.remark(format!("It is allowed that {what} is missing."));
        } else {
            missing.push(what);
        }
    }
    if missing.is_empty() {
        return Ok(());
    }
    for unused in allowed.iter().filter(|name| !name.is_empty() && !items.iter().any(|change| is_named(change, name))) {
        printer.remark(format!("--allow {} names no change of this comparison.", one_line(unused)));
    }
    let more = if missing.len() > NAMED_MAX { " and more" } else { "" };
    let named = missing[..missing.len().min(NAMED_MAX)].join(", ");

    Err(Failure::Undoes {
        detail: format!(
            "{} lacks {named}{more}, which {} has: merge that, or excuse it with --allow",
            to.name, from.name
        ),
    })
}

async fn all_pages(client: &Client, arguments: &CompareArguments) -> Result<Comparison, Failure> {
    let (from, to) = match (arguments.from.split_once(".."), &arguments.to) {
        (Some(range), None) => both_sides(range),
        (_, to) => (arguments.from.as_str(), to.as_deref()),
    };
    let mut sides = CompareQuery::new(&resolved(from).await?);
    if let Some(to) = to {
        sides.to = Some(resolved(to).await?);
    }
    sides.repository.clone_from(&arguments.repository);
    // A gate must not miss the hotfix that another region has just reported.
    let consistency = if arguments.fail_if_missing { Consistency::Latest } else { arguments.consistency.into() };
    let mut attempts = 1;
    loop {
        match read_pages(client, &sides, consistency).await {
            // The changes are no longer those of the first page.
            Err(error) if error.kind() == Some(Kind::PositionGone) && attempts < READINGS_MAX => attempts += 1,
            read => return read.map_err(or_local("compare")),
        }
    }
}

async fn read_pages(client: &Client, sides: &CompareQuery, consistency: Consistency) -> Result<Comparison, Error> {
    let read = async |page| client.compare(sides, &PageQuery { limit: Some(1_000), page }, consistency).await;
    let mut whole = read(None).await?;
    while let Some(next) = whole.next.take() {
        let page = read(Some(next)).await?;
        whole.items.extend(page.items);
        whole.next = page.next;
    }
    Ok(whole)
}

/// The sides of `A..B` or `A...B`. As in git, a side that is left out is `HEAD`.
fn both_sides<'a>((from, to): (&'a str, &'a str)) -> (&'a str, Option<&'a str>) {
    let or_head = |side: &'a str| if side.is_empty() { "HEAD" } else { side };
    (or_head(from), Some(or_head(to.strip_prefix('.').unwrap_or(to))))
}

/// Whether a name is that of a change in `repository`. A backport stands for its original. Unlike `where`, this takes no abbreviated
/// repository: only the node knows whether `web` is ambiguous.
fn is_named(change: &ComparedChange, repository: Option<&RepositoryName>, name: &str) -> bool {
    let is_here = |named: &RepositoryName| named.as_str().is_empty() || Some(named) == repository;
    let copy = change.evidence.as_ref().map(|copy| (&copy.pull_request, &copy.commit));
    let mut forms = [(&change.pull_request, &change.commit)].into_iter().chain(copy);
    if let Some(named) = PullRequestName::typed(name) {
        let has_number = |own: &str| PullRequestName::numbered(own).is_some_and(|own| own.number == named.number);
        is_here(&named.repository) && forms.any(|(number, _)| number.as_deref().is_some_and(has_number))
    } else if let Some(named) = CommitRef::parse(name) {
        named.may_be_in(repository) && forms.any(|(_, commit)| commit.starts_with(named.digits()))
    } else {
        false
    }
}

fn text(comparison: &Comparison, now: UnixNanos) -> String {
    let Comparison { from, to, arrives, leaves, items, .. } = comparison;
    let count = |count: u64, noun: &str, verb: &str| match (count, noun) {
        (1, _) => format!("1{noun} {verb}s"),
        (_, "") => format!("{count} {verb}"),
        _ => format!("{count}{noun}s {verb}"),
    };
    let summary = match (*arrives, *leaves) {
        (0, 0) => "the same changes".to_owned(),
        (arrives, 0) => count(arrives, " change", "arrive"),
        (0, leaves) => count(leaves, " change", "leave"),
        (arrives, leaves) => format!("{}, {}", count(arrives, " change", "arrive"), count(leaves, "", "leave")),
    };
    let row = |change: &ComparedChange| {
        let sign = if change.direction() == Direction::Arrives { '+' } else { '-' };
        let cut = if change.title.chars().count() > TITLE_LETTERS_MAX { "…" } else { "" };
        [
            format!("  {sign} {}", change.label()),
            format!("{:.TITLE_LETTERS_MAX$}{cut}", change.title),
            detail(change, now),
        ]
    };
    let heading = one_line(&format!("{} → {}: {summary}", side(from), side(to)));
    format!("{heading}\n{}", table(items.iter().map(row))).trim_end().to_owned()
}

fn side(side: &ComparisonSide) -> String {
    match side.kind() {
        SideKind::Tag | SideKind::Commit => side.name.clone(),
        _ => format!("{} ({})", side.name, side.tag.as_deref().unwrap_or_else(|| short(&side.commit))),
    }
}

fn detail(change: &ComparedChange, now: UnixNanos) -> String {
    let verb = if change.pull_request.is_some() { "merged" } else { "pushed" };
    let when = UnixNanos::parse(&change.at)
        .filter(|_| change.reason.is_none())
        .map(|at| format!("{verb} {} ago", age(now.since(at))));
    let validation = change.validation.as_ref().map(|state| state.replace('_', " "));
    [when.as_deref(), validation.as_deref(), change.cause(), change.doubt.as_deref()]
        .into_iter()
        .flatten()
        .collect::<Vec<_>>()
        .join(", ")
}

/// A forge links the numbers and the commits by itself.
fn release_notes(Comparison { from, to, items, .. }: &Comparison) -> String {
    let mut lines = vec![format!("## From {} to {}", markdown_text(&side(from)), markdown_text(&side(to)))];
    for group in items.chunk_by(|one, next| one.direction == next.direction) {
        let heading = if group[0].direction() == Direction::Arrives { "New" } else { "No longer included" };
        lines.push(format!("\n### {heading}\n"));
        lines.extend(group.iter().map(|change| {
            let facts: Vec<_> =
                [Some(change.label()), change.cause(), change.doubt.as_deref()].into_iter().flatten().collect();
            format!("- {} ({})", markdown_text(&change.title), facts.join(", "))
        }));
    }
    lines.extend(items.is_empty().then(|| "\nNo changes.".to_owned()));
    lines.join("\n") + "\n"
}
