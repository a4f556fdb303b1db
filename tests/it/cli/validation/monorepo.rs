//! The results of a worker's builds for the projects of a monorepo.

use std::fs;

use plimsoll_tests::cli::Background;
use plimsoll_tests::cluster::until;
use plimsoll_tests::root;

use super::project::{Project, QUEUE};

const WRITE: &str =
    r#"echo '{"projects": [{"name": "search", "degree": 0.5}], "others": "unaffected"}' > "$STOVEPIPE_RESULTS""#;

fn wait_code(repository: &Project, commit: &str, project: &str) -> i32 {
    repository.run(&["wait", "--until-green", commit, "--project", project, "--timeout", "0", "--fail-on-red"]).code
}

#[test]
fn the_script_of_the_guide_gives_each_crate_of_a_workspace_its_verdict() {
    let guide = fs::read_to_string(root().join("docs/guides/validation.md")).unwrap();
    let script = guide.split_once("#!/bin/sh\n").unwrap().1.split_once("```").unwrap().0;
    let shop = Project::start("");
    fs::write(shop.path("web/Cargo.toml"), "[workspace]\nresolver = '3'\nmembers = ['checkout', 'search']").unwrap();
    for (name, source) in [("checkout", ""), ("search", "broken")] {
        let folder = shop.path("web").join(name);
        fs::create_dir_all(folder.join("src")).unwrap();
        fs::write(folder.join("Cargo.toml"), format!("[package]\nname = '{name}'\nedition = '2024'")).unwrap();
        fs::write(folder.join("src/lib.rs"), source).unwrap();
    }
    let commit = shop.push("Begin", &format!("unset CARGO_TARGET_DIR\n{script}"));
    shop.build();
    assert_eq!(shop.build()["request_state"], "failed");

    assert_eq!(["checkout", "search", "serach"].map(|project| wait_code(&shop, &commit, project)), [0, 4, 3]);
    assert!(shop.text(&["status"]).ends_with("broken      search\n"), "{}", shop.text(&["status"]));
    assert_eq!(shop.run(&["status"]).json()["head"]["degree"], 0.5);
    assert_eq!(shop.run(&["status", "--project", "checkout"]).json()["last_green"]["commit"], commit);
    assert!(shop.run(&["--output", "text", "why", "--project", "serach"]).remarks.contains("check its name"));
}

#[test]
fn a_red_verdict_of_the_repository_does_not_wait_for_the_analysis() {
    let mut shop = Project::start("");
    shop.push("Begin", &WRITE.replace("search", "checkout").replace("0.5", "0"));
    shop.build();
    let commit = shop.push("Break it", "touch built; exit 1");
    let analyze = format!(r#"while [ -e built ] && [ ! -e "$SHARED/go" ]; do sleep 0.05; done; rm built && {WRITE}"#);
    let _worker = Background::start(shop.command(&["worker", QUEUE, "--analyze", &analyze, "--", "./ci/test.sh"]));
    until("the repository is red", || shop.run(&["why"]).json()["reason"] == "failed");
    assert_eq!(wait_code(&shop, &commit, "checkout"), 3);

    shop.kill_node();
    fs::write(shop.path("go"), "").unwrap();
    shop.start_node();
    until("the unaffected project is green", || wait_code(&shop, &commit, "checkout") == 0);
    assert!(shop.text(&["why", "--project", "search"]).contains("is red for search, with degree 0.5"));
}

#[test]
fn a_project_is_not_green_while_a_passed_build_is_analyzed() {
    let shop = Project::start("");
    shop.push("Begin", &WRITE.replace("0.5", "0"));
    shop.build();
    let commit = shop.push("Break the search", "true");
    let analyze = format!(r#"touch "$SHARED/began"; while [ ! -e "$SHARED/go" ]; do sleep 0.05; done; {WRITE}"#);
    let _worker = Background::start(shop.command(&["worker", QUEUE, "--analyze", &analyze, "--", "./ci/test.sh"]));
    until("the analysis runs", || shop.path("began").exists());
    assert_eq!(wait_code(&shop, &commit, "search"), 3);

    fs::write(shop.path("go"), "").unwrap();
    until("the repository is green", || shop.run(&["why"]).json()["reason"] == "green");
    assert_eq!(wait_code(&shop, &commit, "search"), 4);
}

#[test]
fn a_worker_that_stops_during_the_analysis_of_a_passed_build_returns_the_attempt() {
    let shop = Project::start("");
    let commit = shop.push("Begin", "true");
    let analyze = r#"touch "$SHARED/began"; sleep 60"#;
    let mut worker = Background::start(shop.command(&["worker", QUEUE, "--analyze", analyze, "--", "./ci/test.sh"]));
    until("the analysis runs", || shop.path("began").exists());
    worker.signal("TERM");
    worker.wait();
    shop.run(&["worker", QUEUE, "--once", "--analyze", &WRITE.replace("0.5", "0"), "--", "./ci/test.sh"]);
    assert_eq!(wait_code(&shop, &commit, "search"), 0);
}

#[test]
fn a_stale_or_broken_file_gives_no_verdicts_and_why_names_the_cause() {
    let shop = Project::start("");
    shop.push("Begin", &WRITE.replace("search", "checkout"));
    shop.build();
    for (build, analyze, cause) in [
        ("", "true", "--analyze has not written"),
        (&*format!("{WRITE}; kill -9 $$"), "true", "no results"),
        ("true", &*format!("{WRITE}; exit 3"), "--analyze has failed (exit status: 3)"),
        (r#"printf '{\n"projects": [' > "$STOVEPIPE_RESULTS""#, WRITE, "cut off in line 2"),
        (r#"truncate -s 1G "$STOVEPIPE_RESULTS""#, WRITE, "larger than 8 MiB"),
        (r#"mkdir "$STOVEPIPE_RESULTS""#, WRITE, "not a regular file"),
    ] {
        shop.push("Break it", &format!("{build}\nexit 1"));
        let attempt = || shop.run(&["worker", QUEUE, "--once", "--analyze", analyze, "--", "./ci/test.sh"]).json();
        attempt();
        assert_eq!(attempt()["request_state"], "failed");
        let why = shop.run(&["why", "--project", "checkout"]).json();
        assert!(why["reason"] == "no_project_verdict" && why["message"].as_str().unwrap().contains(cause), "{why}");
    }
}

#[test]
fn a_green_build_is_green_only_for_listed_names_that_its_results_do_not_call_broken() {
    let shop = Project::start("");
    let first = shop.push("Begin", "true");
    shop.build();
    assert_eq!(wait_code(&shop, &first, "search"), 3, "a new project waits for its first results");
    let broken = shop.push("Add the search", WRITE);
    shop.build();
    assert_eq!(["search", "serach"].map(|project| wait_code(&shop, &broken, project)), [4, 3]);
    let cut_off = shop.push("Cut the file off", r#"printf '{"projects": [' > "$STOVEPIPE_RESULTS""#);
    shop.build();
    assert_eq!(wait_code(&shop, &cut_off, "search"), 3);

    shop.push("Repair the search", "true");
    shop.run(&["worker", QUEUE, "--once", "--analyze", "true", "--", "./ci/test.sh"]);
    assert_eq!(["search", "serach"].map(|project| wait_code(&shop, &broken, project)), [0, 3]);
    let misspelled = shop.run(&["wait", "--until-green", &first, "--project", "serach", "--timeout", "0"]);
    assert!(misspelled.answers.is_empty() && misspelled.remarks.contains("check its name"), "{misspelled:?}");
}
