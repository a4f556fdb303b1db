//! `GET /nodes`: the part of the cluster's state that every reader may see.

use axum::response::Response;
use http::request::Parts;
use plimsoll_cluster::cluster::Cluster;
use plimsoll_cluster::status::MemberStatus;
use plimsoll_ledger_cluster::consensus::Consensus;
use plimsoll_ledger_server::ledger::node_ledger::consensus_of;
use plimsoll_server::http::app::App;
use plimsoll_server::http::documented_problems::OfListing;
use plimsoll_server::http::error::ApiError;
use plimsoll_server::http::extract::Query;
use plimsoll_server::http::probes;
use plimsoll_server::http::response::cacheable_json;
use plimsoll_wire::http::v1::{ClusterMember, NodeList, NodeSummary};
use plimsoll_wire::problem::Kind;

use super::members::{ProbeQuery, ledger_state, member, millis};

/// List the nodes
///
/// Which nodes there are, where they are, and how current this node's data is. Unlike `GET /cluster`, this needs only the scope `read` or
/// `projections:read`.
#[utoipa::path(
    get,
    path = "/nodes",
    tag = "overview",
    params(ProbeQuery),
    responses((status = 200, description = "This node, and the other members.", body = NodeList), OfListing),
)]
pub(super) async fn list_nodes(app: App, head: Parts) -> Result<Response, ApiError> {
    // Unlike a `ProjectionReader`, this is served while the node waits for its cluster.
    let caller = app.authorize_projections(&head.headers)?.caller;
    let Query(probe) = Query::<ProbeQuery>::of(&head.uri)?;
    probe.carry_out(&app).await;
    let summary = |ClusterMember { node_id, region, state, http, lag_ms, last_seen, silent_ms, .. }| NodeSummary {
        node_id,
        region,
        state,
        http: caller.has_token.then_some(http),
        lag_ms,
        last_seen,
        silent_ms,
    };
    let members: Vec<MemberStatus> = app.cluster.iter().flat_map(Cluster::members).collect();
    let staleness = consensus_of(&app).and_then(Consensus::staleness);
    Ok(cacheable_json(&NodeList {
        node_id: app.projections.identity().node.to_string(),
        region: app.region.to_string(),
        time: app.clock.time().to_text(),
        // Such a node still accepts transitions, and its members show why they do not get them.
        refusal: probes::unready(&app).filter(|kind| *kind != Kind::UnderReplicated).map(|kind| kind.name().to_owned()),
        ledger_state: consensus_of(&app).map(|ledger| ledger_state(ledger, &members)).transpose()?.map(str::to_owned),
        ledger_staleness_ms: staleness.map(millis),
        heartbeat_ms: app.cluster.as_ref().map(Cluster::heartbeat_interval).map(millis),
        members: members.into_iter().map(member).map(summary).collect(),
    }))
}
