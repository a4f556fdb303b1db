//! `GET /events`: the events of the ledger, in order, from any node.

use std::fmt::Write as _;
use std::time::Duration;

use axum::body::Body;
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use futures_util::{Stream, StreamExt as _, stream};
use http::{HeaderMap, HeaderName, HeaderValue, header};
use plimsoll_domain::id::LedgerId;
use plimsoll_ledger_cluster::consensus::{Consensus, LedgerState, Progress, SubmitError};
use plimsoll_ledger_domain::Sequence;
use plimsoll_ledger_server::ledger::errors::{disk_hangs, submit_error};
use plimsoll_ledger_server::ledger::requests::{Reading, age_of, ledger_of};
use plimsoll_ledger_storage::{EventPage, LedgerError, unfoldable};
use plimsoll_ledger_wire::canonical::Value;
use plimsoll_ledger_wire::http::v1;
use plimsoll_ledger_wire::record::RecordedEvent;
use plimsoll_server::http::access::Caller;
use plimsoll_server::http::app::{App, stopped};
use plimsoll_server::http::concurrency_limits::Permit;
use plimsoll_server::http::error::ApiError;
use plimsoll_server::http::extract::{Query, accepted, any_text, preferred_wait};
use plimsoll_server::http::freshness::STALENESS_MS;
use plimsoll_server::http::page::Limit;
use plimsoll_server::http::response::{HEARTBEAT, event_stream};
use plimsoll_server::http::scopes::Scope;
use plimsoll_server::{parameters, problems};
use plimsoll_wire::problem::Kind;
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until};

/// How long a request at the end of the events waits for the next one, if it says nothing else.
const WAIT: Duration = Duration::from_secs(30);

/// About how many bytes of events one answer has.
const PAGE_BYTES_MAX: usize = 1 << 20;

/// How many events are looked at before others get their turn.
const LOOKED_AT_MAX: usize = 1_000;

static LAST_EVENT_ID: HeaderName = HeaderName::from_static("last-event-id");

parameters! {
    pub(super) struct Range in Query {
        /// The last sequence that the client has received. The default is 0.
        #[param(value_type = Option<u64>)]
        since: Option<Sequence> = sequence,
        /// The ledger to which `since` belongs. If it has been replaced by another one, the response is 410.
        #[param(value_type = Option<String>, pattern = "^[0-9a-f]{16}$")]
        ledger: Option<LedgerId> = str::parse::<LedgerId>,
        /// The maximum number of events. The default is 100.
        #[param(value_type = Option<u32>, minimum = 1, maximum = 1000)]
        limit: Option<Limit> = Limit::parse,
    }
}

problems! {
    OfEvents: PositionGone, LedgerNotFormed, NoMajority, ProductUnavailable;
}

/// Read and follow the events of the ledger
///
/// Returns the events after `since`, in order, without gaps and duplicates. If there are none, the response waits for the next event: 30
/// seconds, or the time in `Prefer: wait=N`; then it is an empty page. All nodes have the same events, so `since` is valid everywhere.
///
/// After a recovery of the ledger, the same number can be a different event. To detect this, send the `ledger` of the previous page.
///
/// The format is CBOR, or canonical JSON (RFC 8785) with `Accept: application/json`. With `Accept: text/event-stream` it is a stream
/// without end: `id` is the ledger and the sequence, `event` is the type, and `data` is the event as JSON.
#[utoipa::path(
    get,
    path = "/events",
    tag = "events",
    params(
        Range, Wanted,
        ("Prefer" = Option<String>, Header, description = "`wait=N`: the longest time to wait, in seconds, at most 50.", example = "wait=30"),
        ("Last-Event-ID" = Option<String>, Header, description = "The last `id` of an interrupted stream. It overrides `since` and `ledger`."),
    ),
    responses(
        (status = 200, description = "A page, or the stream.", content(
            (v1::EventPage = "application/json"),
            (v1::EventPage = "application/cbor"),
            (String = "text/event-stream"),
        )),
        OfEvents,
    ),
)]
pub(super) async fn get_events(
    app: App,
    reading: Reading,
    Query((range, wanted)): Query<(Range, Wanted)>,
    headers: HeaderMap,
) -> Result<Response, ApiError> {
    let form = Form::of(&headers);
    let begin = Begin::of(&range, &headers, form)?;
    // None is left behind while it goes on as another one.
    let present = reading.ledger.id().ok_or_else(|| submit_error(SubmitError::Unavailable(LedgerState::Forming)))?;
    let reader = Reader {
        since: begin.since,
        ledger: begin.ledger.unwrap_or(present),
        limit: Limit::or_default(range.limit),
        wanted,
        progress: reading.ledger.watch_progress(),
        stopping: app.stopping.clone(),
        caller: reading.caller(),
        app: app.clone(),
    };
    reader.check_since().await?;
    if form == Form::Stream {
        return stream_of(reader, &headers);
    }
    let page = reader.wait(preferred_wait(&headers).map_or(WAIT, |wait| wait.duration())).await?;
    let value = page_value(&page)?;
    let (content_type, body) = match form {
        Form::Json => ("application/json", value.to_json().into_bytes()),
        Form::Cbor | Form::Stream => ("application/cbor", value.to_cbor()),
    };
    let headers = [
        (header::CONTENT_TYPE, HeaderValue::from_static(content_type)),
        (header::CACHE_CONTROL, HeaderValue::from_static("no-store")),
        (header::VARY, HeaderValue::from_static("accept")),
        (STALENESS_MS, age_of(&reading.ledger)),
    ];
    Ok((headers, body).into_response())
}

