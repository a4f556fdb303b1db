//! The verbs of `plimsoll artifacts`.

use clap::Subcommand;

use crate::options::PageArguments;
use crate::projections::arguments::{CursorArguments, ImportArguments, PostArguments, UndeleteArguments};
use crate::projections::delete::DeleteArguments;
use crate::projections::export::ExportArguments;
use crate::projections::mirror::MirrorArguments;
use crate::projections::watch::WatchArguments;
use crate::projections::writes::WritesCommand;

#[derive(Debug, Subcommand)]
pub(crate) enum ArtifactsCommand {
    #[command(flatten)]
    Request(Box<ArtifactsRequest>),
    /// Export the statuses in a data directory as files for `plimsoll artifacts import`
    ///
    /// Use it to move to another cluster or storage engine. Each tenant gets its own file, which you import with that tenant's API token.
    /// Each line has the author and the times of its transition. An import keeps ids, order and ages, but its token becomes the author.
    /// Undone transitions and erased values are left out. Deleted artifacts are only listed, in TENANT.retired and TENANT.deletions.
    #[command(after_help = "\
Example:
  $ plimsoll artifacts export --data-dir /var/lib/plimsoll exported
  exported 120000 transitions
    exported/acme.ndjson
  $ plimsoll artifacts import exported/acme.ndjson")]
    Export(ExportArguments),
}

