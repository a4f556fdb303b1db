//! The JSON of the log of writes, and of undoing, redoing and erasing them.

use std::collections::BTreeMap;
use std::fmt;

use serde::de::value::MapAccessDeserializer;
use serde::de::{MapAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value;
use utoipa::ToSchema;

use super::attributes::{AttributeChange, Attributes, RefName};
use super::{ProducedRef, RemainderReason};
use crate::typed_fields;

/// A transition or a deletion, as the log has it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct LoggedWrite {
    /// The artifact.
    pub artifact_id: String,
    /// The transition; `null` for a deletion.
    #[schema(required = true)]
    pub transition_id: Option<String>,
    /// The name of the API token that first sent it. Absent if none was recorded, and for readers without an API token.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub author: Option<String>,
    /// When a node first accepted it.
    #[schema(format = DateTime)]
    pub accepted_at: String,
    /// The time and the node of its first acceptance.
    pub stamp: String,
    /// When it happened, if a writer gave a time before its first acceptance.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, format = DateTime)]
    pub occurred_at: Option<String>,
    /// The status that it set, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub status: Option<String>,
    /// The `since` that it was posted with, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, format = DateTime)]
    pub since: Option<String>,
    /// The title that it set, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub title: Option<String>,
    /// The address of the document that it set, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub url: Option<String>,
    /// The attributes that it set, if any. `null` is a removal.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schema(value_type = BTreeMap<String, AttributeChange>)]
    pub attributes: Attributes,
    /// Its refs, if any.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub produced_refs: Vec<ProducedRef>,
    /// The refs that it took out of `where`, if any.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub removed_refs: Vec<RefName>,
    /// The removed refs that it made count again, if any.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub restored_refs: Vec<RefName>,
    /// Present, and `true`, if it is a transition that a deletion hides.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub hidden: bool,
    /// Present, and `true`, if it no longer counts, as of this response: it is undone or hidden, or another transition gives the status. A
    /// transition without a status is superseded once others give all of its values, and a deletion once the artifact is back or deleted again.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub superseded: bool,
    /// Present, and `true`, if it is a lost decision, or was one until the conflict was settled.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub lost: bool,
    /// What was done to it later.
    #[serde(flatten)]
    pub amendments: Amendments,
}

/// What was done to a write after its first acceptance. Most writes have none of these fields.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Amendments {
    /// Present if it is undone, and so takes no part in the merge.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub undone: Option<Amendment>,
    /// Present if `redo` has brought it back.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub redone: Option<Amendment>,
    /// The undos that a later undo or redo has replaced, the earliest first. A write keeps its last eight such undos and redos.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub undone_earlier: Vec<Amendment>,
    /// The same for redos.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub redone_earlier: Vec<Amendment>,
    /// The fields that were erased from it: `title`, `url` or `attribute:NAME`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub erased: BTreeMap<String, Amendment>,
    /// The latest repeat that gave it an earlier time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub backdated: Option<Amendment>,
    /// The latest repeat by another author that resolved some of its refs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub resolved: Option<Amendment>,
}

/// When something was done to a write, and by whom.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Amendment {
    /// When a node accepted it.
    #[schema(format = DateTime)]
    pub at: String,
    /// The name of the API token. Absent for readers without an API token.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub author: Option<String>,
}

/// A page of the log.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct WritePage {
    /// The writes of this page. A page can have fewer than `limit` items, or none, and still have a next one.
    pub items: Vec<LoggedWrite>,
    /// The start of the next page; `null` on the last page.
    #[schema(required = true)]
    pub next: Option<String>,
}

/// The writes that a node has stored or changed after a position.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct WriteFeedPage {
    /// The writes, in the order in which the node has stored them. There may be none.
    pub items: Vec<LoggedWrite>,
    /// The position after these writes. Send it with the next request, to any member.
    pub position: String,
}

/// Which writes are meant. A write must match all the fields that are present.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct WriteSelection {
    /// The name of the API token that first sent the write, or the whole claim from which an issuer's rule has taken that name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(min_length = 1, example = "ci")]
    pub author: Option<String>,
    /// A node first accepted the write at this time or later.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(format = DateTime)]
    pub since: Option<String>,
    /// A node first accepted the write at this time or earlier. A day, a minute or a time without a fraction is included to its end.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(format = DateTime)]
    pub until: Option<String>,
    /// `TIME@NODE,NODE`: leaves out the writes that these nodes first accepted after that time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(example = "2026-04-24T15:10:01.7Z@5be1c07a9d3f4e21")]
    pub except_after: Option<String>,
    /// The id of its artifact begins with this text.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(min_length = 1)]
    pub prefix: Option<String>,
    /// The id of its artifact.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(min_length = 1, max_length = 256)]
    pub artifact_id: Option<String>,
    /// The id of the transition.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(min_length = 1, max_length = 128, pattern = "^[ -~]+$")]
    pub transition_id: Option<String>,
    /// With `true`, the write must be a deletion.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub deletions: bool,
    /// With `true`, a repair takes the writes of `author` even if several tokens share that name. The log always does.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub shared_author: bool,
}