/// In what form events are told.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Form {
    Cbor,
    Json,
    Stream,
}

impl Form {
    /// The one that the client wants most.
    fn of(headers: &HeaderMap) -> Self {
        let form = |range: &String| match range.as_str() {
            "application/cbor" | "*/*" => Some(Self::Cbor),
            "application/json" | "application/*" => Some(Self::Json),
            "text/event-stream" => Some(Self::Stream),
            _ => None,
        };
        accepted(headers).iter().find_map(form).unwrap_or(Self::Cbor)
    }
}

/// The event after which to begin, and its ledger, if the client names one.
struct Begin {
    since: Sequence,
    ledger: Option<LedgerId>,
}

impl Begin {
    /// A stream that is taken up again names both in a header.
    fn of(range: &Range, headers: &HeaderMap, form: Form) -> Result<Self, ApiError> {
        let last = headers.get(&LAST_EVENT_ID).filter(|last| form == Form::Stream && !last.is_empty());
        if let Some(last) = last {
            let text = last.to_str().unwrap_or_default();
            let (ledger, since) = text.split_once('-').map_or((None, text), |(ledger, since)| (Some(ledger), since));
            let begin = sequence(since).ok().zip(ledger.map(str::parse).transpose().ok());
            let rule = "must be the id of an event of such a stream";
            return begin
                .map(|(since, ledger)| Self { since, ledger })
                .ok_or_else(|| ApiError::bad_request("last-event-id", rule));
        }
        Ok(Self { since: range.since.unwrap_or(Sequence::new(0)), ledger: range.ledger })
    }
}

fn sequence(text: &str) -> Result<Sequence, &'static str> {
    // No event ever has a greater one, and clients in other languages have no greater numbers.
    let is_valid = text.bytes().all(|byte| byte.is_ascii_digit()) && text.parse::<i64>().is_ok();
    let number = if is_valid { text.parse().ok() } else { None };
    number.map(Sequence::new).ok_or("must be the sequence of an event, or 0, and less than 2^63")
}

parameters! {
    /// The client's filters. `None` matches all events.
    pub(super) struct Wanted in Query {
        /// Only events of this type, and of its later versions, which have all of its fields.
        #[param(example = "v1.directive.written")]
        event_type: Option<String> = any_text,
        /// Only events about this kind of subject.
        #[param(example = "directive")]
        subject_kind: Option<String> = any_text,
        /// Only events about the subject with this id.
        #[param(example = "login")]
        subject_id: Option<String> = any_text,
    }
}

impl Wanted {
    fn contains(&self, event: &RecordedEvent) -> bool {
        let is = |wanted: &Option<String>, text: &str| wanted.as_ref().is_none_or(|wanted| wanted == text);
        self.event_type.as_ref().is_none_or(|wanted| is_type_or_later(wanted, &event.kind.event_type))
            && is(&self.subject_kind, &event.kind.subject_kind)
            && is(&self.subject_id, &event.kind.subject_id)
    }
}

