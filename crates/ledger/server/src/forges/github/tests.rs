//! The poller, over a GitHub and a ledger in memory and simulated time; and once over a real socket.

mod github;
pub(crate) mod ledger;
mod sharing;

use std::sync::Arc;
use std::time::Duration;

use http::StatusCode;
use plimsoll_cluster::net::{Connector, Tcp};
use plimsoll_ledger_domain::directives::{Command, PullRequestState, PullRequestUrl, Report, RepositoryId};
use plimsoll_ledger_domain::validation::{CommitId, QueueName};
use plimsoll_scm::FakeRepository;
use plimsoll_server::http::remote_server::Dialer;
use plimsoll_test_size::{small_or_full, small_or_long};
use plimsoll_wire::peer::NEWEST;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use self::github::{Github, TOKEN};
use self::ledger::Ledger;
use super::{ApiAddress, GithubOptions, repositories, tokens};
use crate::forge_api::account::{Account, Sessions};
use crate::forge_api::client::Client;
use crate::forge_api::forge::Forge;
use crate::forges::poller::pollers;
use crate::forges::recorder::Recorder;
use crate::reports::sources::Sources;
use crate::repositories::all::Repositories;
use crate::validation::queues::Queues;
use crate::validation::{QueueSettings, QueueSetup};

const AUTHORITY: &str = "127.0.0.1:9000";

const LIST: &str = "/repos/acme/web/pulls?state=all&sort=updated&direction=desc&per_page=100";

fn url(repository: &str, number: u64) -> PullRequestUrl {
    PullRequestUrl::parse(&format!("http://{AUTHORITY}/{repository}/pull/{number}")).unwrap()
}

/// Polls `acme/*` each minute, until the test ends.
fn start_at(
    github: &Github,
    authority: &str,
    way: &Arc<dyn Connector>,
    ledger: &Ledger,
    of_queues: &[&str],
) -> Sources {
    let options = GithubOptions {
        api: ApiAddress::parse(&format!("http://{authority}")).unwrap(),
        tokens: tokens(&format!("acme:{TOKEN}")).unwrap(),
        repositories: repositories("acme:acme/*").unwrap(),
        ..GithubOptions::default()
    };
    let queue = |repository: &&str| {
        let defaults = QueueSettings::new(ledger.tenant.clone(), QueueName::parse(*repository).unwrap());
        let settings = QueueSettings { repository: Some((*repository).to_owned()), ..defaults };
        QueueSetup::new(settings, Arc::new(FakeRepository::default()), None)
    };
    let queues = Queues::new(of_queues.iter().map(queue).collect(), &ledger.consensus, None, &watch::channel(false).1);
    spawn_pollers(github, way, ledger, &Repositories::of_queues(&queues), &options, &Sessions::default())
}

fn spawn_pollers(
    github: &Github,
    way: &Arc<dyn Connector>,
    ledger: &Ledger,
    repositories: &Repositories,
    options: &GithubOptions,
    sessions: &Sessions,
) -> Sources {
    let sources = Sources::default();
    let client_of = |_: &_, account: &Account| {
        Client::new(account.clone(), sessions.clone(), Dialer::new(Arc::clone(way)), github.clock())
    };
    for poller in pollers(&ledger.consensus, &github.clock(), repositories, options, &sources, client_of) {
        tokio::spawn(async move { poller.run().await });
    }
    sources
}

fn start(github: &Github, ledger: &Ledger, of_queues: &[&str]) -> Sources {
    start_at(github, AUTHORITY, &github.connector(), ledger, of_queues)
}

async fn begin() -> (Github, Ledger) {
    let github = Github::at(AUTHORITY);
    let ledger = Ledger::leading(github.clock()).await;
    (github, ledger)
}

async fn seconds(seconds: u64) {
    sleep(Duration::from_secs(seconds)).await;
}

/// Starts the poller, and waits until half a second after its first poll, so that later steps fall between two polls.
async fn first_look(github: &Github, ledger: &Ledger) -> Sources {
    first_look_with_queues(github, ledger, &[]).await
}

async fn first_look_with_queues(github: &Github, ledger: &Ledger, of_queues: &[&str]) -> Sources {
    let sources = start(github, ledger, of_queues);
    sleep(Duration::from_millis(500)).await;
    sources
}

