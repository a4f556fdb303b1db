//! `POST /writes/undo`, `/writes/redo` and `/writes/erase`. Each request takes one bounded step, and `after` has all that the next one needs.

use std::collections::BTreeSet;
use std::sync::Arc;

use axum::extract::{Request, State};
use axum::response::{IntoResponse as _, Response};
use plimsoll_cluster::projection::acknowledging::Ack;
use plimsoll_cluster::projection::catching_up::CaughtUp;
use plimsoll_domain::projection::{Erasure, Field, Repair, Selection, SoughtText};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_storage::projection::{Position, RepairJob, RepairMode, RepairOrder, RepairStep as StoredStep};
use plimsoll_wire::http::v1::{EraseRequest, RepairStep, UndoRequest};
use serde::de::DeserializeOwned;

use super::author_check::{AuthorCheck, Checked};
use super::place::{position_of, sequence_at};
use super::{repair_report, selection};
use crate::http::access::Caller;
use crate::http::error::{ApiError, invalid};
use crate::http::extract::{NoQuery, from_json, read_whole, wanted_ack};
use crate::http::page::{self, List};
use crate::http::prefix_access::Repairer;
use crate::http::response::json;
use crate::problems;
use crate::projections::plane::ProjectionPlane;
use crate::projections::routes::replication::{Replication, Written};

const STEPS_LIST: List = List::with_letter(b's');

const FIELDS_MAX: usize = 256;

/// No value of a field is longer.
const CONTAINING_BYTES_MAX: usize = 4_096;

const EMPTY_SELECTION: &str =
    "must have at least one of author, since, until, prefix, artifact_id, transition_id and deletions";

problems! {
    OfRepair with JSON_BODY: PositionGone, ClockFenced, UnderReplicated, DiskFull;
}

/// Undo writes
///
/// Takes the selected transitions and deletions out of the merge. Each artifact gets the state that its remaining writes give. The writes stay
/// stored, and a retry of one stays undone. It needs the scope `write` or `projections:repair`. With a limited token, it selects only
/// writes within the prefixes for writing.
///
/// A request takes one step of up to 1,000 writes. Repeat it at the same node with `after` until `next` is `null`. The first step fetches the
/// writes of all other members, for up to ten seconds. It is safe to stop anywhere, and to start again at any node.
#[utoipa::path(
    post,
    path = "/writes/undo",
    tag = "writes",
    params(
        ("Plimsoll-Ack" = Option<String>, Header, pattern = "^(regions=)?[0-9]{1,9}$",
            description = "Where the step must be on disk before the response, as for a post."),
    ),
    request_body(content = UndoRequest, content_type = "application/json"),
    responses(
        (status = 200, description = "The step is done, and on the disk of this node.", body = RepairStep,
            headers(("Plimsoll-Copies" = u32, description = "The number of disks that are known to have the step. A dry run omits it."))),
        OfRepair,
    ),
)]
pub(super) async fn undo_writes(
    State(plane): State<Arc<ProjectionPlane>>,
    request: Request,
) -> Result<Response, ApiError> {
    let (sender, body) = read(&plane, plane.authorize_repair(request.headers())?, request).await?;
    take_step(&plane, sender, Intent::of_undo(Repair::Undo, body)?).await
}

/// Redo writes
///
/// Brings back the selected writes that are undone. The latest of undo and redo wins. It takes steps as an undo does, and needs the same scopes.
#[utoipa::path(
    post,
    path = "/writes/redo",
    tag = "writes",
    params(
        ("Plimsoll-Ack" = Option<String>, Header, pattern = "^(regions=)?[0-9]{1,9}$",
            description = "Where the step must be on disk before the response, as for a post."),
    ),
    request_body(content = UndoRequest, content_type = "application/json"),
    responses(
        (status = 200, description = "The step is done, and on the disk of this node.", body = RepairStep,
            headers(("Plimsoll-Copies" = u32, description = "The number of disks that are known to have the step. A dry run omits it."))),
        OfRepair,
    ),
)]
pub(super) async fn redo_writes(
    State(plane): State<Arc<ProjectionPlane>>,
    request: Request,
) -> Result<Response, ApiError> {
    let (sender, body) = read(&plane, plane.authorize_repair(request.headers())?, request).await?;
    take_step(&plane, sender, Intent::of_undo(Repair::Redo, body)?).await
}

