//! `track` after an undo or an erasure.

use plimsoll_tests::cli::run;
use serde_json::json;

use super::project::{Project, remarks};

fn repair(project: &Project, line: &str) {
    let arguments = Vec::from_iter(["artifacts"].into_iter().chain(line.split(' ')).chain(["--yes"]));
    assert_ne!(run(&project.node.url, &arguments).json()["changed"], 0);
}

#[test]
fn undone_transitions_stay_undone_until_redo_or_a_newer_commit() {
    let project = Project::new();
    project.commit(&[("a.md", "draft")]);
    project.track_all(&["*.md"]);
    project.commit(&[("a.md", "wrong"), ("b.md", "wrong")]);
    project.track_all(&["*.md"]);
    let log = run(&project.node.url, &["artifacts", "log"]).lines();
    repair(&project, &format!("undo --since {}", log[2]["accepted_at"].as_str().unwrap()));
    for options in [&["*.md", "--dry-run"][..], &["*.md"], &["*.md", "--force"]] {
        let again = project.track(options);
        let totals = ["new", "titles", "undone", "different"].map(|name| again.json()[name].clone());
        assert_eq!(totals, [0, 0, 3, 2].map(|count| json!(count)), "{options:?}: {again:?}");
        assert_eq!(remarks(&again, "undone", "artifact_id"), ["a", "a", "b"]);
        assert!(
            remarks(&again, "undone", "command")[2].starts_with("plimsoll artifacts redo --artifact b --transition ")
        );
        assert_eq!(project.statuses(), ["a=draft"]);
    }
    repair(&project, "redo --artifact b");
    project.commit(&[("a.md", "final")]);
    project.track_all(&["*.md"]);
    assert_eq!(project.statuses(), ["a=final", "b=wrong"]);
}

#[test]
fn an_erased_title_is_not_posted_again_but_its_correction_is() {
    let project = Project::new();
    project.git(&["remote", "add", "origin", "https://github.com/acme/web"]);
    project.commit(&[("a.md", "draft")]);
    project.track_all(&["*.md"]);
    let get = || run(&project.node.url, &["get", "a"]).json();
    assert!(get()["url"].is_string() && get()["title"].is_string());
    repair(&project, "erase --artifact a --field title");
    assert_eq!(project.track(&["*.md"]).json()["titles"], 0);
    assert!(get()["title"].is_null());
    project.commit(&[("a.md", "draft")]);
    project.track_all(&["*.md"]);
    assert_eq!(get()["title"], "Version 1");
}

#[test]
fn an_erased_title_stays_away_even_if_its_transition_is_hidden_or_undone() {
    for removal in ["artifacts delete a", "artifacts undo --artifact a --yes"] {
        let project = Project::new();
        let command = |line: &str| run(&project.node.url, &Vec::from_iter(line.split(' ')));
        project.commit(&[("a.md", "draft")]);
        project.track_all(&["*.md"]);
        assert_eq!(command(removal).code, 0);
        repair(&project, "erase --artifact a --field title");
        assert_eq!(command("set a draft").code, 0);
        assert_eq!(project.track(&["*.md"]).json()["titles"], 0, "{removal}");
        assert!(command("get a").json()["title"].is_null(), "{removal}");
    }
}

