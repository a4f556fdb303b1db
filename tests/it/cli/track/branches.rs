//! `track` publishes only the default branch, in the clones of people and in the checkouts of CI systems.

use std::fs;
use std::path::{Path, PathBuf};

use plimsoll_tests::cli::{Run, finish, text};
use plimsoll_tests::machine;

use super::project::{Project, remarks};

const UNREACHABLE: &str = "remote set-url origin /nowhere";

/// The default branch `stable` has moved on from the tag `merged`. The branch `idea` is not merged, and `refs/pull/1/merge` would merge it.
fn forge() -> Project {
    let project = Project::new();
    project.git(&["switch", "--create", "stable"]);
    project.commit(&[("a.md", "proposed")]);
    project.commit(&[]);
    project.git(&["tag", "merged"]);
    project.git(&["switch", "--create", "idea"]);
    project.commit(&[("a.md", "accepted")]);
    project.git(&["tag", "unmerged"]);
    project.git(&["switch", "stable"]);
    project.commit(&[]);
    project.commit(&[]);
    project.git(&["switch", "--detach"]);
    project.git(&["merge", "--no-edit", "idea"]);
    project.git(&["update-ref", "refs/pull/1/merge", "HEAD"]);
    project.git(&["switch", "stable"]);
    project
}

fn commit_of(project: &Project, name: &str) -> String {
    machine::command("git", &["-C", text(&project.root()), "rev-parse", name]).unwrap().trim().to_owned()
}

/// As runners do it: an empty repository, one fetch, and a checkout. There is no `origin/HEAD`.
fn checkout(project: &Project, fetch: &str, target: &str) -> PathBuf {
    let folder = tempfile::tempdir_in(project.folder.path()).unwrap().keep();
    project.git_in(&folder, "init");
    project.git_in(&folder, &format!("remote add origin file://{}", text(&project.root())));
    project.git_in(&folder, &format!("-c remote.origin.followRemoteHEAD=never fetch --no-tags origin {fetch}"));
    project.git_in(&folder, &format!("checkout {target}"));
    folder
}

fn track_with(project: &Project, folder: &Path, variables: &[(&str, &str)]) -> Run {
    let mut command = project.command(folder, &["a.md"]);
    // This test may itself run in a CI job.
    command.env_remove("CI_COMMIT_SHA").env_remove("GITHUB_SHA").envs(variables.iter().copied());
    finish(command, "")
}

#[track_caller]
fn assert_refused(run: &Run, expected: &str) {
    assert!(run.code == 5 && run.remarks.contains(expected) && run.remarks.contains("--branch HEAD"), "{run:?}");
}

#[test]
fn a_clone_publishes_only_what_is_pushed_to_the_default_branch() {
    let project = forge();
    let clone = project.clone_with("--quiet");
    let track = |options: &[&str]| project.track_in(&clone, &[&["a.md"], options].concat());
    project.git_in(&clone, "commit --allow-empty --message unpushed");
    for target in ["stable", "idea", "unmerged"] {
        project.git_in(&clone, &format!("checkout {target}"));
        assert_refused(&track(&[]), "--branch origin/stable");
        assert_refused(&track(&["--force"]), "--branch origin/stable");
    }
    assert_eq!(remarks(&track(&["--dry-run"]), "other_branch", "default_branch"), ["origin/stable"]);
    assert_eq!(project.statuses(), [""; 0]);
    assert_eq!(track(&["--branch", "origin/stable"]).code, 0);
    assert_eq!(track(&["--branch", "HEAD", "--prefix", "idea/"]).code, 0);
    for target in ["merged", "-b new origin/stable"] {
        project.git_in(&clone, &format!("checkout {target}"));
        assert_eq!(track(&[]).code, 0, "{target}");
    }
    assert_eq!(project.statuses(), ["a=proposed", "idea/a=accepted"]);
}

#[test]
fn a_clone_follows_a_default_branch_that_was_renamed() {
    let project = forge();
    let clone = project.clone_with("--quiet");
    project.git(&["branch", "--move", "next"]);
    project.commit(&[]);
    project.git_in(&clone, "fetch");
    project.git_in(&clone, "switch next");
    assert_eq!(project.track_in(&clone, &["a.md"]).code, 0);
}

