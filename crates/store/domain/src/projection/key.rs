//! The key that identifies a fact on every replica.

use super::fact::{Body, Fact, IdScope};
use crate::digester::hash_of_names;
use crate::id::{ArtifactId, TenantId, TransitionId};
use crate::timestamp::Timestamp;

/// The key of a fact. A replica keeps one fact for each key.
///
/// The first bytes of a BLAKE3 hash of the tenant and the transition id, or of the tenant and the artifact for its tombstone, with the stamp for
/// a deletion, or with the id if that has [`IdScope::Artifact`]. Joined facts have one key, and keys are spread evenly, whatever ids a client makes up: so a prefix of the
/// key is a fair share of all facts. It is on disk, and replicas compare by it: its bytes stay.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct FactKey([u8; Self::BYTES]);

impl FactKey {
    pub const BYTES: usize = 16;

    pub const fn new(bytes: [u8; Self::BYTES]) -> Self {
        Self(bytes)
    }

    pub fn of(tenant: &TenantId, fact: &Fact) -> Self {
        match &fact.body {
            Body::Transition(transition) => Self::of_id(tenant, &transition.artifact, &transition.id, fact.id_scope),
            Body::Tombstone(artifact) => Self::of_tombstone(tenant, artifact),
            Body::Deletion(artifact) => Self::of_deletion(tenant, artifact, fact.first),
        }
    }

    pub fn of_id(tenant: &TenantId, artifact: &ArtifactId, transition: &TransitionId, scope: IdScope) -> Self {
        match scope {
            IdScope::Tenant => Self::of_transition(tenant, transition),
            IdScope::Artifact => {
                Self(hash_of_names(&["identity in artifact", tenant.as_str(), artifact.as_str(), transition.as_str()]))
            }
        }
    }

    /// The key of the transition that has this id for its whole tenant.
    pub fn of_transition(tenant: &TenantId, transition: &TransitionId) -> Self {
        Self(hash_of_names(&["identity", tenant.as_str(), transition.as_str()]))
    }

    pub fn of_tombstone(tenant: &TenantId, artifact: &ArtifactId) -> Self {
        Self(hash_of_names(&["tombstone", tenant.as_str(), artifact.as_str()]))
    }

    pub fn of_deletion(tenant: &TenantId, artifact: &ArtifactId, stamp: Timestamp) -> Self {
        Self(hash_of_names(&["deletion", tenant.as_str(), artifact.as_str(), &stamp.to_string()]))
    }

    pub const fn bytes(self) -> [u8; Self::BYTES] {
        self.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_bytes_of_known_keys_are_stable() {
        let tenant = TenantId::parse("acme").unwrap();
        let hex = |key: FactKey| key.bytes().iter().map(|byte| format!("{byte:02x}")).collect::<String>();
        let transition = FactKey::of_transition(&tenant, &TransitionId::parse("t-1").unwrap());
        assert_eq!(hex(transition), "0ad6e291fc666439696122c3cb811580");
        let tombstone = FactKey::of_tombstone(&tenant, &ArtifactId::parse("spec").unwrap());
        assert_eq!(hex(tombstone), "1d0bf3c294cef3ae17cc3e64dc01fa59");
    }
}
