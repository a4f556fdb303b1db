//! Version 1 of the stored records.
//!
//! For each: the type as `domain` or the store knows it, and a pair of functions that write and read its bytes. Those of facts
//! also write and read the versions from [3](super::v3) to [8](super::v8).

mod horizon;

use plimsoll_domain::id::{ArtifactId, NodeId, Status, TenantId, TransitionId};
use plimsoll_domain::projection::{
    Body, Decisions, Fact, FactHash, FactKey, Fingerprint, Metadata, ProducedRef, Projection, RefDraft, RefKey,
    RefState, RefsDigest, Registers, Resolution, Transition, Winner,
};
use plimsoll_domain::timestamp::{Timestamp, UnixNanos};
use serde::{Deserialize, Serialize};

use super::stamp::StampV1;
use super::v3::{self, FactV3};
use super::v4::{self, FactV4};
use super::v5::{self, FactV5};
use super::v6::{self, FactV6};
use super::{RecordError, decode, decode_first, decode_start, decode_tail, encode, schema_of, v7, v8};
use crate::compact;

pub use horizon::*;

const SCHEMA: u8 = 1;

/// A fact, with the tenant it belongs to: the log holds those of all tenants.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredFact {
    pub tenant: TenantId,
    pub fact: Fact,
}

/// A projection, and the place of its latest change in the log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredHead {
    pub projection: Projection,
    /// The sequence of the latest change.
    pub sequence: u64,
}

/// The identity of a data directory.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredIdentity {
    /// The node, for the life of the directory.
    #[serde(with = "compact")]
    pub node: NodeId,
    /// Drawn when the directory was made: positions of another incarnation are void.
    pub incarnation: u64,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredUsage {
    /// Facts, hidden ones included.
    pub facts: u64,
    /// Their bytes, as stored.
    pub bytes: u64,
}

impl StoredUsage {
    /// That of one fact.
    pub fn of(tenant: &TenantId, fact: &Fact) -> Self {
        Self { facts: 1, bytes: encode_fact(tenant, fact).len() as u64 }
    }

    #[must_use]
    pub const fn and(self, other: Self) -> Self {
        Self { facts: self.facts + other.facts, bytes: self.bytes + other.bytes }
    }

    /// It stops at zero, because the usage of a store that was migrated from format 2 may be inexact.
    #[must_use]
    pub const fn without(self, other: Self) -> Self {
        Self { facts: self.facts.saturating_sub(other.facts), bytes: self.bytes.saturating_sub(other.bytes) }
    }
}

/// How far a node has merged the feed of another.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredWatermark {
    /// The incarnation of the other's data directory: another one has another feed.
    pub incarnation: u64,
    /// Every fact up to this sequence is here.
    pub sequence: u64,
}

/// A fact that was taken out of a store.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredRemoval {
    #[serde(with = "compact")]
    pub key: FactKey,
    #[serde(with = "compact")]
    pub hash: FactHash,
}

#[derive(Serialize, Deserialize)]
struct FactV1<'a> {
    tenant: &'a str,
    first: StampV1,
    last: StampV1,
    body: BodyV1<'a>,
}

#[derive(Serialize, Deserialize)]
enum BodyV1<'a> {
    Transition { artifact: &'a str, id: &'a str, status: &'a str, refs: Vec<RefV1<'a>> },
    Tombstone { artifact: &'a str },
    // These two exist from version 7 on.
    Deletion { artifact: &'a str },
    Remainder { artifact: &'a str, id: &'a str },
}

#[derive(Serialize, Deserialize)]
struct RefV1<'a> {
    target_repo: &'a str,
    idempotency_key: &'a str,
    resolution: Option<ResolutionV1<'a>>,
}

#[derive(Serialize, Deserialize)]
struct ResolutionV1<'a> {
    number: u64,
    url: &'a str,
    created_at: &'a str,
}

#[derive(Serialize, Deserialize)]
pub(super) struct HeadV1<'a> {
    sequence: u64,
    seen: Option<StampV1>,
    tombstone: Option<StampV1>,
    #[serde(borrow)]
    winner: Option<WinnerV1<'a>>,
    refs_sum: u128,
    refs_count: u64,
}

#[derive(Serialize, Deserialize)]
struct WinnerV1<'a> {
    stamp: StampV1,
    transition: &'a str,
    status: &'a str,
}

