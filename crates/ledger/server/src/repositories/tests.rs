//! Repositories without queues, in paused time.

use std::sync::Arc;
use std::time::Duration;

use plimsoll_domain::id::TenantId;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_domain::whereabouts::RepositoryName;
use plimsoll_ledger_wire::http::v1::RepositoryState;
use plimsoll_scm::{FakeRepository, Git, Upstream};
use plimsoll_server::tasks::supervisor::Supervisor;
use plimsoll_storage::options::WallClock;
use tokio::time::{Instant, sleep};

use super::all::Repositories;
use super::followed::{Followed, WAIT_MAX};
use super::{RepositorySettings, RepositorySetup, fetching, metrics};
use crate::validation::queues::Queues;

const MAIN: &str = "refs/heads/main";

fn tenant(name: &str) -> TenantId {
    TenantId::parse(name).unwrap()
}

fn setup(owner: &str, name: Option<&str>, upstream: Option<Arc<dyn Upstream>>) -> RepositorySetup {
    let settings =
        RepositorySettings { name: name.map(str::to_owned), poll: None, ..RepositorySettings::new(tenant(owner)) };
    RepositorySetup::new(settings, upstream)
}

/// A setup that is never fetched.
fn at(name: Option<&str>, location: &str) -> RepositorySetup {
    setup("a", name, Some(Arc::new(Git::new(location, "unused".into(), None))))
}

fn start(setups: &[RepositorySetup]) -> Repositories {
    // The tasks end with the runtime of the test.
    start_with(Box::leak(Box::default()), setups)
}

fn start_with(supervisor: &mut Supervisor, setups: &[RepositorySetup]) -> Repositories {
    let repositories = Repositories::new(setups, &Queues::default());
    let wall_clock: WallClock = Arc::new(|| UnixNanos::new(7));
    fetching::start(supervisor, &repositories, &wall_clock);
    repositories
}

fn follow(poll: Option<Duration>) -> (Arc<FakeRepository>, Arc<Followed>) {
    let git = Arc::new(FakeRepository::default());
    git.commit(MAIN, "Begin");
    let mut setup = setup("a", Some("acme/web"), Some(Arc::clone(&git) as _));
    setup.settings.poll = poll;
    (git, Arc::clone(&start(&[setup]).of(&tenant("a"))[0]))
}

fn deadline() -> Instant {
    Instant::now() + WAIT_MAX
}

async fn commits(followed: &Followed) -> usize {
    followed.view(deadline()).await.unwrap().history.commit_count()
}

fn fetches(followed: &Followed) -> u64 {
    followed.schedule.borrow().finished
}

async fn pass(millis: u64) {
    sleep(Duration::from_millis(millis)).await;
}

#[tokio::test(start_paused = true)]
async fn a_view_waits_for_the_first_reading_and_polls_bring_the_rest() {
    let (git, followed) = follow(Some(Duration::from_secs(10)));
    assert_eq!(followed.status().state, RepositoryState::Reading);
    assert_eq!(commits(&followed).await, 1);
    assert_eq!(followed.status().state, RepositoryState::Ready);
    git.commit(MAIN, "Go on");
    pass(9_000).await;
    assert_eq!(commits(&followed).await, 1);
    pass(2_000).await;
    assert_eq!(commits(&followed).await, 2);
}

#[tokio::test(start_paused = true)]
async fn requests_cause_one_fetch_in_three_seconds_and_pushes_are_not_limited() {
    let (git, followed) = follow(None);
    commits(&followed).await;
    git.commit(MAIN, "Second");
    assert!(followed.fetch_missing(deadline()).await);
    assert_eq!(commits(&followed).await, 2);
    git.commit(MAIN, "Third");
    for _ in 0..29 {
        followed.fetch_soon();
        assert!(!followed.fetch_missing(deadline()).await);
        pass(100).await;
    }
    assert_eq!((fetches(&followed), commits(&followed).await), (2, 2));
    pass(200).await;
    assert_eq!((fetches(&followed), commits(&followed).await), (3, 3));
    git.commit(MAIN, "Fourth");
    followed.pushed();
    pass(1).await;
    assert_eq!(commits(&followed).await, 4);
    pass(600_000).await;
    assert_eq!(fetches(&followed), 4);
}

