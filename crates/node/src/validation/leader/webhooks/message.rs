//! The JSON of a webhook event, in Stovepipe's envelope.

use bytes::Bytes;
use plimsoll_domain::ledger::validation::{Colour, CommitId, Event, LinePosition, Notice};
use plimsoll_domain::ledger::{Rows as _, epochs};
use plimsoll_store::ledger::LedgerError;
use serde_json::{Value, json};

use crate::validation::queue_handle::LocalState;
use crate::validation::setup::QueueSettings;

const STARTED: &str = "validation.repository.started";
const RECORDED: &str = "validation.repository.recorded";
const CANCELLED: &str = "validation.repository.cancelled";

/// The types that a webhook gets by default.
pub(crate) const VALIDATION_EVENTS: [&str; 3] = [STARTED, RECORDED, CANCELLED];

/// The type of a deployment, which a webhook has to ask for.
pub(crate) const DEPLOYED: &str = "environment.deployed";

/// The name under which the gRPC service answers, too.
const SOURCE: &str = "stovepipe";

/// A request has each type of event at most once, so there are no versions to tell apart.
const VERSION: u32 = 0;

/// The most commits that an event lists. With titles of usual length they take 20 kB.
const COMMITS_MAX: usize = 100;

pub(crate) struct Message {
    /// It depends only on the subject, the type and the epoch, so a repeat has the same one.
    pub(crate) id: String,
    pub(crate) kind: &'static str,
    pub(crate) body: Bytes,
}

impl Message {
    pub(super) fn new(
        queue: &QueueSettings,
        state: &LocalState<'_>,
        event: &Event,
        notice: &Notice,
    ) -> Result<Self, LedgerError> {
        let (kind, number) = match notice {
            Notice::Started(request) => (STARTED, request),
            Notice::Recorded { request, .. } => (RECORDED, request),
            Notice::Cancelled(request) => (CANCELLED, request),
        };
        let request = event.requests.iter().find(|request| request.number == *number);
        let request = request.ok_or_else(|| state.tenant.damaged("an event lacks the request of its notice"))?;
        let request_id = number.id(&queue.name);
        let mut payload = json!({
            "tenant": queue.tenant.as_str(),
            "queue": queue.name.as_str(),
            "request_id": request_id,
            "commit": request.commit.as_str(),
            "title": request.title.as_str(),
            "state": request.state.name(),
            "outcome_reason": request.outcome_reason(),
        });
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
        // The subject has the tenant, because two tenants may have queues of the same name.
        let id = format!("{SOURCE}/{kind}/{}/{request_id}/{VERSION}", queue.tenant);
        // A request that was being built at the time of a backup ends a second time after the restore, perhaps in another way.
        let id = match epochs(state.tenant)?.floor_at(event.queue.changed_by) {
            0 => id,
            floor => format!("{id}/{floor}"),
        };
        let body = json!({
            "id": id,
            "source": SOURCE,
            "type": kind,
            "timestamp_ms": (request.state_since.get() / 1_000_000).to_string(),
            "version": VERSION,
            "payload": payload,
        });
        Ok(Self { id, kind, body: body.to_string().into() })
    }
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