/// The verbs that send requests to a node.
#[derive(Debug, Subcommand)]
pub(crate) enum ArtifactsRequest {
    /// Post a transition: the new status of an artifact
    ///
    /// It is safe to post the same transition again, even to another node. A node recognises its `transition_id` while the artifact exists,
    /// and for at least 7 days after the artifact is deleted (setting `retention_s`).
    ///
    /// The latest transition determines the status, ordered by `occurred_at` or else by when it was first accepted. The command reports if
    /// yours is superseded. A transition without a status only resolves refs, or sets a title, a url or attributes.
    #[command(after_help = "\
Example:
  $ echo '{\"artifact_id\": \"spec-login-flow\", \"transition_id\": \"T-1\",
           \"status\": \"in_review\"}' | plimsoll artifacts post -
  accepted 2026-04-22T18:04:11.000000001+00:00/00c0ffee00c0ffee/9f86d081884c7d65")]
    Post(PostArguments),
    /// Show the version of an artifact, or wait for a change
    ///
    /// The version is a string that changes whenever the artifact does, and only then.
    #[command(after_help = "\
Examples:
  Wait up to a minute for a change of the artifact:
    $ plimsoll artifacts cursor spec-login-flow --if-none-match \"$VERSION\" --wait 60
  Wait until a transition that was posted at another node is visible here:
    $ plimsoll artifacts cursor spec-login-flow --contains T-1 --wait 30")]
    Cursor(CursorArguments),
    /// Follow changes, or run a command when an artifact gets a status
    ///
    /// With at most --prefix and --from, each line shows a change's position, artifact, version, status and attributes, or "retired" if it
    /// was deleted. After a lost connection, the command resumes on any member without a gap, but may repeat a change.
    ///
    /// Any other filter, --state, --existing or a command makes it a job. A job runs the command, or else prints a line, when an artifact
    /// enters the selection. It does not do so for a repeat of the status, or for a write that is superseded or undone. A command that
    /// fails is retried for as long as the artifact is selected.
    ///
    /// The command gets the artifact as JSON on standard input, and the variables `PLIMSOLL_ARTIFACT_ID`, `PLIMSOLL_STATUS`,
    /// `PLIMSOLL_RUN_KEY` and `PLIMSOLL_FRESHNESS`. A crash can repeat a run, which then has the same key.
    ///
    /// With --conflicted, the job instead runs once for each lost decision of a selected artifact. The command then also gets
    /// `PLIMSOLL_LOST_STATUS`, which is empty for a deletion, `PLIMSOLL_LOST_AUTHOR` and `PLIMSOLL_LOST_TRANSITION_ID`.
    #[command(after_help = "\
Examples:
  $ plimsoll artifacts watch --prefix docs/decisions/
  $ plimsoll artifacts watch --status approved --prefix specs/ --state approved.state -- ./create-tickets.sh
  $ plimsoll artifacts watch --group failed --state failed.state --once -- ./send-message.sh
  $ plimsoll artifacts watch --conflicted --state conflicts.state -- ./tell-them.sh")]
    Watch(Box<WatchArguments>),
    /// Explain why an artifact has its status and refs
    ///
    /// Shows the transition that decided the status, each attribute and each ref on this node, the open and the settled conflicts, and the
    /// members that currently store a different version. For a deleted artifact, it shows who deleted it and when, and its last status.
    #[command(after_help = "\
Example:
  $ plimsoll artifacts explain spec-login-flow")]
    Explain {
        /// The artifact.
        #[arg(value_name = "ARTIFACT_ID")]
        artifact_id: String,
    },
    /// List the artifacts that have conflicts, including deleted ones
    ///
    /// Each line names the artifact's lost decisions, its refs that were resolved twice, and its transition ids that were used twice. Unlike
    /// `list --conflicted`, it also shows an artifact whose deletion has won over a status. `plimsoll get` says how to settle a lost decision.
    #[command(after_help = "\
Example:
  $ plimsoll artifacts conflicts
  spec-login-flow  lost: approved by ann
  spec-export      lost to a deletion: in_review by bob")]
    Conflicts(PageArguments),
    /// Delete artifacts, by id or with the filters of `list`
    ///
    /// You can undo this with `plimsoll artifacts undelete` until the transitions are purged. A later transition also recreates the
    /// artifact, without its refs. You can also delete an artifact whose statuses are all undone, so that it is purged.
    ///
    /// With ids, the command does not retry if a response is lost, because that could delete a newer status. Check the artifact before you
    /// retry.
    ///
    /// With filters, it shows what it would delete, asks first, and prints the command that reverses it. It spares an artifact that changes
    /// meanwhile, and is safe to repeat. It exits with 5 if nothing matches. Without --force, it also exits with 5 if a filter looks like a
    /// mistake, and with 3 if the node is not current.
    #[command(after_help = "\
Examples:
  $ plimsoll artifacts delete spec-login-flow
  $ plimsoll artifacts delete spec-login-flow --if-match \"$VERSION\"
  $ plimsoll artifacts delete spec-login-flow --ack regions=2
  $ plimsoll artifacts delete --prefix builds/ --group done --older-than 90d")]
    Delete(DeleteArguments),
    /// Restore deleted artifacts with their values, refs and history
    ///
    /// This undoes the deletions that hide an artifact. It works until the artifact is purged, 14 days after the delete (twice the setting
    /// `retention_s`). Artifacts that are not deleted are skipped, so the command is safe to repeat. The exit code is 5 if an artifact is
    /// unknown or purged, but the others are still restored.
    #[command(after_help = "\
Examples:
  $ plimsoll artifacts undelete spec-login-flow
  $ plimsoll artifacts undelete --since 2026-12-24T18:00:00Z --author ci --dry-run")]
    Undelete(UndeleteArguments),
    #[command(flatten)]
    Writes(WritesCommand),
    /// Keep a copy of all statuses in a SQLite file
    ///
    /// The file contains tables of artifacts, attributes and refs. They are updated until you stop the command, and the next run resumes
    /// from there. Rows of deleted artifacts and refs remain, with NULL as their status or kind, so that tools that copy rows see the
    /// change.
    #[command(after_help = "\
Examples:
  $ plimsoll artifacts mirror --sqlite projections.db
  $ plimsoll artifacts mirror --sqlite projections.db --once
  $ plimsoll artifacts mirror --migration > migrations/0001_plimsoll.sql")]
    Mirror(MirrorArguments),
    /// Post a file of transitions
    ///
    /// The file contains one transition per line (NDJSON) and can be of any size. JSON arrays and multi-line objects also work. Lines from
    /// standard input or a named pipe are posted as they arrive, with no idle timeout.
    ///
    /// Lines are posted in order. A rejected line is reported, and the import continues. Later lines of the same artifact are held back, so
    /// that the artifact does not end with a wrong status, and no callback precedes its pending ref. --refused writes all of these lines to
    /// a file, which you can correct and import.
    ///
    /// If a temporary failure persists, the import stops with exit code 3. With --resume, repeating the command continues at that line.
    /// Starting over is also safe, because accepted lines are not applied twice.
    #[command(after_help = "\
Example:
  $ plimsoll artifacts import history.ndjson --resume history.state --refused refused.ndjson
  imported 120000 lines in 14.2 s (8450 a second): 119998 accepted, 0 repeated, 2 refused")]
    Import(ImportArguments),
}
