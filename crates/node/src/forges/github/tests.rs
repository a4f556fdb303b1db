//! The poller, over a GitHub and a ledger in memory and simulated time; and once over a real socket.

mod github;
mod upgrading;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use http::StatusCode;
use plimsoll_cluster::net::{Connector, Tcp};
use plimsoll_domain::id::TenantId;
use plimsoll_domain::ledger::directives::{
    DirectiveId, News, PullRequest, PullRequestState, PullRequestUrl, Report, RepositoryId,
};
use plimsoll_domain::ledger::validation::CommitId;
use plimsoll_domain::ledger::{RevisionNumber, Sequence};
use tokio::task::AbortHandle;
use tokio::time::{sleep, timeout};

use self::github::{Github, TOKEN};
use super::poller::Poller;
use super::records::{NotTaken, Records};
use super::{ApiAddress, Secret, repositories};
use crate::forge_api::api::Api;
use crate::forge_api::metrics::GithubMetrics;
use crate::forge_api::rate_limited::RateLimitedClient;
use crate::http::remote_server::Dialer;

const AUTHORITY: &str = "127.0.0.1:9000";

const LIST: &str = "/repos/acme/web/pulls?state=all&sort=updated&direction=desc&per_page=100";

/// A ledger that has pull requests alone. Cheap to clone.
#[derive(Clone, Default)]
struct Ledger(Arc<Mutex<Store>>);

#[derive(Default)]
struct Store {
    pull_requests: BTreeMap<PullRequestUrl, PullRequest>,
    merges: BTreeMap<PullRequestUrl, CommitId>,
    repositories_of_queues: Vec<&'static str>,
    is_led_elsewhere: bool,
    takes_nothing: bool,
    /// Reports of another state.
    reports: usize,
}

impl Ledger {
    fn kept(&self) -> MutexGuard<'_, Store> {
        self.0.lock().unwrap()
    }

    /// Directives name pull requests.
    fn name(&self, repository: &str, numbers: impl IntoIterator<Item = u64>) {
        numbers.into_iter().for_each(|number| self.name_url(url(repository, number)));
    }

    /// A directive names one that is open, or a client reports it as open.
    fn name_url(&self, url: PullRequestUrl) {
        let new = PullRequest {
            url: url.clone(),
            state: PullRequestState::Open,
            since: Sequence::new(1),
            revisions: vec![(DirectiveId::parse("spec").unwrap(), RevisionNumber::new(1))],
            updated_at: None,
            repository: None,
        };
        self.kept().pull_requests.entry(url).or_insert(new).state = PullRequestState::Open;
    }

    fn state(&self, repository: &str, number: u64) -> PullRequestState {
        self.kept().pull_requests[&url(repository, number)].state
    }
}

fn url(repository: &str, number: u64) -> PullRequestUrl {
    PullRequestUrl::parse(&format!("http://{AUTHORITY}/{repository}/pull/{number}")).unwrap()
}

impl Records for Ledger {
    fn is_leader(&self) -> bool {
        !self.kept().is_led_elsewhere
    }

    async fn open(&self, _: &TenantId, start: &str) -> Option<Vec<PullRequestUrl>> {
        let kept = self.kept();
        let is_open = |known: &&PullRequest| {
            known.state == PullRequestState::Open && known.is_named() && known.url.as_str().starts_with(start)
        };
        Some(kept.pull_requests.values().filter(is_open).map(|known| known.url.clone()).collect())
    }

    fn pull_request(&self, _: &TenantId, url: &PullRequestUrl) -> Option<PullRequest> {
        self.kept().pull_requests.get(url).cloned()
    }

    async fn report(&self, _: &TenantId, report: Report, news: News) -> Result<(), NotTaken> {
        let mut kept = self.kept();
        if kept.takes_nothing {
            return Err(NotTaken);
        }
        kept.reports += usize::from(news == News::State);
        let known = kept.pull_requests.get_mut(&report.url).expect("only what is known is reported");
        assert_eq!(known.news(&report), news);
        (known.state, known.updated_at, known.repository) = (report.state, report.updated_at, report.repository);
        Ok(())
    }

    async fn report_merge(&self, _: &TenantId, url: PullRequestUrl, commit: CommitId) -> Result<(), NotTaken> {
        let mut kept = self.kept();
        if kept.takes_nothing {
            return Err(NotTaken);
        }
        kept.merges.insert(url, commit);
        Ok(())
    }
}

