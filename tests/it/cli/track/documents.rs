//! Titles, links, moves and templates, and what a run says about its documents.

use plimsoll_tests::cli::run;
use plimsoll_tests::trace::transition;
use serde_json::{Value, json};

use super::project::{Project, remarks};

/// Long enough for git to find it again after a move with a change.
fn adr(title: &str, status: &str) -> String {
    format!("# {title}\n\n## Status\n\n{status}\n\n## Context\n\n{}", format!("{title} is about this.\n").repeat(10))
}

fn get(project: &Project, artifact: &str) -> Value {
    run(&project.node.url, &["get", artifact]).json()
}

#[test]
fn a_document_keeps_its_history_through_moves_from_outside_the_pathspecs() {
    let project = Project::new();
    // More sources than git is asked for one by one, and at the top of the repository.
    let others: Vec<String> = (0..40).map(|number| format!("{number}.txt")).collect();
    others.iter().for_each(|name| project.write(name, &adr(name, "Draft")));
    project.write("drafts/queues.txt", &adr("Queues", "Proposed"));
    project.commit(&[]);
    project.git(&["mv", "drafts", "review"]);
    project.write("review/queues.txt", &adr("Queues", "Accepted"));
    project.commit(&[]);
    project.write("adr/README.md", "");
    project.git(&["mv", "review/queues.txt", "adr/queues.md"]);
    project.git(&[&["mv"], &others.iter().map(String::as_str).collect::<Vec<_>>()[..], &["adr"]].concat());
    project.commit(&[]);
    assert_eq!(project.track_in(&project.root().join("adr"), &["."]).json()["artifacts"], 41);
    assert_eq!(project.history("adr/queues", "status"), ["Proposed", "Accepted"]);
    assert_eq!(get(&project, "adr/queues")["since"], "2020-01-01T00:01:00.000000000+00:00");
    assert_eq!(get(&project, "adr/39")["since"], "2020-01-01T00:00:00.000000000+00:00");
    assert_eq!(project.statuses().len(), 41);
}

