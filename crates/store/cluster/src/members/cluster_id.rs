//! The cluster id, which keeps two clusters from merging by accident.
//!
//! A name is not enough: production and staging may share the default name and a CA, and an address may move from one to the other.
//! So the first node draws an id, and nodes compare ids in the handshake.
//!
//! A node is *settled*, which means committed to its id, once it is ready, has members or data, and has heard from its seeds; or
//! once it has met a settled node. If two ids differ:
//!
//! - Members that know each other take the settled node's id, or else the smaller one. This gives older clusters an id.
//! - An unsettled node does the same with its seeds.
//! - Two settled strangers refuse each other.
//! - An empty, unsettled node joins a settled caller that has it as a seed, unless its own seeds point elsewhere.
//! - In a handshake, an empty node does not take the id of a cluster that one of its seeds has replaced by a restore: see [`super::seed_survey`].

use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;

use http::HeaderMap;
use parking_lot::Mutex;
use plimsoll_domain::id::ClusterId;
use plimsoll_storage::error::WriteError;
use plimsoll_storage::projection::Projections;
use plimsoll_wire::peer::Frames;
use plimsoll_wire::peer::v1::{decode_cluster_id, encode_cluster_id};
use thiserror::Error;
use tokio::sync::watch;

use crate::error::ClusterError;

/// The name under which the id is stored.
pub(crate) const NOTE: &str = "cluster-id";

/// The name under which [`Claim::replaces`] is stored.
pub(crate) const REPLACED_NOTE: &str = "replaced-cluster-id";

/// The header that carries a [`Claim`].
pub(crate) const HEADER: &str = "plimsoll-cluster";

/// A node's cluster id, and how firmly the node holds it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Claim {
    pub(crate) id: ClusterId,
    pub(crate) is_settled: bool,
    /// Whether the called node is one of the caller's seeds.
    pub(crate) calls_seed: bool,
    /// The cluster from whose backup this one was restored.
    pub(crate) replaces: Option<ClusterId>,
}

impl Claim {
    /// The id of two nodes that know each other.
    pub(crate) fn join(self, other: Self) -> ClusterId {
        match (self.is_settled, other.is_settled) {
            (true, false) => self.id,
            (false, true) => other.id,
            _ => self.id.min(other.id),
        }
    }
}

impl fmt::Display for Claim {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let settled = if self.is_settled { "settled" } else { "new" };
        let told = if self.calls_seed { " told" } else { "" };
        write!(formatter, "{} {settled}{told}{}", self.id, replaces_word(self.replaces))
    }
}

/// The end of a claim or of a refusal, with its leading space.
pub(super) fn replaces_word(replaces: Option<ClusterId>) -> String {
    replaces.map(|former| format!(" replaces={former}")).unwrap_or_default()
}