/// Asks each minute, until the test ends.
fn start(github: &Github, authority: &str, way: Arc<dyn Connector>, ledger: &Ledger) -> AbortHandle {
    let address = ApiAddress::parse(&format!("http://{authority}")).unwrap();
    let api = Api::github(address, &Secret::parse(TOKEN).unwrap(), Dialer { connector: way, https: None });
    let clock = github.clone();
    let tenant = TenantId::parse("acme").unwrap();
    let client = RateLimitedClient::new(api, tenant, Arc::new(move || clock.now()), Arc::new(GithubMetrics::default()));
    let listed = repositories("acme:acme/*").unwrap().into_iter().map(|(_, listed)| listed).collect();
    let poller = Poller::new(client, ledger.clone(), Duration::from_secs(60), listed);
    let of_queues = ledger.kept().repositories_of_queues.clone();
    tokio::spawn(poller.always_polling(of_queues.into_iter()).run()).abort_handle()
}

fn begin() -> (Github, Ledger) {
    let (github, ledger) = (Github::at(AUTHORITY), Ledger::default());
    start(&github, AUTHORITY, Arc::new(github.clone()), &ledger);
    (github, ledger)
}

async fn seconds(seconds: u64) {
    sleep(Duration::from_secs(seconds)).await;
}

/// Half a second after the first look, for what follows to be between two looks.
async fn first_look() {
    sleep(Duration::from_millis(500)).await;
}

fn asked(expected: &[(u16, &str)]) -> Vec<(u16, String)> {
    expected.iter().map(|(status, path)| (*status, (*path).to_owned())).collect()
}

#[tokio::test(start_paused = true)]
async fn changes_are_reported_and_unchanged_polls_get_a_304() {
    let (github, ledger) = begin();
    for number in 1..=3 {
        github.set("/repos/acme/web", number, "open", 1);
    }
    ledger.name("acme/web", 1..=3);
    first_look().await;
    assert_eq!(github.take_asked(), asked(&[(200, LIST)]));
    seconds(120).await;
    assert_eq!(github.take_asked(), asked(&[(304, LIST); 2]));
    github.set("/repos/acme/web", 1, "merged", 0);
    github.set("/repos/acme/web", 2, "closed", 0);
    seconds(60).await;
    assert_eq!(ledger.state("acme/web", 1), PullRequestState::Merged);
    assert_eq!(ledger.state("acme/web", 2), PullRequestState::Closed);
    github.set("/repos/acme/web", 2, "open", 0);
    seconds(60).await;
    assert_eq!(ledger.state("acme/web", 2), PullRequestState::Open);
    assert_eq!(github.take_asked(), asked(&[(200, LIST); 2]));
    assert_eq!(ledger.kept().reports, 3);
}

#[tokio::test(start_paused = true)]
async fn a_new_leader_finds_the_merge_commits_on_all_pages() {
    let (github, ledger) = (Github::at(AUTHORITY), Ledger::default());
    ledger.kept().repositories_of_queues = vec!["acme/web"];
    (1..=250).for_each(|number| github.set("/repos/acme/web", number, "merged", 1));
    start(&github, AUTHORITY, Arc::new(github.clone()), &ledger);
    first_look().await;
    assert_eq!(ledger.kept().merges.len(), 250);
}

#[tokio::test(start_paused = true)]
async fn the_repository_of_a_queue_is_polled_for_merge_commits_without_any_directive() {
    let (github, ledger) = (Github::at(AUTHORITY), Ledger::default());
    ledger.kept().repositories_of_queues = vec!["Acme/Web", "unlisted/web"];
    for (number, state) in [(1, "merged"), (2, "open"), (3, "closed")] {
        github.set("/repos/acme/web", number, state, 1);
    }
    start(&github, AUTHORITY, Arc::new(github.clone()), &ledger);
    first_look().await;
    let merge = |number| (url("acme/web", number), CommitId::parse(&format!("{number:040}")).unwrap());
    assert_eq!(ledger.kept().merges, [merge(1)].into(), "the others have test merges");
    github.set("/repos/acme/web", 2, "merged", 0);
    seconds(60).await;
    assert_eq!(ledger.kept().merges, [merge(1), merge(2)].into());
    assert_eq!(github.take_asked(), asked(&[(200, LIST); 2]));
}

