//! `plimsoll compare`.

use std::time::Duration;

use clap::Args;
use plimsoll_client::wire::http::v1::{ComparedChange, Comparison, ComparisonSide, Direction, SideKind};
use plimsoll_client::{Client, CommitRef, CompareQuery, Consistency, PageQuery, UnixNanos, markdown_text};
use plimsoll_node::platform::system_time;

use crate::checkout::resolved;
use crate::failure::Failure;
use crate::options::ConsistencyArguments;
use crate::printer::table::{short, table};
use crate::printer::{Lines, Printer, one_line};
use crate::whereabouts::{or_local, trouble};

/// Longer titles are cut in the table, so that one does not push the last column off the screen.
const TITLE_LETTERS_MAX: usize = 72;

/// How many missing changes the error names.
const NAMED_MAX: usize = 10;

#[derive(Debug, Args)]
pub(crate) struct CompareArguments {
    /// The old side, such as the environment that is to be deployed to. Or both sides, as FROM..TO.
    from: String,
    /// The new side. After an environment, the default is the previous environment, last green, or the default branch. After anything
    /// else, it is the default branch.
    to: Option<String>,
    /// The repository, if several have both sides.
    #[arg(long, value_name = "NAME")]
    repository: Option<String>,
    /// Write release notes in Markdown, also into a file or a pipe.
    #[arg(long)]
    markdown: bool,
    /// Exit with 4 if the new side lacks a change or a revert that the old one has, such as a hotfix that is not merged back. This needs a quorum.
    #[arg(long)]
    fail_if_missing: bool,
    /// A pull request or commit that may be missing. It can be repeated.
    #[arg(long, value_name = "CHANGE", requires = "fail_if_missing", value_delimiter = ',')]
    allow: Vec<String>,
    /// Read the git clone in this folder, and ask no node. It has tags, branches and commits, but no environments.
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
    if arguments.fail_if_missing { check_missing(&comparison, &arguments.allow, printer) } else { Ok(()) }
}

fn check_missing(
    Comparison { from, to, items, .. }: &Comparison,
    allowed: &[String],
    printer: &mut Printer,
) -> Result<(), Failure> {
    let mut missing = Vec::new();
    for change in items.iter().filter(|change| change.is_missing()) {
        let what = format!("{}{}", if change.reason.is_none() { "the revert of " } else { "" }, change.label());
        if allowed.iter().any(|name| is_named(change, name.trim())) {
            printer.remark(format!("It is allowed that {what} is missing."));
        } else {
            missing.push(what);
        }
    }
    if missing.is_empty() {
        return Ok(());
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
    let read = async |page| {
        let found = client.compare(&sides, &PageQuery { limit: Some(1_000), page }, consistency).await;
        found.map_err(or_local("compare"))
    };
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

/// By its number, alone or after its repository or in its URL, or by its commit. A backport stands for its original.
fn is_named(change: &ComparedChange, name: &str) -> bool {
    let copy = change.evidence.as_ref().map(|copy| (&copy.pull_request, &copy.commit));
    let name = name.trim_end_matches('/').to_ascii_lowercase();
    let (place, number) = name.rsplit_once(['#', '!', '/']).unwrap_or(("", &name));
    let repository = change.of.split(['#', '@']).next().unwrap_or_default();
    let is_here = place.is_empty() || format!("/{place}/").contains(&format!("/{repository}/"));
    [(&change.pull_request, &change.commit)].into_iter().chain(copy).any(|(pull_request, commit)| {
        (is_here && pull_request.as_ref().is_some_and(|own| own.trim_start_matches(['#', '!']) == number))
            || CommitRef::parse(&name).is_some_and(|named| commit.starts_with(named.digits()))
    })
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

fn age(age: Duration) -> String {
    match age.as_secs() {
        seconds @ ..60 => format!("{seconds} s"),
        seconds @ 60..3_600 => format!("{} min", seconds / 60),
        seconds @ 3_600..172_800 => format!("{} h", seconds / 3_600),
        seconds => format!("{} days", seconds / 86_400),
    }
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
