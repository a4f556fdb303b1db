//! What `track` says if a node does not take the time of a transition.

use std::process::Command;
use std::time::{SystemTime, UNIX_EPOCH};

use plimsoll_tests::cli::{Run, finish};
use plimsoll_tests::clock::Clock;
use plimsoll_tests::node::{Start, TOKEN, binary};

use super::project::Project;

fn track_at(url: &str, project: &Project) -> Run {
    let mut command = Command::new(binary());
    command.args(["track", "a.md", "--url", url, "--token", TOKEN]).current_dir(project.root());
    finish(command, "")
}

#[test]
fn a_clock_that_is_far_ahead_of_the_node_is_named() {
    let project = Project::new();
    project.commit_at(SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs(), &[("a.md", "draft")]);
    let clock = Clock::new(&project.folder.path().join("clock"));
    clock.set(-3_600_000);
    let data = tempfile::tempdir().unwrap();
    let behind = clock.given_to(Start::on(data.path())).start().unwrap();
    let failed = track_at(&behind.url, &project);
    assert_eq!(failed.code, 5, "{failed:?}");
    assert!(failed.remarks.contains("The clock of this machine is ahead"), "{failed:?}");
}
