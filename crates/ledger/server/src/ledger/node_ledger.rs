//! A node's part in the ledger, as its HTTP server sees it.

use std::any::Any;
use std::sync::Arc;

use axum::body::Body;
use axum::response::Response;
use futures_util::future::BoxFuture;
use http::Request;
use plimsoll_cluster::cluster::Cluster;
use plimsoll_domain::id::NodeId;
use plimsoll_ledger_cluster::consensus::{Consensus, LedgerState};
use plimsoll_ledger_cluster::ledger_member::LedgerMember;
use plimsoll_ledger_storage::LedgerDisk;
use plimsoll_server::http::app::App;
use plimsoll_server::http::error::ApiError;
use plimsoll_server::http::ledger::Ledger;
use plimsoll_server::http::probes;
use plimsoll_server::tasks::health::LEDGER;

use super::behind_mark::BehindMark;
use super::proxy;

const NO_LEDGER: &str = "this node cannot take part in the ledger: see its log";

#[derive(Default)]
pub struct NodeLedger {
    /// `None` if this node's copy is not open.
    pub consensus: Option<Consensus>,
    pub member: Arc<LedgerMember>,
    /// Whether the ledger in the data directory could not be opened or started.
    pub is_lost: bool,
    /// Whether the data directory has a ledger that `--only projections` has left closed.
    pub is_closed: bool,
    pub behind_mark: Arc<BehindMark>,
}

impl NodeLedger {
    pub fn of(app: &App) -> Option<&Self> {
        let ledger: &dyn Any = app.ledger.as_deref()?;
        ledger.downcast_ref()
    }
}

/// This node's copy of the ledger, if it is open.
pub fn consensus_of(app: &App) -> Option<&Consensus> {
    NodeLedger::of(app)?.consensus.as_ref()
}

impl Ledger for NodeLedger {
    fn trouble(&self, app: &App) -> Option<String> {
        let Some(ledger) = &self.consensus else { return self.is_lost.then(|| NO_LEDGER.to_owned()) };
        if ledger.disk_hangs() {
            return Some("the disk of the ledger hangs".to_owned());
        }
        let state = ledger.state();
        // The text of this state advises a restart, which does not repair damage.
        let has_failed = state == LedgerState::Failed && app.projections.damage().is_none();
        let is_out = has_failed || matches!(state, LedgerState::UpgradeNeeded | LedgerState::Diverged);
        is_out.then(|| format!("the ledger is {state}"))
    }

    fn rollout_obstacle<'a>(&'a self, app: &'a App) -> BoxFuture<'a, Option<String>> {
        Box::pin(async {
            match &self.consensus {
                Some(ledger) => match app.cluster.as_ref().and_then(|cluster| replaced_voter(cluster, ledger)) {
                    Some(voter) => Some(format!(
                        "this node is new, and has the address of the voter {voter}: run `plimsoll cluster forget {voter}`"
                    )),
                    None if ledger.state() == LedgerState::Failed => probes::trouble(app),
                    None => ledger.rollout_obstacle().await,
                },
                None if app.runs_only_projections => None,
                None => Some(NO_LEDGER.to_owned()),
            }
        })
    }

    fn needs_proxy(&self, app: &App) -> bool {
        let is_full = |cluster: &Cluster| !LedgerDisk::has_room_on(&app.free_bytes) && cluster.size() > 1;
        !app.runs_only_projections && app.cluster.as_ref().is_some_and(is_full)
    }

    fn proxy(&self, app: App, request: Request<Body>) -> BoxFuture<'static, Result<Response, ApiError>> {
        Box::pin(proxy::proxy_request(app, self.consensus.clone(), Arc::clone(&self.behind_mark), request))
    }

    fn takes_proxied(&self, app: &App) -> bool {
        !self.needs_proxy(app) && self.consensus.is_some() && app.require(&[LEDGER]).is_ok()
    }
}

/// The voter that this node was before its disk was replaced. It stays a voter until an operator removes it, so only two vote.
fn replaced_voter(cluster: &Cluster, ledger: &Consensus) -> Option<NodeId> {
    let status = ledger.status().ok().filter(|status| status.state == LedgerState::Ready)?;
    let absent = cluster.members().into_iter().filter(|status| !status.is_connected && !status.is_gone);
    let at_this_address = absent.filter(|status| status.member.peer == cluster.here().peer);
    at_this_address.map(|status| status.member.node).find(|node| status.voters.contains(node))
}
