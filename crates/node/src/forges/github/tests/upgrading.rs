//! Reports to a real ledger, while a member of the cluster speaks an older version and after that.

use plimsoll_domain::ledger::Sequence;
use plimsoll_domain::ledger::directives::{News, PullRequestState, Report};
use plimsoll_domain::ledger::validation::CommitId;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_wire::peer::{HAS_LEDGER, NEWEST};

use super::{begin, first_look, url};
use crate::forge_api::forge::Forge;
use crate::forges::recorder::Recorder;

#[tokio::test(start_paused = true)]
async fn listed_repositories_are_polled_before_all_members_are_upgraded() {
    let (github, ledger) = begin().await;
    ledger.set_version(HAS_LEDGER);
    github.set("/repos/acme/web", 1, "merged", 0);
    ledger.name("acme/web", [1]).await;
    first_look(&github, &ledger).await;
    assert_eq!(ledger.state("acme/web", 1), PullRequestState::Merged);
}

#[tokio::test(start_paused = true)]
async fn reports_use_the_old_commands_until_all_members_are_upgraded() {
    let (_, cluster) = begin().await;
    cluster.set_version(HAS_LEDGER);
    cluster.name("acme/web", [1]).await;
    let (ledger, tenant) = (&cluster.consensus, &cluster.tenant);
    let [named, unnamed] = [1, 2].map(|number| url("acme/web", number));

    let report = async |url: &_, state, news| {
        let updated_at = Some(UnixNanos::new(5));
        let report = Report { url: Clone::clone(url), state, updated_at, repository: None };
        Recorder::new(ledger, tenant, Forge::Github).state(ledger.draw_command_id(), report, news).await.unwrap();
    };
    let known = |url| ledger.ledger().pull_request(tenant, url).unwrap();
    report(&named, PullRequestState::Open, News::Seen).await;
    report(&named, PullRequestState::Closed, News::State).await;
    report(&unnamed, PullRequestState::Merged, News::State).await;
    let seen = known(&named).unwrap();
    assert_eq!((seen.state, seen.since, seen.updated_at), (PullRequestState::Closed, Sequence::new(2), None));
    assert_eq!(known(&unnamed), None);
    let merge = async || {
        Recorder::new(ledger, tenant, Forge::Github)
            .merge(unnamed.clone(), CommitId::parse(&"a".repeat(40)).unwrap())
            .await
            .unwrap();
        ledger.ledger().merge_commit(tenant, &unnamed).unwrap()
    };
    assert_eq!(merge().await, None);

    cluster.set_version(NEWEST);
    report(&unnamed, PullRequestState::Merged, News::State).await;
    assert!(known(&unnamed).is_some() && merge().await.is_some());
}