fn asked(expected: &[(u16, &str)]) -> Vec<(u16, String)> {
    expected.iter().map(|(status, path)| (*status, (*path).to_owned())).collect()
}

#[tokio::test(start_paused = true)]
async fn changes_are_reported_and_unchanged_polls_get_a_304() {
    let (github, ledger) = begin().await;
    for number in 1..=3 {
        github.set("/repos/acme/web", number, "open", 1);
    }
    ledger.name("acme/web", 1..=3).await;
    first_look(&github, &ledger).await;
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
    assert_eq!(ledger.reports(), 3);
}

#[tokio::test(start_paused = true)]
async fn a_new_leader_finds_the_merge_commits_on_all_pages() {
    let (github, ledger) = begin().await;
    (1..=250).for_each(|number| github.set("/repos/acme/web", number, "merged", 1));
    first_look_with_queues(&github, &ledger, &["acme/web"]).await;
    assert_eq!(ledger.merges().len(), 250);
}

#[tokio::test(start_paused = true)]
async fn the_repository_of_a_queue_is_polled_for_merge_commits_without_any_directive() {
    let (github, ledger) = begin().await;
    for (number, state) in [(1, "merged"), (2, "open"), (3, "closed")] {
        github.set("/repos/acme/web", number, state, 1);
    }
    first_look_with_queues(&github, &ledger, &["Acme/Web", "unlisted/web"]).await;
    let merge = |number| (url("acme/web", number), CommitId::parse(&format!("{number:040}")).unwrap());
    assert_eq!(ledger.merges(), [merge(1)].into(), "the others have test merges");
    github.set("/repos/acme/web", 2, "merged", 0);
    seconds(60).await;
    assert_eq!(ledger.merges(), [merge(1), merge(2)].into());
    assert_eq!(github.take_asked(), asked(&[(200, LIST); 2]));
}

#[tokio::test(start_paused = true)]
async fn paging_stops_at_pull_requests_that_were_already_seen() {
    let (github, ledger) = begin().await;
    (1..=399).for_each(|number| github.set("/repos/acme/web", number, "open", 2));
    github.set("/repos/acme/web", 400, "open", 1);
    ledger.name("acme/web", [1, 400]).await;
    first_look(&github, &ledger).await;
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
    let (github, ledger) = begin().await;
    github.set("/repos/acme/web", 1, "open", 1);
    github.set("/repos/acme/web", 2, "merged", 200);
    (3..=103).for_each(|number| github.set("/repos/acme/web", number, "closed", 100));
    ledger.name("acme/web", [1]).await;
    first_look(&github, &ledger).await;
    ledger.name("acme/web", [2, 999]).await;
    github.take_asked();
    seconds(120).await;
    let (merged, missing) = ("/repos/acme/web/pulls/2", "/repos/acme/web/pulls/999");
    assert_eq!(github.take_asked(), asked(&[(304, LIST), (200, merged), (404, missing), (304, LIST)]));
    assert_eq!(ledger.state("acme/web", 2), PullRequestState::Merged);
}

#[tokio::test(start_paused = true)]
async fn an_unlisted_repository_is_not_polled() {
    let (github, ledger) = begin().await;
    github.set("/repos/acme/web", 1, "open", 1);
    ledger.name("acme/web", [1]).await;
    ledger.name("other/web", [1]).await;
    first_look(&github, &ledger).await;
    assert_eq!(github.take_asked(), asked(&[(200, LIST)]));
}

#[tokio::test(start_paused = true)]
async fn the_last_pull_request_is_found_open_again() {
    let (github, ledger) = begin().await;
    github.set("/repos/acme/web", 1, "closed", 1);
    ledger.name("acme/web", [1]).await;
    first_look(&github, &ledger).await;
    assert_eq!(ledger.state("acme/web", 1), PullRequestState::Closed);
    github.set("/repos/acme/web", 1, "open", 0);
    seconds(60).await;
    assert_eq!(ledger.state("acme/web", 1), PullRequestState::Open);
}

