//! Histories, lists, and the nearest green commit.

use super::history_event::Occurrence;
use super::history_event_data::Payload;
use super::*;

/// The history of a request in one line, with reasons and degrees.
async fn steps(fixture: &Fixture, number: u64) -> String {
    let events = fixture.history("all", QUEUE, &id(number)).await.unwrap().events;
    assert!(events.is_sorted_by(|one, next| one.timestamp_ms <= next.timestamp_ms && one.event_id < next.event_id));
    let steps =
        events.into_iter().map(|event| match (event.occurrence.unwrap(), event.data.and_then(|data| data.payload)) {
            (Occurrence::RequestState(state), _) => format!("{state}({})", event.outcome_reason),
            (Occurrence::Event(name), Some(Payload::ValidationFactRecorded(fact))) => {
                format!("{name}={}", fact.fact_degree)
            }
            (Occurrence::Event(name), _) => name,
        });
    steps.collect::<Vec<_>>().join(" ")
}

#[tokio::test(start_paused = true)]
async fn a_history_has_a_degree_only_after_a_verdict() {
    let fixture = Fixture::start().await;
    for (number, (title, builds, state, end)) in (1..).zip([
        ("A", 1, "succeeded", "(build_succeeded) validation_fact_recorded=0"),
        (FAILS, 2, "failed", "(build_failed) validation_fact_recorded=1"),
        ("buildrunner-fake=build-cancel", 1, "cancelled", "(build_cancelled)"),
        (NEVER_STARTS, 4, "failed", "(processing_failed)"),
    ]) {
        let commit = fixture.push(title).await;
        let early = fixture.history("all", QUEUE, &id(number)).await.unwrap().events;
        assert_eq!(fixture.reaches(number, state).await.change_uri, commit.as_str());
        let builds = "build_triggered build_finished ".repeat(builds);
        assert_eq!(steps(&fixture, number).await, format!("accepted() processing() {builds}{state}{end}"));
        assert!(fixture.history("all", QUEUE, &id(number)).await.unwrap().events.starts_with(&early));
    }
    for title in [HANGS, "superseded", "waits"] {
        fixture.push(title).await;
    }
    until("the build", async || steps(&fixture, 5).await == "accepted() processing() build_triggered").await;
    assert_eq!(steps(&fixture, 6).await, "accepted() superseded(superseded_by_newer_head)");
    assert_eq!(steps(&fixture, 7).await, "accepted()");
}

