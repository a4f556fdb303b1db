//! `GET /projections/{artifact_id}/transitions`.

use axum::response::Response;
use http::HeaderMap;
use plimsoll_domain::id::ArtifactId;
use plimsoll_domain::projection::{Decider, Place, RefMark, Transition};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_storage::projection::{Past, Undone};
use plimsoll_wire::http::v1::{HistoryEntry, HistoryPage, RefName, Said};

use super::amendments::amendments;
use super::artifact_path::{ArtifactPath, ArtifactReader};
use super::cursor::not_found;
use super::explanation::said;
use super::past::authorize_removed;
use super::position::{AtLeast, PreferWait};
use super::projection;
use super::retirement::retirement;
use crate::http::access::Caller;
use crate::http::app::App;
use crate::http::error::ApiError;
use crate::http::extract::{Query, true_or_false};
use crate::http::page::{self, List, Paging};
use crate::http::prefix_access::Reader;
use crate::http::response::cacheable_json;
use crate::parameters;
use crate::projections::routes::cursor::OfCursor;

const HISTORY_LIST: List = List::with_letter(b'h');

parameters! {
    pub(super) struct Reach in Query {
        /// With `true`, a deleted artifact is answered too: with its `retirement`, and its transitions until they are purged. The setting
        /// `anon_projections` does not allow this without an API token.
        retired: Option<bool> = true_or_false,
        /// Like `retired`, and an artifact that has come back is also answered with its latest `retirement` and what that has hidden.
        hidden: Option<bool> = true_or_false,
        /// With `true`, the transitions that are undone are listed too, even if the artifact has no status without them. Like `retired`, it
        /// is not allowed by `anon_projections`.
        undone: Option<bool> = true_or_false,
    }
}

/// Read the history of an artifact
///
/// The transition that happened last comes first: by `occurred_at`, or else by the time of its first acceptance. A page can have fewer than
/// `limit` items and still have a next one.
#[utoipa::path(
    get,
    path = "/projections/{artifact_id}/transitions",
    tag = "projections",
    params(
        ArtifactPath,
        Reach,
        Paging,
        AtLeast,
        PreferWait,
    ),
    responses((status = 200, description = "A page of the history.", body = HistoryPage), OfCursor),
)]
pub(super) async fn get_history(
    app: App,
    ArtifactReader(Reader { caller, .. }, artifact): ArtifactReader,
    Query(((reach, paging), at_least)): Query<((Reach, Paging), AtLeast)>,
    headers: HeaderMap,
) -> Result<Response, ApiError> {
    let reading = read(&app, (&caller, &headers), artifact, reach, paging);
    at_least.then(&app, (&caller, &headers), reading).await
}

async fn read(
    app: &App,
    (caller, headers): (&Caller, &HeaderMap),
    artifact: ArtifactId,
    Reach { retired, hidden, undone }: Reach,
    paging: Paging,
) -> Result<Response, ApiError> {
    let tenant = &caller.tenant;
    let limit = paging.limit();
    let before = paging.after(HISTORY_LIST, Place::parse)?;
    let turns = &app.requests.turns;
    let wants_retired = retired == Some(true) || hidden == Some(true);
    let undone = if undone == Some(true) { Undone::Included } else { Undone::LeftOut };
    if wants_retired || undone == Undone::Included {
        authorize_removed(app, (caller, headers))?;
    }
    let mut of_retired = None;
    if wants_retired {
        let read = || app.projections.hidden_history(tenant, &artifact, before, limit, undone);
        of_retired = turns.run(caller, read).await??;
        of_retired.take_if(|(latest, _)| latest.is_revived && hidden != Some(true));
    }
    let (retirement, page) = match of_retired {
        Some((latest, page)) => (Some(retirement(&latest)), Some(page)),
        None if undone == Undone::Included => {
            (None, turns.run(caller, || app.projections.history_with_undone(tenant, &artifact, before, limit)).await??)
        }
        None => (None, turns.run(caller, || app.projections.history(tenant, &artifact, before, limit)).await??),
    };
    let Some(page) = page else { return Err(not_found(app, tenant, &artifact).await) };
    Ok(cacheable_json(&HistoryPage {
        items: page.items.iter().filter_map(|past| entry(past, caller)).collect(),
        next: page.next.map(|place| page::encode(HISTORY_LIST, &place.to_string())),
        retirement,
    }))
}

fn entry(Past { fact, status, repeats, is_lost }: &Past, caller: &Caller) -> Option<HistoryEntry> {
    let Said { transition_id, stamp, occurred_at, author } = said(&Decider::of(fact)?, caller);
    let produced_refs = projection::produced_refs(fact.refs());
    let callback = fact.transition()?.status.is_none();
    let Transition { metadata, since, .. } = fact.transition()?;
    Some(HistoryEntry {
        transition_id,
        status: status.to_string(),
        title: metadata.title.as_ref().map(ToString::to_string),
        url: metadata.url.as_ref().map(ToString::to_string),
        attributes: metadata.attributes_json(),
        removed_refs: RefName::marked(metadata, RefMark::Removed),
        restored_refs: RefName::marked(metadata, RefMark::Restored),
        since: since.map(UnixNanos::to_text),
        produced_refs,
        stamp,
        occurred_at,
        author,
        callback,
        lost: *is_lost,
        settles: fact.first_acceptance().is_some_and(|acceptance| !acceptance.settles.is_empty()),
        amendments: amendments(fact, repeats, caller),
    })
}
