//! What the diffs of reverts show, with real git. Each script makes the changes #1, #2 and so on, and then a revert.

use plimsoll_conventions::history::{Commits, Diffs, Findings, History, Number, Presence, Refs, Sign};
use plimsoll_scm::{DiffSource as _, Git, Upstream as _};

use self::State::{Doubted, Reverted, Running};
use crate::source::Source;

/// `put FILE LINE…` writes a file, `add FILE LINE…` appends to one, and `merged TITLE` commits the next pull request.
const PRELUDE: &str = r#"
    export GIT_DIR="$PWD" GIT_WORK_TREE="$PWD/../work"; mkdir ../work; cd ../work
    add() { file=$1; shift; printf '%s\n' "$@" >> "$file"; }
    put() { rm -f "$1"; add "$@"; }
    commit() { git add --all; git commit --quiet --allow-empty --message "$1"; }
    merged() { number=$((number + 1)); commit "$1 (#$number)"; }
    put app start; put config timeout=5; commit Begin
"#;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    Running,
    Doubted,
    Reverted,
}

/// The state of each change at the head of `main`.
struct Outcome<const CHANGES: usize> {
    by_message: [State; CHANGES],
    by_diff: [State; CHANGES],
    /// How many commits had their files listed.
    commits_read: usize,
}

async fn examine_in<const CHANGES: usize>(source: &Source, scheme: &str, script: &str) -> Outcome<CHANGES> {
    source.sh(&format!("{PRELUDE}{script}"));
    let git = Git::new(&format!("{scheme}{}", source.location()), source.path("mirror"), None);
    let (refs, commits) = git.fetch(&Refs::default(), &Commits::new(None)).await.unwrap().unwrap();
    let with = |findings: &Findings| History::with_findings(commits.clone(), &refs, &[], &[], findings);
    let history = with(&Findings::new());
    let mut diffs = Diffs::default();
    let mut commits_read = 0;
    let mut findings = Findings::new();
    while let Err(missing) = history.examine(history.reverts(), &diffs, &mut findings) {
        commits_read += missing.commits.len();
        for ((commit, _), files) in missing.commits.iter().zip(git.changed_files(&missing.commits).await.unwrap()) {
            diffs.insert_files(commit, files);
        }
        for (edit, lines) in missing.edits.iter().zip(git.changed_lines(&missing.edits).await.unwrap()) {
            diffs.insert_lines(*edit, lines);
        }
    }
    let outcome = Outcome { by_message: states(&history), by_diff: states(&with(&findings)), commits_read };
    let is_rebuilt = findings.iter().any(|(revert, finding)| history.is_changed_by(revert, finding));
    assert!(is_rebuilt || outcome.by_message == outcome.by_diff, "a node would miss {findings:?}");
    outcome
}

fn states<const CHANGES: usize>(history: &History) -> [State; CHANGES] {
    std::array::from_fn(|index| {
        let number = Number { value: u32::try_from(index + 1).unwrap(), sign: Sign::Hash };
        let status = history.follow_number(number).unwrap().at(history.branches()["main"]);
        match (status.presence, status.doubt) {
            (Presence::Present, None) => Running,
            (Presence::Present, Some(_)) => Doubted,
            (Presence::Reverted, _) => Reverted,
            (Presence::Absent, _) => panic!("{number} is not merged"),
        }
    })
}

async fn examine<const CHANGES: usize>(script: &str) -> Outcome<CHANGES> {
    examine_in(&Source::new(), "", script).await
}

#[tokio::test]
async fn a_named_change_is_reverted_by_the_diff_and_never_plainly_running_without_it() {
    for title in [
        "chore: Revert \"fix: keep carts (#1)",
        "chore(release): revert the squash (#1)",
        "fix: (revert) keep carts",
        "Emergency rollback of #1",
        "Rolling back keep carts",
        "Roll #1 back",
        "Reverte #1",
        "Revertir \"fix: keep carts (#1)\"",
        "fix(revert): keep carts",
        "Reland the search and revert #1",
        "Repair the shop\n\nIt broke. This is a rollback of #1.",
        "Repair the shop\n\nThis rolls back the work of #1",
        "Repair the shop\n\n* Revert \"fix: keep carts\"\n",
    ] {
        let script =
            format!("put cart week; merged 'fix: keep carts'; put mail pdf; merged Mail; rm cart; merged '{title}'");
        let outcome = examine(&script).await;
        assert_ne!(outcome.by_message[0], Running, "{title}");
        assert_eq!(outcome.by_diff, [Reverted, Running], "{title}");
        assert_eq!(outcome.commits_read, 2, "only the revert and its target are read for {title}");
    }
}

