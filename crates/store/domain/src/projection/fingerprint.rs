//! Fingerprints: digests of sets of facts, kept up to date one fact at a time.

use std::fmt;

use super::fact::{Body, Fact, IdScope};
use super::metadata::{Tag, digest_since};
use super::transition::ProducedRef;
use crate::digester::Digester;
use crate::id::{Status, TenantId};

/// The digest of a set of facts: equal if and only if the sets are, short of an accident once in 2^128.
///
/// Each fact is hashed to 128 bits with its tenant and both its stamps, and the set's digest is the sum, as for [`super::RefsDigest`]. The
/// hash covers the fields and not their stored encoding, so replicas of different versions agree. It leaves out the provenance, which
/// members of earlier releases do not get.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Fingerprint {
    /// The sum of the facts' hashes, modulo 2^128.
    pub sum: u128,
    pub count: u64,
}

/// The hash of one fact's content, tenant, time, amendments and stamps.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct FactHash(u128);

impl FactHash {
    pub fn of(tenant: &TenantId, fact: &Fact) -> Self {
        Self(hash(tenant, fact))
    }

    pub const fn new(number: u128) -> Self {
        Self(number)
    }

    pub const fn get(self) -> u128 {
        self.0
    }

    /// Its first eight bytes: enough to tell a fact from the few it is compared with.
    pub const fn digest(self) -> u64 {
        (self.0 >> 64) as u64
    }
}

impl Fingerprint {
    pub fn add(&mut self, tenant: &TenantId, fact: &Fact) {
        self.add_hash(FactHash::of(tenant, fact));
    }

    /// Adds a fact to the set, by its hash.
    pub const fn add_hash(&mut self, hash: FactHash) {
        self.sum = self.sum.wrapping_add(hash.0);
        self.count += 1;
    }

    /// Takes a fact out of the set.
    ///
    /// # Panics
    /// If the set is empty.
    pub fn remove(&mut self, tenant: &TenantId, fact: &Fact) {
        self.remove_hash(FactHash::of(tenant, fact));
    }

    /// Takes a fact out of the set, by its hash.
    ///
    /// # Panics
    /// As [`Fingerprint::remove`].
    pub const fn remove_hash(&mut self, hash: FactHash) {
        assert!(self.count > 0, "a fact that is taken out was added before");
        self.sum = self.sum.wrapping_sub(hash.0);
        self.count -= 1;
    }

    /// That of two sets together, which share no fact. Counts wrap round as sums do: a fingerprint may come from a peer.
    #[must_use]
    pub const fn and(self, other: Self) -> Self {
        Self { sum: self.sum.wrapping_add(other.sum), count: self.count.wrapping_add(other.count) }
    }
}

/// The sum as 32 hex digits. The count is reported separately.
impl fmt::Display for Fingerprint {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{:032x}", self.sum)
    }
}

fn hash(tenant: &TenantId, fact: &Fact) -> u128 {
    let mut digester = Digester::new("plimsoll fact 1");
    digester.text(tenant.as_str());
    digester.text(fact.artifact().as_str());
    digester.stamp(fact.first);
    digester.stamp(fact.last);
    match &fact.body {
        Body::Tombstone(_) => digester.number(0),
        Body::Deletion(_) => digester.number(2),
        Body::Transition(transition) => {
            digester.number(1);
            digester.text(transition.id.as_str());
            // No status is empty.
            digester.text(transition.status.as_ref().map_or("", Status::as_str));
            digester.number(transition.refs().len() as u64);
            transition.refs().iter().for_each(|produced| add_ref(&mut digester, produced));
        }
    }
    if let Some(time) = fact.occurred_at {
        digester.number(time.get());
    }
    if let Some(transition) = fact.transition() {
        transition.metadata.add_to(&mut digester);
        digest_since(&mut digester, transition.since);
    }
    fact.amendments.add_to(&mut digester);
    if fact.id_scope == IdScope::Artifact {
        Tag::IdOfArtifact.add_to(&mut digester);
    }
    if fact.is_remainder {
        Tag::Remainder.add_to(&mut digester);
    }
    fact.acceptances.add_to(&mut digester);
    digester.finish_128()
}

fn add_ref(digester: &mut Digester, produced: &ProducedRef) {
    digester.text(&produced.key.target_repo);
    digester.text(&produced.key.idempotency_key);
    match &produced.resolution {
        None => digester.number(0),
        Some(resolution) => {
            digester.number(1);
            digester.number(resolution.number);
            digester.text(&resolution.url);
            digester.text(&resolution.created_at);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::id::{ArtifactId, NodeId};
    use crate::projection::{Metadata, RefDraft, Transition};
    use crate::timestamp::{Timestamp, UnixNanos};

    fn stamp(time: u64) -> Timestamp {
        Timestamp { time: UnixNanos::new(time), node: NodeId::new(7) }
    }

    fn of(tenant: &str, id: &str, refs: Vec<RefDraft>, last: u64) -> Fingerprint {
        let transition = Transition::parse("spec", id, Some("draft"), refs, Metadata::default()).unwrap();
        let fact = Fact { last: stamp(last), ..Fact::new(Body::Transition(transition), stamp(1)) };
        let mut fingerprint = Fingerprint::default();
        fingerprint.add(&TenantId::parse(tenant).unwrap(), &fact);
        fingerprint
    }

    /// Replicas compare it, and it is on disk: it stays.
    #[test]
    fn the_fingerprint_of_a_known_fact_is_stable() {
        assert_eq!(of("acme", "t-1", Vec::new(), 1).to_string(), "13d2853b681bf667ac14d1ea4ea47bda");
    }

    #[test]
    fn facts_that_differ_in_tenant_id_stamp_or_refs_have_different_fingerprints() {
        let pending = RefDraft { target_repo: "r".into(), idempotency_key: "k".into(), resolution: None };
        let resolved = RefDraft { resolution: Some((1, "u".into(), "2026-04-22T18:04:11Z".into())), ..pending.clone() };
        let mut all = vec![
            of("acme", "t-1", Vec::new(), 1),
            of("acme", "t-1", Vec::new(), 2),
            of("acme", "t-2", Vec::new(), 1),
            of("other", "t-1", Vec::new(), 1),
            of("acme", "t-1", vec![pending], 1),
            of("acme", "t-1", vec![resolved], 1),
        ];
        let mut buried = Fingerprint::default();
        let tombstone = Fact::new(Body::Tombstone(ArtifactId::parse("spec").unwrap()), stamp(1));
        buried.add(&TenantId::parse("acme").unwrap(), &tombstone);
        all.push(buried);
        let count = all.len();
        all.sort_by_key(|fingerprint| fingerprint.sum);
        all.dedup();
        assert_eq!(all.len(), count);
    }
}
