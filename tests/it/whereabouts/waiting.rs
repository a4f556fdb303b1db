//! `plimsoll where --wait`, as a script uses it.

use std::thread;

use plimsoll_tests::cli::{command, finish};

use super::SEVEN;
use super::team::Team;

#[test]
fn a_wait_begins_before_the_change_is_known_and_ends_when_it_runs() {
    let team = Team::start(1);
    let wait = command(&team.trunk.node().url, &["where", SEVEN, "--wait", "running:eu", "--timeout", "2m"]);
    let waiting = thread::spawn(move || finish(wait, ""));
    let old = team.push("Begin");
    team.succeeds(&["deployed", &old, "--to", "eu"]);
    let merge = team.push("Log in (#7)");
    team.succeeds(&["where", SEVEN, "--wait", "green:web/main", "--timeout", "2m"]);
    team.succeeds(&["deployed", &merge, "--to", "us"]);
    let late = team.run(&["where", SEVEN, "--wait", "running:eu", "--timeout", "0"]);
    assert!(late.code == 3 && late.answers.is_empty() && late.remarks.contains("1 commit older"), "{late:?}");
    assert!(!waiting.is_finished());
    team.succeeds(&["deployed", &merge, "--to", "eu"]);
    let done = waiting.join().unwrap();
    assert_eq!((done.code, done.json()["waiting_for"].is_null()), (0, true), "{done:?}");
}

#[test]
fn a_wait_tells_red_withdrawn_and_timeout_apart() {
    let team = Team::start(1);
    let wait = |name: &str, options: &[&str]| team.run(&[&["where", name, "--wait", "green"], options].concat()).code;
    let red = team.push("Log in: buildrunner-fake=build-fail (#7)");
    assert_eq!(wait(SEVEN, &["--fail-on-red", "--timeout", "2m"]), 4);
    assert_eq!(wait(&red, &["--timeout", "0"]), 3, "a fix may follow");
    let fix = team.push("Fix the build (#8)");
    assert_eq!(wait(SEVEN, &["--timeout", "2m"]), 0);
    assert_eq!(team.find(SEVEN)["steps"][1]["commit"], fix);

    team.push("Revert \"Fix the build\" (#9)");
    assert_eq!(wait("acme/web#8", &[]), 4);
    let closed = "https://github.com/acme/web/pull/10";
    team.succeeds(&["directives", "report", closed, "closed"]);
    assert_eq!(wait(closed, &[]), 4);
    let with_goal = |goal| team.run(&["where", SEVEN, "--wait", goal, "--timeout", "0"]);
    assert_eq!(["running", "green:web/mian"].map(|goal| with_goal(goal).code), [2, 5]);
    assert!(with_goal("running:prodution").remarks.contains("there is no environment prodution"));
}
