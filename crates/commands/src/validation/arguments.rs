//! The command line of `plimsoll validation`.

use std::ffi::OsString;
use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Subcommand, value_parser};

use crate::gate::parse_timeout;
use crate::options::{ConsistencyArguments, PageArguments};

/// A command about post-merge validation.
#[derive(Debug, Subcommand)]
pub(crate) enum ValidationCommand {
    /// Show the last green commit and the running and waiting requests
    #[command(after_help = "\
Examples:
  $ plimsoll validation status
  $ plimsoll validation status web/main --project checkout
  $ plimsoll --output json validation status web/main | jq -r .last_green.commit")]
    Status {
        /// The queue. Without it, all queues are shown, and JSON output has one queue per line.
        queue: Option<String>,
        #[command(flatten)]
        project: ProjectArgument,
        #[command(flatten)]
        consistency: ConsistencyArguments,
    },
    /// Explain why a commit is not green
    #[command(after_help = "\
Example:
  $ plimsoll validation why web/main --commit 4f1c2e9
  4f1c2e9 is red: its build failed twice, last on builder/1 (exit code 1).")]
    Why {
        #[command(flatten)]
        queue: QueueArgument,
        /// The commit id, or at least its first 7 digits. The default is the head of the branch.
        #[arg(long)]
        commit: Option<String>,
        #[command(flatten)]
        project: ProjectArgument,
        #[command(flatten)]
        consistency: ConsistencyArguments,
    },
    /// List the requests of a queue, newest first
    #[command(after_help = "\
Example:
  $ plimsoll validation requests web/main --limit 10")]
    Requests {
        #[command(flatten)]
        queue: QueueArgument,
        #[command(flatten)]
        pages: PageArguments,
        #[command(flatten)]
        consistency: ConsistencyArguments,
    },
    /// Show the output of a build
    ///
    /// The last MiB is kept for 30 days. While a worker builds, this shows the output so far.
    #[command(after_help = "\
Examples:
  $ plimsoll validation log web/main
  $ plimsoll validation log web/main --request 7 --attempt 1")]
    Log(LogArguments),
    /// Wait until a green commit contains a commit
    ///
    /// The command prints the earliest such commit. Deploy that commit, because your own commit may be red, or may not have been built by
    /// itself. The command keeps waiting while the commit has not been seen on the branch, and while no node with a quorum can be reached.
    ///
    /// The exit code is 0 for green, 3 after the timeout, and 4 for red with --fail-on-red. It is 2 for a wrong API token, and 5 for an
    /// unknown queue or a malformed commit id.
    #[command(after_help = "\
Examples:
  $ green=$(plimsoll validation wait --until-green $COMMIT --timeout 30m) && ./deploy.sh $green
  $ plimsoll validation wait web/main --until-green 4f1c2e9 --fail-on-red")]
    Wait(WaitArguments),
    /// Report the verdict of your own CI
    ///
    /// Use this for a queue with runner = "external". A commit's newest report wins, so green can turn red. The exit code is 0 for either
    /// verdict.
    #[command(
        override_usage = "plimsoll validation report [OPTIONS] [QUEUE] green|red",
        after_help = "\
Examples:
  $ plimsoll validation report web/main green --commit 4f1c2e9 --link https://ci.acme.example/builds/7
  $ plimsoll validation report red --results results.json"
    )]
    Report(ReportArguments),
    /// Validate the head of the branch now, without waiting for the poller
    ///
    /// The command prints the request id and the head commit. Repeating it for the same head returns the same request.
    #[command(after_help = "\
Examples:
  $ plimsoll validation ingest web/main
  $ plimsoll validation ingest web/main --force-full")]
    Ingest {
        #[command(flatten)]
        queue: QueueArgument,
        /// Request a full build that no newer head supersedes. Use this to rebuild a red head.
        #[arg(long)]
        force_full: bool,
    },
    /// Run the builds of a queue on this machine
    ///
    /// For each attempt, the worker makes a clean checkout and runs the command in it. Exit code 0 is green, and any other is red. The
    /// command gets the variables STOVEPIPE_HEAD_URI, STOVEPIPE_BASE_URI (empty for a full build), STOVEPIPE_QUEUE and STOVEPIPE_METADATA.
    /// PLIMSOLL_TOKEN and PLIMSOLL_TOKEN_FILE are removed, but the command runs as the same user and can still read a token file. Its
    /// output goes to standard error and to the log of the attempt. In a monorepo it may write a verdict for each project to the file that
    /// STOVEPIPE_RESULTS names: see docs/guides/validation.md#monorepos.
    ///
    /// Ctrl-C, SIGTERM and SIGHUP stop the build, and return the attempt to the queue. The API token needs the write scope.
    #[command(after_help = "\
Examples:
  $ plimsoll validation worker web/main -- ./ci/test.sh
  $ plimsoll validation worker web/main --once -- sh -c 'npm ci && npm test'")]
    Worker(WorkerArguments),
    /// Stop a queue from starting new requests
    ///
    /// Requests that already hold a build slot will finish, and new heads are still ingested. The API token needs the admin scope.
    #[command(after_help = "\
Example:
  $ plimsoll validation pause web/main")]
    Pause {
        /// The queue.
        queue: String,
    },
    /// Resume a paused queue
    #[command(after_help = "\
Example:
  $ plimsoll validation resume web/main")]
    Resume {
        /// The queue.
        queue: String,
    },
}

#[derive(Debug, Args)]
pub(crate) struct QueueArgument {
    /// The queue. You can leave it out if there is only one.
    pub(super) queue: Option<String>,
}

