//! Undoes, redoes and erases stored facts. Each fact that changes gets a stamp of this node, and is merged like any other.

use plimsoll_domain::id::TenantId;
use plimsoll_domain::projection::Signature;

use crate::error::WriteError;
use crate::projection::commit::group::Group;
use crate::projection::commit::repair_order::{RepairOrder, Target};
use crate::projection::commit::request::Accepted;

impl Group<'_> {
    /// Fails with [`WriteError::NotProjected`] if the selected fact is gone. A fact that has replaced it is later in the log, where the
    /// repair finds it again.
    pub(super) fn repair(
        &mut self,
        tenant: &TenantId,
        order: &RepairOrder,
        target: &Target,
    ) -> Result<Accepted, WriteError> {
        self.check_fence()?;
        let known = match &target.transition {
            Some(id) => self.staging.known_transition(tenant, &target.artifact, id)?.in_artifact,
            None => self.staging.known_tombstone(tenant, &target.artifact)?,
        };
        let known = known.filter(|known| known.fact.first == target.first).ok_or(WriteError::NotProjected)?;
        let (head, rows) = self.state_for(tenant, &known.fact, None)?;
        if !order.stamps(order.repair.effect_on(&known.fact, order.started_at)) {
            return Ok(Accepted::unchanged(&head.projection, &known.fact));
        }
        self.check_room()?;
        let signature = Signature { stamp: self.stamp(), author: order.author.clone() };
        let amended = order.repair.apply(&known.fact, signature);
        self.admit(tenant, &amended, Some(known), head, rows)
    }
}
