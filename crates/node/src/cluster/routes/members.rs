//! The routes under `/cluster`: status, leaving, and removal of members.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use axum::extract::State;
use axum::response::{IntoResponse, Response};
use futures_util::future::{OptionFuture, join};
use http::StatusCode;
use plimsoll_cluster::Liveness;
use plimsoll_cluster::cluster::Cluster;
use plimsoll_cluster::status::{MemberStatus, NodeState};
use plimsoll_domain::id::{NodeId, NotHex};
use plimsoll_ledger_cluster::blobs::BlobStore;
use plimsoll_ledger_cluster::consensus::Consensus;
use plimsoll_ledger_server::ledger::node_ledger::consensus_of;
use plimsoll_server::http::app::App;
use plimsoll_server::http::error::{ApiError, invalid};
use plimsoll_server::http::extract::{NoQuery, Operator, Query, any_text};
use plimsoll_server::http::probes::{advice, trouble};
use plimsoll_server::http::response::json;
use plimsoll_server::{parameters, problems};
use plimsoll_wire::http::v1::{
    self, ClusterMember, ClusterStatus, LedgerState, LedgerStatus, MemberState, OldestRelease, UnreachableSeed,
};
use plimsoll_wire::problem::Kind;

use crate::cluster::leaving;
use crate::cluster::state::Overview;

parameters! {
    pub(super) struct ProbeQuery in Query {
        /// `start` has the node probe its members twice a second, for the next six seconds. `wait` also waits until each member has
        /// answered, or has been silent for two seconds.
        #[param(value_type = Option<String>, pattern = "^(start|wait)$")]
        probe: Option<Probe> = Probe::parse,
    }
}

#[derive(Debug, Clone, Copy)]
pub(super) enum Probe {
    Start,
    Wait,
}

impl Probe {
    fn parse(text: &str) -> Result<Self, &'static str> {
        match text {
            "start" => Ok(Self::Start),
            "wait" => Ok(Self::Wait),
            _ => Err("must be start or wait"),
        }
    }
}

impl ProbeQuery {
    pub(super) async fn carry_out(self, app: &App) {
        match (&app.cluster, self.probe) {
            (Some(cluster), Some(Probe::Start)) => drop(cluster.probe()),
            (Some(cluster), Some(Probe::Wait)) => cluster.probe_and_wait().await,
            (None, _) | (_, None) => {}
        }
    }
}

problems! {
    OfCluster: NoSuchRoute;
    OfLeaving: NoSuchRoute, NoSuchMember, MemberConnected, QuorumAtRisk, UnderReplicated;
    OfForgetting: NoSuchRoute, NoSuchMember, MemberConnected, QuorumAtRisk, InvalidField;
}

/// A script may wait for a member to be gone, so the latest departures stay in the list.
const DEPARTED_SHOWN_MAX: usize = 8;

/// Show the cluster
///
/// The state of this node, and of all other members as this node sees them. Of the members that are gone, it has the latest eight.
/// Of the sources, it has those of the caller's tenant. With `probe=wait`, the members compare their settings first.
#[utoipa::path(
    get,
    path = "/cluster",
    tag = "cluster",
    params(ProbeQuery),
    responses((status = 200, description = "The node and its cluster.", body = ClusterStatus), OfCluster),
)]
pub(super) async fn get_cluster(
    app: App,
    State(overview): State<Arc<Overview>>,
    operator: Operator,
    Query(probe): Query<ProbeQuery>,
) -> Result<Response, ApiError> {
    let compared = app.cluster.as_ref().filter(|_| matches!(probe.probe, Some(Probe::Wait)));
    join(OptionFuture::from(compared.map(Cluster::refresh_reports)), probe.carry_out(&app)).await;
    let mut sources = overview.reports.sources.status(consensus_of(&app));
    sources.retain(|source| operator.may_see(&source.tenant));
    let facts = unless_damaged(&app, app.projections.fingerprint())?;
    let identity = app.projections.identity();
    let here = app.cluster.as_ref().map(|cluster| cluster.here().clone());
    let mut members: Vec<_> = app.cluster.iter().flat_map(|cluster| cluster.members()).collect();
    members.truncate(members.partition_point(|member| !member.is_gone) + DEPARTED_SHOWN_MAX);
    let ledger = consensus_of(&app).map(|ledger| ledger_status(ledger, &members, &overview.settings.github_tenants));
    let ledger = unless_damaged(&app, ledger.transpose())?;
    let unmet_seeds = app.cluster.iter().flat_map(Cluster::unmet_seeds);
    let status = ClusterStatus {
        node_id: identity.node.to_string(),
        region: app.region.to_string(),
        state: shown_state(app.cluster.as_ref().map_or(NodeState::Ready, |cluster| cluster.state())).to_string(),
        facts: facts.count,
        digest: facts.to_string(),
        cluster: app.cluster.as_ref().map(|cluster| cluster.name().to_string()),
        cluster_id: app.cluster.as_ref().map(|cluster| cluster.id().to_string()),
        trouble: trouble(&app),
        advice: advice(&app),
        cut: app.cluster.as_ref().is_some_and(Cluster::is_cut),
        peer: here.map(|here| here.peer),
        version: overview.settings.version.clone(),
        ledger,
        members: members.into_iter().map(member).collect(),
        sources,
        backlog: overview.reports.backlog.status(operator.tenant.as_ref()),
        issuers: app.access.issuers().status(|tenant| operator.may_see(tenant)),
        refused_tokens: app.access.issuers().recent_refusals(|tenant| operator.may_see(tenant)),
        unreachable_seeds: unmet_seeds.map(|(address, reason)| UnreachableSeed { address, reason }).collect(),
        files_short_of_copies: overview.blobs.as_ref().map_or(0, BlobStore::files_short_of_copies),
        oldest_release: Some(OldestRelease { version: app.projections.format().oldest_release().to_owned() }),
    };
    Ok(json(&status))
}

