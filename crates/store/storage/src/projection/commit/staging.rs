//! Writes that are decided but not committed, read as if they were.
//!
//! A group of requests is decided one after another, each seeing what the ones before it wrote, and committed as one
//! batch: a [`Staging`] is that batch, laid over the engine.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::Arc;

use byteview::ByteView;
use plimsoll_domain::id::{ArtifactId, TenantId, TransitionId};
use plimsoll_domain::projection::{
    Body, Fact, FactKey, History, IdScope, Merged, Metadata, Place, Projection, Purge, RefKey, RefRows, RefState,
    Transition,
};
use plimsoll_domain::timestamp::{Timestamp, UnixNanos};
use plimsoll_wire::record::v1::{self, StoredFact};
use plimsoll_wire::record::v2::{self, FactLocation, StoredHead, StoredHistory, StoredRefs};
use plimsoll_wire::record::v8::{self, StoredConflict};

use crate::engine::{Batch, Direction, Engine, KeyRange, Table, overlay};
use crate::error::ReadError;
use crate::projection::commit::caches::{KeyFilter, ReadPacks};
use crate::projection::layout;
use crate::projection::packed_facts::{self, Packing};
use crate::stopwatch::Stopwatch;

/// Entries of its history that a head holds, at some 25 bytes each: most artifacts never have more. When there are more,
/// the older half goes to the table at once: its rows lie side by side.
const RECENT_MAX: usize = 8;

/// Refs that a head holds, and their bytes: beyond either they go to the table, so that a head stays cheap to rewrite.
const REFS_HERE_MAX: usize = 4;
const REFS_HERE_BYTES_MAX: usize = 512;

/// The most losing contents that are kept for one artifact: the first ones.
pub const REUSES_MAX: usize = 16;

/// The batch of a group, over the engine.
pub(crate) struct Staging {
    engine: Arc<dyn Engine>,
    batch: Batch,
    packing: Packing,
    /// The writer has one. It learns of each fact that is put here.
    filter: Option<KeyFilter>,
    read_packs: RefCell<ReadPacks>,
    /// Records are encoded here, and then copied into the batch.
    record: Vec<u8>,
}

/// A fact that is here, and where.
#[derive(Debug, Clone)]
pub(crate) struct LocatedFact {
    pub(crate) location: FactLocation,
    pub(crate) fact: Fact,
}

/// A fact to remove from the log. `rest` is `None` if its pack is still being filled; otherwise the new row, unless that is empty.
#[derive(Debug)]
pub(crate) struct Removal {
    pub(crate) known: LocatedFact,
    rest: Option<Option<Vec<u8>>>,
}

/// The stored facts that a fact of some artifact meets.
#[derive(Debug, Default)]
pub(crate) struct Known {
    /// The artifact's transition with the same id, its tombstone, or the same deletion.
    pub(crate) in_artifact: Option<LocatedFact>,
    /// The transition of another artifact that has the id for the whole tenant.
    pub(crate) elsewhere: Option<LocatedFact>,
}

/// A key and a value of the table Meta.
pub(crate) type LocalRow = (Vec<u8>, Vec<u8>);

impl Staging {
    pub(crate) fn over(engine: &Arc<dyn Engine>) -> Self {
        let (batch, packing, read_packs, record) = Default::default();
        Self { engine: Arc::clone(engine), batch, packing, filter: None, read_packs, record }
    }

    /// The same, where the engine is not asked for facts that `filter` excludes.
    pub(super) fn with_filter(self, filter: KeyFilter) -> Self {
        Self { filter: Some(filter), ..self }
    }

    pub(crate) fn put(&mut self, table: Table, key: impl Into<ByteView>, value: impl Into<ByteView>) {
        self.batch.put(table, key, value);
    }

    /// Returns the record, whose bytes the batch shares.
    pub(super) fn put_head(&mut self, key: ByteView, head: &StoredHead) -> ByteView {
        v2::write_head(head, &mut self.record);
        let record = ByteView::new(&self.record);
        self.put(Table::Head, key, record.clone());
        record
    }

    /// Keeps an artifact in the index of lost decisions for as long as it has any. `had_lost` tells whether it is there now.
    pub(super) fn put_conflict(&mut self, head_key: &[u8], had_lost: bool, projection: &Projection) {
        match StoredConflict::of(projection) {
            Some(conflict) => self.put(Table::Meta, layout::lost(head_key), v8::encode_conflict(conflict)),
            None if had_lost => self.remove(Table::Meta, layout::lost(head_key)),
            None => {}
        }
    }

