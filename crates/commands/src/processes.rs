//! Keeps a user's command from leaving processes behind, for `validation worker` and `dev run`.

mod descendants;

use std::fs;
use std::process::Stdio;

use rustix::process::Pid;
use tokio::process::{Child, Command};

pub(crate) use descendants::Descendants;

/// A watchdog is a shell that waits until its standard input closes. The kernel closes it however this process ends.
const AWAIT_END_OF_PARENT: &str = "trap '' HUP INT TERM; read -r line";

/// Kills the processes that have the variable `$1`. It looks three times, because a process shows no variables during an `exec`.
pub(crate) const KILL_BY_VARIABLE: &str = r#"for pause in 0 1 1; do
  sleep $pause
  for file in $(grep -lsxzF "$1" /proc/[0-9]*/environ); do id=${file#/proc/}; kill -s KILL "${id%/*}"; done
done"#;

pub(crate) fn id_of(child: &Child) -> Pid {
    child.id().and_then(|id| Pid::from_raw(id.cast_signed())).expect("a child has an id until it is awaited")
}

/// A shell that runs `script` once this process has ended. `$line` has what was written to its standard input.
pub(crate) fn watchdog(script: &str) -> Command {
    let mut shell = Command::new("/bin/sh");
    shell.args(["-c", &format!("{AWAIT_END_OF_PARENT}\n{script}"), "watchdog"]).env_clear();
    shell.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null());
    shell
}

/// Whether this process runs under `nohup`, which a handler would undo. Only Linux tells this without unsafe code.
pub(crate) fn is_hangup_ignored() -> bool {
    let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
    let mask = status.lines().find_map(|line| u64::from_str_radix(line.strip_prefix("SigIgn:")?.trim(), 16).ok());
    mask.is_some_and(|mask| mask & 1 == 1)
}
