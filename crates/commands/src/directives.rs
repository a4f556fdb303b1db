//! `plimsoll directives`.

use std::io::Read as _;
use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use plimsoll_client::wire::http::v1::{
    DirectiveRevision, DirectiveSummary, DirectiveWritten, PatchDirective, PutDirective, PutPullRequestState,
};
use plimsoll_client::{Client, Consistency, VersionPrecondition};
use plimsoll_domain::text::decode;
use serde_json::json;

use crate::failure::Failure;
use crate::input::open_bytes;
use crate::options::{ConsistencyArguments, PageArguments};
use crate::printer::pagination::{Layout, all_items, print_pages};
use crate::printer::table::to_the_second;
use crate::printer::table::{NOTHING, table};
use crate::printer::{Lines, Printer};

/// What is done with a directive.
#[derive(Debug, Subcommand)]
pub(crate) enum DirectiveCommand {
    /// Write a directive
    ///
    /// To replace an existing text, give the version that you have read with --if-match. This prevents overwriting other people's changes.
    /// With --pr-url and no file, the text stays as it is, and a revision of it is saved for that pull request.
    #[command(after_help = "\
Examples:
  $ plimsoll directives put login login.md --title 'Log in with a passkey'
  $ plimsoll directives put login --pr-url https://github.com/acme/web/pull/7
  $ plimsoll directives put login login.md --if-match 2")]
    Put(PutArguments),
    /// Show the text of a directive, or of one of its revisions
    #[command(after_help = "\
Examples:
  $ plimsoll directives get login > login.md
  $ plimsoll directives get login --revision latest-merged")]
    Get {
        /// The directive.
        id: String,
        /// A revision instead of the current text: its number, latest, or latest-merged.
        #[arg(long, value_name = "VERSION")]
        revision: Option<String>,
        /// How new the answer is.
        #[command(flatten)]
        consistency: ConsistencyArguments,
    },
    /// List directives, most recently changed first
    #[command(after_help = "\
Example:
  $ plimsoll directives list --limit 10")]
    List {
        /// Which part of them.
        #[command(flatten)]
        pages: PageArguments,
        /// How new the answer is.
        #[command(flatten)]
        consistency: ConsistencyArguments,
    },
    /// List the revisions of a directive, newest first
    #[command(after_help = "\
Example:
  $ plimsoll directives revisions login")]
    Revisions {
        /// The directive.
        id: String,
        /// How new the answer is.
        #[command(flatten)]
        consistency: ConsistencyArguments,
    },
    /// Compare two revisions of a directive
    #[command(after_help = "\
Examples:
  Show the changes since the last merged pull request:
    $ plimsoll directives diff login latest-merged current
  Compare two revisions:
    $ plimsoll directives diff login 1 3")]
    Diff {
        /// The directive.
        id: String,
        /// The first text: the number of a revision, latest, latest-merged, or current.
        #[arg(default_value = "latest")]
        from: String,
        /// The second text, named in the same way.
        #[arg(default_value = "current")]
        to: String,
        /// How new the answer is.
        #[command(flatten)]
        consistency: ConsistencyArguments,
    },
    /// Delete a directive and keep its revisions
    #[command(name = "delete")]
    #[command(after_help = "\
Example:
  $ plimsoll directives delete login")]
    Retire {
        /// The directive.
        id: String,
        /// Delete the directive only if it still has this version.
        #[arg(long, value_name = "VERSION")]
        if_match: Option<u64>,
    },
    /// Report the state of a pull request
    #[command(after_help = "\
Examples:
  $ plimsoll directives report https://github.com/acme/web/pull/7 closed
  $ plimsoll directives report $MERGE_REQUEST_URL merged --merge-commit $CI_COMMIT_SHA")]
    Report {
        /// The URL of the pull request.
        pr_url: String,
        /// The state: open, closed or merged.
        state: String,
        /// The full id of the merge commit, so that `plimsoll where` finds it on its branch.
        #[arg(long, value_name = "COMMIT")]
        merge_commit: Option<String>,
    },
}

