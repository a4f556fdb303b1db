//! Runs a job's command for one artifact.
//!
//! The command has a process group of its own, so that it can be ended with its children. If it exits by itself, they are left alone.

use std::ffi::OsString;
use std::io;
use std::os::unix::process::ExitStatusExt as _;
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use plimsoll_client::wire::http::v1::{LostDecision, Projection};
use rustix::fs::{Access, access};
use rustix::process::{Pid, Signal, kill_process_group};
use serde::Serialize;
use tokio::io::AsyncWriteExt as _;
use tokio::process::Child;
use tokio::time::{sleep, timeout};

use crate::failure::Failure;
use crate::processes::{id_of, watchdog};

/// How long a command may go on after the job was told to stop. With the time after SIGTERM, that is within Docker's 10 seconds.
const FINISHING_GRACE: Duration = Duration::from_secs(3);

/// The time between SIGTERM and SIGKILL.
const TERMINATION_GRACE: Duration = Duration::from_secs(5);

/// Kills the watchdog's own group, and the one that the command may have begun, as `timeout` does.
const KILL_GROUPS: &str = r#"[ -z "$line" ] || kill -s KILL -- "-$line"; kill -s KILL 0"#;

/// An artifact that has entered the selection. Without a command, this is printed.
#[derive(Serialize)]
pub(super) struct Run {
    #[serde(flatten)]
    pub(super) artifact: Projection,
    /// With `--conflicted`, the one that this run is for.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) lost_decision: Option<LostDecision>,
    pub(super) run_key: String,
    pub(super) freshness: String,
}

/// Why a run is not done.
#[derive(Debug, thiserror::Error)]
pub(super) enum RunError {
    #[error("the command cannot be started: {0}")]
    NotStarted(io::Error),
    #[error("cannot wait for the command: {0}")]
    Lost(io::Error),
    #[error("the command has exited with {0}")]
    Exited(i32),
    #[error("the command was killed by signal {0}")]
    Killed(i32),
    #[error("the command was ended after {} s, which is the limit of --run-timeout", .0.as_secs())]
    TimedOut(Duration),
    #[error("the command was ended because the job stops")]
    Stopped,
}

pub(super) struct Command<'a> {
    program: &'a OsString,
    arguments: &'a [OsString],
    time_max: Duration,
}

impl<'a> Command<'a> {
    /// `None` without words. A mistyped program is refused now, and not at the first change, which may be days away.
    pub(super) fn new(words: &'a [OsString], time_max: Duration) -> Result<Option<Self>, Failure> {
        let Some((program, arguments)) = words.split_first() else { return Ok(None) };
        let is_executable = |file: &Path| file.is_file() && access(file, Access::EXEC_OK).is_ok();
        let is_found = match std::env::var_os("PATH") {
            _ if program.as_encoded_bytes().contains(&b'/') => is_executable(Path::new(program)),
            Some(folders) => std::env::split_paths(&folders).any(|folder| is_executable(&folder.join(program))),
            None => true,
        };
        if is_found {
            return Ok(Some(Self { program, arguments, time_max }));
        }
        let detail = format!(
            "cannot run \"{}\": there is no such program, or it is not executable. The command is started without a shell: for one, use \
             -- sh -c '...'",
            program.display()
        );
        Err(Failure::Config { detail })
    }

    /// A command that had to be ended has failed, whatever its exit code is.
    pub(super) async fn run(&self, run: &Run, stopping: impl Future<Output = ()>) -> Result<(), RunError> {
        // The watchdog ends the command if the job is killed, so that a repeat never runs beside it. It starts first, so that no moment is
        // unwatched. The job also works without it, as in an image that has no shell.
        let mut watchdog = watchdog(KILL_GROUPS).process_group(0).spawn().ok();
        let group = watchdog.as_ref().map(id_of);
        let mut child = self.spawn(run, group).map_err(RunError::NotStarted)?;
        let own_group = id_of(&child);
        if let Some(input) = watchdog.as_mut().and_then(|watchdog| watchdog.stdin.as_mut()) {
            let _ = input.write_all(own_group.as_raw_pid().to_string().as_bytes()).await;
        }
        let signal = |signal| {
            for group in group.into_iter().chain([own_group]) {
                // The group may be empty.
                let _ = kill_process_group(group, signal);
            }
        };
        let stopped = async {
            stopping.await;
            sleep(FINISHING_GRACE).await;
        };
        let ended = tokio::select! {
            biased;
            // An exit counts, even if the time is up as well.
            status = feed_and_wait(&mut child, run) => status.map_err(RunError::Lost),
            () = stopped => Err(RunError::Stopped),
            () = sleep(self.time_max) => Err(RunError::TimedOut(self.time_max)),
        };
        if ended.is_err() {
            signal(Signal::TERM);
            let _ = timeout(TERMINATION_GRACE, child.wait()).await;
            signal(Signal::KILL);
        }
        if let Some(mut watchdog) = watchdog {
            let _ = watchdog.kill().await;
        }
        let status = ended?;
        match status.code() {
            Some(0) => Ok(()),
            Some(code) => Err(RunError::Exited(code)),
            None => Err(RunError::Killed(status.signal().unwrap_or_default())),
        }
    }

    fn spawn(&self, run: &Run, group: Option<Pid>) -> io::Result<Child> {
        let Run { artifact, lost_decision, run_key, freshness } = run;
        let of_lost_decision = lost_decision.iter().flat_map(|decision| {
            [
                ("PLIMSOLL_LOST_STATUS", &decision.status),
                ("PLIMSOLL_LOST_AUTHOR", &decision.author),
                ("PLIMSOLL_LOST_TRANSITION_ID", &decision.transition_id),
            ]
        });
        tokio::process::Command::new(self.program)
            .args(self.arguments)
            .env("PLIMSOLL_ARTIFACT_ID", &artifact.artifact_id)
            .env("PLIMSOLL_STATUS", &artifact.status)
            .env("PLIMSOLL_RUN_KEY", run_key)
            .env("PLIMSOLL_FRESHNESS", freshness)
            .envs(of_lost_decision.map(|(name, value)| (name, value.as_deref().unwrap_or_default())))
            .stdin(Stdio::piped())
            .process_group(group.map_or(0, Pid::as_raw_pid))
            .kill_on_drop(true)
            .spawn()
    }
}

/// The command need not read its input.
async fn feed_and_wait(child: &mut Child, run: &Run) -> io::Result<std::process::ExitStatus> {
    let line = serde_json::to_string(&run.artifact)? + "\n";
    let input = child.stdin.take();
    let writing = async {
        if let Some(mut input) = input {
            let _ = input.write_all(line.as_bytes()).await;
        }
        std::future::pending().await
    };
    tokio::select! {
        biased;
        // The writing never ends the wait.
        status = writing => status,
        status = child.wait() => status,
    }
}
