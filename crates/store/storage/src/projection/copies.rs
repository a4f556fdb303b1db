//! Finds the copies that `track` has made of selected writes, when it gave a moved document the values of its former name.
//!
//! A copy does not name its original. So a repair first notes the copies in its part of the log, which are few, and then compares each
//! selected write with them. A write is taken for the original if it is earlier, has the same value, and its artifact is a tracked
//! document that was removed or deleted. A copy also has the time of its original, unless `track` had to put it just after another fact.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};

use plimsoll_domain::command_ids;
use plimsoll_domain::id::{ArtifactId, Status, TenantId};
use plimsoll_domain::projection::{
    AttributeValue, Erasure, Fact, Field, MOVED_TO, Metadata, REMOVED, Repair, Selection, Transition,
};

use crate::engine::Direction;
use crate::error::ReadError;
use crate::projection::commit::staging::Staging;
use crate::projection::history_walk::{Between, Walk};
use crate::projection::projections::{Projections, retry_if_moved};
use crate::projection::repair_notes::{Clue, Copies, Name};
use crate::projection::write_log::Logged;

/// One step reads so many pages of the log for copies, which takes well under a second.
const PAGES_MAX: usize = 10;
const PAGE_COPIES_MAX: usize = 1_000;

/// How many of the oldest facts of an artifact are read to see whether it is a former name.
const SEARCHED_MAX: usize = 2_000;

impl Projections {
    /// Continues to look for the copies that a repair would leave. Returns whether all are found.
    pub(super) async fn find_copies(
        &self,
        tenant: &TenantId,
        (repair, selection): (&Repair, &Selection),
        copies: &mut Copies,
    ) -> Result<bool, ReadError> {
        let Selection { since, within, .. } = selection.clone();
        let window = Selection { since, within, ..Selection::default() };
        if copies.is_complete || *repair == Repair::Redo || selection.is_only_deletions || *selection == window {
            return Ok(true);
        }
        // Such a repair does not read the log otherwise.
        if let Some(artifact) = &selection.artifact
            && !self.is_former_name(tenant, artifact, &mut copies.are_former_names).await?
        {
            return Ok(true);
        }
        let all_copies = Selection { is_only_copies: true, ..window };
        for _ in 0..PAGES_MAX {
            let page = self.writes_after(tenant, &all_copies, copies.reached, PAGE_COPIES_MAX).await?;
            for copy in page.writes.iter().map(Logged::fact).filter(|copy| !selection.matches(copy)) {
                let Some(transition) = copy.transition() else { continue };
                let clues = if retry_if_moved(|| self.has_time_of_original(tenant, copy)).await? {
                    vec![Clue::Time(copy.place().time())]
                } else {
                    clues_in(transition, copied_status(transition))
                };
                for clue in clues {
                    copies.by_clue.entry(clue).or_default().push((transition.artifact.clone(), transition.id.clone()));
                }
            }
            (copies.reached, copies.is_complete) = (page.reached, page.is_last);
            if page.is_last {
                break;
            }
        }
        Ok(copies.is_complete)
    }

