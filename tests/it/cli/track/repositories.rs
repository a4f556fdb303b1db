//! Two repositories that have files with the same names.

use std::path::{Path, PathBuf};

use plimsoll_tests::cli::{Run, run};

use super::project::{Project, START_S, remarks};

/// A first repository that has posted `a.md`, and a second one with a later `a.md` of its own. `remotes` has the URL of each.
fn two(remotes: &[&str]) -> (Project, Project) {
    let (first, second) = (Project::new(), Project::new());
    for (project, url) in [&first, &second].into_iter().zip(remotes) {
        project.git(&["remote", "add", "origin", url]);
    }
    first.commit(&[("a.md", "accepted")]);
    first.track_all(&["*.md"]);
    second.commit_at(START_S + 1, &[("own.md", "draft")]);
    second.commit(&[("a.md", "rejected")]);
    (first, second)
}

#[track_caller]
fn assert_refused(run: &Run) {
    let names_all = ["another repository", "--prefix", "--force"].iter().all(|text| run.remarks.contains(text));
    assert!(run.code == 5 && names_all, "{run:?}");
}

#[test]
fn a_second_repository_neither_changes_nor_removes_the_documents_of_the_first() {
    for remotes in [
        &["https://github.com/acme/web.git", "git@github.com:acme/api"][..],
        &["https://git.example/acme/web", "https://git.example/acme/api"],
        &["https://github.com/acme/web.git"],
        &[],
    ] {
        let (first, second) = two(remotes);
        let track = |options: &[&str]| first.track_in(&second.root(), &[&["*.md"], options].concat());
        assert_refused(&track(&[]));
        assert_refused(&track(&["--dry-run"]));
        for change in ["mv a.md b.md", "rm b.md"] {
            second.git_in(&second.root(), change);
            second.commit(&[]);
            assert_refused(&track(&[]));
        }
        assert_eq!(first.statuses(), ["a=accepted"], "{remotes:?}");
        assert_eq!(track(&["--prefix", "api/"]).code, 0);
    }
}

#[test]
fn a_shallow_clone_of_a_second_repository_is_refused_with_or_without_its_remote() {
    let (first, second) = two(&[]);
    let clone = second.clone_with("--depth=1");
    assert_refused(&first.track_in(&clone, &["*.md"]));
    second.git_in(&clone, "remote set-url origin /nowhere");
    assert_refused(&first.track_in(&clone, &["*.md"]));
}

#[test]
fn a_document_that_was_undeleted_still_belongs_to_its_repository() {
    let (first, second) = two(&[]);
    for command in ["delete", "undelete"] {
        assert_eq!(run(&first.node.url, &["artifacts", command, "a"]).code, 0);
    }
    assert_refused(&first.track_in(&second.root(), &["*.md"]));
    first.track_all(&["*.md"]);
}

#[test]
fn a_file_without_a_status_does_not_touch_the_document_of_another_repository() {
    let (first, second) = (Project::new(), Project::new());
    first.commit(&[("a.md", "accepted")]);
    first.track_all(&["*.md"]);
    second.write("a.md", "# Notes\n");
    second.commit_at(START_S + 1, &[("b.md", "draft")]);
    for folder in [second.root(), second.clone_with("--depth=1")] {
        let done = first.track_in(&folder, &["*.md"]);
        assert!(done.code == 0 && !done.remarks.contains("delete"), "{done:?}");
    }
    assert_eq!(first.statuses(), ["a=accepted", "b=draft"]);
}

#[test]
fn all_clones_of_one_repository_may_post() {
    let project = Project::new();
    project.commit(&[("a.md", "draft")]);
    let old = project.clone_with("--quiet");
    let job = |url: &str| {
        project.write("a.md", &format!("# Queues\n\nStatus: draft\n\n{url}\n"));
        project.commit(&[]);
        let clone = project.clone_with("--depth=1");
        project.git_in(&clone, &format!("remote set-url origin {url}"));
        clone
    };
    let passes = |folder: &Path| {
        let done = project.track_in(folder, &["*.md"]);
        assert_eq!(done.code, 0, "{done:?}");
    };
    passes(&job("https://git.example/acme/web"));
    passes(&job("git@git.example:acme/web.git"));
    // It has none of the commits that were posted, but its remote has.
    passes(&old);
    for url in ["https://github.com/acme/web", "git@github.com:Acme/web.git", "ssh://git@github.com/acme/web/"] {
        passes(&job(url));
    }
    passes(&project.root());
}

