//! The tables and keys of the projections in an engine.
//!
//! | table | key | value |
//! |---|---|---|
//! | Meta | `format`, `identity`, `clock`, `sequence`, `fingerprint`, `usage/` tenant, `peer/` node | a record each |
//! | Meta | `uncounted/` tenant | the part of its usage that its quota leaves out |
//! | Meta | `upgrade` | how far the upgrade to format 9 has come, and where in the log the corrected ages are |
//! | Meta | `leaves`, `leaves/` first byte of a key | sequence of the checkpoint of leaves, and 256 of its leaves |
//! | Meta | `note/` name | what others keep |
//! | Meta | `reuse/` hash of tenant and artifact, `FactKey` | a content that lost to another under the same id |
//! | Meta | `repeat/` `FactKey` within the artifact | the repeats that had changed a transition before format 9 |
//! | Meta | `lost/` key of a head | since when the artifact has lost decisions, and whether it is deleted |
//! | Meta | `gone/` sequence | a fact of the checkpoint that was taken out after it |
//! | Meta | `closed` | the latest closed time that was stored, and the tags of its members |
//! | Meta | `mark/` time | a sequence up to which no fact has a later stamp |
//! | Meta | `compaction/needed`, `compaction/done` | a count of erasures and purges, and how many of them a compaction has covered |
//! | Meta | `restored` | nothing: facts that this node had stamped may be missing |
//! | Meta | `horizon` | what members of earlier versions have agreed to purge |
//! | Meta | `binding`, `forget/` key of a head | a promise of theirs: removed |
//! | Log | sequence of the first | a pack: facts of consecutive sequences, each with its tenant |
//! | Identity | `FactKey`: hash of tenant and transition id, with the artifact if another has the id too, or of tenant and artifact for its tombstone, with the stamp for a deletion | location: sequence, and offset in its pack |
//! | Head | tenant 0 artifact | projection, its latest sequence, its newest history, its refs while they are few |
//! | History | hash of tenant and artifact, place | location of an entry that is not in the head |
//! | Ref | hash of tenant and artifact, hash of the ref's key | the ref's key and state, where they are not in the head |
//!
//! A fact is stored once, in the log, in the order of commits: the log is the change feed. Everything else points into
//! it or is folded from it. Most artifacts have few transitions and refs, and all of an engine's costs are by the row: so
//! a transition of such an artifact writes its head, its identity, and a part of a pack.
//!
//! Keys are written by hand, big-endian, so that their order is the order of what they name. Heads are listed by name, so names are
//! their keys; a zero byte, which no name holds, separates them. Everything else is found by name and never listed by it: its keys are
//! BLAKE3 hashes, cut so that most of them fit the 20 bytes fjall keeps beside a pointer, which made writes a tenth cheaper. Each
//! record names its owner, so that two names with one hash, unlikely once in 10^11 stores of 10^9 artifacts, are an error and not a
//! confusion.

use std::ops::Bound;

use byteview::ByteView;
use plimsoll_domain::digester::hash_of_names;
use plimsoll_domain::id::{ArtifactId, NodeId, TenantId, TransitionId};
use plimsoll_domain::projection::{FactKey, IdScope, Place, RefKey};
use plimsoll_domain::timestamp::{Timestamp, UnixNanos};
use plimsoll_wire::record::RecordError;
use plimsoll_wire::record::v2::StoredHistory;
use smallvec::SmallVec;

use crate::engine::{Engine, KeyRange, Table};
use crate::error::ReadError;

/// Meta: the format of the store, a number.
pub(crate) const FORMAT: &[u8] = b"format";
/// Meta: why an earlier release has raised the format. That release would show it as the cause of any later format too.
pub(crate) const FORMAT_CAUSE: &[u8] = b"format-cause";
/// Meta: the node and the incarnation.
pub(crate) const IDENTITY: &[u8] = b"identity";
/// Meta: the clock's high-water mark, in nanoseconds.
pub(crate) const CLOCK: &[u8] = b"clock";
/// Meta: the sequence of the latest commit.
pub(crate) const SEQUENCE: &[u8] = b"sequence";
/// Meta: the fingerprint of all facts.
pub(crate) const FINGERPRINT: &[u8] = b"fingerprint";
/// Meta: how far the upgrade to format 9 has come.
pub(crate) const UPGRADE: &[u8] = b"upgrade";
/// Meta: the prefix of usages.
pub(crate) const USAGE_PREFIX: &[u8] = b"usage/";