#[tokio::test(start_paused = true)]
async fn a_failing_repository_keeps_its_history_and_recovers_without_a_poll() {
    let (git, followed) = follow(None);
    commits(&followed).await;
    git.set_reachable(false);
    git.commit(MAIN, "Unseen");
    followed.pushed();
    pass(20_000).await;
    let status = followed.status();
    assert_eq!((status.state, status.fetched_at), (RepositoryState::Failing, Some(UnixNanos::new(7))));
    assert_eq!(status.error.as_deref(), Some("the repository is unreachable"));
    assert_eq!(status.age, Some(Duration::from_secs(20)));
    assert_eq!(fetches(&followed), 6, "the first, and after 0, 1, 3, 7 and 15 seconds");
    assert!(!followed.fetch_missing(deadline()).await);
    assert_eq!(commits(&followed).await, 1);
    pass(1).await;
    git.set_reachable(true);
    pass(31_000).await;
    assert_eq!((followed.status().state, commits(&followed).await), (RepositoryState::Ready, 2));
}

#[test]
fn setups_are_joined_by_name_or_else_by_location() {
    let mut setups = [
        at(None, "https://git.example/web"),
        at(Some("Acme/Web"), "https://mirror.example/web"),
        at(Some("acme/web"), "https://git.example/web"),
        at(None, "https://git.example/one"),
        at(None, "https://git.example/one"),
        at(None, "https://git.example/other"),
    ];
    for (setup, (branch, poll)) in setups.iter_mut().zip([("main", None), ("v*", Some(5)), ("main", Some(9))]) {
        (setup.settings.branches, setup.settings.poll) = (vec![branch.to_owned()], poll.map(Duration::from_secs));
    }
    let repositories = Repositories::new(&setups, &Queues::default());
    let all = repositories.of(&tenant("a"));
    let labels: Vec<_> = all.iter().map(|followed| followed.label.as_str()).collect();
    assert_eq!(labels, ["acme/web", "unnamed", "unnamed (2)"]);
    assert_eq!(all[0].upstream.as_ref().unwrap().location(), "https://git.example/web");
    assert_eq!(all[0].settings.branches, ["main", "v*"]);
    assert_eq!(all[0].settings.poll, Some(Duration::from_secs(5)));
}

#[test]
fn names_are_matched_as_people_paste_them() {
    let names = ["acme/web", "acme/api", "other/api", "tools", "acme/tools"];
    let mut setups = names.map(|name| setup("a", Some(name), None)).to_vec();
    setups.push(setup("b", Some("acme/site"), None));
    let repositories = Repositories::new(&setups, &Queues::default());
    for (owner, text, expected) in [
        ("a", " https://github.com/Acme/Web.git/ ", Some("acme/web")),
        ("a", "git.example/acme/web", Some("acme/web")),
        ("a", "git@forge/acme/web", Some("acme/web")),
        ("a", "web", Some("acme/web")),
        ("a", "tools", Some("tools")),
        ("a", "fork/acme/web", None),
        ("a", "api", None),
        ("a", "site", None),
        ("a", "", None),
        ("b", "", Some("acme/site")),
        ("c", "", None),
    ] {
        let found = repositories.named(&tenant(owner), &RepositoryName::new(text));
        assert_eq!(found.map(|followed| followed.label.as_str()), expected, "{owner} {text:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn tenants_share_nothing_under_one_name() {
    let [one, other] = [(); 2].map(|()| Arc::new(FakeRepository::default()));
    one.commit(MAIN, "Begin");
    other.set_reachable(false);
    let repositories = start(&[setup("a", Some("acme/web"), Some(one)), setup("b", Some("acme/web"), Some(other))]);
    pass(1).await;
    let mut text = String::new();
    metrics::render(&repositories, &mut text);
    for (name, owner, value) in
        [("commits", "a", 1), ("commits", "b", 0), ("unreadable", "a", 0), ("unreadable", "b", 1)]
    {
        let line = format!("plimsoll_repository_{name}{{tenant=\"{owner}\",repository=\"acme/web\"}} {value}\n");
        assert!(text.contains(&line), "{line}{text}");
    }
}

/// The panic may have come between storing the fetched commits and publishing their history.
#[cfg(debug_assertions)]
#[tokio::test(start_paused = true)]
async fn the_history_is_built_again_after_a_panic_although_git_has_no_news() {
    let git = Arc::new(FakeRepository::default());
    git.commit(MAIN, "Begin");
    let mut supervisor = Supervisor::default();
    let repositories = start_with(&mut supervisor, &[setup("a", Some("acme/web"), Some(git))]);
    let followed = &repositories.of(&tenant("a"))[0];
    let before = followed.view(Instant::now() + WAIT_MAX).await.unwrap().history;
    supervisor.faults.strike(fetching::REPOSITORIES);
    sleep(Duration::from_secs(2)).await;
    assert!(!Arc::ptr_eq(&before, &followed.history()));
    assert_eq!(followed.history().commit_count(), 1);
}
