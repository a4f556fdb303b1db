//! Asks each member what it cannot do, and answers that question. A member that is fenced or has no ledger looks healthy otherwise.
//!
//! The answer is a [`Report`], which also shows whether the settings or the managed tokens of the member differ.

use std::convert::Infallible;
use std::time::Duration;

use futures_util::future::join_all;
use plimsoll_domain::id::NodeId;
use plimsoll_storage::error::Fence;
use plimsoll_wire::peer::management::{AskReport, Files, Frame as _, Report};
use plimsoll_wire::peer::v1::{Condition, PostsRefused};
use tokio::time::{sleep, timeout};

use crate::context::Context;
use crate::context::contact::SILENT_AFTER;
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

/// In place of the hash of this node's settings, it makes a member read its files, and list its own hashes.
const MATCHES_NO_SETTINGS: u64 = 0;

/// Answers the question `report`.
pub(crate) async fn report(context: &Context, ask: AskReport) -> Report {
    let settings = &context.settings;
    if ask.settings != settings.total() {
        settings.reload_files().await;
    }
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
    let is_out_of_ledger = context.is_out_of_ledger() || !context.ledger.could_vote();
    Condition { refuses_posts, is_out_of_ledger }
}

/// Keeps the roster's copy of a member's condition current, and finds out whether the member has a seat in the ledger.
pub(crate) async fn keep_asking(context: &Context, link: &Link, node: NodeId) -> Infallible {
    let mut interval = FIRST_INTERVAL;
    loop {
        if let Err(error) = refresh(context, link, node, context.settings.total()).await {
            tracing::debug!(peer = %node, %error, "cannot get the report of a member");
        } else if context.lifecycle.is_ready() {
            context.tokens.end_catching_up();
        }
        if context.roster.peer(node, |peer| peer.report.condition.is_out_of_ledger) == Some(false) {
            ledger_members::learn(context, link, node).await;
        }
        sleep(interval).await;
        interval = (interval * 2).min(INTERVAL_MIN.max(INTERVAL_PER_MEMBER * context.count_living()));
    }
}

/// Asks all connected members now. One that does not answer in time keeps its last report.
pub(crate) async fn refresh_all(context: &Context) {
    context.settings.reload_files().await;
    // A member closes its connections when it finds that a key was removed, so the first question can fail.
    let ask_until_answered = |(node, _)| async move {
        loop {
            if let Some(link) = context.roster.link(node)
                && refresh(context, &link, node, MATCHES_NO_SETTINGS).await.is_ok()
            {
                return;
            }
            sleep(FIRST_INTERVAL).await;
        }
    };
    let asking = Vec::from_iter(context.roster.links().into_iter().map(ask_until_answered));
    let _timed_out = timeout(SILENT_AFTER, join_all(asking)).await;
}

async fn refresh(context: &Context, link: &Link, node: NodeId, settings: u64) -> Result<(), LinkError> {
    let compared = context.settings.hashes();
    let ask = AskReport { settings }.encode();
    let (mut report, files) = link.ask_for(Endpoint::Report, ask, ANSWER_TIME_MAX, <(Report, Files)>::decode).await?;
    if report.settings.is_empty() {
        // The member has what this node had when it asked. That no longer means "equal" once this node changes a setting.
        report.settings = compared;
    }
    let has_other_tokens = report.tokens != context.tokens.read().set.summary().total();
    context.roster.update(node, |peer| {
        peer.report = report;
        peer.files = files;
    });
    if has_other_tokens {
        replication::fetch(context, link).await?;
    }
    Ok(())
}

/// The words for `plimsoll status`.
pub(crate) const fn describe(refused: PostsRefused) -> &'static str {
    match refused {
        PostsRefused::WrongClock => "it is fenced, and refuses posts: its clock is wrong",
        PostsRefused::StampsAhead => "it is fenced, and refuses posts: it has timestamps from the future",
        PostsRefused::NoMember => "it is fenced, and refuses posts: see its log",
        PostsRefused::Disk => "it refuses posts: its disk has failed, or is full",
    }
}
