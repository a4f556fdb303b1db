//! The reads for anti-entropy, by which replicas find out where they differ.
//!
//! The algorithm is [`reconcile`]. A run compares the roots of both [`Projections::range_summary`], asks the peer about ranges, and passes
//! missing facts to [`Projections::absorb`]. The peer answers from its own summary and [`Projections::facts_in`].

use std::collections::BTreeSet;
use std::ops::Bound;

use plimsoll_domain::projection::reconcile::{self, Range};
use plimsoll_domain::projection::{FactHash, FactKey, Fingerprint};
use plimsoll_wire::record::v1::{self, StoredFact};
use plimsoll_wire::record::v2::{self, FactLocation};

use crate::engine::{Direction, KeyRange, Row, Table};
use crate::error::ReadError;
use crate::projection::commit::staging::Staging;
use crate::projection::pages::{Page, YIELD_ROWS};
use crate::projection::projections::{Projections, TORN_READS_MAX, retry_if_moved};

/// A store's range fingerprints and digests, always as of the latest commit. It keeps the store open.
#[derive(Debug, Clone)]
pub struct RangeSummary(Projections);

impl RangeSummary {
    /// The fingerprint of all facts.
    pub fn root(&self) -> Fingerprint {
        reconcile::Summary::fingerprint(self, Range::WHOLE)
    }

    /// Whether the stored fingerprints were wrong when the store was opened: a sign of damage, or of a bug.
    pub fn was_wrong(&self) -> bool {
        self.0.shared.fingerprints.was_wrong()
    }
}

impl reconcile::Summary for RangeSummary {
    type Failure = ReadError;

    fn fingerprint(&self, range: Range) -> Fingerprint {
        self.0.shared.fingerprints.fingerprint(range)
    }

    fn digests(&self, range: Range, after: Option<FactKey>, limit: usize) -> Result<Vec<u64>, ReadError> {
        self.0.digests_in(range, after, limit)
    }
}

impl Projections {
    /// The fingerprints of ranges of facts; `None` while they are rebuilt after a start.
    pub fn range_summary(&self) -> Option<RangeSummary> {
        self.shared.fingerprints.is_complete().then(|| RangeSummary(self.clone()))
    }

    /// Answers [`reconcile::Question::Facts`], once it is checked: the durable facts of some ranges, in the order of keys, with
    /// greater keys than `after`, but for those with a digest in `have`: as many as have `bytes_max` bytes, and one at least.
    /// Reads no more rows than it returns and `have` names, and one.
    pub async fn facts_in(
        &self,
        ranges: &[Range],
        after: Option<FactKey>,
        have: &[u64],
        bytes_max: usize,
    ) -> Result<Page<StoredFact, FactKey>, ReadError> {
        let have: BTreeSet<u64> = have.iter().copied().collect();
        let mut page = Page { items: Vec::new(), next: None };
        let mut bytes = 0;
        let mut newest = 0;
        let mut reached = None;
        for (looked_at, row) in ranges.iter().flat_map(|range| self.identities(*range, after)).enumerate() {
            if looked_at % YIELD_ROWS == YIELD_ROWS - 1 {
                tokio::task::yield_now().await;
            }
            let Some((key, location, stored)) = self.fact_of(row?)? else { continue };
            if !have.contains(&FactHash::of(&stored.tenant, &stored.fact).digest()) {
                bytes += v1::encode_fact(&stored.tenant, &stored.fact).len();
                if bytes > bytes_max && !page.items.is_empty() {
                    page.next = reached;
                    break;
                }
                newest = newest.max(location.sequence);
                page.items.push(stored);
            }
            reached = Some(key);
        }
        self.wait_durable(newest).await?;
        Ok(page)
    }

    /// Which of these facts are here, on the disk.
    pub async fn held(&self, keys: &[FactKey]) -> Result<Vec<bool>, ReadError> {
        let start = self.begin_read();
        let is_here = |key: &FactKey| Ok(self.engine.get(Table::Identity, &key.bytes())?.is_some());
        let held = keys.iter().map(is_here).collect::<Result<_, ReadError>>()?;
        self.synced_since(start).await?;
        Ok(held)
    }

    /// The stored facts with these keys, as of the latest commit.
    pub fn facts_by_key(&self, keys: &[FactKey]) -> Result<Vec<Option<StoredFact>>, ReadError> {
        let fact = |key: &FactKey| {
            let Some(value) = self.engine.get(Table::Identity, &key.bytes())? else { return Ok(None) };
            Ok(self.fact_of((key.bytes().to_vec(), value))?.map(|(.., stored)| stored))
        };
        keys.iter().map(fact).collect()
    }

    /// Which of these facts a fact on the disk here [covers](plimsoll_domain::projection::Fact::covers).
    pub async fn covered(&self, facts: &[StoredFact]) -> Result<Vec<bool>, ReadError> {
        let start = self.begin_read();
        let mut covered = Vec::with_capacity(facts.len());
        for StoredFact { tenant, fact } in facts {
            let known = retry_if_moved(|| async { Staging::over(&self.engine).known_fact(tenant, fact) }).await?;
            covered.push(known.in_artifact.is_some_and(|here| here.fact.covers(fact)));
        }
        self.synced_since(start).await?;
        Ok(covered)
    }

    /// The digests of the facts of a range with greater keys than `after`, in the order of keys, at most `limit`: as of
    /// the latest commit.
    pub fn digests_in(&self, range: Range, after: Option<FactKey>, limit: usize) -> Result<Vec<u64>, ReadError> {
        let facts =
            self.identities(range, after).map(|row| self.fact_of(row?)).filter_map(Result::transpose).take(limit);
        facts.map(|fact| fact.map(|(_, _, stored)| FactHash::of(&stored.tenant, &stored.fact).digest())).collect()
    }

    /// The rows of the identities of a range.
    fn identities(
        &self,
        range: Range,
        after: Option<FactKey>,
    ) -> impl Iterator<Item = Result<Row, ReadError>> + Send + '_ {
        let bytes = |key: FactKey| key.bytes().to_vec();
        let start = match after.filter(|after| range.first_key() <= *after) {
            Some(after) => Bound::Excluded(bytes(after)),
            None => Bound::Included(bytes(range.first_key())),
        };
        let end = Bound::Included(bytes(range.last_key()));
        let is_over = after.is_some_and(|after| range.last_key() <= after);
        let rows = (!is_over).then(|| self.engine.scan(Table::Identity, KeyRange { start, end }, Direction::Forward));
        rows.into_iter().flatten().map(|row| Ok(row?))
    }

    /// The fact of an identity row; `None` if it was purged meanwhile. Follows a joined fact to the end of the log. The same location
    /// twice is damage.
    fn fact_of(&self, (key, value): Row) -> Result<Option<(FactKey, FactLocation, StoredFact)>, ReadError> {
        let mut location = v2::decode_location(&value)?;
        let dangling = |location: FactLocation| ReadError::Dangling { sequence: location.sequence };
        for _ in 0..TORN_READS_MAX {
            if let Some(stored) = self.fact_at(location)? {
                let found = FactKey::of(&stored.tenant, &stored.fact);
                return if found.bytes()[..] == key {
                    Ok(Some((found, location, stored)))
                } else {
                    Err(dangling(location))
                };
            }
            let Some(value) = self.engine.get(Table::Identity, &key)? else { return Ok(None) };
            let moved = v2::decode_location(&value)?;
            if moved == location {
                return Err(dangling(location));
            }
            location = moved;
        }
        Err(dangling(location))
    }
}