/// Erase values
///
/// Removes titles, URLs or attributes from the selected transitions for good, even from hidden and undone ones. A transition then behaves as
/// if it had never named those fields. `remainders` names the places in which the text of `containing` stays.
/// Earlier backups keep the values. It takes steps as an undo does, and needs the scope `admin`.
#[utoipa::path(
    post,
    path = "/writes/erase",
    tag = "writes",
    params(
        ("Plimsoll-Ack" = Option<String>, Header, pattern = "^(regions=)?[0-9]{1,9}$",
            description = "Where the step must be on disk before the response, as for a post."),
    ),
    request_body(content = EraseRequest, content_type = "application/json"),
    responses(
        (status = 200, description = "The step is done, and on the disk of this node.", body = RepairStep,
            headers(("Plimsoll-Copies" = u32, description = "The number of disks that are known to have the step. A dry run omits it."))),
        OfRepair,
    ),
)]
pub(super) async fn erase_writes(
    State(plane): State<Arc<ProjectionPlane>>,
    request: Request,
) -> Result<Response, ApiError> {
    let (sender, body) = read(&plane, plane.authorize_erasure(request.headers())?, request).await?;
    take_step(&plane, sender, Intent::of_erasure(body)?).await
}

struct Sender {
    repairer: Repairer,
    ack: Option<Ack>,
}

async fn read<Body: DeserializeOwned>(
    plane: &ProjectionPlane,
    repairer: Repairer,
    request: Request,
) -> Result<(Sender, Body), ApiError> {
    let (head, body) = request.into_parts();
    NoQuery::of(&head.uri)?;
    let ack = wanted_ack(&head.headers)?;
    let text = read_whole(plane.app.requests.body_memory.of_tenant(&repairer.tenant), &head.headers, body).await?;
    Ok((Sender { repairer, ack }, from_json(&text)?))
}

/// A valid request.
struct Intent {
    repair: Repair,
    selection: Selection,
    is_author_shared: bool,
    is_dry_run: bool,
    after: Option<String>,
}

impl Intent {
    fn of_undo(repair: Repair, body: UndoRequest) -> Result<Self, ApiError> {
        let selection = selection::from_body(&body.selection)?;
        if selection.is_everything() {
            return Err(invalid("selection", EMPTY_SELECTION));
        }
        let is_author_shared = body.selection.shared_author;
        Ok(Self { repair, selection, is_author_shared, is_dry_run: body.dry_run, after: body.after })
    }

    fn of_erasure(body: EraseRequest) -> Result<Self, ApiError> {
        let selection = selection::from_body(&body.selection)?;
        match &body.containing {
            None if selection.is_everything() => return Err(invalid("selection", EMPTY_SELECTION)),
            None if body.fields.is_empty() => return Err(invalid("fields", "must not be empty without containing")),
            Some(text) if text.is_empty() || text.len() > CONTAINING_BYTES_MAX => {
                return Err(invalid("containing", format!("must have 1 to {CONTAINING_BYTES_MAX} bytes")));
            }
            _ => {}
        }
        if body.fields.len() > FIELDS_MAX {
            return Err(invalid("fields", format!("must have at most {FIELDS_MAX} items")));
        }
        let mut fields = BTreeSet::new();
        for (index, text) in body.fields.iter().enumerate() {
            fields.insert(Field::parse(text).map_err(|rule| invalid(&format!("fields[{index}]"), rule))?);
        }
        let sought = |text| SoughtText::new(text).ok_or_else(|| invalid("containing", "must have a visible character"));
        let repair = Repair::Erase(Erasure { fields, containing: body.containing.as_deref().map(sought).transpose()? });
        let is_author_shared = body.selection.shared_author;
        Ok(Self { repair, selection, is_author_shared, is_dry_run: body.dry_run, after: body.after })
    }
}

/// What one step of a repair passes to the next.
struct Progress {
    position: Position,
    started_at: UnixNanos,
    is_current: bool,
    has_examples: bool,
    author_check: AuthorCheck,
}

impl Progress {
    fn into_text(self) -> String {
        let Self { position, started_at, is_current, has_examples, author_check } = self;
        let author_check = serde_json::json!(author_check);
        page::encode(STEPS_LIST, &format!("{position} {} {is_current} {has_examples} {author_check}", started_at.get()))
    }