#[test]
fn a_fork_with_its_own_links_is_refused_although_it_shares_commits() {
    let project = Project::new();
    project.commit(&[("a.md", "draft")]);
    let fork = project.clone_with("--quiet");
    project.git_in(&fork, "remote remove origin");
    project.commit(&[("a.md", "accepted")]);
    for link in ["https://old.example/web/{path}", "https://git.example/web/{path}"] {
        project.track_all(&["*.md", "--link", link]);
    }
    assert_refused(&project.track_in(&fork, &["*.md", "--link", "https://git.example/api/{path}"]));
}

#[test]
fn a_renamed_repository_or_a_fork_takes_over_with_one_forced_run() {
    let project = Project::new();
    project.git(&["remote", "add", "origin", "https://github.com/acme/web"]);
    project.commit(&[("a.md", "draft"), ("gone.md", "draft")]);
    project.track_all(&["*.md"]);
    project.git(&["rm", "gone.md"]);
    project.commit(&[("a.md", "final")]);
    project.git(&["remote", "set-url", "origin", "https://github.com/acme/shop"]);
    assert_refused(&project.track(&["*.md"]));
    assert_refused(&project.track(&["gone.md"]));
    for options in [&["*.md", "--force", "--dry-run"][..], &["*.md", "--force"]] {
        assert_eq!(remarks(&project.track(options), "taken_over", "artifact_ids"), [r#"["a","gone"]"#]);
    }
    project.track_all(&["*.md"]);
    assert_eq!(project.statuses(), ["a=final", "gone=removed"]);
    // A mirror may link to the original.
    for _ in 0..2 {
        project.track_all(&["*.md", "--prefix", "mirror/", "--link", "https://github.com/acme/web/blob/main/{path}"]);
    }
}

#[test]
fn a_copy_that_lacks_the_latest_status_is_refused_once_it_would_change_the_document() {
    let project = Project::new();
    project.commit(&[("a.md", "draft")]);
    let copy = project.clone_with("--quiet");
    project.git_in(&copy, "remote remove origin");
    project.commit(&[("a.md", "accepted")]);
    project.track_all(&["*.md"]);
    assert_eq!(project.track_in(&copy, &["*.md"]).code, 0);
    std::fs::write(copy.join("a.md"), "Status: rejected\n").unwrap();
    project.git_in(&copy, "commit --all --message reject");
    assert_refused(&project.track_in(&copy, &["*.md"]));
    assert_eq!(project.statuses(), ["a=accepted"]);
}

#[test]
fn shallow_clones_without_credentials_are_told_apart_by_their_remotes_until_one_takes_over() {
    let project = Project::new();
    let job = |name: &str, status: &str, options: &[&str]| {
        project.write("a.md", &format!("# Queues\n\nStatus: {status}\n"));
        project.commit(&[]);
        let clone = project.clone_with("--depth=1");
        project.git_in(&clone, &format!("remote set-url origin https://git.example/acme/{name}"));
        project.track_in(&clone, &[&["*.md"], options].concat())
    };
    assert_eq!(job("web", "draft", &[]).code, 0);
    assert_refused(&job("api", "rejected", &[]));
    assert_eq!(project.statuses(), ["a=draft"]);
    for (owner, other) in [("api", "web"), ("web", "api")] {
        assert_eq!(job(owner, "review", &["--force"]).code, 0);
        assert_eq!(job(owner, "accepted", &[]).code, 0);
        assert_refused(&job(other, "rejected", &[]));
    }
    assert_eq!(project.statuses(), ["a=accepted"]);
}

/// Commits these statuses, in files without a title.
fn commit_untitled(project: &Project, statuses: &[(&str, &str)]) {
    for (path, status) in statuses {
        project.write(path, &format!("Status: {status}\n"));
    }
    project.commit(&[]);
}

/// A clone whose remote has this URL, and cannot be reached.
fn clone_at(project: &Project, option: &str, url: &str) -> PathBuf {
    let clone = project.clone_with(option);
    project.git_in(&clone, &format!("remote set-url origin {url}"));
    clone
}

#[test]
fn a_shallow_clone_without_credentials_needs_proof_for_a_document_that_names_no_repository() {
    let (first, second) = (Project::new(), Project::new());
    commit_untitled(&first, &[("a.md", "draft")]);
    first.track_all(&["*.md"]);
    let job = |project: &Project, name: &str| {
        first.track_in(&clone_at(project, "--depth=1", &format!("https://git.example/acme/{name}")), &["*.md"])
    };
    // A run that changes nothing passes, but does not make the document its own.
    second.commit(&[]);
    commit_untitled(&second, &[("a.md", "draft")]);
    assert_eq!(job(&second, "api").code, 0);
    commit_untitled(&second, &[("a.md", "rejected")]);
    assert_refused(&job(&second, "api"));
    assert_eq!(first.statuses(), ["a=draft"]);

    // Its commit names the posted one as its parent. From then on, the remote is proof.
    commit_untitled(&first, &[("a.md", "review")]);
    assert_eq!(job(&first, "web").code, 0);
    first.commit(&[]);
    commit_untitled(&first, &[("a.md", "accepted")]);
    assert_eq!(job(&first, "web").code, 0);
    assert_eq!(first.statuses(), ["a=accepted"]);
}

#[test]
fn the_first_run_with_proof_records_the_repository_against_copies_that_have_all_its_commits() {
    let project = Project::new();
    commit_untitled(&project, &[("a.md", "draft")]);
    project.track_all(&["*.md"]);
    let original = clone_at(&project, "--quiet", "https://git.example/acme/web");
    for _ in 0..2 {
        assert_eq!(project.track_in(&original, &["*.md"]).code, 0);
    }
    assert_eq!(run(&project.node.url, &["history", "a", "--all"]).lines().len(), 2);

    commit_untitled(&project, &[("a.md", "rejected")]);
    assert_refused(&project.track(&["*.md"]));
    for fork in ["https://git.example/fork/web", "git@server:acme/api", "https://github.com/fork/web"] {
        assert_refused(&project.track_in(&clone_at(&project, "--quiet", fork), &["*.md"]));
    }
    assert_eq!(project.statuses(), ["a=draft"]);
    for moved in ["git@server:acme/web.git", "https://github.com/acme/web"] {
        assert_eq!(project.track_in(&clone_at(&project, "--depth=1", moved), &["*.md"]).code, 0);
    }
    assert_eq!(project.statuses(), ["a=rejected"]);
}

#[test]
fn a_copy_is_known_by_the_document_that_the_original_has_changed_since() {
    let project = Project::new();
    project.commit(&[("a.md", "draft"), ("b.md", "draft")]);
    let copy = project.clone_with("--quiet");
    project.git_in(&copy, "remote remove origin");
    project.commit(&[("b.md", "accepted")]);
    project.track_all(&["*.md"]);
    std::fs::write(copy.join("a.md"), "Status: rejected\n").unwrap();
    project.git_in(&copy, "commit --all --message reject");
    assert_refused(&project.track_in(&copy, &["*.md"]));
    assert_eq!(project.statuses(), ["a=draft", "b=accepted"]);
}

#[test]
fn a_link_to_a_forge_keeps_out_copies_at_other_hosts_and_without_a_remote() {
    let project = Project::new();
    project.git(&["remote", "add", "origin", "https://github.com/acme/web"]);
    project.commit(&[("a.md", "draft")]);
    project.track_all(&["*.md"]);
    project.commit(&[("a.md", "review")]);
    assert_refused(&project.track_in(&clone_at(&project, "--quiet", "https://git.example/fork/web"), &["*.md"]));
    let copy = project.clone_with("--quiet");
    project.git_in(&copy, "remote remove origin");
    assert_refused(&project.track_in(&copy, &["*.md"]));
    // A clone of a folder is of the same repository as that folder.
    assert_eq!(project.track_in(&project.clone_with("--depth=1"), &["*.md"]).code, 0);

    // After one forced run, a hook on the server can post beside the clones.
    assert_eq!(project.track_in(&copy, &["*.md", "--force"]).code, 0);
    project.track_all(&["*.md"]);
    std::fs::write(copy.join("a.md"), "Status: accepted\n").unwrap();
    project.git_in(&copy, "commit --all --message accept");
    assert_eq!(project.track_in(&copy, &["*.md"]).code, 0);
    assert_eq!(project.statuses(), ["a=accepted"]);
}

#[test]
fn a_shallow_clone_without_credentials_is_known_by_its_link() {
    let project = Project::new();
    let with_link = |name: &str, folder: &Path| {
        project.track_in(folder, &["*.md", "--link", &format!("https://git.example/{name}/{{path}}")])
    };
    project.commit(&[("a.md", "draft")]);
    assert_eq!(with_link("web", &project.root()).code, 0);
    project.commit(&[]);
    project.commit(&[("a.md", "accepted")]);
    let job = clone_at(&project, "--depth=1", "https://git.example/acme/web");
    assert_refused(&with_link("api", &job));
    assert_eq!(with_link("web", &job).code, 0);
    assert_eq!(project.statuses(), ["a=accepted"]);
}
