//! Posting many transitions in one request.
//!
//! Order matters within an artifact: of two transitions the one accepted later decides the status. So the lines that
//! need another attempt go in their order, and a line is *not* sent again once a later transition of its artifact was
//! accepted: it would be stamped after that one and put an old status over a newer. Such a line keeps its transient
//! answer, for its owner to look at. A node ends a batch at the first line that it may take later, so that this hardly
//! happens: what follows has no answer, and goes with that line into the next attempt. A line with `occurred_at`, and a
//! callback that only resolves refs, are safe in any order, and always sent again.
//!
//! The next attempt may be at another node. What was accepted there or here is one transition, so nothing is lost or
//! doubled. But the order has to hold over both nodes' clocks, and the other one may be behind: see
//! [`RecentWrites::pause_before`](crate::recent_writes::RecentWrites::pause_before).

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use futures_util::{Stream, stream};
use http::header::{ACCEPT, CONTENT_LENGTH, CONTENT_TYPE};
use http::{HeaderMap, HeaderValue, Method, StatusCode};
use plimsoll_wire::http::v1::{BatchBody, BatchLine, NewTransition};
use plimsoll_wire::problem::{Kind, Problem};
use serde::Deserialize;
use tokio::time::Instant;

use crate::attempts::{Attempts, Repeat};
use crate::call::{Client, pause};
use crate::error::{Cause, Error, Failure, TransportError, is_transient_status};
use crate::lines::{Lines, unless_silent};
use crate::recent_writes::DRIFT_MAX;
use crate::route::Route;
use crate::transport::read_refusal;

/// The most lines [`Client::post_batch`] takes: they and their answers are held in memory.
pub const BATCH_LINES_MAX: usize = 10_000;

/// No line of an answer is longer: four short fields, or a problem document.
const ANSWER_LINE_BYTES_MAX: usize = 64 * 1024;

/// The piece in which a body is handed to the connection, so that progress shows on a slow one.
const PIECE_BYTES: usize = 64 * 1024;

/// A node lets a group of lines wait this long for the tenant's rate before it answers them.
const RATE_PATIENCE: Duration = Duration::from_mins(1);

const PATH: &str = "/projections/transitions/batch";

/// A batch that was not answered to the end.
#[derive(Debug, thiserror::Error)]
#[error("{error}")]
pub struct BatchFailure {
    /// The results by line; `None` if the outcome is unknown, or the line can be accepted later. Continue at the first
    /// `None`: all lines before it have a final result. Do not post a rejected line again if a later transition of its
    /// artifact was accepted.
    pub answers: Vec<Option<BatchLine>>,
    /// The error that ended the batch.
    #[source]
    pub error: Error,
}

/// What becomes of an artifact's lines after one that is refused.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Gaps {
    /// They are taken all the same.
    Skipped,
    /// They are refused with it.
    HoldBack,
}

impl Client {
    /// Posts transitions, one JSON text a line, and returns one result a line. Lines without a result, or with a
    /// temporary failure, are retried.
    ///
    /// A result is a temporary failure (such as 429 or 503) only if the line must not be retried, because it sets a value and has
    /// no `occurred_at`, and a later transition of its artifact was accepted. There can be up to [`BATCH_LINES_MAX`] lines. A line cannot be empty or
    /// have a line feed.
    ///
    /// If the batch moves to another node, or goes to another node than the last post of this client, the client first
    /// waits until two seconds after that post. This keeps the order of the lines although the clocks of the two nodes
    /// differ, up to the default `max_drift`. Behind a load balancer, the batch goes to the node of that post within this time.
    ///
    /// # Errors
    /// The whole batch was rejected, the token has expired, a line is `under-replicated` for [`Client::with_ack`], or the retries are
    /// exhausted. The error has the results so far.
    pub async fn post_batch(&self, lines: &[Bytes]) -> Result<Vec<BatchLine>, Box<BatchFailure>> {
        self.post_lines(lines, Gaps::Skipped).await
    }

    /// Like [`Self::post_batch`], but after a rejected line, later lines of the same artifact are rejected too, as
    /// [`Kind::HeldBack`]. So you can correct and resend all of them in order, and no old status comes back. A line
    /// with an invalid field holds back nothing, and neither do nodes of versions without this feature.
    ///
    /// # Errors
    /// As [`Self::post_batch`].
    pub async fn post_batch_in_order(&self, lines: &[Bytes]) -> Result<Vec<BatchLine>, Box<BatchFailure>> {
        self.post_lines(lines, Gaps::HoldBack).await
    }