/// Meta: the sequence up to which facts are in the checkpoint of leaves.
pub(crate) const LEAVES: &[u8] = b"leaves";
/// Meta: the prefix of blocks of leaves.
pub(crate) const LEAVES_PREFIX: &[u8] = b"leaves/";
/// Meta: the prefix of removals.
pub(crate) const GONE_PREFIX: &[u8] = b"gone/";

/// Meta: the latest closed time that was stored.
pub(crate) const CLOSED: &[u8] = b"closed";
/// Meta: the prefix of marks.
pub(crate) const MARK_PREFIX: &[u8] = b"mark/";
/// Meta: how many changes have left bytes in the files that must go.
pub(crate) const COMPACTION_NEEDED: &[u8] = b"compaction/needed";
/// Meta: that count when the last successful compaction began.
pub(crate) const COMPACTION_DONE: &[u8] = b"compaction/done";
/// Meta: there from a restore until the node has its own facts back.
pub(crate) const RESTORED: &[u8] = b"restored";

/// Meta: what members of earlier versions have agreed to purge.
pub(crate) const HORIZON: &[u8] = b"horizon";
/// Meta: until when a promise of an earlier version would bind this node.
pub(crate) const BINDING: &[u8] = b"binding";
/// Meta: the prefix of the tombstones that an earlier version had listed to purge.
pub(crate) const FORGET_PREFIX: &[u8] = b"forget/";

/// Of the hash of an artifact, which a place or the hash of a ref follows.
const ARTIFACT_HASH_BYTES: usize = 12;

/// Of the hash of a ref among those of its artifact.
const REF_HASH_BYTES: usize = 8;

/// A key that needs no allocation unless it is long.
pub(crate) type ShortKey = SmallVec<[u8; 96]>;

/// Reads a row of the Meta table; the default where there is none.
pub(crate) fn read_meta<Value: Default>(
    engine: &dyn Engine,
    key: &[u8],
    decode: fn(&[u8]) -> Result<Value, RecordError>,
) -> Result<Value, ReadError> {
    Ok(engine.get(Table::Meta, key)?.as_deref().map(decode).transpose()?.unwrap_or_default())
}

/// Meta: a tenant's usage.
pub(crate) fn usage(tenant: &TenantId) -> Vec<u8> {
    [USAGE_PREFIX, tenant.as_str().as_bytes()].concat()
}

/// Meta: the part of a tenant's usage that its quota leaves out.
pub(crate) fn uncounted(tenant: &TenantId) -> Vec<u8> {
    [b"uncounted/", tenant.as_str().as_bytes()].concat()
}

/// Meta: the watermark of a peer's feed.
pub(crate) fn watermark(peer: NodeId) -> Vec<u8> {
    format!("peer/{peer}").into_bytes()
}

/// Meta: the prefix of all contents that lost to another under the same id.
pub(crate) const REUSE_PREFIX: &[u8] = b"reuse/";

/// The part of [`REUSE_PREFIX`] for one artifact.
pub(crate) fn reuses(tenant: &TenantId, artifact: &ArtifactId) -> Vec<u8> {
    [REUSE_PREFIX, of_artifact(tenant, artifact).as_slice()].concat()
}

/// Meta: the content that lost under one transition id.
pub(crate) fn reuse(tenant: &TenantId, artifact: &ArtifactId, id: &TransitionId) -> Vec<u8> {
    [&reuses(tenant, artifact)[..], &FactKey::of_transition(tenant, id).bytes()].concat()
}

/// Meta: the prefix of the artifacts that have lost decisions. The key of a [`head`] follows it.
pub(crate) const LOST_PREFIX: &[u8] = b"lost/";

/// Meta: an artifact that has lost decisions.
pub(crate) fn lost(head_key: &[u8]) -> Vec<u8> {
    [LOST_PREFIX, head_key].concat()
}

