//! Runs a command in a process group of its own, so that it can be ended with all its children.
//!
//! Those that leave the group are ended too: by the worker as its descendants, and by a watchdog if the worker is killed.

use std::hash::{BuildHasher as _, RandomState};
use std::io::{self, PipeReader};
use std::process::{ExitStatus, Stdio};
use std::thread;
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process_group};
use tokio::process::{Child, Command};
use tokio::sync::oneshot;
use tokio::time::{sleep, timeout};

use crate::processes::{Descendants, KILL_BY_VARIABLE, id_of, watchdog};

/// The time between SIGTERM and SIGKILL. It leaves half of Docker's 10 seconds for the report.
const TERMINATION_GRACE: Duration = Duration::from_secs(5);

/// How long output is awaited after SIGKILL. A process of another user may keep the pipe open for ever.
const DRAIN_TIME_MAX: Duration = Duration::from_secs(1);

/// How often the worker looks whether the processes have ended.
const LOOK_INTERVAL: Duration = Duration::from_millis(20);

/// The variable by which a watchdog knows the processes of its build.
const BUILD_VARIABLE: &str = "PLIMSOLL_BUILD";

/// Kills the watchdog's own process group.
const KILL_GROUP: &str = "kill -s KILL 0";

/// A running command and its children. Dropping it kills them.
pub(super) struct ProcessGroup {
    id: Pid,
    leader: Child,
    descendants: Descendants,
    /// As a member, it also keeps the id of the group from being reused after the leader has exited.
    _group_watchdog: Option<Child>,
    variable_watchdog: Option<Child>,
    /// Closes when the output has been read to its end.
    reading: oneshot::Sender<()>,
}

impl ProcessGroup {
    /// Starts `command` without standard input. Standard output and standard error share one pipe, which keeps their order. `read` gets
    /// it on a thread of its own, so a slow terminal does not delay heartbeats.
    pub(super) fn spawn(mut command: Command, read: impl FnOnce(PipeReader) + Send + 'static) -> io::Result<Self> {
        let ((reader, writer), (reading, done)) = (io::pipe()?, oneshot::channel());
        thread::Builder::new().name("build-output".to_owned()).spawn(move || {
            read(reader);
            drop(done);
        })?;
        let build = format!("{:016x}", RandomState::new().hash_one(0));
        // It starts before the build, so that no moment is unwatched. A build works without watchdogs, as in an image that has no shell.
        let variable_watchdog = watchdog(KILL_BY_VARIABLE).args([BUILD_VARIABLE, &build]).process_group(0).spawn().ok();
        let mut descendants = Descendants::from_now(BUILD_VARIABLE, &build);
        command.env(BUILD_VARIABLE, &build).process_group(0);
        let leader = command.stdin(Stdio::null()).stdout(writer.try_clone()?).stderr(writer).spawn()?;
        let id = id_of(&leader);
        let group_watchdog = watchdog(KILL_GROUP).process_group(id.as_raw_pid()).spawn().ok();
        for watchdog in [&variable_watchdog, &group_watchdog].into_iter().flatten() {
            descendants.ignore(id_of(watchdog));
        }
        Ok(Self { id, leader, descendants, _group_watchdog: group_watchdog, variable_watchdog, reading })
    }

    /// Waits for the command itself. Its children may still run.
    pub(super) async fn wait(&mut self) -> io::Result<ExitStatus> {
        self.descendants.wait_for(&mut self.leader, self.id).await
    }

    /// Ends all processes that are left, and waits for their last output.
    pub(super) async fn terminate(mut self) {
        let Self { id, leader, descendants, reading, .. } = &mut self;
        descendants.remember();
        // The group may be empty.
        let _ = kill_process_group(*id, Signal::TERM);
        descendants.signal_outside(*id, Signal::TERM);
        let ended = async {
            let _ = tokio::join!(leader.wait(), reading.closed());
            while descendants.are_running() {
                sleep(LOOK_INTERVAL).await;
            }
        };
        let _ = timeout(TERMINATION_GRACE, ended).await;
        let _ = kill_process_group(*id, Signal::KILL);
        let killed = async {
            // A process may start another one before the signal reaches it.
            while descendants.signal_outside(*id, Signal::KILL) {
                sleep(LOOK_INTERVAL).await;
            }
            tokio::join!(leader.wait(), reading.closed())
        };
        let _ = timeout(DRAIN_TIME_MAX, killed).await;
        descendants.reap(*id);
        if let Some(watchdog) = &mut self.variable_watchdog {
            let _ = watchdog.kill().await;
        }
    }
}
