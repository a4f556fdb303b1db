//! Odd histories, damaged mirrors, and servers that refuse or hang.

use std::fs;
use std::time::Duration;

use plimsoll_ledger_domain::validation::{LINE_COMMITS_MAX, MERGED_COMMITS_MAX};
use plimsoll_scm::{Git, Repository as _, ScmError};
use tokio::time::{sleep, timeout};

use crate::source::{GREEN, MAIN, Source, assert_fails};

/// Imports commits, given as date and parents. They are numbered from 1, and the last one becomes the head.
fn import(source: &Source, commits: impl Iterator<Item = (usize, Vec<usize>)>) {
    let mut stream = String::new();
    for (number, (date, parents)) in (1..).zip(commits) {
        stream +=
            &format!("commit {MAIN}\nmark :{number}\ncommitter Developer <> {date} +0000\ndata <<.\n{number}\n.\n");
        stream.extend(["from", "merge"].iter().zip(parents).map(|(kind, parent)| format!("{kind} :{parent}\n")));
        stream += "M 644 inline file\ndata 0\n";
    }
    fs::write(source.path("stream"), stream).unwrap();
    source.sh("git fast-import < ../stream");
}

async fn until(condition: impl Fn() -> bool) {
    let waiting = async {
        while !condition() {
            sleep(Duration::from_millis(20)).await;
        }
    };
    timeout(Duration::from_secs(60), waiting).await.unwrap();
}

#[tokio::test]
async fn a_long_history_of_merges_is_fetched_whole() {
    let source = Source::new();
    import(&source, (1..=23_001).map(|n| (n, if n > 1 && n % 2 == 1 { vec![n - 2, n - 1] } else { vec![] })));
    let git = source.git();
    let line = git.first_parents(MAIN, &source.id(MAIN), LINE_COMMITS_MAX).await.unwrap();
    let commits = git.describe(&line).await.unwrap();
    assert_eq!(commits.iter().filter(|commit| commit.merged.len() == 1).count(), LINE_COMMITS_MAX);
    assert_eq!(source.sh("git -C ../mirror rev-list --all --count"), source.sh("git rev-list --count main"));
    git.move_ref(GREEN, None, &line[5], MAIN).await.unwrap();
    source.sh(&format!("git update-ref {MAIN} {}", line[9_000]));
    assert_eq!(git.first_parents(MAIN, &line[9_000], LINE_COMMITS_MAX).await.unwrap().len(), 2_501);
}

#[tokio::test]
async fn wrong_dates_disturb_neither_merges_nor_promotions() {
    let source = Source::new();
    let line = (1..=30).map(|n| (if n < 10 { 1_000 + n } else { n }, vec![]));
    import(&source, line.chain([(2_000, vec![5]), (2_001, vec![30, 31])]));
    let git = source.git();
    let line = git.first_parents(MAIN, &source.id(MAIN), 1).await.unwrap();
    let merge = git.describe(&line).await.unwrap().remove(0);
    assert_eq!((merge.merged, merge.committed_at.get()), (vec![source.id("main^2")], 2_001_000_000_000));
    git.move_ref(GREEN, None, &source.id("main~22"), MAIN).await.unwrap();
}

#[tokio::test]
async fn an_octopus_lists_its_newest_commits() {
    let source = Source::new();
    import(&source, (1..=MERGED_COMMITS_MAX).map(|n| (n, vec![])));
    let [_, side] = ["refs/heads/trunk", "refs/heads/side"].map(|name| source.merge(name, &[], name));
    let (head, git) = (source.merge("refs/heads/trunk", &[&source.id(MAIN), &side], "octopus"), source.git());
    let line = git.first_parents("refs/heads/trunk", &head, 9).await.unwrap();
    let merged = git.describe(&line).await.unwrap().remove(0).merged;
    assert_eq!((merged.len(), &merged[..2]), (MERGED_COMMITS_MAX, &[side, source.id(MAIN)][..]));
}

#[tokio::test]
async fn odd_commits_are_described() {
    let source = Source::new();
    source.commit("root");
    for (date, rest, title) in [
        ("-5", r"encoding ISO-8859-1\n\nGr\366\337e", "Größe"),
        ("99999999999999", r"\na\377\033b\r\nc", "a\u{fffd} b"),
        ("never", r"\n", ""),
        ("0", r"\na\000b", "a"),
    ] {
        source.sh(&format!(
            r"git update-ref {MAIN} $(printf 'tree %s\nparent %s\nauthor <> 0 +0000\ncommitter <> {date} +0000\n{rest}' \
                $(git rev-parse main: main) | git hash-object -t commit -w --literally --stdin)"
        ));
        let line = source.git().first_parents(MAIN, &source.id(MAIN), 9).await.unwrap();
        let commit = source.git().describe(&line).await.unwrap().remove(0);
        assert_eq!((commit.title.as_str(), commit.committed_at.get()), (title, 0));
    }
}