/// A damaged node answers without what it cannot read, because the answer has the advice for its operator.
fn unless_damaged<T: Default, E>(app: &App, read: Result<T, E>) -> Result<T, E> {
    if app.projections.damage().is_some() { Ok(read.unwrap_or_default()) } else { read }
}

/// A member that answers may relay the traffic of silent voters. The ledger then stays fresher than this.
const RELAYED_STALENESS_MAX: Duration = Duration::from_secs(3);

fn ledger_status(
    ledger: &Consensus,
    members: &[MemberStatus],
    github_tenants: &[String],
) -> Result<LedgerStatus, ApiError> {
    let status = ledger.status()?;
    let takes_part = |voter: NodeId| {
        let member = members.iter().find(|status| status.member.node == voter);
        let is_present = |member: &MemberStatus| member.is_connected && member.silence.is_none();
        voter == ledger.node() || member.is_some_and(|member| is_present(member) && !member.is_out_of_ledger)
    };
    let absent_voters = status.voters.iter().filter(|voter| !takes_part(**voter));
    Ok(LedgerStatus {
        id: status.id.map(|id| id.to_string()),
        other_id: status.other.map(|id| id.to_string()),
        state: ledger_state(ledger, members)?.to_owned(),
        leader: status.leader.map(|leader| leader.to_string()),
        voters: status.voters.iter().map(ToString::to_string).collect(),
        absent_voters: absent_voters.map(ToString::to_string).collect(),
        applied: status.applied,
        github_tenants: github_tenants.to_vec(),
        digest: status.digest.to_string(),
    })
}

/// Raft takes some seconds longer than probes to notice that its quorum is gone. The state must not say `ready` beside silent voters.
pub(super) fn ledger_state(ledger: &Consensus, members: &[MemberStatus]) -> Result<&'static str, ApiError> {
    let state = ledger.state().name();
    let (silent, answering): (Vec<&MemberStatus>, Vec<_>) =
        members.iter().filter(|member| !member.is_gone).partition(|member| member.silence.is_some());
    if silent.is_empty() || state != LedgerState::Ready.name() {
        return Ok(state);
    }
    let voters = ledger.status()?.voters;
    let silent_voters = silent.iter().filter(|member| voters.contains(&member.member.node)).count();
    let is_fresh = ledger.staleness().is_some_and(|staleness| staleness < RELAYED_STALENESS_MAX);
    let is_relayed = is_fresh && !answering.is_empty();
    if silent_voters * 2 >= voters.len() && !is_relayed {
        return Ok(LedgerState::NoMajority.name());
    }
    Ok(state)
}

const fn shown_state(state: NodeState) -> v1::NodeState {
    match state {
        NodeState::Starting => v1::NodeState::Starting,
        NodeState::CatchingUp => v1::NodeState::CatchingUp,
        NodeState::Ready => v1::NodeState::Ready,
        NodeState::ClockFenced => v1::NodeState::ClockFenced,
        NodeState::ReadOnly => v1::NodeState::ReadOnly,
        NodeState::Leaving => v1::NodeState::Leaving,
    }
}