#[test]
fn undo_and_erase_name_the_copies_that_a_move_has_made() {
    let project = Project::new();
    let command = |line: &str| run(&project.node.url, &Vec::from_iter(line.split(' ')));
    project.commit(&[("a.md", "draft")]);
    project.track_all(&["*.md"]);
    let set = command("set a rejected --attribute owner=bot --pull-request https://github.com/acme/web/pull/7").json();
    let id = set["transition_id"].as_str().unwrap();
    assert_eq!(command("set unrelated rejected").code, 0);
    project.git(&["mv", "a.md", "b.md"]);
    project.commit(&[]);
    project.track(&["*.md"]);
    assert_eq!(command("get b").json()["attributes"]["owner"], "bot");
    assert_eq!([0; 2], [(); 2].map(|()| command("artifacts undo --artifact unrelated --yes").code));
    let copies = |line: &str| {
        let done = command(&format!("artifacts {line} --transition {id} --yes"));
        let remainders = done.lines()[0]["remainders"].as_array().unwrap().clone();
        assert!(remainders.iter().all(|one| one["reason"] == "copied" && one["artifact_id"] == "b"), "{done:?}");
        assert_eq!(done.code, if remainders.is_empty() { 0 } else { 6 });
        Vec::from_iter(remainders.iter().map(|one| one["transition_id"].as_str().unwrap().to_owned()))
    };
    let of_all_values = copies("undo");
    assert_eq!((of_all_values.len(), copies("erase --field attribute:owner").len()), (3, 1));
    for copy in of_all_values {
        repair(&project, &format!("undo --transition {copy}"));
    }
    assert_eq!(copies("undo"), [""; 0]);
    let moved = command("get b").json();
    assert_eq!((&moved["status"], &moved["produced_refs"]), (&json!("draft"), &json!([])));
}

#[test]
fn a_repeated_erasure_still_names_the_copy_of_a_title_that_was_set_before_a_move() {
    let project = Project::new();
    let command = |line: &str| run(&project.node.url, &Vec::from_iter(line.split(' ')));
    project.commit(&[("a.md", "draft"), ("other.md", "review")]);
    project.track_all(&["*.md"]);
    // Between the two commits, so the copies get a later time than their originals.
    for name in ["a", "other"] {
        assert_eq!(command(&format!("set {name} --title of-{name} --at 2020-01-01T00:00:30Z")).code, 0);
    }
    project.git(&["mv", "a.md", "b.md"]);
    project.git(&["mv", "other.md", "another.md"]);
    project.commit(&[]);
    project.track(&["*.md"]);
    assert_eq!(["b", "another"].map(|id| command(&format!("get {id}")).json()["title"].clone()), ["of-a", "of-other"]);
    let erase = || command("artifacts erase --artifact a --field title --yes");
    for done in [erase(), erase()] {
        let remainders = done.lines()[0]["remainders"].as_array().unwrap().clone();
        assert_eq!((done.code, remainders.len(), &remainders[0]["artifact_id"]), (6, 1, &json!("b")), "{done:?}");
    }
    repair(&project, "erase --artifact b --field title");
    assert_eq!(erase().code, 0);
}

#[test]
fn track_does_not_advise_a_redo_of_purged_transitions() {
    let project = Project::with_arguments(&["--retention-s", "2"]);
    let command = |line: &str| run(&project.node.url, &Vec::from_iter(line.split(' ')));
    project.commit(&[("a.md", "draft")]);
    project.track_all(&["*.md"]);
    repair(&project, "undo --artifact a");
    assert_eq!(command("artifacts delete a").code, 0);
    plimsoll_tests::cluster::until("it is purged", || command("artifacts log").lines().len() == 1);
    let again = project.track(&["*.md"]);
    assert_eq!(remarks(&again, "purged", "artifact_id"), ["a"], "{again:?}");
    assert!(!again.remarks.contains("redo"), "{again:?}");
}

#[test]
fn a_forced_run_brings_back_an_erased_link_and_names_the_values_that_stay_erased() {
    let project = Project::new();
    project.write("a.md", "# Queues\n\nStatus: draft\nOwner: web\n");
    project.commit(&[]);
    let options = ["*.md", "--attributes", "owner", "--link", "https://git.example/{path}", "--force"];
    project.track_all(&options);
    repair(&project, "erase --artifact a --field title --field url --field attribute:owner");
    for titles in [1, 0] {
        let forced = project.track(&options);
        assert_eq!((&forced.json()["titles"], &forced.json()["attributes"]), (&json!(titles), &json!(0)));
        assert_eq!(remarks(&forced, "erased", "field"), ["title", "attribute:owner"]);
    }
    let artifact = run(&project.node.url, &["get", "a"]).json();
    assert!(artifact["title"].is_null() && artifact["attributes"]["owner"].is_null() && artifact["url"].is_string());
}