    /// The copies that keep what a repair takes from these writes, each with the artifact of its original.
    pub(super) async fn copies_of(
        &self,
        tenant: &TenantId,
        repair: &Repair,
        selected: &[Logged],
        Copies { by_clue, are_former_names, .. }: &mut Copies,
    ) -> Result<BTreeMap<Name, ArtifactId>, ReadError> {
        let mut left = BTreeMap::new();
        let (mut read, mut new_names) = (BTreeMap::new(), BTreeMap::new());
        for original in selected.iter().map(Logged::fact).filter(|_| !by_clue.is_empty()) {
            let Some(transition) = original.transition().filter(|of| !command_ids::is_of_track(of.id.as_str())) else {
                continue;
            };
            let mut clues = clues_in(transition, transition.status.as_ref());
            clues.extend(original.amendments.erased().map(|(field, _)| Clue::Field(field.clone())));
            clues.push(Clue::Time(original.place().time()));
            let names = BTreeSet::from_iter(clues.iter().filter_map(|clue| by_clue.get(clue)).flatten());
            if names.is_empty() || !self.is_former_name(tenant, &transition.artifact, are_former_names).await? {
                continue;
            }
            let former = &transition.artifact;
            if original.amendments.erased().next().is_some() && !new_names.contains_key(former) {
                new_names.insert(former, retry_if_moved(|| self.new_names_of(tenant, former)).await?);
            }
            for name in names {
                let is_new_name = new_names.get(former).is_some_and(|names| names.contains(name.0.as_str()));
                let copy = match read.entry(name) {
                    Entry::Occupied(known) => known.into_mut(),
                    Entry::Vacant(place) => place.insert(self.present_copy(tenant, repair, name)?),
                };
                if copy.as_ref().is_some_and(|copy| keeps_value_of(copy, original, repair, is_new_name)) {
                    left.insert(name.clone(), transition.artifact.clone());
                }
                tokio::task::coop::consume_budget().await;
            }
        }
        Ok(left)
    }

    /// `None` if it is purged, or if it has no effect that an undo could take back.
    fn present_copy(
        &self,
        tenant: &TenantId,
        repair: &Repair,
        (artifact, id): &Name,
    ) -> Result<Option<Fact>, ReadError> {
        let copy =
            Staging::over(&self.engine).known_transition(tenant, artifact, id)?.in_artifact.map(|known| known.fact);
        let projection = self.head(tenant, artifact)?.unwrap_or_default().projection;
        Ok(copy.filter(|copy| *repair != Repair::Undo || !(copy.is_undone() || projection.hides(copy.place()))))
    }

    async fn has_time_of_original(&self, tenant: &TenantId, copy: &Fact) -> Result<bool, ReadError> {
        // The copy of a ref is dated by the status of its artifact.
        if !copy.refs().is_empty() {
            return Ok(false);
        }
        let head = self.head(tenant, copy.artifact())?.unwrap_or_default();
        let earlier = (Between { after: None, before: Some(copy.place()) }, Direction::Backward);
        let mut walk = Walk::new(self, (tenant, copy.artifact(), &head), earlier, |_| true);
        while let Some(fact) = walk.next().await? {
            if fact.place().time() < copy.place().time() {
                return Ok(copy.place().time().get() - fact.place().time().get() > 1);
            }
        }
        Ok(true)
    }

    async fn is_former_name(
        &self,
        tenant: &TenantId,
        artifact: &ArtifactId,
        known: &mut BTreeMap<ArtifactId, bool>,
    ) -> Result<bool, ReadError> {
        if let Some(answer) = known.get(artifact) {
            return Ok(*answer);
        }
        let answer = retry_if_moved(|| self.was_tracked_and_removed(tenant, artifact)).await?;
        known.insert(artifact.clone(), answer);
        Ok(answer)
    }

    /// The present status does not tell, because somebody may have set one after the move. Any tracked document with a very long history counts.
    async fn was_tracked_and_removed(&self, tenant: &TenantId, artifact: &ArtifactId) -> Result<bool, ReadError> {
        let head = self.head(tenant, artifact)?.unwrap_or_default();
        let mut walk = Walk::new(self, (tenant, artifact, &head), (Between::default(), Direction::Forward), |_| true);
        let mut is_tracked = false;
        for _ in 0..SEARCHED_MAX {
            let Some(fact) = walk.next().await? else { return Ok(false) };
            if fact.transition().is_some_and(|transition| command_ids::is_of_track(transition.id.as_str())) {
                is_tracked = true;
                let is_removal = fact.posted_status().is_some_and(|status| status.as_str() == REMOVED);
                if is_removal || head.projection.hides(fact.place()) {
                    break;
                }
            }
        }
        Ok(is_tracked)
    }

