//! Builds at GitHub Actions, from the ingest to the verdict.

use std::fs;
use std::io::Write as _;
use std::sync::Arc;
use std::time::Duration;

use flate2::Compression;
use flate2::write::DeflateEncoder;
use plimsoll_ledger_domain::validation::AttemptOutcome::{
    self, Cancelled, Failed, Lost, NotStarted, Succeeded, TimedOut,
};
use plimsoll_ledger_domain::validation::{Attempt, Request, RequestState};
use plimsoll_server::http::remote_server::Dialer;
use plimsoll_test_size::small_or_full;
use rawzip::{CompressionMethod, ZipArchiveWriter};
use serde_json::{Value, json};
use tempfile::NamedTempFile;
use tokio::time::sleep;

use super::fake_github::{API, Fault, GREEN, Github, Script, html_url};
use super::node::{Node, SECOND, clock, until};
use crate::fake_server::{Reply, Server, error};
use crate::forge_api::account::Sessions;
use crate::forge_api::address::ApiAddress;
use crate::validation::runners::github_actions::{ActionsOptions, GithubActions};
use crate::validation::{Build, RunnerError};

const RED: Script<'_> = &[(0, "in_progress"), (4, "completed:failure")];
const HANGS: Script<'_> = &[(0, "in_progress")];
const LISTED_LATE: Script<'_> = &[(0, "invisible"), (90, "completed:success")];

struct Setup {
    node: Node,
    github: Server<Github>,
    token_file: NamedTempFile,
}