    fn put_location(&mut self, table: Table, key: impl Into<ByteView>, location: FactLocation) {
        v2::write_location(location, &mut self.record);
        self.batch.put(table, key, self.record.as_slice());
    }

    pub(crate) fn remove(&mut self, table: Table, key: impl Into<ByteView>) {
        self.batch.remove(table, key);
    }

    /// Returns all that is staged, and begins an empty batch.
    pub(crate) fn take_batch(&mut self) -> Batch {
        std::mem::take(&mut self.packing).close(&mut self.batch);
        self.read_packs.get_mut().end_group(&self.batch);
        std::mem::take(&mut self.batch)
    }

    pub(super) fn is_loading_filter(&self) -> bool {
        self.filter.as_ref().is_some_and(KeyFilter::is_loading)
    }

    pub(super) fn load_filter_slice(&mut self) {
        if let Some(filter) = &mut self.filter {
            filter.load_slice(&*self.engine);
        }
    }

    pub(crate) fn get(&self, table: Table, key: &[u8]) -> Result<Option<Vec<u8>>, ReadError> {
        match self.batch.get(table, key) {
            Some(staged) => Ok(staged.map(<[u8]>::to_vec)),
            None => Ok(self.engine.get(table, key)?),
        }
    }

    pub(crate) fn scan(&self, table: Table, prefix: &[u8]) -> Result<BTreeMap<Vec<u8>, Vec<u8>>, ReadError> {
        self.rows(table, KeyRange::prefix(prefix), Direction::Forward).collect()
    }

