//! The state file of a job, and what a job does when its source changes.

use std::fs;

use plimsoll_tests::node::{OTHER_TOKEN, Start, TOKEN};

use super::{Folder, WATCH, set};

#[test]
fn only_the_first_start_decides_about_existing_artifacts() {
    let (folder, node) = Folder::with_node();
    set(&node, "old", "approved");
    assert_eq!(folder.once("--existing"), ["old"]);
    assert_eq!(folder.once("--existing"), [""; 0]);
    folder.succeed("rm job.state");
    assert_eq!(folder.once("--existing"), ["old"]);
    assert_eq!(folder.runs()[0].key, folder.runs()[1].key);
    folder.succeed("rm job.state");
    assert_eq!(folder.once(""), [""; 0]);
    set(&node, "new", "approved");
    assert_eq!(folder.once("--existing"), ["new"]);
    let late = folder.run(&format!("{WATCH} --existing --once"));
    assert!(late.answers.is_empty() && late.remarks.contains("use a new state file"), "{late:?}");
}

#[test]
fn a_file_without_the_table_of_lost_decisions_is_continued() {
    let (folder, node) = Folder::with_node();
    set(&node, "old", "approved");
    assert_eq!(folder.once("--existing"), ["old"]);
    // That leaves the tables of 0.2.0.
    rusqlite::Connection::open(folder.path("job.state")).unwrap().execute_batch("DROP TABLE reported").unwrap();
    set(&node, "new", "approved");
    assert_eq!(folder.once(""), ["new"]);
}

#[test]
fn a_file_that_is_not_the_jobs_is_refused_and_left_alone() {
    let (folder, node) = Folder::with_node();
    assert_eq!(folder.once(""), [""; 0]);
    set(&node, "spec", "approved");
    folder.succeed("plimsoll artifacts mirror --sqlite mirror.db --once && echo notes > notes.txt");
    let whole = fs::read(folder.path("job.state")).unwrap();
    fs::write(folder.path("cut.state"), &whole[..whole.len() / 2]).unwrap();
    fs::write(folder.path("zeroed.state"), [&whole[..8_192], &vec![0; whole.len() - 8_192]].concat()).unwrap();
    for (file, options, reason) in [
        ("job.state", "--status rejected", "another selection: --status approved"),
        ("job.state", "--status approved --prefix specs/", "another selection"),
        ("job.state", &format!("--status approved --token {OTHER_TOKEN}"), "the tenant acme"),
        ("mirror.db", "", "of another kind"),
        ("notes.txt", "", "damaged"),
        ("cut.state", "--status approved", "damaged"),
        ("zeroed.state", "--status approved", "damaged"),
        ("missing/job.state", "", "its folder must exist"),
    ] {
        let before = fs::read(folder.path(file)).ok();
        let refused = folder.run(&format!("plimsoll artifacts watch --once --state {file} {options} -- ./act"));
        assert!(refused.code == 2 && refused.remarks.contains(reason), "{file} {options}: {refused:?}");
        assert!(fs::read(folder.path(file)).ok() == before, "{file} {options}");
    }
    assert_eq!(folder.once(""), ["spec"]);
}

#[test]
fn one_process_uses_a_file_at_a_time_and_notices_its_removal() {
    let (folder, node) = Folder::with_node();
    let job = folder.start(&format!("{WATCH} -- ./act"));
    let second = folder.run(&format!("{WATCH} --once -- ./act"));
    assert!(second.code == 3 && second.remarks.contains("another process"), "{second:?}");
    folder.succeed("rm job.state");
    set(&node, "spec", "approved");
    assert_eq!(job.exit_code(), Some(1));
    assert!(folder.read("remarks").contains("was removed or replaced"));
}

#[test]
fn a_job_continues_in_a_cluster_into_which_its_artifacts_were_imported() {
    let (mut folder, node) = Folder::with_node();
    set(&node, "old", "approved");
    assert_eq!(folder.once(""), [""; 0]);
    for artifact in ["done", "approved-again"] {
        set(&node, artifact, "draft");
        set(&node, artifact, "approved");
    }
    assert_eq!(folder.once(""), ["approved-again", "done"]);
    for (artifact, status) in [("approved-again", "rejected"), ("approved-again", "approved"), ("missed", "approved")] {
        set(&node, artifact, status);
    }
    assert!(node.stop().success());
    let node = Start::on(&folder.path("new-data")).start().unwrap();
    folder.url.clone_from(&node.url);
    folder.succeed(
        "plimsoll artifacts export --data-dir data exported && plimsoll artifacts import exported/acme.ndjson",
    );
    assert_eq!(folder.once(""), ["approved-again", "missed"]);
    set(&node, "done", "approved");
    set(&node, "new", "approved");
    assert_eq!(folder.once(""), ["new"]);
}

#[test]
fn a_token_that_can_only_read_is_enough_and_wider_rights_cause_no_run_for_old_artifacts() {
    let (folder, node) = Folder::with_node();
    let create = |name: &str, prefixes: &str| {
        let line =
            format!("plimsoll --output json tokens create {name} --tenant acme --scope projections:read {prefixes}");
        format!("--token {}", folder.run(&line).json()["secret"].as_str().unwrap())
    };
    let (narrow, wide) = (create("narrow", "--prefix web/"), create("wide", "--prefix web/ --prefix api/"));
    set(&node, "api/old", "approved");
    assert_eq!(folder.once(&narrow), [""; 0]);
    set(&node, "web/first", "approved");
    set(&node, "api/new", "approved");
    assert_eq!(folder.once(&narrow), ["web/first"]);
    set(&node, "web/second", "approved");
    assert_eq!(folder.once(&wide), ["api/new", "web/second"]);
    assert_eq!(folder.once(&format!("--token {TOKEN}")), [""; 0]);
}

#[test]
fn options_that_would_do_nothing_or_look_like_a_mistake_are_refused() {
    let (folder, _node) = Folder::with_node();
    folder.succeed("plimsoll set spec approved --attribute owner=bob");
    for (options, code) in [
        ("--status approved --once", 2),
        ("--status approved --from 1-2-3", 2),
        ("--run-timeout 1s", 2),
        ("--attribute owner=Bob --state job.state --once", 5),
        ("--attribute owner=bob --state job.state --once", 0),
    ] {
        let done = folder.run(&format!("plimsoll artifacts watch {options}"));
        assert_eq!(done.code, code, "{options}: {done:?}");
    }
}