#[derive(Serialize, Deserialize)]
pub(super) struct RefRowV1<'a> {
    target_repo: &'a str,
    idempotency_key: &'a str,
    resolution: Option<(ResolutionV1<'a>, StampV1)>,
}

#[derive(Serialize, Deserialize)]
struct FingerprintV1(#[serde(with = "compact")] Fingerprint);

#[derive(Serialize, Deserialize)]
struct LeafV1(u8, #[serde(with = "compact")] Fingerprint);

impl<'a> From<&'a Winner> for WinnerV1<'a> {
    fn from(winner: &'a Winner) -> Self {
        Self {
            stamp: winner.place.stamp().into(),
            transition: winner.transition.as_str(),
            status: winner.status.as_str(),
        }
    }
}

impl TryFrom<WinnerV1<'_>> for Winner {
    type Error = RecordError;

    fn try_from(winner: WinnerV1<'_>) -> Result<Self, RecordError> {
        Ok(Self {
            place: Timestamp::from(winner.stamp).into(),
            transition: TransitionId::parse(winner.transition)?,
            status: Status::parse(winner.status)?,
            posted_since: None,
            run_start: None,
        })
    }
}

impl<'a> HeadV1<'a> {
    pub(super) fn of(projection: &'a Projection, sequence: u64) -> Self {
        Self {
            sequence,
            seen: projection.seen.map(StampV1::from),
            tombstone: projection.tombstone.map(StampV1::from),
            winner: projection.winner.as_ref().map(WinnerV1::from),
            refs_sum: projection.refs.sum,
            refs_count: projection.refs.count,
        }
    }
}

impl TryFrom<HeadV1<'_>> for StoredHead {
    type Error = RecordError;

    fn try_from(head: HeadV1<'_>) -> Result<Self, RecordError> {
        let projection = Projection {
            seen: head.seen.map(Timestamp::from),
            tombstone: head.tombstone.map(Timestamp::from),
            winner: head.winner.map(Winner::try_from).transpose()?,
            refs: RefsDigest { sum: head.refs_sum, count: head.refs_count },
            registers: Registers::default(),
            has_undo_marks: false,
            decisions: Decisions::default(),
        };
        Ok(Self { projection, sequence: head.sequence })
    }
}

impl<'a> RefRowV1<'a> {
    pub(super) fn of(key: &'a RefKey, state: &'a RefState) -> Self {
        let resolution = match state {
            RefState::Pending => None,
            RefState::Resolved { resolution, stamp } => Some((resolution.into(), (*stamp).into())),
        };
        Self { target_repo: &key.target_repo, idempotency_key: &key.idempotency_key, resolution }
    }
}

impl TryFrom<RefRowV1<'_>> for (RefKey, RefState) {
    type Error = RecordError;

    fn try_from(row: RefRowV1<'_>) -> Result<Self, RecordError> {
        let RefRowV1 { target_repo, idempotency_key, resolution } = row;
        let (resolution, stamp) = resolution.unzip();
        let produced = ProducedRef::parse(0, RefV1 { target_repo, idempotency_key, resolution }.into())?;
        let state = match (produced.resolution, stamp) {
            (Some(resolution), Some(stamp)) => RefState::Resolved { resolution, stamp: stamp.into() },
            _ => RefState::Pending,
        };
        Ok((produced.key, state))
    }
}

impl<'a> From<&'a Resolution> for ResolutionV1<'a> {
    fn from(resolution: &'a Resolution) -> Self {
        Self { number: resolution.number, url: &resolution.url, created_at: &resolution.created_at }
    }
}

impl<'a> From<&'a ProducedRef> for RefV1<'a> {
    fn from(produced: &'a ProducedRef) -> Self {
        Self {
            target_repo: &produced.key.target_repo,
            idempotency_key: &produced.key.idempotency_key,
            resolution: produced.resolution.as_ref().map(ResolutionV1::from),
        }
    }
}

impl From<RefV1<'_>> for RefDraft {
    fn from(stored: RefV1<'_>) -> Self {
        let resolution =
            stored.resolution.map(|ResolutionV1 { number, url, created_at }| (number, url.into(), created_at.into()));
        Self { target_repo: stored.target_repo.into(), idempotency_key: stored.idempotency_key.into(), resolution }
    }
}