    /// The rows of a range. They are read as they are taken.
    fn rows<'s>(
        &'s self,
        table: Table,
        range: KeyRange,
        direction: Direction,
    ) -> impl Iterator<Item = Result<(Vec<u8>, Vec<u8>), ReadError>> + use<'s> {
        let stored = self.engine.scan(table, range.clone(), direction);
        overlay(self.batch.range(table, range), stored, direction).map(|row| Ok(row?))
    }

    /// The fact at a location of the log that something points to.
    fn fact_at(&self, location: FactLocation) -> Result<StoredFact, ReadError> {
        match self.packing.get(location) {
            Some(fact) => Ok(v1::decode_fact(fact)?),
            None => self.read_pack(location, |pack| packed_facts::fact_in(pack, location))?.ok_or(dangling(location)),
        }
    }

    /// Reads the closed pack that a location points into.
    fn read_pack<Found>(
        &self,
        location: FactLocation,
        read: impl FnOnce(&[u8]) -> Result<Found, ReadError>,
    ) -> Result<Found, ReadError> {
        let mut read_packs = self.read_packs.borrow_mut();
        let pack = match self.batch.get(Table::Log, &layout::log(location.pack())) {
            Some(staged) => staged,
            None => read_packs.get(&*self.engine, location.pack())?,
        };
        read(pack.ok_or(dangling(location))?)
    }

    /// `false` only if no fact has this key.
    fn may_contain(&self, key: FactKey) -> bool {
        self.filter.as_ref().is_none_or(|filter| filter.may_contain(key))
    }

    pub(crate) fn known_fact(&self, tenant: &TenantId, fact: &Fact) -> Result<Known, ReadError> {
        let in_artifact = match &fact.body {
            Body::Transition(transition) => return self.known_transition(tenant, &transition.artifact, &transition.id),
            Body::Tombstone(artifact) => self.known_tombstone(tenant, artifact)?,
            Body::Deletion(_) => self.known(tenant, FactKey::of(tenant, fact), |known| known.body == fact.body)?,
        };
        Ok(Known { in_artifact, elsewhere: None })
    }

    /// The deletion with this stamp, or else the tombstone, which may stand for it.
    pub(crate) fn known_deletion(
        &self,
        tenant: &TenantId,
        artifact: &ArtifactId,
        stamp: Timestamp,
    ) -> Result<Option<LocatedFact>, ReadError> {
        match self.known_fact(tenant, &Fact::new(Body::Deletion(artifact.clone()), stamp))?.in_artifact {
            None => self.known_tombstone(tenant, artifact),
            deletion => Ok(deletion),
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
        // The filter is asked about both keys at once, so that its two reads of memory overlap.
        let keys = [IdScope::Tenant, IdScope::Artifact].map(|scope| FactKey::of_id(tenant, artifact, id, scope));
        if keys.map(|key| self.may_contain(key)) == [false, false] {
            return Ok(Known::default());
        }
        let [of_tenant, of_artifact] = keys;
        let holder = self.known(tenant, of_tenant, has_id)?;
        if holder.as_ref().is_some_and(|holder| holder.fact.artifact() == artifact) {
            return Ok(Known { in_artifact: holder, elsewhere: None });
        }
        let in_artifact = self.known(tenant, of_artifact, |fact| has_id(fact) && fact.artifact() == artifact)?;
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

    /// The keys of the stored heads from a key on.
    pub(super) fn head_keys(&self, from: &[u8]) -> impl Iterator<Item = Result<Vec<u8>, ReadError>> {
        self.rows(Table::Head, KeyRange::from_key(from.to_vec()), Direction::Forward).map(|row| Ok(row?.0))
    }

    /// The facts of an artifact after a place, by place, deletions and hidden ones included. They are read as they are taken.
    pub(crate) fn facts_of(
        &self,
        tenant: &TenantId,
        artifact: &ArtifactId,
        history: &StoredHistory,
        after: Option<Place>,
    ) -> impl Iterator<Item = Result<Fact, ReadError>> {
        let range = layout::history_range(&layout::of_artifact(tenant, artifact), history, after, None);
        let apart = range.into_iter().flat_map(|range| self.rows(Table::History, range, Direction::Forward));
        let apart = apart.map(|row| Ok(v2::decode_location(&row?.1)?));
        let recent = history.recent.iter().filter(move |(place, _)| Some(*place) > after);
        apart
            .chain(recent.map(|(_, location)| Ok(*location)))
            .map(move |location: Result<FactLocation, ReadError>| Ok(self.fact_at(location?)?.fact))
    }

    /// Those of them that a purge with this cutoff removes or reduces, and the remainders that none has passed yet. All lie before the deletion, so the history after it is
    /// not read.
    pub(crate) fn purgeable_facts(
        &self,
        (tenant, artifact, head): (&TenantId, &ArtifactId, &StoredHead),
        until: UnixNanos,
    ) -> impl Iterator<Item = Result<Fact, ReadError>> {
        let floor = head.projection.floor();
        let changes = move |fact: &Fact| head.projection.purge_of(fact, until) != Purge::Keep;
        self.facts_of(tenant, artifact, &head.history, head.purged_up_to)
            .take_while(move |fact| fact.as_ref().map_or(true, |fact| Some(fact.place()) <= floor))
            .filter(move |fact| fact.as_ref().map_or(true, changes))
    }

    /// The facts of an artifact, for a merge.
    pub(crate) const fn history_of<'s>(
        &'s self,
        tenant: &'s TenantId,
        artifact: &'s ArtifactId,
        in_head: &'s StoredHistory,
        writing: &'s Stopwatch,
    ) -> StagedHistory<'s> {
        StagedHistory { staging: self, tenant, artifact, in_head, writing }
    }

    /// Writes a fact into the log, to be found by its key. Returns its location, and the bytes it takes there.
    pub(crate) fn put_fact(
        &mut self,
        tenant: &TenantId,
        fact: &Fact,
        key: FactKey,
        sequence: u64,
    ) -> (FactLocation, u64) {
        let record = v1::encode_fact(tenant, fact);
        let bytes = record.len() as u64;
        let location = self.packing.push(&mut self.batch, sequence, record);
        self.put_location(Table::Identity, key.bytes(), location);
        if let Some(filter) = &mut self.filter {
            filter.insert(key);
        }
        (location, bytes)
    }

    /// Does the reads for removing a fact, so that [`Staging::remove_fact`] cannot fail.
    pub(crate) fn removal(&self, known: LocatedFact) -> Result<Removal, ReadError> {
        if self.packing.get(known.location).is_some() {
            return Ok(Removal { known, rest: None });
        }
        let rest = Some(self.read_pack(known.location, |pack| packed_facts::pack_without(pack, known.location))?);
        Ok(Removal { known, rest })
    }

    /// Takes a fact out of the log and out of the history of its artifact. Its identity stays: what takes its place, a
    /// joined fact or a greater tombstone, usually has the same one.
    pub(crate) fn remove_fact(&mut self, tenant: &TenantId, history: &mut StoredHistory, removal: Removal) {
        let Removal { known: LocatedFact { location, fact }, rest } = removal;
        match history.recent.iter().position(|(place, _)| *place == fact.place()) {
            Some(at) => drop(history.recent.remove(at)),
            None => {
                let prefix = layout::of_artifact(tenant, fact.artifact());
                self.remove(Table::History, layout::history(&prefix, fact.place()));
            }
        }
        let row = layout::log(location.pack());
        match rest {
            None => self.packing.remove(location),
            Some(None) => self.remove(Table::Log, row),
            Some(Some(rest)) => self.put(Table::Log, row, rest),
        }
    }

    /// Enters a fact into the history of its artifact.
    pub(crate) fn put_history(
        &mut self,
        tenant: &TenantId,
        artifact: &ArtifactId,
        history: &mut StoredHistory,
        (place, location): (Place, FactLocation),
    ) {
        let prefix = || layout::of_artifact(tenant, artifact);
        if Some(place) <= history.apart {
            return self.put_location(Table::History, layout::history(&prefix(), place), location);
        }
        match history.recent.binary_search_by_key(&place, |(place, _)| *place) {
            Ok(at) => history.recent[at].1 = location,
            Err(at) => history.recent.insert(at, (place, location)),
        }
        if history.recent.len() <= RECENT_MAX {
            return;
        }
        let prefix = prefix();
        for (place, location) in history.recent.drain(..RECENT_MAX / 2) {
            self.put_location(Table::History, layout::history(&prefix, place), location);
            history.apart = Some(place);
        }
    }

    /// Loads the refs a transition names, as far as they are known.
    pub(crate) fn load_refs(
        &self,
        tenant: &TenantId,
        transition: &Transition,
        refs: &StoredRefs,
        rows: &mut RefRows,
    ) -> Result<(), ReadError> {
        for key in transition.ref_states().map(|produced| &produced.key) {
            let known = match refs {
                StoredRefs::Here(refs) => index_of(refs, key).ok().map(|at| refs[at].1.clone()),
                StoredRefs::Apart => self.ref_apart(tenant, &transition.artifact, key)?,
            };
            if let Some(state) = known {
                rows.load(key.clone(), state);
            }
        }
        Ok(())
    }

    fn ref_apart(
        &self,
        tenant: &TenantId,
        artifact: &ArtifactId,
        wanted: &RefKey,
    ) -> Result<Option<RefState>, ReadError> {
        let row = layout::produced_ref(&layout::of_artifact(tenant, artifact), wanted);
        let Some(value) = self.get(Table::Ref, &row)? else { return Ok(None) };
        let (key, state) = v1::decode_ref(&value)?;
        if key != *wanted {
            return Err(ReadError::RefsDoNotMatch { artifact: artifact.to_string() });
        }
        Ok(Some(state))
    }

    /// Writes the refs a merge changed: into the head while they fit, and else into the table.
    pub(crate) fn put_refs(
        &mut self,
        tenant: &TenantId,
        artifact: &ArtifactId,
        refs: &mut StoredRefs,
        rows: &RefRows,
    ) -> Result<(), ReadError> {
        let prefix = || layout::of_artifact(tenant, artifact);
        if rows.is_replaced() && matches!(std::mem::replace(refs, StoredRefs::Here(Vec::new())), StoredRefs::Apart) {
            for (key, _) in self.scan(Table::Ref, &prefix())? {
                self.remove(Table::Ref, key);
            }
        }
        let apart = match refs {
            StoredRefs::Apart => {
                rows.removed().for_each(|key| self.remove(Table::Ref, layout::produced_ref(&prefix(), key)));
                rows.changed().map(|(key, state)| (key.clone(), state.clone())).collect()
            }
            StoredRefs::Here(here) => {
                change(here, rows);
                if fit(here) {
                    return Ok(());
                }
                std::mem::take(here)
            }
        };
        *refs = StoredRefs::Apart;
        let prefix = prefix();
        for (key, state) in apart {
            self.put(Table::Ref, layout::produced_ref(&prefix, &key), v1::encode_ref(&key, &state));
        }
        Ok(())
    }

    /// The rows that keep what the join of two facts of one artifact drops: the content that lost to another one under the same transition
    /// id. Only this node has these rows.
    pub(super) fn rows_for_join(
        &self,
        tenant: &TenantId,
        (known, arriving): (&Fact, &Fact),
        merged: &Merged<'_>,
    ) -> Result<Vec<LocalRow>, ReadError> {
        let Some(transition) = merged.fact.transition() else { return Ok(Vec::new()) };
        let mut rows = Vec::new();
        if merged.erases_from(known) {
            let key = layout::reuse(tenant, &transition.artifact, &transition.id);
            if let Some(lost) = self.get(Table::Meta, &key)? {
                let lost = v1::decode_fact(&lost)?.fact.with_amendments(&merged.fact.amendments);
                rows.push((key, v1::encode_fact(tenant, &lost)));
            }
        }
        if let Some(lost) = merged.lost_of(known, arriving) {
            rows.extend(self.reuse(tenant, &merged.fact, &lost)?);
        }
        Ok(rows)
    }

    /// The row that keeps `lost`, which had the transition id that `standing` has. `None` if the artifact has as many as are kept.
    fn reuse(&self, tenant: &TenantId, standing: &Fact, lost: &Fact) -> Result<Option<LocalRow>, ReadError> {
        let Some(transition) = lost.transition() else { return Ok(None) };
        if self.scan(Table::Meta, &layout::reuses(tenant, &transition.artifact))?.len() >= REUSES_MAX {
            return Ok(None);
        }
        let record = v1::encode_fact(tenant, &without_own_values(lost, standing));
        Ok(Some((layout::reuse(tenant, &transition.artifact, &transition.id), record)))
    }

    pub(crate) fn keep_local_rows(&mut self, rows: impl IntoIterator<Item = LocalRow>) {
        for (key, value) in rows {
            self.put(Table::Meta, key, value);
        }
    }

    /// Removes the rows of a transition that is purged. One with a single stamp was never joined, and has none.
    pub(super) fn remove_local_rows(&mut self, tenant: &TenantId, fact: &Fact) {
        if let Some(transition) = fact.transition().filter(|_| fact.has_several_stamps()) {
            self.remove(Table::Meta, layout::reuse(tenant, &transition.artifact, &transition.id));
            self.remove(Table::Meta, layout::repeats(tenant, &transition.artifact, &transition.id));
        }
    }
}

