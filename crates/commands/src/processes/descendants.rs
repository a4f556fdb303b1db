//! Finds the processes of a command that have left its process group, as daemons and `timeout` do.
//!
//! On Linux this process is a subreaper: an orphan of the command becomes its child, and not that of init. So every process of the command
//! stays below this process in `/proc`. Elsewhere, [`listing::from_ps`] recognises the orphans.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::process::ExitStatus;

use rustix::process::{Pid, Signal, WaitOptions, getpgid, getpid, kill_process, waitpid};
use tokio::process::Child;
use tokio::signal::unix::{SignalKind, signal};

use super::listing::{self, Process, can_be_subreaper};

/// The processes below this process that were started after this value.
pub(crate) struct Descendants {
    /// The processes that are no part of the command, although they may look like children of this process.
    others: BTreeSet<i32>,
    /// The `NAME=VALUE` that only the processes of the command have.
    variable: String,
    /// Those that were running at the last look. Without a subreaper, they could not be found again once their parents have ended.
    known: BTreeSet<i32>,
}

impl Descendants {
    /// The command must get the variable `name` with this value.
    pub(crate) fn from_now(name: &str, value: &str) -> Self {
        #[cfg(target_os = "linux")]
        if can_be_subreaper() {
            // Without it, orphans are lost from sight, and the command works all the same.
            let _ = rustix::process::set_child_subreaper(Some(getpid()));
        }
        let mut descendants =
            Self { others: BTreeSet::new(), variable: format!("{name}={value}"), known: BTreeSet::new() };
        // Without a subreaper, any process of this job is adopted once it is an orphan, even the next one of a pipeline.
        let existing = if can_be_subreaper() { descendants.children() } else { descendants.all() };
        descendants.others = existing.iter().map(|process| process.id).collect();
        descendants
    }

    /// Leaves out a child of this process.
    pub(crate) fn ignore(&mut self, child: Pid) {
        self.others.insert(child.as_raw_pid());
    }

    /// Sends a signal to each that runs outside a process group. Returns whether there was one.
    pub(crate) fn signal_outside(&mut self, group: Pid, signal: Signal) -> bool {
        let running = self.running().into_iter().filter_map(Pid::from_raw);
        let outside = running.filter(|process| getpgid(Some(*process)) != Ok(group));
        outside.filter(|process| kill_process(*process, signal).is_ok()).count() > 0
    }

    /// Sends a signal to each but the command itself. Returns whether there was one.
    pub(crate) fn signal_except(&mut self, command: Pid, signal: Signal) -> bool {
        let others = self.running().into_iter().filter_map(Pid::from_raw).filter(|process| *process != command);
        others.filter(|process| kill_process(*process, signal).is_ok()).count() > 0
    }

    /// Waits for the command, which has this id, and reaps orphans meanwhile.
    pub(crate) async fn wait_for(&self, command: &mut Child, id: Pid) -> io::Result<ExitStatus> {
        let mut exits = signal(SignalKind::child())?;
        loop {
            self.reap(id);
            tokio::select! {
                biased;
                // The exit of the command is a signal too.
                status = command.wait() => return status,
                _ = exits.recv() => {}
            }
        }
    }

    pub(crate) fn are_running(&mut self) -> bool {
        !self.running().is_empty()
    }

    /// Call this before you end the command, whose children may be hard to find afterwards.
    pub(crate) fn remember(&mut self) {
        self.running();
    }

    /// Reaps the orphans that have exited, as init would. Tokio waits for `command`.
    pub(crate) fn reap(&self, command: Pid) {
        // Only a subreaper gets orphans. And each exit of `ps` would be a reason to run it again.
        if !can_be_subreaper() {
            return;
        }
        let children = self.children();
        let orphans = children.iter().filter(|child| child.is_zombie && !self.others.contains(&child.id));
        for orphan in orphans.filter_map(|orphan| Pid::from_raw(orphan.id)).filter(|orphan| *orphan != command) {
            let _ = waitpid(Some(orphan), WaitOptions::NOHANG);
        }
    }

    fn running(&mut self) -> Vec<i32> {
        let mut by_parent = self.by_parent();
        let mut parents = vec![getpid().as_raw_pid()];
        let mut running = Vec::new();
        while let Some(parent) = parents.pop() {
            for child in
                by_parent.remove(&parent).into_iter().flatten().filter(|child| !self.others.contains(&child.id))
            {
                parents.push(child.id);
                running.extend((!child.is_zombie).then_some(child.id));
            }
        }
        self.known = running.iter().copied().collect();
        running
    }

    fn children(&self) -> Vec<Process> {
        self.by_parent().remove(&getpid().as_raw_pid()).unwrap_or_default()
    }

    /// All processes of the machine, by the id of their parent.
    fn by_parent(&self) -> BTreeMap<i32, Vec<Process>> {
        let mut processes = BTreeMap::<i32, Vec<Process>>::new();
        for process in self.all() {
            let parent = if self.known.contains(&process.id) { getpid().as_raw_pid() } else { process.parent };
            processes.entry(parent).or_default().push(process);
        }
        processes
    }

    fn all(&self) -> Vec<Process> {
        if can_be_subreaper() {
            return listing::from_proc();
        }
        listing::from_ps(&self.variable).unwrap_or_else(listing::from_proc)
    }
}