/// What `directives put` takes.
#[derive(Debug, Args)]
pub(crate) struct PutArguments {
    /// The directive.
    id: String,
    /// A file with the text in Markdown, or - for standard input.
    #[arg(value_name = "FILE", required_unless_present_any = ["title", "pr_url", "pr_branch"])]
    file: Option<PathBuf>,
    /// The title for lists.
    #[arg(long)]
    title: Option<String>,
    /// The pull request that was opened for it.
    #[arg(long, value_name = "URL")]
    pr_url: Option<String>,
    /// The branch of the pull request.
    #[arg(long, value_name = "BRANCH")]
    pr_branch: Option<String>,
    /// Write only if the directive still has this version.
    #[arg(long, value_name = "VERSION", conflicts_with = "new")]
    if_match: Option<u64>,
    /// Write only if there is no such directive yet.
    #[arg(long, requires = "file")]
    new: bool,
}

/// Does it.
pub(crate) async fn run(client: &Client, command: &DirectiveCommand, printer: &mut Printer) -> Result<(), Failure> {
    match command {
        DirectiveCommand::Put(arguments) => put(client, arguments, printer).await,
        DirectiveCommand::Get { id, revision, consistency } => {
            get(client, id, revision.as_deref(), (*consistency).into(), printer).await
        }
        DirectiveCommand::List { pages, consistency } => list(client, pages, (*consistency).into(), printer).await,
        DirectiveCommand::Revisions { id, consistency } => revisions(client, id, (*consistency).into(), printer).await,
        DirectiveCommand::Diff { id, from, to, consistency } => {
            let compared = client.compare_directive(id, from, to, (*consistency).into()).await;
            let compared = compared.map_err(Failure::request(format!("compare texts of {id:?}")))?;
            match compared.unified.trim_end() {
                "" => printer.answer(&compared, || format!("{} and {} are the same", compared.from, compared.to)),
                _ => printer.document(&compared, &compared.unified),
            }
        }
        DirectiveCommand::Retire { id, if_match } => {
            let precondition = if_match.map_or(VersionPrecondition::NotReplaced, VersionPrecondition::Version);
            let retired = client.retire_directive(id, precondition).await;
            retired.map_err(Failure::request(format!("delete {id:?}")))?;
            printer.answer(&json!({"id": id, "retired": true}), || format!("deleted {id}"))
        }
        DirectiveCommand::Report { pr_url, state, merge_commit } => {
            let report = PutPullRequestState {
                pr_url: pr_url.clone(),
                pr_state: state.clone(),
                merge_commit: merge_commit.clone(),
            };
            let known = client.put_pull_request_state(&report).await;
            let known = known.map_err(Failure::request(format!("report the state of {pr_url}")))?;
            printer.answer(&known, || format!("{} is {}", known.pr_url, known.pr_state))
        }
    }
}

async fn put(client: &Client, arguments: &PutArguments, printer: &mut Printer) -> Result<(), Failure> {
    let PutArguments { id, file, title, pr_url, pr_branch, if_match, new } = arguments;
    let goal = file.as_deref().map(text_of).transpose()?;
    // What is not given stays as it is.
    let part = |text: &Option<String>| text.clone().map(Some);
    let patch =
        PatchDirective { title: part(title), goal: part(&goal), pr_url: part(pr_url), pr_branch: part(pr_branch) };
    let precondition = if_match.map_or(VersionPrecondition::NotReplaced, VersionPrecondition::Version);
    let changed = if *new { None } else { Some(client.patch_directive(id, &patch, precondition).await) };
    let mut is_new = false;
    let written = match (changed, goal) {
        (Some(changed), goal) if goal.is_none() || if_match.is_some() || !changed.as_ref().is_err_and(is_not_there) => {
            changed
        }
        (_, goal) => {
            is_new = true;
            let (title, pr_url, pr_branch) = (title.clone(), pr_url.clone(), pr_branch.clone());
            let directive = PutDirective { title, goal: goal.unwrap_or_default(), pr_url, pr_branch };
            client.put_directive(id, &directive, VersionPrecondition::Absent).await
        }
    };
    let written = written.map_err(|error| {
        let is_missing = is_not_there(&error);
        let hint = format!("To create it, give its text, and no --if-match: plimsoll directives put {id} FILE");
        Failure::Request {
            tried: format!("write {id:?}"),
            error: Box::new(error),
            hint: is_missing.then(|| hint.into()),
        }
    })?;
    let was_retired = is_new && written.summary.version > 1;
    printer.answer(&written, || match was_retired {
        true => format!("{}; it was deleted before, and now has only the fields that you gave", written_text(&written)),
        false => written_text(&written),
    })
}

