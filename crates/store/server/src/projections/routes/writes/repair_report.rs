//! Describes the examples of a repair, and what it has to leave.

use std::collections::{BTreeMap, BTreeSet};

use plimsoll_domain::id::ArtifactId;
use plimsoll_domain::projection::{Field, ProducedRef, RefKey, RefMark, TextPlace};
use plimsoll_storage::projection::{Example, ExampleState, PurgeNeeds, Remainder};
use plimsoll_wire::http::v1::{self, FieldChange, RemainderReason, RepairExample};
use serde_json::Value;

/// An artifact can have thousands of refs.
const CHANGED_REFS_MAX: usize = 10;

const PURGED_WHILE_UNDONE: &str =
    "its undone transitions are purged: post them again with new ids, or take them from a backup";

const DELETED_WHILE_UNDONE: &str = "the transitions stay hidden, because the artifact was deleted after their undo: bring it back with `plimsoll artifacts undelete`";

/// The fields of an example, in the order in which they are shown.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Shown {
    Status,
    Since,
    Metadata(Field),
    Refs,
    Ref(RefKey),
}

impl Shown {
    fn name(&self) -> String {
        match self {
            Self::Status => "status".to_owned(),
            Self::Since => "since".to_owned(),
            Self::Metadata(field) => field.to_string(),
            Self::Refs => "refs".to_owned(),
            Self::Ref(_) => "ref".to_owned(),
        }
    }
}

pub(super) fn example((artifact, example): (ArtifactId, Example)) -> RepairExample {
    let without_values = |field: &Field| FieldChange { field: field.to_string(), before: None, after: None };
    let changes = match example {
        Example::Merged { before, after } => differences(&values(&before), &values(&after)),
        Example::Erased(fields) => fields.iter().map(without_values).collect(),
    };
    RepairExample { artifact_id: artifact.into(), changes }
}

/// What readers see of an artifact.
fn values(ExampleState { projection, refs }: &ExampleState) -> BTreeMap<Shown, Value> {
    let Some(winner) = &projection.winner else { return BTreeMap::new() };
    let metadata = projection.metadata();
    let mut values = BTreeMap::new();
    values.insert(Shown::Status, winner.status.as_str().into());
    values.insert(Shown::Since, winner.since().to_text().into());
    values.extend(metadata.title.map(|title| (Shown::Metadata(Field::Title), title.as_str().into())));
    values.extend(metadata.url.map(|url| (Shown::Metadata(Field::Url), url.as_str().into())));
    for (name, value) in projection.registers.values() {
        values.insert(Shown::Metadata(Field::Attribute(name.clone())), value.to_json());
    }
    if projection.refs.count > 0 {
        values.insert(Shown::Refs, projection.refs.count.into());
    }
    for ProducedRef { key, resolution } in refs {
        if metadata.ref_marks.get(key) != Some(&RefMark::Removed) {
            let pending = || format!("{} (pending)", key.target_repo);
            let name = resolution.as_ref().map_or_else(pending, |resolution| resolution.url.to_string());
            values.insert(Shown::Ref(key.clone()), name.into());
        }
    }
    values
}

fn differences(before: &BTreeMap<Shown, Value>, after: &BTreeMap<Shown, Value>) -> Vec<FieldChange> {
    let fields = BTreeSet::from_iter(before.keys().chain(after.keys()));
    let changed = fields.into_iter().filter(|field| before.get(field) != after.get(field));
    let change = |field: &Shown| FieldChange {
        field: field.name(),
        before: before.get(field).cloned(),
        after: after.get(field).cloned(),
    };
    let (refs, others): (Vec<_>, Vec<_>) = changed.partition(|field| matches!(field, Shown::Ref(_)));
    others.into_iter().chain(refs.into_iter().take(CHANGED_REFS_MAX)).map(change).collect()
}

