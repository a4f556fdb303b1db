//! Lists the processes of the machine: from `/proc` on Linux, and with `ps` on macOS, which has no `/proc`.

use std::fs;
use std::process::{Command, Stdio};
use std::sync::LazyLock;

use rustix::process::getpid;

/// The process that adopts orphans, unless a subreaper does.
const INIT: i32 = 1;

#[derive(Debug, PartialEq, Eq)]
pub(super) struct Process {
    pub(super) id: i32,
    pub(super) parent: i32,
    pub(super) is_zombie: bool,
}

/// Whether this process can adopt orphans, and find them in `/proc`. macOS has neither, and emulators such as qemu refuse the first.
pub(crate) fn can_be_subreaper() -> bool {
    static ANSWER: LazyLock<bool> = LazyLock::new(ask_kernel_for_subreapers);
    *ANSWER
}

fn ask_kernel_for_subreapers() -> bool {
    #[cfg(target_os = "linux")]
    return std::path::Path::new("/proc/self/stat").exists() && rustix::process::child_subreaper().is_ok();
    #[cfg(not(target_os = "linux"))]
    false
}

pub(super) fn from_proc() -> Vec<Process> {
    let read = |id: i32| {
        let stat = fs::read(format!("/proc/{id}/stat")).ok()?;
        let stat = String::from_utf8_lossy(&stat);
        // The name of the program comes before, and may have any character.
        let mut fields = stat.rsplit_once(')')?.1.split_whitespace();
        let is_zombie = fields.next()? == "Z";
        Some(Process { id, parent: fields.next()?.parse().ok()?, is_zombie })
    };
    let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
    entries.filter_map(|entry| read(entry.file_name().to_str()?.parse().ok()?)).collect()
}

/// `variable` is a `NAME=VALUE` that only the processes of one command have. `None` if `ps` cannot run.
pub(super) fn from_ps(variable: &str) -> Option<Vec<Process>> {
    let mut command = Command::new("ps");
    // Without a dash, `e` adds the variables on both macOS and Linux.
    command.args(["axeww", "-o", "pid=", "-o", "ppid=", "-o", "pgid=", "-o", "stat=", "-o", "command="]);
    let ps = command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::null()).spawn().ok()?;
    let id_of_ps = ps.id().cast_signed();
    let output = ps.wait_with_output().ok()?;
    let output = String::from_utf8_lossy(&output.stdout);
    let processes = output.lines().filter_map(|line| parse_line(line, variable, getpid().as_raw_pid()));
    Some(processes.filter(|process| process.id != id_of_ps).collect())
}

/// Without a subreaper, the orphans of the command are recognised here, and listed as children of `this_process`.
fn parse_line(line: &str, variable: &str, this_process: i32) -> Option<Process> {
    let mut words = line.split_whitespace();
    let id = words.next()?.parse().ok()?;
    let parent = words.next()?.parse().ok()?;
    let group: i32 = words.next()?.parse().ok()?;
    let is_zombie = words.next()?.starts_with('Z');
    // macOS hides the variables of its own programs, such as `sh` and `sleep`. But if this process leads a group, that group is its job.
    let is_orphan_of_job = parent == INIT && group == this_process;
    let is_adopted = id != this_process && (is_orphan_of_job || words.any(|word| word == variable));
    Some(Process { id, parent: if is_adopted { this_process } else { parent }, is_zombie })
}

#[cfg(test)]
mod tests {
    use super::*;

    const VARIABLE: &str = "PLIMSOLL_DEV_RUN=4711-00c0ffee";
    const THIS_PROCESS: i32 = 500;

    fn parent_in(line: &str) -> Option<i32> {
        parse_line(line, VARIABLE, THIS_PROCESS).map(|process| process.parent)
    }

    #[test]
    fn an_orphan_is_adopted_if_it_has_the_variable_or_belongs_to_the_job() {
        assert_eq!(parent_in("  612     1   612 Ss   node server.js PLIMSOLL_DEV_RUN=4711-00c0ffee HOME=/"), Some(500));
        assert_eq!(parent_in("  613     1   500 S+   sleep 600"), Some(500));
    }

    #[test]
    fn other_runs_and_the_rest_of_a_pipeline_are_left_alone() {
        assert_eq!(parent_in("  614     1   614 S    node server.js PLIMSOLL_DEV_RUN=4711-00c0ffee0"), Some(1));
        assert_eq!(parent_in("  501   400   500 S+   tee log"), Some(400));
        assert_eq!(parent_in("  615     1   400 S    sleep 600"), Some(1));
        assert_eq!(parent_in("  500     1   500 S    plimsoll dev run -- make"), Some(1));
    }

    #[test]
    fn a_zombie_is_recognised_and_other_lines_are_skipped() {
        let zombie = Process { id: 616, parent: 612, is_zombie: true };
        assert_eq!(parse_line("  616   612   612 Z+   <defunct>", VARIABLE, THIS_PROCESS), Some(zombie));
        assert_eq!(parent_in("the rest of an argument with a line break"), None);
    }
}
