//! Asks each member what it cannot do, and answers that question. A member that is fenced or has no ledger looks healthy otherwise.
//!
//! From protocol 20 on the answer is a [`Report`], which also shows whether the settings or the managed tokens of the member differ.

use std::convert::Infallible;
use std::time::Duration;

use plimsoll_domain::id::NodeId;
use plimsoll_store::error::Fence;
use plimsoll_wire::peer::management::{AskReport, Frame as _, Report};
use plimsoll_wire::peer::v1::{Condition, PostsRefused, decode_condition, encode_condition};
use plimsoll_wire::peer::{MANAGES_TOKENS, TELLS_CONDITION};
use tokio::time::sleep;

use crate::consensus::WeakConsensus;
use crate::context::Context;
use crate::managed_tokens::replication;
use crate::members::ledger_members;
use crate::net::endpoint::Endpoint;
use crate::net::link::{Link, LinkError};

/// The interval is this much for each member, and at least [`INTERVAL_MIN`]. So a node sends one question a second at most.
const INTERVAL_PER_MEMBER: Duration = Duration::from_secs(1);
const INTERVAL_MIN: Duration = Duration::from_secs(5);

/// A member that has just started is fenced, and lacks its ledger, for a moment. So its first answers are checked sooner.
const FIRST_INTERVAL: Duration = Duration::from_millis(250);

const ANSWER_TIME_MAX: Duration = Duration::from_secs(10);

/// Answers the question `condition`.
pub(crate) fn answer(context: &Context) -> Vec<u8> {
    encode_condition(current(context))
}

/// Answers the question `report`.
pub(crate) fn report(context: &Context, ask: AskReport) -> Report {
    let settings = &context.settings;
    Report {
        condition: current(context),
        tokens: context.tokens.read().set.summary().total(),
        settings: if ask.settings == settings.total() { Vec::new() } else { settings.hashes() },
        failed_reloads: settings.failed_reloads(),
    }
}

pub(crate) fn current(context: &Context) -> Condition {
    let refuses_posts = match context.projections.fence() {
        Some(Fence::Clock) => Some(PostsRefused::WrongClock),
        Some(Fence::Ahead) => Some(PostsRefused::StampsAhead),
        Some(Fence::Identity | Fence::NoMember) => Some(PostsRefused::NoMember),
        Some(Fence::Uncompared) | None => context.projections.failure().map(|_| PostsRefused::Disk),
    };
    let ledger = context.ledger.get().and_then(WeakConsensus::upgrade);
    let is_out_of_ledger = context.is_out_of_ledger() || !ledger.is_some_and(|ledger| ledger.could_vote());
    Condition { refuses_posts, is_out_of_ledger }
}

/// Keeps the roster's copy of a member's condition current, and finds out whether the member has a seat in the ledger.
pub(crate) async fn keep_asking(context: &Context, link: &Link, node: NodeId) -> Infallible {
    let mut interval = FIRST_INTERVAL;
    loop {
        if let Err(error) = refresh(context, link, node).await {
            tracing::debug!(peer = %node, %error, "cannot get the report of a member");
        } else if context.lifecycle.is_ready() {
            context.tokens.end_catching_up();
        }
        if context.roster.peer(node, |peer| peer.report.condition.is_out_of_ledger) == Some(false) {
            ledger_members::learn(context, link, node).await;
        }
        sleep(interval).await;
        interval = (interval * 2).min(INTERVAL_MIN.max(INTERVAL_PER_MEMBER * context.roster.size()));
    }
}

async fn refresh(context: &Context, link: &Link, node: NodeId) -> Result<(), LinkError> {
    if link.version() >= MANAGES_TOKENS {
        let ask = AskReport { settings: context.settings.total() };
        let report = link.ask_for(Endpoint::Report, ask.encode(), ANSWER_TIME_MAX, Report::decode).await?;
        let has_other_tokens = report.tokens != context.tokens.read().set.summary().total();
        context.roster.update(node, |peer| peer.report = report);
        if has_other_tokens {
            replication::fetch(context, link).await?;
        }
    } else if link.version() >= TELLS_CONDITION {
        let condition = link.ask_for(Endpoint::Condition, Vec::new(), ANSWER_TIME_MAX, decode_condition).await?;
        context.roster.update(node, |peer| peer.report.condition = condition);
    }
    Ok(())
}

/// The words for `plimsoll status`.
pub(crate) const fn describe(refused: PostsRefused) -> &'static str {
    match refused {
        PostsRefused::WrongClock => "it is fenced, and refuses posts: its clock is wrong",
        PostsRefused::StampsAhead => "it is fenced, and refuses posts: it has stamps from the future",
        PostsRefused::NoMember => "it is fenced, and refuses posts: see its log",
        PostsRefused::Disk => "it refuses posts: its disk has failed, or is full",
    }
}