#[test]
fn templates_and_former_names_in_the_store_are_named_with_the_command_that_retires_them() {
    let project = Project::new();
    project.write("0000-template.md", &adr("Title", "Draft"));
    project.write("it's old.md", &adr("Queues", "Accepted"));
    project.commit(&[]);
    project.track_all(&["*.md"]);
    assert_eq!(project.statuses(), ["it's old=Accepted"]);
    project.track_all(&["0000-template.md"]);
    project.git(&["mv", "it's old.md", "new.md"]);
    project.commit(&[]);
    let command = remarks(&project.track(&["*.md"]), "leftovers", "command");
    assert_eq!(command, [r#"plimsoll artifacts delete 0000-template "it's old""#]);
    assert_eq!(run(&project.node.url, &["artifacts", "delete", "0000-template", "it's old"]).lines().len(), 2);
    assert_eq!(project.track(&["*.md"]).remarks, "");
    assert_eq!(project.statuses(), ["new=Accepted"]);
}

#[test]
fn shallow_jobs_post_a_title_and_a_link_only_when_they_change() {
    let project = Project::new();
    let mut counts = Vec::new();
    for (title, status) in
        [("Queues", "Draft"), ("Queues", "Draft"), ("Queues", "Final"), ("Jobs", "Final"), ("Jobs", "Final")]
    {
        project.write("a b.md", &adr(title, status));
        project.commit(&[]);
        let clone = project.clone_with("--depth=1");
        project.git(&[
            "-C",
            plimsoll_tests::cli::text(&clone),
            "remote",
            "set-url",
            "origin",
            "https://ci:secret@github.com/acme/web.git",
        ]);
        let totals = project.track_in(&clone, &["*.md"]).json();
        counts.push(json!([totals["new"], totals["titles"]]));
    }
    assert_eq!(json!(counts), json!([[1, 1], [0, 0], [1, 0], [0, 1], [0, 0]]));
    let shown = get(&project, "a b");
    assert_eq!([&shown["title"], &shown["url"]], ["Jobs", "https://github.com/acme/web/blob/main/a%20b.md"]);
    project.git(&["remote", "add", "origin", "git@github.com:acme/web.git"]);
    project.track_all(&["*.md", "--link", "https://git.example/web/{path}"]);
    assert_eq!(get(&project, "a b")["url"], "https://git.example/web/a%20b.md");
}

#[test]
fn a_commit_that_is_pushed_after_an_undelete_gives_the_status_and_the_title() {
    let project = Project::new();
    project.write("a.md", &adr("Queues", "Proposed"));
    project.commit(&[]);
    project.track_all(&["a.md"]);
    project.write("a.md", &adr("Jobs", "Accepted"));
    project.commit(&[]);
    for command in ["delete", "undelete"] {
        assert_eq!(run(&project.node.url, &["artifacts", command, "a"]).code, 0);
    }
    for branch in ["HEAD", "HEAD~1", "HEAD"] {
        project.track_all(&["a.md", "--branch", branch]);
        assert_eq!([&get(&project, "a")["status"], &get(&project, "a")["title"]], ["Accepted", "Jobs"], "{branch}");
    }
}

#[test]
fn an_artifact_that_another_writer_brings_back_gets_its_title_again() {
    let project = Project::new();
    project.write("a.md", &adr("Queues", "Proposed"));
    project.commit(&[]);
    project.track_all(&["a.md"]);
    assert_eq!(run(&project.node.url, &["artifacts", "delete", "a"]).code, 0);
    assert_eq!(project.node.post(&transition("a", "by-hand", "Proposed", &[])).status, 201);
    assert_eq!([1, 0].map(|_| project.track(&["a.md"]).json()["titles"].clone()), [1, 0]);
    assert_eq!(get(&project, "a")["title"], "Queues");
}

#[test]
fn the_run_says_which_field_it_reads_and_what_it_does_not_find() {
    let project = Project::new();
    project.write("rfcs/1.md", "---\nstage: accepted\n---\n");
    project.write("plans/1.md", "Phase: Draft\n");
    project.commit(&[("lost.md", "Draft")]);
    project.write("lost.md", "# No more\n");
    project.commit(&[]);
    let rfcs = project.track(&["rfcs", "rfc/*.md", ":!other"]);
    assert_eq!([remarks(&rfcs, "field", "field"), remarks(&rfcs, "unmatched", "pathspec")], [["stage"], ["rfc/*.md"]]);
    assert_eq!(remarks(&project.track(&["plans"]), "no_field", "likeliest"), ["phase"]);
    assert_eq!(remarks(&project.track(&["lost.md"]), "lost_status", "path"), ["lost.md"]);
    assert_eq!(project.statuses(), ["lost=unknown", "rfcs/1=accepted"]);
}

#[test]
fn a_misspelled_field_replaces_no_status() {
    let project = Project::new();
    project.commit(&[("a.md", "accepted")]);
    project.track_all(&["*.md"]);
    project.commit(&[]);
    for folder in [project.root(), project.clone_with("--depth=1")] {
        for more in [&[][..], &["--default-status", "proposed"]] {
            let refused = project.track_in(&folder, &[&["*.md", "--field", "stauts"], more].concat());
            assert!(refused.code == 5 && refused.remarks.contains("Correct --field"), "{refused:?}");
        }
    }
    assert_eq!(project.history("a", "status"), ["accepted"]);
}

#[test]
fn a_shallow_job_finds_that_a_status_is_lost_and_that_it_is_back() {
    let project = Project::new();
    let job = || project.track_in(&project.clone_with("--depth=1"), &["*.md"]);
    project.write("never.md", "# Notes\n");
    project.commit(&[("a.md", "accepted")]);
    job();
    project.write("a.md", "# A header that was broken\n");
    project.commit(&[]);
    assert_eq!(remarks(&job(), "lost_status", "path"), ["a.md"]);
    assert_eq!(project.statuses(), ["a=unknown"]);
    project.commit(&[("a.md", "accepted")]);
    job();
    assert_eq!(project.history("a", "status"), ["accepted", "unknown", "accepted"]);
}

#[test]
fn moves_are_followed_in_a_clone_that_lacks_a_large_file_of_the_same_commit() {
    let project = Project::new();
    let text = adr("Queues", "Accepted") + &"A line that stays as it is.\n".repeat(20);
    project.write("drafts/queues.md", &text);
    project.write("tool", &"a large program\n".repeat(40));
    project.commit(&[]);
    let blob =
        plimsoll_tests::machine::command("git", &["-C", project.root().to_str().unwrap(), "rev-parse", "HEAD:tool"])
            .unwrap();
    project.git(&["rm", "tool", "drafts/queues.md"]);
    project.write("adr/queues.md", &(text + "One more line.\n"));
    project.commit(&[]);
    let (folder, name) = blob.trim().split_at(2);
    std::fs::remove_file(project.root().join(".git/objects").join(folder).join(name)).unwrap();
    project.track_all(&["adr"]);
    assert_eq!(get(&project, "adr/queues")["since"], "2020-01-01T00:00:00.000000000+00:00");
}

#[test]
fn an_index_is_no_document_although_it_began_with_a_single_row() {
    let project = Project::new();
    let first = "# Decisions\n\n| ADR | Status |\n|---|---|\n| 1 | Accepted |\n";
    project.write("adr/README.md", first);
    project.write("linked/index.md", &first.replace("| 1 |", "| [1](1.md) |"));
    project.write(
        "keps/7/README.md",
        "# Queues\n\n| Status | Draft |\n|---|---|\n\n| Task | Status |\n|---|---|\n| a | done |\n| b | open |\n",
    );
    project.commit(&[]);
    project.write("adr/README.md", &format!("{first}| 2 | Proposed |\n"));
    project.commit(&[]);
    project.track_all(&["."]);
    assert_eq!(project.statuses(), ["keps/7/README=Draft"]);
}

#[test]
fn a_default_status_is_for_documents_that_have_none() {
    let project = Project::new();
    project.write("a.md", "# Carts\n");
    project.write("template.md", "# Title\n");
    project.write("logo.png", "\u{89}PNG\r\n\u{1a}\n\0\0\0\rIHDR");
    project.commit(&[("b.md", "done")]);
    project.track_all(&[".", "--default-status", "proposed"]);
    assert_eq!(project.statuses().len(), 2);
    project.commit(&[("a.md", "accepted")]);
    project.track_all(&[".", "--default-status", "proposed"]);
    assert_eq!(project.history("a", "status"), ["proposed", "accepted"]);
    project.write("b.md", "# A header that was broken\n");
    project.commit(&[]);
    assert_eq!(remarks(&project.track(&[".", "--default-status", "proposed"]), "lost_status", "path"), ["b.md"]);
    assert_eq!(project.history("b", "status"), ["done", "unknown"]);
}

/// `a.md` is a draft about queues, for which a person has set another status and title before the next commit.
fn project_with_values_set_by_hand() -> Project {
    let project = Project::new();
    project.write("a.md", &adr("Queues", "draft"));
    project.commit(&[]);
    project.track_all(&["*.md"]);
    let set = ["set", "a", "approved", "--title", "Mine", "--at", "2020-01-01T00:00:30Z"];
    assert_eq!(run(&project.node.url, &set).code, 0);
    project
}

fn status_and_title(project: &Project, artifact: &str) -> [Value; 2] {
    let shown = get(project, artifact);
    [shown["status"].clone(), shown["title"].clone()]
}

#[test]
fn a_status_and_a_title_that_were_set_by_hand_follow_each_move() {
    for depth in ["--quiet", "--depth=2"] {
        let project = project_with_values_set_by_hand();
        for (from, to) in [("a", "b"), ("b", "c"), ("c", "a")] {
            project.git(&["mv", &format!("{from}.md"), &format!("{to}.md")]);
            project.commit(&[]);
            let clone = project.clone_with(depth);
            let moved = project.track_in(&clone, &["*.md"]);
            assert_eq!(status_and_title(&project, to), ["approved", "Mine"], "{depth} {to}: {moved:?}");
            assert_eq!(remarks(&moved, "moved_status", "status"), ["approved"]);
            assert_eq!(get(&project, from)["status"], "removed");
            let again = project.track_in(&clone, &["*.md"]);
            assert!(again.json()["new"] == 0 && !again.remarks.contains("moved_"), "{again:?}");
        }
    }
}

#[test]
fn values_that_were_set_by_hand_follow_several_moves_at_once_until_a_commit_changes_them() {
    let project = project_with_values_set_by_hand();
    for (from, to) in [("a.md", "b.md"), ("b.md", "c.md")] {
        project.git(&["mv", from, to]);
        project.commit(&[]);
    }
    project.track_all(&["*.md"]);
    assert_eq!(status_and_title(&project, "c"), ["approved", "Mine"]);
    assert_eq!(get(&project, "c")["since"], "2020-01-01T00:00:30.000000000+00:00");
    project.write("c.md", &adr("Jobs", "final"));
    project.commit(&[]);
    project.track_all(&["*.md"]);
    assert_eq!(status_and_title(&project, "c"), ["final", "Jobs"]);
}

#[test]
fn a_move_that_changes_status_and_title_overrides_those_that_were_set_by_hand() {
    let project = project_with_values_set_by_hand();
    project.git(&["mv", "a.md", "b.md"]);
    project.write("b.md", &adr("Queues", "final").replacen("Queues", "Queues for jobs", 1));
    project.commit(&[]);
    project.track_all(&["*.md"]);
    assert_eq!(status_and_title(&project, "b"), ["final", "Queues for jobs"]);
}
