//! Replicates managed tokens without a quorum.
//!
//! The node that creates or revokes a token pushes it to all members, to tell the operator which of them have it. Anti-entropy does the
//! rest: each `report` of a member has the hash of its tokens, and a node whose own hash differs fetches what it lacks.

use std::time::Duration;

use futures_util::future::join_all;
use plimsoll_domain::id::NodeId;
use plimsoll_domain::tokens::TokenEntry;
use plimsoll_wire::peer::management::{AskTokens, Frame as _, Tokens};
use plimsoll_wire::peer::v1::Member;
use tokio::time::{sleep, timeout};

use crate::context::Context;
use crate::net::endpoint::Endpoint;
use crate::net::link::{Link, LinkError};

/// How long an operator, or a node that starts, waits for a member.
pub(crate) const PATIENCE: Duration = Duration::from_secs(3);
const RETRY_PAUSE: Duration = Duration::from_millis(200);

/// The timeout for one page.
const ANSWER_TIME_MAX: Duration = Duration::from_secs(30);

/// Answers `get-tokens`.
pub(crate) fn page(context: &Context, AskTokens { summary, after }: AskTokens) -> Tokens {
    Tokens::page_of(context.tokens.read().set.differing(summary, after).cloned())
}

/// Returns once this node has all tokens and revocations of a peer.
pub(crate) async fn fetch(context: &Context, link: &Link) -> Result<(), LinkError> {
    let mut ask = AskTokens { summary: context.tokens.read().set.summary(), after: None };
    loop {
        let page = link.ask_for(Endpoint::GetTokens, ask.encode(), ANSWER_TIME_MAX, Tokens::decode).await?;
        let is_last = !page.is_full();
        let Tokens(entries) = page;
        ask.after = entries.last().map(|entry| entry.id);
        context.tokens.merge(entries).await?;
        if is_last {
            return Ok(());
        }
    }
}

/// Fetches from all members. Returns those that have not answered in time.
pub(crate) async fn fetch_from_all(context: &Context) -> Vec<Member> {
    with_each_member(context, |link| async move { fetch(context, &link).await }).await
}

/// Sends an entry to all members. Returns those that have not confirmed it in time.
pub(crate) async fn push_to_all(context: &Context, entry: TokenEntry) -> Vec<Member> {
    let frame = &Tokens(vec![entry]).encode();
    with_each_member(context, |link| async move {
        link.ask(Endpoint::PutTokens, frame.clone(), ANSWER_TIME_MAX).await.map(drop)
    })
    .await
}

/// Returns the members for which the request has not succeeded in time.
async fn with_each_member<Request: Future<Output = Result<(), LinkError>>>(
    context: &Context,
    request: impl Fn(Link) -> Request,
) -> Vec<Member> {
    let request = &request;
    let requests = context.other_members().into_iter().map(|member| async move {
        let outcome = timeout(PATIENCE, until_success(context, member.node, request)).await;
        outcome.is_err().then_some(member)
    });
    join_all(requests).await.into_iter().flatten().collect()
}

async fn until_success<Request: Future<Output = Result<(), LinkError>>>(
    context: &Context,
    member: NodeId,
    request: impl Fn(Link) -> Request,
) {
    loop {
        if let Some(link) = context.roster.link(member)
            && request(link).await.is_ok()
        {
            return;
        }
        sleep(RETRY_PAUSE).await;
    }
}