#[tokio::test(start_paused = true)]
async fn polling_corrects_a_wrongly_reported_state() {
    let (github, ledger) = begin().await;
    github.set("/repos/acme/web", 1, "closed", 1);
    first_look(&github, &ledger).await;
    for _ in 0..3 {
        ledger.name("acme/web", [1]).await;
        seconds(60).await;
        assert_eq!(ledger.state("acme/web", 1), PullRequestState::Closed);
    }
}

#[tokio::test(start_paused = true)]
async fn polling_leaves_half_of_the_rate_limit_to_the_owner_until_it_resets() {
    let (github, ledger) = begin().await;
    github.world().limit = 4;
    for repository in ["acme/api", "acme/cli", "acme/web"] {
        github.set(&format!("/repos/{repository}"), 1, "merged", 0);
        ledger.name(repository, [1]).await;
    }
    first_look(&github, &ledger).await;
    assert_eq!(github.take_asked().len(), 2, "the answers tell that half is left");
    seconds(3_590).await;
    assert_eq!(github.take_asked(), asked(&[]));
    assert_eq!(ledger.state("acme/web", 1), PullRequestState::Open);
    seconds(20).await;
    assert_eq!(github.take_asked()[..1], asked(&[(200, LIST)]), "the longest wait goes first");
    assert_eq!(ledger.state("acme/web", 1), PullRequestState::Merged);
}

#[tokio::test(start_paused = true)]
async fn a_renamed_repository_is_followed_and_keeps_its_address_here() {
    let (github, ledger) = begin().await;
    github.set("/repositories/7", 1, "open", 1);
    github.world().renamed.insert("/repos/acme/web".to_owned(), format!("http://{AUTHORITY}/repositories/7"));
    ledger.name("acme/web", [1]).await;
    first_look(&github, &ledger).await;
    github.set("/repositories/7", 1, "merged", 0);
    seconds(60).await;
    let there = LIST.replace("/repos/acme/web", "/repositories/7");
    let there = there.as_str();
    assert_eq!(github.take_asked(), asked(&[(301, LIST), (200, there), (200, there)]));
    assert_eq!(ledger.state("acme/web", 1), PullRequestState::Merged);
}

#[tokio::test(start_paused = true)]
async fn an_inaccessible_repository_is_polled_once_an_hour() {
    let (github, ledger) = begin().await;
    ledger.name("acme/web", [1]).await;
    ledger.name("acme/api", [1]).await;
    // Another host is as good as nowhere: nothing connects to it.
    github.world().renamed.insert("/repos/acme/api".to_owned(), "http://127.0.0.2:9000/repositories/7".to_owned());
    first_look(&github, &ledger).await;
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
    let (github, ledger) = begin().await;
    github.set("/repos/acme/web", 1, "merged", 0);
    github.world().failing = Some(StatusCode::BAD_GATEWAY);
    ledger.name("acme/web", [1]).await;
    first_look(&github, &ledger).await;
    seconds(160).await;
    assert_eq!(times(&github), [0, 5, 15, 35, 75, 155]);
    github.world().failing = None;
    seconds(160).await;
    assert_eq!(ledger.state("acme/web", 1), PullRequestState::Merged);
}

#[tokio::test(start_paused = true)]
async fn pauses_grow_while_requests_come_too_fast() {
    let (github, ledger) = begin().await;
    github.set("/repos/acme/web", 1, "merged", 0);
    github.world().failing = Some(StatusCode::TOO_MANY_REQUESTS);
    ledger.name("acme/web", [1]).await;
    first_look(&github, &ledger).await;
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
    let (github, ledger) = begin().await;
    github.world().failing = Some(StatusCode::GONE);
    ledger.name("acme/web", [1]).await;
    first_look(&github, &ledger).await;
    seconds(3_610).await;
    assert_eq!(times(&github), [0, 3_600]);
}

#[tokio::test(start_paused = true)]
async fn further_pages_are_read_though_github_names_a_host_behind_a_proxy() {
    let (github, ledger) = begin().await;
    github.world().names_itself = Some("https://github.internal/api/v3".to_owned());
    (1..=150).for_each(|number| github.set("/repos/acme/web", number, "open", 2));
    ledger.name("acme/web", 1..=150).await;
    first_look(&github, &ledger).await;
    (1..=150).for_each(|number| github.set("/repos/acme/web", number, "merged", 0));
    seconds(60).await;
    assert_eq!(ledger.reports(), 150);
}

