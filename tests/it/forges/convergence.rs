//! Any order, repetition and loss of deliveries, followed by a poll, gives the state of polling alone.
//!
//! Each case is a repository of its own at one real node, so the law covers the adapters, the routes and the ledger together.

use plimsoll_tests::cluster::until;
use proptest::collection::vec;
use proptest::prelude::{Strategy, any};
use proptest::strategy::ValueTree as _;
use proptest::test_runner::TestRunner;
use serde_json::json;

use super::server::Fact;
use super::team::Team;
use super::{github, gitlab};

const CASES: usize = 10;
const FACTS: usize = 16;

#[derive(Debug, Clone, Copy)]
enum Kind {
    Merge,
    Check,
    Deployment,
}

fn draw<Value>(strategy: &impl Strategy<Value = Value>) -> Value {
    strategy.new_tree(&mut TestRunner::default()).unwrap().current()
}

/// `fact` gets a kind, a second, a commit, and `success` or `failure`.
fn converges(mut team: Team, fact: fn(Kind, u64, &str, &str) -> Fact) {
    let kinds =
        proptest::sample::select(&[Kind::Merge, Kind::Check, Kind::Check, Kind::Deployment, Kind::Deployment][..]);
    let outcomes = any::<bool>().prop_map(|has_passed| if has_passed { "success" } else { "failure" });
    let story = draw(&vec((kinds, 0..team.commits.len(), outcomes), FACTS));
    let facts: Vec<Fact> = (1..)
        .zip(&story)
        .map(|(second, (kind, commit, outcome))| fact(*kind, second, &team.commits[*commit], outcome))
        .collect();
    let cases: Vec<_> = (0..CASES).map(|case| (format!("case{case}"), draw(&vec(0..FACTS, 0..2 * FACTS)))).collect();
    team.server.add(&facts);
    // Polls fail until all deliveries are made.
    team.server
        .state()
        .faults
        .insert("/", (429, "retry-after: 1\r\nratelimit-remaining: 0\r\nratelimit-reset: 0\r\n".into()));
    let tables: String = cases.iter().map(|(name, _)| team.tables(name, 1)).collect();
    team.serve(1, &(tables + &team.tables("polled", 1)));
    for (name, deliveries) in &cases {
        deliveries.iter().for_each(|index| team.deliver(name, &facts[*index]));
    }
    team.server.state().faults.clear();
    // Repositories take turns, so the second wait covers a whole poll of each.
    (0..2).for_each(|_| team.until_polled("polled"));

    let state = |name: &str| {
        let history = team.get(&format!("/environments/acme%2F{name}%2Fproduction/history"));
        let times: Vec<_> =
            history["items"].as_array().into_iter().flatten().map(|item| item["deployed_at"].clone()).collect();
        (team.knowledge(name), times)
    };
    until("polling has found something", || !state("polled").0.is_empty());
    for (name, deliveries) in &cases {
        until(&format!("deliveries {deliveries:?} of {story:?} converge"), || state(name) == state("polled"));
    }
}

#[test]
fn deliveries_of_github_and_a_poll_give_the_state_of_polling_alone() {
    converges(Team::at("github", &["ci.yml"]), |kind, second, commit, outcome| match kind {
        Kind::Merge => github::merge(second, commit),
        Kind::Check => github::workflow(second, commit, outcome, &json!({})),
        Kind::Deployment => github::deployment(second, commit, "success", &json!({})),
    });
}

#[test]
fn deliveries_of_gitlab_and_a_poll_give_the_state_of_polling_alone() {
    converges(Team::at("gitlab", &["pipeline"]), |kind, second, commit, outcome| match kind {
        Kind::Merge => gitlab::merge_request(second, &json!({"merge_commit_sha": commit})),
        Kind::Check => gitlab::pipeline(second, commit, &outcome.replace("failure", "failed"), &json!({})),
        Kind::Deployment => gitlab::deployment(second, commit, "success", "production"),
    });
}