/// A request to undo or redo writes.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct UndoRequest {
    /// The writes. It needs at least one field.
    #[serde(deserialize_with = "selection_from_object")]
    pub selection: WriteSelection,
    /// With `true`, nothing changes, and the response has examples of the effect.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub dry_run: bool,
    /// The `next` of the previous response.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub after: Option<String>,
}

/// A request to erase values from transitions. It needs `fields`, `containing`, or both.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct EraseRequest {
    /// The transitions. Without `containing`, it needs at least one field.
    #[serde(default, deserialize_with = "selection_from_object")]
    pub selection: WriteSelection,
    /// The fields to erase: `title`, `url` or `attribute:NAME`. The default is every field that has the text of `containing`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(max_items = 256, example = json!(["title"]))]
    pub fields: Vec<String>,
    /// Erase only values that contain this text, in any form that looks the same, or percent-encoded. The node neither logs nor stores it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(min_length = 1, max_length = 4096)]
    pub containing: Option<String>,
    /// With `true`, nothing changes, and the response has examples of the effect.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub dry_run: bool,
    /// The `next` of the previous response.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub after: Option<String>,
}

/// The result of one step of undoing, redoing or erasing. Add up the counts and lists of all steps.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RepairStep {
    /// How many writes this step has changed, or would change in a dry run.
    pub changed: u64,
    /// How many selected writes were already as requested. For an erasure, those are the ones from which a requested field was erased earlier.
    pub unchanged: u64,
    /// Present, and `true`, if this step has met no selected write. If all steps say so, the selection is probably mistyped.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub none_selected: bool,
    /// In a dry run, the effect on a few artifacts.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub examples: Vec<RepairExample>,
    /// What an undo cannot take back, a redo cannot bring back, or an erasure cannot remove. Several steps may name the same one.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub remainders: Vec<Remainder>,
    /// The artifacts that an undo has left without a status. They look deleted, but are purged only if you delete them. Several steps may
    /// name the same one.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub left_without_status: Vec<String>,
    /// The time of the node's latest write at the first step. To change only the writes that a dry run has counted, send this time as `until`.
    #[schema(format = DateTime)]
    pub started_at: String,
    /// Whether the node had all writes of all members at the first step. If not, repeat the whole request once it has them.
    pub current: bool,
    /// In the first step, the regions of the members whose writes the node could not fetch, sorted by name.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub regions_missing: Vec<String>,
    /// In the first step, unless it is `current`: the ids of the members whose writes the node has, including its own. They are for
    /// `except_after`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub members_reached: Vec<String>,
    /// Send the request again with this as `after`; `null` after the last step.
    #[schema(required = true)]
    pub next: Option<String>,
}

/// What undoing, redoing or erasing the selected writes does to one artifact.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RepairExample {
    /// The artifact.
    pub artifact_id: String,
    /// The fields that change. It is empty if readers see no difference, because later writes have replaced the selected ones.
    pub changes: Vec<FieldChange>,
}

/// The change of one field of an artifact.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct FieldChange {
    /// `status`, `since`, `title`, `url`, `attribute:NAME`, `refs` for the number of refs, or `ref` for one of the first ten that
    /// change. The value of a ref is its URL or `REPOSITORY (pending)`, and a removed ref has none. Without a status, the artifact looks deleted.
    pub field: String,
    /// Its present value. Absent if it has none. An erasure shows no values.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub before: Option<Value>,
    /// Its value afterwards. Absent if it has none. An erasure shows no values.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub after: Option<Value>,
}

/// An effect of the selected writes that an undo leaves in place, or a place in which the text of an erasure stays.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Remainder {
    /// The artifact.
    pub artifact_id: String,
    /// The transition that keeps the effect. Absent for `purged` and `hidden`, for a deletion, and if the id has the text of an erasure.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub transition_id: Option<String>,
    /// `purged`: the deleted transitions are gone. `repeated_status`: a write that is not selected has repeated the status.
    /// `copied`: another transition has a copy of a value. `hidden`: a deletion after the undo hides the redone transitions.
    /// `resolved_ref` and `earlier_time`: a selected repeat has changed a transition that is not selected.
    /// `text_in_…`: the text is in a place that cannot be erased. `similar_value`: a value has its words in another letter case or order.
    #[schema(value_type = RemainderReason)]
    pub reason: String,
    /// The same in words, with a way to repair it.
    pub detail: String,
}

/// The artifacts whose state at the requested time is not stored, because they were purged.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct UnknownPast {
    /// How many there are. The filters for statuses and values cannot apply to them.
    pub count: u64,
    /// The ids of the first 100.
    pub artifact_ids: Vec<String>,
}

typed_fields! {
    Remainder.reason: RemainderReason;
}

/// The derived reader would take an array too, and `[]` would select every write.
fn selection_from_object<'de, D: Deserializer<'de>>(deserializer: D) -> Result<WriteSelection, D::Error> {
    struct OnlyObject;

    impl<'de> Visitor<'de> for OnlyObject {
        type Value = WriteSelection;

        fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
            formatter.write_str("an object")
        }

        fn visit_map<Fields: MapAccess<'de>>(self, fields: Fields) -> Result<WriteSelection, Fields::Error> {
            WriteSelection::deserialize(MapAccessDeserializer::new(fields))
        }
    }

    deserializer.deserialize_map(OnlyObject)
}