    /// The artifacts to which `track` says that a document has moved.
    async fn new_names_of(&self, tenant: &TenantId, artifact: &ArtifactId) -> Result<BTreeSet<String>, ReadError> {
        let head = self.head(tenant, artifact)?.unwrap_or_default();
        let mut walk = Walk::new(self, (tenant, artifact, &head), (Between::default(), Direction::Forward), |_| true);
        let mut names = BTreeSet::new();
        for _ in 0..SEARCHED_MAX {
            let Some(fact) = walk.next().await? else { break };
            for (name, value) in fact.transition().iter().flat_map(|transition| &transition.metadata.attributes) {
                if let (MOVED_TO, Some(AttributeValue::Text(new_name))) = (name.as_str(), value) {
                    names.insert(new_name.to_string());
                }
            }
        }
        Ok(names)
    }
}

/// Before release 0.2.0, the copy of a ref repeats the status of its own artifact.
fn copied_status(copy: &Transition) -> Option<&Status> {
    copy.status.as_ref().filter(|_| !command_ids::is_of_moved_ref(copy.id.as_str()))
}

fn clues_in(transition: &Transition, status: Option<&Status>) -> Vec<Clue> {
    let metadata = &transition.metadata;
    let keys = transition.refs().iter().map(|produced| &produced.key).chain(metadata.ref_marks.keys());
    let mut clues = Vec::from_iter(status.cloned().map(Clue::Status));
    clues.extend(metadata.fields().map(Clue::Field));
    clues.extend(keys.cloned().map(Clue::Ref));
    clues.extend(transition.resolutions().map(|(_, resolution)| Clue::RefUrl(resolution.url.clone())));
    clues
}

/// `is_new_name` says that the original's document has moved to the copy's artifact.
fn keeps_value_of(copy: &Fact, original: &Fact, repair: &Repair, is_new_name: bool) -> bool {
    let Some((copied, own)) = copy.transition().zip(original.transition()) else { return false };
    if copy.first < original.first || copied.artifact == own.artifact {
        return false;
    }
    if let Repair::Erase(erasure) = repair {
        return keeps_erased_value_of(copy, original, erasure, is_new_name);
    }
    let has_ref = copied.refs().iter().any(|copied| {
        own.refs().iter().any(|own| match (&copied.resolution, &own.resolution) {
            (Some(copied), Some(own)) => copied.agrees_with(own),
            (copied_resolution, None) => copied_resolution.is_none() && copied.key == own.key,
            (None, Some(_)) => false,
        })
    });
    let has_value = copied_status(copied).is_some_and(|status| own.status.as_ref() == Some(status))
        || copied.metadata.fields().any(|field| have_same(&field, &copied.metadata, &own.metadata))
        || copied.metadata.ref_marks.iter().any(|(key, mark)| own.metadata.ref_marks.get(key) == Some(mark));
    has_ref || (has_value && copy.place().time() >= original.place().time())
}

fn keeps_erased_value_of(copy: &Fact, original: &Fact, erasure: &Erasure, is_new_name: bool) -> bool {
    let Some((copied, own)) = copy.transition().zip(original.transition()) else { return false };
    let (time, time_of_original) = (copy.place().time(), original.place().time());
    // If the erasure is repeated, the original has no value left to compare. Then the time, the text or the move has to tell.
    let needs_no_value = time == time_of_original || erasure.containing.is_some();
    let was_erased = |field: &Field| {
        let mut erasures = original.amendments.erased().filter(|(erased, _)| *erased == field);
        erasures.any(|(_, erased_by)| needs_no_value || (is_new_name && copy.first < erased_by.stamp))
    };
    let is_kept = |field: &Field| have_same(field, &copied.metadata, &own.metadata) || was_erased(field);
    time >= time_of_original && erasure.fields_of(copy).iter().any(is_kept)
}

/// `one` names the field.
fn have_same(field: &Field, one: &Metadata, other: &Metadata) -> bool {
    match field {
        Field::Title => one.title == other.title,
        Field::Url => one.url == other.url,
        Field::Attribute(name) => one.attributes.get(name) == other.attributes.get(name),
    }
}