pub fn encode_fact(tenant: &TenantId, fact: &Fact) -> Vec<u8> {
    let mut record = encode_without_acceptances(tenant, fact);
    v8::wrap_fact(&mut record, fact);
    record
}

fn encode_without_acceptances(tenant: &TenantId, fact: &Fact) -> Vec<u8> {
    let body = match &fact.body {
        Body::Transition(transition) if fact.is_remainder => {
            BodyV1::Remainder { artifact: transition.artifact.as_str(), id: transition.id.as_str() }
        }
        Body::Transition(transition) => BodyV1::Transition {
            artifact: transition.artifact.as_str(),
            id: transition.id.as_str(),
            status: transition.status.as_ref().map_or("", Status::as_str),
            refs: transition.refs().iter().map(RefV1::from).collect(),
        },
        Body::Tombstone(artifact) => BodyV1::Tombstone { artifact: artifact.as_str() },
        Body::Deletion(artifact) => BodyV1::Deletion { artifact: artifact.as_str() },
    };
    let base = FactV1 { tenant: tenant.as_str(), first: fact.first.into(), last: fact.last.into(), body };
    if v6::is_needed_for(fact) || v7::is_needed_for(fact) {
        let (texts, named) = (FactV4::of(fact).unwrap_or_default(), FactV5::of(fact).unwrap_or_default());
        let start = (base, FactV3::of(fact), texts, FactV6::of(fact));
        if v7::is_needed_for(fact) {
            let repeats = fact.repeats.as_deref().map(v7::RepeatsV7::of).unwrap_or_default();
            return encode(v7::SCHEMA, &(start, repeats, named));
        }
        return encode(v6::SCHEMA, &(start, named));
    }
    if let Some(named) = FactV5::of(fact) {
        return encode(v5::SCHEMA, &(base, FactV3::of(fact), FactV4::of(fact).unwrap_or_default(), named));
    }
    match FactV4::of(fact) {
        Some(metadata) => encode(v4::SCHEMA, &(base, FactV3::of(fact), metadata)),
        None if v3::is_needed_for(fact) => encode(v3::SCHEMA, &(base, FactV3::of(fact))),
        None => encode(SCHEMA, &base),
    }
}

pub fn decode_fact(value: &[u8]) -> Result<StoredFact, RecordError> {
    let (inner, added) = v8::unwrap(value)?;
    let mut stored = decode_without_acceptances(inner)?;
    added.map_or(Ok(()), |added| v8::add_to_fact(added, &mut stored.fact))?;
    Ok(stored)
}

