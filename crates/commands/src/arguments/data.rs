//! The top-level commands that send requests to a node.

use clap::Subcommand;
use plimsoll_client::UnixNanos;

use super::nouns::{EnvironmentsCommand, PackagesCommand, RepositoriesCommand};
use crate::comparison::CompareArguments;
use crate::directives::DirectiveCommand;
use crate::environments::DeployedArguments;
use crate::options::{ConsistencyArguments, PageArguments};
use crate::packages::PackagesArguments;
use crate::projections::arguments::HistoryArguments;
use crate::projections::list::ListArguments;
use crate::projections::set::SetArguments;
use crate::projections::times::past_time;
use crate::projections::track::TrackArguments;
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
    /// The last command wins, on whichever node it ran. Setting the current status again does not reset its time. Each command is stored
    /// as one transition, even if it changes nothing.
    ///
    /// If two commands set different statuses without knowing of each other, as during a partition, the earlier one is reported as a lost
    /// decision, even if both have used the same API token. The next command with a status settles that conflict.
    #[command(after_help = "\
Examples:
  $ plimsoll set spec-login-flow 'In review' --title 'Log in with a passkey'
  $ plimsoll set spec-login-flow --attribute owner=ann --attribute labels=api --attribute labels=web
  $ plimsoll set docs/adr/0002-queue-jobs --pull-request https://github.com/acme/web/pull/7")]
    Set(SetArguments),
    /// Show the status of an artifact, with its pull requests and issues
    ///
    /// If a decision was lost in a conflict, the command names it, and prints the commands that settle the conflict.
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
    /// Show the transitions of an artifact, newest first
    ///
    /// Each line shows a transition's time, change, author and id, truncated to 100 columns. JSON output contains all transitions as
    /// stored.
    #[command(after_help = "\
Examples:
  $ plimsoll history spec-login-flow --limit 10
  $ plimsoll history spec-login-flow --retired")]
    History(HistoryArguments),
    /// List artifacts with their statuses and titles
    ///
    /// The columns are the status, the time it was set, the id and the title. A terminal gets a header and the first 100 rows. A pipe or a
    /// file gets all rows, without a header. Counts always have a header. An artifact's lost decisions follow its title.
    #[command(after_help = "\
Examples:
  $ plimsoll list --group 'in review' --sort since
  $ plimsoll list --status running --older-than 2h
  $ plimsoll list --group draft,review --attribute 'owner!=ann'
  $ plimsoll list --search queue
  $ plimsoll list --conflicted
  $ plimsoll list --attribute owner=ann --show priority,labels
  $ plimsoll list --prefix docs/decisions/ --count
  $ plimsoll --output json list --all | jq -r .artifact_id")]
    List(Box<ListArguments>),
    /// Write and read directives, which describe the goal of a piece of work
    ///
    /// When a pull request is opened for a directive, the directive's current text is saved as a revision.
    #[command(subcommand)]
    Directives(DirectiveCommand),
    /// Validate a branch after each merge, and find its last green commit
    ///
    /// A queue is a branch that is validated, as set in the configuration file of the nodes. A request is the validation of one commit, and
    /// an attempt is one build for it.
    #[command(subcommand)]
    Validation(ValidationCommand),
    /// Push, pull and list build outputs
    ///
    /// Without a subcommand, this lists the packages.
    Packages {
        #[command(subcommand)]
        command: Option<PackagesCommand>,
        #[command(flatten)]
        list: PackagesArguments,
    },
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
}
