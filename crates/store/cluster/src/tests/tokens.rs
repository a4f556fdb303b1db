//! The replication of managed tokens.

use futures_util::FutureExt as _;
use plimsoll_domain::tokens::{TokenEntry, TokenId};
use plimsoll_wire::peer::management::TOKENS_PER_PAGE;

use super::*;

fn revocation(number: usize) -> TokenEntry {
    TokenEntry::revoked(TokenId::new(number as u64))
}

fn count(member: &Member) -> usize {
    member.cluster.managed_tokens().read().set.len()
}

#[tokio::test(start_paused = true)]
async fn a_new_member_has_all_pages_of_tokens_when_it_becomes_ready() {
    let net = Net::default();
    let founder = net.start(Spec::new(1, "eu")).await;
    founder.cluster.managed_tokens().merge((0..2 * TOKENS_PER_PAGE).map(revocation).collect()).await.unwrap();
    let newcomer = net.start(Spec { bootstrap: Bootstrap::Never, ..Spec::new(2, "us") }).await;
    until("it is ready", || newcomer.cluster.is_ready()).await;
    assert_eq!(count(&newcomer), 2 * TOKENS_PER_PAGE);
}

#[tokio::test(start_paused = true)]
async fn a_revocation_reaches_all_members_even_if_its_request_is_cancelled() {
    let members = Net::default().start_all(&["eu", "us"]).await;
    until("all are ready", || members.iter().all(|member| member.cluster.is_ready())).await;
    assert!(members[0].cluster.managed_tokens().merge(vec![revocation(1)]).now_or_never().is_none());
    until("all have it", || members.iter().all(|member| count(member) == 1)).await;
}

#[tokio::test(start_paused = true)]
async fn a_node_that_continues_alone_knows_that_it_lacks_tokens_until_it_meets_its_seed() {
    let net = Net::default();
    let alone = net.start(Spec::new(2, "us")).await;
    let is_catching_up = || alone.cluster.managed_tokens().read().is_catching_up;
    until("it is ready", || alone.cluster.is_ready()).await;
    assert!(is_catching_up());
    let _seed = net.start(Spec::new(1, "eu")).await;
    until("it has the tokens", || !is_catching_up()).await;
}
