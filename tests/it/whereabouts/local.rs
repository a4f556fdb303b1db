//! What people type in a clone, with `--local` and no node.

use std::fs;

use plimsoll_tests::cli::{Run, command, finish, text};
use plimsoll_tests::trunk::Trunk;

/// No node listens on the port of `discard`.
const NOWHERE: &str = "http://127.0.0.1:9";

fn in_folder(trunk: &Trunk, folder: &str, arguments: &[&str]) -> Run {
    let mut command = command(NOWHERE, &[arguments, &["--output", "text"]].concat());
    fs::create_dir_all(trunk.path("temporary")).unwrap();
    command.current_dir(trunk.path(folder)).env("TMPDIR", trunk.path("temporary"));
    let run = finish(command, "");
    assert_eq!(fs::read_dir(trunk.path("temporary")).unwrap().count(), 0, "nothing is left behind");
    run
}

#[track_caller]
fn assert_says(trunk: &Trunk, folder: &str, arguments: &[&str], texts: &[&str]) {
    let run = in_folder(trunk, folder, arguments);
    assert!(run.code == 0 && texts.iter().all(|text| run.answers.contains(text)), "{arguments:?}: {run:?}");
    assert!(!run.answers.contains("cut off"), "{run:?}");
}

#[test]
fn a_number_head_a_branch_and_a_range_are_understood() {
    let trunk = Trunk::empty();
    trunk.commit("Keep the cart (#7)");
    trunk.git(&["tag", "v1.0.0"]);
    trunk.commit("Round each line\n\nCloses #8");
    for name in ["7", "#7", "HEAD~"] {
        assert_says(&trunk, "web", &["where", "--local", name], &["web#7", "released", "v1.0.0"]);
    }
    assert_says(&trunk, "web", &["where", "--local", "main"], &["web#8"]);
    assert_says(&trunk, "web", &["where", "--local", "8"], &[r#"by "Closes #8", which may name an issue"#]);
    let missing = in_folder(&trunk, "web", &["where", "--local", "9"]);
    assert!(missing.code == 5 && !missing.remarks.contains("http://"), "{missing:?}");
    for range in ["v1.0.0..main", "HEAD^..."] {
        assert_says(&trunk, "web", &["compare", "--local", range], &["1 change arrives", "+ #8"]);
    }
}

#[test]
fn the_clone_of_a_fork_answers_for_its_upstream() {
    let trunk = Trunk::empty();
    trunk.commit("Begin");
    let (web, fork, clone) = (trunk.path("web"), trunk.path("fork"), trunk.path("clone"));
    trunk.git(&["clone", "--bare", text(&web), text(&fork)]);
    trunk.git(&["clone", text(&fork), text(&clone)]);
    trunk.commit("Keep the cart (#7)");
    trunk.git(&["-C", text(&clone), "remote", "add", "--fetch", "upstream", text(&web)]);
    assert_says(&trunk, "clone", &["where", "--local", "web#7"], &["on main"]);
    assert_says(&trunk, "clone", &["compare", "--local", "origin/main..upstream/main"], &["+ #7"]);
}

#[test]
fn the_text_has_five_releases_and_says_where_the_others_are() {
    let trunk = Trunk::empty();
    trunk.commit("Open on Sundays (#7)");
    for package in ["ant", "bee", "cat", "dog", "eel", "fox", "zoo"] {
        trunk.git(&["tag", &format!("{package}@1.1.0")]);
    }
    let run = in_folder(&trunk, "web", &["where", "--local", "7"]);
    assert_eq!(run.answers.matches("@1.1.0").count(), 5, "{run:?}");
    assert!(run.answers.contains("and 2 more of its releases: see them with --output json"), "{run:?}");
}

#[test]
fn the_errors_without_a_node_and_without_a_clone_say_what_to_do() {
    let trunk = Trunk::empty();
    for command in ["where", "compare"] {
        assert!(in_folder(&trunk, "web", &[command, "v1"]).remarks.contains("--local answers without a node"));
        assert!(in_folder(&trunk, "temporary", &[command, "--local", "v1"]).remarks.contains("needs a git clone"));
    }
}

#[test]
fn replace_refs_are_ignored_and_a_bare_clone_is_read_where_git_would_not_look_for_one() {
    let trunk = Trunk::empty();
    trunk.commit("Keep the cart (#7)");
    let head = trunk.commit("Round each line (#8)");
    trunk.git(&["replace", "--graft", &head]);
    assert_says(&trunk, "web", &["where", "--local", "HEAD~"], &["web#7"]);

    trunk.git(&["clone", "--bare", ".", text(&trunk.path("bare.git"))]);
    trunk.write("gitconfig", "[safe]\nbareRepository = explicit\n");
    let mut asking = command(NOWHERE, &["where", "--local", "7"]);
    asking.current_dir(trunk.path("bare.git")).env("GIT_CONFIG_GLOBAL", trunk.path("gitconfig"));
    let run = finish(asking, "");
    assert_eq!(run.code, 0, "{run:?}");
}