pub(super) fn remainder((artifact, remainder): (ArtifactId, Remainder)) -> v1::Remainder {
    let formatted;
    let (reason, transition, detail) = match remainder {
        Remainder::Purged => (
            RemainderReason::Purged,
            None,
            "the deletion stays, because the artifact is purged: post it again, or take it from a backup",
        ),
        Remainder::PurgedWhileUndone => (RemainderReason::Purged, None, PURGED_WHILE_UNDONE),
        Remainder::DeletedWhileUndone => (RemainderReason::Hidden, None, DELETED_WHILE_UNDONE),
        Remainder::CopiedByTrack { copy, former_name } => {
            formatted = format!("`track` has copied a value of {former_name} after a move: repair this transition too");
            (RemainderReason::Copied, Some(copy), formatted.as_str())
        }
        Remainder::RepeatedStatus(id) => (
            RemainderReason::RepeatedStatus,
            Some(id),
            "the status stays, because a later transition has repeated it: undo that one too, or set the right status",
        ),
        Remainder::CopiedStatus(id) => (
            RemainderReason::Copied,
            Some(id),
            "the status stays, because `set` has copied it to add a link: set the right status",
        ),
        Remainder::ResolvedRef(id) => (
            RemainderReason::ResolvedRef,
            Some(id),
            "a ref stays resolved, because that was posted under the id of this transition: undo it too, or remove the ref",
        ),
        Remainder::EarlierTime(id) => (
            RemainderReason::EarlierTime,
            Some(id),
            "this transition keeps the earlier time that a repeat gave it: post its values again under a new id",
        ),
        Remainder::EarlierDeletion => (
            RemainderReason::EarlierDeletion,
            None,
            "an earlier deletion applies again, and an earlier release has kept only its time: post the artifact again",
        ),
        Remainder::Undeleted(id) => (
            RemainderReason::Undeleted,
            Some(id),
            "the values that `undelete` has copied stay: undo that transition and the deletion too, or set the right values",
        ),
        Remainder::OldDeletion => (
            RemainderReason::OldDeletion,
            None,
            "the deletion stays undone, because it is so old that the artifact would be purged at once: delete the artifact again",
        ),
        Remainder::Text(place, id, needs) => {
            let (reason, advice) = text_left_in(place, needs);
            formatted = advice;
            (reason, id, formatted.as_str())
        }
    };
    v1::Remainder {
        artifact_id: artifact.into(),
        transition_id: transition.map(String::from),
        reason: reason.to_string(),
        detail: detail.to_owned(),
    }
}

fn text_left_in(place: TextPlace, needs: PurgeNeeds) -> (RemainderReason, String) {
    let purge = match needs {
        PurgeNeeds::Deletion => "delete the artifact, and post no status to it until it is purged",
        PurgeNeeds::Undo => "undo this transition, because the purge of its deleted artifact would keep it otherwise",
        PurgeNeeds::OnlyTime => "the artifact is deleted, so wait for its purge, and post no status to it",
    };
    match place {
        TextPlace::Status => (RemainderReason::TextInStatus, format!("a status has it: {purge}")),
        TextPlace::Ref => (RemainderReason::TextInRef, format!("a ref has it: {purge}")),
        TextPlace::AttributeName => (
            RemainderReason::TextInAttributeName,
            format!("an attribute's name has it: {purge}. The name of an erased attribute stays even then"),
        ),
        TextPlace::TransitionId => (
            RemainderReason::TextInTransitionId,
            format!("a transition id has it: {purge}. The id of an undone or erased transition stays even then"),
        ),
        TextPlace::ArtifactId => (
            RemainderReason::TextInArtifactId,
            "the artifact's id has it, and stays even after a purge: import an edited export into a new cluster".into(),
        ),
        TextPlace::Author => (
            RemainderReason::TextInAuthor,
            "an author's name has it, and may stay even after a purge: replace that API token, and import an export into a new cluster".into(),
        ),
        TextPlace::SimilarValue => (
            RemainderReason::SimilarValue,
            "a value has its words in another letter case or order: read it with `plimsoll artifacts log --artifact ID`, and erase that spelling too".into(),
        ),
    }
}