#[tokio::test(start_paused = true)]
async fn paging_stops_at_pull_requests_that_were_already_seen() {
    let (github, ledger) = begin();
    (1..=399).for_each(|number| github.set("/repos/acme/web", number, "open", 2));
    github.set("/repos/acme/web", 400, "open", 1);
    ledger.name("acme/web", [1, 400]);
    first_look().await;
    // The first page shows one of the two.
    assert_eq!(github.take_asked(), asked(&[(200, LIST), (200, "/repos/acme/web/pulls/1")]));
    (1..=250).for_each(|number| github.set("/repos/acme/web", number, "merged", 0));
    seconds(60).await;
    let [second, third] = [2, 3].map(|page| format!("{LIST}&page={page}"));
    assert_eq!(github.take_asked(), asked(&[(200, LIST), (200, second.as_str()), (200, third.as_str())]));
    assert_eq!(ledger.state("acme/web", 1), PullRequestState::Merged);
}

#[tokio::test(start_paused = true)]
async fn a_pull_request_named_after_the_first_poll_is_fetched_individually() {
    let (github, ledger) = begin();
    github.set("/repos/acme/web", 1, "open", 1);
    github.set("/repos/acme/web", 2, "merged", 200);
    (3..=103).for_each(|number| github.set("/repos/acme/web", number, "closed", 100));
    ledger.name("acme/web", [1]);
    first_look().await;
    ledger.name("acme/web", [2, 999]);
    github.take_asked();
    seconds(120).await;
    let (merged, missing) = ("/repos/acme/web/pulls/2", "/repos/acme/web/pulls/999");
    assert_eq!(github.take_asked(), asked(&[(304, LIST), (200, merged), (404, missing), (304, LIST)]));
    assert_eq!(ledger.state("acme/web", 2), PullRequestState::Merged);
}

#[tokio::test(start_paused = true)]
async fn an_unlisted_repository_is_not_polled() {
    let (github, ledger) = begin();
    github.set("/repos/acme/web", 1, "open", 1);
    ledger.name("acme/web", [1]);
    ledger.name("other/web", [1]);
    first_look().await;
    assert_eq!(github.take_asked(), asked(&[(200, LIST)]));
}

#[tokio::test(start_paused = true)]
async fn the_last_pull_request_is_found_open_again() {
    let (github, ledger) = begin();
    github.set("/repos/acme/web", 1, "closed", 1);
    ledger.name("acme/web", [1]);
    first_look().await;
    assert_eq!(ledger.state("acme/web", 1), PullRequestState::Closed);
    github.set("/repos/acme/web", 1, "open", 0);
    seconds(60).await;
    assert_eq!(ledger.state("acme/web", 1), PullRequestState::Open);
}

#[tokio::test(start_paused = true)]
async fn polling_corrects_a_wrongly_reported_state() {
    let (github, ledger) = begin();
    github.set("/repos/acme/web", 1, "closed", 1);
    first_look().await;
    for _ in 0..3 {
        ledger.name("acme/web", [1]);
        seconds(60).await;
        assert_eq!(ledger.state("acme/web", 1), PullRequestState::Closed);
    }
}

#[tokio::test(start_paused = true)]
async fn a_rate_limited_token_pauses_until_the_limit_resets() {
    let (github, ledger) = begin();
    github.world().limit = 2;
    for repository in ["acme/api", "acme/cli", "acme/web"] {
        github.set(&format!("/repos/{repository}"), 1, "merged", 0);
        ledger.name(repository, [1]);
    }
    first_look().await;
    assert_eq!(github.take_asked().len(), 2, "the answers tell that none is left");
    seconds(3_590).await;
    assert_eq!(github.take_asked(), asked(&[]));
    assert_eq!(ledger.state("acme/web", 1), PullRequestState::Open);
    seconds(20).await;
    assert_eq!(github.take_asked().last(), asked(&[(200, LIST)]).last());
    assert_eq!(ledger.state("acme/web", 1), PullRequestState::Merged);
}

#[tokio::test(start_paused = true)]
async fn a_renamed_repository_is_followed_and_keeps_its_address_here() {
    let (github, ledger) = begin();
    github.set("/repositories/7", 1, "open", 1);
    github.world().renamed.insert("/repos/acme/web".to_owned(), format!("http://{AUTHORITY}/repositories/7"));
    ledger.name("acme/web", [1]);
    first_look().await;
    github.set("/repositories/7", 1, "merged", 0);
    seconds(60).await;
    let there = LIST.replace("/repos/acme/web", "/repositories/7");
    let there = there.as_str();
    assert_eq!(github.take_asked(), asked(&[(301, LIST), (200, there), (200, there)]));
    assert_eq!(ledger.state("acme/web", 1), PullRequestState::Merged);
}