#[tokio::test(start_paused = true)]
async fn a_request_has_two_ids_that_work_only_in_its_queue() {
    let fixture = Fixture::start().await;
    fixture.push("A").await;
    fixture.ingest("all", ordinary("open")).await.unwrap();
    let by_number = fixture.reaches(1, "succeeded").await;
    assert_eq!(fixture.history("all", QUEUE, &id(1)).await.unwrap().request_summary, Some(by_number));
    for id in ["", "07", "0", "-7", "9223372036854775808", "request/m/main/01", "request/1", "m/main/1"] {
        assert_eq!(fixture.history("all", QUEUE, id).await, Err(Code::InvalidArgument), "{id:?}");
    }
    for (token, id) in [("all", "2"), ("all", "9223372036854775807"), ("all", "request/open/1"), ("other", "1")] {
        assert_eq!(fixture.history(token, QUEUE, id).await, Err(Code::NotFound), "{id}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_commit_has_a_history_for_each_of_its_requests() {
    let fixture = Fixture::start().await;
    let ids = async |uri: String| {
        let call = GetRequestHistoryByUriRequest { queue: QUEUE.to_owned(), uri };
        let histories = outcome(fixture.client("all").await.get_request_history_by_uri(call).await)?.histories;
        Ok(histories.into_iter().map(|history| history.request_id).collect::<Vec<_>>())
    };
    let skipped = fixture.repository.commit(MAIN, "A");
    let commit = fixture.push(FAILS).await;
    for number in 1..=2 {
        fixture.reaches(number, "failed").await;
        fixture.ingest("all", forced()).await.unwrap();
    }
    assert_eq!(ids(format!("git://example.com/m/{commit}")).await, Ok(vec![id(1), id(2), id(3)]));
    assert_eq!(ids(skipped.to_string()).await, Err(Code::NotFound));
    assert_eq!(ids(String::new()).await, Err(Code::InvalidArgument));
}

#[tokio::test(start_paused = true)]
async fn the_nearest_green_commit_is_the_earliest_one_on_the_line() {
    let fixture = Fixture::start().await;
    let nearest = async |commit: &str, project: &str| {
        let [queue, desired_commit_uri, project] = [QUEUE, commit, project].map(str::to_owned);
        let call = NearestGreenCommitThatIncludesRequest { queue, desired_commit_uri, project };
        let green = outcome(fixture.client("all").await.nearest_green_commit_that_includes(call).await)?;
        Ok((green.closest_containing_commit_uri, green.request_id))
    };
    let red = fixture.push(FAILS).await;
    fixture.reaches(1, "failed").await;
    assert_eq!(nearest(red.as_str(), "").await, Ok((String::new(), String::new())));
    let topic = fixture.repository.commit("refs/heads/topic", "X");
    assert_eq!(nearest(topic.as_str(), "").await, Err(Code::NotFound));
    let merge = fixture.repository.merge(MAIN, &topic, "M");
    fixture.ingest("all", ordinary(QUEUE)).await.unwrap();
    fixture.push("later").await;
    fixture.reaches(3, "succeeded").await;
    for commit in [&red, &topic, &merge] {
        assert_eq!(nearest(commit.as_str(), "").await, Ok((merge.to_string(), id(2))));
    }
    assert_eq!(nearest("main", "").await, Err(Code::InvalidArgument));
    assert_eq!(nearest(red.as_str(), "web").await, Ok((String::new(), String::new())), "no results list it");
    assert_eq!(
        nearest(&format!("git://host/m/main/{red}"), "").await,
        Ok((format!("git://host/m/main/{merge}"), id(2)))
    );
}

async fn with_requests(count: usize) -> Fixture {
    let fixture = Fixture::start().await;
    for _ in 0..count {
        fixture.push(HANGS).await;
    }
    fixture
}

fn page_of(page_size: i32) -> ListRequest {
    ListRequest { queue: QUEUE.to_owned(), page_size, ..ListRequest::default() }
}

async fn list(fixture: &Fixture, call: ListRequest) -> Result<ListResponse, Code> {
    outcome(fixture.client("all").await.list(call).await)
}

#[tokio::test(start_paused = true)]
async fn later_pages_have_no_newer_requests_but_current_states() {
    let fixture = Fixture::start().await;
    assert_eq!(list(&fixture, page_of(0)).await, Ok(ListResponse::default()));
    fixture.push("buildrunner-fake=build-slow").await;
    for _ in 0..50 {
        fixture.push(HANGS).await;
    }
    let first = list(&fixture, page_of(0)).await.unwrap();
    assert!(first.requests.into_iter().map(|request| request.request_id).eq((2..=51).rev().map(id)));
    fixture.push("newer").await;
    let oldest = fixture.reaches(1, "succeeded").await;
    let next = ListRequest { page_token: first.next_page_token, accepted_at_or_after_ms: Some(0), ..page_of(200) };
    assert_eq!(list(&fixture, next).await, Ok(ListResponse { requests: vec![oldest], next_page_token: String::new() }));
}

#[tokio::test(start_paused = true)]
async fn a_window_includes_its_start_and_excludes_its_end() {
    let fixture = with_requests(5).await;
    let all = list(&fixture, page_of(0)).await.unwrap().requests;
    let times = || all.iter().flat_map(|request| [request.accepted_at_ms, request.accepted_at_ms + 1]).chain([0]);
    for window in times().flat_map(|start| times().map(move |end| start..end)).filter(|window| !window.is_empty()) {
        let expected: Vec<_> = all.iter().filter(|request| window.contains(&request.accepted_at_ms)).cloned().collect();
        let mut call = ListRequest {
            accepted_at_or_after_ms: Some(window.start),
            accepted_before_ms: Some(window.end),
            ..page_of(2)
        };
        let mut listed = Vec::new();
        for _ in 0..expected.len().div_ceil(2).max(1) {
            let page = list(&fixture, call.clone()).await.unwrap();
            listed.extend(page.requests);
            call.page_token = page.next_page_token;
        }
        assert_eq!((listed, call.page_token.as_str()), (expected, ""), "{window:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_list_checks_its_arguments_and_its_token() {
    let fixture = with_requests(3).await;
    let next = ListRequest { page_token: list(&fixture, page_of(1)).await.unwrap().next_page_token, ..page_of(1) };
    for call in [
        page_of(-1),
        page_of(201),
        ListRequest { accepted_before_ms: Some(0), ..page_of(1) },
        ListRequest { accepted_at_or_after_ms: Some(7), accepted_before_ms: Some(7), ..page_of(1) },
        ListRequest { page_token: "x".to_owned(), ..page_of(1) },
        ListRequest { page_token: format!("1{}", next.page_token), ..page_of(1) },
        ListRequest { queue: "open".to_owned(), ..next.clone() },
        ListRequest { accepted_at_or_after_ms: Some(7), ..next.clone() },
        ListRequest { accepted_before_ms: Some(7), ..next.clone() },
    ] {
        assert_eq!(list(&fixture, call.clone()).await, Err(Code::InvalidArgument), "{call:?}");
    }
    assert_eq!(outcome(fixture.client("other").await.list(next.clone()).await), Err(Code::InvalidArgument));
    let lagging = with_requests(1).await;
    assert_eq!(list(&lagging, next).await, Err(Code::Unavailable));
}

#[tokio::test(start_paused = true)]
async fn the_scopes_of_projections_open_no_call() {
    let fixture = Fixture::start().await;
    fixture.push("first").await;
    assert_eq!(fixture.ingest("page", ordinary(QUEUE)).await, Err(Code::PermissionDenied));
    assert_eq!(fixture.history("page", QUEUE, &id(1)).await, Err(Code::PermissionDenied));
}