#[tokio::test(start_paused = true)]
async fn polling_records_the_update_time_even_if_the_state_is_unchanged() {
    let (github, ledger) = begin().await;
    github.set("/repos/acme/web", 1, "open", 1);
    ledger.name("acme/web", [1]).await;
    first_look(&github, &ledger).await;
    let url = url("acme/web", 1);
    let seen = || ledger.pull_request(&url).unwrap().updated_at.unwrap();
    let first = seen();
    github.set("/repos/acme/web", 1, "open", 0);
    seconds(60).await;
    assert!(seen() > first, "a closing between the two, which comes late, is known to be older");
    assert_eq!(ledger.reports(), 0);
}

#[tokio::test(start_paused = true)]
async fn a_new_repository_with_a_reused_name_does_not_update_old_pull_requests() {
    let (github, ledger) = begin().await;
    github.set("/repos/acme/web", 1, "merged", 0);
    github.set("/repos/acme/web", 2, "merged", 0);
    ledger.name("acme/web", [1, 2]).await;
    let former = RepositoryId::new(github.repository_id("/repos/acme/web") + 1);
    let report =
        Report { url: url("acme/web", 1), state: PullRequestState::Open, updated_at: None, repository: Some(former) };
    ledger.submit(Command::RecordPullRequest(report)).await;
    first_look(&github, &ledger).await;
    assert_eq!(ledger.state("acme/web", 1), PullRequestState::Open);
    assert_eq!(ledger.state("acme/web", 2), PullRequestState::Merged);
}

#[tokio::test(start_paused = true)]
async fn a_refused_token_is_tried_every_ten_minutes() {
    let (github, ledger) = begin().await;
    github.world().failing = Some(StatusCode::UNAUTHORIZED);
    ledger.name("acme/api", [1]).await;
    ledger.name("acme/web", [1]).await;
    first_look(&github, &ledger).await;
    seconds(1_200).await;
    assert_eq!(times(&github), [0, 600, 1_200], "one request each time, whatever there is to ask for");
}

#[tokio::test(start_paused = true)]
async fn polling_resumes_after_a_github_outage() {
    let (github, ledger) = begin().await;
    github.set("/repos/acme/web", 1, "merged", 0);
    github.world().is_down = true;
    ledger.name("acme/web", [1]).await;
    start(&github, &ledger, &[]);
    seconds(30).await;
    github.world().is_down = false;
    seconds(10).await;
    assert_eq!(ledger.state("acme/web", 1), PullRequestState::Merged);
}

#[tokio::test(start_paused = true)]
async fn only_the_leader_polls_and_a_failed_report_is_retried() {
    let github = Github::at(AUTHORITY);
    let ledger = Ledger::without_leader(github.clock()).await;
    github.set("/repos/acme/web", 1, "open", 1);
    start(&github, &ledger, &["acme/web"]);
    seconds(300).await;
    assert_eq!(github.take_asked(), asked(&[]));
    ledger.consensus.form().await.unwrap();
    ledger.name("acme/web", [1]).await;
    ledger.set_version(0);
    github.set("/repos/acme/web", 1, "merged", 0);
    seconds(300).await;
    assert_eq!(ledger.state("acme/web", 1), PullRequestState::Open);
    ledger.set_version(NEWEST);
    seconds(10).await;
    assert_eq!(ledger.state("acme/web", 1), PullRequestState::Merged);
}

