//! Following all branches and tags, of histories as they really are.

use std::fmt::Debug;
use std::fs;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use plimsoll_conventions::history::{Commits, History, Refs, TagTarget};
use plimsoll_ledger_domain::validation::CommitId;
use plimsoll_scm::{FakeRepository, Git, Host, LocalClone, Repository as _, Upstream, clone_at};
use tokio::time::timeout;

use crate::source::{GREEN, MAIN, Source, assert_fails};

/// Keeps what an upstream has returned, as a node does.
struct Follower<Of> {
    upstream: Of,
    refs: Refs,
    commits: Commits,
}

impl<Of: Upstream> Follower<Of> {
    fn new(upstream: Of) -> Self {
        Self { upstream, refs: Refs::default(), commits: Commits::new(None) }
    }

    /// Returns whether anything has changed.
    async fn fetch(&mut self) -> bool {
        let Some(fetched) = self.upstream.fetch(&self.refs, &self.commits).await.unwrap() else { return false };
        (self.refs, self.commits) = fetched;
        true
    }

    fn title(&self, commit: &CommitId) -> String {
        let history = History::new(self.commits.clone(), &self.refs, &[], &[]);
        history.title(history.find(commit.as_str()).unwrap()).to_owned()
    }
}

fn follow(source: &Source, location: &str) -> Follower<Git> {
    Follower::new(Git::new(location, source.path("mirror"), None))
}

/// The same repository twice, one after the other: at its path, and at a URL.
fn by_path_and_url(format: &str) -> impl Iterator<Item = (Source, Follower<Git>)> {
    ["", "file://"].into_iter().map(move |scheme| {
        let source = Source::with_format(format);
        let follower = follow(&source, &format!("{scheme}{}", source.location()));
        (source, follower)
    })
}

/// Makes a commit the head of `main`, with bytes that `git commit` would correct.
fn raw_commit(source: &Source, header: &str, message: &[u8]) -> CommitId {
    let (tree, person) = (source.sh("git mktree < /dev/null"), "Developer <developer@example.com> 1 +0000");
    let start = format!("tree {tree}\nparent {}\nauthor {person}\ncommitter {person}\n{header}\n", source.id(MAIN));
    fs::write(source.path("commit"), [start.as_bytes(), message].concat()).unwrap();
    source.sh(&format!("git update-ref {MAIN} $(git hash-object -t commit -w ../commit)"));
    source.id(MAIN)
}

#[tokio::test]
async fn a_repository_is_followed_from_empty_to_empty_in_both_formats() {
    for (source, mut follower) in by_path_and_url("sha1").chain(by_path_and_url("sha256")) {
        assert!(!follower.fetch().await);
        let first = source.commit("First");
        assert!(follower.fetch().await);
        assert_eq!((follower.refs.default_branch.as_deref(), &follower.refs.branches["main"]), (Some("main"), &first));
        let second = source.commit("Second");
        assert!(follower.fetch().await);
        assert_eq!((follower.commits.len(), follower.title(&second).as_str()), (2, "Second"));
        fs::remove_dir_all(source.path("mirror")).unwrap();
        assert!(!follower.fetch().await);
        assert!(!source.path("mirror").exists(), "an equal listing needs no fetch");
        source.sh("git update-ref -d refs/heads/main");
        assert!(follower.fetch().await);
        assert_eq!(follower.refs, Refs::default());
    }
}

#[tokio::test]
async fn branches_are_overwritten_and_replaced() {
    for (source, mut follower) in by_path_and_url("sha1") {
        let [first, _] = ["First", "Dropped"].map(|title| source.commit(title));
        source.sh("git branch a/b");
        follower.fetch().await;
        source.sh(&format!("git update-ref {MAIN} {first}; git branch -D a/b; git branch a"));
        let pushed = source.commit("Forced");
        assert!(follower.fetch().await);
        assert_eq!(follower.refs.branches, [("a".to_owned(), first), ("main".to_owned(), pushed.clone())].into());
        assert_eq!(follower.title(&pushed), "Forced");
        source.sh("git branch -m a a/c; git branch -m main trunk");
        assert!(follower.fetch().await);
        assert_eq!(Vec::from_iter(follower.refs.branches.keys()), ["a/c", "trunk"]);
        assert_eq!(follower.refs.default_branch.as_deref(), Some("trunk"));
    }
}