fn is_not_there(error: &plimsoll_client::Error) -> bool {
    error.kind() == Some(plimsoll_client::wire::problem::Kind::NotFound)
}

fn written_text(written: &DirectiveWritten) -> String {
    let DirectiveSummary { id, version, pr_url, .. } = &written.summary;
    match (written.frozen_revision, pr_url) {
        (Some(revision), Some(url)) => format!("{id} has version {version}; revision {revision} is saved for {url}"),
        _ => format!("{id} has version {version}"),
    }
}

fn text_of(file: &Path) -> Result<String, Failure> {
    let mut bytes = Vec::new();
    let cannot =
        |error: std::io::Error| Failure::Config { detail: format!("cannot read {} as text: {error}", file.display()) };
    open_bytes(file)?.read_to_end(&mut bytes).map_err(cannot)?;
    Ok(decode(&bytes).map_err(|error| cannot(error.into()))?.into_owned())
}

async fn get(
    client: &Client,
    id: &str,
    revision: Option<&str>,
    consistency: Consistency,
    printer: &mut Printer,
) -> Result<(), Failure> {
    let cannot = || Failure::request(format!("read {id:?}"));
    if let Some(version) = revision {
        let revision = client.directive_revision(id, version, consistency).await.map_err(cannot())?;
        printer.document(&revision, revision.content.as_deref().unwrap_or_default())?;
        printer.flush()?;
        let DirectiveRevision { version, pr_url, pr_state, frozen_at, .. } = &revision;
        printer.remark(format!("revision {version}, saved {frozen_at} for {pr_url} ({pr_state})"));
        return Ok(());
    }
    let directive = client.directive(id, consistency).await.map_err(cannot())?;
    printer.document(&directive, &directive.goal)?;
    printer.flush()?;
    printer.remark(format!("version {}: to replace it, add --if-match {0}", directive.summary.version));
    Ok(())
}

async fn list(
    client: &Client,
    pages: &PageArguments,
    consistency: Consistency,
    printer: &mut Printer,
) -> Result<(), Failure> {
    let fetch =
        async |query: &_| client.directives(query, consistency).await.map_err(Failure::request("list the directives"));
    let layout = Layout::Table(["directive", "version", "changed", "open", "merged", "title"], row);
    print_pages(pages, fetch, |page| (&mut page.items, &page.next), layout, printer).await
}

fn row(directive: &DirectiveSummary) -> [String; 6] {
    let revision = |number: Option<u64>| number.map_or_else(|| NOTHING.to_owned(), |number| format!("v{number}"));
    [
        directive.id.clone(),
        directive.version.to_string(),
        to_the_second(&directive.updated_at),
        revision(directive.open_revision),
        revision(directive.latest_merged_revision),
        directive.title.clone().unwrap_or_default(),
    ]
}

async fn revisions(client: &Client, id: &str, consistency: Consistency, printer: &mut Printer) -> Result<(), Failure> {
    let fetch = async |query: &_| {
        client.directive_revisions(id, false, query, consistency).await.map(|page| (page.revisions, page.next))
    };
    let revisions = all_items(None, fetch).await.map_err(Failure::request(format!("list the revisions of {id:?}")))?;
    let row = |revision: &DirectiveRevision| {
        let DirectiveRevision { version, pr_state, frozen_at, pr_url, .. } = revision;
        [format!("v{version}"), pr_state.clone(), to_the_second(frozen_at), pr_url.clone()]
    };
    let header = ["revision", "state", "saved", "pull request"].map(str::to_owned);
    printer.answer(&json!({"revisions": revisions}), || match revisions.len() {
        0 => Lines::from(format!("{id} has no revisions: no pull request was opened for it")),
        _ => Lines::of(&table(std::iter::once(header).chain(revisions.iter().map(row)))),
    })
}