    async fn post_lines(&self, lines: &[Bytes], gaps: Gaps) -> Result<Vec<BatchLine>, Box<BatchFailure>> {
        let mut progress = BatchProgress { answers: vec![None; lines.len()], open: (0..lines.len()).collect() };
        let shared = self.shared();
        if let Err(cause) = check_lines(lines) {
            return Err(Box::new(BatchFailure { answers: progress.answers, error: Error::unsent(cause) }));
        }
        let (mut at, mut attempts) = (shared.pool.pick().await, Attempts::begin());
        while !progress.open.is_empty() {
            let drift = shared.recent_writes().pause_before(at, Instant::now());
            pause(drift).await;
            let sent = std::mem::take(&mut progress.open);
            let mut route = self.route(at, Repeat::Idempotent);
            route.require(shared.recent_writes().node_for_batch(at, Instant::now()));
            let result = self.post_once(&mut route, lines, &sent, &mut progress, gaps).await;
            self.remember_answers(&route, sent.iter().filter_map(|index| progress.answers[*index].as_ref()));
            if gaps == Gaps::HoldBack {
                progress.hold_back(lines);
            }
            progress.retain_retryable(lines);
            if progress.open.len() < sent.len() {
                // The node took this token, so a long batch can outlast any number of them.
                attempts.was_unauthenticated = false;
            }
            let failure = match result {
                Ok(()) if progress.open.is_empty() => break,
                Ok(()) => progress.open_problem(),
                Err(failure) if is_cut_off(&failure.cause) && progress.open == sent => {
                    attempts.doubt();
                    self.ask_refusal(&mut route).await.unwrap_or(failure)
                }
                // After that time, any node can take the batch.
                Err(failure) if failure.cause.is_misdirected() => Failure { retry_after: Some(DRIFT_MAX), ..failure },
                Err(failure) => failure,
            };
            match attempts.retry(at, failure, Repeat::Idempotent, shared).await {
                Ok(next) => at = next,
                Err(error) => return Err(Box::new(BatchFailure { answers: progress.into_answers(), error })),
            }
        }
        shared.pool.succeeded(at);
        Ok(progress.answers.into_iter().flatten().collect())
    }

    fn remember_answers<'a>(&self, route: &Route, answers: impl Iterator<Item = &'a BatchLine>) {
        let mut recent_writes = self.shared().recent_writes();
        for answer in answers {
            match &answer.body {
                BatchBody::Accepted(body) if answer.status == 201 => recent_writes.accepted(body),
                BatchBody::Accepted(body) => recent_writes.repeated(body),
                BatchBody::Problem(_) => continue,
            }
            recent_writes.record_node(route.at, route.node(), Instant::now());
        }
    }

    /// Posts the lines `sent` and takes their answers.
    async fn post_once(
        &self,
        route: &mut Route,
        lines: &[Bytes],
        sent: &[usize],
        progress: &mut BatchProgress,
        gaps: Gaps,
    ) -> Result<(), Failure> {
        progress.open = sent.to_vec();
        let mut body = BytesMut::with_capacity(sent.iter().map(|index| lines[*index].len() + 1).sum());
        for index in sent {
            body.extend_from_slice(&lines[*index]);
            body.extend_from_slice(b"\n");
        }
        let mut answers = self.open_batch(route, body.freeze(), gaps).await?;
        let mut due = sent.iter();
        let mut is_ended = false;
        while let Some(answer) = answers.next_line().await? {
            match (due.next(), &answer.body) {
                (Some(index), _) => {
                    is_ended = may_be_taken_later(&answer);
                    progress.answers[*index] = Some(answer);
                }
                // A node that stops says so in a line of its own, wherever it is.
                (None, BatchBody::Problem(_)) => break,
                (None, BatchBody::Accepted(_)) => {
                    let what = "more answers than lines";
                    return Err(Cause::UnexpectedAnswer { status: StatusCode::OK, what }.into());
                }
            }
        }
        match due.next() {
            None => Ok(()),
            // The node ended the batch there; the round knows why.
            Some(_) if is_ended => Ok(()),
            Some(_) => Err(Cause::Dropped(TransportError::ended()).into()),
        }
    }

    /// Why the node refuses batches, if it does. A node may answer and close before it has read a long body; then
    /// the answer is lost with the connection, and looks like a passing fault. An empty batch brings it back.
    async fn ask_refusal(&self, route: &mut Route) -> Option<Failure> {
        let refusal = self.open_batch(route, Bytes::new(), Gaps::Skipped).await.err()?;
        matches!(refusal.cause, Cause::Problem(_)).then_some(refusal)
    }

    async fn open_batch(&self, route: &mut Route, body: Bytes, gaps: Gaps) -> Result<BatchAnswers, Failure> {
        let mut headers = batch_headers(&body);
        if let Some(ack) = self.ack() {
            ack.add_to(&mut headers);
        }
        if gaps == Gaps::HoldBack {
            headers.insert("plimsoll-keep-order", HeaderValue::from_static("true"));
        }
        let silence = self.shared().timeout.saturating_add(RATE_PATIENCE);
        let transport = self.shared().pool.transport(route.at);
        loop {
            route.address(&mut headers);
            let sending = transport.send_stream((Method::POST, PATH), headers.clone(), pieces(body.clone()), silence);
            let (answer, sent) = sending.await?;
            let has_missed = route.has_missed(&answer, transport);
            if answer.status() == StatusCode::OK {
                let lines = Lines::new(answer.into_body(), ANSWER_LINE_BYTES_MAX);
                return Ok(BatchAnswers { lines, silence, sent });
            }
            let refusal = tokio::time::timeout(silence, read_refusal(answer)).await;
            if !has_missed {
                return Err(refusal.unwrap_or_else(|_| Cause::Timeout { after: silence }.into()));
            }
        }
    }
}

