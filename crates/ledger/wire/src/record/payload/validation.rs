//! The payloads of the events of validation queues.

use plimsoll_ledger_domain::validation::{
    Cause, Checks, Event, LineUpdate, Notice, ProjectTurns, Queue, Request, Results,
};
use plimsoll_wire::record::RecordError;
use serde::{Deserialize, Serialize};

use super::structs::{from_payload, to_payload};
use crate::canonical::Value;
use crate::record::form::{Form, Recorded, read};

/// The `subject_kind` of all events of a queue. Their `subject_id` is its name.
pub const QUEUE_SUBJECT: &str = "queue";

const CONFIGURED: &str = "v1.queue.configured";
const LINE_UPDATED: &str = "v1.queue.line_updated";
const INGESTED: &str = "v1.queue.ingested";
const TAKEN: &str = "v1.queue.attempt_taken";
const PROGRESSED: &str = "v1.queue.attempt_progressed";
const FINISHED: &str = "v1.queue.attempt_finished";
const CHECK: &str = "v1.queue.check_reported";
const PROJECTS: &str = "v1.queue.projects_added";
const RESULTS: &str = "v1.queue.results_recorded";
const TURNED: &str = "v1.queue.projects_turned";
const SOURCE: &str = "v1.queue.source_reported";
const PROMOTION: &str = "v1.queue.promotion_reported";
const WEBHOOK: &str = "v1.queue.webhook_advanced";

pub(super) const ALL: [&str; 13] = [
    CONFIGURED,
    LINE_UPDATED,
    INGESTED,
    TAKEN,
    PROGRESSED,
    FINISHED,
    CHECK,
    PROJECTS,
    RESULTS,
    TURNED,
    SOURCE,
    PROMOTION,
    WEBHOOK,
];

/// The optional fields belong to one type of event each.
#[derive(Serialize, Deserialize)]
struct PayloadV1 {
    previous: u64,
    queue: Form<Queue>,
    requests: Vec<Form<Request>>,
    notices: Vec<NoticeV1>,
    update: Option<Form<LineUpdate>>,
    request: Option<u64>,
    webhook: Option<WebhookV1>,
    commit: Option<String>,
    checks: Option<Form<Checks>>,
    projects: Option<Vec<String>>,
    results: Option<Form<Results>>,
    changes: Option<Vec<(u32, u32)>>,
    turns: Option<Form<ProjectTurns>>,
}

#[derive(Serialize, Deserialize)]
struct WebhookV1 {
    name: String,
    up_to: u64,
}

#[derive(Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
pub(crate) enum NoticeV1 {
    Started { request: u64 },
    Recorded { request: u64, has_colour_changed: bool, previous_green: Option<String> },
    Cancelled { request: u64 },
}

impl Recorded for Notice {
    type Form = NoticeV1;

    fn write(&self) -> NoticeV1 {
        match self {
            Self::Started(request) => NoticeV1::Started { request: request.write() },
            Self::Recorded { request, has_colour_changed, previous_green } => NoticeV1::Recorded {
                request: request.write(),
                has_colour_changed: *has_colour_changed,
                previous_green: previous_green.write(),
            },
            Self::Cancelled(request) => NoticeV1::Cancelled { request: request.write() },
        }
    }

    fn read(notice: NoticeV1) -> Result<Self, RecordError> {
        Ok(match notice {
            NoticeV1::Started { request } => Self::Started(read(request)?),
            NoticeV1::Recorded { request, has_colour_changed, previous_green } => {
                Self::Recorded { request: read(request)?, has_colour_changed, previous_green: read(previous_green)? }
            }
            NoticeV1::Cancelled { request } => Self::Cancelled(read(request)?),
        })
    }
}

pub(super) fn write(event: &Event) -> (&'static str, Value) {
    let (queue, requests, notices) = (event.queue.write(), event.requests.write(), event.notices.write());
    let common = PayloadV1 {
        previous: event.previous.write(),
        queue,
        requests,
        notices,
        update: None,
        request: None,
        webhook: None,
        commit: None,
        checks: None,
        projects: None,
        results: None,
        changes: None,
        turns: None,
    };
    let (event_type, payload) = match &event.cause {
        Cause::Configured => (CONFIGURED, common),
        Cause::LineUpdated(update) => (LINE_UPDATED, PayloadV1 { update: Some(update.write()), ..common }),
        Cause::Ingested(request) => (INGESTED, PayloadV1 { request: Some(request.write()), ..common }),
        Cause::AttemptTaken => (TAKEN, common),
        Cause::AttemptProgressed => (PROGRESSED, common),
        Cause::AttemptFinished => (FINISHED, common),
        Cause::CheckReported(commit, checks) => {
            (CHECK, PayloadV1 { commit: Some(commit.write()), checks: Some(checks.write()), ..common })
        }
        Cause::ProjectsAdded(names) => (PROJECTS, PayloadV1 { projects: Some(names.write()), ..common }),
        Cause::ResultsRecorded(results, changes) => {
            (RESULTS, PayloadV1 { results: Some(results.write()), changes: Some(changes.write()), ..common })
        }
        Cause::ProjectsTurned(turns) => (TURNED, PayloadV1 { turns: Some(turns.write()), ..common }),
        Cause::SourceReported => (SOURCE, common),
        Cause::PromotionReported => (PROMOTION, common),
        Cause::WebhookAdvanced(name, up_to) => {
            (WEBHOOK, PayloadV1 { webhook: Some(WebhookV1 { name: name.write(), up_to: up_to.write() }), ..common })
        }
    };
    (event_type, to_payload(payload))
}

/// `None` if a field is missing or breaks its rule.
pub(super) fn parse(event_type: &str, queue: &str, payload: &Value) -> Option<Event> {
    let payload: PayloadV1 = from_payload(payload)?;
    let cause = match event_type {
        CONFIGURED => Cause::Configured,
        LINE_UPDATED => Cause::LineUpdated(read(payload.update?).ok()?),
        INGESTED => Cause::Ingested(read(payload.request?).ok()?),
        TAKEN => Cause::AttemptTaken,
        PROGRESSED => Cause::AttemptProgressed,
        FINISHED => Cause::AttemptFinished,
        CHECK => Cause::CheckReported(read(payload.commit?).ok()?, read(payload.checks?).ok()?),
        PROJECTS => Cause::ProjectsAdded(read(payload.projects?).ok()?),
        RESULTS => Cause::ResultsRecorded(read(payload.results?).ok()?, read(payload.changes?).ok()?),
        TURNED => Cause::ProjectsTurned(read(payload.turns?).ok()?),
        SOURCE => Cause::SourceReported,
        PROMOTION => Cause::PromotionReported,
        WEBHOOK => {
            let WebhookV1 { name, up_to } = payload.webhook?;
            Cause::WebhookAdvanced(read(name).ok()?, read(up_to).ok()?)
        }
        _ => return None,
    };
    Some(Event {
        name: read(queue.to_owned()).ok()?,
        previous: read(payload.previous).ok()?,
        cause,
        queue: read(payload.queue).ok()?,
        requests: read(payload.requests).ok()?,
        notices: read(payload.notices).ok()?,
    })
}
