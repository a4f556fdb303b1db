//! `plimsoll track`, with real git and a real node.

mod attributes;
mod branches;
mod documents;
mod past;
mod project;
mod refusals;
mod repairs;
mod repositories;
mod shown_history;
mod specs;

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::symlink;
use std::path::Path;
use std::process::Command;
use std::{fs, thread};

use plimsoll_tests::cli::{finish, run, text};
use plimsoll_tests::node::{READ_TOKEN, TOKEN, binary};
use plimsoll_tests::trace::transition;
use serde_json::json;

use self::project::{Project, START_S, remarks};

/// In the year 2096.
const FUTURE_S: u64 = 4_000_000_000;

#[test]
fn each_change_of_a_status_is_one_transition_however_often_it_runs() {
    let project = Project::new();
    project.write("adr/README.md", "# Decisions\n");
    project.commit(&[("adr/1.md", "Proposed"), ("adr/2.md", "Proposed"), ("other.md", "Draft")]);
    project.commit(&[("adr/1.md", "Proposed")]);
    project.commit(&[("adr/1.md", "Accepted")]);
    project.write("adr/1.md", "Status: Not committed\n");
    let first = project.track(&["adr/*.md", "--verbose"]);
    assert_eq!(
        first.json(),
        json!({"artifacts": 2, "transitions": 3, "new": 3, "titles": 2, "without_status": 1, "skipped": 0, "different": 0, "dry_run": false})
    );
    assert_eq!(remarks(&first, "without_status", "path"), ["adr/README.md"]);
    assert_eq!(project.statuses(), ["adr/1=Accepted", "adr/2=Proposed"]);
    assert_eq!(
        project.history("adr/1", "occurred_at"),
        ["2020-01-01T00:00:00.000000000+00:00", "2020-01-01T00:02:00.000000000+00:00"]
    );
    assert!(project.history("adr/1", "transition_id").iter().all(|id| id.starts_with("track-")));

    let mut in_text = Command::new(binary());
    in_text.args(["track", "adr/*.md", "--url", &project.node.url, "--token", TOKEN]).current_dir(project.root());
    let second = finish(in_text, "");
    assert_eq!(second.answers, "2 artifacts, 3 transitions, 0 new\n");
    assert_eq!(second.remarks, "1 file without a status; --verbose names each, and --default-status gives them one\n");
}

#[test]
fn a_dry_run_names_the_new_transitions_and_posts_nothing() {
    let project = Project::new();
    project.commit(&[("a.md", "draft")]);
    project.track_all(&["*.md"]);
    project.commit(&[("a.md", "final"), ("b.md", "draft")]);
    let mut command = project.command(&project.root(), &["*.md", "--dry-run"]);
    command.env("PLIMSOLL_TOKEN", READ_TOKEN);
    let dry = finish(command, "");
    assert_eq!((&dry.json()["new"], &dry.json()["different"]), (&json!(2), &json!(0)));
    assert_eq!(remarks(&dry, "new", "status"), ["final", "draft"]);
    assert_eq!(project.statuses(), ["a=draft"]);
}

#[test]
fn a_deleted_file_is_removed_and_not_retired_and_a_moved_one_leaves_nothing_behind() {
    let project = Project::new();
    project.write("plain.md", "No status\n");
    project.commit(&[("deleted.md", "a"), ("moved.md", "b"), ("converted.txt", "c"), ("back.md", "d")]);
    project.git(&["rm", "deleted.md", "back.md", "plain.md"]);
    project.git(&["mv", "moved.md", "new.md"]);
    project.git(&["mv", "converted.txt", "converted.md"]);
    project.commit(&[]);
    project.commit(&[("back.md", "d")]);
    project.track_all(&["."]);
    assert_eq!(project.statuses(), ["back=d", "converted=c", "deleted=removed", "new=b"]);
    assert_eq!(project.history("converted", "status"), ["c"]);
    assert_eq!(project.history("back", "status"), ["d", "removed", "d"]);
}