/// Meta: the repeats that had changed a transition before format 9.
pub(crate) fn repeats(tenant: &TenantId, artifact: &ArtifactId, id: &TransitionId) -> Vec<u8> {
    [b"repeat/", &FactKey::of_id(tenant, artifact, id, IdScope::Artifact).bytes()[..]].concat()
}

/// Meta: a sequence up to which no fact is stamped later than a time.
pub(crate) fn mark(time: UnixNanos) -> Vec<u8> {
    [MARK_PREFIX, &time.get().to_be_bytes()].concat()
}

/// Meta: a note.
pub(crate) fn note(name: &str) -> Vec<u8> {
    format!("note/{name}").into_bytes()
}

/// Meta: the leaves of the keys that begin with a byte.
pub(crate) fn leaves(block: u8) -> Vec<u8> {
    [LEAVES_PREFIX, &[block]].concat()
}

/// The byte of a key of leaves.
pub(crate) fn leaves_block(key: &[u8]) -> Option<u8> {
    match key.strip_prefix(LEAVES_PREFIX)? {
        [block] => Some(*block),
        _ => None,
    }
}

/// Meta: the fact that stood at a sequence, and is in the checkpoint of leaves though no more in the log.
pub(crate) fn gone(sequence: u64) -> Vec<u8> {
    [GONE_PREFIX, &sequence.to_be_bytes()].concat()
}

/// Log: the pack that begins with a sequence.
pub(crate) fn log(sequence: u64) -> Vec<u8> {
    sequence.to_be_bytes().to_vec()
}

/// The sequence of a key of the log; `None` if it is none.
pub(crate) fn log_sequence(key: &[u8]) -> Option<u64> {
    key.try_into().ok().map(u64::from_be_bytes)
}

/// Head: the projection of an artifact.
pub(crate) fn head(tenant: &TenantId, artifact: &ArtifactId) -> ShortKey {
    head_of_text(tenant, artifact.as_str())
}

/// The same for an unchecked text: an invalid id gives a key that no head has.
pub(crate) fn head_of_text(tenant: &TenantId, artifact: &str) -> ShortKey {
    let mut key = ShortKey::from_slice(tenant.as_str().as_bytes());
    key.push(0);
    key.extend_from_slice(artifact.as_bytes());
    key
}

/// The artifact of a key of a tenant's projection.
pub(crate) fn head_artifact<'a>(tenant: &TenantId, key: &'a [u8]) -> Option<&'a str> {
    let artifact = key.strip_prefix(tenant.as_str().as_bytes())?.strip_prefix(&[0])?;
    std::str::from_utf8(artifact).ok()
}

/// The name of the tenant in a key of [`head`].
pub(crate) fn head_tenant(key: &[u8]) -> &[u8] {
    key.split(|byte| *byte == 0).next().unwrap_or_default()
}

/// The tenant and the artifact of a key of [`head`].
pub(crate) fn names_of_head(key: &[u8]) -> Option<(TenantId, ArtifactId)> {
    let (tenant, artifact) = std::str::from_utf8(key).ok()?.split_once('\0')?;
    Some((TenantId::parse(tenant).ok()?, ArtifactId::parse(artifact).ok()?))
}

/// History and Ref: the prefix of an artifact.
pub(crate) fn of_artifact(tenant: &TenantId, artifact: &ArtifactId) -> [u8; ARTIFACT_HASH_BYTES] {
    hash_of_names(&["artifact", tenant.as_str(), artifact.as_str()])
}

/// History: the fact of an artifact at a place; `prefix` is [`of_artifact`].
///
/// A place without a writer's time is its stamp. Otherwise the stamp follows that time and the greatest node id, so that it sorts after
/// all places that were stamped at that time.
pub(crate) fn history(prefix: &[u8], place: Place) -> ByteView {
    let occurred_at = place.occurred_at().map(|time| [time.get(), u64::MAX]);
    let mut key = ShortKey::from_slice(prefix);
    for number in occurred_at.into_iter().flatten().chain([place.stamp().time.get(), place.stamp().node.number()]) {
        key.extend_from_slice(&number.to_be_bytes());
    }
    ByteView::new(&key)
}