#[tokio::test(start_paused = true)]
async fn an_inaccessible_repository_is_polled_once_an_hour() {
    let (github, ledger) = begin();
    ledger.name("acme/web", [1]);
    ledger.name("acme/api", [1]);
    // Another host is as good as nowhere: nothing connects to it.
    github.world().renamed.insert("/repos/acme/api".to_owned(), "http://127.0.0.2:9000/repositories/7".to_owned());
    first_look().await;
    assert_eq!(github.take_asked().iter().map(|(status, _)| *status).collect::<Vec<_>>(), [301, 404]);
    seconds(3_500).await;
    assert_eq!(github.take_asked(), asked(&[]));
    seconds(100).await;
    assert_eq!(github.take_asked().len(), 2);
}

/// When requests have come, in seconds.
fn times(github: &Github) -> Vec<u64> {
    std::mem::take(&mut github.world().asked).into_iter().map(|asked| asked.at).collect()
}

#[tokio::test(start_paused = true)]
async fn server_errors_are_retried_with_exponential_back_off() {
    let (github, ledger) = begin();
    github.set("/repos/acme/web", 1, "merged", 0);
    github.world().failing = Some(StatusCode::BAD_GATEWAY);
    ledger.name("acme/web", [1]);
    first_look().await;
    seconds(160).await;
    assert_eq!(times(&github), [0, 5, 15, 35, 75, 155]);
    github.world().failing = None;
    seconds(160).await;
    assert_eq!(ledger.state("acme/web", 1), PullRequestState::Merged);
}

#[tokio::test(start_paused = true)]
async fn pauses_grow_while_requests_come_too_fast() {
    let (github, ledger) = begin();
    github.set("/repos/acme/web", 1, "merged", 0);
    github.world().failing = Some(StatusCode::TOO_MANY_REQUESTS);
    ledger.name("acme/web", [1]);
    first_look().await;
    seconds(1_900).await;
    assert_eq!(times(&github), [0, 60, 180, 420, 900, 1_860]);
    // One answer in between does not make it well.
    github.world().failing = None;
    seconds(1_920).await;
    assert_eq!(ledger.state("acme/web", 1), PullRequestState::Merged);
    github.world().failing = Some(StatusCode::TOO_MANY_REQUESTS);
    seconds(60).await;
    times(&github);
    seconds(3_480).await;
    assert_eq!(github.take_asked(), asked(&[]));
}

/// Once GitHub has ended the version of its API, it answers like this for every repository.
#[tokio::test(start_paused = true)]
async fn a_410_response_is_retried_once_an_hour() {
    let (github, ledger) = begin();
    github.world().failing = Some(StatusCode::GONE);
    ledger.name("acme/web", [1]);
    first_look().await;
    seconds(3_610).await;
    assert_eq!(times(&github), [0, 3_600]);
}

#[tokio::test(start_paused = true)]
async fn further_pages_are_read_though_github_names_a_host_behind_a_proxy() {
    let (github, ledger) = begin();
    github.world().names_itself = Some("https://github.internal/api/v3".to_owned());
    (1..=150).for_each(|number| github.set("/repos/acme/web", number, "open", 2));
    ledger.name("acme/web", 1..=150);
    first_look().await;
    (1..=150).for_each(|number| github.set("/repos/acme/web", number, "merged", 0));
    seconds(60).await;
    assert_eq!(ledger.kept().reports, 150);
}

#[tokio::test(start_paused = true)]
async fn polling_records_the_update_time_even_if_the_state_is_unchanged() {
    let (github, ledger) = begin();
    github.set("/repos/acme/web", 1, "open", 1);
    ledger.name("acme/web", [1]);
    first_look().await;
    let url = url("acme/web", 1);
    let seen = || ledger.kept().pull_requests[&url].updated_at.unwrap();
    let first = seen();
    github.set("/repos/acme/web", 1, "open", 0);
    seconds(60).await;
    assert!(seen() > first, "a closing between the two, which comes late, is known to be older");
    assert_eq!(ledger.kept().reports, 0);
}