fn batch_headers(body: &[u8]) -> HeaderMap {
    let mut headers = HeaderMap::new();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/x-ndjson"));
    headers.insert(ACCEPT, HeaderValue::from_static("application/x-ndjson, application/problem+json"));
    // With it the node reads the body before it answers, as nginx needs.
    headers.insert(CONTENT_LENGTH, body.len().into());
    headers
}

/// Whether an answer may have been lost in part or in whole.
fn is_cut_off(cause: &Cause) -> bool {
    match cause {
        Cause::Dropped(_) => true,
        Cause::UnexpectedAnswer { status, .. } => !status.is_success(),
        _ => false,
    }
}

/// The answers to a batch, as they come.
struct BatchAnswers {
    lines: Lines,
    silence: Duration,
    sent: Arc<AtomicU64>,
}

impl BatchAnswers {
    /// The answer to the next line; `None` when the node has answered all it received. A connection that is silent both
    /// ways for too long is given up.
    async fn next_line(&mut self) -> Result<Option<BatchLine>, Cause> {
        let silence = self.silence;
        let line = unless_silent(silence, || self.sent.load(Ordering::Relaxed), self.lines.next())
            .await
            .ok_or(Cause::Timeout { after: silence })??;
        let unreadable = Cause::UnexpectedAnswer { status: StatusCode::OK, what: "a line is not a batch's answer" };
        line.map(|line| serde_json::from_slice(&line).map_err(|_| unreadable)).transpose()
    }
}

/// The state of a batch between two attempts.
struct BatchProgress {
    answers: Vec<Option<BatchLine>>,
    /// The lines that are to be sent, in order.
    open: Vec<usize>,
}

impl BatchProgress {
    /// Decides which lines that were sent stay open: those without an answer, and those with a transient one that no
    /// later transition of the same artifact has overtaken.
    fn retain_retryable(&mut self, lines: &[Bytes]) {
        let is_done = |answer: &Option<BatchLine>| answer.as_ref().is_some_and(|line| !may_be_taken_later(line));
        if self.open.iter().all(|index| is_done(&self.answers[*index])) {
            self.open.clear();
            return;
        }
        let mut last_accepted: BTreeMap<&str, usize> = BTreeMap::new();
        for (index, answer) in self.answers.iter().enumerate() {
            if let Some(BatchLine { body: BatchBody::Accepted(accepted), .. }) = answer {
                last_accepted.insert(&accepted.artifact_id, index);
            }
        }
        self.open.retain(|index| match &self.answers[*index] {
            None => true,
            answer if is_done(answer) => false,
            // The line is stored already, so it keeps its place. As a result, it would pass for a rejected one.
            Some(answer) if refusal(answer).and_then(Problem::known_kind) == Some(Kind::UnderReplicated) => true,
            Some(_) if is_safe_in_any_order(&lines[*index]) => true,
            Some(_) => !artifact_id(&lines[*index]).is_some_and(|artifact_id| {
                last_accepted.get(artifact_id.as_str()).is_some_and(|accepted| accepted > index)
            }),
        });
    }

