//! Sentences about queues and their builds, which several pages have.

use std::time::Duration;

use maud::{Markup, html};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_wire::http::v1::{
    AttemptOutcome, Colour, RequestState, ValidationAttempt, ValidationQueue, ValidationRequest, ValidationRequestPage,
};

use crate::api::Read;
use crate::context::Context;
use crate::links::{self, Url};
use crate::{parts, words};

pub(super) const QUEUES: &str = "/validation/queues";

/// How many requests of a red queue are read to find the one that failed.
const REQUESTS_MAX: usize = 50;

pub(super) fn api_url(queue: &str) -> Url {
    Url::new(QUEUES).name(queue)
}

/// A request by its id, `request/<queue>/<number>`.
pub(super) async fn request(context: &Context, queue: &str, id: Option<&str>) -> Read<Option<ValidationRequest>> {
    match id.and_then(|id| id.rsplit('/').next()) {
        Some(number) => context.api.find(api_url(queue).path("/requests").id(number)).await,
        None => Ok(None),
    }
}

pub(super) fn is_red(queue: &ValidationQueue) -> bool {
    queue.colour() == Some(Colour::Red)
}

pub(super) async fn latest_failure(context: &Context, queue: &ValidationQueue) -> Read<Option<ValidationRequest>> {
    let page: ValidationRequestPage =
        context.api.get(api_url(&queue.name).path("/requests").with("limit", REQUESTS_MAX)).await?;
    Ok(page.items.into_iter().find(|request| request.state() == RequestState::Failed))
}

/// `4a13ed1 has failed: exit code 1. Log 1, Log 2`
pub(super) fn failure(queue: &ValidationQueue, failed: &ValidationRequest) -> Markup {
    html! { (parts::commit(&failed.commit)) " has failed" (cause(failed)) ". " (logs(&queue.name, failed)) }
}

/// `: exit code 1`, of the last build that names a cause.
pub(super) fn cause(request: &ValidationRequest) -> Markup {
    let unsuccessful =
        request.attempts.iter().rev().filter(|attempt| attempt.outcome() != Some(AttemptOutcome::Succeeded));
    let mut details = unsuccessful.filter_map(|attempt| attempt.detail.as_deref());
    html! { @if let Some(detail) = details.next() { ": " bdi { (detail.trim_end_matches('.')) } } }
}

/// A link for each build that has a log here, or a page at its CI system.
pub(super) fn logs(queue: &str, request: &ValidationRequest) -> Markup {
    let logs = request.attempts.iter().filter_map(|attempt| {
        let text = format!("Log {}", attempt.number);
        let is_here = attempt.log_package_id.is_some() || (attempt.started_at.is_some() && attempt.ended_at.is_none());
        let here =
            Url::new(links::BUILD).with("queue", queue).with("request", request.number).with("attempt", attempt.number);
        attempt
            .url
            .as_deref()
            .map(|url| parts::external(url, &text))
            .or_else(|| is_here.then(|| parts::link(&here, &text)))
    });
    let logs: Vec<Markup> = logs.collect();
    html! { @for (place, log) in (1..).zip(&logs) { (log) @if place < logs.len() { ", " } } }
}

/// How long a build took. A reported verdict begins and ends at once, and so has no duration.
pub(super) fn duration(build: &ValidationAttempt) -> Option<String> {
    let start = UnixNanos::from_rfc3339(build.started_at.as_ref().unwrap_or(&build.taken_at))?;
    let end = UnixNanos::from_rfc3339(build.ended_at.as_ref()?)?;
    (end > start).then(|| words::age(end.since(start).max(Duration::from_secs(1))))
}

/// `Last green: f1ff437, 7 commits ago.`
pub(super) fn last_green(queue: &ValidationQueue) -> Markup {
    html! {
        @match (&queue.last_green, queue.commits_since_green) {
            (None, _) => "No commit has been green yet.",
            (Some(green), Some(0)) => { "Last green: " (parts::commit(&green.commit)) ", the newest commit." },
            (Some(green), Some(commits)) => { "Last green: " (parts::commit(&green.commit)) ", " (words::count(commits, "commit")) " ago." },
            (Some(green), None) => { "Last green: " (parts::commit(&green.commit)) "." },
        }
    }
}

/// A sentence of `why`, in which "since 2026-08-18 17:25:00 UTC" has become "for 11 min".
pub(super) fn with_age(context: &Context, sentence: &str) -> Markup {
    let parts = sentence.split_once(" since ").and_then(|(before, rest)| {
        let (time, after) = rest.split_once(" UTC")?;
        let time = format!("{}Z", time.replace(' ', "T"));
        UnixNanos::from_rfc3339(&time).map(|_| (before, time, after))
    });
    html! { bdi { @if let Some((before, time, after)) = parts { (before) " for " (context.lasting(&time)) (after) } @else { (sentence) } } }
}