#[test]
fn files_that_cannot_have_an_id_are_skipped_until_they_are_renamed() {
    let project = Project::new();
    let (longest, too_long) = (format!("{}/{}", "d".repeat(200), "a".repeat(55)), format!("{0}/{0}", "e".repeat(128)));
    project.write(OsStr::from_bytes(b"bad/gr\xfcn.md"), "status: a\n");
    project.commit(&[("twin.md", "a"), ("bad/line\nfeed.md", "a"), (&longest, "a"), (&too_long, "a")]);
    project.commit(&[("twin.rst", "b"), (":odd \"größe\" 100% #?.md", "a")]);
    let first = project.track(&["."]);
    assert_eq!(first.code, 1, "{first:?}");
    let skipped = ["bad/gr\u{fffd}n.md", "bad/line\nfeed.md", &too_long, "twin.md", "twin.rst"];
    assert_eq!(remarks(&first, "skipped", "path"), skipped);
    assert_eq!(project.statuses(), [":odd \"größe\" 100% #?=a".to_owned(), format!("{longest}=a")]);

    project.git(&["rm", "--quiet", "-r", "bad", "twin.md", &too_long]);
    project.commit(&[]);
    assert_eq!(project.track(&[".", "--dry-run"]).json()["new"], 2);
    project.track_all(&["."]);
    assert_eq!(project.history("twin", "status"), ["a", "b"]);
}

#[test]
fn bytes_that_are_not_utf_8_are_replaced_and_reported_and_do_not_stop_a_run() {
    let project = Project::new();
    let wide: Vec<u8> = "\u{feff}status: Geprüft\r\n".encode_utf16().flat_map(u16::to_le_bytes).collect();
    fs::write(project.root().join("wide.md"), wide).unwrap();
    fs::write(project.root().join("latin.md"), b"status: Gepr\xfcft\n").unwrap();
    project.commit(&[]);
    let first = project.track(&["."]);
    assert_eq!(first.code, 0, "{first:?}");
    assert_eq!(remarks(&first, "replaced_bytes", "path"), ["latin.md"]);
    assert_eq!(project.statuses(), ["latin=Gepr\u{fffd}ft", "wide=Geprüft"]);

    project.commit(&[("latin.md", "Geprüft")]);
    let second = project.track(&["."]);
    assert_eq!(second.code, 0, "{second:?}");
    assert_eq!(remarks(&second, "replaced_bytes", "commit"), remarks(&first, "replaced_bytes", "commit"));
    assert_eq!(project.statuses(), ["latin=Geprüft", "wide=Geprüft"]);
}

#[test]
fn symbolic_links_and_submodules_are_no_documents() {
    let project = Project::new();
    project.commit(&[("a.md", "draft"), ("b.md", "draft")]);
    fs::remove_file(project.root().join("b.md")).unwrap();
    symlink("status: link", project.root().join("b.md")).unwrap();
    fs::create_dir(project.root().join("a")).unwrap();
    project.git(&["update-index", "--add", "--cacheinfo", &format!("160000,{},a", "1".repeat(40))]);
    project.commit(&[]);
    assert_eq!(project.track(&["."]).json()["without_status"], 0);
    assert_eq!(project.statuses(), ["a=draft", "b=removed"]);
}

#[test]
fn a_merge_counts_at_its_own_time_and_the_commits_of_its_branch_do_not() {
    let project = Project::new();
    project.commit(&[("a.md", "draft")]);
    project.git(&["switch", "--create", "topic"]);
    project.commit(&[("a.md", "review")]);
    project.commit(&[("a.md", "final")]);
    project.git(&["switch", "main"]);
    project.git(&["merge", "--no-ff", "--no-edit", "topic"]);
    project.track_all(&["a.md"]);
    assert_eq!(project.history("a", "status"), ["draft", "final"]);
    assert_eq!(project.history("a", "occurred_at")[1], "2020-01-01T00:03:00.000000000+00:00");
    project.track_all(&["a.md", "--branch", "topic", "--prefix", "topic/"]);
    assert_eq!(project.history("topic/a", "status"), ["draft", "review", "final"]);
}

#[test]
fn the_order_is_that_of_git_whatever_the_clocks_said() {
    let project = Project::new();
    project.commit_at(FUTURE_S, &[("first.md", "a")]);
    project.commit_at(START_S, &[("x.md", "a")]);
    project.commit_at(START_S, &[("x.md", "b")]);
    project.commit_at(START_S - 9, &[("x.md", "c")]);
    project.commit_at(FUTURE_S, &[("x.md", "d"), ("later.md", "a")]);
    project.commit_at(START_S + 1, &[("x.md", "e"), ("later.md", "b")]);
    project.track_all(&["*.md"]);
    assert_eq!(project.statuses(), ["first=a", "later=b", "x=e"]);
    let seconds = ["00.000000000", "00.000000001", "00.000000002", "00.000000003", "01.000000000"];
    assert_eq!(project.history("x", "occurred_at"), seconds.map(|second| format!("2020-01-01T00:00:{second}+00:00")));
    assert_eq!(project.history("later", "occurred_at")[0], "2019-12-31T23:59:51.000000001+00:00");
}