#[tokio::test]
async fn an_unnamed_change_is_found_among_later_edits_of_its_file_and_no_file_is_kept() {
    for format in ["sha1", "sha256"] {
        let source = Source::with_format(format);
        let script = "add app cache 'return nil'; merged Cache; add app 'return nil'; merged Tidy
            put app start 'return nil'; commit 'Temporarily revert the speed-up'";
        assert_eq!(examine_in(&source, "file://", script).await.by_diff, [Reverted, Running]);
        let kinds = source.sh("git -C ../mirror cat-file --batch-all-objects --batch-check='%(objecttype)' | sort -u");
        assert_eq!(kinds, "commit");
        assert!(!source.path("mirror.diffs").exists());
    }
}

#[tokio::test]
async fn a_named_change_that_the_diff_leaves_alone_loses_its_doubt() {
    for reverted in ["put app start cart", "put app start cart '# no cache for now'"] {
        let script = format!(
            "add app cart; merged Cart; add app cache; merged Cache; {reverted}; commit 'Revert #2, which broke #1'"
        );
        let outcome = examine(&script).await;
        assert_eq!([outcome.by_message, outcome.by_diff], [[Doubted, Reverted], [Running, Reverted]], "{reverted}");
    }
}

#[tokio::test]
async fn a_revert_may_undo_more_than_it_names() {
    let script = "for file in cart mail sweep; do put $file $file; merged $file; done; git revert --no-commit HEAD~2 HEAD; git commit --no-edit";
    assert_eq!(examine(script).await.by_diff, [Reverted, Running, Reverted]);
}

#[tokio::test]
async fn a_rollback_to_an_old_version_undoes_each_step_since() {
    let script = "for time in 10 20 30 40; do put config timeout=$time; merged Tune; done; put config timeout=10; commit 'Roll back to Monday'";
    assert_eq!(examine(script).await.by_diff, [Running, Reverted, Reverted, Reverted]);
}

#[tokio::test]
async fn work_on_a_feature_called_rollback_causes_no_doubt() {
    for work in [
        "put rollback new; commit 'Add rollback support'",
        "put deploy commands=up,down; commit 'Add rollback support, on top of #1'",
        "rm deploy; put deploy.py one two three; commit 'Add a revert button'",
        "put deploy commands=up,down; commit 'Document upgrade and rollback'",
        "put button new; commit 'fix(rollback): #1 broke the button'",
        "add deploy abort; commit 'Roll back the transaction on errors, after #1'",
        "mv deploy rollback; commit 'Rollback: rename the script'",
        "put deploy commands=up,down one two; commit 'feat(rollback): deploy'",
    ] {
        let outcome = examine(&format!("put deploy commands=up; merged 'Add a script'; {work}")).await;
        assert_eq!(outcome.by_diff, [Running], "{work}");
    }
}

#[tokio::test]
async fn new_work_with_a_revert_plan_causes_no_doubt_by_restoring_one_line() {
    let script = "put app; put cart a; put mail b; merged Rework
        put app start; put design one two three; commit 'Add a design\n\nIt has three parts.\n## Revert plan\nNone is needed'";
    assert_eq!(examine(script).await.by_diff, [Running]);
}

#[tokio::test]
async fn a_partial_or_rewritten_revert_is_a_doubt() {
    for script in [
        "put cart one; put sweep two; put mail three; merged Shop; rm sweep; commit 'Revert the sweeping'",
        "put config timeout=10; merged Tune; put config timeout=5 '# a' '# b' '# c'; commit 'Revert the timeout'",
        "add app 'f(a,b)'; merged Cache; put app start 'f(a, b)' end; commit Format; put app start end; commit 'Revert the cache of #1'",
        "add app cache; merged Cache; put app start; add config cache; commit Move; put config timeout=5; commit 'Revert it'",
        "put app retry start; merged One; add app retry; commit Two; put app start retry; commit 'Revert it'",
        "add app end; commit End; put app end start; merged Swap; add app more; commit More; put app start end more; commit 'Revert it'",
        "put first add-column; merged Column; put second drop-column; commit 'Revert the column added in #1'",
        "put cache on; merged Cache; add config cache=off; commit 'Revert caching from #1'",
        "put lib v1; commit Lib; put lib v2; merged Bump; put lib 'v1 # v2 leaks'; commit 'Emergency lib rollback'",
        "put config timeout=10; merged Tune; put config timeout=6; commit 'Roll back the timeout'",
        "put config timeout=10; merged Tune; put config timeout=20; commit More; put config timeout=6; commit 'Undo the idea of #1'",
        "add app cache; merged Cache; put app start; add config cache one two; commit Move
        put config timeout=5 one two; commit 'Revert the cache of #1'",
    ] {
        assert_eq!(examine(script).await.by_diff, [Doubted], "{script}");
    }
}