pub(super) fn replaces_in(text: &str) -> Option<ClusterId> {
    text.split(' ').find_map(|word| word.strip_prefix("replaces=")?.parse().ok())
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct MalformedClaim;

impl FromStr for Claim {
    type Err = MalformedClaim;

    fn from_str(text: &str) -> Result<Self, MalformedClaim> {
        let mut words = text.split(' ');
        let id = words.next().and_then(|id| id.parse().ok()).ok_or(MalformedClaim)?;
        let is_settled = match words.next() {
            Some("settled") => true,
            Some("new") => false,
            _ => return Err(MalformedClaim),
        };
        // A later version may say more.
        Ok(Self { id, is_settled, calls_seed: words.any(|word| word == "told"), replaces: replaces_in(text) })
    }
}

pub(crate) fn claim_in(headers: &HeaderMap) -> Option<Claim> {
    headers.get(HEADER)?.to_str().ok()?.parse().ok()
}

/// The common id of two nodes that do not know each other, or `None` if they must stay apart. `is_open` is whether the called node
/// is empty, and has no seeds or has the caller among them.
pub(crate) fn common(caller: Claim, called: Claim, is_open: bool) -> Option<ClusterId> {
    match (caller.is_settled, called.is_settled) {
        _ if caller.id == called.id => Some(called.id),
        (true, true) => None,
        (true, false) => (caller.calls_seed && is_open).then_some(caller.id),
        (false, _) => caller.calls_seed.then(|| caller.join(called)),
    }
}

/// Commits a store that no node has run on to a new cluster id, so that its node joins no cluster that is among its seeds.
pub async fn found_cluster(projections: &Projections, replaces: Option<ClusterId>) -> Result<(), WriteError> {
    let mut notes = vec![(NOTE, encode_cluster_id(initial_id(projections)))];
    notes.extend(replaces.map(|former| (REPLACED_NOTE, encode_cluster_id(former))));
    projections.set_notes(notes).await
}

fn stored_id(projections: &Projections, name: &str) -> Result<Option<ClusterId>, ClusterError> {
    Ok(projections.note(name)?.map(|note| decode_cluster_id(Frames::only(&note)?)).transpose()?)
}

/// The id that a node has before it has met any other.
fn initial_id(projections: &Projections) -> ClusterId {
    ClusterId::new(projections.identity().incarnation)
}

/// Why this node does not adopt the id that a called node has chosen.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum Declined {
    /// This is normal when several new nodes start together. The next call sends the new id.
    #[error("this node got a cluster id from another node during the call")]
    Outdated,
    #[error("it belongs to a cluster that a restore has replaced")]
    Replaced,
}

/// This node's current claim. All its connections read and update it.
#[derive(Debug)]
pub(crate) struct ClusterIdentity {
    current: Mutex<Claim>,
    /// The clusters that this node's seeds have replaced.
    replaced: Mutex<BTreeSet<ClusterId>>,
    changed: watch::Sender<()>,
}

impl ClusterIdentity {
    /// Reads the stored id, if there is one. A node that was never ready stays unsettled, because its stored
    /// id may come from a node that has lost its disk since.
    pub(crate) fn read(projections: &Projections, was_ready: bool, knows_others: bool) -> Result<Self, ClusterError> {
        let kept = stored_id(projections, NOTE)?;
        let has_served = || Ok::<_, ClusterError>(knows_others || projections.fingerprint()?.count > 0);
        let current = Claim {
            id: kept.unwrap_or_else(|| initial_id(projections)),
            is_settled: was_ready && (kept.is_some() || has_served()?),
            calls_seed: false,
            replaces: stored_id(projections, REPLACED_NOTE)?,
        };
        Ok(Self::new(current))
    }

    pub(crate) fn new(current: Claim) -> Self {
        Self { current: Mutex::new(current), replaced: Mutex::default(), changed: watch::Sender::default() }
    }

    pub(crate) fn id(&self) -> ClusterId {
        self.current.lock().id
    }

    pub(crate) fn watch(&self) -> watch::Receiver<()> {
        self.changed.subscribe()
    }

    pub(crate) fn claim(&self) -> Claim {
        *self.current.lock()
    }

    /// Until the next call, no handshake makes this node join one of these clusters.
    pub(super) fn set_replaced(&self, clusters: BTreeSet<ClusterId>) {
        *self.replaced.lock() = clusters;
    }

    fn may_take(&self, current: &Claim, id: ClusterId) -> bool {
        id == current.id || !self.replaced.lock().contains(&id)
    }

    /// Decides about a caller, and adopts the result atomically.
    pub(crate) fn decide(&self, decide: impl FnOnce(Claim) -> Option<(ClusterId, bool)>) -> Option<ClusterId> {
        let mut current = self.current.lock();
        let (id, is_settled) = decide(*current).filter(|(id, _)| self.may_take(&current, *id))?;
        self.set(&mut current, id, is_settled);
        Some(id)
    }

