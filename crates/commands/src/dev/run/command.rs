//! The user's command as a process: its signals, its exit code, and the processes that it leaves behind.

use std::fs::File;
use std::io;
use std::os::unix::process::ExitStatusExt as _;
use std::path::Path;
use std::time::Duration;

use futures_util::future::select_all;
use rustix::process::{Pid, Signal, getpgrp, kill_process, kill_process_group, test_kill_process_group};
use rustix::termios::tcgetpgrp;
use tokio::io::AsyncWriteExt as _;
use tokio::process::{Child, Command};
use tokio::signal::unix::{self, SignalKind};
use tokio::time::{sleep, timeout};

use super::control;
use crate::processes::{Descendants, KILL_BY_VARIABLE, can_be_subreaper, id_of, is_hangup_ignored, watchdog};

/// How long the command has for its own cleanup after a signal. With the next one, it stays below Docker's 10 seconds.
const INTERRUPT_GRACE: Duration = Duration::from_secs(5);

/// The time between SIGTERM and SIGKILL for the processes that are left, and the longest wait after SIGKILL.
const TERMINATION_GRACE: Duration = Duration::from_secs(2);

const POLL_INTERVAL: Duration = Duration::from_millis(10);

const TERMINAL: &str = "/dev/tty";

pub(super) struct UserCommand {
    id: Pid,
    process: Child,
    group: Group,
    descendants: Descendants,
}

/// The process group of the command.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Group {
    /// That of this process, so that the command can read the terminal, and job control works as without `dev run`.
    Shared,
    /// Without a subreaper, this is the surest way to reach its orphans. It is used only if there is no terminal, as in CI.
    Own,
}

impl UserCommand {
    pub(super) async fn spawn(mut command: Command, run_name: &str, watchdog: &mut Watchdog) -> io::Result<Self> {
        let descendants = Descendants::from_now(control::VARIABLE, run_name);
        let group = if can_be_subreaper() || File::open(TERMINAL).is_ok() { Group::Shared } else { Group::Own };
        if group == Group::Own {
            command.process_group(0);
        }
        let process = command.spawn()?;
        let id = id_of(&process);
        watchdog.watch(id, group).await;
        Ok(Self { id, process, group, descendants })
    }

    /// Waits for the command, ends all processes that it has left, and returns its exit code.
    ///
    /// Only the first signal counts: npm and terminals often send several, and these must not cut the cleanup short.
    pub(super) async fn finish(mut self, interrupts: &mut Interrupts) -> io::Result<i32> {
        tokio::select! {
            biased;
            // A command that has ended needs no signal.
            status = self.descendants.wait_for(&mut self.process, self.id) => drop(status?),
            signal = interrupts.next() => {
                if !is_from_terminal(signal) {
                    self.signal(signal);
                }
                let _ = timeout(INTERRUPT_GRACE, self.process.wait()).await;
            }
        }
        self.terminate().await;
        let status = self.process.wait().await?;
        Ok(status.code().or(status.signal().map(code_of_signal)).expect("a process ends by an exit or a signal"))
    }

    async fn terminate(&mut self) {
        self.descendants.remember();
        self.signal_all(Signal::TERM);
        let ended = async {
            let _ = self.process.wait().await;
            while self.are_others_running() {
                sleep(POLL_INTERVAL).await;
            }
        };
        let _ = timeout(TERMINATION_GRACE, ended).await;
        let killed = async {
            // A process may start another one before the signal reaches it.
            while self.signal_all(Signal::KILL) {
                sleep(POLL_INTERVAL).await;
            }
        };
        let _ = timeout(TERMINATION_GRACE, killed).await;
        self.descendants.reap(self.id);
    }

    fn are_others_running(&mut self) -> bool {
        self.descendants.are_running() || (self.group == Group::Own && test_kill_process_group(self.id).is_ok())
    }

    /// Sends a signal to the command and its processes. Returns whether some of them had to be found one by one.
    fn signal_all(&mut self, signal: Signal) -> bool {
        match self.group {
            Group::Shared => {
                self.signal(signal);
                self.descendants.signal_except(self.id, signal)
            }
            Group::Own => {
                let _ = kill_process_group(self.id, signal);
                self.descendants.signal_outside(self.id, signal)
            }
        }
    }

    fn signal(&self, signal: Signal) {
        // After the wait for the command, its id may belong to another process.
        if self.process.id().is_some() {
            let _ = kill_process(self.id, signal);
        }
    }
}

/// A terminal sends Ctrl-C to its whole foreground group, and so to the command too. Test runners skip their cleanup if they get it twice.
fn is_from_terminal(signal: Signal) -> bool {
    signal == Signal::INT && File::open(TERMINAL).is_ok_and(|terminal| tcgetpgrp(terminal) == Ok(getpgrp()))
}

/// The exit code that a shell reports for a process that a signal has ended.
pub(super) const fn code_of_signal(number: i32) -> i32 {
    128 + number
}

/// The signals that end a run.
pub(super) struct Interrupts(Vec<(Signal, unix::Signal)>);

impl Interrupts {
    pub(super) fn listen() -> io::Result<Self> {
        let hangup = (!is_hangup_ignored()).then_some(Signal::HUP);
        let mut streams = Vec::new();
        for signal in [Signal::INT, Signal::TERM].into_iter().chain(hangup) {
            streams.push((signal, unix::signal(SignalKind::from_raw(signal.as_raw()))?));
        }
        Ok(Self(streams))
    }

    pub(super) async fn next(&mut self) -> Signal {
        let (_, index, _) = select_all(self.0.iter_mut().map(|(_, stream)| Box::pin(stream.recv()))).await;
        self.0[index].0
    }
}

/// Cleans up if this process is killed. A run also works without it, as in an image that has no shell.
pub(super) struct Watchdog(Option<Child>);

impl Watchdog {
    pub(super) fn start(run_name: &str, folder: &Path) -> Self {
        let script = format!("[ -z \"$line\" ] || kill -KILL \"$line\"\nrm -rf -- \"$3\"\n{KILL_BY_VARIABLE}");
        Self(watchdog(&script).args([control::VARIABLE, run_name]).arg(folder).process_group(0).spawn().ok())
    }

    async fn watch(&mut self, command: Pid, group: Group) {
        // For `kill`, a negative id means the whole group.
        let target = if group == Group::Own { -command.as_raw_pid() } else { command.as_raw_pid() };
        if let Some(input) = self.0.as_mut().and_then(|shell| shell.stdin.as_mut()) {
            // Without a line break, so that the shell keeps waiting.
            let _ = input.write_all(target.to_string().as_bytes()).await;
        }
    }

    pub(super) async fn dismiss(self) {
        if let Some(mut shell) = self.0 {
            let _ = shell.kill().await;
        }
    }
}
