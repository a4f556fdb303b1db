//! `plimsoll validation worker`.

use std::fs;

use plimsoll_tests::cli::{Background, finish, text};
use plimsoll_tests::cluster::until;
use plimsoll_tests::machine;
use serde_json::Value;

use super::project::{Project, QUEUE};

/// A build that hangs in a child process, whose id it writes down.
const HANGS: &str = "sleep 600 & echo $! > $SHARED/pid; wait";

/// Waits for the id that a build writes down.
fn take_pid(project: &Project) -> String {
    let read = || fs::read_to_string(project.path("pid")).unwrap_or_default();
    until("the build runs", || read().ends_with('\n'));
    let pid = read().trim().to_owned();
    fs::remove_file(project.path("pid")).unwrap();
    pid
}

/// A zombie counts as ended: the first process of a container may never reap it.
fn until_ended(pid: &str) {
    until("the process ends", || {
        !fs::read_to_string(format!("/proc/{pid}/stat")).is_ok_and(|stat| !stat.contains(") Z "))
    });
}

fn next_result(worker: &mut Background) -> Value {
    serde_json::from_str(&worker.line().expect("the worker reports an attempt")).unwrap()
}

#[test]
fn a_build_gets_a_clean_checkout_and_its_variables_but_no_token_or_input() {
    let project = Project::start("");
    let base = project.push("First", r#"touch litter; test -z "$STOVEPIPE_BASE_URI""#);
    assert_eq!(project.build()["outcome"], "succeeded");
    let script = r#"echo $(ls) $(cat) $PLIMSOLL_TOKEN $STOVEPIPE_QUEUE $STOVEPIPE_BASE_URI $STOVEPIPE_HEAD_URI; echo "$STOVEPIPE_METADATA""#;
    let head = project.push("Second", script);
    let run = project.run(&["worker", QUEUE, "--output", "text", "--once", "--name", "mine", "--", "ci/test.sh"]);
    let log = project.text(&["log"]);
    assert!(run.remarks.ends_with(&log), "{run:?}");
    let (variables, metadata) = log.split_once('\n').unwrap();
    assert_eq!(variables, format!("ci web/main {base} {head}"));
    let attempt = &project.attempts()[0];
    assert_eq!(serde_json::from_str::<Value>(metadata).unwrap()["mark"], attempt["mark"]);
    assert_eq!(attempt["runner"], "mine");
}

#[test]
fn the_end_of_a_long_output_is_kept_and_children_do_not_outlive_the_build() {
    let project = Project::start("");
    project.push("First", "sleep 600 & echo $! > $SHARED/pid; seq 400000");
    assert_eq!(project.build()["outcome"], "succeeded");
    until_ended(&take_pid(&project));
    let log = project.text(&["log"]);
    assert!(log.len() == 1 << 20 && log.ends_with("\n400000\n"), "{} bytes", log.len());
}

#[test]
fn a_signal_returns_the_attempt_and_sigkill_leaves_no_build_behind() {
    let project = Project::start("");
    project.push("First", &format!("echo running; {HANGS}"));
    for (index, signal) in ["INT", "TERM", "KILL"].into_iter().enumerate() {
        let mut worker = project.start_worker();
        let pid = take_pid(&project);
        until("the start is reported", || project.attempts()[index]["started_at"].is_string());
        until("the output is streamed", || project.text(&["log"]) == "running\n");
        worker.signal(signal);
        until_ended(&pid);
        if signal != "KILL" {
            assert!(worker.wait().success());
            assert_eq!(project.attempts()[index]["outcome"], "returned");
        }
    }
}

#[test]
fn a_shutdown_that_reaches_the_build_first_is_not_red() {
    let project = Project::start("");
    project.push("First", "(while kill -0 $$; do :; done; kill $PPID) & kill $$");
    assert_eq!(project.build()["outcome"], "returned");
}

#[test]
fn an_overdue_build_is_killed_even_if_it_ignores_sigterm() {
    let project = Project::start("deadline_s = 2");
    let mut worker = project.start_worker();
    project.push("First", &format!("trap '' TERM; {HANGS}"));
    let pid = take_pid(&project);
    assert_eq!(next_result(&mut worker)["outcome"], "timed_out");
    until_ended(&pid);
}

#[test]
fn a_worker_that_has_lost_its_lease_ends_the_build_and_renews_the_next_lease() {
    let project = Project::start("lease_s = 2");
    project.push("First", &format!("mkdir $SHARED/first || exec sleep 3; {HANGS}"));
    let mut worker = project.start_worker();
    let pid = take_pid(&project);
    worker.signal("STOP");
    until("the lease expires", || project.attempts()[0]["outcome"] == "lost");
    worker.signal("CONT");
    until_ended(&pid);
    until("a build that outlasts the lease is green", || project.run(&["why"]).json()["reason"] == "green");
    worker.signal("TERM");
    assert!(worker.wait().success());
}

#[test]
fn a_result_survives_an_outage() {
    let mut project = Project::start("");
    project.push("First", &format!("echo before; {HANGS}; echo after; echo $$ > $SHARED/pid"));
    let mut worker = project.start_worker();
    let pid = take_pid(&project);
    project.kill_node();
    machine::command("kill", &[&pid]).unwrap();
    until_ended(&take_pid(&project));
    assert_eq!(project.run(&["wait", "--until-green", "4f1c2e9", "--timeout", "0.5"]).code, 3);
    project.start_node();
    let result = next_result(&mut worker);
    assert!(result["attempt"] == 1 && result["request_state"] == "succeeded", "{result}");
    let log = project.text(&["log"]);
    assert!(log.starts_with("before\n") && log.ends_with("after\n"), "{log}");
}

#[test]
fn a_broken_worker_gives_no_verdict_and_leaves_the_next_attempt_to_another() {
    let project = Project::start("");
    project.push("First", "pwd");
    let run = project.run(&["worker", QUEUE, "--once", "--git", text(&project.path("missing")), "--", "true"]);
    assert!(run.code == 1 && run.lines()[0]["outcome"] == "not_started", "{run:?}");
    assert!(project.text(&["log"]).contains("cannot check out"));
    let mut broken = Background::start(project.command(&["worker", QUEUE, "--", "./missing.sh"]));
    assert_eq!(next_result(&mut broken)["outcome"], "not_started");
    assert_eq!(project.build()["request_state"], "succeeded");
    assert!(project.text(&["log"]).ends_with("-2\n"), "the first work tree is in use");
    broken.signal("TERM");
    assert!(broken.wait().success());
}

#[test]
fn a_build_gets_no_secret_of_a_node_that_shares_the_worker_s_shell() {
    let project = Project::start("");
    project.push("First", "env");
    let mut worker = project.command(&["worker", QUEUE, "--once", "--", "ci/test.sh"]);
    worker
        .envs(["PLIMSOLL_TOKENS", "PLIMSOLL_GITHUB_SECRETS", "PLIMSOLL_GITHUB_TOKENS"].map(|name| (name, "acme:hush")));
    assert_eq!(finish(worker, "").json()["outcome"], "succeeded");
    let log = project.text(&["log"]);
    assert!(log.contains("STOVEPIPE_QUEUE=") && !log.contains("hush"), "{log}");
}

#[test]
fn a_process_that_leaves_the_group_of_its_build_ends_with_it() {
    let project = Project::start("");
    let daemon = "setsid sh -c 'echo $$ > $SHARED/pid; exec sleep 600' > /dev/null 2>&1 &";
    project.push("Ends", &format!("{daemon} until [ -s $SHARED/pid ]; do sleep 0.01; done"));
    assert_eq!(project.build()["outcome"], "succeeded");
    until_ended(&take_pid(&project));

    project.push("Hangs", &format!("{daemon} sleep 600"));
    for signal in ["TERM", "KILL"] {
        let (mut worker, pid) = (project.start_worker(), take_pid(&project));
        worker.signal(signal);
        until_ended(&pid);
        worker.wait();
    }
}

#[test]
fn a_commit_whose_script_cannot_be_run_or_is_gone_is_red() {
    let project = Project::start("");
    project.push("First", "true");
    project.build();
    for change in [&["update-index", "--chmod=-x", "ci/test.sh"][..], &["rm", "--force", "ci/test.sh"]] {
        project.git(change);
        project.git(&["-c", "user.name=test", "-c", "user.email=test@example.com", "commit", "-m", "Break it"]);
        project.run(&["ingest"]);
        assert_eq!([project.build()["outcome"].take(), project.build()["request_state"].take()], ["failed", "failed"]);
        assert!(project.text(&["log"]).contains("cannot run ./ci/test.sh"));
    }
}

#[test]
fn a_machine_that_has_lost_the_interpreter_of_a_sound_script_gives_no_verdict() {
    let project = Project::start("");
    let commit =
        ["-c", "user.name=test", "-c", "user.email=test@example.com", "commit", "--all", "--allow-empty", "-m", "Next"];
    project.commit("First", "true");
    std::os::unix::fs::symlink("/bin/sh", project.path("shell")).unwrap();
    fs::write(project.path("web/ci/test.sh"), format!("#!{}\n", text(&project.path("shell")))).unwrap();
    for outcome in ["succeeded", "not_started"] {
        project.git(&commit);
        project.run(&["ingest"]);
        assert_eq!(project.run(&["worker", QUEUE, "--once", "--", "./ci/test.sh"]).lines()[0]["outcome"], outcome);
        let _ = fs::remove_file(project.path("shell"));
    }
}
