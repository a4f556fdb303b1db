//! `Ping` and `Ingest`, and the access to all calls.

use super::*;

#[tokio::test(start_paused = true)]
async fn ping_answers_without_a_token() {
    let fixture = Fixture::start().await;
    for (message, expected) in [("", "pong!"), ("x", "echo: x")] {
        let pong = outcome(fixture.client("").await.ping(PingRequest { message: message.to_owned() }).await).unwrap();
        assert_eq!((pong.message.as_str(), pong.service_name.as_str()), (expected, "stovepipe"));
        assert_eq!((pong.timestamp, pong.hostname), (START_S.cast_signed(), fixture.node.node_id().to_string()));
    }
}

#[tokio::test(start_paused = true)]
async fn a_head_has_one_request_also_when_callers_race() {
    let fixture = Fixture::start().await;
    for number in 1..=2 {
        fixture.repository.commit(MAIN, FAILS);
        let ingest = || fixture.ingest("writer", ordinary(QUEUE));
        assert_eq!(tokio::join!(ingest(), ingest()), (Ok(id(number)), Ok(id(number))));
        fixture.reaches(number, "failed").await;
        assert_eq!(ingest().await, Ok(id(number)));
    }
}

#[tokio::test(start_paused = true)]
async fn a_mistake_of_the_caller_is_invalid_and_an_outage_is_not() {
    let fixture = Fixture::start().await;
    assert_eq!(fixture.ingest("all", ordinary(QUEUE)).await, Err(Code::InvalidArgument), "there is no branch");
    fixture.repository.commit(MAIN, "A");
    fixture.repository.set_reachable(false);
    for queue in ["", "unknown", "theirs", "a\nb"] {
        assert_eq!(fixture.ingest("all", ordinary(queue)).await, Err(Code::InvalidArgument), "{queue:?}");
    }
    for (enablement, code) in [(0, Code::Unavailable), (2, Code::Unimplemented), (7, Code::InvalidArgument)] {
        assert_eq!(fixture.ingest("all", IngestRequest { enablement, ..ordinary(QUEUE) }).await, Err(code));
    }
    fixture.repository.set_reachable(true);
    assert_eq!(fixture.ingest("all", ordinary(QUEUE)).await, Ok(id(1)));
}

#[tokio::test(start_paused = true)]
async fn a_full_build_can_be_forced_unless_the_head_is_building() {
    let fixture = Fixture::start().await;
    let green = fixture.push("A").await;
    fixture.push(FAILS).await;
    assert_eq!(fixture.reaches(2, "failed").await.base_uri, green.as_str());
    assert_eq!(fixture.ingest("all", forced()).await, Ok(id(3)));
    assert_eq!(fixture.reaches(3, "failed").await.base_uri, "");
    fixture.push(HANGS).await;
    assert_eq!(fixture.ingest("all", forced()).await, Err(Code::InvalidArgument));

    fixture.push("waits").await;
    let waiting = fixture.reaches(5, "accepted").await;
    assert_eq!(fixture.ingest("all", forced()).await, Ok(id(5)));
    fixture.push("does not supersede it").await;
    assert_eq!(fixture.reaches(5, "accepted").await, waiting);
}

#[tokio::test(start_paused = true)]
async fn only_an_open_queue_is_ingested_without_a_token() {
    let fixture = Fixture::start().await;
    fixture.repository.commit(MAIN, "A");
    for (token, queue, code) in [
        ("", QUEUE, Code::Unauthenticated),
        ("", "unknown", Code::Unauthenticated),
        ("wrong", "open", Code::Unauthenticated),
        ("reader", QUEUE, Code::PermissionDenied),
        ("other", "open", Code::InvalidArgument),
    ] {
        assert_eq!(fixture.ingest(token, ordinary(queue)).await, Err(code), "{token} at {queue}");
    }
    assert_eq!(fixture.ingest("", ordinary("open")).await.unwrap(), "request/open/1");

    fixture.repository.set_reachable(false);
    for (token, shows_cause) in [("", false), ("all", true)] {
        let status = fixture.client(token).await.ingest(ordinary("open")).await.unwrap_err();
        assert_eq!((status.code(), status.message().contains("unreachable")), (Code::Unavailable, shows_cause));
    }
}

#[tokio::test(start_paused = true)]
async fn every_read_needs_the_scope_and_the_tenant() {
    let (fixture, queue) = (Fixture::start().await, || "open".to_owned());
    let commit = fixture.repository.commit(MAIN, "A").to_string();
    fixture.ingest("", ordinary("open")).await.unwrap();
    for (token, code) in [
        ("reader", None),
        ("", Some(Code::Unauthenticated)),
        ("writer", Some(Code::PermissionDenied)),
        ("other", Some(Code::InvalidArgument)),
    ] {
        let mut client = fixture.client(token).await;
        let by_uri = GetRequestHistoryByUriRequest { queue: queue(), uri: commit.clone() };
        let nearest = NearestGreenCommitThatIncludesRequest {
            queue: queue(),
            desired_commit_uri: commit.clone(),
            project: String::new(),
        };
        let codes = [
            fixture.history(token, "open", "1").await.err(),
            outcome(client.get_request_history_by_uri(by_uri).await).err(),
            outcome(client.list(ListRequest { queue: queue(), ..ListRequest::default() }).await).err(),
            outcome(client.nearest_green_commit_that_includes(nearest).await).err(),
        ];
        assert_eq!(codes, [code; 4], "{token:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn calls_share_rate_limits_and_anonymous_reads_with_http() {
    let fixture = Fixture::start_with(&[("rate_per_second", "1"), ("rate_burst", "2"), ("anon_read", "acme")]).await;
    sleep(Duration::from_secs(5)).await;
    fixture.push("A").await;
    fixture.http("GET /validation/queues", "").await;
    assert_eq!(fixture.ingest("all", ordinary(QUEUE)).await, Err(Code::ResourceExhausted));
    assert_eq!(fixture.history("all", QUEUE, "1").await, Err(Code::ResourceExhausted));

    fixture.history("", QUEUE, "1").await.unwrap();
    fixture.ingest("", ordinary("open")).await.unwrap();
    assert_eq!(fixture.ingest("", ordinary("open")).await, Err(Code::ResourceExhausted));
}