    /// Adopts the called node's decision about the claim that this node has sent.
    pub(crate) fn accept(&self, claimed: Claim, decided: Claim) -> Result<(), Declined> {
        let mut current = self.current.lock();
        if !self.may_take(&current, decided.id) {
            return Err(Declined::Replaced);
        }
        if current.id != claimed.id && current.id != decided.id {
            return Err(Declined::Outdated);
        }
        self.set(&mut current, decided.id, decided.is_settled);
        self.learn_origin(&mut current, decided);
        Ok(())
    }

    /// Merges the claim of a known member.
    pub(crate) fn merge(&self, theirs: Claim) {
        let mut current = self.current.lock();
        let id = current.join(theirs);
        self.set(&mut current, id, theirs.is_settled);
        self.learn_origin(&mut current, theirs);
    }

    /// The members of a restored cluster learn from each other which one it replaces.
    fn learn_origin(&self, current: &mut Claim, theirs: Claim) {
        if current.id == theirs.id && current.replaces.is_none() && theirs.replaces.is_some() {
            current.replaces = theirs.replaces;
            self.changed.send_replace(());
        }
    }

    /// Commits this node to its present id.
    pub(crate) fn settle(&self) {
        let mut current = self.current.lock();
        let id = current.id;
        self.set(&mut current, id, true);
    }

    fn set(&self, current: &mut Claim, id: ClusterId, is_settled: bool) {
        if current.id != id {
            tracing::info!(cluster_id = %id, before = %current.id, "this node now belongs to the cluster with this id");
        }
        let before = std::mem::replace(current, Claim { id, is_settled: current.is_settled || is_settled, ..*current });
        if before != *current {
            self.changed.send_replace(());
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn claims() -> impl Strategy<Value = Claim> {
        let claim =
            |(id, is_settled, calls_seed)| Claim { id: ClusterId::new(id), is_settled, calls_seed, replaces: None };
        (0..4_u64, any::<bool>(), any::<bool>()).prop_map(claim)
    }

    proptest! {
        /// A settled node changes its id only for a settled member that it knows.
        #[test]
        fn a_settled_cluster_id_wins_over_a_new_one_and_two_settled_ids_do_not_merge(caller in claims(), called in claims(), is_open in any::<bool>()) {
            let ids = [Some(caller.join(called)), common(caller, called, is_open)];
            for id in ids.into_iter().flatten() {
                prop_assert!(id == called.id || id == caller.id);
                prop_assert!(!caller.is_settled || called.is_settled || id == caller.id);
                prop_assert!(!called.is_settled || caller.is_settled || id == called.id);
            }
            let are_strangers = caller.is_settled && called.is_settled && caller.id != called.id;
            prop_assert!(!are_strangers || ids[1].is_none());
            prop_assert_eq!(caller.join(called), called.join(caller));
        }

        #[test]
        fn a_claim_is_read_as_it_was_written(claim in claims()) {
            prop_assert_eq!(claim.to_string().parse(), Ok(claim));
        }
    }

    #[test]
    fn of_two_calls_at_once_the_later_answer_is_outdated_unless_it_has_the_same_id() {
        let claim = |id| Claim { id: ClusterId::new(id), is_settled: false, calls_seed: false, replaces: None };
        let identity = ClusterIdentity::new(claim(3));
        assert_eq!(identity.accept(claim(3), claim(1)), Ok(()));
        assert_eq!(identity.accept(claim(3), claim(2)), Err(Declined::Outdated));
        assert_eq!(identity.accept(claim(3), claim(1)), Ok(()));
        assert_eq!(identity.id(), ClusterId::new(1));
    }

    #[test]
    fn a_malformed_claim_is_refused_and_extra_fields_are_ignored() {
        for text in ["", "00000000000000ff", "00000000000000ff friend", "ff new", "00000000000000FF new"] {
            assert_eq!(text.parse::<Claim>(), Err(MalformedClaim), "{text}");
        }
        let more = "00000000000000ff new told and more".parse();
        assert_eq!(more, Ok(Claim { id: ClusterId::new(255), is_settled: false, calls_seed: true, replaces: None }));
    }
}