#[tokio::test]
async fn tags_move_go_and_lead_to_anything() {
    for (source, mut follower) in by_path_and_url("sha1") {
        let first = source.commit("First");
        let aside = source.merge("refs/tags/aside", &[], "On no branch");
        source.sh("git tag light; git tag -m a v1; git tag -m a nested v1; git tag blob main:file
            git tag tree main^{tree}; git tag -m a of-blob aside:file; git tag -m a of-tree aside^{tree}");
        assert!(follower.fetch().await);
        assert_eq!(Vec::from_iter(follower.refs.tags.keys()), ["aside", "light", "nested", "v1"]);
        assert_eq!(follower.refs.tags["light"], TagTarget { commit: first.clone(), annotation: None });
        let nested = TagTarget { commit: first.clone(), annotation: Some(source.id("nested")) };
        assert_eq!(follower.refs.tags["nested"], nested);
        assert!(follower.commits.contains(&aside) && !follower.fetch().await);
        for name in ["blob", "of-tree", "v*", "v1^{}", "--heads", "main", ""] {
            assert_eq!(follower.upstream.tag(name).await, Ok(None), "{name}");
        }
        let second = source.commit("Second");
        source.sh("git tag -f -m a v1; git tag -d light");
        assert_eq!(follower.upstream.tag("v1").await, Ok(Some(second.clone())));
        assert_eq!(follower.upstream.tag("nested").await, Ok(Some(first)));
        assert!(follower.fetch().await);
        assert_eq!((&follower.refs.tags["v1"].commit, follower.refs.tags.get("light")), (&second, None));
    }
}

#[tokio::test]
async fn a_shallow_clone_is_read_again_when_it_is_deepened() {
    let source = Source::new();
    let commits = ["1", "2", "3", "4", "5"].map(|title| source.commit(title));
    source.sh("git clone --depth=1 file://$PWD ../clone");
    let mut follower = follow(&source, source.path("clone").to_str().unwrap());
    assert!(follower.fetch().await);
    assert_eq!((follower.commits.len(), &follower.refs.shallow[..]), (1, &commits[4..]));
    let packs = || fs::read_dir(source.path("mirror/objects/pack")).unwrap().count();
    assert!(!follower.fetch().await);
    let before = packs();
    assert!(!follower.fetch().await);
    assert_eq!(packs(), before);
    source.sh("git -C ../clone fetch --deepen=2");
    assert!(follower.fetch().await);
    assert_eq!((follower.commits.len(), &follower.refs.shallow[..]), (3, &commits[2..3]));
    source.sh("git -C ../clone fetch --unshallow");
    assert!(follower.fetch().await);
    assert_eq!((follower.commits.len(), follower.refs.shallow.len()), (5, 0));
}

#[tokio::test]
async fn a_partial_clone_is_followed() {
    for filter in ["blob:none", "tree:0"] {
        let source = Source::new();
        source.commit("First");
        source.sh("git config uploadpack.allowFilter true && git clone . ../work");
        let change = |folder: &str, name: &str| {
            source.sh(&format!("cd ../{folder} && echo {name} > {name} && git add . && git commit -m {name}"));
        };
        let publish = |name: &str| {
            change("work", name);
            source.sh(&format!("git fetch --update-head-ok ../work main:main && git tag -m {name} {name} main"));
        };
        publish("a");
        publish("b");
        source.sh(&format!("git clone --filter={filter} file://$PWD ../clone"));
        let mut follower = follow(&source, source.path("clone").to_str().unwrap());
        assert!(follower.fetch().await);
        assert_eq!((follower.commits.len(), follower.refs.tags.len()), (3, 2));
        publish("c");
        change("clone", "local");
        source.sh("git -C ../clone fetch");
        assert!(follower.fetch().await);
        assert_eq!((follower.commits.len(), follower.refs.tags.len()), (5, 3));
        // The mirror still has a ref to the commit that is pruned.
        source
            .sh("cd ../clone && git reset --hard HEAD~ && git reflog expire --expire=now --all && git gc --prune=now");
        assert!(follower.fetch().await);
        assert_eq!(follower.title(&follower.refs.branches["main"]), "b");
    }
}

#[tokio::test]
async fn messages_of_any_length_are_read_and_invalid_bytes_are_replaced() {
    let source = Source::new();
    source.commit("First");
    let long = |megabytes: usize| format!("Größe\n\n{}", "a line.\n".repeat(megabytes << 17)).into_bytes();
    let invalid = ["", "encoding unheard-of\n"].map(|header| raw_commit(&source, header, b"Gr\xf6\xdfe\n"));
    let commits = [
        raw_commit(&source, "encoding ISO-8859-1\n", b"Gr\xf6\xdfe\n"),
        raw_commit(&source, "", &long(1)),
        raw_commit(&source, "", &long(9)),
    ];
    let empty = raw_commit(&source, "", b"");
    let mut follower = follow(&source, &source.location());
    follower.fetch().await;
    assert_eq!(commits.map(|commit| follower.title(&commit)), ["Größe"; 3]);
    assert_eq!(invalid.map(|commit| follower.title(&commit)), ["Gr\u{fffd}\u{fffd}e"; 2]);
    assert_eq!((follower.commits.len(), follower.title(&empty).as_str()), (7, ""));
}

#[tokio::test]
async fn an_ordinary_clone_has_the_branches_and_the_default_of_its_origin() {
    let source = Source::new();
    let first = source.commit("First");
    source.sh("git branch trunk; git symbolic-ref HEAD refs/heads/trunk; git clone . ../clone; cd ../clone
        git checkout -b topic; git commit --allow-empty -m Mine; git branch -D trunk");
    let mut follower = follow(&source, source.path("clone").to_str().unwrap());
    follower.fetch().await;
    assert_eq!(Vec::from_iter(follower.refs.branches.keys()), ["topic"]);
    assert_eq!(follower.refs.origin_branches, ["main", "trunk"].map(|name| (name.to_owned(), first.clone())).into());
    assert_eq!((follower.refs.default_branch.as_deref(), follower.commits.len()), (Some("trunk"), 2));
    assert!(!follower.fetch().await);
    for (change, default) in [("remote set-head origin -d", "main"), ("remote remove origin", "topic")] {
        source.sh(&format!("git -C ../clone {change}"));
        assert!(follower.fetch().await);
        assert_eq!(follower.refs.default_branch.as_deref(), Some(default));
    }
}

#[tokio::test]
async fn a_clone_is_found_from_its_folders() {
    let source = Source::new();
    source.sh("git init ../clone; cd ../clone; mkdir docs; git remote add origin https://secret@example.com/acme/web");
    let at = async |name| clone_at(source.path(name).to_str().unwrap()).await;
    let root = |name| source.path(name).canonicalize().unwrap();
    let origin = Some("https://example.com/acme/web".to_owned());
    assert_eq!(at("clone/docs").await, Some(LocalClone { root: root("clone"), origin, upstream: None }));
    assert_eq!(at("source.git").await, Some(LocalClone { root: root("source.git"), origin: None, upstream: None }));
    assert_eq!(at("missing").await, None);
    assert_eq!(clone_at(&format!("file://{}", source.location())).await, None);
}

#[tokio::test]
async fn a_damaged_mirror_is_fetched_again() {
    let source = Source::new();
    source.commit("First");
    let mut follower = follow(&source, &source.location());
    follower.fetch().await;
    for damage in [
        "rm objects/pack/*",
        "for pack in objects/pack/*.pack; do chmod u+w $pack; echo damage > $pack; done",
        "echo damage > refs/heads/main",
        "echo '[' > config",
        "rm HEAD",
        "touch refs/heads/main.lock",
    ] {
        source.sh(&format!("cd ../mirror; {damage}"));
        let head = source.commit("Next");
        assert!(follower.fetch().await, "{damage}");
        assert_eq!(follower.refs.branches["main"], head, "{damage}");
        // After a restart, all is read from the mirror.
        let mut restarted = follow(&source, &source.location());
        restarted.fetch().await;
        assert_eq!(restarted.commits.len(), follower.commits.len(), "{damage}");
    }
    assert_eq!(follower.commits.len(), 7);
}

#[tokio::test]
async fn the_mirror_stays_while_the_source_is_away() {
    let source = Source::new();
    source.commit("First");
    let mut follower = follow(&source, &source.location());
    follower.fetch().await;
    fs::rename(source.location(), source.path("away")).unwrap();
    assert_fails(follower.upstream.fetch(&follower.refs, &follower.commits).await, "git ls-remote");
    assert_fails(follower.upstream.tag("v1").await, "git ls-remote");
    assert!(source.path("mirror/refs/heads/main").exists());
}

#[tokio::test]
async fn the_fake_is_followed_likewise() {
    let mut follower = Follower::new(FakeRepository::default());
    assert!(!follower.fetch().await);
    let first = follower.upstream.commit(MAIN, "First\n\nA body.");
    follower.upstream.set_ref("refs/tags/v1", Some(&first));
    assert!(follower.fetch().await && !follower.fetch().await);
    assert_eq!((follower.refs.default_branch.as_deref(), &follower.refs.tags["v1"].commit), (Some("main"), &first));
    assert_eq!((follower.title(&first).as_str(), follower.upstream.tag("v1").await), ("First", Ok(Some(first))));
    follower.upstream.set_reachable(false);
    assert_fails(follower.upstream.fetch(&follower.refs, &follower.commits).await, "unreachable");
}

#[tokio::test]
async fn a_queue_and_a_follower_fetch_each_commit_once() {
    for (source, mut follower) in by_path_and_url("sha1") {
        let packs = || fs::read_dir(source.path("mirror/objects/pack")).unwrap().count();
        let first = source.commit("First");
        assert!(follower.fetch().await);
        let before = packs();
        assert_eq!(follower.upstream.first_parents(MAIN, &first, 9).await.unwrap().len(), 1);
        assert_eq!(packs(), before);

        let second = source.commit("Second");
        assert_eq!(follower.upstream.first_parents(MAIN, &second, 9).await.unwrap().len(), 2);
        let before = packs();
        assert!(follower.fetch().await);
        assert_eq!((follower.title(&second).as_str(), packs()), ("Second", before));
    }
}

#[tokio::test]
async fn a_queue_promotes_beside_odd_tags_and_its_overwritten_head_is_not_followed() {
    for (source, mut follower) in by_path_and_url("sha1") {
        let [first, dropped] = ["First", "Dropped"].map(|title| source.commit(title));
        follower.upstream.first_parents(MAIN, &dropped, 9).await.unwrap();
        source.sh(&format!("git update-ref {MAIN} {first}; git tag tree main^{{tree}}; git tag blob main:file"));
        let forced = source.commit("Forced");
        source.sh("git tag -m a of-tree main^{tree}");
        assert!(follower.fetch().await);
        assert_eq!(follower.refs.branches, [("main".to_owned(), forced.clone())].into());
        assert!(!follower.commits.contains(&dropped));
        follower.upstream.move_ref(GREEN, None, &forced, MAIN).await.unwrap();
        assert!(follower.fetch().await);
        assert_eq!(follower.refs.branches["green"], forced);
    }
}

#[tokio::test]
async fn a_follower_goes_on_after_a_queue_has_rebuilt_the_mirror() {
    let source = Source::new();
    let mut follower = follow(&source, &source.location());
    source.commit("First");
    source.merge("refs/heads/side", &[], "Aside");
    assert!(follower.fetch().await);
    source.sh("rm -f ../mirror/objects/pack/*");
    let head = source.commit("Second");
    assert_eq!(follower.upstream.first_parents(MAIN, &head, 9).await.unwrap().len(), 2);
    assert!(follower.fetch().await);
    assert_eq!((follower.refs.branches.len(), follower.commits.len()), (2, 3));
}

/// Lets time pass at once, during which a poll must not end.
async fn skip(time: Duration, poll: impl Future<Output: Debug>) {
    tokio::time::pause();
    timeout(time, poll).await.unwrap_err();
    tokio::time::resume();
}

#[tokio::test]
async fn a_poll_shares_the_listing_of_a_follower_only_if_that_comes_when_the_poll_is_due() {
    for (listed_after_s, is_shared) in [(1_000, true), (500, false)] {
        let source = Source::new();
        let (git, listed) = (source.git(), source.commit("Listed"));
        let mut poll = git.poll(&[MAIN, GREEN], Duration::from_secs(1_000));
        skip(Duration::from_secs(listed_after_s), &mut poll).await;
        git.fetch(&Refs::default(), &Commits::new(None)).await.unwrap();
        let later = source.commit("Seen only by another request");
        if !is_shared {
            skip(Duration::from_secs(500), &mut poll).await;
            tokio::time::pause();
            tokio::time::advance(Duration::from_secs(101)).await;
            tokio::time::resume();
        }
        assert_eq!(poll.await, Ok([(MAIN.to_owned(), if is_shared { listed } else { later })].into()));
    }
}

#[tokio::test]
async fn a_mirror_whose_configuration_is_empty_is_fetched_again() {
    let source = Source::new();
    source.commit("First");
    let mut follower = follow(&source, &source.location());
    follower.fetch().await;
    fs::write(source.path("mirror/config"), "").unwrap();
    fs::write(source.path("mirror/HEAD"), "ref: refs/heads/main\n").unwrap();
    let second = source.commit("Second");
    assert!(follower.fetch().await);
    assert_eq!(follower.title(&second), "Second");
}

/// Follows a source on a disk whose 100 spare MiB are gone during the first fetch. By then the fetch has written `pack_mib` of them.
///
/// Each look at the disk takes the next of the returned numbers, and then the last.
fn follow_on_a_disk_that_fills(source: &Source, pack_mib: u64) -> (Follower<Git>, Arc<Mutex<Vec<u64>>>) {
    let spare = Arc::new(Mutex::new(vec![0, 100 << 20]));
    let looks = Arc::clone(&spare);
    let partial_pack = source.path("mirror/objects/pack/tmp_pack_large");
    let spare_bytes = move || {
        let mut looks = looks.lock().unwrap();
        let spare = if looks.len() > 1 { looks.pop() } else { looks.first().copied() };
        if spare == Some(0) {
            fs::File::create(&partial_pack).unwrap().set_len(pack_mib << 20).unwrap();
        }
        spare
    };
    let git = Git::new(&source.location(), source.path("mirror"), None).sharing(Host::default(), Arc::new(spare_bytes));
    (Follower::new(git), spare)
}

#[tokio::test]
async fn a_fetch_is_tried_again_as_soon_as_another_program_has_freed_the_room_that_it_took() {
    let source = Source::new();
    source.commit("First");
    let (mut follower, spare) = follow_on_a_disk_that_fills(&source, 1);
    assert_fails(follower.upstream.fetch(&follower.refs, &follower.commits).await, "has no room for the mirror");
    *spare.lock().unwrap() = vec![100 << 20];
    assert!(follower.fetch().await);
}

#[tokio::test]
async fn a_fetch_ends_when_the_disk_runs_short_and_is_not_tried_again_until_there_is_more_room() {
    let source = Source::new();
    source.commit("First");
    let (mut follower, spare) = follow_on_a_disk_that_fills(&source, 100);
    for _ in 0..2 {
        assert_fails(follower.upstream.fetch(&follower.refs, &follower.commits).await, "has no room for the mirror");
        *spare.lock().unwrap() = vec![100 << 20];
    }
    *spare.lock().unwrap() = vec![200 << 20];
    assert!(follower.fetch().await);
}

#[tokio::test]
async fn a_mirror_is_read_without_its_remote_and_only_for_that_remote() {
    let source = Source::new();
    source.commit("First");
    source.sh("git branch stable main && git symbolic-ref HEAD refs/heads/stable");
    let url = format!("file://{}", source.location());
    let read = async |url: &str| follow(&source, url).upstream.read_mirror(&Commits::new(None)).await.unwrap();
    assert!(read(&url).await.is_none());
    let mut follower = follow(&source, &url);
    follower.fetch().await;
    fs::rename(source.location(), source.path("away")).unwrap();
    let (refs, commits) = read(&url).await.unwrap();
    assert_eq!((refs.default_branch.as_deref(), commits.len()), (Some("stable"), follower.commits.len()));
    assert_eq!(refs, follower.refs);
    assert!(read("file:///another").await.is_none());
}

#[tokio::test]
async fn a_new_default_branch_is_learned_although_no_ref_has_moved() {
    // With many refs of pull requests, only every third listing has the default branch.
    for (pull_requests, expected) in [(0, &[true, false][..]), (10_000, &[false, false, true])] {
        let source = Source::new();
        let head = source.commit("First");
        source.sh(&format!("seq -f '{head} refs/pull/%g/head' {pull_requests} > packed-refs; git branch next"));
        let mut follower = follow(&source, &format!("file://{}", source.location()));
        follower.fetch().await;
        source.sh("git symbolic-ref HEAD refs/heads/next");
        for has_changed in expected {
            assert_eq!(follower.fetch().await, *has_changed, "{pull_requests}");
        }
        assert_eq!(follower.refs.default_branch.as_deref(), Some("next"));
    }
}
