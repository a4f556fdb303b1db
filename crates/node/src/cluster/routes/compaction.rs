//! `POST` and `GET /cluster/compaction`.

use axum::response::Response;
use plimsoll_cluster::projection::compaction::carry_out;
use plimsoll_server::http::app::App;
use plimsoll_server::http::error::ApiError;
use plimsoll_server::http::extract::{NoQuery, Operator};
use plimsoll_server::http::response::json;
use plimsoll_server::problems;
use plimsoll_wire::http::v1::{ClusterCompaction, CompactionState, MemberCompaction, MemberName};
use plimsoll_wire::peer::compaction::{Answer, Question, State};

problems! {
    OfCompaction;
}

/// Compact the files of all members
///
/// Each member fetches the latest writes, and begins to rewrite the files of its statuses, without erased values and purged artifacts.
/// The response comes once they have begun, after 25 seconds at most. Then ask with `GET` until no member is `running`.
#[utoipa::path(
    post,
    path = "/cluster/compaction",
    tag = "cluster",
    responses((status = 200, description = "The state of each member.", body = ClusterCompaction), OfCompaction),
)]
pub(super) async fn start_compaction(app: App, _: Operator, _: NoQuery) -> Result<Response, ApiError> {
    // The erasure may have been made at another member, a moment ago.
    let is_current = match &app.cluster {
        Some(cluster) => cluster.catch_up_with_all().await.is_current,
        None => !app.lacks_peer_port,
    };
    let mut members = ask_all(&app, Question::Start).await;
    // If a member is unreachable, that is the cause, and is reported already.
    members[0].behind = !is_current && members.iter().all(|member| member.state() != CompactionState::Unreachable);
    Ok(json(&ClusterCompaction { members }))
}

/// Show the compactions of all members
#[utoipa::path(
    get,
    path = "/cluster/compaction",
    tag = "cluster",
    responses((status = 200, description = "The state of each member.", body = ClusterCompaction), OfCompaction),
)]
pub(super) async fn get_compaction(app: App, _: Operator, _: NoQuery) -> Result<Response, ApiError> {
    Ok(json(&ClusterCompaction { members: ask_all(&app, Question::Report).await }))
}

/// This node is the first.
async fn ask_all(app: &App, question: Question) -> Vec<MemberCompaction> {
    let name = MemberName { node_id: app.projections.identity().node.to_string(), region: app.region.to_string() };
    let here = Answer { state: carry_out(&app.projections, question).await, is_behind: false };
    let mut members = vec![shown(name, Some(here))];
    if let Some(cluster) = &app.cluster {
        let others = cluster.ask_about_compaction(question).await;
        members.extend(others.into_iter().map(|(member, answer)| shown(MemberName::from(&member), answer)));
    }
    members
}

fn shown(member: MemberName, answer: Option<Answer>) -> MemberCompaction {
    let behind = answer.as_ref().is_some_and(|answer| answer.is_behind);
    let (state, detail) = match answer.map(|answer| answer.state) {
        Some(State::Done) => (CompactionState::Done, None),
        Some(State::Scheduled) => (CompactionState::Scheduled, None),
        Some(State::Running) => (CompactionState::Running, None),
        Some(State::Failed(reason)) => (CompactionState::Failed, Some(reason)),
        Some(State::Unsupported) => (CompactionState::Unsupported, None),
        None => (CompactionState::Unreachable, None),
    };
    MemberCompaction { member, state: state.to_string(), detail, behind }
}
