//! Conflicts of rule 6: one transition id, two contents, from two nodes.
//!
//! The content with the smaller effective stamp wins. To show the loser, the node that met both keeps it beside the log, a few for each
//! artifact. It is not a fact: it is neither replicated nor compared, so another node may have seen other conflicts. Conflicts of rule
//! 3 need no rows: the history has them.

use plimsoll_domain::id::{ArtifactId, TenantId};
use plimsoll_domain::projection::{Fact, FactKey};
use plimsoll_domain::timestamp::Timestamp;
use plimsoll_wire::record::v1::{self, StoredFact};

use crate::engine::{Direction, KeyRange, Table};
use crate::error::ReadError;
use crate::projection::commit::staging::without_own_values;
use crate::projection::layout;
use crate::projection::projections::Projections;
use crate::projection::shared::ConflictCounts;

impl Projections {
    /// How many conflicts were met since the store was opened.
    pub fn conflict_counts(&self) -> &ConflictCounts {
        &self.shared.conflicts
    }

    /// Contents that lost to another under the same transition id (rule 6 of the merge), as far as this node met both: at
    /// most [`REUSES_MAX`](crate::projection::REUSES_MAX) for an artifact.
    pub async fn reused(&self, tenant: &TenantId, artifact: &ArtifactId) -> Result<Vec<Fact>, ReadError> {
        let start = self.begin_read();
        let facts = self.losing_contents(tenant, artifact)?;
        // They were written with a fact of the artifact, or of the other one, at most as late as this.
        if !facts.is_empty() {
            self.synced_since(start).await?;
        }
        Ok(facts)
    }

    /// The same as of the latest commit, which may not be durable.
    pub(crate) fn losing_contents(&self, tenant: &TenantId, artifact: &ArtifactId) -> Result<Vec<Fact>, ReadError> {
        let rows =
            self.engine.scan(Table::Meta, KeyRange::prefix(&layout::reuses(tenant, artifact)), Direction::Forward);
        rows.map(|row| Ok(v1::decode_fact(&row?.1)?.fact)).collect()
    }

    /// The content that has lost to a transition of the same artifact. One with a single stamp was never joined.
    pub(super) fn losing_content_of(&self, tenant: &TenantId, fact: &Fact) -> Result<Option<Fact>, ReadError> {
        let Some(transition) = fact.transition().filter(|_| fact.has_several_stamps()) else { return Ok(None) };
        let key = layout::reuse(tenant, &transition.artifact, &transition.id);
        layout::read_meta(&*self.engine, &key, |row| Ok(Some(v1::decode_fact(row)?.fact)))
    }

    /// The rows of losing contents that still have values of their own, as in store format 7, without those values.
    pub(super) async fn scrubbed_losing_contents(&self) -> Result<Vec<(Vec<u8>, Option<Vec<u8>>)>, ReadError> {
        let mut rows = Vec::new();
        for row in self.engine.scan(Table::Meta, KeyRange::prefix(layout::REUSE_PREFIX), Direction::Forward) {
            let (key, value) = row?;
            let StoredFact { tenant, fact: lost } = v1::decode_fact(&value)?;
            let standing = self.facts_by_key(&[FactKey::of(&tenant, &lost)])?.pop().flatten();
            let scrubbed = standing.map(|standing| without_own_values(&lost, &standing.fact));
            if scrubbed.as_ref() != Some(&lost) {
                rows.push((key, scrubbed.map(|fact| v1::encode_fact(&tenant, &fact))));
            }
            tokio::task::coop::consume_budget().await;
        }
        Ok(rows)
    }

    /// The artifacts of a tenant that have such losing contents, once for each, with its stamp. Their keys are hashes, so it reads the rows
    /// of all tenants. They may not be durable yet, which [`Projections::reused`] waits for.
    pub async fn artifacts_with_reuses(&self, tenant: &TenantId) -> Result<Vec<(ArtifactId, Timestamp)>, ReadError> {
        let mut artifacts = Vec::new();
        for row in self.engine.scan(Table::Meta, KeyRange::prefix(layout::REUSE_PREFIX), Direction::Forward) {
            let (_, value) = row?;
            if v1::decode_fact_tenant(&value)? == *tenant {
                let fact = v1::decode_fact(&value)?.fact;
                artifacts.push((fact.artifact().clone(), fact.first));
            }
            tokio::task::coop::consume_budget().await;
        }
        Ok(artifacts)
    }
}
