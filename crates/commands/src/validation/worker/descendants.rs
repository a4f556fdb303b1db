//! Finds the processes of a build that have left its process group, as daemons and `timeout` do.
//!
//! The worker is a subreaper: an orphan of the build becomes its child, and not that of init. So every process of the build stays below
//! the worker in `/proc`. Other systems than Linux have neither, and only the process group is ended there.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use rustix::process::{Pid, Signal, WaitOptions, getpgid, getpid, kill_process, waitpid};

/// The processes below the worker that were started after this value.
pub(super) struct Descendants {
    /// The worker's children that are no part of the build.
    others: BTreeSet<i32>,
}

struct Process {
    id: i32,
    is_zombie: bool,
}

impl Descendants {
    pub(super) fn from_now() -> Self {
        // Without it, orphans are lost from sight, and the build works all the same.
        #[cfg(target_os = "linux")]
        let _ = rustix::process::set_child_subreaper(Some(getpid()));
        let children = by_parent().remove(&getpid().as_raw_pid()).unwrap_or_default();
        Self { others: children.iter().map(|child| child.id).collect() }
    }

    /// Leaves out a child of the worker.
    pub(super) fn ignore(&mut self, child: Pid) {
        self.others.insert(child.as_raw_pid());
    }

    /// Sends a signal to each that runs outside a process group. Returns whether there was one.
    pub(super) fn signal_outside(&self, group: Pid, signal: Signal) -> bool {
        let running = self.running().into_iter().filter_map(Pid::from_raw);
        let outside = running.filter(|process| getpgid(Some(*process)) != Ok(group));
        outside.filter(|process| kill_process(*process, signal).is_ok()).count() > 0
    }

    pub(super) fn are_running(&self) -> bool {
        !self.running().is_empty()
    }

    /// Reaps the orphans that have exited, as init would. Tokio waits for `command`.
    pub(super) fn reap(&self, command: Pid) {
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
