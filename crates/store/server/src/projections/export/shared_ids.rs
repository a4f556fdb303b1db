//! Finds the transition ids that several artifacts have, which happens with limited tokens and after partitions.
//!
//! An import accepts such an id only with `id_per_artifact`. Renaming it would make a later retry look like a new transition.

use plimsoll_domain::id::TenantId;
use plimsoll_domain::projection::{Fact, IdScope};

use super::resolutions::hash;

/// It has only hashes, because the texts could take gigabytes. If two of them collide, a line just has the field without need.
#[derive(Default)]
pub(super) struct SharedIds(Vec<u64>);

impl SharedIds {
    /// Call it for all facts, and then [`Self::settle`].
    pub(super) fn observe(&mut self, tenant: &TenantId, fact: &Fact) {
        self.0.extend(hash_of_id(tenant, fact));
    }

    pub(super) fn settle(&mut self) {
        self.0.sort_unstable();
        self.0 = self.0.chunk_by(PartialEq::eq).filter(|same| same.len() > 1).map(|same| same[0]).collect();
    }

    /// A transition that has its id for the whole tenant keeps that claim.
    pub(super) fn is_shared(&self, tenant: &TenantId, fact: &Fact) -> bool {
        fact.id_scope == IdScope::Artifact
            && hash_of_id(tenant, fact).is_some_and(|id| self.0.binary_search(&id).is_ok())
    }
}

fn hash_of_id(tenant: &TenantId, fact: &Fact) -> Option<u64> {
    fact.transition().map(|transition| hash((tenant, &transition.id)))
}