/// The place of a key of the history.
pub(crate) fn history_place(key: &[u8]) -> Option<Place> {
    let (numbers, []) = key.get(ARTIFACT_HASH_BYTES..)?.as_chunks() else { return None };
    let time = |bytes: &[u8; 8]| UnixNanos::new(u64::from_be_bytes(*bytes));
    let stamp = |at, node: &[u8; 8]| Timestamp { time: time(at), node: NodeId::new(u64::from_be_bytes(*node)) };
    match numbers {
        [at, node] => Some(stamp(at, node).into()),
        [occurred_at, _, at, node] => Some(Place::new(Some(time(occurred_at)), stamp(at, node))),
        _ => None,
    }
}

/// History: the entries after `after` and before `before` that are not in the head; `None` if there can be none.
pub(crate) fn history_range(
    prefix: &[u8],
    in_head: &StoredHistory,
    after: Option<Place>,
    before: Option<Place>,
) -> Option<KeyRange> {
    let is_empty = before.is_some() && before <= after;
    let apart = in_head.apart.filter(|apart| Some(*apart) > after && !is_empty)?;
    let key = |place| history(prefix, place).to_vec();
    let start = after.map_or_else(|| Bound::Included(prefix.to_vec()), |after| Bound::Excluded(key(after)));
    let end = match before.filter(|before| *before <= apart) {
        Some(before) => Bound::Excluded(key(before)),
        None => Bound::Included(key(apart)),
    };
    Some(KeyRange { start, end })
}

/// Ref: one ref of an artifact; `prefix` is [`of_artifact`].
pub(crate) fn produced_ref(prefix: &[u8], key: &RefKey) -> ByteView {
    ByteView::fused(prefix, &hash_of_names::<REF_HASH_BYTES>(&["ref", &key.target_repo, &key.idempotency_key]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_decode_to_their_components() {
        let tenant = TenantId::parse("acme").unwrap();
        let artifact = ArtifactId::parse("a/b").unwrap();
        let stamp = Timestamp { time: UnixNanos::new(5), node: NodeId::new(u64::MAX) };
        assert_eq!(log_sequence(&log(7)), Some(7));
        assert_eq!((leaves_block(&leaves(b'/')), leaves_block(LEAVES)), (Some(b'/'), None));
        assert_eq!(head_artifact(&tenant, &head(&tenant, &artifact)), Some("a/b"));
        assert_eq!(names_of_head(&head(&tenant, &artifact)), Some((tenant.clone(), artifact.clone())));
        for place in [stamp.into(), Place::new(Some(UnixNanos::new(3)), stamp)] {
            assert_eq!(history_place(&history(&of_artifact(&tenant, &artifact), place)), Some(place));
        }
    }

    #[test]
    fn keys_of_the_history_sort_as_places_do() {
        let mut places = Vec::new();
        for (time, node) in [(5, 0), (5, u64::MAX), (6, 0), (6, u64::MAX), (7, 1)] {
            let stamp = Timestamp { time: UnixNanos::new(time), node: NodeId::new(node) };
            places.extend((4..=time).map(|occurred_at| Place::new(Some(UnixNanos::new(occurred_at)), stamp)));
        }
        places.sort();
        assert!(places.iter().map(|place| history(b"artifact", *place)).is_sorted_by(|one, next| one < next));
    }

    #[test]
    fn the_same_name_in_two_tenants_has_two_keys() {
        let one = TenantId::parse("a").unwrap();
        let two = TenantId::parse("ab").unwrap();
        let long = ArtifactId::parse("bc").unwrap();
        let short = ArtifactId::parse("c").unwrap();
        assert_ne!(of_artifact(&one, &long), of_artifact(&two, &short));
    }

    /// The keys are on disk: their bytes stay.
    #[test]
    fn the_bytes_of_known_keys_are_stable() {
        let tenant = TenantId::parse("acme").unwrap();
        let artifact = ArtifactId::parse("spec").unwrap();
        let hex = |bytes: &[u8]| bytes.iter().map(|byte| format!("{byte:02x}")).collect::<String>();
        let key = RefKey { target_repo: "acme/web".into(), idempotency_key: "k".into() };
        assert_eq!(
            hex(&produced_ref(&of_artifact(&tenant, &artifact), &key)),
            "e95462ed2a15a6abff8be6b52ede456910b92673"
        );
    }
}