/// Whether a type is the wanted one, or a later version of it: that has all its fields, so programs that know the earlier one go on.
fn is_type_or_later(wanted: &str, event_type: &str) -> bool {
    fn parts(event_type: &str) -> Option<(u32, &str)> {
        let (version, name) = event_type.strip_prefix('v')?.split_once('.')?;
        Some((version.parse().ok()?, name))
    }
    wanted == event_type
        || parts(wanted)
            .zip(parts(event_type))
            .is_some_and(|((wanted, name), (found, other))| name == other && wanted < found)
}

/// Where a client is with the events.
struct Reader {
    app: App,
    caller: Caller,
    since: Sequence,
    /// The ledger that it is of.
    ledger: LedgerId,
    limit: usize,
    wanted: Wanted,
    progress: watch::Receiver<Progress>,
    stopping: watch::Receiver<bool>,
}

/// Some events, and what the client goes on with.
struct Page {
    ledger: LedgerId,
    events: Vec<RecordedEvent>,
    next_since: Sequence,
    is_caught_up: bool,
}

impl Reader {
    /// An event that is not there yet may be at another node; one that is nowhere was of another ledger.
    async fn check_since(&self) -> Result<(), ApiError> {
        let ledger = self.ledger()?;
        let is_here = || Ok::<_, LedgerError>(self.since <= ledger.ledger().stream_head(&self.caller.tenant)?.last);
        if is_here()? {
            return Ok(());
        }
        ledger.catch_up_with_latest().await.map_err(submit_error)?;
        if is_here()? {
            return Ok(());
        }
        let detail = format!("there is no event {}: the ledger has been replaced; start again from 0", self.since);
        Err(ApiError::new(Kind::PositionGone, detail))
    }

    /// The ledger, if it is still the one that the client reads.
    fn ledger(&self) -> Result<&Consensus, ApiError> {
        let ledger = ledger_of(&self.app)?;
        match ledger.id() {
            Some(id) if id == self.ledger => Ok(ledger),
            Some(id) => {
                let detail = format!(
                    "event {} belongs to the ledger {}, which continues as {id}; start again from 0",
                    self.since, self.ledger
                );
                Err(ApiError::new(Kind::PositionGone, detail))
            }
            None => Err(submit_error(SubmitError::Unavailable(LedgerState::Forming))),
        }
    }

    /// The next events that are here. There may be none among many that are not wanted.
    async fn look(&self) -> Result<Page, ApiError> {
        let ledger = self.ledger()?.ledger();
        let mut since = self.since;
        loop {
            // A selective filter may scan many events, so yield to other tasks.
            tokio::task::coop::consume_budget().await;
            let last = ledger.stream_head(&self.caller.tenant)?.last;
            let bounds = (LOOKED_AT_MAX, PAGE_BYTES_MAX);
            let EventPage { mut events, up_to } =
                ledger.events(&self.caller.tenant, since, bounds, |event| self.wanted.contains(event))?;
            let next_since = match events.get(self.limit) {
                Some(_) => {
                    events.truncate(self.limit);
                    events[self.limit - 1].sequence
                }
                None => up_to,
            };
            if !events.is_empty() || next_since >= last {
                return Ok(Page { ledger: self.ledger, events, next_since, is_caught_up: next_since >= last });
            }
            since = next_since;
        }
    }

    /// The next events, once there are any, or after a while.
    async fn wait(mut self, patience: Duration) -> Result<Page, ApiError> {
        let page = self.look().await?;
        if !page.events.is_empty() || patience.is_zero() {
            return Ok(page);
        }
        self.since = page.next_since;
        let _permit = self.app.requests.limits.waits.acquire_as(&self.caller)?;
        let _counted = self.app.metrics.waiter();
        let deadline = Instant::now() + patience;
        let ledger = ledger_of(&self.app)?;
        loop {
            self.progress.borrow_and_update();
            let page = self.look().await?;
            if !page.events.is_empty() {
                return Ok(page);
            }
            self.since = page.next_since;
            tokio::select! {
                biased;
                () = stopped(&mut self.stopping) => return Ok(page),
                moved = self.progress.changed() => if moved.is_err() { return Ok(page) },
                () = ledger.disk_hung() => return Err(disk_hangs()),
                () = sleep_until(deadline) => return Ok(page),
            }
        }
    }
}

