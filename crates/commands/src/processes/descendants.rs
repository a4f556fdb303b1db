//! Finds the processes of a command that have left its process group, as daemons and `timeout` do.
//!
//! This process is a subreaper: an orphan of the command becomes its child, and not that of init. So every process of the command stays below
//! this process in `/proc`. Other systems than Linux have neither, so none is found there.

use std::collections::{BTreeMap, BTreeSet};
use std::process::ExitStatus;
use std::{fs, io};

use rustix::process::{Pid, Signal, WaitOptions, getpgid, getpid, kill_process, waitpid};
use tokio::process::Child;
use tokio::signal::unix::{SignalKind, signal};

/// The processes below this process that were started after this value.
pub(crate) struct Descendants {
    /// The children of this process that are no part of the command.
    others: BTreeSet<i32>,
}

struct Process {
    id: i32,
    is_zombie: bool,
}

impl Descendants {
    pub(crate) fn from_now() -> Self {
        // Without it, orphans are lost from sight, and the command works all the same.
        #[cfg(target_os = "linux")]
        let _ = rustix::process::set_child_subreaper(Some(getpid()));
        let children = by_parent().remove(&getpid().as_raw_pid()).unwrap_or_default();
        Self { others: children.iter().map(|child| child.id).collect() }
    }

    /// Leaves out a child of this process.
    pub(crate) fn ignore(&mut self, child: Pid) {
        self.others.insert(child.as_raw_pid());
    }

    /// Sends a signal to each that runs outside a process group. Returns whether there was one.
    pub(crate) fn signal_outside(&self, group: Pid, signal: Signal) -> bool {
        let running = self.running().into_iter().filter_map(Pid::from_raw);
        let outside = running.filter(|process| getpgid(Some(*process)) != Ok(group));
        outside.filter(|process| kill_process(*process, signal).is_ok()).count() > 0
    }

    /// Sends a signal to each but the command itself. Returns whether there was one.
    pub(crate) fn signal_except(&self, command: Pid, signal: Signal) -> bool {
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

    pub(crate) fn are_running(&self) -> bool {
        !self.running().is_empty()
    }

    /// Reaps the orphans that have exited, as init would. Tokio waits for `command`.
    pub(crate) fn reap(&self, command: Pid) {
        let children = by_parent().remove(&getpid().as_raw_pid()).unwrap_or_default();
        let orphans = children.iter().filter(|child| child.is_zombie && !self.others.contains(&child.id));
        for orphan in orphans.filter_map(|orphan| Pid::from_raw(orphan.id)).filter(|orphan| *orphan != command) {
            let _ = waitpid(Some(orphan), WaitOptions::NOHANG);
        }
    }

    fn running(&self) -> Vec<i32> {
        let mut by_parent = by_parent();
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
        running
    }
}

/// All processes of the machine, by the id of their parent.
fn by_parent() -> BTreeMap<i32, Vec<Process>> {
    let read = |id: i32| {
        let stat = fs::read(format!("/proc/{id}/stat")).ok()?;
        let stat = String::from_utf8_lossy(&stat);
        // The name of the program comes before, and may have any character.
        let mut fields = stat.rsplit_once(')')?.1.split_whitespace();
        let is_zombie = fields.next()? == "Z";
        Some((fields.next()?.parse().ok()?, Process { id, is_zombie }))
    };
    let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
    let mut processes = BTreeMap::<i32, Vec<Process>>::new();
    for (parent, process) in entries.filter_map(|entry| read(entry.file_name().to_str()?.parse().ok()?)) {
        processes.entry(parent).or_default().push(process);
    }
    processes
}
