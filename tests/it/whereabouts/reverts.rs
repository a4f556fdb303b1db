//! What a node says while the diff of a revert is slow or missing.

use std::fs::{self, File};
use std::path::PathBuf;
use std::process::Command;

use plimsoll_tests::cli::{Run, run};
use plimsoll_tests::cluster::until;
use plimsoll_tests::trunk::Trunk;

use super::repositories::{entry, until_step};
use super::team::Team;

/// A repository whose head undoes #7 without naming it, and mentions #8. An object that the diff needs is moved to the file `withheld`.
/// Returns the proper place of that object.
fn with_withheld_diff() -> (Trunk, PathBuf) {
    let trunk = Trunk::empty();
    for (content, title) in [
        ("start\n", "Begin (#1)"),
        ("start\ncache\n", "Cache pages (#7)"),
        ("start\ncache\nmail\n", "Send mail (#8)"),
        ("start\nmail\n", "Roll back what broke #8 (#9)"),
    ] {
        trunk.write("web/app", content);
        trunk.commit(title);
    }
    let blob = trunk.git(&["rev-parse", "HEAD:app"]);
    let object = trunk.path(&format!("web/.git/objects/{}/{}", &blob[..2], &blob[2..]));
    fs::rename(&object, trunk.path("withheld")).unwrap();
    (trunk, object)
}

fn deploy_head(mut trunk: Trunk) -> Team {
    trunk.serve(1, &entry(&trunk, "acme", "acme/web", "web"));
    let team = Team { trunk };
    until_step(&team, "acme/web#9", "merged merged main");
    team.succeeds(&["deployed", &format!("acme/web@{}", team.trunk.git(&["rev-parse", "HEAD"])), "--to", "production"]);
    team
}

fn wait(team: &Team, arguments: &[&str]) -> Run {
    run(&team.trunk.node().url, &[&["where", "--wait", "running:production"], arguments].concat())
}

#[test]
fn a_wait_goes_on_while_the_diff_of_a_later_revert_is_fetched() {
    let (trunk, object) = with_withheld_diff();
    // Git blocks when it opens the pipe.
    assert!(Command::new("mkfifo").arg(&object).status().unwrap().success());
    fs::hard_link(&object, trunk.path("pipe")).unwrap();
    let team = deploy_head(trunk);
    let early = wait(&team, &["#7", "--timeout", "3s"]);
    let later_change = wait(&team, &["#9", "--strict", "--timeout", "0"]);
    fs::rename(team.trunk.path("withheld"), &object).unwrap();
    let _writer = File::options().read(true).write(true).open(team.trunk.path("pipe")).unwrap();

    assert!(early.code == 3 && early.remarks.contains("the diff of the revert #9 is being fetched"), "{early:?}");
    assert_eq!(later_change.code, 0, "{later_change:?}");
    assert_eq!(wait(&team, &["#7", "--timeout", "30s"]).code, 4);
    assert_eq!(wait(&team, &["#8", "--strict", "--timeout", "30s"]).code, 0);
}

#[test]
fn a_missing_diff_is_named_and_keeps_the_doubts_of_the_message_until_it_arrives() {
    let (trunk, object) = with_withheld_diff();
    let team = deploy_head(trunk);
    let doubted = wait(&team, &["#8", "--strict", "--timeout", "30s"]);
    assert!(doubted.code == 4 && doubted.remarks.contains("may be reverted by #9"), "{doubted:?}");
    let unnamed = wait(&team, &["#7", "--strict", "--timeout", "30s"]);
    assert!(unnamed.code == 4 && unnamed.remarks.contains("#9, whose diff cannot be fetched: "), "{unnamed:?}");
    assert_eq!(wait(&team, &["#9", "--strict", "--timeout", "0"]).code, 0);
    let missing = || team.trunk.node().get("/repositories").json()["items"][0]["missing_diffs"].take();
    assert_eq!(missing()[0]["commit"], team.trunk.git(&["rev-parse", "HEAD"]));

    fs::rename(team.trunk.path("withheld"), &object).unwrap();
    until("the diff is fetched", || missing().is_null());
    assert_eq!(wait(&team, &["#7", "--timeout", "0"]).code, 4);
    assert_eq!(wait(&team, &["#8", "--strict", "--timeout", "0"]).code, 0);
}

#[test]
fn a_node_that_restarts_while_its_repository_is_away_answers_from_its_mirror() {
    let trunk = Trunk::empty();
    trunk.commit("Cache pages (#7)");
    trunk.commit("Send mail (#9)");
    let mut team = deploy_head(trunk);
    team.trunk.kill_node(0);
    fs::rename(team.trunk.path("web"), team.trunk.path("away")).unwrap();
    team.trunk.start_node(0);
    until_step(&team, "acme/web#7", "merged merged main");
    assert_eq!(wait(&team, &["acme/web#7", "--timeout", "30s"]).code, 0);
    assert_eq!(team.trunk.node().get("/repositories").json()["items"][0]["state"], "failing");
}
