//! Keeps a user's command from leaving processes behind, for `validation worker`, `artifacts watch` and `dev run`.

mod descendants;
mod listing;
mod shutdown;

use std::process::Stdio;

use rustix::process::Pid;
use tokio::process::{Child, Command};

pub(crate) use descendants::Descendants;
pub(crate) use listing::can_be_subreaper;
pub(crate) use shutdown::Shutdown;

/// A watchdog is a shell that waits until its standard input closes. The kernel closes it however this process ends.
const AWAIT_END_OF_PARENT: &str = "trap '' HUP INT TERM; read -r line";

/// Kills the processes whose variable `$1` has the value `$2`. It looks three times, because a process shows no variables during an `exec`.
///
/// The name and the value are two arguments, because `ps` does not tell arguments from variables, and the watchdog must not find itself.
pub(crate) const KILL_BY_VARIABLE: &str = r#"for pause in 0 1 1; do
  sleep $pause
  if [ -e /proc/self/stat ]; then
    for file in $(grep -lsxzF "$1=$2" /proc/[0-9]*/environ); do id=${file#/proc/}; kill -s KILL "${id%/*}"; done
  else
    ps axeww -o pid= -o command= | while read -r id words; do
      case "$words " in *" $1=$2 "*) kill -s KILL "$id" ;; esac
    done
  fi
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

/// Whether this process runs under `nohup`, which a handler would undo. Call it before SIGHUP gets a handler.
///
/// Asking the kernel needs unsafe code. But a child inherits what is ignored, so it then survives its own SIGHUP.
pub(crate) fn is_hangup_ignored() -> bool {
    let mut shell = std::process::Command::new("/bin/sh");
    shell.args(["-c", "kill -s HUP $$"]).env_clear();
    shell.output().is_ok_and(|output| output.status.success())
}
