//! `POST /projections/transitions/batch`: a stream of transitions in, a stream of answers out.
//!
//! The one idea: while some groups of lines are at the writer, the next is read and parsed, and nothing else is in
//! memory. Groups are handed over one after another, so they are decided in the order of the lines: of two transitions
//! of an artifact without `occurred_at` the later one decides. Once a group was refused as a whole, nothing after it is taken: what follows
//! may rest on it. A client that does not read its answers is not read from either; one that sends everything before
//! it reads anything gets stuck once the answers fill the connection's buffers, so clients read while they send.
//!
//! [`lines`] reads, [`group`] takes to the writer; here is the order of it all, and how it ends.

mod group;
mod lines;

use std::collections::VecDeque;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::extract::{Request, State};
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use futures_util::{Stream, stream};
use http::{HeaderMap, HeaderValue, header};
use plimsoll_domain::projection::Submission;
use plimsoll_storage::projection::Series;
use plimsoll_wire::problem::Kind;
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until};

use self::group::{Answers, GroupSender, Sent, problem_line};
use self::lines::Lines;
use crate::http::app::stopped;
use crate::http::body_memory::BodyReservation;
use crate::http::concurrency_limits::Permit;
use crate::http::error::ApiError;
use crate::http::extract::{MediaType, NoQuery, check_media_type, keeps_order, unreadable, wanted_ack};
use crate::http::read_ahead::read_ahead;
use crate::http::scopes::Need;
use crate::problems;
use crate::projections::plane::ProjectionPlane;

/// A line as it was read.
type Line = Result<Submission, ApiError>;

/// How long a client may send nothing of a line that is awaited, and how long a line may take from its first byte.
const LINE_TIME_MAX: Duration = Duration::from_secs(30);

/// The most groups that are at the writer: one that is synced, one that is decided, one that waits for that.
const GROUPS_IN_FLIGHT_MAX: usize = 3;

problems! {
    OfBatch: SlowBody, UnsupportedMediaType, ClockFenced;
}

/// Post many transitions
///
/// The body is NDJSON with one transition a line, and can have any length. The response is NDJSON with one `BatchLine` a line, in the same
/// order: the result that a single request would have. An invalid line does not affect the others; empty lines are skipped. A line can have
/// up to 1 MiB. Read the response while you send. If the client stalls, its token expires or the node stops, a line reports that and the response ends: send
/// all lines without a result again. The response also ends after lines that were rejected because of the rate limit of the tenant, for
/// which they wait up to 60 seconds, or because the node accepts no writes.
#[utoipa::path(
    post,
    path = "/projections/transitions/batch",
    tag = "transitions",
    params(
        ("Plimsoll-Ack" = Option<String>, Header, pattern = "^(regions=)?[0-9]{1,9}$",
            description = "Where each transition must be on disk before its result: at `2` members, or in `regions=2`. With `1`, this node is enough. \
            By default, the node waits briefly for a second member of its region."),
        ("Plimsoll-Keep-Order" = Option<bool>, Header, description = "After a rejected line, reject later lines of the same artifact as \
            `held-back`, so that all of them can be sent again in order. A line with an invalid field holds back nothing."),
    ),
    request_body(content = String, content_type = "application/x-ndjson",
        description = "Lines with one `NewTransition` each, as JSON."),
    responses(
        (status = 200, description = "Lines with one `BatchLine` each, as JSON.", body = String,
            content_type = "application/x-ndjson"),
        OfBatch,
    ),
)]
pub(super) async fn post_batch(
    State(plane): State<Arc<ProjectionPlane>>,
    request: Request,
) -> Result<Response, ApiError> {
    let (head, body) = read_ahead(&plane.app, request).await.into_parts();
    let poster = plane.authorize_posts(&head.headers)?;
    NoQuery::of(&head.uri)?;
    let ack = wanted_ack(&head.headers)?;
    let series = if keeps_order(&head.headers)? { Series::in_order() } else { Series::default() };
    refuse_conditions(&head.headers)?;
    check_media_type(&head.headers, MediaType::Ndjson)?;
    let mut room = plane.app.requests.body_memory.of_tenant(&poster.tenant);
    room.grow_to(lines::BYTES_MAX)?;
    let mut batch = Batch {
        lines: Lines::new(body),
        intake: Intake::Open,
        sending: None,
        in_flight: VecDeque::new(),
        stopping: plane.app.stopping.clone(),
        revoked: Box::pin(plane.app.access.revoked(&head.headers, Need::POST_TRANSITIONS)),
        _permit: plane.app.requests.limits.batches.acquire_for(&poster.tenant)?,
        _room: room,
        sender: GroupSender::new(plane, poster, ack, series),
    };
    // A body that does not begin to arrive has an answer of its own, with a status of its own.
    batch.await_lines().await?;
    let content_type = [(header::CONTENT_TYPE, HeaderValue::from_static(MediaType::Ndjson.text()))];
    Ok((content_type, Body::from_stream(batch.answers())).into_response())
}

