//! The JSON of a webhook event, in Stovepipe's envelope.

use bytes::Bytes;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_domain::validation::{
    Cause, Colour, CommitId, Event, LinePosition, Notice, ProjectSet, ProjectTurns, Request, RequestNumber,
};
use plimsoll_ledger_domain::{Rows as _, epochs};
use plimsoll_ledger_storage::LedgerError;
use serde_json::{Value, json};

use crate::validation::queue_handle::{LocalState, QueueHandle};
use crate::validation::setup::QueueSettings;

const STARTED: &str = "validation.repository.started";
const RECORDED: &str = "validation.repository.recorded";
const CANCELLED: &str = "validation.repository.cancelled";
const PROJECTS_CHANGED: &str = "validation.projects.changed";

/// The types that a webhook gets by default.
pub(crate) const VALIDATION_EVENTS: [&str; 4] = [STARTED, RECORDED, CANCELLED, PROJECTS_CHANGED];

/// The type of a deployment, which a webhook has to ask for.
pub(crate) const DEPLOYED: &str = "environment.deployed";

/// The name under which the gRPC service answers, too.
const SOURCE: &str = "stovepipe";

/// The most commits that an event lists. With titles of usual length they take 20 kB.
const COMMITS_MAX: usize = 100;

pub(crate) struct Message {
    /// It depends only on the subject, the type and the epoch, so a repeat has the same one.
    pub(crate) id: String,
    pub(crate) kind: &'static str,
    pub(crate) body: Bytes,
}

/// What a message says, without its envelope.
struct Content {
    kind: &'static str,
    request: RequestNumber,
    /// Tells the messages of one type about one request apart.
    version: u64,
    at: UnixNanos,
    payload: Value,
}

impl Message {
    /// The messages of an event of the ledger, in their order.
    pub(super) fn all_of(queue: &QueueHandle, state: &LocalState<'_>, event: &Event) -> Result<Vec<Self>, LedgerError> {
        let settings = &queue.settings;
        let mut contents: Vec<_> =
            event.notices.iter().map(|notice| of_notice(settings, state, event, notice)).collect();
        if let Cause::ProjectsTurned(turns) = &event.cause {
            contents.push(of_turns(queue, state, event, turns));
        }
        let floor = epochs(state.tenant)?.floor_at(event.queue.changed_by);
        contents.into_iter().map(|content| Ok(Self::new(settings, floor, content?))).collect()
    }

    fn new(queue: &QueueSettings, epoch_floor: u64, Content { kind, request, version, at, payload }: Content) -> Self {
        // The subject has the tenant, because two tenants may have queues of the same name.
        let id = format!("{SOURCE}/{kind}/{}/{}/{version}", queue.tenant, request.id(&queue.name));
        // A request that was being built at the time of a backup ends a second time after the restore, perhaps in another way.
        let id = if epoch_floor == 0 { id } else { format!("{id}/{epoch_floor}") };
        let body = json!({
            "id": id,
            "source": SOURCE,
            "type": kind,
            "timestamp_ms": (at.get() / 1_000_000).to_string(),
            "version": version,
            "payload": payload,
        });
        Self { id, kind, body: body.to_string().into() }
    }
}

/// The fields that all types have.
fn common_payload(queue: &QueueSettings, request: &Request) -> Value {
    json!({
        "tenant": queue.tenant.as_str(),
        "queue": queue.name.as_str(),
        "request_id": request.number.id(&queue.name),
        "commit": request.commit.as_str(),
        "title": request.title.as_str(),
        "state": request.state.name(),
        "outcome_reason": request.outcome_reason(),
    })
}

fn of_turns(
    queue: &QueueHandle,
    state: &LocalState<'_>,
    event: &Event,
    turns: &ProjectTurns,
) -> Result<Content, LedgerError> {
    let projects = queue.ledger.ledger().projects(&queue.settings.tenant, state.name, None);
    let projects = projects.collect::<Result<Vec<_>, _>>()?;
    let names = |turned: &ProjectSet| {
        projects.iter().filter(|(_, number)| turned.contains(*number)).map(|(name, _)| name.as_str()).collect()
    };
    let mut payload = common_payload(&queue.settings, &state.known_request(turns.request)?);
    payload["turned_red"] = names(&turns.red);
    payload["turned_green"] = names(&turns.green);
    let sequence = event.queue.changed_by;
    let at = state.tenant.origin(sequence)?.map(|origin| origin.created_at).unwrap_or_default();
    Ok(Content { kind: PROJECTS_CHANGED, request: turns.request, version: sequence.number(), at, payload })
}

fn of_notice(
    queue: &QueueSettings,
    state: &LocalState<'_>,
    event: &Event,
    notice: &Notice,
) -> Result<Content, LedgerError> {
    let (kind, number) = match notice {
        Notice::Started(request) => (STARTED, request),
        Notice::Recorded { request, .. } => (RECORDED, request),
        Notice::Cancelled(request) => (CANCELLED, request),
    };
    let request = event.requests.iter().find(|request| request.number == *number);
    let request = request.ok_or_else(|| state.tenant.damaged("an event lacks the request of its notice"))?;
    let mut payload = common_payload(queue, request);
    if let Notice::Recorded { has_colour_changed, previous_green, .. } = notice {
        let (commits, is_complete) = commits_between(state, previous_green.as_ref(), &request.commit)?;
        payload["colour"] = json!(request.verdict().map(|verdict| verdict.colour.name()));
        payload["flaky"] = json!(request.is_flaky());
        payload["trunk_colour"] = json!(event.queue.colour().map(Colour::name));
        payload["colour_changed"] = json!(has_colour_changed);
        payload["previous_green"] = json!(previous_green.as_ref().map(CommitId::as_str));
        payload["commits"] = json!(commits);
        payload["commits_complete"] = json!(is_complete);
    }
    Ok(Content { kind, request: *number, version: 0, at: request.state_since, payload })
}

/// The commits of the line after `green` up to `last`, newest first, and whether these are all. There are none unless both are on the line.
fn commits_between(
    state: &LocalState<'_>,
    green: Option<&CommitId>,
    last: &CommitId,
) -> Result<(Vec<Value>, bool), LedgerError> {
    let green = green.map(|green| state.position(green)).transpose()?.flatten();
    let Some((green, last)) = green.zip(state.position(last)?) else { return Ok((Vec::new(), false)) };
    let mut positions = (green.next().number()..=last.number()).rev();
    let mut commits = Vec::new();
    for position in positions.by_ref().take(COMMITS_MAX) {
        commits.extend(state.commit(LinePosition::new(position))?.map(|commit| {
            json!({"commit": commit.id.as_str(), "title": commit.title.as_str(), "author": commit.author.as_str()})
        }));
    }
    Ok((commits, positions.next().is_none()))
}
