//! Starts a compaction at each member, or asks how far it has come. Nothing is coordinated: each member compacts its own files.

use std::time::Duration;

use futures_util::future::join_all;
use plimsoll_domain::id::NodeId;
use plimsoll_storage::projection::{CompactionState, Projections};
use plimsoll_wire::peer::compaction::{Answer, Question, State};
use plimsoll_wire::peer::v1::Member;

use crate::cluster::Cluster;
use crate::context::Context;
use crate::net::endpoint::Endpoint;
use crate::projection::catching_up::catch_up_with;

/// A member may take ten seconds to fetch the caller's facts.
const START_TIME_MAX: Duration = Duration::from_secs(15);
const REPORT_TIME_MAX: Duration = Duration::from_secs(5);

impl Cluster {
    /// Asks all other members at once. One that cannot be reached has no answer.
    pub async fn ask_about_compaction(&self, question: Question) -> Vec<(Member, Option<Answer>)> {
        let asking = self.context.other_members().into_iter().map(|member| async move {
            let answer = ask(&self.context, member.node, question).await;
            (member, answer)
        });
        join_all(asking).await
    }
}

async fn ask(context: &Context, member: NodeId, question: Question) -> Option<Answer> {
    let link = context.roster.link(member)?;
    let time_max = match question {
        Question::Start => START_TIME_MAX,
        Question::Report => REPORT_TIME_MAX,
    };
    let answer = link.ask_for(Endpoint::Compaction, question.encode(), time_max, Answer::decode).await;
    answer.inspect_err(|error| tracing::debug!(peer = %member, %error, "cannot ask a member about its compaction")).ok()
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