#[test]
fn a_checkout_without_variables_asks_its_remote() {
    let project = forge();
    let merged = commit_of(&project, "merged");
    for (fetch, target) in [
        ("+refs/heads/*:refs/remotes/origin/*", "--detach origin/stable"),
        ("+refs/heads/*:refs/remotes/origin/*", &merged),
        ("--depth=1 +stable:refs/remotes/origin/stable", "-B stable origin/stable"),
        (&format!("--depth=1 {}", commit_of(&project, "stable")), "FETCH_HEAD"),
        (&format!("--depth=1 {merged}"), &merged),
        (&format!("--depth=1 {merged}"), "-B build FETCH_HEAD"),
        (&format!("--depth=1 +{merged}:refs/pipelines/7 +stable:refs/remotes/origin/stable"), &merged),
    ] {
        let done = track_with(&project, &checkout(&project, fetch, target), &[]);
        assert_eq!(done.code, 0, "{fetch}: {done:?}");
    }
    for (fetch, target) in [
        ("+refs/heads/*:refs/remotes/origin/* +refs/pull/1/merge:refs/remotes/pull/1/merge", "pull/1/merge"),
        ("--depth=1 +refs/pull/1/merge:refs/remotes/pull/1/merge", "pull/1/merge"),
        ("--depth=1 +idea:refs/remotes/origin/idea", "-B idea origin/idea"),
        ("--depth=1 +idea:refs/remotes/origin/main", "-B main origin/main"),
        ("refs/pull/1/merge:pr", "pr"),
        ("--depth=20 +idea:refs/pipelines/8", "refs/pipelines/8"),
        ("--depth=1 +refs/tags/unmerged:refs/tags/unmerged", "unmerged"),
    ] {
        assert_refused(&track_with(&project, &checkout(&project, fetch, target), &[]), "origin/stable");
    }
    assert_eq!(project.statuses(), ["a=proposed"]);
}

#[test]
fn a_checkout_without_a_remote_asks_the_repository_that_it_has_fetched_from() {
    let project = forge();
    let merged = commit_of(&project, "merged");
    for (fetch, target, code) in [
        ("stable", "FETCH_HEAD", 0),
        (&*format!("--depth=1 {merged}"), "FETCH_HEAD", 0),
        ("--depth=1 idea", "FETCH_HEAD", 5),
        ("refs/pull/1/merge", "FETCH_HEAD", 5),
        ("+refs/heads/*:refs/remotes/origin/*", "--detach origin/idea", 5),
    ] {
        let folder = tempfile::tempdir_in(project.folder.path()).unwrap().keep();
        project.git_in(&folder, "init");
        project.git_in(&folder, &format!("fetch file://{} {fetch}", text(&project.root())));
        project.git_in(&folder, &format!("checkout {target}"));
        let done = track_with(&project, &folder, &[]);
        assert_eq!(done.code, code, "{fetch}: {done:?}");
    }
    assert_eq!(project.statuses(), ["a=proposed"]);
}