impl Setup {
    async fn new(scripts: &[Script<'_>]) -> Self {
        Self::with_deadline(100 * SECOND, scripts).await
    }

    async fn with_deadline(deadline: Duration, scripts: &[Script<'_>]) -> Self {
        let (clock, token_file) = (clock(), NamedTempFile::new().unwrap());
        let github = Server::new(Github::new(Arc::clone(&clock), scripts));
        fs::write(&token_file, github.state().token).unwrap();
        let options = ActionsOptions {
            repository: "acme/web".to_owned(),
            workflow: "trunk.yml".to_owned(),
            api: ApiAddress::parse(API).unwrap(),
            token_file: token_file.path().to_owned(),
            reference: "main".to_owned(),
            poll: 5 * SECOND,
        };
        let dialer = Dialer::new(github.connector());
        let runner = GithubActions::new(options, Sessions::default(), dialer, Arc::clone(&clock));
        let mut node = Node::start(clock, Some(Arc::new(runner)), deadline).await;
        node.lead(&[]).await;
        Self { node, github, token_file }
    }

    fn fail(&self, calls: impl IntoIterator<Item = usize>, fault: &Fault) {
        self.github.state().faults.extend(calls.into_iter().map(|call| (call, fault.clone())));
    }

    /// Pushes a commit, and waits until GitHub has had a number of calls.
    async fn push_until(&self, calls: usize) -> Request {
        let request = self.node.push("a change").await;
        until(async || self.github.state().calls.len() >= calls).await;
        request
    }

    /// Validates a new commit, and expects these outcomes of its attempts.
    async fn validate(&self, expected: &[AttemptOutcome]) -> Request {
        self.expect(&self.node.push("a change").await, expected).await
    }

    async fn expect(&self, request: &Request, expected: &[AttemptOutcome]) -> Request {
        let request = self.ended(request).await;
        assert_eq!(outcomes(&request), expected, "{request:#?}");
        request
    }

    /// Waits for the end, and checks that the slot is free, and that no attempt has another build than the one in the ledger.
    async fn ended(&self, request: &Request) -> Request {
        let request = self.node.ended(request).await;
        assert_eq!(self.node.queue.state().await.unwrap().processing, []);
        let runs = self.github.state().runs.clone();
        for attempt in &request.attempts {
            let built = (0..runs.len()).filter(|id| runs[*id].mark == attempt.mark.to_string()).map(html_url);
            let recorded = attempt.run.iter().map(|run| run.url.as_ref().unwrap().to_string());
            assert_eq!(built.collect::<Vec<_>>(), recorded.collect::<Vec<_>>());
        }
        request
    }

    async fn log(&self, request: &Request) -> Result<String, RunnerError> {
        let (queue, attempt) = (&self.node.queue, &request.attempts[0]);
        let build = Build::new(&queue.settings.name, request, attempt);
        queue.runner.as_ref().unwrap().log(&build, attempt.run.as_ref().unwrap()).await
    }

    /// Validates a new commit, and returns how much of the rate limit that took.
    async fn cost_of(&self, expected: &[AttemptOutcome]) -> u64 {
        let before = self.github.state().remaining;
        self.validate(expected).await;
        sleep(SECOND).await;
        before - self.github.state().remaining
    }

    /// The seconds between the calls.
    fn pauses(&self) -> Vec<u64> {
        self.github.state().calls.windows(2).map(|pair| pair[1] - pair[0]).collect()
    }
}

fn outcomes(request: &Request) -> Vec<AttemptOutcome> {
    request.attempts.iter().filter_map(Attempt::outcome).collect()
}

fn first_detail(request: &Request) -> &str {
    request.attempts[0].end.as_ref().unwrap().detail.as_str()
}

#[tokio::test(start_paused = true)]
async fn the_workflow_gets_head_base_queue_and_metadata() {
    let setup = Setup::new(&[GREEN]).await;
    let (first, second) = (setup.validate(&[Succeeded]).await, setup.validate(&[Succeeded]).await);
    let runs = setup.github.state().runs.clone();
    assert_eq!(runs[0].inputs["stovepipe_base_uri"], "");
    let inputs = &runs[1].inputs;
    assert_eq!(inputs["stovepipe_head_uri"], second.commit.as_str());
    assert_eq!(inputs["stovepipe_base_uri"], first.commit.as_str());
    assert_eq!(inputs["stovepipe_queue"], "web/main");
    assert_eq!(
        serde_json::from_str::<Value>(inputs["stovepipe_metadata"].as_str().unwrap()).unwrap(),
        json!({"request_id": "request/web/main/2", "attempt": "1", "mark": runs[1].mark, "strategy": "incremental_since_green"})
    );
}

#[tokio::test(start_paused = true)]
async fn a_run_has_one_deadline_to_start_and_one_to_run() {
    let script = [(0, "requested"), (30, "waiting"), (60, "pending"), (90, "in_progress"), (180, "completed:success")];
    let request = Setup::new(&[&script]).await.validate(&[Succeeded]).await;
    let attempt = &request.attempts[0];
    assert_eq!(attempt.started_at.unwrap().since(attempt.taken_at).as_secs(), 90);
}

#[tokio::test(start_paused = true)]
async fn only_a_run_that_has_built_gives_a_verdict() {
    for (conclusion, attempts, state) in [
        ("completed:failure", &[Failed; 2][..], RequestState::Failed),
        ("completed:timed_out", &[TimedOut; 2], RequestState::Failed),
        ("completed:cancelled", &[Cancelled], RequestState::Cancelled),
        ("completed:startup_failure", &[NotStarted; 4], RequestState::GivenUp),
        ("completed:action_required", &[NotStarted; 4], RequestState::GivenUp),
        ("completed:skipped", &[NotStarted; 4], RequestState::GivenUp),
        ("completed:stale", &[Lost; 4], RequestState::GivenUp),
        ("completed:neutral", &[Lost; 4], RequestState::GivenUp),
        ("completed:something_new", &[Lost; 4], RequestState::GivenUp),
    ] {
        assert_eq!(Setup::new(&[&[(0, conclusion)]]).await.validate(attempts).await.state, state);
    }
}

#[tokio::test(start_paused = true)]
async fn a_run_is_polled_until_it_has_a_conclusion() {
    for between in ["completed", "queued", "canceling", "in_progress:cancelled"] {
        let script = [(0, "in_progress"), (10, between), (30, "completed:success")];
        Setup::new(&[&script]).await.validate(&[Succeeded]).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_run_past_its_deadline_is_cancelled_and_is_red_only_if_it_runs() {
    for (script, outcome, detail) in [
        (HANGS, TimedOut, "still running after 100 s"),
        (
            &[(0, "in_progress"), (20, "queued"), (60, "in_progress"), (130, "completed:success")],
            TimedOut,
            "still running after 100 s",
        ),
        (&[(0, "queued")], NotStarted, "still queued after 100 s"),
        (&[(0, "in_progress"), (20, "queued")], Lost, "a later job is still queued after 100 s"),
    ] {
        let setup = Setup::new(&[script, GREEN]).await;
        assert_eq!(first_detail(&setup.validate(&[outcome, Succeeded]).await), detail);
        assert!(setup.github.state().runs[0].is_cancelled);
    }
}

#[tokio::test(start_paused = true)]
async fn a_run_that_is_deleted_or_gets_no_conclusion_is_repeated() {
    for (end, detail) in [("invisible", "the run was deleted"), ("completed", "no result after 100 s")] {
        let setup = Setup::new(&[&[(0, "in_progress"), (10, end)], GREEN]).await;
        assert_eq!(first_detail(&setup.validate(&[Lost, Succeeded]).await), detail);
    }
}

#[tokio::test(start_paused = true)]
async fn a_run_that_is_not_visible_yet_is_not_taken_for_deleted() {
    Setup::new(&[LISTED_LATE]).await.validate(&[Succeeded]).await;
}

#[tokio::test(start_paused = true)]
async fn a_token_that_has_lost_its_access_is_not_taken_for_a_deleted_run() {
    let setup = Setup::new(&[GREEN]).await;
    setup.fail(1..100, &Fault::Before(error(404, "Not Found")));
    let request = setup.validate(&[Lost, NotStarted, NotStarted, NotStarted]).await;
    assert!(first_detail(&request).contains("that the token has access"), "{request:#?}");
}

#[tokio::test(start_paused = true)]
async fn after_a_lost_answer_the_run_is_found_by_its_mark() {
    let statuses = [200, 500, 502, 504].map(|status| Reply::new(status, "<html>"));
    for reply in statuses.into_iter().chain([Reply::HangUp, Reply::Silence]) {
        let setup = Setup::new(&[GREEN, LISTED_LATE]).await;
        // This leaves an idle connection, on which a client might repeat a request.
        setup.validate(&[Succeeded]).await;
        let dispatch = setup.github.state().calls.len();
        setup.fail([dispatch], &Fault::After(reply));
        setup.validate(&[Succeeded]).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_lost_dispatch_is_repeated_as_a_new_attempt() {
    let setup = Setup::new(&[GREEN]).await;
    setup.fail([0], &Fault::Before(Reply::new(502, "")));
    let request = setup.validate(&[NotStarted, Succeeded]).await;
    assert_eq!(
        first_detail(&request),
        "GitHub answered 502 (Bad Gateway), and no run has the mark of the attempt in its name"
    );
}

#[tokio::test(start_paused = true)]
async fn an_old_server_names_no_run_and_it_is_found_on_a_later_page() {
    let setup = Setup::new(&[&[(0, "invisible"), (10, "completed:success")], RED]).await;
    setup.github.state().is_old = true;
    let request = setup.push_until(2).await;
    (0..250).for_each(|_| setup.github.state().add_run("of another queue", Value::Null));
    setup.expect(&request, &[Succeeded]).await;
}

#[tokio::test(start_paused = true)]
async fn a_renamed_repository_is_followed_but_not_to_another_host() {
    let setup = Setup::new(&[GREEN]).await;
    setup.github.state().moved_to = Some("/api/v3/repositories/4711");
    setup.fail([0], &Fault::Before(error(307, "Moved").with("location", "http://localhost:2/")));
    let request = setup.validate(&[NotStarted, Succeeded]).await;
    assert_eq!(first_detail(&request), "GitHub answered 307 (Moved): check api and github_actions");
}

#[tokio::test(start_paused = true)]
async fn secondary_rate_limits_are_waited_out_with_growing_pauses_and_cost_no_attempt() {
    let setup = Setup::new(&[GREEN]).await;
    setup.fail([0], &Fault::Before(error(429, "Too Many Requests").with("retry-after", "70")));
    setup.fail([1, 2], &Fault::Before(error(403, "You have exceeded a secondary rate limit.")));
    setup.validate(&[Succeeded]).await;
    assert_eq!(setup.pauses()[..3], [70, 140, 280]);
}

#[tokio::test(start_paused = true)]
async fn a_token_without_requests_sends_none_until_its_reset() {
    for remaining in [0, 1] {
        let setup = Setup::new(&[GREEN]).await;
        setup.github.state().remaining = remaining;
        setup.validate(&[Succeeded]).await;
        assert!((290..=301).contains(&setup.pauses()[0]), "{:?}", setup.pauses());
    }
}

#[tokio::test(start_paused = true)]
async fn polling_an_unchanged_run_is_free() {
    let setup = Setup::new(&[&[(0, "in_progress"), (90, "completed:success")]]).await;
    assert_eq!(setup.cost_of(&[Succeeded]).await, 6, "the dispatch, two states, the jobs, the log and the artifacts");
}

#[tokio::test(start_paused = true)]
async fn a_queue_without_results_looks_for_them_once_in_each_run() {
    let green: Script<'_> = &[(0, "in_progress"), (4, "completed:success")];
    let setup = Setup::new(&[green, green, RED]).await;
    assert_eq!(setup.cost_of(&[Succeeded]).await, 6, "the first build is a full one");
    assert_eq!(setup.cost_of(&[Succeeded]).await, 6, "the dispatch, two states, the jobs, the log and the artifacts");
    assert_eq!(setup.cost_of(&[Failed; 2]).await, 2 * 6);
    assert!(setup.node.queue.project_index.lock().await.queue().line.is_none(), "no index of projects is built");
}

#[tokio::test(start_paused = true)]
async fn an_outage_costs_an_attempt_only_after_the_deadline() {
    for (seconds, expected) in [(80, &[Succeeded][..]), (150, &[NotStarted, Succeeded])] {
        let setup = Setup::new(&[GREEN]).await;
        setup.github.state().is_down = true;
        let request = setup.node.push("a change").await;
        sleep(seconds * SECOND).await;
        setup.github.state().is_down = false;
        setup.expect(&request, expected).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_refusal_has_the_message_of_github_and_a_hint() {
    for (status, message, hint) in [
        (401, "Bad credentials", "token_file"),
        (403, "Resource not accessible by personal access token", "permission for Actions"),
        (404, "Not Found", "default branch"),
        (422, "Unexpected inputs provided: [\"stovepipe_queue\"]", "four stovepipe_ inputs"),
    ] {
        let setup = Setup::new(&[GREEN]).await;
        setup.fail(0..4, &Fault::Before(error(status, message)));
        let request = setup.validate(&[NotStarted; 4]).await;
        let detail = first_detail(&request);
        assert!(detail.contains(message) && detail.contains(hint), "{detail}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_token_is_rotated_during_a_build() {
    let setup = Setup::new(&[GREEN]).await;
    let request = setup.push_until(2).await;
    setup.github.state().token = "ghp_new";
    sleep(20 * SECOND).await;
    fs::write(&setup.token_file, "\u{feff}ghp_new\r\n").unwrap();
    setup.expect(&request, &[Succeeded]).await;
}

#[tokio::test(start_paused = true)]
async fn a_broken_token_file_is_named_and_not_shown() {
    let setup = Setup::new(&[GREEN]).await;
    for content in ["", "ghp_one\nghp_two", &"x".repeat(4_097)] {
        fs::write(&setup.token_file, content).unwrap();
        let request = setup.validate(&[NotStarted; 4]).await;
        assert_eq!(
            first_detail(&request),
            "cannot read token_file: it must have one line of 1 to 4096 printable ASCII characters"
        );
    }
    fs::write(&setup.token_file, b"ghp_caf\xe9").unwrap();
    let request = setup.validate(&[NotStarted; 4]).await;
    assert_eq!(first_detail(&request), "cannot read token_file: line 1 is not UTF-8: save the file as UTF-8");
}

#[tokio::test(start_paused = true)]
async fn the_log_is_the_end_of_the_first_failed_job_or_of_the_last_job() {
    let setup = Setup::new(&[GREEN]).await;
    let request = setup.validate(&[Succeeded]).await;
    setup.github.state().jobs = (0..120).map(|job| ("success", format!("job {job}"))).collect();
    setup.github.state().jobs.push(("skipped", String::new()));
    assert_eq!(setup.log(&request).await.unwrap(), "job 119");

    let long = "ä".repeat(1 << 20) + "end";
    setup.github.state().jobs.extend([("failure", long.clone()), ("failure", "a consequence".to_owned())]);
    let log = setup.log(&request).await.unwrap();
    assert_eq!(log.len(), (1 << 20) - 1);
    assert!(long.ends_with(&log));
}

/// The calls of a validation whose first run hangs and whose second one fails: dispatches, polls, logs, and a cancellation.
async fn calls_of_a_red_validation(is_old: bool) -> usize {
    let setup = Setup::with_deadline(5 * SECOND, &[HANGS, RED]).await;
    setup.github.state().is_old = is_old;
    setup.validate(&[TimedOut, Failed]).await;
    setup.github.state().calls.len()
}

#[tokio::test(start_paused = true)]
async fn no_single_lost_answer_changes_the_verdict() {
    for call in 0..calls_of_a_red_validation(false).await {
        let setup = Setup::with_deadline(5 * SECOND, &[HANGS, RED]).await;
        setup.fail([call], &Fault::After(error(500, "Server Error")));
        setup.validate(&[TimedOut, Failed]).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_failover_before_or_after_any_call_leaves_one_build_per_attempt() {
    for is_old in small_or_full(vec![false], vec![false, true]) {
        for call in 0..calls_of_a_red_validation(is_old).await {
            for fault in [Fault::Before(Reply::Silence), Fault::After(Reply::Silence)] {
                let mut setup = Setup::with_deadline(5 * SECOND, &[HANGS, RED]).await;
                setup.github.state().is_old = is_old;
                setup.fail([call], &fault);
                let request = setup.push_until(call + 1).await;
                setup.node.lead(&[]).await;
                let mut built = outcomes(&setup.ended(&request).await);
                built.retain(|outcome| *outcome != NotStarted);
                assert_eq!(built, [TimedOut, Failed], "call {call}, {fault:?}");
                assert_eq!(setup.github.state().runs.len(), 2, "call {call}, {fault:?}");
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn jobs_that_fail_before_their_first_step_give_no_verdict() {
    let setup = Setup::new(&[RED]).await;
    setup.github.state().jobs = vec![("failure", String::new())];
    setup.github.state().is_unpaid = true;
    let request = setup.validate(&[NotStarted; 4]).await;
    assert!(first_detail(&request).contains("spending limit"), "{request:?}");
    setup.github.state().is_unpaid = false;
    setup.validate(&[Failed, Failed]).await;
}

fn zipped(files: &[&str]) -> Vec<u8> {
    let mut archive = ZipArchiveWriter::new(Vec::new());
    for text in files {
        let file = archive.new_file("results.json").compression_method(CompressionMethod::DEFLATE);
        let (mut entry, config) = file.start().unwrap();
        let mut writer = config.wrap(DeflateEncoder::new(&mut entry, Compression::fast()));
        writer.write_all(text.as_bytes()).unwrap();
        let (encoder, descriptor) = writer.finish().unwrap();
        encoder.finish().unwrap();
        entry.finish(descriptor).unwrap();
    }
    archive.finish().unwrap()
}

#[tokio::test(start_paused = true)]
async fn the_newest_artifact_gives_the_results_and_a_bad_one_costs_no_verdict() {
    let file = r#"{"projects": [{"name": "cart", "degree": 0}, {"name": "search", "degree": 1}]}"#;
    let setup = Setup::new(&[RED]).await;
    for (artifacts, expected) in [
        (vec![zipped(&["of an earlier try"]), zipped(&[file])], "1 of 2"),
        (vec![file.into()], "1 of 2"),
        (vec![zipped(&[file, file])], "must have one file, and has 2"),
        (vec![zipped(&[file])[..100].to_vec()], "the artifact stovepipe-results: "),
        (vec![zipped(&[&" ".repeat(9 << 20)])], "larger than 8 MiB"),
        (vec![vec![0; 9 << 20]], "larger than 8 MiB"),
    ] {
        setup.github.state().artifacts = artifacts;
        let request = setup.validate(&[Failed; 2]).await;
        let results = setup.node.queue.read(|state| state.results_of(&request)).await.unwrap().unwrap();
        let found = format!("{} of {}, {:?}", results.broken, results.listed.count(), results.error);
        assert!(found.contains(expected), "{found}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_first_green_run_and_those_of_a_queue_with_projects_bring_new_names() {
    let setup = Setup::new(&[GREEN]).await;
    for (count, name) in [(1, "cart"), (2, "search")] {
        setup.github.state().artifacts = vec![json!({"projects": [{"name": name, "degree": 0}]}).to_string().into()];
        setup.validate(&[Succeeded]).await;
        until(async || setup.node.queue.read(|state| state.project_count()).await.unwrap() == count).await;
    }
}

#[tokio::test(start_paused = true)]
async fn artifacts_that_cannot_be_listed_cost_no_verdict_and_only_a_queue_with_projects_records_why() {
    let setup = Setup::new(&[RED]).await;
    setup.github.state().artifacts = vec![r#"{"projects": [{"name": "cart", "degree": 1}]}"#.into()];
    let results = async |are_artifacts_down| {
        setup.github.state().are_artifacts_down = are_artifacts_down;
        let request = setup.validate(&[Failed; 2]).await;
        setup.node.queue.read(|state| state.results_of(&request)).await.unwrap()
    };
    assert!(results(true).await.is_none());
    assert_eq!(results(false).await.unwrap().broken, 1);
    let error = results(true).await.unwrap().error.unwrap().to_string();
    assert!(error.contains("the CI system did not deliver them"), "{error}");
}