#[tokio::test]
async fn the_line_of_a_shallow_source_ends_early() {
    let source = Source::new();
    let [_, b, c] = ["a", "b", "c"].map(|title| source.commit(title));
    source.sh(&format!("echo {b} > shallow; git prune"));
    source.git().move_ref(GREEN, None, &c, MAIN).await.unwrap();
    let d = source.commit("d");
    assert_eq!(source.git().first_parents(MAIN, &d, 9).await, Ok(vec![d, c, b]));
}

#[tokio::test]
async fn the_line_grows_when_a_shallow_source_is_deepened() {
    let source = Source::new();
    let [a, b, c] = ["a", "b", "c"].map(|title| source.commit(title));
    source.sh(&format!("echo {b} > shallow"));
    assert_eq!(source.git().first_parents(MAIN, &c, 9).await.unwrap().len(), 2);
    source.sh("rm shallow");
    assert_eq!(source.git().first_parents(MAIN, &c, 9).await, Ok(vec![c, b, a]));
}

#[tokio::test]
async fn a_damaged_or_overgrown_mirror_is_rebuilt_with_commits_only() {
    let source = Source::new();
    let (git, mut line) = (source.git(), vec![source.commit("root")]);
    git.first_parents(MAIN, &line[0], 99).await.unwrap();
    for damage in [
        "rm -rf ../mirror",
        "rm HEAD",
        "rm -f objects/pack/*",
        "echo [ > config",
        "echo x > shallow",
        "for f in refs/tracked/*; do : > $f; done",
        "for f in refs/tracked/* shallow config; do touch $f.lock; done",
        "for f in objects/pack/*.pack; do rm -f $f; echo x > $f; done",
        "touch $(seq -f objects/pack/%g.idx 500)",
    ] {
        source.sh(&format!("cd ../mirror; {damage}"));
        line.insert(0, source.commit("next"));
        assert_eq!(git.first_parents(MAIN, &line[0], 99).await.as_ref(), Ok(&line), "{damage}");
    }
    assert!(!source.path("mirror/objects/pack/1.idx").exists());
    assert_eq!(
        source.sh("git -C ../mirror cat-file --batch-all-objects --batch-check='%(objecttype)' | uniq"),
        "commit"
    );
}

#[tokio::test]
async fn the_mirror_outlasts_an_unreachable_server() {
    let source = Source::new();
    let line = source.git().first_parents(MAIN, &source.commit("a"), 9).await.unwrap();
    let next = source.commit("b");
    fs::remove_dir_all(source.location()).unwrap();
    assert_fails(source.git().first_parents(MAIN, &next, 9).await, "does not appear to be a git repository");
    assert_eq!(source.git().describe(&line).await.unwrap().len(), 1);
}

#[tokio::test]
async fn a_refusal_differs_from_a_lost_race() {
    let source = Source::new();
    let [a, b] = ["a", "b"].map(|title| source.commit(title));
    source.hook("echo the branch is frozen; exit 1");
    assert_fails(source.git().move_ref(GREEN, None, &b, MAIN).await, "the branch is frozen");
    source.hook(&format!("env -u GIT_QUARANTINE_PATH git update-ref {GREEN} {a}"));
    assert_eq!(source.git().move_ref(GREEN, None, &b, MAIN).await, Err(ScmError::RefMoved));
    assert_eq!(source.id(GREEN), a);
}

#[tokio::test]
async fn a_hanging_push_blocks_no_fetch_and_dies_with_its_call() {
    let source = Source::new();
    let (git, head) = (source.git(), source.commit("a"));
    source.hook("trap '' TERM; echo $$ > ../new; mv ../new ../pid; exec sleep 100");
    let fetching = async {
        until(|| source.path("pid").exists()).await;
        git.first_parents(MAIN, &source.commit("b"), 9).await
    };
    tokio::select! {
        biased;
        moved = git.move_ref(GREEN, None, &head, MAIN) => panic!("{moved:?}"),
        line = fetching => assert_eq!(line.unwrap().len(), 2),
    }
    let status = format!("/proc/{}/status", source.sh("cat ../pid"));
    until(|| fs::read_to_string(&status).ok().is_none_or(|status| status.contains("zombie"))).await;
}

#[tokio::test(start_paused = true)]
async fn a_silent_server_times_out() {
    let (server, folder) = (std::net::TcpListener::bind("127.0.0.1:0").unwrap(), tempfile::tempdir().unwrap());
    let git = Git::new(&format!("git://{}/web", server.local_addr().unwrap()), folder.path().into(), None);
    assert_fails(git.refs(&[MAIN]).await, "timed out after 30 s");
}