/// The facts of one artifact, staged ones included.
pub(crate) struct StagedHistory<'s> {
    staging: &'s Staging,
    tenant: &'s TenantId,
    artifact: &'s ArtifactId,
    in_head: &'s StoredHistory,
    writing: &'s Stopwatch,
}

impl History for StagedHistory<'_> {
    type Error = ReadError;

    fn between(&self, after: Option<Place>, before: Option<Place>) -> impl Iterator<Item = Result<Fact, ReadError>> {
        let is_between = move |place: Place| Some(place) > after && before.is_none_or(|before| place < before);
        let recent = self.in_head.recent.iter().rev().filter(move |(place, _)| is_between(*place));
        let range =
            layout::history_range(&layout::of_artifact(self.tenant, self.artifact), self.in_head, after, before);
        let apart = range.into_iter().flat_map(|range| self.staging.rows(Table::History, range, Direction::Backward));
        let locations =
            recent.map(|(_, location)| Ok(*location)).chain(apart.map(|row| Ok(v2::decode_location(&row?.1)?)));
        locations.map(move |location: Result<FactLocation, ReadError>| {
            // A long history can take seconds, but the disk does not hang as long as it delivers.
            self.writing.restart();
            Ok(self.staging.fact_at(location?)?.fact)
        })
    }

    fn after(&self, place: Place) -> impl Iterator<Item = Result<Fact, ReadError>> {
        self.staging.facts_of(self.tenant, self.artifact, self.in_head, Some(place)).inspect(|_| self.writing.restart())
    }
}