#[test]
fn a_job_that_cannot_reach_its_remote_goes_by_the_variables_of_its_ci_system() {
    let project = forge();
    let event = project.folder.path().join("event.json");
    fs::write(&event, r#"{"repository": {"default_branch": "stable"}}"#).unwrap();
    let jobs = |checked_out: &str, of_job: &str, full_ref: &str| {
        let folder = checkout(&project, &format!("--depth=1 {}", commit_of(&project, checked_out)), "FETCH_HEAD");
        project.git_in(&folder, UNREACHABLE);
        let (commit, branch) = (commit_of(&project, of_job), full_ref.strip_prefix("refs/heads/").unwrap_or_default());
        let github = [("GITHUB_SHA", &*commit), ("GITHUB_REF", full_ref), ("GITHUB_EVENT_PATH", text(&event))];
        let gitlab = [("CI_COMMIT_SHA", &*commit), ("CI_COMMIT_BRANCH", branch), ("CI_DEFAULT_BRANCH", "stable")];
        let is_primary = if branch == "stable" { "true" } else { "" };
        let jenkins = [("GIT_COMMIT", &*commit), ("BRANCH_NAME", branch), ("BRANCH_IS_PRIMARY", is_primary)];
        [github, gitlab, jenkins].map(|variables| track_with(&project, &folder, &variables).code)
    };
    assert_eq!(jobs("merged", "merged", "refs/heads/stable"), [0; 3]);
    assert_eq!(jobs("idea", "idea", "refs/heads/idea"), [5; 3]);
    assert_eq!(jobs("refs/pull/1/merge", "refs/pull/1/merge", "refs/pull/1/merge"), [5; 3]);
    assert_eq!(jobs("idea", "idea", "refs/tags/stable"), [5; 3]);
    // As with `pull_request_target`, the job is for the default branch, but checks out a pull request.
    assert_eq!(jobs("idea", "stable", "refs/heads/stable"), [5; 3]);
    assert_eq!(project.statuses(), ["a=proposed"]);
}

#[test]
fn without_any_other_sign_a_usual_name_is_the_default_branch() {
    let project = forge();
    for (name, code) in [("master", 0), ("idea", 5), ("develop", 5), ("trunk", 5)] {
        // Without `--refmap`, git would also create `origin/stable`.
        let only_branch = format!("--refmap= +stable:refs/remotes/origin/{name}");
        let folder = checkout(&project, &only_branch, &commit_of(&project, "merged"));
        project.git_in(&folder, UNREACHABLE);
        assert_eq!(track_with(&project, &folder, &[]).code, code, "{name}");
    }
}

#[test]
fn a_repository_without_a_remote_publishes_its_main_or_only_branch() {
    let project = Project::new();
    project.git(&["switch", "--create", "notes"]);
    project.commit(&[("a.md", "proposed")]);
    project.track_all(&["a.md"]);
    project.git(&["switch", "--create", "idea"]);
    project.commit(&[("a.md", "accepted")]);
    assert_refused(&project.track(&["a.md"]), "does not tell its default branch");
    project.git(&["branch", "--move", "notes", "main"]);
    assert_refused(&project.track(&["a.md"]), "--branch main");
    project.git(&["switch", "main"]);
    project.commit(&[]);
    project.track_all(&["a.md"]);
    assert_eq!(project.statuses(), ["a=proposed"]);
}

#[test]
fn a_bare_clone_of_an_unmerged_branch_is_refused() {
    let project = forge();
    for (branch, code) in [("idea", 5), ("unmerged", 5), ("merged", 0), ("stable", 0)] {
        let folder = project.folder.path().join(branch);
        project.git(&["clone", "--bare", "--branch", branch, text(&project.root()), text(&folder)]);
        assert_eq!(track_with(&project, &folder, &[]).code, code, "{branch}");
    }
    assert_eq!(project.statuses(), ["a=proposed"]);
}

#[test]
fn jobs_of_other_ci_systems_need_no_remote_on_a_default_branch_with_a_usual_name() {
    let project = forge();
    let commit = commit_of(&project, "merged");
    let folder = checkout(&project, &format!("--depth=1 {commit}"), "FETCH_HEAD");
    project.git_in(&folder, UNREACHABLE);
    for (of_commit, of_branch, prefix, of_pull_request) in [
        ("BUILD_SOURCEVERSION", "BUILD_SOURCEBRANCH", "refs/heads/", ("BUILD_SOURCEBRANCH", "refs/pull/1/merge")),
        ("BUILDKITE_COMMIT", "BUILDKITE_BRANCH", "", ("BUILDKITE_PULL_REQUEST", "1")),
        ("CIRCLE_SHA1", "CIRCLE_BRANCH", "", ("CIRCLE_PR_NUMBER", "1")),
        ("BITBUCKET_COMMIT", "BITBUCKET_BRANCH", "", ("BITBUCKET_PR_ID", "1")),
    ] {
        let job = |branch: &str, more: &[(&str, &str)]| {
            let branch = format!("{prefix}{branch}");
            track_with(&project, &folder, &[&[(of_commit, &*commit), (of_branch, &*branch)], more].concat()).code
        };
        assert_eq!([job("main", &[]), job("develop", &[]), job("main", &[of_pull_request])], [0, 5, 5], "{of_commit}");
    }
}

#[test]
fn the_remote_is_asked_with_the_settings_that_only_this_clone_includes() {
    let project = forge();
    let folder = checkout(&project, &format!("--depth=1 {}", commit_of(&project, "merged")), "FETCH_HEAD");
    project.git_in(&folder, UNREACHABLE);
    let access = project.folder.path().join("access");
    fs::write(&access, format!("[url \"file://{}\"]\ninsteadOf = /nowhere\n", text(&project.root()))).unwrap();
    project.git_in(&folder, &format!("config includeIf.gitdir:{}/.git.path {}", text(&folder), text(&access)));
    let done = track_with(&project, &folder, &[]);
    assert_eq!(done.code, 0, "{done:?}");
}
