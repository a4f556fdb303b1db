//! The metrics of calls, and of the queues that they drive.

use super::*;

/// The queue that workers build, as a label.
const ESCAPED: &str = r#"a\"b\\c"#;

/// The value of a series, without its fraction.
async fn sample(fixture: &Fixture, series: &str) -> Option<u64> {
    let text = fixture.http("GET /metrics", "").await;
    let value = text.lines().find_map(|line| line.strip_prefix(series))?;
    Some(value.trim().split('.').next().unwrap().parse().unwrap())
}

async fn gauge(fixture: &Fixture, queue: &str, name: &str) -> Option<u64> {
    sample(fixture, &format!("plimsoll_validation_{name}{{tenant=\"acme\",queue=\"{queue}\"}}")).await
}

async fn becomes(fixture: &Fixture, queue: &str, name: &str, value: u64) {
    until(name, async || gauge(fixture, queue, name).await == Some(value)).await;
}

#[tokio::test(start_paused = true)]
async fn calls_are_counted_by_code() {
    let fixture = Fixture::start().await;
    fixture.push("A").await;
    fixture.push("B").await;
    fixture.ingest("", ordinary(QUEUE)).await.unwrap_err();
    for (code, count) in [("OK", 2), ("UNAUTHENTICATED", 1), ("NOT_FOUND", 0)] {
        assert_eq!(sample(&fixture, &format!("plimsoll_grpc_calls_total{{code=\"{code}\"}}")).await, Some(count));
    }
}

#[tokio::test(start_paused = true)]
async fn gauges_follow_the_verdicts() {
    let fixture = Fixture::start().await;
    let value = async |name| gauge(&fixture, QUEUE, name).await;
    becomes(&fixture, QUEUE, "head_given_up", 0).await;
    assert_eq!(value("breakage_degree").await, None, "a queue without a verdict is not green");
    fixture.push("A").await;
    becomes(&fixture, QUEUE, "breakage_degree", 0).await;
    sleep(Duration::from_secs(60)).await;
    assert!(matches!(value("commit_to_verdict_seconds").await, Some(3_600..3_610)));
    assert!(matches!(value("last_green_age_seconds").await, Some(3_660..3_670)));

    fixture.push(FAILS).await;
    fixture.push(NEVER_STARTS).await;
    becomes(&fixture, QUEUE, "head_given_up", 1).await;
    assert_eq!((value("breakage_degree").await, value("commits_since_green").await), (Some(1), Some(2)));
    fixture.http("PUT /validation/queues/m%2Fmain", r#"{"paused": true}"#).await;
    assert_eq!(fixture.ingest("all", ordinary(QUEUE)).await, Ok(id(4)));
    sleep(Duration::from_secs(5)).await;
    for (name, expected) in [("paused", 1), ("head_given_up", 1), ("head_waiting_seconds", 0)] {
        assert_eq!(value(name).await, Some(expected), "{name}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_missing_branch_and_a_missing_worker_are_visible() {
    let fixture = Fixture::start().await;
    fixture.push(HANGS).await;
    fixture.push("waits for the slot").await;
    becomes(&fixture, ESCAPED, "branch_unreadable", 1).await;
    fixture.repository.commit("refs/heads/polled", "A");
    becomes(&fixture, ESCAPED, "branch_unreadable", 0).await;
    becomes(&fixture, ESCAPED, "head_waiting_seconds", 5).await;
    assert_eq!(gauge(&fixture, QUEUE, "head_waiting_seconds").await, Some(0));
}

#[tokio::test(start_paused = true)]
async fn a_failing_promotion_is_visible_until_it_succeeds() {
    let fixture = Fixture::start().await;
    fixture.repository.commit(MAIN, "buildrunner-fake=build-slow");
    fixture.ingest("all", ordinary("promoted")).await.unwrap();
    fixture.repository.set_reachable(false);
    becomes(&fixture, "promoted", "promotion_failing", 1).await;
    fixture.repository.set_reachable(true);
    becomes(&fixture, "promoted", "promotion_failing", 0).await;
}