const fn dangling(location: FactLocation) -> ReadError {
    ReadError::Dangling { sequence: location.sequence }
}

/// When an artifact was retired, if it still is and has more facts than its tombstone.
pub(crate) fn retired_with_history(head: &StoredHead) -> Option<UnixNanos> {
    let has_history = head.history.recent.len() > 1 || head.history.apart.is_some();
    if !has_history || head.projection.is_visible() {
        return None;
    }
    head.projection.tombstone.map(|stamp| stamp.time)
}

/// Applies the changes of a merge to the refs of a head.
fn change(refs: &mut Vec<(RefKey, RefState)>, rows: &RefRows) {
    refs.retain(|(key, _)| rows.removed().all(|removed| removed != key));
    for (key, state) in rows.changed() {
        match index_of(refs, key) {
            Ok(at) => refs[at].1 = state.clone(),
            Err(at) => refs.insert(at, (key.clone(), state.clone())),
        }
    }
}

/// Where a ref is among those of a head, or where it would be.
fn index_of(refs: &[(RefKey, RefState)], key: &RefKey) -> Result<usize, usize> {
    refs.binary_search_by(|(other, _)| other.cmp(key))
}

/// Whether a head can hold the refs.
fn fit(refs: &[(RefKey, RefState)]) -> bool {
    let of_ref = |(key, state): &(RefKey, RefState)| {
        let resolution = match state {
            RefState::Pending => 0,
            RefState::Resolved { resolution, .. } => resolution.text_bytes(),
        };
        key.text_bytes() + resolution
    };
    refs.len() <= REFS_HERE_MAX && refs.iter().map(of_ref).sum::<usize>() <= REFS_HERE_BYTES_MAX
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
