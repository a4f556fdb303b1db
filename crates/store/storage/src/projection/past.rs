//! Reads the state that an artifact had at some time, by folding its history up to then.

use std::time::Duration;

use plimsoll_domain::id::{ArtifactId, TenantId};
use plimsoll_domain::projection::{Fold, Place, ProducedRef, Projection, RefRows, Token};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_wire::record::RecordError;
use plimsoll_wire::record::v2::{self, StoredHead, StoredRefs};

use crate::engine::Direction;
use crate::error::ReadError;
use crate::projection::history::{Life, Undone};
use crate::projection::history_walk::{Between, Walk};
use crate::projection::projections::{Projections, Whole, retry_if_moved};
use crate::projection::unknown::UnknownArtifacts;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AsOf {
    pub time: UnixNanos,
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
        let whole = |winner| Whole { winner, metadata, refs, lost: Vec::new(), token };
        Ok(projection.winner.map(whole).map_or(Then::Absent, Then::Known))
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
            Then::Known(Folded { projection, .. }) if projection.is_copied_by_a_move() => Ok(None),
            Then::Known(Folded { projection, .. }) => {
                Ok(Some(v2::encode_head(&StoredHead { projection, refs: StoredRefs::Apart, ..StoredHead::default() })))
            }
            Then::Absent => Ok(None),
            Then::Unknown => {
                unknown.add(artifact);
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
        let head = self.head(tenant, artifact)?.unwrap_or_default();
        let Some(token) = head.projection.token(artifact) else { return Ok(Then::Absent) };
        self.wait_durable(head.sequence).await?;
        let is_same_life = head.projection.tombstone.is_none_or(|deletion| deletion.time <= as_of.time);
        let mut deletion = Ok(head.projection.tombstone);
        if !is_same_life {
            deletion = self.tombstone(tenant, artifact)?.map_or(Ok(None), |fact| fact.deleted_by(as_of.time));
            let is_forgotten = deletion.is_err() && as_of.time <= self.purge_cutoff();
            if is_forgotten || self.is_purged_after((tenant, artifact, &head), as_of.time).await? {
                return Ok(Then::Unknown);
            }
        }
        // Since its last deletion, an artifact has only gained fields. Once all of today's have a value, older transitions decide nothing.
        let can_stop = needed == Needed::Values && is_same_life;
        let fields = head.projection.deciding_places().count();
        let present = head.projection.winner.clone();
        let is_complete = |fold: &mut Fold| {
            present.iter().for_each(|present| fold.share_run_of(present));
            can_stop && fold.has_age() && fold.projection.deciding_places().count() == fields
        };
        let life = Life::present(self, (tenant, artifact), head, Undone::LeftOut);
        let before = Some(Place::first_after(as_of.time));
        let (projection, rows) = life.fold(deletion.unwrap_or_default(), before, |fact| fact, is_complete).await?;
        Ok(match deletion {
            _ if !projection.is_visible() => Then::Absent,
            Err(_) => Then::Unknown,
            Ok(_) => Then::Known(Folded { projection, rows, token }),
        })
    }

    /// Whether the transitions that the first deletion after a time hides may be purged.
    async fn is_purged_after(
        &self,
        of: (&TenantId, &ArtifactId, &StoredHead),
        time: UnixNanos,
    ) -> Result<bool, ReadError> {
        let later = (
            Between { after: Some(Place::first_after(time.before(Duration::from_nanos(1)))), before: None },
            Direction::Forward,
        );
        let mut walk = Walk::new(self, of, later, |fact| fact.deleted_at().is_some());
        while let Some(fact) = walk.next().await? {
            if let Some(deletion) = fact.deleted_at().filter(|deletion| deletion.time > time) {
                return self.may_be_purged(of, deletion).await;
            }
        }
        // The deletion that the head names was undone since.
        Err(ReadError::Dangling { sequence: of.2.sequence })
    }
}
