//! The commands that send requests to a node.

use clap::Subcommand;
use plimsoll_client::UnixNanos;

use super::nouns::{EnvironmentsCommand, PackagesCommand, RepositoriesCommand};
use crate::cluster::forgetting::ForgetArguments;
use crate::cluster::ledger::{EventsArguments, LedgerCommand};
use crate::comparison::CompareArguments;
use crate::directives::DirectiveCommand;
use crate::environments::{DeployedArguments, EnvironmentArguments};
use crate::options::{AckArguments, ConsistencyArguments, PageArguments};
use crate::packages::{ManifestArguments, PackagesArguments, PullArguments, PushArguments};
use crate::projections::arguments::{
    CursorArguments, HistoryArguments, ImportArguments, PostArguments, UndeleteArguments,
};
use crate::projections::list::ListArguments;
use crate::projections::mirror::MirrorArguments;
use crate::projections::set::SetArguments;
use crate::projections::times::past_time;
use crate::projections::track::TrackArguments;
use crate::projections::writes::WritesCommand;
use crate::tokens::TokensCommand;
use crate::validation::ValidationCommand;
use crate::whereabouts::WhereArguments;

/// A command that sends requests to a node.
#[derive(Debug, Subcommand)]
pub(crate) enum DataCommand {
    /// Show a change's progress to production and what it is waiting for
    ///
    /// The steps are: asked for, tracked, merged, green, released, packaged, running. Unconfigured or unknown steps are omitted. If several
    /// things match, the command lists them. An artifact, such as a spec, gets a row for each of its pull requests, and --wait waits for
    /// all of them.
    ///
    /// With --wait, the command keeps waiting while nothing matches, and while no node with a quorum can be reached. The exit code is 0
    /// when the step is reached, 3 after the timeout, 4 if the change was closed or reverted, is red with --fail-on-red or is uncertain
    /// without --accept-doubts, and 5 if several things match.
    #[command(after_help = "\
Examples:
  $ plimsoll where https://github.com/acme/web/pull/7
  $ plimsoll where '#7'
  $ plimsoll where --local 7
  $ plimsoll where 4f1c2e9
  $ plimsoll where specs/queue-jobs.md --wait running:production --repository acme/web
  $ plimsoll where acme/web@v1.4.2
  $ plimsoll where acme/web#7 --wait released --accept-doubts
  $ plimsoll where acme/web#7 --wait running:eu-production --timeout 30m")]
    Where(WhereArguments),
    /// Show the changes that a deployment would add or remove
    ///
    /// Each side is an environment, green, a tag, a branch or a commit, tried in this order. The prefixes environment:, tag: and branch:
    /// choose one kind, and green:QUEUE a queue. Changes that reached the other side as a backport are omitted, as are changes added
    /// together with their revert.
    #[command(after_help = "\
Examples:
  $ plimsoll compare production
  $ plimsoll compare production staging
  $ plimsoll compare v3.5.1 v3.6.0 --markdown
  $ plimsoll compare --local v3.6.0..HEAD
  $ plimsoll compare production 4f1c2e9 --fail-if-missing --allow '#28660'")]
    Compare(CompareArguments),
    /// List the git repositories that a node follows
    Repositories {
        #[command(subcommand)]
        command: Option<RepositoriesCommand>,
        #[command(flatten)]
        pages: PageArguments,
    },
    /// Report that a commit, a tag, an image or a package runs in an environment
    ///
    /// Run this at the end of a deploy job. Plimsoll does not deploy anything itself. The package, and the two that ran there before it, do
    /// not expire.
    #[command(after_help = "\
Examples:
  $ plimsoll deployed --to production --or-later
  $ plimsoll deployed acme/web:main-4f1c2e9 --to staging --at 2026-12-24T18:30:00Z
  $ plimsoll deployed blake3:013c… --to eu-production --link https://eu.acme.example
  $ plimsoll deployed acme/web@4f1c2e9 --to staging
  $ plimsoll deployed acme/web@v1.4.2 --to lts")]
    Deployed(DeployedArguments),
    /// Show what runs where, and what ran there before
    ///
    /// Without a subcommand, this lists the environments.
    Environments {
        #[command(subcommand)]
        command: Option<EnvironmentsCommand>,
        #[command(flatten)]
        pages: PageArguments,
        #[command(flatten)]
        consistency: ConsistencyArguments,
    },
    /// Show an environment or its history, or delete it
    #[command(after_help = "\
Examples:
  $ plimsoll environments get eu-production
  $ plimsoll environments history eu-production --limit 3
  $ plimsoll environments delete preview-7")]
    Environment(EnvironmentArguments),
    /// Post the statuses of documents in git, such as ADRs, RFCs or specs
    ///
    /// Each file is an artifact, named by its path without the extension. Each commit that changes its status is a transition, with the
    /// time of the commit. The status is read from the front matter or header, or else from a Status section or a table row. The title and
    /// a link to the file are posted too. A moved file keeps its history, a deleted one gets the status removed, and templates are left
    /// out.
    ///
    /// The command is stateless, so it is safe to run repeatedly or concurrently. It refuses a commit that is not on the default branch, and
    /// ids that another repository has posted. The exit code is 1 if files were skipped.
    #[command(after_help = "\
Examples:
  $ plimsoll track 'docs/adr/*.md'
  146 artifacts, 305 transitions, 2 new
  $ plimsoll track --repository ../web --prefix web/ 'rfcs/*.md' 'specs/**/spec.yaml'")]
    Track(TrackArguments),
    /// Set the status, title, attributes or pull requests of an artifact
    ///
    /// The last command wins, on whichever node it ran. Setting the current status again does not reset its time. Unchanged values are
    /// skipped if all members confirm them within a second, and posted again otherwise.
    #[command(after_help = "\
Examples:
  $ plimsoll set spec-login-flow 'In review' --title 'Log in with a passkey'
  $ plimsoll set spec-login-flow --attribute owner=ann --attribute labels=api --attribute labels=web
  $ plimsoll set docs/adr/0002-queue-jobs --pull-request https://github.com/acme/web/pull/7")]
    Set(SetArguments),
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
           \"status\": \"in_review\", \"produced_refs\": []}' | plimsoll artifacts post -
  accepted 2026-04-22T18:04:11.000000001+00:00/00c0ffee00c0ffee/9f86d081884c7d65")]
    Post(PostArguments),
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
    /// Show the status of an artifact, with its pull requests and issues
    #[command(after_help = "\
Examples:
  $ plimsoll get spec-login-flow
  $ plimsoll --output json get spec-login-flow | jq -r .status")]
    Get {
        /// The artifact.
        #[arg(value_name = "ARTIFACT_ID")]
        artifact_id: String,
        /// Show its state at this time: RFC 3339, a day (its start in UTC), or a duration ago, such as 7d.
        #[arg(long, value_name = "TIME", value_parser = past_time)]
        as_of: Option<UnixNanos>,
    },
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
    /// Show the transitions of an artifact, newest first
    ///
    /// Each line shows a transition's time, change, author and id, truncated to 100 columns. JSON output contains all transitions as
    /// stored.
    #[command(after_help = "\
Examples:
  $ plimsoll history spec-login-flow --limit 10
  $ plimsoll history spec-login-flow --retired")]
    History(HistoryArguments),
    /// Explain why an artifact has its status and refs
    ///
    /// Shows the transition that decided the status, each attribute and each ref on this node, the conflicts that were resolved, and the members that
    /// currently store a different version. For a deleted artifact, it shows who deleted it and when, and its last status.
    #[command(after_help = "\
Example:
  $ plimsoll artifacts explain spec-login-flow")]
    Explain {
        /// The artifact.
        #[arg(value_name = "ARTIFACT_ID")]
        artifact_id: String,
    },
    /// List artifacts with their statuses and titles
    ///
    /// The columns are the status, the time it was set, the id and the title. The header is printed only on a terminal.
    #[command(after_help = "\
Examples:
  $ plimsoll list --group 'in review' --sort since
  $ plimsoll list --search queue
  $ plimsoll list --attribute owner=ann --show priority,labels
  $ plimsoll list --prefix docs/decisions/ --count
  $ plimsoll --output json list --all | jq -r .artifact_id")]
    List(Box<ListArguments>),
    /// Follow changes as they happen
    ///
    /// Each line shows a change's position, artifact, version, status and attributes, or "retired" if it was deleted. After a lost
    /// connection, the command resumes on any member without a gap, but may repeat a change.
    #[command(after_help = "\
Examples:
  $ plimsoll artifacts watch --prefix docs/decisions/
  $ plimsoll --output json artifacts watch | jq -r .artifact_id")]
    Watch {
        /// Only artifacts whose id begins with exactly this text, such as `docs/decisions/`.
        #[arg(long, value_name = "TEXT")]
        prefix: Option<String>,
        /// Resume after this position, printed by an earlier `watch` with the same prefix on any member.
        #[arg(long, value_name = "POSITION")]
        from: Option<String>,
    },
    /// Keep a copy of all statuses in a SQLite file
    ///
    /// The file contains a table of artifacts and a table of refs. They are updated until you stop the command, and the next run resumes
    /// from there. Rows of deleted artifacts and refs remain, with NULL as their status or kind, so that tools that copy rows see the
    /// change.
    #[command(after_help = "\
Examples:
  $ plimsoll artifacts mirror --sqlite projections.db
  $ plimsoll artifacts mirror --sqlite projections.db --once
  $ plimsoll artifacts mirror --migration > migrations/0001_plimsoll.sql")]
    Mirror(MirrorArguments),
    /// Delete artifacts
    ///
    /// You can undo this with `plimsoll artifacts undelete` until the transitions are purged. A later transition also recreates the
    /// artifact, without its refs. If the response is lost, the command does not retry, because that could delete a newer status. Check the
    /// artifact before you retry.
    #[command(after_help = "\
Examples:
  $ plimsoll artifacts delete spec-login-flow
  $ plimsoll artifacts delete spec-login-flow --if-match \"$VERSION\"
  $ plimsoll artifacts delete spec-login-flow --ack regions=2")]
    Delete {
        /// The artifacts. The command stops at the first failure.
        #[arg(value_name = "ARTIFACT_ID", required = true)]
        artifact_ids: Vec<String>,
        /// Delete the artifact only if it still has this version on the node. This makes a retry safe.
        #[arg(long, value_name = "VERSION")]
        if_match: Option<String>,
        #[command(flatten)]
        replication: AckArguments,
    },
    /// Restore deleted artifacts with their last status, its age and their refs
    ///
    /// This works until their transitions are purged, 14 days after the delete (twice the setting `retention_s`). Artifacts that are not
    /// deleted are skipped, so the command is safe to repeat. A transition that happened after the delete still wins, even if it is posted
    /// later. The exit code is 5 if an artifact is unknown or purged, but the others are still restored.
    ///
    /// An artifact with over 128 refs can need several transitions. Repeat the command to resume after an interruption.
    #[command(after_help = "\
Examples:
  $ plimsoll artifacts undelete spec-login-flow
  $ plimsoll artifacts undelete --since 2026-12-24T18:00:00Z --author ci --dry-run")]
    Undelete(UndeleteArguments),
    #[command(flatten)]
    Writes(WritesCommand),
    /// Write and read directives, which describe the goal of a piece of work
    ///
    /// When a pull request is opened for a directive, the directive's current text is saved as a revision.
    #[command(subcommand, alias = "directive")]
    Directives(DirectiveCommand),
    /// Validate a branch after each merge, and find its last green commit
    ///
    /// A queue is a branch that is validated, as set in the configuration file of the nodes. A request is the validation of one commit, and
    /// an attempt is one build for it.
    #[command(subcommand)]
    Validation(ValidationCommand),
    /// Push a folder as a package
    ///
    /// Only files that are not stored yet are uploaded. The command prints the id of the package and the digest of its manifest, which
    /// identifies its content, and reports when the package expires. After Ctrl-C, the same command continues the upload if the folder is
    /// unchanged.
    ///
    /// Hidden files are pushed too, and only an operator can delete a package before it expires. So the command refuses private files such as
    /// .env and .git until you exclude or include them. It also refuses links that lead out of the folder. Executable files stay
    /// executable, and symbolic links within the folder stay links. Empty folders and other permissions are left out. Warnings go to
    /// standard error, or to `warnings` of the JSON output.
    #[command(after_help = "\
Example:
  $ plimsoll packages push dist --name site --producer ci --subject acme/web@4f1c2e9
  7c1e9a530d2f6f6f blake3:013c…")]
    Push(PushArguments),
    /// Pull a package into a folder
    ///
    /// Each file is checked against the manifest before it is moved into place, replacing any existing file. Files that are up to date are
    /// not downloaded. A folder that has other files is refused, unless an option says what to do with them.
    ///
    /// Repeat the command to resume after an interruption. Partial downloads
    /// are kept in hidden files named `.plimsoll-…`. Symbolic links that would lead out of the folder are rejected.
    #[command(after_help = "\
Examples:
  $ plimsoll packages pull 7c1e9a530d2f6f6f site
  $ plimsoll packages pull blake3:013c… site")]
    Pull(PullArguments),
    /// Push, pull and list build outputs
    ///
    /// Without a subcommand, this lists the packages.
    Packages {
        #[command(subcommand)]
        command: Option<PackagesCommand>,
        #[command(flatten)]
        list: PackagesArguments,
    },
    /// Show or delete a package
    #[command(after_help = "\
Examples:
  $ plimsoll packages get 7c1e9a530d2f6f6f
  $ plimsoll packages delete 7c1e9a530d2f6f6f")]
    Package {
        /// The id of the package, or the digest of its manifest.
        #[arg(value_name = "ID|DIGEST")]
        package: String,
        /// Delete a package that was pushed by mistake. Its files are removed from all nodes at once, unless other packages contain them
        /// too. Requires an API token with the admin scope.
        #[arg(long)]
        delete: bool,
    },
    /// Show the files of a package, or compare a folder with them
    #[command(after_help = "\
Examples:
  $ plimsoll packages manifest 7c1e9a530d2f6f6f | jq -r '.files[].relative_path'
  $ plimsoll packages manifest blake3:013c… --verify site")]
    Manifest(ManifestArguments),
    /// Show the events of the ledger
    ///
    /// Each line shows an event's number, time, type, subject and author. The numbers are the same on all nodes, without gaps.
    #[command(after_help = "\
Examples:
  $ plimsoll cluster events --follow
  $ plimsoll --output json cluster events --event-type v1.directive.written | jq -r .subject_id")]
    Events(EventsArguments),
    /// Form and check the ledger
    ///
    /// The ledger stores directives, packages, validation and environments in one total order. These commands need an API token with the
    /// admin scope.
    #[command(subcommand)]
    Ledger(LedgerCommand),
    /// Start a new cluster and its ledger
    ///
    /// Run this once, on any node, after starting all nodes. If any seed or member does not agree, the command lists it and changes
    /// nothing. The command returns when all members accept writes, and is safe to repeat. Never run it at boot, because nodes that have
    /// all lost their data look like a new cluster. Requires the cluster key or an API token with the admin scope.
    #[command(after_help = "\
Example:
  $ plimsoll cluster init --cluster-key-file cluster.key
  Started a cluster of 3 nodes in 3 regions: lima, paris, tokyo.")]
    Init,
    /// Create, list and revoke API tokens
    ///
    /// These commands work on any node, even during a partition. They need the cluster key, or an API token with the tokens scope.
    #[command(subcommand, alias = "token")]
    Tokens(TokensCommand),
    /// Show a node and its cluster
    ///
    /// For each other member, the output shows the replication lag, the clock offset, and whether its data matches this node's. Members
    /// report every few seconds, so data can briefly differ during writes. A member is silent if it has not answered for two seconds.
    /// With more than ten members, the output has a line for each region, and lists only the members that need attention.
    /// Requires the cluster key or an API token with the admin scope.
    #[command(after_help = "\
Examples:
  $ plimsoll status --watch
  $ plimsoll status --wait 60 --members 4
  $ plimsoll --output json status | jq -r '.members[] | select(.silent_ms) | .node_id'")]
    Status {
        /// Refresh every second until Ctrl-C. JSON output has one object per line.
        #[arg(long)]
        watch: bool,
        /// List every member, and the latest ones that have left.
        #[arg(long)]
        all: bool,
        /// Wait for up to this many seconds, at most 86400, until the node answers and there is no problem. Exit with 3 if one remains.
        #[arg(long, value_name = "SECONDS", conflicts_with = "watch", value_parser = clap::value_parser!(u64).range(..=86_400))]
        wait: Option<u64>,
        /// With --wait, also wait until the cluster has at least this many members.
        #[arg(long, value_name = "COUNT", requires = "wait")]
        members: Option<usize>,
    },
    /// List the members of the cluster with their addresses and versions
    ///
    /// Requires the cluster key or an API token with the admin scope.
    #[command(after_help = "\
Example:
  $ plimsoll cluster members")]
    Members,
    /// Remove a running node from its cluster permanently
    ///
    /// The node stops accepting writes, waits until another member has replicated all its data, and announces its departure. You can then
    /// stop it. It can rejoin only as a new node, with an empty data directory. Requires the cluster key or an API token with the admin
    /// scope.
    #[command(after_help = "\
Example:
  $ plimsoll --url http://lima.example:7171 cluster leave")]
    Leave,
    /// Remove a member that will not come back
    ///
    /// The other members stop contacting it and waiting for it. Data stored only on this member is lost. The member can rejoin only as a
    /// new node. Requires the cluster key or an API token with the admin scope.
    #[command(
        alias = "remove",
        after_help = "\
Examples:
  $ plimsoll cluster forget d2aaf198
  $ plimsoll cluster forget --down-for 1h"
    )]
    Forget(ForgetArguments),
    /// Remove erased and purged values from the files of all members now
    ///
    /// Each member rewrites the files of its statuses, and keeps serving. The command waits for all of them. It exits with 3 if a member
    /// cannot be reached or fails, and with 5 if a member uses redb or sled. Requires the cluster key or an API token with the admin scope.
    #[command(after_help = "\
Example:
  $ plimsoll cluster compact")]
    Compact,
}
