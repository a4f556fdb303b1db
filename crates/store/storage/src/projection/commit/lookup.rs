//! Finds a stored fact by its names.

use plimsoll_domain::id::{ArtifactId, TenantId, TransitionId};
use plimsoll_domain::projection::{Body, Fact, FactKey, IdScope};
use plimsoll_wire::record::v1::StoredFact;
use plimsoll_wire::record::v2;

use crate::engine::Table;
use crate::error::ReadError;
use crate::projection::commit::staging::{LocatedFact, Staging};

/// The stored facts that a fact of some artifact meets.
#[derive(Debug, Default)]
pub(crate) struct Known {
    /// The artifact's transition with the same id, or its tombstone.
    pub(crate) in_artifact: Option<LocatedFact>,
    /// The transition of another artifact that has the id for the whole tenant.
    pub(crate) elsewhere: Option<LocatedFact>,
}

impl Staging<'_> {
    pub(crate) fn known_fact(&self, tenant: &TenantId, fact: &Fact) -> Result<Known, ReadError> {
        match fact.transition() {
            Some(transition) => self.known_transition(tenant, &transition.artifact, &transition.id),
            None => Ok(Known { in_artifact: self.known_tombstone(tenant, fact.artifact())?, elsewhere: None }),
        }
    }

    /// An artifact has at most one transition with an id, under the key of either scope.
    pub(crate) fn known_transition(
        &self,
        tenant: &TenantId,
        artifact: &ArtifactId,
        id: &TransitionId,
    ) -> Result<Known, ReadError> {
        let has_id = |fact: &Fact| fact.transition().is_some_and(|transition| transition.id == *id);
        let holder = self.known(tenant, FactKey::of_transition(tenant, id), has_id)?;
        if holder.as_ref().is_some_and(|holder| holder.fact.artifact() == artifact) {
            return Ok(Known { in_artifact: holder, elsewhere: None });
        }
        let key = FactKey::of_id(tenant, artifact, id, IdScope::Artifact);
        let in_artifact = self.known(tenant, key, |fact| has_id(fact) && fact.artifact() == artifact)?;
        Ok(Known { in_artifact, elsewhere: holder })
    }

    /// The one tombstone of an artifact that is kept.
    pub(crate) fn known_tombstone(
        &self,
        tenant: &TenantId,
        artifact: &ArtifactId,
    ) -> Result<Option<LocatedFact>, ReadError> {
        let is_it = |fact: &Fact| matches!(&fact.body, Body::Tombstone(buried) if buried == artifact);
        self.known(tenant, FactKey::of_tombstone(tenant, artifact), is_it)
    }

    fn known(
        &self,
        tenant: &TenantId,
        key: FactKey,
        is_it: impl Fn(&Fact) -> bool,
    ) -> Result<Option<LocatedFact>, ReadError> {
        if !self.may_contain(key) {
            return Ok(None);
        }
        let Some(value) = self.get(Table::Identity, &key.bytes())? else { return Ok(None) };
        let location = v2::decode_location(&value)?;
        let StoredFact { tenant: owner, fact } = self.fact_at(location)?;
        if owner != *tenant || !is_it(&fact) {
            return Err(ReadError::Dangling { sequence: location.sequence });
        }
        Ok(Some(LocatedFact { location, fact }))
    }
}
