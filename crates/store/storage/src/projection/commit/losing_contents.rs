//! Keeps what a join drops, in rows that only this node has: the content that lost to another one under the same transition id, and the
//! authors of the repeats that have changed a transition.

use plimsoll_domain::id::TenantId;
use plimsoll_domain::projection::{Body, Fact, Merged, Metadata, Repeats};
use plimsoll_wire::record::{v1, v6};

use crate::engine::Table;
use crate::error::ReadError;
use crate::projection::commit::group::Group;
use crate::projection::layout;

/// The most losing contents that are kept for one artifact: the first ones.
pub const REUSES_MAX: usize = 16;

/// A key and a value of the table Meta.
pub(crate) type LocalRow = (Vec<u8>, Vec<u8>);

impl Group<'_> {
    /// The rows to write for the join of two facts of one artifact.
    pub(super) fn rows_for_join(
        &self,
        tenant: &TenantId,
        (known, arriving): (&Fact, &Fact),
        merged: &Merged,
    ) -> Result<Vec<LocalRow>, ReadError> {
        let Some(transition) = merged.fact.transition() else { return Ok(Vec::new()) };
        let mut rows = Vec::new();
        if merged.erases_from(known) {
            let key = layout::reuse(tenant, &transition.artifact, &transition.id);
            if let Some(lost) = self.staging.get(Table::Meta, &key)? {
                let lost = v1::decode_fact(&lost)?.fact.with_amendments(&merged.fact.amendments);
                rows.push((key, v1::encode_fact(tenant, &lost)));
            }
        }
        if let Some(lost) = merged.lost_of(known, arriving) {
            rows.extend(self.reuse(tenant, &merged.fact, &lost)?);
        }
        let repeats = Repeats::between(known, arriving);
        if !merged.conflict && !repeats.is_empty() {
            let key = layout::repeats(tenant, &transition.artifact, &transition.id);
            let earlier = self.staging.get(Table::Meta, &key)?.map(|row| v6::decode_repeats(&row)).transpose()?;
            rows.push((key, v6::encode_repeats(&repeats.or(earlier.unwrap_or_default()))));
        }
        Ok(rows)
    }

    /// The row that keeps `lost`, which had the transition id that `standing` has. `None` if the artifact has as many as are kept.
    fn reuse(&self, tenant: &TenantId, standing: &Fact, lost: &Fact) -> Result<Option<LocalRow>, ReadError> {
        let Some(transition) = lost.transition() else { return Ok(None) };
        if self.staging.scan(Table::Meta, &layout::reuses(tenant, &transition.artifact))?.len() >= REUSES_MAX {
            return Ok(None);
        }
        let record = v1::encode_fact(tenant, &without_own_values(lost, standing));
        Ok(Some((layout::reuse(tenant, &transition.artifact, &transition.id), record)))
    }

    pub(crate) fn keep_local_rows(&mut self, rows: Vec<LocalRow>) {
        for (key, value) in rows {
            self.staging.put(Table::Meta, key, value);
        }
    }

    /// Removes the rows of a transition that is purged. One with a single stamp was never joined, and has none.
    pub(super) fn remove_local_rows(&mut self, tenant: &TenantId, fact: &Fact) {
        if let Some(transition) = fact.transition().filter(|_| fact.first != fact.last) {
            self.staging.remove(Table::Meta, layout::reuse(tenant, &transition.artifact, &transition.id));
            self.staging.remove(Table::Meta, layout::repeats(tenant, &transition.artifact, &transition.id));
        }
    }
}

/// An erasure finds values only in the content that stands, so a losing content must not keep any others. No route shows them anyway.
/// A fixed title takes their place, so that the two contents still differ.
pub(crate) fn without_own_values(lost: &Fact, standing: &Fact) -> Fact {
    let mut lost = lost.clone();
    if let Body::Transition(transition) = &mut lost.body
        && !transition.metadata.is_empty()
        && standing
            .transition()
            .is_none_or(|stands| stands.metadata != transition.metadata || stands.artifact != transition.artifact)
    {
        let replacement = Metadata::parse(Some("(other values)".to_owned()), None);
        transition.metadata = replacement.expect("the text is a valid title");
    }
    lost.with_amendments(&standing.amendments)
}
