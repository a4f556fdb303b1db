//! The calls about projects and enablement.

use serde_json::json;

use super::*;

/// Request 1 of the queue `reported`, in which `c` of four projects is half broken.
async fn with_results() -> (Fixture, CommitId) {
    let fixture = Fixture::start().await;
    let commit = fixture.push("A").await;
    let projects =
        ["d", "c", "b", "a"].map(|name| json!({"name": name, "degree": if name == "c" { 0.5 } else { 0.0 }}));
    let results = json!({"text": json!({"projects": projects}).to_string()});
    let report = json!({"commit": commit.as_str(), "colour": "red", "results": results});
    fixture.http("POST /validation/queues/reported/requests", &report.to_string()).await;
    (fixture, commit)
}

#[tokio::test(start_paused = true)]
async fn projects_come_by_name_or_in_the_order_asked_and_a_page_token_belongs_to_its_selection() {
    let (fixture, _) = with_results().await;
    let page = async |projects: &str, page_token: &str| {
        let [queue, request_id, page_token] = ["reported", "1", page_token].map(str::to_owned);
        let has_unknown = projects.contains('x');
        let projects = projects.chars().map(String::from).collect();
        let call = GetProjectStatusByIdRequest { queue, request_id, projects, page_size: 2, page_token };
        let reply = fixture.client("reader").await.get_project_status_by_id(call).await;
        assert!(reply.iter().all(|reply| reply.metadata().contains_key("plimsoll-warning") == has_unknown));
        let page = outcome(reply)?;
        assert_eq!(page.request_id, "1");
        Ok((page.projects.into_iter().map(|one| one.project).collect::<String>(), page.next_page_token))
    };
    for (asked, first, second) in [("", "ab", "cd"), ("dxdac", "da", "c")] {
        let (names, token) = page(asked, "").await.unwrap();
        assert_eq!(names, first);
        assert_eq!(page(asked, &token).await, Ok((second.to_owned(), String::new())));
        assert_eq!(page("ab", &token).await, Err(Code::InvalidArgument));
    }
}

#[tokio::test(start_paused = true)]
async fn the_status_of_a_commit_has_its_degrees_and_the_uri_that_was_asked() {
    let (fixture, commit) = with_results().await;
    let change_uri = format!("git://host/m/main/{commit}");
    let call = GetProjectStatusByUriRequest { queue: "reported".to_owned(), change_uri, ..Default::default() };
    let status = outcome(fixture.client("reader").await.get_project_status_by_uri(call.clone()).await).unwrap();
    assert_eq!((&status.change_uri, status.repository_breakage_degree), (&call.change_uri, Some(0.25)));
    assert!(status.project_results_complete);
    assert!(status.projects.iter().map(|one| one.breakage_degree).eq([0.0, 0.0, 0.5, 0.0].map(Some)));
    assert_eq!(
        outcome(fixture.client("writer").await.get_project_status_by_uri(call).await),
        Err(Code::PermissionDenied)
    );

    let summary = fixture.history("all", "reported", "1").await.unwrap().request_summary.unwrap();
    assert_eq!((summary.project_count, summary.broken_project_count), (4, 1));
}

#[tokio::test(start_paused = true)]
async fn a_queue_is_enabled_for_the_commits_of_its_branch_also_while_it_is_paused() {
    let fixture = Fixture::start().await;
    let commit = fixture.push("A").await.to_string();
    fixture.http("PUT /validation/queues/m/main", r#"{"paused": true}"#).await;
    let call = IngestRequest { enablement: QueueEnablement::Enabled.into(), ..ordinary(QUEUE) };
    let enablement = outcome(fixture.client("all").await.ingest(call).await).unwrap().enablement.unwrap();
    assert_eq!((enablement.state(), &enablement.effective_from_commit_uri), (QueueEnablement::Enabled, &commit));
    assert!(fixture.http("GET /validation/queues/m/main", "").await.contains(r#""paused":true"#));

    let known = Ok(Some(enablement));
    for (change_uri, expected) in [(String::new(), &known), (commit, &known), ("0".repeat(40), &Err(Code::NotFound))] {
        let call = GetQueueStatusRequest { queue: QUEUE.to_owned(), change_uri };
        let status = outcome(fixture.client("reader").await.get_queue_status(call).await);
        assert_eq!(status.map(|status| status.enablement), *expected);
    }
}

#[tokio::test(start_paused = true)]
async fn late_results_add_an_event_to_the_history_and_change_none() {
    let fixture = Fixture::start().await;
    fixture.repository.commit(MAIN, "A");
    fixture.ingest("all", ordinary("worked")).await.unwrap();
    let post = async |route: &str, body: serde_json::Value| {
        sleep(Duration::from_secs(1)).await;
        fixture.http(&format!("POST /validation/queues/worked/{route}"), &body.to_string()).await;
    };
    let lease = |attempt| format!("the lease of attempt {attempt}");
    for attempt in [1, 2] {
        post("take", json!({"lease": lease(attempt), "worker": "w"})).await;
        post(&format!("requests/1/attempts/{attempt}/finish"), json!({"lease": lease(attempt), "outcome": "failed"}))
            .await;
    }
    let events = async || fixture.history("all", "worked", "1").await.unwrap().events;
    let before = events().await;

    let text = r#"{"projects": [{"name": "a", "degree": 0}, {"name": "b", "degree": 1}]}"#;
    post("requests/1/attempts/2/results", json!({"lease": lease(2), "results": {"text": text}})).await;
    let mut after = events().await;
    let added = after.pop().unwrap().occurrence;
    assert_eq!(added, Some(history_event::Occurrence::Event("project_facts_recorded".to_owned())));
    assert_eq!(after, before);
}

#[tokio::test(start_paused = true)]
async fn a_warning_doubts_the_name_of_a_project_only_if_the_queue_has_others() {
    let (fixture, _) = with_results().await;
    for (queue, advice) in [("reported", "check its name"), (QUEUE, "the queue has no projects yet")] {
        let response = fixture.http(&format!("GET /validation/queues/{queue}?project=x"), "").await;
        assert!(response.contains(advice), "{response}");
    }
}

#[tokio::test(start_paused = true)]
async fn lists_show_results_also_if_the_only_file_cannot_be_read() {
    let (fixture, _) = with_results().await;
    let call = ListRequest { queue: "reported".to_owned(), ..Default::default() };
    assert_eq!(outcome(fixture.client("reader").await.list(call).await).unwrap().requests[0].project_count, 4);
    assert!(fixture.http("GET /validation/queues/reported/commits", "").await.contains(r#""degree":0.25"#));

    let fixture = Fixture::start().await;
    let report = json!({"commit": fixture.push("A").await.as_str(), "colour": "red", "results": {"text": "{"}});
    fixture.http("POST /validation/queues/reported/requests", &report.to_string()).await;
    assert!(fixture.http("GET /validation/queues/reported/requests", "").await.contains("cut off"));
}
