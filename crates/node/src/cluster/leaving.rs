//! Takes this node out of its cluster: on request, or when it stops and has `leave_on_stop`.

use std::time::Duration;

use plimsoll_cluster::cluster::Cluster;
use plimsoll_cluster::ledger::QuorumRisk;
use plimsoll_cluster::members::leaving::LeaveError;
use plimsoll_ledger_server::ledger::node_ledger::{NodeLedger, consensus_of};
use plimsoll_server::http::app::App;
use plimsoll_server::http::error::ApiError;
use plimsoll_wire::problem::Kind;
use tokio::time::{sleep, timeout};

use crate::cluster::state::Overview;

/// How long a node that leaves waits for another member to have all that it has.
const LEAVING_TIME_MAX: Duration = Duration::from_secs(30);

/// Nodes that are stopped together get their signals within this time. None of them must hand over to another before that.
const STOPPING_TOGETHER: Duration = Duration::from_secs(1);

const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// Hands over the backlog, the files, the facts and the vote of this node, and leaves.
pub(crate) async fn leave(app: &App, cluster: &Cluster, overview: &Overview) -> Result<(), ApiError> {
    if NodeLedger::of(app).is_some_and(|ledger| ledger.is_closed) {
        let detail = "its ledger and its files are closed, and cannot be handed over: start it without `--only projections`. \
                      This node has not left";
        return Err(ApiError::new(Kind::UnderReplicated, detail));
    }
    if NodeLedger::of(app).is_some_and(|ledger| ledger.is_lost) {
        return Err(problem(LeaveError::QuorumAtRisk(QuorumRisk::Closed)));
    }
    let _empty = overview.reports.backlog.hold_empty().await.map_err(|reports| {
        let detail = format!(
            "its backlog has reports that the ledger lacks ({reports}): see `plimsoll status`. This node has not left"
        );
        ApiError::new(Kind::UnderReplicated, detail)
    })?;
    let _handover = cluster.begin_handover().await;
    hand_files_over(app, overview).await?;
    cluster.leave(LEAVING_TIME_MAX).await.map_err(problem)
}

/// Tries to leave until the time is over, and logs the outcome. The last member stays, because its data is the cluster's.
pub(crate) async fn leave_before_stop(app: &App, cluster: &Cluster, overview: &Overview, time_max: Duration) {
    cluster.begin_stopping();
    let mut reason = "no other member has taken over in time".to_owned();
    let trying = async {
        sleep(STOPPING_TOGETHER).await;
        while !cluster.has_left() {
            if cluster.size() == 1 {
                "it is the only member".clone_into(&mut reason);
                return;
            }
            if let Err(error) = leave(app, cluster, overview).await {
                reason = error.problem.detail;
                sleep(RETRY_PAUSE).await;
            }
        }
    };
    if timeout(time_max, trying).await.is_err() && cluster.has_left() {
        // The handover is complete, but the other members may not have been told yet.
        drop(cluster.leave(Duration::ZERO).await);
    }
    if cluster.has_left() {
        tracing::info!("this node has left its cluster: it can rejoin only with an empty data directory");
    } else {
        tracing::warn!(reason, "this node cannot leave, so it stays a member: keep its data directory");
    }
}

/// Waits until other members have the files of packages that are here. Copying continues after the request has ended, as it may take hours.
async fn hand_files_over(app: &App, overview: &Overview) -> Result<(), ApiError> {
    let (Some(blobs), Some(ledger)) = (overview.blobs.clone(), consensus_of(app).cloned()) else { return Ok(()) };
    let handing = tokio::spawn(async move { blobs.hand_over(ledger.ledger()).await });
    let detail = match timeout(LEAVING_TIME_MAX, handing).await {
        Ok(Ok(left)) => match left? {
            0 => return Ok(()),
            left => format!("{left} files of packages could not be copied to another member"),
        },
        Ok(Err(_)) => return Err(ApiError::stopping()),
        Err(_) => "the files of packages are still being copied to other members: try again".to_owned(),
    };
    Err(ApiError::new(Kind::UnderReplicated, format!("{detail}. This node has not left")))
}

pub(crate) fn problem(error: LeaveError) -> ApiError {
    let detail = error.to_string();
    match error {
        LeaveError::Unreplicated { .. } | LeaveError::LeadsLedger { .. } => {
            ApiError::new(Kind::UnderReplicated, detail)
        }
        LeaveError::NoSuchMember(_) | LeaveError::NoMember => ApiError::new(Kind::NoSuchMember, detail),
        LeaveError::Connected(_) | LeaveError::SharedId => ApiError::new(Kind::MemberConnected, detail),
        LeaveError::QuorumAtRisk(_) => ApiError::new(Kind::QuorumAtRisk, detail),
        LeaveError::Write(error) => error.into(),
    }
}