    /// Brings what was held back behind a line that is sent again into the next attempt, and holds back what has no answer behind one
    /// that is refused for good.
    fn hold_back(&mut self, lines: &[Bytes]) {
        if self.open.iter().all(|index| self.answers[*index].as_ref().is_some_and(|line| refusal(line).is_none())) {
            return;
        }
        // For each artifact that is blocked by a line: whether that line may be accepted later.
        let mut blocked: BTreeMap<String, bool> = BTreeMap::new();
        for index in &self.open {
            let Some(artifact_id) = artifact_id(&lines[*index]) else { continue };
            let answer = &mut self.answers[*index];
            let Some(line) = answer else {
                if !*blocked.entry(artifact_id).or_insert(true) {
                    *answer = Some(held_back());
                }
                continue;
            };
            match refusal(line).map(Problem::known_kind) {
                None | Some(Some(Kind::TransitionConflict)) => {}
                Some(Some(Kind::HeldBack)) if blocked.get(&artifact_id) == Some(&true) => *answer = None,
                // It would be taken in a request that does not know of the refusal.
                Some(_) if may_be_taken_later(line) && blocked.get(&artifact_id) == Some(&false) => {
                    *answer = Some(held_back());
                }
                Some(_) => drop(blocked.entry(artifact_id).or_insert(may_be_taken_later(line))),
            }
        }
    }

    /// What the first line that stays open was answered with.
    fn open_problem(&self) -> Failure {
        let problem = self.open.iter().find_map(|index| match &self.answers[*index] {
            Some(BatchLine { status, body: BatchBody::Problem(problem), .. }) => {
                Some(Problem { status: *status, ..problem.clone() })
            }
            _ => None,
        });
        match problem {
            Some(problem) => Cause::Problem(Box::new(problem)).into(),
            None => Cause::Dropped(TransportError::ended()).into(),
        }
    }

    fn into_answers(mut self) -> Vec<Option<BatchLine>> {
        for index in self.open {
            self.answers[index] = None;
        }
        self.answers
    }
}

/// Whether a line was refused for a reason that may pass: then nothing after it must be taken before it. A full disk does
/// not pass by itself, so it is not waited for; but the line is not refused for good either. The same holds for an expired token.
fn may_be_taken_later(answer: &BatchLine) -> bool {
    let Some(problem) = refusal(answer) else { return false };
    is_transient_status(answer.status) || matches!(problem.known_kind(), Some(Kind::DiskFull | Kind::Unauthenticated))
}

const fn refusal(answer: &BatchLine) -> Option<&Problem> {
    match &answer.body {
        BatchBody::Problem(problem) => Some(problem),
        BatchBody::Accepted(_) => None,
    }
}

fn held_back() -> BatchLine {
    let problem = Problem::new(Kind::HeldBack, "an earlier transition of its artifact was refused");
    BatchLine { status: problem.status, body: BatchBody::Problem(problem), copies: None }
}

fn artifact_id(line: &[u8]) -> Option<String> {
    #[derive(Deserialize)]
    struct Named {
        artifact_id: String,
    }
    serde_json::from_slice::<Named>(line).ok().map(|named| named.artifact_id)
}

/// Whether a line cannot put an old value over a newer one: it has a time, or only resolves refs.
fn is_safe_in_any_order(line: &[u8]) -> bool {
    let Ok(line) = serde_json::from_slice::<NewTransition>(line) else { return false };
    line.occurred_at.is_some() || !line.has_values()
}

fn check_lines(lines: &[Bytes]) -> Result<(), Cause> {
    let refuse = |rule| Err(Cause::InvalidArgument { argument: "the batch", rule });
    if lines.len() > BATCH_LINES_MAX {
        return refuse("it has more than 10,000 lines");
    }
    if lines.iter().any(|line| line.contains(&b'\n') || line.trim_ascii().is_empty()) {
        return refuse("a line is empty or holds a line feed");
    }
    Ok(())
}

fn pieces(body: Bytes) -> impl Stream<Item = Bytes> + Send + 'static {
    stream::iter((0..body.len()).step_by(PIECE_BYTES).map(move |start| {
        let end = body.len().min(start + PIECE_BYTES);
        body.slice(start..end)
    }))
}
