//! What the command of `dev run` inherits, and what is left after it.

use std::fs;
use std::os::unix::process::ExitStatusExt as _;

use plimsoll_tests::cli::{Background, Run, finish, run};
use plimsoll_tests::cluster::until;
use plimsoll_tests::machine;
use tempfile::{TempDir, tempdir};

use super::dev_run;
use crate::cli::NOWHERE;

fn is_empty(folder: &TempDir) -> bool {
    fs::read_dir(folder).unwrap().next().is_none()
}

pub(super) fn is_running(process: &str) -> bool {
    fs::read_to_string(format!("/proc/{}/stat", process.trim())).is_ok_and(|stat| !stat.contains(") Z "))
}

/// Also checks that no data is left.
fn run_to_end(line: &[&str], input: &str) -> Run {
    let folder = tempdir().unwrap();
    let result = finish(dev_run(folder.path(), line), input);
    assert!(is_empty(&folder), "{result:?}");
    result
}

#[test]
fn the_command_has_its_own_arguments_streams_limits_and_exit_code() {
    let script =
        r#"cat; printf '%s|' "$@"; umask; ulimit -n; echo remark >&2; plimsoll dev hang us >/dev/null && exit 42"#;
    let result = run_to_end(&["sh", "-c", script, "sh", "two words", "--help", "", "$HOME"], "input\n");
    let limits = machine::command("sh", &["-c", "umask; ulimit -n"]).unwrap();
    assert_eq!(result.answers, format!("input\ntwo words|--help||$HOME|{limits}\n"));
    assert_eq!(result.remarks, "remark\n");
    assert_eq!(result.code, 42);
}

#[test]
fn a_command_that_cannot_start_or_is_killed_has_the_exit_code_of_a_shell() {
    let missing = run_to_end(&["npm test"], "");
    assert!(missing.code == 127 && missing.remarks.contains("each argument separately"), "{missing:?}");
    let folder = run_to_end(&["/"], "");
    assert!(folder.code == 126 && folder.remarks.contains("cannot run \"/\""), "{folder:?}");
    assert_eq!(run_to_end(&["sh", "-c", "kill -KILL $$"], "").code, 137);
}

#[test]
fn invalid_arguments_are_refused_before_the_command_runs() {
    assert_eq!(run(NOWHERE, &["dev", "run"]).code, 2);
    let refused = run(NOWHERE, &["dev", "run", "--cors-origins", "no origin", "--", "echo", "ran"]);
    assert!(
        refused.code == 2 && refused.remarks.contains("--cors-origins") && refused.answers.is_empty(),
        "{refused:?}"
    );
}

#[test]
fn inherited_variables_do_not_lead_to_another_cluster() {
    let folder = tempdir().unwrap();
    let script = r#"plimsoll set spec draft >&2 && [ "$PLIMSOLL_URL" = "$PLIMSOLL_URL_EU" ] &&
        echo "$PLIMSOLL_URL_TOKYO$PLIMSOLL_CLUSTER_KEY_FILE|$PLIMSOLL_URL_ORDER|$no_proxy|$NO_PROXY""#;
    let mut command = dev_run(folder.path(), &["sh", "-c", script]);
    for name in ["URL", "URL_EU", "URL_TOKYO", "TOKEN", "TOKEN_FILE", "CLUSTER_KEY_FILE", "SEED", "CONFIG", "DEV_RUN"] {
        command.env(format!("PLIMSOLL_{name}"), NOWHERE);
    }
    command.env("PLIMSOLL_URL_ORDER", "given").env("NO_PROXY", ".example").env_remove("no_proxy");
    let result = finish(command, "");
    assert_eq!(result.answers, "|given|.example,127.0.0.1|.example,127.0.0.1\n", "{result:?}");
}

#[test]
fn children_and_daemons_end_with_the_command() {
    let script = "exec 2>&-; sleep 600 >&- & echo $!; trap '' TERM; env -i setsid sleep 600 >&- & echo $!";
    let result = run_to_end(&["sh", "-c", script], "");
    assert_eq!(result.code, 0);
    assert_eq!(result.answers.lines().map(is_running).collect::<Vec<_>>(), [false, false]);
}

#[test]
fn a_signal_reaches_the_command_while_the_nodes_still_answer() {
    for signal in ["INT", "TERM", "HUP"] {
        let folder = tempdir().unwrap();
        let script = format!("trap 'plimsoll list && exit 7' {signal}; sleep 600 & echo $!; wait");
        let mut process = Background::start(dev_run(folder.path(), &["sh", "-c", &script]));
        let child = process.line().unwrap();
        process.signal(signal);
        process.signal(signal);
        assert_eq!(process.wait().code(), Some(7), "{signal}");
        assert!(is_empty(&folder) && !is_running(&child), "{signal}");
    }
}

#[test]
fn a_command_that_ignores_signals_is_killed() {
    let folder = tempdir().unwrap();
    let mut process = Background::start(dev_run(folder.path(), &["sh", "-c", "trap '' TERM; echo; sleep 600"]));
    process.line().unwrap();
    process.signal("TERM");
    assert_eq!(process.wait().code(), Some(137));
    assert!(is_empty(&folder));
}

#[test]
fn a_signal_during_the_start_leaves_no_data() {
    let folder = tempdir().unwrap();
    let mut process = Background::start(dev_run(folder.path(), &["sleep", "600"]));
    until("the run has its folder", || !is_empty(&folder));
    process.signal("TERM");
    assert_eq!(process.wait().code(), Some(143));
    assert!(is_empty(&folder));
}

#[test]
fn a_killed_run_leaves_no_process_and_no_data() {
    let folder = tempdir().unwrap();
    let script = "plimsoll dev hang ap >&2; setsid sleep 600 & echo $! $$; exec env -i sleep 600";
    let mut process = Background::start(dev_run(folder.path(), &["sh", "-c", script]));
    let children = process.line().unwrap();
    assert!(!is_empty(&folder) && children.split(' ').all(is_running));
    process.signal("KILL");
    assert_eq!(process.wait().signal(), Some(9));
    until("nothing is left", || is_empty(&folder) && !children.split(' ').any(is_running));
}