#[derive(Debug, Args)]
pub(crate) struct ProjectArgument {
    /// Use the verdicts for this monorepo project instead of the whole repository. A name has none until a results file lists it.
    #[arg(long)]
    pub(super) project: Option<String>,
}

#[derive(Debug, Args)]
pub(crate) struct LogArguments {
    #[command(flatten)]
    pub(super) queue: QueueArgument,
    /// The number of the request. The default is the newest request with an attempt.
    #[arg(long, value_name = "NUMBER", value_parser = value_parser!(u64).range(1..))]
    pub(super) request: Option<u64>,
    /// The number of the attempt, from 1. The default is the latest attempt with a log.
    #[arg(long, value_name = "NUMBER", value_parser = value_parser!(u64).range(1..))]
    pub(super) attempt: Option<u64>,
    #[command(flatten)]
    pub(super) consistency: ConsistencyArguments,
}

#[derive(Debug, Args)]
pub(crate) struct WaitArguments {
    #[command(flatten)]
    pub(super) queue: QueueArgument,
    /// The commit id, or at least its first 7 digits.
    #[arg(long, value_name = "COMMIT")]
    pub(super) until_green: String,
    #[command(flatten)]
    pub(super) project: ProjectArgument,
    /// The total time to wait, such as 90, 90s, 30m or 2h, up to 7 days. Use 0 to check once.
    // It replaces the global option of the same name, so it needs the same type.
    #[arg(long, value_name = "TIME", default_value = "1h", value_parser = parse_timeout)]
    pub(super) timeout: Duration,
    /// Fail as soon as the newest verdict that covers the commit is red. Without it, the command waits for a fix.
    #[arg(long)]
    pub(super) fail_on_red: bool,
}

#[derive(Debug, Args)]
pub(crate) struct WorkerArguments {
    /// The queue.
    pub(super) queue: String,
    /// Handle one attempt, and exit. If there is nothing to build, exit immediately.
    ///
    /// The exit code is 0 in both cases, even after a red build. It is 1 if the build cannot start, 3 if no node with a quorum responds
    /// within a minute, and 4 if the lease is lost.
    #[arg(long)]
    pub(super) once: bool,
    /// The worker's name, shown with its attempts. The default is the host name and the number of the work tree.
    #[arg(long)]
    pub(super) name: Option<String>,
    /// The folder for work trees, in which each running worker has its own. The default is plimsoll/worker in $XDG_CACHE_HOME or ~/.cache.
    #[arg(long)]
    pub(super) dir: Option<PathBuf>,
    /// Fetch from this URL or path instead of the one in the configuration of the queue.
    #[arg(long, value_name = "URL")]
    pub(super) git: Option<String>,
    /// A file with the token for an https URL, as TOKEN or USER:TOKEN.
    #[arg(long, value_name = "FILE")]
    pub(super) git_token_file: Option<PathBuf>,
    /// A shell command that writes the file $STOVEPIPE_RESULTS, if the build has not.
    ///
    /// It runs in the checkout of the build that produced the verdict, with the same variables. A red verdict is reported first, and the
    /// command then has as much time as a build. A green verdict waits for the command, which has to end by the build's deadline.
    #[arg(long, value_name = "COMMAND")]
    pub(super) analyze: Option<OsString>,
    /// The build command and its arguments, after two dashes. A relative path begins at the root of the checkout.
    #[arg(last = true, required = true)]
    pub(super) command: Vec<OsString>,
}

#[derive(Debug, Args)]
pub(crate) struct ReportArguments {
    /// The queue, which you can leave out if there is only one, and then green or red.
    #[arg(required = true, value_name = "QUEUE|VERDICT")]
    pub(super) words: Vec<String>,
    /// The commit that was built. The default is the one that is checked out here.
    #[arg(long)]
    pub(super) commit: Option<String>,
    /// The build's URL.
    #[arg(long, value_name = "URL")]
    pub(super) link: Option<String>,
    /// When the build ended, such as 2026-12-24T18:30:00Z. The default is now.
    #[arg(long, value_name = "TIME")]
    pub(super) at: Option<String>,
    /// A JSON file with a degree for each project of a monorepo, or - for standard input.
    ///
    /// If it cannot be read, only the repository gets a verdict, with a warning. A green build may leave the file out.
    #[arg(long, value_name = "FILE")]
    pub(super) results: Option<OsString>,
}

#[cfg(test)]
mod tests {
    use clap::Parser as _;

    use super::*;
    use crate::arguments::{Arguments, Command, DataCommand};

    fn timeout_s(options: &[&str]) -> Option<u64> {
        let line = [&["plimsoll", "validation", "wait", "--until-green", "4f1c2e9"], options].concat();
        match Arguments::try_parse_from(line).ok()?.command {
            Command::Data(DataCommand::Validation(ValidationCommand::Wait(wait))) => Some(wait.timeout.as_secs()),
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn the_timeout_of_a_wait_has_units_and_its_own_default_and_limit() {
        assert_eq!(timeout_s(&[]), Some(3_600));
        for (text, seconds) in
            [("0", 0), ("5ms", 0), ("90", 90), ("90s", 90), ("1.5m", 90), ("2h", 7_200), ("7d", 604_800)]
        {
            assert_eq!(timeout_s(&["--timeout", text]), Some(seconds), "{text}");
        }
        for text in ["", "m", "-1", "8d", "5M", "nan", "inf"] {
            assert_eq!(timeout_s(&[&format!("--timeout={text}")]), None, "{text}");
        }
    }
}
