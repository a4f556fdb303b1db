//! Sends a group of lines to the writer, and builds their answers.
//!
//! A group waits for the tenant's rate, and goes on with as many lines as there is rate for: so a batch flows at the
//! rate, however small that is, and what others post meanwhile takes a share and not its place.

use std::collections::BTreeMap;
use std::num::NonZeroU32;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use plimsoll_cluster::projection::acknowledging::Ack;
use plimsoll_domain::id::{ArtifactId, TransitionId};
use plimsoll_domain::projection::{FactKey, Transition};
use plimsoll_storage::Accepted;
use plimsoll_storage::error::WriteError;
use plimsoll_storage::projection::{Enqueued, Outcome, Series};
use plimsoll_wire::http::v1::{BatchBody, BatchLine};

use super::Line;
use crate::http::error::ApiError;
use crate::http::prefix_access::Poster;
use crate::projections::plane::ProjectionPlane;
use crate::projections::routes::replication::{Copies, Replication, Written};
use crate::projections::routes::{accepted_write, submitting};

/// How long the next line waits for the tenant's rate before it and what follows are refused.
const RATE_PATIENCE: Duration = Duration::from_secs(60);

/// About what the answer of an accepted line occupies.
const ANSWER_BYTES: usize = 300;

/// Takes the groups of one batch to the writer.
#[derive(Clone)]
pub(super) struct GroupSender {
    plane: Arc<ProjectionPlane>,
    poster: Poster,
    replication: Arc<Replication>,
    series: Series,
}

/// The result of sending a group.
pub(super) struct Sent {
    pub(super) waiting: Waiting,
    /// The lines there was no rate for yet.
    pub(super) rest: Vec<Line>,
}

/// Lines whose answers are to come, in order.
pub(super) struct Waiting {
    lines: Vec<Named>,
    fate: Fate,
}

/// The ids of a line, or its parse error.
type Named = Result<Remembered, ApiError>;

/// The names a line gives, and all of it where the members may have to be asked.
struct Remembered {
    artifact: ArtifactId,
    transition: TransitionId,
    whole: Option<Transition>,
}

/// What becomes of the lines that could be read.
enum Fate {
    /// There are none.
    Nothing,
    Enqueued(Enqueued),
    /// All are refused, and so is everything after them.
    Refused(ApiError),
}

/// The answers of a group.
pub(super) struct Answers {
    pub(super) text: Vec<u8>,
    /// Then nothing that comes after the group is decided.
    pub(super) is_refused_as_a_whole: bool,
}

impl GroupSender {
    pub(super) fn new(plane: Arc<ProjectionPlane>, poster: Poster, ack: Option<Ack>, series: Series) -> Self {
        let replication = Arc::new(Replication::begin(&plane, ack, Written::Transition));
        Self { plane, poster, replication, series }
    }

    /// Enqueues as many lines as the rate limit allows, at least one; waits for that, and for room at the writer. If it is cancelled,
    /// nothing was sent.
    pub(super) async fn send(self, mut lines: Vec<Line>) -> Sent {
        let wanted = u32::try_from(lines.len()).ok().and_then(NonZeroU32::new).expect("a group has 1 to 256 lines");
        match self.plane.app.rate_limits.take_some(&self.poster.tenant, wanted, RATE_PATIENCE).await {
            Ok(granted) => {
                let granted = usize::try_from(granted.get()).expect("no more than was asked for");
                let rest = lines.split_off(granted);
                Sent { waiting: self.enqueue(lines).await, rest }
            }
            Err(error) => {
                let lines = lines.into_iter().map(|line| line.map(|line| Remembered::of(&line.transition))).collect();
                Sent { waiting: Waiting { lines, fate: Fate::Refused(error) }, rest: Vec::new() }
            }
        }
    }

    async fn enqueue(&self, lines: Vec<Line>) -> Waiting {
        let mut posts = Vec::with_capacity(lines.len());
        let lines = lines
            .into_iter()
            .map(|line| {
                let post = self.poster.admit(line?)?;
                let mut remembered = Remembered::of(&post.transition);
                if submitting::may_need_members(&self.plane, &post.transition) {
                    remembered.whole = Some(post.transition.clone());
                }
                posts.push(post);
                Ok(remembered)
            })
            .collect();
        let fate = if posts.is_empty() {
            Fate::Nothing
        } else {
            self.plane.clock_checked().await;
            match self
                .plane
                .app
                .projections
                .enqueue(&self.poster.tenant, &self.poster.author, posts, &self.series)
                .await
            {
                Ok(enqueued) => Fate::Enqueued(enqueued),
                Err(error) => Fate::Refused(error.into()),
            }
        };
        Waiting { lines, fate }
    }

    /// Counts a refusal that did not come from the store.
    fn refused(&self, error: ApiError) -> ApiError {
        self.plane.writes.refused(&error.problem);
        error
    }
}

impl Remembered {
    fn of(transition: &Transition) -> Self {
        Self { artifact: transition.artifact.clone(), transition: transition.id.clone(), whole: None }
    }
}

impl Waiting {
    /// Whether it is known already that nothing after the group is decided.
    pub(super) const fn is_refused(&self) -> bool {
        matches!(self.fate, Fate::Refused(_))
    }