/// An event, as clients read it in all forms.
fn event_value(event: &RecordedEvent) -> Result<Value, LedgerError> {
    let text = |text: &str| Some(Value::Text(text.to_owned()));
    // One that was erased is left out.
    let payload = (!event.payload.is_empty()).then(|| Value::from_cbor(&event.payload)).transpose();
    let payload = payload.map_err(|error| unfoldable(error.into()))?;
    Ok(Value::map([
        ("sequence", Some(Value::count(event.sequence.number()))),
        ("created_at", text(&event.origin.created_at.to_text())),
        ("event_type", text(&event.kind.event_type)),
        ("subject_kind", text(&event.kind.subject_kind)),
        ("subject_id", text(&event.kind.subject_id)),
        ("actor", text(event.origin.actor.as_str())),
        ("payload", payload),
        ("payload_digest", text(&event.payload_digest.to_string())),
    ]))
}

fn page_value(page: &Page) -> Result<Value, LedgerError> {
    Ok(Value::map([
        ("ledger", Some(Value::Text(page.ledger.to_string()))),
        ("events", Some(Value::List(page.events.iter().map(event_value).collect::<Result<_, _>>()?))),
        ("next_since", Some(Value::count(page.next_since.number()))),
        ("caught_up", Some(Value::Boolean(page.is_caught_up))),
    ]))
}

/// A stream that is open.
struct Follower {
    reader: Reader,
    heartbeat: Instant,
    _permit: Permit,
}

fn stream_of(reader: Reader, headers: &HeaderMap) -> Result<Response, ApiError> {
    if *reader.stopping.borrow() {
        return Err(ApiError::stopping());
    }
    if reader.ledger()?.disk_hangs() {
        return Err(disk_hangs());
    }
    let revoked = reader.app.access.revoked(headers, Scope::Read.into());
    let follower = Follower {
        _permit: reader.app.requests.limits.event_streams.acquire_as(&reader.caller)?,
        heartbeat: Instant::now(),
        reader,
    };
    Ok(event_stream(Body::from_stream(follower.blocks().take_until(revoked))))
}

impl Follower {
    fn blocks(self) -> impl Stream<Item = Result<Bytes, std::io::Error>> + Send {
        stream::try_unfold(self, |mut follower| async {
            let block = follower.next_block().await.map_err(|error| std::io::Error::other(error.problem.detail))?;
            Ok(block.map(|text| (Bytes::from(text), follower)))
        })
    }

    /// The next events; an empty comment where there is none for a while, and at the beginning.
    async fn next_block(&mut self) -> Result<Option<String>, ApiError> {
        loop {
            self.reader.progress.borrow_and_update();
            let page = self.reader.look().await?;
            self.reader.since = page.next_since;
            let mut text = String::new();
            for event in &page.events {
                let data = event_value(event)?.to_json();
                let ledger = page.ledger;
                let sequence = event.sequence;
                let event_type = &event.kind.event_type;
                let _ = write!(text, "id: {ledger}-{sequence}\nevent: {event_type}\ndata: {data}\n\n");
            }
            if text.is_empty() && self.heartbeat <= Instant::now() {
                text.push_str(":\n\n");
            }
            if !text.is_empty() {
                self.heartbeat = Instant::now() + HEARTBEAT;
                return Ok(Some(text));
            }
            let ledger = ledger_of(&self.reader.app)?;
            tokio::select! {
                biased;
                () = stopped(&mut self.reader.stopping) => return Ok(None),
                moved = self.reader.progress.changed() => if moved.is_err() { return Ok(None) },
                () = ledger.disk_hung() => return Ok(None),
                () = sleep_until(self.heartbeat) => {}
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_event_type_filter_matches_later_versions_of_the_type() {
        let reported = "v1.pull_request.reported";
        assert!(is_type_or_later(reported, reported));
        assert!(is_type_or_later(reported, "v2.pull_request.reported"));
        assert!(!is_type_or_later("v2.pull_request.reported", reported));
        assert!(!is_type_or_later(reported, "v2.pull_request.seen"));
        assert!(!is_type_or_later("v1", "v2"));
    }
}