#[tokio::test]
async fn changes_without_lines_and_unusual_files_are_found() {
    for change in [
        r"printf 'a\0b' > app",
        "chmod +x app",
        "mv app main",
        "rm app; ln -s config app",
        "put app '    start'",
        r#"put 'ü "a" b' '-- one' '++ two' 'diff --git a/0 b/0'"#,
        "mkdir library; git update-index --add --cacheinfo 160000,$(git rev-parse HEAD),library",
    ] {
        let script =
            format!("{change}; merged Change; git revert --no-commit HEAD; put news sorry; commit 'Revert it'");
        assert_eq!(examine_in(&Source::new(), "file://", &script).await.by_diff, [Reverted], "{change}");
    }
}

#[tokio::test]
async fn a_change_is_found_after_its_file_was_renamed() {
    let script = "add app cache; merged Cache; mv app main; add main more; merged Rename; put main start more; commit 'Revert it'";
    assert_eq!(examine(script).await.by_diff, [Reverted, Running]);
}

#[tokio::test]
async fn only_the_merge_may_say_that_it_is_a_revert() {
    let script = "git switch -c cart; put cart day; commit One; put cart week; commit Two
        git switch main; git merge --no-ff cart -m 'Merge pull request #1 from acme/cart'
        git switch -c fix; rm cart; commit Three
        git switch main; git merge --no-ff fix -m 'Merge pull request #2 from acme/fix' -m 'Roll back yesterday'";
    assert_eq!(examine(script).await.by_diff, [Reverted, Running]);
}

#[tokio::test]
async fn a_change_that_landed_twice_is_reverted_twice() {
    let script = "put cart week; merged Cart; git revert --no-edit HEAD; put cart week; merged 'Second try'; rm cart; commit 'Revert #1 again'";
    assert_eq!(examine(script).await.by_diff, [Reverted, Reverted]);
    let script = script.replace("git revert --no-edit HEAD", "rm cart; commit 'Roll back yesterday'");
    assert_eq!(examine(&script).await.by_diff, [Reverted, Reverted]);
}

#[tokio::test]
async fn reverting_an_unnamed_revert_brings_the_change_back() {
    let script = "put cart week; merged Cart; rm cart; commit 'Roll back yesterday'; git revert --no-edit HEAD";
    assert_eq!(examine(script).await.by_diff, [Running]);
    let script = "put cart week; merged Cart; git revert --no-edit HEAD; put cart week; commit 'Undo the revert'";
    assert_eq!(examine(script).await.by_diff, [Running]);
}

#[tokio::test]
async fn a_revert_without_a_recent_target_is_compared_with_older_commits() {
    let script = r"put cart week; merged Cart
        { echo reset refs/heads/main; echo from $(git rev-parse main)
          printf 'commit refs/heads/main\ncommitter A <a@example.com> %s +0000\ndata 0\n' $(seq 3100); } | git fast-import
        rm cart; commit 'Revert the old idea'";
    assert_eq!(examine(script).await.by_diff, [Reverted]);
}

/// Users of semantic-release, release-please, commitlint and similar tools have reported that these forms were missed.
#[tokio::test]
async fn reverts_that_changelog_tools_miss_are_found() {
    for message in [
        "revert: no more caching\n\nRefs: $id",
        "Revert \\\"feat: cache pages\\\"",
        "Revert caching\n\nThis reverts commit $(printf %.6s $id).",
        "reverts: no more caching\n\nRevert: $id",
        "revert: Revert \\\"feat: cache pages\\\"",
        "revert: no more caching\n\nThis commit reverts $(printf %.5s $id)",
        "Revert what made pages stale",
        "revert(web): cache pages",
    ] {
        let script = format!(
            "put cache on; merged 'feat: cache pages'; id=$(git rev-parse HEAD); rm cache; commit \"{message}\""
        );
        assert_eq!(examine(&script).await.by_diff, [Reverted], "{message}");
    }
}

#[tokio::test]
async fn the_word_for_a_revert_need_not_come_first() {
    for (state, revert) in [
        (Reverted, "put test a b c; commit 'Quick rollback of the cache'"),
        (Reverted, "put test a b c; commit 'Cache rollback'"),
        (Reverted, "put test a b c; commit 'Cache rollback and a regression test'"),
        (Doubted, "commit 'Fix the outage\n\nWe had to revert the caching.'"),
        (Doubted, "commit 'キャッシュをrevertする'"),
    ] {
        let script = format!("add app cache; merged Speed; put app start; {revert}");
        assert_eq!(examine(&script).await.by_diff, [state], "{revert}");
    }
}