#[test]
fn bare_repositories_subfolders_and_settings_of_git_give_the_same_transitions() {
    let project = Project::new();
    project.commit(&[("docs/größe.md", "draft"), ("docs/old.md", "draft")]);
    project.git(&["mv", "docs/old.md", "docs/new.md"]);
    project.commit(&[("docs/größe.md", "final")]);
    let totals = project.track(&["docs/*.md"]).json();
    assert_eq!((&totals["transitions"], &totals["new"]), (&json!(3), &json!(3)));
    let mut expected = totals;
    (expected["new"], expected["titles"]) = (json!(0), json!(0));
    let bare = project.clone_with("--bare");
    assert_eq!(project.track_in(project.folder.path(), &["--repository", text(&bare), "docs/*.md"]).json(), expected);

    let settings = "[diff]\nrenames = copies\nrelative = true\norderFile = missing\nexternal = false\n\
        [log]\nshowSignature = true\nfollow = true\nshowRoot = false\ndecorate = full\ndiffMerges = off\ndate = relative\n\
        [core]\nquotePath = true\nabbrev = 5\n[color]\nui = always\n[format]\npretty = oneline\n\
        [i18n]\nlogOutputEncoding = UTF-16\n";
    let file = project.folder.path().join("gitconfig");
    fs::write(&file, settings).unwrap();
    let track = |pathspec| {
        let mut command = project.command(&project.root().join("docs"), &[pathspec]);
        command.env("GIT_CONFIG_GLOBAL", &file);
        finish(command, "").json()
    };
    assert_eq!(track("*.md"), expected);
    assert_eq!(track("new.md")["transitions"], 1);
    assert_eq!(project.statuses(), ["docs/größe=final", "docs/new=draft"]);
}

#[test]
fn runs_at_once_from_old_and_new_checkouts_end_at_the_newest() {
    let project = Project::new();
    for status in ["a", "b", "a", "c"] {
        project.commit_at(START_S, &[("x.md", status), ("y.md", status)]);
    }
    let runs = ["HEAD", "HEAD~1", "HEAD", "HEAD~2"].map(|branch| {
        let command = project.command(&project.root(), &["*.md", "--branch", branch]);
        thread::spawn(move || finish(command, ""))
    });
    assert_eq!(runs.map(|run| run.join().unwrap().json()["new"].as_u64().unwrap()).iter().sum::<u64>(), 8);
    for artifact in ["x", "y"] {
        assert_eq!(run(&project.node.url, &["get", artifact]).json()["title"], "Version 3");
    }
    let before = run(&project.node.url, &["list"]).json();
    project.git(&["switch", "--detach", "HEAD~1"]);
    assert_eq!(remarks(&project.track(&["*.md"]), "different", "artifact_id"), ["x", "y"]);
    assert_eq!(run(&project.node.url, &["list"]).json(), before);
    assert_eq!(project.history("x", "status"), ["a", "b", "a", "c"]);
}

#[test]
fn force_corrects_only_its_own_winners() {
    let project = Project::new();
    project.commit(&[("own.md", "draft"), ("other.md", "draft"), ("retired.md", "draft")]);
    project.commit(&[("own.md", "final")]);
    project.track_all(&["*.md"]);
    assert_eq!(project.node.post(&transition("other", "by-hand", "blocked", &[])).status, 201);
    assert_eq!(run(&project.node.url, &["artifacts", "delete", "retired"]).code, 0);
    project.git(&["reset", "--hard", "HEAD~1"]);
    assert_eq!(remarks(&project.track(&["*.md"]), "different", "status"), ["blocked", "final", "null"]);
    assert_eq!(remarks(&project.track(&["*.md", "--force", "--dry-run"]), "new", "artifact_id"), ["own"]);
    assert_eq!(project.statuses(), ["other=blocked", "own=final"]);

    for new in [1, 0] {
        let forced = project.track(&["*.md", "--force"]);
        assert_eq!(forced.json()["new"], new);
        assert_eq!(remarks(&forced, "different", "artifact_id"), ["other", "retired"]);
    }
    assert_eq!(project.statuses(), ["other=blocked", "own=draft"]);
    assert_eq!(project.history("own", "occurred_at")[2], "2020-01-01T00:01:00.000000001+00:00");
    project.commit(&[("own.md", "rejected")]);
    project.track_all(&["*.md"]);
    assert_eq!(project.statuses(), ["other=blocked", "own=rejected"]);
}