    fn parse(text: &str) -> Option<Self> {
        let text = page::decode(STEPS_LIST, text)?;
        let [position, started_at, is_current, has_examples, author_check] = Vec::from_iter(text.splitn(5, ' '))[..]
        else {
            return None;
        };
        Some(Self {
            position: position.parse().ok()?,
            started_at: UnixNanos::new(started_at.parse().ok()?),
            is_current: is_current.parse().ok()?,
            has_examples: has_examples.parse().ok()?,
            author_check: serde_json::from_str(author_check).ok()?,
        })
    }
}

async fn take_step(plane: &Arc<ProjectionPlane>, sender: Sender, intent: Intent) -> Result<Response, ApiError> {
    let Sender { repairer, ack } = sender;
    let Intent { repair, selection, is_author_shared, is_dry_run, after } = intent;
    // Examples show the values of artifacts, so a token that cannot read them gets none.
    let (selection, may_read) = (repairer.confine(selection)?, repairer.can_read_all());
    let Repairer { tenant, author, .. } = repairer;
    let projections = &plane.app.projections;
    let _permit = plane.app.requests.limits.batches.acquire_as(&Caller::with_token(&tenant))?;
    let (mut progress, caught_up) = match after {
        None => begin(plane).await,
        Some(text) => {
            let progress = Progress::parse(&text);
            (progress.ok_or_else(|| invalid("after", "must be the `next` of the previous response"))?, CaughtUp::ALONE)
        }
    };
    let Progress { position, started_at, is_current, has_examples, .. } = progress;
    let sequence = sequence_at(projections, position)?;
    let checked = if is_author_shared {
        Checked::Passed(sequence)
    } else {
        progress.author_check.advance(&plane.app, &tenant, &selection, sequence).await?
    };
    let mode = match (is_dry_run, may_read && !has_examples) {
        (false, _) => RepairMode::Apply,
        (true, false) => RepairMode::Count,
        (true, true) => RepairMode::CountWithExamples,
    };
    let order = RepairOrder { repair, author, started_at, is_current };
    let job = RepairJob { order, selection, mode };
    plane.clock_checked().await;
    let replication = (mode == RepairMode::Apply).then(|| Replication::begin(plane, ack, Written::Repair));
    let step = match checked {
        Checked::UpTo(sequence) => StoredStep { next: Some(sequence), ..StoredStep::default() },
        Checked::Passed(sequence) => projections.repair(&tenant, &job, sequence).await?,
    };
    if mode == RepairMode::Apply && step.changed > 0 {
        let RepairOrder { repair, author, .. } = &job.order;
        plane.writes.repaired(repair, step.changed);
        tracing::info!(%tenant, %author, ?repair, writes = step.changed, "repaired writes");
    }
    // A step that changes nothing waits too: it may be the retry of one whose response was lost.
    let copies = match replication {
        Some(replication) => {
            let writes = usize::try_from(step.changed).unwrap_or(usize::MAX);
            Some(replication.of_feed(projections.own_facts_up_to(), writes).await?)
        }
        None => None,
    };
    let has_examples = has_examples || !step.examples.is_empty();
    let next =
        step.next.map(|sequence| Progress { position: position_of(projections, sequence), has_examples, ..progress });
    let body = json(&RepairStep {
        changed: step.changed,
        unchanged: step.unchanged,
        none_selected: !step.has_selected,
        examples: step.examples.into_iter().map(repair_report::example).collect(),
        remainders: step.remainders.into_iter().map(repair_report::remainder).collect(),
        left_without_status: step.left_without_status.into_iter().map(String::from).collect(),
        started_at: started_at.to_text(),
        current: is_current,
        regions_missing: caught_up.regions_missing.iter().map(ToString::to_string).collect(),
        members_reached: caught_up.reached.iter().filter(|_| !is_current).map(ToString::to_string).collect(),
        next: next.map(Progress::into_text),
    });
    Ok((copies, body).into_response())
}

/// Fetches the writes of the other members. Returns the start of the repair, and the members whose writes the node has now.
async fn begin(plane: &ProjectionPlane) -> (Progress, CaughtUp) {
    let mut caught_up = match &plane.app.cluster {
        Some(cluster) => cluster.catch_up_with_all().await,
        None => CaughtUp { is_current: !plane.app.lacks_peer_port, ..CaughtUp::ALONE },
    };
    let projections = &plane.app.projections;
    let started_at = projections.progress().latest;
    caught_up.reached.push(projections.identity().node);
    let progress = Progress {
        position: position_of(projections, 0),
        started_at,
        is_current: caught_up.is_current,
        has_examples: false,
        author_check: AuthorCheck::default(),
    };
    (progress, caught_up)
}
