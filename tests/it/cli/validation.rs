//! `plimsoll validation`, with one node, real git and real builds.

mod monorepo;
mod project;
mod worker;

use std::thread;

use plimsoll_tests::cli::finish;
use plimsoll_tests::node::{OTHER_TOKEN, READ_TOKEN};

use self::project::{Project, QUEUE};

#[test]
fn each_command_explains_a_red_head() {
    let project = Project::start("");
    let green = project.push("First", "echo fine");
    project.build();
    let red = project.push("Break \u{202e}it", r"printf 'one\033[2J\n'; echo two >&2; printf 'three\377\n'; exit 7");
    assert!(project.text(&["status"]).contains("no runner has taken attempt 1"));
    assert_eq!(project.build()["request_state"], "processing");
    assert_eq!(project.build()["request_state"], "failed");

    assert_eq!(project.run(&["status", QUEUE, "--latest"]).json()["last_green"]["commit"], green);
    let status = project.text(&["status"]);
    assert!(status.contains("1 commit behind") && status.contains(r"Break \u{202e}it"), "{status}");
    assert!(status.contains(&format!("{} in request 2: exit code 7", &red[..7])), "{status}");
    let why = project.text(&["why"]);
    assert!(why.starts_with(&format!("{} is red", &red[..7])) && why.contains("exit code 7"), "{why}");
    assert!(why.ends_with("plimsoll validation log web/main --request 2\n"), "{why}");
    assert_eq!(project.run(&["why", "--commit", &green[..7]]).json()["reason"], "green");
    assert_eq!(project.text(&["log"]), "one\x1b[2J\ntwo\nthree\u{fffd}\n");
    assert_eq!(project.run(&["log", "--request", "1", "--attempt", "1"]).json()["log"], "fine\n");
    assert_eq!(project.run(&["log", "--attempt", "3"]).code, 5);
    let requests = project.text(&["requests", "--all", "--limit", "1"]);
    let states: Vec<_> = requests.lines().filter_map(|line| line.split_whitespace().nth(2)).collect();
    assert_eq!(states, ["state", "failed", "succeeded"]);
    assert_eq!(project.text(&["ingest"]), format!("request/web/main/2 {red}\n"));
}

#[test]
fn a_wait_tells_green_red_and_timeout_apart() {
    let project = Project::start("");
    let red = project.push("Break it", "exit 1");
    let wait = |options: &[&str]| project.run(&[&["wait", "--until-green", &red], options].concat());
    project.build();
    assert_eq!(wait(&["--timeout", "0", "--fail-on-red"]).code, 3, "one red build is no verdict");
    project.build();
    assert_eq!(wait(&["--fail-on-red"]).code, 4);
    let late = wait(&["--timeout", "0.2"]);
    assert!(late.code == 3 && late.answers.is_empty() && late.remarks.contains("is red"), "{late:?}");
    assert_eq!(project.run(&["ingest", "--force-full"]).json()["number"], 2);
    assert_eq!(wait(&["--timeout", "0", "--fail-on-red"]).code, 3, "it is being built again");
    let fix = project.push("Fix it", "true");
    let _worker = project.start_worker();
    assert_eq!(project.text(&["wait", "--until-green", &red, "--timeout", "2m"]), format!("{fix}\n"));
}

#[test]
fn a_wait_outlasts_an_outage_and_a_commit_that_is_not_seen_yet() {
    let mut project = Project::start("");
    let commit = project.commit("First", "true");
    for name in [&commit, &commit[..7]] {
        let unseen = project.run(&["wait", "--until-green", name, "--timeout", "0"]);
        assert!(unseen.code == 3 && unseen.remarks.contains("has not been seen"), "{unseen:?}");
    }
    let wait = project.command(&["wait", "--until-green", &commit[..7], "--timeout", "2m"]);
    project.kill_node();
    let down = project.run(&["wait", "--until-green", &commit, "--timeout", "0"]);
    assert_eq!((down.code, down.problem()["type"].as_str()), (3, Some("urn:plimsoll:client:not-green")));
    let waiting = thread::spawn(move || finish(wait, ""));
    let _worker = project.start_worker();
    project.start_node();
    project.run(&["ingest"]);
    assert_eq!(waiting.join().unwrap().json()["commit"], commit);
}

#[test]
fn mistakes_end_a_command_at_once() {
    let project = Project::start(
        "[[validation.queues]]\nname = 'second'\ntenant = 'acme'\ngit = '{git}'\nrunner = 'fake'\npoll_s = 0",
    );
    for (line, code) in [
        (&["wait", "unknown", "--until-green", "4f1c2e9"][..], 5),
        (&["wait", QUEUE, "--until-green", "HEAD"], 5),
        (&["wait", QUEUE, "--until-green", "4f1c2e9", "--token", "wrong"], 2),
        (&["wait", "--until-green", "4f1c2e9"], 2),
        (&["why", "--token", OTHER_TOKEN], 5),
        (&["log", QUEUE], 5),
        (&["pause", QUEUE, "--token", READ_TOKEN], 2),
        (&["worker", "unknown", "--", "true"], 5),
        (&["worker", "second", "--", "true"], 4),
        (&["worker", QUEUE, "--token", READ_TOKEN, "--", "true"], 2),
        (&["worker", QUEUE, "--git-token-file", "missing", "--", "true"], 2),
        (&["worker", QUEUE], 2),
    ] {
        let ended = project.run(line);
        assert_eq!(ended.code, code, "{line:?}: {ended:?}");
    }
    assert!(project.run(&["why"]).remarks.contains("second, web/main"));
    assert_eq!((project.run(&["status"]).lines().len(), project.text(&["status"]).lines().count()), (2, 3));
}

#[test]
fn a_paused_queue_has_nothing_to_build() {
    let project = Project::start("");
    assert_eq!(project.text(&["pause", QUEUE]), "paused web/main\n");
    project.push("First", "true");
    assert_eq!(project.text(&["worker", QUEUE, "--once", "--", "true"]), "web/main has nothing to build\n");
    assert_eq!(project.run(&["resume", QUEUE]).json()["paused"], false);
    assert_eq!(project.build()["outcome"], "succeeded");
}
