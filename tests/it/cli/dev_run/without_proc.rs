//! `dev run` on an imitation of macOS: there is no `/proc`, but `ps` works. `env -i` stands for a program whose variables macOS hides.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::process::Command;

use plimsoll_tests::cli::{Background, finish, text};
use plimsoll_tests::cluster::until;
use plimsoll_tests::machine;
use plimsoll_tests::node::binary;
use tempfile::{TempDir, tempdir};

use super::process::is_running;

/// Linux needs `/proc` for `ps`, and to tell a program its own path. Only those two keep working.
const HIDE_PROC: &str = r#"set -e
mkdir "$MAC/proc"
cp /usr/bin/ps "$MAC/real-ps"
mount --bind "$MAC/ps" /usr/bin/ps
mount --rbind /proc "$MAC/proc"
mount -t tmpfs tmpfs /proc
mkdir /proc/self
ln -s "$PROGRAM" /proc/self/exe
exec "$@""#;

/// An orphan with hidden variables, and a daemon in a session of its own. Both ignore all signals that they can.
const LEAVE_TWO_ORPHANS: &str =
    "trap '' HUP TERM; exec <&- 2>&-; env -i sleep 600 >&- & echo $!; setsid sleep 600 >&- & echo $!; sleep 0.2";

struct Mac(TempDir);

impl Mac {
    fn new(test: &str) -> Option<Self> {
        if let Err(why) = machine::command("unshare", &["--mount", "ps", "--version"]) {
            machine::not_run(test, &why);
            return None;
        }
        let mac = Self(tempdir().unwrap());
        let folder = text(mac.0.path());
        let real = format!(r#"mount --rbind {folder}/proc /proc; exec {folder}/real-ps "$@""#);
        mac.set_ps(&format!(r#"exec unshare --mount sh -c '{real}' ps "$@""#));
        Some(mac)
    }

    fn set_ps(&self, script: &str) {
        let file = self.0.path().join("ps");
        fs::write(&file, format!("#!/bin/sh\n{script}\n")).unwrap();
        fs::set_permissions(file, fs::Permissions::from_mode(0o755)).unwrap();
    }

    /// Runs a script in `dev run`, which a shell starts after the words of `starter`.
    fn dev_run(&self, starter: &[&str], script: &str) -> Command {
        let mut command = Command::new("unshare");
        command.args(["--mount", "sh", "-c", HIDE_PROC, "sh"]).args(starter);
        command.arg(r#"exec "$PROGRAM" dev run -- sh -c "$SCRIPT""#);
        command.env("MAC", self.0.path()).env("PROGRAM", binary()).env("SCRIPT", script).env("SHELL", "/bin/sh");
        command
    }
}

const WITHOUT_TERMINAL: [&str; 3] = ["setsid", "sh", "-c"];
const IN_TERMINAL: [&str; 4] = ["script", "/dev/null", "-qe", "-c"];

fn orphans_end(mac: &Mac, starter: &[&str], script: &str, count: usize) {
    let mut sleep = Command::new("sleep");
    sleep.arg("600").env("PLIMSOLL_DEV_RUN", "another-run");
    let mut bystander = Background::start(sleep);
    let result = finish(mac.dev_run(starter, script), "");
    assert_eq!((result.code, result.answers.lines().count()), (0, count), "{result:?}");
    until("the orphans have ended", || !result.answers.lines().any(is_running));
    assert!(!bystander.has_ended());
}

#[test]
fn orphans_and_daemons_end_in_ci() {
    let Some(mac) = Mac::new("dev run without /proc") else { return };
    orphans_end(&mac, &WITHOUT_TERMINAL, LEAVE_TWO_ORPHANS, 2);
}

#[test]
fn orphans_and_daemons_end_in_a_terminal_which_the_command_can_use() {
    let Some(mac) = Mac::new("dev run in a terminal without /proc") else { return };
    orphans_end(&mac, &IN_TERMINAL, &format!("stty -echo || exit; {LEAVE_TWO_ORPHANS}"), 2);
}

#[test]
fn a_hidden_daemon_is_killed_even_if_its_parent_ends_first() {
    let Some(mac) = Mac::new("a hidden daemon without /proc") else { return };
    let daemon = "(trap '' TERM; exec env -i setsid sleep 600 >&- 2>&-) & echo $!; wait";
    orphans_end(&mac, &WITHOUT_TERMINAL, &format!("({daemon}) & sleep 1"), 1);
}

#[test]
fn orphans_end_even_without_ps() {
    let Some(mac) = Mac::new("dev run without /proc and ps") else { return };
    mac.set_ps("exit 1");
    orphans_end(&mac, &WITHOUT_TERMINAL, "trap '' TERM; sleep 600 >&- 2>&- & echo $!", 1);
}

#[test]
fn a_killed_run_leaves_no_process() {
    let Some(mac) = Mac::new("a killed dev run without /proc") else { return };
    // The order is answered only after the watchdog has been told about the command.
    let script = format!("plimsoll dev heal >&2; echo $({LEAVE_TWO_ORPHANS}) $$; exec env -i sleep 600");
    let mut process = Background::start(mac.dev_run(&WITHOUT_TERMINAL, &script));
    let children = process.line().unwrap();
    assert_eq!(children.split(' ').filter(|child| is_running(child)).count(), 3);
    process.signal("KILL");
    until("nothing is left", || !children.split(' ').any(is_running));
}

#[test]
fn a_run_under_nohup_survives_a_hangup() {
    let Some(mac) = Mac::new("dev run under nohup without /proc") else { return };
    // A run that has been interrupted would end the command after five seconds.
    let script = "kill -s HUP $PPID; sleep 6; plimsoll list";
    let result = finish(mac.dev_run(&["setsid", "nohup", "sh", "-c"], script), "");
    assert_eq!(result.code, 0, "{result:?}");
}