fn refuse_conditions(headers: &HeaderMap) -> Result<(), ApiError> {
    match [header::IF_MATCH, header::IF_NONE_MATCH].iter().find(|name| headers.contains_key(*name)) {
        Some(name) => Err(ApiError::bad_request(name.as_str(), "has no meaning for a batch")),
        None => Ok(()),
    }
}

type Pending<T> = Pin<Box<dyn Future<Output = T> + Send>>;

struct Batch {
    lines: Lines,
    intake: Intake,
    /// A group that waits for the tenant's rate and for room at the writer.
    sending: Option<Pending<Sent>>,
    /// The groups at the writer, oldest first.
    in_flight: VecDeque<Pending<Answers>>,
    stopping: watch::Receiver<bool>,
    /// Ends when the token does. It is not polled once the intake is closed.
    revoked: Pending<ApiError>,
    sender: GroupSender,
    _permit: Permit,
    _room: BodyReservation,
}

/// Whether more lines are taken.
enum Intake {
    Open,
    /// No more lines are read. The error is sent after the answers of all groups at the writer.
    Closed(Option<ApiError>),
}

impl Batch {
    fn answers(self) -> impl Stream<Item = std::io::Result<Bytes>> + Send {
        stream::unfold(self, |mut batch| async {
            let text = batch.next_answers().await?;
            Some((Ok(Bytes::from(text)), batch))
        })
    }

    /// The answers of the next group, or the line that ends the batch; nothing after it.
    async fn next_answers(&mut self) -> Option<Vec<u8>> {
        let mut stopping = self.stopping.clone();
        let began = Instant::now();
        loop {
            self.advance();
            let is_idle = self.sending.is_none() && self.in_flight.is_empty();
            let is_open = match &mut self.intake {
                Intake::Open => true,
                Intake::Closed(last) if is_idle => return last.take().map(problem_line),
                Intake::Closed(_) => false,
            };
            let in_flight = self.in_flight.front_mut();
            let has_answers_to_come = in_flight.is_some();
            let reads = is_open && self.lines.has_room();
            let deadline = self.lines.deadline(began);
            // Stopping first: it must not wait for a busy client. Then answers: they make room for what is read.
            tokio::select! {
                biased;
                () = stopped(&mut stopping), if is_open => self.close(Some(ApiError::stopping())),
                refusal = &mut self.revoked, if is_open => self.close(Some(refusal)),
                answers = ready(in_flight), if has_answers_to_come => {
                    self.in_flight.pop_front();
                    if answers.is_refused_as_a_whole {
                        self.close(None);
                    }
                    return Some(answers.text);
                }
                sent = ready(self.sending.as_mut()), if self.sending.is_some() => self.sent(sent),
                () = self.lines.fill(), if reads => {}
                () = sleep_until(deadline), if is_idle => self.close(Some(too_slow())),
            }
        }
    }

    /// Takes the next group on its way, if there is one and room for it; closes the intake at the end of the body.
    fn advance(&mut self) {
        if !matches!(self.intake, Intake::Open) || self.sending.is_some() {
            return;
        }
        if self.lines.is_empty() {
            if self.lines.at_end() {
                self.close(self.lines.is_broken().then(unreadable));
            }
        } else if self.in_flight.len() < GROUPS_IN_FLIGHT_MAX {
            let group = self.lines.take_group();
            self.sending = Some(Box::pin(self.sender.clone().send(group)));
        }
    }

    fn sent(&mut self, sent: Sent) {
        self.sending = None;
        if sent.waiting.is_refused() {
            self.close(None);
        } else if !sent.rest.is_empty() {
            self.sending = Some(Box::pin(self.sender.clone().send(sent.rest)));
        }
        self.in_flight.push_back(Box::pin(sent.waiting.answers(self.sender.clone())));
    }

    /// Takes no more lines, and forgets those that are not at the writer yet. The first end stands.
    fn close(&mut self, last: Option<ApiError>) {
        self.sending = None;
        if matches!(self.intake, Intake::Open) {
            self.intake = Intake::Closed(last);
        }
    }

    /// Returns once there is a line, or there are none any more.
    async fn await_lines(&mut self) -> Result<(), ApiError> {
        let began = Instant::now();
        while self.lines.is_empty() && !self.lines.at_end() {
            let deadline = self.lines.deadline(began);
            tokio::select! {
                biased;
                () = stopped(&mut self.stopping) => return Err(ApiError::stopping()),
                () = self.lines.fill() => {}
                () = sleep_until(deadline) => return Err(too_slow()),
            }
        }
        if *self.stopping.borrow() {
            return Err(ApiError::stopping());
        }
        if self.lines.is_empty() && self.lines.is_broken() {
            return Err(unreadable());
        }
        Ok(())
    }
}

/// Awaits the future; never returns if there is none.
async fn ready<T>(pending: Option<&mut Pending<T>>) -> T {
    match pending {
        Some(pending) => pending.await,
        None => std::future::pending().await,
    }
}

fn too_slow() -> ApiError {
    let seconds = LINE_TIME_MAX.as_secs();
    ApiError::new(Kind::SlowBody, format!("no whole line of the body arrived for {seconds} seconds"))
}