#[tokio::test(start_paused = true)]
async fn a_new_repository_with_a_reused_name_does_not_update_old_pull_requests() {
    let (github, ledger) = begin();
    github.set("/repos/acme/web", 1, "merged", 0);
    github.set("/repos/acme/web", 2, "merged", 0);
    ledger.name("acme/web", [1, 2]);
    let former = RepositoryId::new(github.repository_id("/repos/acme/web") + 1);
    ledger.kept().pull_requests.get_mut(&url("acme/web", 1)).unwrap().repository = Some(former);
    first_look().await;
    assert_eq!(ledger.state("acme/web", 1), PullRequestState::Open);
    assert_eq!(ledger.state("acme/web", 2), PullRequestState::Merged);
}

#[tokio::test(start_paused = true)]
async fn a_refused_token_is_tried_every_ten_minutes() {
    let (github, ledger) = begin();
    github.world().failing = Some(StatusCode::UNAUTHORIZED);
    ledger.name("acme/api", [1]);
    ledger.name("acme/web", [1]);
    first_look().await;
    seconds(1_200).await;
    assert_eq!(times(&github), [0, 600, 1_200], "one request each time, whatever there is to ask for");
}

#[tokio::test(start_paused = true)]
async fn polling_resumes_after_a_github_outage() {
    let (github, ledger) = begin();
    github.set("/repos/acme/web", 1, "merged", 0);
    github.world().is_down = true;
    ledger.name("acme/web", [1]);
    seconds(30).await;
    github.world().is_down = false;
    seconds(10).await;
    assert_eq!(ledger.state("acme/web", 1), PullRequestState::Merged);
}

#[tokio::test(start_paused = true)]
async fn only_the_leader_polls_and_a_failed_report_is_retried() {
    let (github, ledger) = begin();
    github.set("/repos/acme/web", 1, "merged", 0);
    ledger.name("acme/web", [1]);
    ledger.kept().is_led_elsewhere = true;
    ledger.kept().takes_nothing = true;
    seconds(300).await;
    assert_eq!(github.take_asked(), asked(&[]));
    ledger.kept().is_led_elsewhere = false;
    seconds(60).await;
    assert_eq!(ledger.state("acme/web", 1), PullRequestState::Open);
    ledger.kept().takes_nothing = false;
    seconds(10).await;
    assert_eq!(ledger.state("acme/web", 1), PullRequestState::Merged);
}

/// GitHub takes 5,000 requests an hour with a token.
#[tokio::test(start_paused = true)]
async fn ten_thousand_open_pull_requests_are_within_the_limit() {
    let (github, ledger) = begin();
    let repositories: Vec<String> = (0..40).map(|number| format!("acme/repository-{number}")).collect();
    for repository in &repositories {
        let path = format!("/repos/{repository}");
        (1..=50).for_each(|number| github.set(&path, number, "open", 60));
        (51..=350).for_each(|number| github.set(&path, number, "merged", 40));
        (351..=550).for_each(|number| github.set(&path, number, "open", number % 29));
        ledger.name(repository, (1..=50).chain(351..=550));
    }
    first_look().await;
    for minute in 1..60 {
        let repository = &repositories[minute % repositories.len()];
        github.set(&format!("/repos/{repository}"), minute as u64 % 50 + 1, "merged", 0);
        seconds(60).await;
    }
    let asked = github.take_asked();
    let counted = asked.iter().filter(|(status, _)| *status != 304).count();
    // Of each repository three pages and fifty old ones, then a page for each change.
    assert_eq!((asked.len() - counted, counted), (59 * 40 - 59, 40 * 53 + 59));
    let is_open = |known: &&PullRequest| known.state == PullRequestState::Open;
    assert_eq!(ledger.kept().pull_requests.values().filter(is_open).count(), 10_000 - 59);
}

#[tokio::test]
async fn polling_works_over_a_real_tcp_socket() {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let authority = listener.local_addr().unwrap().to_string();
    let (github, ledger) = (Github::at(&authority), Ledger::default());
    github.set("/repos/acme/web", 1, "merged", 0);
    let url = PullRequestUrl::parse(&format!("http://{authority}/acme/web/pull/1")).unwrap();
    ledger.name_url(url.clone());
    let asking = start(&github, &authority, Arc::new(Tcp), &ledger);
    let (stream, _) = listener.accept().await.unwrap();
    github.serve(stream);
    let reported = async {
        while ledger.kept().pull_requests[&url].state == PullRequestState::Open {
            sleep(Duration::from_millis(1)).await;
        }
    };
    timeout(Duration::from_secs(60), reported).await.expect("it takes some milliseconds");
    asking.abort();
}