    /// The answers, once the lines are durable or refused.
    pub(super) async fn answers(self, sender: GroupSender) -> Answers {
        let mut is_refused_as_a_whole = self.is_refused();
        let (mut outcomes, refusal) = match self.fate {
            Fate::Nothing => (Vec::new().into_iter(), None),
            Fate::Enqueued(enqueued) => (enqueued.outcomes().await.into_iter(), None),
            Fate::Refused(error) => (Vec::new().into_iter(), Some(error)),
        };
        let mut copies = copies(&sender, &self.lines, outcomes.as_slice()).await.into_iter();
        let mut text = Vec::with_capacity(self.lines.len() * ANSWER_BYTES);
        let mut instead = unverifiable(&sender, &self.lines, outcomes.as_slice()).await;
        for (place, line) in self.lines.into_iter().enumerate() {
            let Remembered { artifact, transition, .. } = match line {
                Ok(remembered) => remembered,
                Err(error) => {
                    push_problem(&mut text, sender.refused(error));
                    continue;
                }
            };
            let outcome: Outcome = match (&refusal, outcomes.next()) {
                (Some(error), _) => {
                    push_problem(&mut text, sender.refused(error.clone()));
                    continue;
                }
                (None, outcome) => outcome.expect("there is an outcome for each post"),
            };
            if let Some(error) = instead.remove(&place) {
                push_problem(&mut text, sender.refused(error));
                continue;
            }
            is_refused_as_a_whole |= outcome.as_ref().is_err_and(is_of_the_whole_group);
            let settled = accepted_write::count_outcome(&sender.plane, outcome);
            let with_copies = |accepted| Ok((accepted, copies.next().expect("each accepted line has waited")?));
            match settled.and_then(with_copies) {
                Ok((accepted, Copies(copies))) => {
                    let body = BatchBody::Accepted(accepted_write::body(&artifact, &transition, &accepted));
                    let status = accepted_write::status(&accepted);
                    push_line(&mut text, &BatchLine { status, body, copies: Some(copies) });
                }
                Err(error) => push_problem(&mut text, error),
            }
        }
        Answers { text, is_refused_as_a_whole }
    }
}

/// The lines and what became of them, each with its place.
fn decided<'a>(
    lines: &'a [Named],
    outcomes: &'a [Outcome],
) -> impl Iterator<Item = (usize, &'a Remembered, &'a Outcome)> {
    let readable = lines.iter().enumerate().filter_map(|(place, line)| Some((place, line.as_ref().ok()?)));
    readable.zip(outcomes).map(|((place, line), outcome)| (place, line, outcome))
}

/// Waits for the copies of the accepted lines, and returns an outcome for each of them. The feed confirms new transitions, and the
/// members are asked about the others.
async fn copies(sender: &GroupSender, lines: &[Named], outcomes: &[Outcome]) -> Vec<Result<Copies, ApiError>> {
    let replication = &sender.replication;
    let can_use_feed = replication.can_use_feed();
    let accepted = || decided(lines, outcomes).filter_map(|(_, line, outcome)| Some((line, outcome.as_ref().ok()?)));
    let in_feed = |accepted: &Accepted| accepted.stored_at.filter(|_| can_use_feed);
    let sequences = Vec::from_iter(accepted().filter_map(|(_, accepted)| in_feed(accepted)));
    let keys: Vec<FactKey> = accepted()
        .filter(|(_, accepted)| in_feed(accepted).is_none())
        .map(|(line, accepted)| accepted.key(&sender.poster.tenant, &line.artifact, &line.transition))
        .collect();
    let of_feed = match sequences.last() {
        Some(last) => Some(replication.of_feed(*last, sequences.len()).await),
        None => None,
    };
    let mut of_facts = if keys.is_empty() { Vec::new() } else { replication.of_facts(&keys).await }.into_iter();
    let outcome = |(_, accepted)| if in_feed(accepted).is_some() { of_feed.clone() } else { of_facts.next() };
    accepted().filter_map(outcome).collect()
}

/// Asks the members about the lines that were refused for a ref that is not known here, all at once. Returns what is to be
/// said instead, by the place of the line.
async fn unverifiable(sender: &GroupSender, lines: &[Named], outcomes: &[Outcome]) -> BTreeMap<usize, ApiError> {
    let asking = decided(lines, outcomes).filter_map(|(place, line, outcome)| {
        let transition = line.whole.as_ref()?;
        let key = submitting::unknown_ref(outcome)?;
        Some(async move {
            let asked = submitting::ask_about_line(&sender.plane, &sender.poster.tenant, transition, key).await;
            asked.err().map(|error| (place, error))
        })
    });
    join_all(asking).await.into_iter().flatten().collect()
}

/// Whether a write was refused with all of its group, and with everything that follows in its series: for a reason that
/// is not its own.
const fn is_of_the_whole_group(error: &WriteError) -> bool {
    matches!(
        error,
        WriteError::Overloaded { .. }
            | WriteError::DiskFull { .. }
            | WriteError::Fenced(_)
            | WriteError::Unavailable(_)
            | WriteError::Failed(_)
    )
}

/// A line that tells a problem.
pub(super) fn problem_line(error: ApiError) -> Vec<u8> {
    let mut text = Vec::new();
    push_problem(&mut text, error);
    text
}

fn push_problem(text: &mut Vec<u8>, error: ApiError) {
    let status = error.problem.status;
    push_line(text, &BatchLine { status, body: BatchBody::Problem(*error.problem), copies: None });
}

fn push_line(text: &mut Vec<u8>, line: &BatchLine) {
    serde_json::to_writer(&mut *text, line).expect("texts and numbers are JSON");
    text.push(b'\n');
}