pub(super) fn member(status: MemberStatus) -> ClusterMember {
    let state = match status.liveness {
        _ if status.is_gone => MemberState::Gone,
        Liveness::Alive => MemberState::Alive,
        Liveness::Suspect => MemberState::Suspect,
        Liveness::Down => MemberState::Down,
    };
    ClusterMember {
        node_id: status.member.node.to_string(),
        region: status.member.region.to_string(),
        state: state.to_string(),
        http: status.member.http,
        peer: status.member.peer,
        version: status.member.software,
        connected: status.is_connected,
        silent_ms: status.silence.map(millis),
        lag_facts: status.lag_facts,
        lag_ms: status.lag.map(millis),
        clock_offset_ms: status.clock_offset.map(|skew| skew.0 / 1_000_000),
        last_seen: status.last_seen.map(|time| time.to_string()),
        facts: status.facts.map(|facts| facts.count),
        digest: status.facts.map(|facts| facts.to_string()),
        trouble: status.trouble,
        different_settings: status.different_settings.into_iter().map(str::to_owned).collect(),
        failed_reloads: status.failed_reloads,
    }
}

pub(super) fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

/// Leave the cluster
///
/// The node leaves for good: it stops accepting writes, another member receives all of its data, and the others are told that it has left.
/// Then you can stop it. It can rejoin only as a new node, with an empty data directory. A node cannot leave while another one with the
/// same id exists, because that one would leave, too.
#[utoipa::path(
    post,
    path = "/cluster/leave",
    tag = "cluster",
    responses((status = 204, description = "The node has left, and can be stopped."), OfLeaving),
)]
pub(super) async fn post_leave(
    app: App,
    State(overview): State<Arc<Overview>>,
    _: Operator,
    _: NoQuery,
) -> Result<Response, ApiError> {
    let cluster = app.cluster.as_ref().ok_or_else(alone)?;
    leaving::leave(&app, cluster, &overview).await?;
    Ok(StatusCode::NO_CONTENT.into_response())
}

parameters! {
    pub(super) struct MemberPath in Path {
        /// The id of the member: 16 hex digits.
        #[param(pattern = "^[0-9a-f]{16}$")]
        node_id: String = any_text,
    }
}

/// Remove a member
///
/// For a member that will not come back. The others stop contacting it and waiting for it, and it can rejoin only as a new node. A
/// connected member cannot be removed: stop it first.
#[utoipa::path(
    delete,
    path = "/cluster/members/{node_id}",
    tag = "cluster",
    params(MemberPath),
    responses((status = 204, description = "The member is removed."), OfForgetting),
)]
pub(super) async fn delete_member(
    app: App,
    _: Operator,
    MemberPath { node_id }: MemberPath,
    _: NoQuery,
) -> Result<Response, ApiError> {
    let cluster = app.cluster.as_ref().ok_or_else(alone)?;
    let rule = |rule: NotHex| invalid("node_id", rule);
    cluster.forget(node_id.parse().map_err(rule)?).await.map_err(leaving::problem)?;
    Ok(StatusCode::NO_CONTENT.into_response())
}

pub(super) fn alone() -> ApiError {
    ApiError::new(Kind::NoSuchRoute, "this node runs alone: it was started without peer_listen")
}

/// Disconnect the node from the other nodes, for a test
///
/// Only nodes of `plimsoll dev` support this. The node stays disconnected until `DELETE /cluster/cut`.
#[utoipa::path(
    put,
    path = "/cluster/cut",
    tag = "cluster",
    responses((status = 204, description = "The node is disconnected."), OfCluster),
)]
pub(super) async fn put_cut(
    app: App,
    State(overview): State<Arc<Overview>>,
    _: Operator,
    _: NoQuery,
) -> Result<Response, ApiError> {
    set_cut(&app, &overview, true)
}

/// Reconnect the node to the other nodes
#[utoipa::path(
    delete,
    path = "/cluster/cut",
    tag = "cluster",
    responses((status = 204, description = "The node can connect again."), OfCluster),
)]
pub(super) async fn delete_cut(
    app: App,
    State(overview): State<Arc<Overview>>,
    _: Operator,
    _: NoQuery,
) -> Result<Response, ApiError> {
    set_cut(&app, &overview, false)
}

fn set_cut(app: &App, overview: &Overview, is_cut: bool) -> Result<Response, ApiError> {
    if overview.settings.has_test_controls
        && let Some(cluster) = &app.cluster
    {
        if overview.is_in_tour.load(Ordering::Relaxed) {
            return Err(ApiError::not_ready(
                "the tour of the demo is still running: wait for its end, or use `plimsoll dev run`, which has no tour",
            ));
        }
        cluster.set_cut(is_cut);
        return Ok(StatusCode::NO_CONTENT.into_response());
    }
    Err(ApiError::new(Kind::NoSuchRoute, "only a node of `plimsoll dev` can be disconnected"))
}
