//! Reads the state that an artifact had at some time, by folding its history up to then.

use plimsoll_domain::id::{ArtifactId, TenantId};
use plimsoll_domain::projection::{DeletionThen, Fact, Place, ProducedRef, Projection, RefRows, Token};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_wire::record::RecordError;
use plimsoll_wire::record::v2::{self, StoredHead, StoredRefs};

use crate::engine::Direction;
use crate::error::ReadError;
use crate::projection::history::{Life, Undone};
use crate::projection::projections::{Projections, Whole, retry_if_moved};

/// The most artifacts with an unknown past that a list names.
const NAMED_MAX: usize = 100;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AsOf {
    pub time: UnixNanos,
    /// The artifacts that were deleted by this time may be purged.
    pub purge_cutoff: UnixNanos,
}

/// An artifact at some time.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Then<State> {
    Known(State),
    /// It had no status, or was deleted.
    Absent,
    /// The facts that would tell are not stored.
    Unknown,
}

/// The artifacts that a list of the past has left out, because their past is not known.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct UnknownArtifacts {
    pub count: u64,
    /// The first ones.
    pub named: Vec<ArtifactId>,
}

/// What a reader needs of the past. Any transition may have a ref, so only a reader without refs can stop early.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Needed {
    Values,
    ValuesAndRefs,
}

struct Folded {
    projection: Projection,
    rows: RefRows,
    /// The present version.
    token: Token,
}

impl Projections {
    /// The state that an artifact's transitions up to a time give. Its token is the present one.
    pub async fn projection_as_of(
        &self,
        tenant: &TenantId,
        artifact: &ArtifactId,
        as_of: AsOf,
    ) -> Result<Then<Whole>, ReadError> {
        let Folded { projection, rows, token } =
            match retry_if_moved(|| self.fold_past(tenant, artifact, as_of, Needed::ValuesAndRefs)).await? {
                Then::Known(folded) => folded,
                Then::Absent => return Ok(Then::Absent),
                Then::Unknown => return Ok(Then::Unknown),
            };
        let refs = Vec::from_iter(rows.changed().map(|(key, state)| ProducedRef::of(key.clone(), state.clone())));
        let metadata = projection.registers.visible_with(&refs);
        Ok(projection.winner.map_or(Then::Absent, |winner| Then::Known(Whole { winner, metadata, refs, token })))
    }

    /// The row that the head of an artifact would have had, so that lists treat the past like the present. `None` if a list leaves it out.
    pub(super) async fn row_as_of(
        &self,
        (tenant, id): (&TenantId, &str),
        row: Vec<u8>,
        as_of: Option<AsOf>,
        unknown: &mut UnknownArtifacts,
    ) -> Result<Option<Vec<u8>>, ReadError> {
        let Some(as_of) = as_of else { return Ok(Some(row)) };
        if v2::decode_head(&row)?.projection.has_same_values_since(as_of.time) {
            return Ok(Some(row));
        }
        let artifact = ArtifactId::parse(id).map_err(RecordError::Text)?;
        match retry_if_moved(|| self.fold_past(tenant, &artifact, as_of, Needed::Values)).await? {
            Then::Known(Folded { projection, .. }) => {
                Ok(Some(v2::encode_head(&StoredHead { projection, refs: StoredRefs::Apart, ..StoredHead::default() })))
            }
            Then::Absent => Ok(None),
            Then::Unknown => {
                unknown.count += 1;
                if unknown.named.len() < NAMED_MAX {
                    unknown.named.push(artifact);
                }
                Ok(None)
            }
        }
    }

    async fn fold_past(
        &self,
        tenant: &TenantId,
        artifact: &ArtifactId,
        as_of: AsOf,
        needed: Needed,
    ) -> Result<Then<Folded>, ReadError> {
        let (tombstone, head) = self.tombstone_and_head(tenant, artifact)?;
        let Some(token) = head.projection.token(artifact) else { return Ok(Then::Absent) };
        self.wait_durable(head.sequence).await?;
        let then = DeletionThen::at(as_of.time, tombstone.as_ref());
        let (deletion, may_be_purged) = match (then, &tombstone) {
            (DeletionThen::Previous(deletion), Some(tombstone)) => {
                (deletion, self.may_be_purged(tenant, tombstone, as_of.purge_cutoff).await?)
            }
            (DeletionThen::Present(deletion) | DeletionThen::Previous(deletion), _) => (deletion, false),
            (DeletionThen::Unknown, _) => (None, as_of.time <= as_of.purge_cutoff.max(self.purged_until())),
        };
        if may_be_purged {
            return Ok(Then::Unknown);
        }
        // Since its last deletion, an artifact has only gained fields. Once all of today's have a value, older transitions decide nothing.
        let can_stop = needed == Needed::Values && deletion == head.projection.tombstone;
        let fields = head.projection.deciding_places().count();
        let is_complete = |folded: &Projection| can_stop && folded.deciding_places().count() == fields;
        let life = Life::present(self, (tenant, artifact), head, Undone::LeftOut);
        let before = Some(Place::first_after(as_of.time));
        let (projection, rows) = life.fold(deletion, before, |fact| fact, is_complete).await?;
        Ok(match then {
            _ if !projection.is_visible() => Then::Absent,
            DeletionThen::Unknown => Then::Unknown,
            _ => Then::Known(Folded { projection, rows, token }),
        })
    }

    /// Whether the transitions that a tombstone hides may have been purged.
    pub(super) async fn may_be_purged(
        &self,
        tenant: &TenantId,
        tombstone: &Fact,
        cutoff: UnixNanos,
    ) -> Result<bool, ReadError> {
        let head = self.head(tenant, tombstone.artifact())?.unwrap_or_default();
        let projection = head.projection.clone();
        let cutoff = cutoff.max(self.purged_until());
        let life = Life::hidden_by(self, tenant, tombstone, head, Undone::Included);
        let mut walk = life.walk(Direction::Backward, None);
        while let Some(fact) = walk.next().await? {
            if projection.disproves_purge(&fact, cutoff) {
                return Ok(false);
            }
        }
        Ok(true)
    }
}