fn decode_without_acceptances(value: &[u8]) -> Result<StoredFact, RecordError> {
    let mut since = None;
    let mut amended = None;
    let mut repeats = v7::RepeatsV7::default();
    let (FactV1 { tenant, first, last, body }, added, metadata) = match schema_of(value) {
        Some(schema @ (v6::SCHEMA | v7::SCHEMA)) => {
            let ((base, added, texts, of_v6), rest): ((_, FactV3<'_>, FactV4<'_>, FactV6<'_>), _) =
                decode_start(schema, value)?;
            let mut metadata = texts.into_metadata()?;
            let named: FactV5<'_>;
            (repeats, named) = if schema == v7::SCHEMA { decode_tail(rest)? } else { (repeats, decode_tail(rest)?) };
            since = named.add_to(&mut metadata)?;
            amended = Some(of_v6);
            (base, Some(added), metadata)
        }
        Some(v5::SCHEMA) => {
            let ((base, added, texts), rest): ((_, FactV3<'_>, FactV4<'_>), _) = decode_start(v5::SCHEMA, value)?;
            let mut metadata = texts.into_metadata()?;
            since = decode_tail::<FactV5<'_>>(rest)?.add_to(&mut metadata)?;
            (base, Some(added), metadata)
        }
        Some(v4::SCHEMA) => {
            let (base, added, metadata): (_, FactV3<'_>, FactV4<'_>) = decode(v4::SCHEMA, value)?;
            (base, Some(added), metadata.into_metadata()?)
        }
        Some(v3::SCHEMA) => decode(v3::SCHEMA, value).map(|(base, added)| (base, Some(added), Metadata::default()))?,
        _ => (decode(SCHEMA, value)?, None, Metadata::default()),
    };
    let may_be_empty = amended.as_ref().is_some_and(FactV6::has_erasures) && metadata.is_empty() && since.is_none();
    let is_remainder = matches!(body, BodyV1::Remainder { .. });
    let body = match body {
        BodyV1::Transition { artifact, id, status, refs } if may_be_empty && status.is_empty() && refs.is_empty() => {
            Body::Transition(Transition::emptied(ArtifactId::parse(artifact)?, TransitionId::parse(id)?))
        }
        BodyV1::Transition { artifact, id, status, refs } => {
            let refs = refs.into_iter().map(RefDraft::from).collect();
            let status = (added.is_none() || !status.is_empty()).then_some(status);
            Body::Transition(Transition::parse(artifact, id, status, refs, metadata)?.with_since(since)?)
        }
        _ if !metadata.is_empty() || since.is_some() => return Err(RecordError::Name("tombstone")),
        BodyV1::Tombstone { artifact } => Body::Tombstone(ArtifactId::parse(artifact)?),
        BodyV1::Deletion { artifact } => Body::Deletion(ArtifactId::parse(artifact)?),
        BodyV1::Remainder { artifact, id } => {
            Body::Transition(Transition::emptied(ArtifactId::parse(artifact)?, TransitionId::parse(id)?))
        }
    };
    let mut fact = Fact { last: last.into(), is_remainder, ..Fact::new(body, first.into()) };
    fact.note_repeats(repeats.read()?);
    if v7::is_needed_for(&fact) != (schema_of(value) == Some(v7::SCHEMA)) {
        return Err(RecordError::Name("kind of write"));
    }
    if fact.first > fact.last {
        return Err(RecordError::Stamps);
    }
    if let Some(added) = added {
        added.add_to(&mut fact)?;
    }
    if let Some(amended) = amended {
        amended.add_to(&mut fact)?;
    }
    Ok(StoredFact { tenant: TenantId::parse(tenant)?, fact })
}

/// Reads the first fields of a fact, which are the same in all versions.
fn decode_start_of_fact<'a, Fields: Deserialize<'a>>(value: &'a [u8]) -> Result<Fields, RecordError> {
    let (value, _) = v8::unwrap(value)?;
    match schema_of(value) {
        Some(schema @ v3::SCHEMA..=v7::SCHEMA) => decode_first(schema, value),
        _ => decode_first(SCHEMA, value),
    }
}

/// Reads only a fact's tenant, so that a reader can skip the facts of others.
pub fn decode_fact_tenant(value: &[u8]) -> Result<TenantId, RecordError> {
    Ok(TenantId::parse(decode_start_of_fact::<&str>(value)?)?)
}

/// Reads a fact's first and last stamp, and leaves the rest: they name the nodes that stamped it.
pub fn decode_fact_stamps(value: &[u8]) -> Result<(Timestamp, Timestamp), RecordError> {
    let (_tenant, first, last) = decode_start_of_fact::<(&str, StampV1, StampV1)>(value)?;
    Ok((first.into(), last.into()))
}

/// Reads a fact's tenant and artifact, and leaves the rest.
pub fn decode_fact_names(value: &[u8]) -> Result<(TenantId, ArtifactId), RecordError> {
    /// The variants of [`BodyV1`], with their first field.
    #[derive(Deserialize)]
    enum Artifact<'a> {
        Transition(&'a str),
        Tombstone(&'a str),
        Deletion(&'a str),
        Remainder(&'a str),
    }
    let (tenant, _first, _last, artifact) = decode_start_of_fact::<(&str, StampV1, StampV1, Artifact<'_>)>(value)?;
    let (Artifact::Transition(artifact)
    | Artifact::Tombstone(artifact)
    | Artifact::Deletion(artifact)
    | Artifact::Remainder(artifact)) = artifact;
    Ok((TenantId::parse(tenant)?, ArtifactId::parse(artifact)?))
}

/// Reads whether a fact is a tombstone, and leaves the rest.
pub fn decode_is_tombstone(value: &[u8]) -> Result<bool, RecordError> {
    /// The variants of [`BodyV1`], without their fields.
    #[derive(Deserialize)]
    enum Kind {
        Transition,
        Tombstone,
        Deletion,
        Remainder,
    }
    let (.., kind) = decode_start_of_fact::<(&str, StampV1, StampV1, Kind)>(value)?;
    Ok(matches!(kind, Kind::Tombstone))
}

pub fn encode_head(projection: &Projection, sequence: u64) -> Vec<u8> {
    encode(SCHEMA, &HeadV1::of(projection, sequence))
}

pub fn decode_head(value: &[u8]) -> Result<StoredHead, RecordError> {
    decode::<HeadV1<'_>>(SCHEMA, value)?.try_into()
}

pub fn encode_ref(key: &RefKey, state: &RefState) -> Vec<u8> {
    encode(SCHEMA, &RefRowV1::of(key, state))
}

pub fn decode_ref(value: &[u8]) -> Result<(RefKey, RefState), RecordError> {
    decode::<RefRowV1<'_>>(SCHEMA, value)?.try_into()
}

pub fn encode_identity(identity: StoredIdentity) -> Vec<u8> {
    encode(SCHEMA, &identity)
}

pub fn decode_identity(value: &[u8]) -> Result<StoredIdentity, RecordError> {
    decode(SCHEMA, value)
}

pub fn encode_usage(usage: StoredUsage) -> Vec<u8> {
    encode(SCHEMA, &usage)
}

pub fn decode_usage(value: &[u8]) -> Result<StoredUsage, RecordError> {
    decode(SCHEMA, value)
}

pub fn encode_fingerprint(fingerprint: Fingerprint) -> Vec<u8> {
    encode(SCHEMA, &FingerprintV1(fingerprint))
}

pub fn decode_fingerprint(value: &[u8]) -> Result<Fingerprint, RecordError> {
    decode(SCHEMA, value).map(|FingerprintV1(fingerprint)| fingerprint)
}

/// Writes the leaves of a block that have facts: the number of each in the block, and its fingerprint.
pub fn encode_leaves(leaves: &[(u8, Fingerprint)]) -> Vec<u8> {
    encode(SCHEMA, &leaves.iter().map(|&(leaf, fingerprint)| LeafV1(leaf, fingerprint)).collect::<Vec<_>>())
}

/// Reads the leaves of a block that have facts.
pub fn decode_leaves(value: &[u8]) -> Result<Vec<(u8, Fingerprint)>, RecordError> {
    let leaves: Vec<LeafV1> = decode(SCHEMA, value)?;
    Ok(leaves.into_iter().map(|LeafV1(leaf, fingerprint)| (leaf, fingerprint)).collect())
}

pub fn encode_removal(removal: StoredRemoval) -> Vec<u8> {
    encode(SCHEMA, &removal)
}

pub fn decode_removal(value: &[u8]) -> Result<StoredRemoval, RecordError> {
    decode(SCHEMA, value)
}

pub fn encode_watermark(watermark: StoredWatermark) -> Vec<u8> {
    encode(SCHEMA, &watermark)
}

pub fn decode_watermark(value: &[u8]) -> Result<StoredWatermark, RecordError> {
    decode(SCHEMA, value)
}

/// The time from one start of a node that runs alone to the next.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredRun {
    pub id: u64,
    /// The sequence of the last change before it.
    pub after: u64,
}

pub fn encode_runs(runs: &[StoredRun]) -> Vec<u8> {
    encode(SCHEMA, &runs)
}

pub fn decode_runs(value: &[u8]) -> Result<Vec<StoredRun>, RecordError> {
    decode(SCHEMA, value)
}

/// Writes a bare number: a sequence, the clock's high-water mark, the format of a store.
pub fn encode_number(number: u64) -> Vec<u8> {
    encode(SCHEMA, &number)
}

pub fn decode_number(value: &[u8]) -> Result<u64, RecordError> {
    decode(SCHEMA, value)
}

/// Writes a closed time, with the tags of the members that have promised it.
pub fn encode_closed_time(time: UnixNanos, members: &[u16]) -> Vec<u8> {
    encode(SCHEMA, &(time.get(), members))
}

pub fn decode_closed_time(value: &[u8]) -> Result<(UnixNanos, Vec<u16>), RecordError> {
    decode(SCHEMA, value).map(|(time, members)| (UnixNanos::new(time), members))
}