#[tokio::test(start_paused = true)]
async fn a_failed_poll_shows_in_the_status_until_a_poll_succeeds() {
    let failures = [
        (StatusCode::BAD_GATEWAY, "cannot poll the pull requests of acme/web: the answer has status 502"),
        (StatusCode::NOT_FOUND, "cannot poll the pull requests of acme/web: it does not exist"),
        (StatusCode::UNAUTHORIZED, "the forge refuses the token"),
        (StatusCode::TOO_MANY_REQUESTS, "the rate limit of the token is used up"),
    ];
    for &(status, error) in small_or_full(&failures[..1], &failures[..]) {
        let (github, ledger) = begin().await;
        github.set("/repos/acme/web", 1, "open", 1);
        github.world().failing = Some(status);
        let sources = first_look_with_queues(&github, &ledger, &["acme/web"]).await;
        let shown = || sources.status(Some(&ledger.consensus)).remove(0);
        seconds(100).await;
        assert_eq!((shown().name.as_str(), shown().delivered_at), ("github_repositories", None));
        assert!(shown().error.unwrap().starts_with(error), "{:?}", shown());
        github.world().failing = None;
        for _minute in 0..60 {
            seconds(60).await;
            if shown().error.is_none() {
                break;
            }
        }
        assert!(shown().error.is_none() && shown().delivered_at.is_some(), "{:?}", shown());
    }
}

#[tokio::test(start_paused = true)]
async fn a_repository_that_never_answers_does_not_slow_down_the_others() {
    let (github, ledger) = begin().await;
    github.set("/repos/acme/web", 1, "open", 1);
    github.world().silent = Some("/acme/api/");
    start(&github, &ledger, &["acme/api", "acme/web"]);
    seconds(3_600).await;
    github.take_asked();
    seconds(3_600).await;
    let polls = github.take_asked().iter().filter(|(_, path)| path.contains("/acme/web/")).count();
    assert!(polls >= 20, "{polls} polls in an hour");
}

#[tokio::test(start_paused = true)]
async fn a_typo_in_the_repository_of_a_directive_does_not_fail_the_source() {
    let (github, ledger) = begin().await;
    ledger.name("acme/wbe", [1]).await;
    let sources = first_look(&github, &ledger).await;
    assert_eq!(github.take_asked()[0].0, 404);
    assert_eq!(sources.status(Some(&ledger.consensus))[0].error, None);
}

/// GitHub takes 5,000 requests an hour with a token.
#[tokio::test(start_paused = true)]
async fn ten_thousand_open_pull_requests_are_within_the_limit() {
    let (github, ledger) = begin().await;
    let (count, minutes) = small_or_long((2, 9), (40, 59));
    let repositories: Vec<String> = (0..count).map(|number| format!("acme/repository-{number}")).collect();
    for repository in &repositories {
        let path = format!("/repos/{repository}");
        (1..=50).for_each(|number| github.set(&path, number, "open", 60));
        (51..=350).for_each(|number| github.set(&path, number, "merged", 40));
        (351..=550).for_each(|number| github.set(&path, number, "open", number % 29));
        ledger.name(repository, (1..=50).chain(351..=550)).await;
    }
    first_look(&github, &ledger).await;
    for minute in 1..=minutes {
        let repository = &repositories[minute % repositories.len()];
        github.set(&format!("/repos/{repository}"), minute as u64 % 50 + 1, "merged", 0);
        seconds(60).await;
    }
    let asked = github.take_asked();
    let counted = asked.iter().filter(|(status, _)| *status != 304).count();
    // Of each repository three pages and fifty old ones, then a page for each change.
    assert_eq!((asked.len() - counted, counted), (minutes * count - minutes, count * 53 + minutes));
    let open = Recorder::new(&ledger.consensus, &ledger.tenant, Forge::Github).open_pull_requests("").await.unwrap();
    assert_eq!(open.len(), count * 250 - minutes);
}

#[tokio::test]
async fn polling_works_over_a_real_tcp_socket() {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let authority = listener.local_addr().unwrap().to_string();
    let github = Github::at(&authority);
    let ledger = Ledger::leading(github.clock()).await;
    github.set("/repos/acme/web", 1, "merged", 0);
    let url = PullRequestUrl::parse(&format!("http://{authority}/acme/web/pull/1")).unwrap();
    ledger.name_url(url.clone()).await;
    start_at(&github, &authority, &(Arc::new(Tcp) as _), &ledger, &[]);
    let (stream, _) = listener.accept().await.unwrap();
    github.serve(stream);
    let reported = async {
        while ledger.pull_request(&url).unwrap().state == PullRequestState::Open {
            sleep(Duration::from_millis(1)).await;
        }
    };
    timeout(Duration::from_secs(60), reported).await.expect("it takes some milliseconds");
}
