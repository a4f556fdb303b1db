//! The calls of post-merge validation.

use std::time::Duration;

use plimsoll_ledger_wire::http::v1::{Assignment, PostIngest, RenewLease, TakeAttempt};
use plimsoll_wire::problem::Kind;
use serde_json::json;
use tokio::time::Instant;
use uuid::Uuid;

use super::node::{Node, Reply};
use super::world::World;
use crate::{Consistency, PageQuery, draw_lease_secret};

fn assignment() -> Assignment {
    let assignment = json!({
        "queue": "web/main", "request": 7, "attempt": 2, "git": "/git/web", "branch": "main", "head": "a".repeat(40), "base": null,
        "metadata": {}, "lease_s": 1, "deadline_s": 60,
    });
    serde_json::from_value(assignment).unwrap()
}

#[tokio::test(start_paused = true)]
async fn a_renewal_leaves_a_hanging_node_within_half_the_lease() {
    let world = World::at_a(|builder| builder).await;
    world.a.expect([Reply::Silence]);
    world.b.expect([Reply::empty(204)]);
    let began = Instant::now();
    world.client.renew_lease(&assignment(), &RenewLease::default()).await.unwrap();
    assert!(began.elapsed() < Duration::from_millis(500), "{:?}", began.elapsed());
    assert_eq!(world.finished()[1][0].path, "/validation/queues/web%2Fmain/requests/7/attempts/2/renew");
}

#[tokio::test(start_paused = true)]
async fn a_renewal_does_not_back_off() {
    let node = Node::new([Reply::retry_after(Kind::NoMajority, 5)]);
    let error = node.client().renew_lease(&assignment(), &RenewLease::default()).await.unwrap_err();
    assert_eq!((error.kind(), error.attempts()), (Some(Kind::NoMajority), 1));
}

#[tokio::test(start_paused = true)]
async fn a_take_whose_answer_is_lost_is_repeated_elsewhere_with_the_same_secret() {
    let world = World::at_a(|builder| builder).await;
    world.a.expect([Reply::Drop]);
    world.b.expect([Reply::json(200, &json!(assignment())), Reply::empty(204)]);
    let take = TakeAttempt { lease: draw_lease_secret(), worker: "w".to_owned() };
    for expected in [Some(assignment()), None] {
        assert_eq!(world.client.take_attempt("web/main", &take, Duration::from_secs(20)).await.unwrap(), expected);
    }
    let [at_a, at_b, _] = world.finished();
    assert_eq!((&at_a[0].body, at_b[0].header("prefer")), (&at_b[0].body, Some("wait=20")));
    assert_eq!(Uuid::parse_str(&take.lease).unwrap().get_version_num(), 7);
}

#[tokio::test(start_paused = true)]
async fn an_ingest_waits_for_git_and_keeps_its_idempotency_key_for_retries_only() {
    let ingested = || Reply::json(200, &json!({"id": "request/web/1", "number": 1, "commit": "a"}));
    let node = Node::new([Reply::Silence, ingested(), ingested()]);
    for _ in 0..2 {
        let client = node.client_of(|builder| builder.timeout(Duration::from_secs(1)));
        client.ingest_head("web", &PostIngest::default()).await.unwrap();
    }
    let seen = node.finished();
    assert!(seen[1].at - seen[0].at > Duration::from_secs(8));
    let [first, retry, other] =
        [0, 1, 2].map(|at| Uuid::parse_str(seen[at].header("idempotency-key").unwrap()).unwrap());
    assert_eq!((first, first.get_version_num()), (retry, 7));
    assert_ne!(first, other, "clients with the same seed draw different keys");
}

#[tokio::test(start_paused = true)]
async fn queues_and_commits_are_encoded_in_paths() {
    let page = Reply::json(200, &json!({"items": [], "next": null}));
    let node = Node::new([page, Reply::problem(Kind::NotFound), Reply::json(200, &json!({"green": null}))]);
    let (client, query) = (node.client(), PageQuery { limit: Some(2), page: None });
    client.validation_commits("web/green", &query, Consistency::Local).await.unwrap();
    client.validation_commit("web/green", "web/abc", Consistency::Local).await.unwrap_err();
    assert_eq!(client.nearest_green("web/green", "web/abc", Consistency::Local).await.unwrap(), None);
    let paths: Vec<_> = node.finished().into_iter().map(|request| request.path).collect();
    let routes = ["commits?limit=2", "commits/web%2Fabc", "green?contains=web%2Fabc"];
    assert_eq!(paths, routes.map(|route| format!("/validation/queues/web%2Fgreen/{route}")));
}

#[tokio::test(start_paused = true)]
async fn a_project_is_added_to_the_query_and_its_warning_is_returned() {
    let page = Reply::json(200, &json!({"items": [], "next": null}));
    let node = Node::new([page, Reply::json(200, &json!({"green": null, "warning": "check its name"}))]);
    let (client, query) = (node.client(), PageQuery { limit: Some(2), page: None });
    client.project_commits("web", "lib/c++", &query, Consistency::Local).await.unwrap();
    let nearest = client.project_nearest_green("web", "lib/c++", "abc", Consistency::Local).await.unwrap();
    assert_eq!(nearest.warning.as_deref(), Some("check its name"));
    let paths: Vec<_> = node.finished().into_iter().map(|request| request.path).collect();
    let routes = ["commits?limit=2", "green?contains=abc"];
    assert_eq!(paths, routes.map(|route| format!("/validation/queues/web/{route}&project=lib%2Fc%2B%2B")));
}
