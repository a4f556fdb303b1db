//! Tests that need their own environment variables, and therefore their own process.

use std::path::PathBuf;
use std::process::Command;
use std::{env, fs, thread};

use plimsoll_scm::{Git, Repository as _};

use crate::contract::check_git;
use crate::source::{MAIN, Source, assert_fails};

/// Runs the current test again in a child process with an empty home. Returns that home in the child, and `None` in the parent.
pub(crate) fn isolate(variables: &[(&str, &str)]) -> Option<PathBuf> {
    if env::var_os("PLIMSOLL_TEST_ISOLATED").is_some() {
        return env::home_dir();
    }
    let (home, mut test) = (tempfile::tempdir().unwrap(), Command::new(env::current_exe().unwrap()));
    test.args(["--exact", thread::current().name().unwrap()]).current_dir(&home);
    test.env_clear().env("PLIMSOLL_TEST_ISOLATED", "1").env("HOME", home.path()).env("GIT_CONFIG_NOSYSTEM", "1");
    let output = test.env("PATH", env::var_os("PATH").unwrap()).envs(variables.iter().copied()).output().unwrap();
    let report = String::from_utf8_lossy(&output.stdout);
    assert!(report.contains("ok. 1 passed"), "{report}");
    None
}

#[tokio::test]
async fn a_path_keeps_the_contract_in_the_environment_of_a_hook() {
    let names = ["GIT_DIR", "GIT_WORK_TREE", "GIT_INDEX_FILE", "GIT_OBJECT_DIRECTORY", "GIT_NAMESPACE"];
    let Some(home) = isolate(&names.map(|name| (name, "other"))) else { return };
    let source = Source::new();
    check_git(&source, &source.location()).await;
    assert_eq!(home.read_dir().unwrap().count(), 0);
}

#[tokio::test]
async fn git_lists_a_path_only_after_a_change() {
    let Some(home) = isolate(&[]) else { return };
    fs::write(home.join(".gitconfig"), format!("[trace2]\nnormalTarget = {}/trace\n", home.display())).unwrap();
    let source = Source::new();
    let ([a, b], git) = (["a", "b"].map(|title| source.commit(title)), source.git());
    let list = async || {
        let head = git.refs(&[MAIN]).await.unwrap().remove(MAIN);
        (head, fs::remove_file(home.join("trace")).is_ok())
    };
    for (change, head) in [
        (String::new(), Some(&b)),
        (format!("git update-ref {MAIN} {a}"), Some(&a)),
        (format!("echo {b} > {MAIN}"), Some(&b)),
        (format!("git update-ref {MAIN} {a}; git pack-refs --all"), Some(&a)),
        (format!("git update-ref -d {MAIN}"), None),
    ] {
        source.sh(&format!("{change}\nfind . -exec touch -t 202001010000 {{}} +"));
        assert_eq!([list().await, list().await], [(head.cloned(), true), (head.cloned(), false)], "{change}");
    }
    tokio::time::pause();
    tokio::time::advance(std::time::Duration::from_secs(300)).await;
    tokio::time::resume();
    assert_eq!(list().await, (None, true), "a listing expires");
    source.sh("touch -t 209901010000 HEAD");
    assert_eq!([list().await, list().await], [(None, true), (None, true)], "a young file may change unseen");
}

#[tokio::test]
async fn a_missing_git_is_named() {
    let Some(home) = isolate(&[("PATH", "/nonexistent")]) else { return };
    assert_fails(Git::new("source", home.join("mirror"), None).refs(&[MAIN]).await, "git is not installed");
}

#[tokio::test]
async fn the_repository_of_another_user_is_read_but_its_hooks_are_not_run() {
    let Some(_) = isolate(&[("GIT_TEST_ASSUME_DIFFERENT_OWNER", "1")]) else { return };
    let source = Source::new();
    let head = source.commit("a");
    assert_fails(source.git().move_ref("refs/heads/green", None, &head, MAIN).await, "safe.directory");
    assert_eq!(source.git().first_parents(MAIN, &head, 9).await, Ok(vec![head]));
}
