//! Runs a command in a process group of its own, so that it can be ended with all its children.
//!
//! A process that leaves the group, as daemons do, is not ended.

use std::io::{self, PipeReader};
use std::process::{ExitStatus, Stdio};
use std::thread;
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process_group};
use tokio::process::{Child, Command};
use tokio::sync::oneshot;
use tokio::time::timeout;

/// The time between SIGTERM and SIGKILL. It leaves half of Docker's 10 seconds for the report.
const TERMINATION_GRACE: Duration = Duration::from_secs(5);

/// How long output is awaited after SIGKILL. A daemon may keep the pipe open for ever.
const DRAIN_TIME_MAX: Duration = Duration::from_secs(1);

/// Kills its own process group when its standard input closes, which the kernel does however the worker ends.
const WATCHDOG: &str = "trap '' HUP INT TERM; read -r line; kill -s KILL 0";

/// A running command and its children. Dropping it kills them.
pub(super) struct ProcessGroup {
    id: Pid,
    leader: Child,
    /// As a member, it also keeps the id of the group from being reused after the leader has exited.
    _watchdog: Option<Child>,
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
        let leader =
            command.process_group(0).stdin(Stdio::null()).stdout(writer.try_clone()?).stderr(writer).spawn()?;
        let id =
            leader.id().and_then(|id| Pid::from_raw(id.cast_signed())).expect("a child has an id until it is awaited");
        // A build works without a watchdog, as in an image that has no shell.
        Ok(Self { id, leader, _watchdog: spawn_watchdog(id).ok(), reading })
    }

    /// Waits for the command itself. Its children may still run.
    pub(super) async fn wait(&mut self) -> io::Result<ExitStatus> {
        self.leader.wait().await
    }

    /// Ends all processes that are left, and waits for their last output.
    pub(super) async fn terminate(mut self) {
        for (signal, time_max) in [(Signal::TERM, TERMINATION_GRACE), (Signal::KILL, DRAIN_TIME_MAX)] {
            // The group may be empty.
            let _ = kill_process_group(self.id, signal);
            let _ = timeout(time_max, async { tokio::join!(self.leader.wait(), self.reading.closed()) }).await;
        }
    }
}

fn spawn_watchdog(group: Pid) -> io::Result<Child> {
    Command::new("/bin/sh")
        .args(["-c", WATCHDOG])
        .env_clear()
        .process_group(group.as_raw_nonzero().get())
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
}
