//! The commands that send requests to a node.

use std::path::PathBuf;

use clap::Subcommand;

use super::nouns::{EnvironmentsCommand, PackagesCommand, RepositoriesCommand};
use crate::cluster::ledger::{EventsArguments, LedgerCommand};
use crate::comparison::CompareArguments;
use crate::directives::DirectiveCommand;
use crate::environments::{DeployedArguments, EnvironmentArguments};
use crate::options::{AckArguments, ConsistencyArguments, PageArguments};
use crate::packages::{ManifestArguments, PackagesArguments, PushArguments};
use crate::projections::arguments::{
    CursorArguments, HistoryArguments, ImportArguments, PostArguments, UndeleteArguments,
};
use crate::projections::list::ListArguments;
use crate::projections::mirror::MirrorArguments;
use crate::projections::set::SetArguments;
use crate::projections::track::TrackArguments;
use crate::tokens::TokensCommand;
use crate::validation::ValidationCommand;
use crate::whereabouts::WhereArguments;

/// A command that sends requests to a node.
#[derive(Debug, Subcommand)]
pub(crate) enum DataCommand {
    /// Show how far a change has come, and what it waits for
    ///
    /// The steps are: asked for, tracked, merged, green, released, packaged, running. One that is not configured or not known is left
    /// out. If several things match, the command lists them. An artifact, such as a spec, gets a row for each of its pull requests, and
    /// --wait needs all of them.
    ///
    /// With --wait, the command keeps waiting while nothing matches, and while no node with a quorum can be reached. The exit code is 0
    /// when the step is reached, 3 after the timeout, 4 if the change was closed or reverted, is red with --fail-on-red or is in doubt with
    /// --strict, and 5 if several things match.
    #[command(after_help = "\
Examples:
  $ plimsoll where https://github.com/acme/web/pull/7
  $ plimsoll where '#7'
  $ plimsoll where --local 7
  $ plimsoll where 4f1c2e9
  $ plimsoll where docs/adr/0002-queue-jobs.md --wait running:production --repository acme/web
  $ plimsoll where acme/web@v1.4.2
  $ plimsoll where acme/web#7 --wait released --strict
  $ plimsoll where acme/web#7 --wait running:eu-production --timeout 30m")]
    Where(WhereArguments),
    /// Show what a deployment would bring, and what it would undo
    ///
    /// A side is an environment, green, a tag, a branch or a commit, tried in this order. The prefixes environment:, tag: and branch:
    /// choose one kind, and green:QUEUE a queue. A backport that both sides have is no difference, and neither is a change that arrives
    /// together with its revert.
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
    /// This is the last line of a deploy job; Plimsoll deploys nothing itself. The package, and the two that ran there before it, do not
    /// expire.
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
    /// Without a command, it lists the environments.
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
    /// time of the commit. The status is that of the front matter or the header, or else of a section Status or a table row. The title and
    /// a link to the file are posted too. A moved file keeps its history, a deleted one gets the status removed, and templates are left out.
    ///
    /// The command keeps no state: run it at any time, also twice at once. The exit code is 1 if files were skipped.
    #[command(after_help = "\
Examples:
  $ plimsoll track 'docs/adr/*.md'
  146 artifacts, 305 transitions, 2 new
  $ plimsoll track --repository ../web --prefix web/ 'rfcs/*.md' 'specs/**/spec.yaml'")]
    Track(TrackArguments),
    /// Set the status or the title of an artifact, or add a pull request to it
    ///
    /// Only what differs is posted. If the artifact has this status already, the time since which it has it stays.
    #[command(after_help = "\
Examples:
  $ plimsoll set spec-login-flow 'In review' --title 'Log in with a passkey'
  $ plimsoll set docs/adr/0002-queue-jobs --pull-request https://github.com/acme/web/pull/7")]
    Set(SetArguments),
    /// Post a transition: the new status of an artifact
    ///
    /// It is safe to post the same transition again, also at another node. A node recognises its `transition_id` while the artifact
    /// exists, and for at least 7 days after the artifact is retired (setting `retention_s`).
    ///
    /// The transition that happened last gives the status: by its `occurred_at`, or else by when it was first accepted. The command says
    /// so if yours is superseded. A transition without a status only resolves refs, or sets a title or a url.
    #[command(after_help = "\
Example:
  $ echo '{\"artifact_id\": \"spec-login-flow\", \"transition_id\": \"T-1\",
           \"status\": \"in_review\", \"produced_refs\": []}' | plimsoll artifacts post -
  accepted 2026-04-22T18:04:11.000000001+00:00/00c0ffee00c0ffee/9f86d081884c7d65")]
    Post(PostArguments),
    /// Post a file of transitions
    ///
    /// The file has one transition a line (NDJSON) and can have any length. A JSON array, and objects over several lines, work too.
    /// From standard input or a named pipe, each line is posted as it arrives, and pauses can have any length.
    ///
    /// Lines are posted in order. A rejected line is reported, and the import continues. Later lines of the same artifact are held back,
    /// so that the artifact does not end with a wrong status, and no callback precedes its pending ref. --refused writes all of these
    /// lines to a file: correct it, and import it.
    ///
    /// If the node cannot accept a line now, and retries do not help, the import stops there with exit code 3. With --resume, the
    /// same command continues at that line. Without it, you can start again: accepted lines are not applied twice.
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
    /// Show the transitions of an artifact, the one that happened last first
    ///
    /// A line says what happened and when, with the author and the id of the transition, cut to 100 columns. JSON has all transitions as they are stored.
    #[command(after_help = "\
Examples:
  $ plimsoll history spec-login-flow --limit 10
  $ plimsoll history spec-login-flow --retired")]
    History(HistoryArguments),
    /// Explain why an artifact has its status and refs
    ///
    /// Shows the transition that decided the status and each ref on this node, the conflicts that were resolved, and the members that
    /// have another version of the artifact at this moment. For a retired artifact, it shows who retired it and when, and its last status.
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
    /// The columns are the status, the time since which the artifact has it, the id and the title. Only a terminal gets a header.
    #[command(after_help = "\
Examples:
  $ plimsoll list --group 'in review' --sort since
  $ plimsoll list --search queue
  $ plimsoll list --prefix docs/decisions/ --count
  $ plimsoll --output json list --all | jq -r .artifact_id")]
    List(ListArguments),
    /// Follow changes as they happen
    ///
    /// Each change is one line: its position, the artifact, and its version and status, or "retired". After a lost connection the command
    /// goes on at any member and misses nothing; a change may then come twice.
    #[command(after_help = "\
Examples:
  $ plimsoll artifacts watch --prefix docs/decisions/
  $ plimsoll --output json artifacts watch | jq -r .artifact_id")]
    Watch {
        /// Only artifacts whose id begins with this text, byte for byte, such as `docs/decisions/`.
        #[arg(long, value_name = "TEXT")]
        prefix: Option<String>,
        /// Start after this position, which an earlier `watch` with the same prefix printed, at any member.
        #[arg(long, value_name = "POSITION")]
        from: Option<String>,
    },
    /// Keep a copy of all statuses in a SQLite file
    ///
    /// The file has two tables: a row for each artifact, and a row for each of its refs. They are updated until you stop the command, and
    /// the next start continues from there. Rows of retired artifacts and refs stay, with NULL as their status or kind, so that tools
    /// that copy rows see the change.
    #[command(after_help = "\
Examples:
  $ plimsoll artifacts mirror --sqlite projections.db
  $ plimsoll artifacts mirror --sqlite projections.db --once && smugglr push
  $ plimsoll artifacts mirror --migration > migrations/0001_plimsoll.sql")]
    Mirror(MirrorArguments),
    /// Retire artifacts
    ///
    /// `plimsoll artifacts undelete` takes this back, until the transitions are purged. A later transition also brings the artifact back, without its
    /// refs. If the response is lost, the command does not try again, because that could retire a newer status: look at the artifact first.
    #[command(after_help = "\
Examples:
  $ plimsoll artifacts delete spec-login-flow
  $ plimsoll artifacts delete spec-login-flow --if-match \"$VERSION\"
  $ plimsoll artifacts delete spec-login-flow --ack regions=2")]
    Delete {
        /// The artifacts. The command stops at the first that it cannot retire.
        #[arg(value_name = "ARTIFACT_ID", required = true)]
        artifact_ids: Vec<String>,
        /// Retire the artifact only if it still has this version on the node. This makes a retry safe.
        #[arg(long, value_name = "VERSION")]
        if_match: Option<String>,
        #[command(flatten)]
        replication: AckArguments,
    },
    /// Bring retired artifacts back, with their last status and their refs
    ///
    /// This works until their transitions are purged, 14 days after the retirement (twice the setting `retention_s`). An artifact that is
    /// not retired is left alone, so it is safe to run the command again. A transition that happened after the retirement still wins, even
    /// if it is posted later. The exit code is 5 if an artifact is unknown or purged; the others are restored all the same.
    ///
    /// An artifact with over 128 refs can need several transitions. After an interruption, the same command continues.
    #[command(after_help = "\
Examples:
  $ plimsoll artifacts undelete spec-login-flow
  $ plimsoll artifacts undelete --since 2026-12-24T18:00:00Z --author ci --dry-run")]
    Undelete(UndeleteArguments),
    /// Write and read directives: texts that say what work is for
    ///
    /// When a pull request is opened for a directive, its text of that moment is saved as a revision.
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
    /// identifies its content, and reports until when the package is kept. After Ctrl-C, the same command continues the upload if the
    /// folder is unchanged.
    ///
    /// All files are pushed, hidden ones too, and only an operator can delete a package before it expires. Executable files stay
    /// executable, and symbolic links within the folder stay links. Empty folders and other permissions are left out. Warnings go to
    /// standard error, or to `warnings` of the JSON output.
    #[command(after_help = "\
Example:
  $ plimsoll packages push dist --name site --producer ci --subject acme/web@4f1c2e9 --exclude .env
  7c1e9a530d2f6f6f blake3:013c…")]
    Push(PushArguments),
    /// Pull a package into a folder
    ///
    /// Each file is checked against the manifest before it appears under its name; it then replaces an existing file. Files that are up
    /// to date are not downloaded, and files that are not in the package stay. After an interruption, the same command continues: partial
    /// downloads are in hidden files, `.plimsoll-…`. Symbolic links that would lead out of the folder are rejected.
    #[command(after_help = "\
Examples:
  $ plimsoll packages pull 7c1e9a530d2f6f6f site
  $ plimsoll packages pull blake3:013c… site")]
    Pull {
        /// The id of the package, or the digest of its manifest.
        #[arg(value_name = "ID|DIGEST")]
        package: String,
        /// The folder. It is created if it is missing.
        #[arg(value_name = "DIR")]
        folder: PathBuf,
    },
    /// Push, pull and list the outputs of builds
    ///
    /// Without a command, it lists the packages.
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
        /// too. Needs an API token with the scope admin.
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
    /// Each event is one line: its number, the time, the type, the subject, and the author. The numbers are the same on all nodes, without
    /// gaps.
    #[command(after_help = "\
Examples:
  $ plimsoll cluster events --follow
  $ plimsoll --output json cluster events --event-type v1.directive.written | jq -r .subject_id")]
    Events(EventsArguments),
    /// Form and check the ledger
    ///
    /// The ledger has directives, packages, validation and environments, and puts their changes into one order for all nodes. These
    /// commands need an API token with the scope admin.
    #[command(subcommand)]
    Ledger(LedgerCommand),
    /// Start a new cluster and its ledger
    ///
    /// Run it once, at any node, after all nodes were started. Every seed and member has to agree; otherwise the command names those
    /// that have not, and changes nothing. It returns when all members accept writes, and it is safe to repeat. Never run it at boot:
    /// nodes that have all lost their data look like a new cluster. Needs the cluster key, or an API token with the scope admin.
    #[command(after_help = "\
Example:
  $ plimsoll cluster init --cluster-key-file cluster.key
  Started a cluster of 3 nodes in 3 regions: lima, paris, tokyo.")]
    Init,
    /// Create, list and revoke API tokens
    ///
    /// These commands work at any node, even when it is cut off. They need the cluster key, or an API token with the scope tokens.
    #[command(subcommand, alias = "token")]
    Tokens(TokensCommand),
    /// Show a node and its cluster
    ///
    /// One line shows the node, and one line each other member as this node sees it: the data that has not arrived from there yet, the
    /// age of the data that has, the difference of its clock, and whether its data is equal. Members report their data every few
    /// seconds, so it can differ for a moment during writes. A member is silent if it has not answered for two seconds. Needs the cluster key, or an API token with the scope admin.
    #[command(after_help = "\
Examples:
  $ plimsoll status --watch
  $ plimsoll --output json status | jq -r '.members[] | select(.silent_ms) | .node_id'")]
    Status {
        /// Refresh every second until Ctrl-C. JSON output has one object a line.
        #[arg(long)]
        watch: bool,
    },
    /// List the members of the cluster with their addresses and versions
    ///
    /// Needs the cluster key, or an API token with the scope admin.
    #[command(after_help = "\
Example:
  $ plimsoll cluster members")]
    Members,
    /// Take a node out of its cluster for good
    ///
    /// The node stops accepting writes, waits until another member has all of its data, and tells the other members that it leaves. Then
    /// stop it. It can rejoin only as a new node, with an empty data directory. Needs the cluster key, or an API token with the scope admin.
    #[command(after_help = "\
Example:
  $ plimsoll --url http://lima.example:7171 cluster leave")]
    Leave,
    /// Remove a member that will not come back
    ///
    /// The other members stop contacting it and waiting for it. Data that only this member had is lost. It can rejoin only as a new node.
    /// Needs the cluster key, or an API token with the scope admin.
    #[command(
        alias = "remove",
        after_help = "\
Example:
  $ plimsoll cluster forget d2aaf198"
    )]
    Forget {
        /// The id of the member, or its first digits, from `plimsoll status`.
        #[arg(value_name = "NODE")]
        node_id: String,
    },
}