#[test]
fn a_run_with_another_field_replaces_the_reading_of_the_same_history() {
    let project = Project::new();
    project.write("a.md", "status: draft\nstage: alpha\n");
    project.commit(&[]);
    project.write("a.md", "status: final\nstage: alpha\n");
    project.commit(&[]);
    for (field, expected) in [("status", "a=final"), ("Stage", "a=alpha"), ("status", "a=final"), ("stage", "a=alpha")]
    {
        assert_eq!(project.track(&["a.md", "--field", field]).json()["different"], 0);
        assert_eq!(project.statuses(), [expected]);
    }
}

#[test]
fn a_shallow_clone_updates_only_what_is_unknown_or_its_own() {
    let project = Project::new();
    let all = |status| ["changed.md", "other.md", "retired.md", "same.md"].map(|path| (path, status));
    project.commit(&all("draft"));
    project.track_all(&["*.md"]);
    let mut by_hand = transition("other", "by-hand", "blocked", &[]);
    by_hand["occurred_at"] = json!("2020-01-01T00:00:30Z");
    assert_eq!(project.node.post(&by_hand).status, 201);
    assert_eq!(run(&project.node.url, &["artifacts", "delete", "retired"]).code, 0);
    project.commit(&[("changed.md", "review")]);
    let old = project.clone_with("--depth=1");
    project.commit(&[("changed.md", "final"), ("unknown.md", "draft")]);

    let shallow = project.track_in(&project.clone_with("--depth=1"), &["*.md", "--verbose"]);
    assert_eq!(remarks(&shallow, "shallow", "kind").len(), 1);
    assert_eq!(remarks(&shallow, "new", "artifact_id"), ["changed", "unknown"]);
    assert_eq!(remarks(&shallow, "different", "artifact_id"), ["other", "retired"]);
    assert_eq!(project.track_in(&old, &["*.md"]).json()["new"], 0);
    assert_eq!(project.statuses(), ["changed=final", "other=blocked", "same=draft", "unknown=draft"]);
    project.track_all(&["*.md"]);
    assert_eq!(project.history("changed", "status"), ["draft", "review", "final"]);
}

#[test]
fn shallow_and_whole_clones_agree_on_commits_of_one_second() {
    let project = Project::new();
    for status in ["a", "b", "c", "d"] {
        project.commit_at(START_S, &[("x.md", status)]);
    }
    let (whole, one, two) = (project.root(), project.clone_with("--depth=1"), project.clone_with("--depth=2"));
    for (prefix, clones) in [("whole-first/", [&whole, &two, &one, &whole]), ("cut-first/", [&one, &whole, &two, &one])]
    {
        for clone in clones {
            assert_eq!(project.track_in(clone, &["x.md", "--prefix", prefix]).json()["different"], 0);
            assert_eq!(run(&project.node.url, &["get", &format!("{prefix}x")]).json()["status"], "d");
        }
    }
}

#[test]
fn what_cannot_be_read_is_named() {
    let project = Project::new();
    let check = |folder: &Path, arguments: &[&str], code, expected: &str| {
        let failed = project.track_in(folder, arguments);
        assert_eq!(failed.code, code, "{failed:?}");
        assert!(failed.problem()["detail"].as_str().unwrap().contains(expected), "{failed:?}");
    };
    let (root, elsewhere) = (project.root(), project.folder.path().join("elsewhere"));
    check(&root, &["*.md"], 2, "HEAD names no commit");
    project.commit(&[("a.md", "draft")]);
    project.commit(&[("a.md", "final")]);
    check(&root, &["*.rst"], 5, "no file in the history of HEAD matches '*.rst'");
    check(&root, &["*.md", "--branch", "trunk"], 2, "trunk names no commit");
    check(&root, &["../*.md"], 2, "outside repository");
    check(&root, &["*.md", "--repository", text(&elsewhere)], 2, "no such folder");
    fs::create_dir(&elsewhere).unwrap();
    check(&elsewhere, &["*.md"], 2, "not a git repository");
    project.git(&["config", "uploadpack.allowFilter", "true"]);
    check(&project.clone_with("--filter=blob:none"), &["*.md"], 2, "without --filter");
    assert_eq!(project.statuses(), Vec::<String>::new());
}
