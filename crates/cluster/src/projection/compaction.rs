//! Starts a compaction at each member, or asks how far it has come. Nothing is coordinated: each member compacts its own files.

use std::time::Duration;

use futures_util::future::join_all;
use plimsoll_domain::id::NodeId;
use plimsoll_store::projection::{CompactionState, Projections};
use plimsoll_wire::peer::HAS_AMENDMENTS;
use plimsoll_wire::peer::compaction::{Answer, Question, State};
use plimsoll_wire::peer::v1::Member;

use crate::cluster::Cluster;
use crate::context::Context;
use crate::net::endpoint::Endpoint;
use crate::projection::catching_up::catch_up_with;

/// A member may take ten seconds to fetch the caller's facts.
const START_TIME_MAX: Duration = Duration::from_secs(15);
const REPORT_TIME_MAX: Duration = Duration::from_secs(5);

/// Why a member has not answered.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NoAnswer {
    Unreachable,
    EarlierRelease,
}

impl Cluster {
    /// Asks all other members at once.
    pub async fn ask_about_compaction(&self, question: Question) -> Vec<(Member, Result<Answer, NoAnswer>)> {
        let asking = self.context.other_members().into_iter().map(|member| async move {
            let answer = ask(&self.context, member.node, question).await;
            (member, answer)
        });
        join_all(asking).await
    }
}

async fn ask(context: &Context, member: NodeId, question: Question) -> Result<Answer, NoAnswer> {
    let link = context.roster.link(member).ok_or(NoAnswer::Unreachable)?;
    if link.version() < HAS_AMENDMENTS {
        return Err(NoAnswer::EarlierRelease);
    }
    let time_max = match question {
        Question::Start => START_TIME_MAX,
        Question::Report => REPORT_TIME_MAX,
    };
    link.ask_for(Endpoint::Compaction, question.encode(), time_max, Answer::decode).await.map_err(|error| {
        tracing::debug!(peer = %member, %error, "cannot ask a member about its compaction");
        NoAnswer::Unreachable
    })
}

/// Answers a member. A node that cannot fetch the caller's facts compacts all the same: its disk may be full.
pub(crate) async fn answer(context: &Context, caller: NodeId, question: Question) -> Answer {
    let is_behind = question == Question::Start && catch_up_with(context, caller).await.is_err();
    Answer { state: carry_out(&context.projections, question).await, is_behind }
}

/// Starts a compaction at this node, or reads its state.
pub async fn carry_out(projections: &Projections, question: Question) -> State {
    let state = match question {
        Question::Start => projections.request_compaction().await,
        Question::Report => projections.compaction_state(),
    };
    match state {
        CompactionState::Done => State::Done,
        CompactionState::Scheduled => State::Scheduled,
        CompactionState::Running => State::Running,
        CompactionState::Failed(reason) => State::Failed(reason),
        CompactionState::Unsupported => State::Unsupported,
    }
}
