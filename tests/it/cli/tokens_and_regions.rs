//! `--token-file` and `--ack regions=N`.

use std::cell::Cell;
use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Command;

use plimsoll_tests::cli::{Background, command, finish, run, run_with, text};
use plimsoll_tests::cluster::until;
use plimsoll_tests::node::{Node, OTHER_TOKEN, Start, TOKEN};
use plimsoll_tests::trace::transition;
use rusqlite::Connection;
use serde_json::json;

use super::dev_run::Regions;
use super::{node, post};

/// Replaces the token as Kubernetes does, by swapping a symbolic link. Returns the path of the link.
fn rotate(folder: &Path, secret: &str) -> PathBuf {
    let [content, next, link] = [secret, "next", "token"].map(|name| folder.join(name));
    fs::write(&content, format!("{secret}\n")).expect("there is room");
    symlink(&content, &next).expect("there is room");
    fs::rename(&next, &link).expect("both are in one folder");
    link
}

fn with_token_file(node: &Node, file: &Path, arguments: &[&str]) -> Command {
    let mut command = command(&node.url, arguments);
    command.env("PLIMSOLL_TOKEN_FILE", file);
    command
}

#[test]
fn an_option_overrides_the_variables_and_otherwise_the_token_file_wins() {
    let (node, _data) = node();
    let folder = tempfile::tempdir().unwrap();
    let unknown = rotate(folder.path(), "unknown");
    let list = |options: &[&str]| finish(with_token_file(&node, &unknown, &[&["list"], options].concat()), "");
    assert_eq!(list(&[]).problem()["status"], 401);
    assert_eq!(list(&["--token", TOKEN]).code, 0);
    assert_eq!(list(&["--token", TOKEN, "--token-file", text(&unknown)]).problem()["status"], 401);
    assert_eq!(finish(with_token_file(&node, Path::new(""), &["list"]), "").code, 0);
    let missing = list(&["--token-file", text(&folder.path().join("missing"))]);
    assert_eq!(missing.code, 2);
    assert!(missing.remarks.contains("missing cannot be read: No such file"), "{missing:?}");
}

#[test]
fn a_watch_goes_on_with_the_next_token_when_the_node_ends_its_stream() {
    let folder = tempfile::tempdir().unwrap();
    let tokens = folder.path().join("tokens");
    let accept = |secret: &str| fs::write(&tokens, format!("acme:{TOKEN},acme:{secret}:projections:read")).unwrap();
    accept("first");
    let node = Start::on(&folder.path().join("data")).arguments(&["--tokens-file", text(&tokens)]).start().unwrap();
    let mut watch = Background::start(with_token_file(&node, &rotate(folder.path(), "first"), &["artifacts", "watch"]));
    until("the client watches", || node.get("/metrics").text.contains("\nplimsoll_event_streams 1\n"));
    post(&node, &transition("before", "t-1", "s", &[]));
    assert!(watch.line().is_some_and(|line| line.contains("before")));

    rotate(folder.path(), "second");
    accept("second");
    node.signal("HUP");
    until("the first token is revoked", || run(&node.url, &["list", "--token", "first"]).code == 2);
    post(&node, &transition("after", "t-2", "s", &[]));
    assert!(std::iter::from_fn(|| watch.line()).any(|line| line.contains("after")));
}

#[test]
fn a_mirror_does_not_mix_tenants_when_its_token_file_changes() {
    let (node, _data) = node();
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("mirror.db");
    post(&node, &transition("of-acme", "t-1", "s", &[]));
    let of_other = transition("of-other", "t-1", "s", &[]).to_string();
    assert_eq!(run_with(&node.url, &["artifacts", "post", "-", "--token", OTHER_TOKEN], &of_other).code, 0);
    let token_file = rotate(folder.path(), TOKEN);
    let mut mirror =
        Background::start(with_token_file(&node, &token_file, &["artifacts", "mirror", "--sqlite", text(&file)]));
    assert!(mirror.line().is_some());
    let database = Connection::open(&file).unwrap();
    let query = "SELECT group_concat(artifact_id) FROM artifact_projections WHERE status IS NOT NULL";
    let artifacts = || database.query_row(query, [], |row| row.get::<_, String>(0)).unwrap_or_default();
    until("the file has the first tenant", || artifacts() == "of-acme");
    rotate(folder.path(), OTHER_TOKEN);
    until("the mirror has ended", || mirror.has_ended());
    assert_eq!((mirror.wait().code(), artifacts().as_str()), (Some(5), "of-acme"));
}

#[test]
fn each_write_says_that_a_single_node_has_too_few_regions() {
    let (node, _data) = node();
    let input = transition("spec", "t-1", "s", &[]).to_string();
    for line in [["artifacts", "post", "-"], ["artifacts", "import", "-"], ["artifacts", "delete", "spec"]] {
        let short = run_with(&node.url, &[&line[..], &["--ack", "regions=2"]].concat(), &input);
        assert_eq!((short.code, &short.problem()["status"]), (3, &json!(504)), "{short:?}");
        assert!(short.remarks.contains("1 of the 2 requested regions"), "{short:?}");
    }
    assert_eq!(run(&node.url, &["get", "spec"]).code, 5, "the retirement stands");
    let invalid = run(&node.url, &["artifacts", "delete", "spec", "--ack", "regions=0"]);
    assert_eq!(invalid.code, 2);
    assert!(invalid.remarks.contains("such as regions=2"), "{invalid:?}");
}

#[test]
fn a_post_and_a_retirement_are_acknowledged_by_two_regions() {
    let dev = Regions::start();
    let url = &dev.urls[0];
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, transition("in-two-regions", "t-in-two-regions", "s", &[]).to_string()).unwrap();
    for line in [["artifacts", "post", text(file.path())], ["artifacts", "delete", "in-two-regions"]] {
        let line = [&line[..], &["--ack", "regions=2"]].concat();
        assert_eq!(dev.run(url, &line).code, 0, "{line:?}");
    }
}

#[test]
fn a_second_run_of_track_waits_for_what_the_first_one_stored() {
    let (node, _data) = node();
    let folder = tempfile::tempdir().unwrap();
    let time_s = Cell::new(1_577_836_800);
    let git = |arguments: &[&str]| {
        let mut git = Command::new("git");
        git.args(["-c", "user.name=test", "-c", "user.email=test@example.com"]).args(arguments);
        git.env("GIT_CONFIG_GLOBAL", "/dev/null").env("GIT_COMMITTER_DATE", format!("@{} +0000", time_s.get()));
        git.current_dir(folder.path());
        assert_eq!(finish(git, "").code, 0, "{arguments:?}");
    };
    git(&["init"]);
    for status in ["draft", "final"] {
        fs::write(folder.path().join("a.md"), format!("Status: {status}\n")).unwrap();
        time_s.set(time_s.get() + 60);
        git(&["add", "--all"]);
        git(&["commit", "--message", status]);
    }
    git(&["clone", "--depth=1", &format!("file://{}", text(folder.path())), "shallow"]);
    for repository in [&folder.path().join("shallow"), folder.path()] {
        let track = |ack| run(&node.url, &["track", "*.md", "--repository", text(repository), "--ack", ack]);
        for _ in 0..2 {
            let short = track("regions=2");
            assert_eq!((short.code, &short.problem()["status"]), (3, &json!(504)), "{short:?}");
        }
        assert_eq!(track("regions=1").json()["new"], 0);
    }
}
