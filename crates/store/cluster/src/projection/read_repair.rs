//! Read repair: a node asks all members for a ref before it refuses the ref as unknown.
//!
//! A transition can arrive before the one that it depends on: legion resolves at one node a ref that smugglr opened at another. The
//! members' facts about the ref are merged here. The ref is unknown for certain only if all members have answered.

use std::collections::BTreeSet;

use plimsoll_domain::id::{ArtifactId, NodeId, TenantId};
use plimsoll_domain::projection::{Body, Fact, RefKey};
use plimsoll_storage::error::WriteError;
use plimsoll_wire::peer::FRAME_BYTES_MAX;
use plimsoll_wire::peer::v1::{AskRefs, BareFacts, decode_facts, encode_ask_refs, encode_facts};
use plimsoll_wire::record::v1::{StoredFact, decode_fact, encode_fact};

use crate::context::Context;
use crate::net::endpoint::Endpoint;
use crate::net::link::LinkError;

/// The most facts, and about the most bytes, that one answer holds.
const FACTS_MAX: usize = 256;
const BYTES_MAX: usize = FRAME_BYTES_MAX / 4;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Asked {
    /// The members that did not answer.
    pub silent: Vec<NodeId>,
    /// Whether this node has not caught up, or has met no peer, so that its roster may be incomplete.
    pub is_catching_up: bool,
    /// Whether a member had a fact about the refs.
    pub is_known: bool,
}

/// Fetches and merges the members' facts about some refs.
///
/// # Errors
/// The facts cannot be stored.
pub(crate) async fn ask_refs(
    context: &Context,
    tenant: &TenantId,
    artifact: &ArtifactId,
    refs: impl IntoIterator<Item = RefKey>,
) -> Result<Asked, WriteError> {
    let refs = refs.into_iter().map(|key| (key.target_repo.to_string(), key.idempotency_key.to_string())).collect();
    let question = encode_ask_refs(&AskRefs { tenant: tenant.clone(), artifact: artifact.clone(), refs });
    let is_catching_up = !context.lifecycle.is_ready() || context.lifecycle.awaits_contact();
    let answers = context.ask_all(Endpoint::Refs, &question, decode_facts).await;
    let mut asked = Asked { silent: Vec::new(), is_catching_up, is_known: false };
    let mut facts = Vec::new();
    for (node, _, answer) in answers {
        match answer.and_then(|facts| read(&facts)) {
            Ok(known) => facts.extend(known),
            Err(error) => {
                tracing::debug!(peer = %node, %error, "cannot ask a member for a ref");
                asked.silent.push(node);
            }
        }
    }
    facts.retain(|stored: &StoredFact| stored.tenant == *tenant && stored.fact.artifact() == artifact);
    context.counters.refs_asked.add(1);
    if !facts.is_empty() {
        asked.is_known = true;
        context.counters.refs_repaired.add(1);
        // A fact from the future cannot be merged yet, but proves that the ref exists.
        context.projections.absorb(facts).await?;
    }
    Ok(asked)
}

fn read(facts: &BareFacts) -> Result<Vec<StoredFact>, LinkError> {
    let unreadable = |_| LinkError::Unexpected("a change that is invalid, or of another version");
    facts.iter().map(|fact| decode_fact(fact).map_err(unreadable)).collect()
}

/// Returns the facts of an artifact that name one of the refs.
pub(crate) async fn answer(context: &Context, ask: AskRefs) -> Result<Vec<u8>, plimsoll_storage::error::ReadError> {
    let AskRefs { tenant, artifact, refs } = ask;
    let refs: BTreeSet<(&str, &str)> =
        refs.iter().map(|(target_repo, key)| (target_repo.as_str(), key.as_str())).collect();
    let names_one = |body: &Body| match body {
        Body::Transition(transition) => transition
            .refs()
            .iter()
            .any(|produced| refs.contains(&(&*produced.key.target_repo, &*produced.key.idempotency_key))),
        Body::Tombstone(_) | Body::Deletion(_) => false,
    };
    let wanted = |fact: &Fact| names_one(&fact.body);
    let known = context.projections.visible_facts(&tenant, &artifact, FACTS_MAX, wanted).await?;
    let mut room = BYTES_MAX;
    let facts = known.into_iter().map(|fact| encode_fact(&tenant, &fact)).take_while(|record| {
        let fits = record.len() <= room;
        room = room.saturating_sub(record.len());
        fits
    });
    Ok(encode_facts(&facts.collect()))
}
