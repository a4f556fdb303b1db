//! `GET /activity`: the latest changes of both planes in one list.

mod of_ledger;

use std::collections::BTreeSet;
use std::sync::Arc;

use axum::extract::State;
use axum::response::Response;
use plimsoll_domain::changelog;
use plimsoll_domain::id::{ArtifactId, NodeId, TenantId};
use plimsoll_domain::projection::{Fact, Place};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_server::ledger::node_ledger::consensus_of;
use plimsoll_server::http::app::App;
use plimsoll_server::http::documented_problems::OfListing;
use plimsoll_server::http::error::ApiError;
use plimsoll_server::http::extract::{Query, TenantReader};
use plimsoll_server::http::page::Limit;
use plimsoll_server::http::response::cacheable_json;
use plimsoll_server::parameters;
use plimsoll_server::projections::artifact_index::{ArtifactIndex, LIST_WAIT_MAX};
use plimsoll_wire::http::v1::{Activity, ActivityKind, ActivityList, ActivityState};

use crate::cluster::state::Overview;

/// How many transitions to search for an artifact's latest activity, on the first and the second attempt. Changing a title, URL or
/// attribute, or removing a ref, does not count as activity.
const HISTORY_ITEMS: [usize; 2] = [8, 256];

parameters! {
    pub(super) struct Latest in Query {
        /// The maximum number of items. The default is 100.
        #[param(value_type = Option<u32>, minimum = 1, maximum = 1000)]
        limit: Option<Limit> = Limit::parse,
    }
}

/// List the latest changes
///
/// Statuses, deletions, directives, pull requests, commits, verdicts, packages and deployments, newest first. An artifact, directive or pull request
/// appears once. The list is made from the newest 1,000 transitions and 2,000 events at this node, and is meant for people. To miss
/// nothing, follow `/projections/changes` and `/events`.
#[utoipa::path(
    get,
    path = "/activity",
    tag = "overview",
    params(Latest),
    responses((status = 200, description = "The changes.", body = ActivityList), OfListing),
)]
pub(super) async fn list_activity(
    app: App,
    State(overview): State<Arc<Overview>>,
    TenantReader(tenant): TenantReader,
    Query(Latest { limit }): Query<Latest>,
) -> Result<Response, ApiError> {
    let limit = Limit::or_default(limit);
    let mut items = of_artifacts(&app, &overview.index, &tenant, limit).await?;
    // A ledger that cannot be read now does not hide the artifacts.
    if let Some(ledger) =
        consensus_of(&app).filter(|ledger| ledger.check_readable().is_ok() && !ledger.reads_may_go_back())
    {
        // If the artifacts fill the list, older events have no place in it.
        let oldest = if items.len() == limit { items.iter().map(|item| &item.at).min() } else { None };
        let since = oldest.and_then(|oldest| UnixNanos::parse(oldest));
        items.extend(of_ledger::latest(ledger.ledger(), &tenant, since, limit)?);
    }
    // Times have one fixed form, so their texts sort like them.
    items.sort_by(|one, other| other.at.cmp(&one.at));
    items.truncate(limit);
    Ok(cacheable_json(&ActivityList { items }))
}

async fn of_artifacts(
    app: &App,
    index: &ArtifactIndex,
    tenant: &TenantId,
    limit: usize,
) -> Result<Vec<Activity>, ApiError> {
    let changed = index.read(&app.projections, tenant, LIST_WAIT_MAX, |index| index.changed.clone());
    let members = app.cluster.as_ref().map(|cluster| cluster.members()).unwrap_or_default();
    let region_of = |node: NodeId| match members.iter().find(|status| status.member.node == node) {
        Some(status) => Some(status.member.region.to_string()),
        None => (node == app.projections.identity().node).then(|| app.region.to_string()),
    };
    let mut items = Vec::new();
    let mut seen = BTreeSet::new();
    for (indexed, artifact) in changed.await?.into_iter().rev() {
        if seen.contains(&artifact) {
            continue;
        }
        let latest = latest_activity(app, tenant, &artifact, indexed).await?;
        let summary = app.projections.summary(tenant, &artifact).await?;
        let (kind, state, fact) = match latest.zip(summary.as_ref()) {
            Some((fact, summary)) => (ActivityKind::Artifact, summary.winner.status.to_string(), fact),
            None => {
                let Some(retirement) = app.projections.retirement(tenant, &artifact).await? else { continue };
                (ActivityKind::Retirement, ActivityState::Retired.to_string(), retirement.tombstone)
            }
        };
        // A transition that a repeat has moved back is in the index again, at its earlier place.
        let Some(place) = changelog::place_of(&fact).filter(|place| *place >= indexed) else { continue };
        seen.insert(artifact.clone());
        items.push(Activity {
            kind: kind.to_string(),
            title: summary.and_then(|summary| summary.metadata.title).map(String::from),
            name: artifact.into(),
            state,
            at: place.time().to_text(),
            linked: kind == ActivityKind::Artifact && !changelog::sets_status(&fact),
            region: region_of(fact.first.node),
            pr_url: fact.refs().iter().find_map(|produced| Some(produced.resolution.as_ref()?.url.to_string())),
            author: fact.author().map(ToString::to_string),
            ..Activity::default()
        });
        if items.len() == limit {
            break;
        }
    }
    Ok(items)
}

/// `None` if the artifact has no history, as after its retirement. `indexed` is the place at which the index has it.
async fn latest_activity(
    app: &App,
    tenant: &TenantId,
    artifact: &ArtifactId,
    indexed: Place,
) -> Result<Option<Fact>, ApiError> {
    let mut latest = None;
    for limit in HISTORY_ITEMS {
        let Some(page) = app.projections.history(tenant, artifact, None, limit).await? else { break };
        let may_be_hidden =
            page.next.is_some() && page.items.iter().any(|past| changelog::place_of(&past.fact).is_none());
        latest = page.items.into_iter().map(|past| past.fact).max_by_key(changelog::place_of);
        if !may_be_hidden || latest.as_ref().and_then(changelog::place_of) >= Some(indexed) {
            break;
        }
    }
    Ok(latest)
}
