//! Refuses a backup of a node that lacks writes which the previous backup has. It would replace that backup, or be the one that a
//! restore takes.
//!
//! Counts cannot tell: a purge lowers them, and a node that is cut off may have as many writes of its own. So the command looks for each
//! write of the backup at the node. That needs nothing which earlier releases do not save or serve.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::Context as _;
use plimsoll_client::wire::backup::Manifest;
use plimsoll_client::wire::http::v1::{BackupPoint, BackupTenant};
use plimsoll_client::wire::record::v1::StoredFact;
use plimsoll_client::{Client, Digest, UnixNanos};
use plimsoll_domain::projection::{Amendments, Body, FactKey, IdScope};
use plimsoll_domain::tokens::TokenSet;
use plimsoll_ledger_wire::record::RecordedEvent;
use tokio::time::sleep;

use super::earlier::Earlier;
use super::repository::{Lost, Repository, digest, events_of, facts_of};
use super::storage::Location;
use super::tokens;
use crate::failure::Failure;

/// The pauses in which a member may catch up. Together they exceed the 13 seconds by which a healthy member may lag.
const PAUSES_MS: [u64; 6] = [250, 500, 1_000, 2_000, 4_000, 8_000];

/// Compares the node with the latest backup of its cluster, or else with the latest one of any cluster.
pub(super) async fn refuse(
    client: &Client,
    point: &BackupPoint,
    earlier: &Earlier,
    destination: &Location,
) -> Result<(), Failure> {
    let is_own = |saved: &&Manifest| saved.point.origin() == point.origin();
    let has_own = earlier.manifests().iter().any(|saved| is_own(&saved));
    for saved in earlier.manifests().iter().filter(|saved| !has_own || is_own(saved)) {
        let mut search = Search::new(earlier.repository(), saved, point);
        let missing = search.until_caught_up(client, point.clone()).await?;
        if missing != Missing::default() {
            return Err(search.refusal(missing, point, destination));
        }
        // After a damaged backup, the one before it is the best.
        if !search.has_met_damage {
            break;
        }
    }
    Ok(())
}

/// How many writes of a backup a node lacks.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
struct Missing {
    facts: usize,
    events: u64,
    tokens: usize,
}

/// The search for the writes of one backup at one node.
struct Search<'a> {
    repository: &'a Repository,
    saved: &'a Manifest,
    /// Whether the backup is of the node's own cluster.
    is_own: bool,
    /// The objects of `saved` with facts that were not found yet.
    unsettled: BTreeSet<&'a String>,
    received: Received,
    /// How far the node's facts were read.
    cursor: u64,
    has_met_damage: bool,
}

impl<'a> Search<'a> {
    fn new(repository: &'a Repository, saved: &'a Manifest, point: &BackupPoint) -> Self {
        let has_same_facts = saved.point.facts_digest == point.facts_digest;
        Self {
            repository,
            saved,
            is_own: saved.point.origin() == point.origin(),
            unsettled: saved.facts.iter().filter(|_| !has_same_facts).collect(),
            received: Received::default(),
            cursor: 0,
            has_met_damage: false,
        }
    }

    async fn until_caught_up(&mut self, client: &Client, mut point: BackupPoint) -> Result<Missing, Failure> {
        // Every node gets a second look, because a fact that changes while it is read moves beyond the point.
        let may_catch_up = self.is_own && point.cluster_id.is_some();
        let mut pauses = PAUSES_MS.into_iter().take(if may_catch_up { PAUSES_MS.len() } else { 1 });
        loop {
            let missing = Missing {
                facts: self.missing_facts(client, &point).await?,
                events: self.missing_events(client, &point).await?,
                tokens: self.missing_tokens(client, &point).await?,
            };
            match pauses.next() {
                Some(pause) if missing != Missing::default() => sleep(Duration::from_millis(pause)).await,
                _ => return Ok(missing),
            }
            point = client.backup_point().await.map_err(Failure::request("read the node for a backup"))?;
        }
    }

    async fn missing_facts(&mut self, client: &Client, point: &BackupPoint) -> Result<usize, Failure> {
        self.read_node(client, point).await?;
        let mut missing = BTreeSet::new();
        for name in std::mem::take(&mut self.unsettled) {
            let object = self.repository.object(&digest(name)?).await;
            let Some(object) = self.unless_lost(object)? else { continue };
            for mut stored in facts_of(&object)? {
                if self.may_have_moved(stored.fact.last.time) {
                    stored.fact.last.time = UnixNanos::default();
                }
                if !self.received.has(&stored) {
                    missing.insert(key_of(&stored));
                    self.unsettled.insert(name);
                }
            }
        }
        Ok(missing.len())
    }

    /// Usually the backup is of the same node, so most pages are objects of it, which need not be downloaded.
    async fn read_node(&mut self, client: &Client, point: &BackupPoint) -> Result<(), Failure> {
        let end = point.sequence().context("the node has sent no position")?;
        while self.cursor < end && !self.unsettled.is_empty() {
            let page =
                client.backup_facts(point, self.cursor).await.map_err(Failure::request("read the transitions"))?;
            let is_saved = self.unsettled.remove(&Digest::of(&page.records).to_string());
            for stored in facts_of(&page.records)? {
                // This saves memory. A fact that has changed stays, because another object may have its earlier version.
                if !is_saved || may_have_changed(&stored) {
                    self.received.add(&stored);
                }
            }
            self.cursor = page.cursor;
        }
        Ok(())
    }

    /// A restore moves the times that were ahead of the backup's clock back, so those cannot be compared.
    fn may_have_moved(&self, time: UnixNanos) -> bool {
        !self.is_own && UnixNanos::from_rfc3339(&self.saved.point.time).is_some_and(|saved_at| time > saved_at)
    }

    /// The least number. A tenant's events form a log, so a node with the backup's last event has the earlier ones too.
    async fn missing_events(&mut self, client: &Client, point: &BackupPoint) -> Result<u64, Failure> {
        let mut missing = 0;
        for (saved, objects) in self.saved.point.tenants.iter().zip(&self.saved.tenants) {
            let Some(running) = point.tenants.iter().find(|running| running.name == saved.name) else {
                missing += saved.events;
                continue;
            };
            if running.events < saved.events {
                missing += saved.events - running.events;
            } else if running.events_digest != saved.events_digest
                && let Some(last) = self.saved_events(objects.events.last()).await?.last()
            {
                missing += u64::from(!self.has_event(client, point, running, last).await?);
            }
        }
        Ok(missing)
    }

    async fn saved_events(&mut self, object: Option<&String>) -> anyhow::Result<Vec<RecordedEvent>> {
        let Some(name) = object else { return Ok(Vec::new()) };
        let object = self.repository.object(&digest(name)?).await;
        self.unless_lost(object)?.map_or(Ok(Vec::new()), |object| events_of(&object))
    }

    async fn has_event(
        &self,
        client: &Client,
        point: &BackupPoint,
        tenant: &BackupTenant,
        saved: &RecordedEvent,
    ) -> Result<bool, Failure> {
        let after = saved.sequence.number().saturating_sub(1);
        let page = client.backup_events(point, tenant, after).await.map_err(Failure::request("read the events"))?;
        let Some(mut running) = events_of(&page.records)?.into_iter().next() else { return Ok(false) };
        if self.may_have_moved(saved.origin.created_at) {
            running.origin.created_at = saved.origin.created_at;
        }
        Ok(running.origin == saved.origin)
    }

    async fn missing_tokens(&mut self, client: &Client, point: &BackupPoint) -> Result<usize, Failure> {
        let saved = tokens::of_backup(self.repository, &self.saved.tokens).await;
        let saved = self.unless_lost(saved)?.unwrap_or_default();
        let running = if saved.is_empty() { TokenSet::default() } else { tokens::of_node(client, point).await? };
        Ok(saved.after(None).filter(|entry| running.lacks(entry)).count())
    }

    fn unless_lost<Read>(&mut self, read: anyhow::Result<Read>) -> anyhow::Result<Option<Read>> {
        match read {
            Err(error) if error.is::<Lost>() => {
                self.has_met_damage = true;
                Ok(None)
            }
            read => read.map(Some),
        }
    }

    fn refusal(
        &self,
        Missing { facts, events, tokens }: Missing,
        point: &BackupPoint,
        destination: &Location,
    ) -> Failure {
        let (whose, advice) = if self.is_own {
            ("a backup of this cluster", "Back up a node that has caught up")
        } else {
            ("the backup of another cluster", "If the node has lost its data, restore that backup")
        };
        let detail = format!(
            "{destination} has {whose} from {:.19}Z with writes that the node {} lacks (transitions: {facts}, events: {events}, \
             tokens: {tokens}). {advice}. To save this node as it is, give another destination, or add --accept-missing-writes",
            self.saved.point.time, point.node_id
        );
        Failure::Refused { detail }
    }
}

/// A summary of a node's facts.
#[derive(Default)]
struct Received {
    /// The time of each fact's last stamp, which only grows.
    changed_at: BTreeMap<FactKey, UnixNanos>,
    /// The time of each artifact's latest deletion that is not undone, by the key of its tombstone.
    deleted_at: BTreeMap<FactKey, UnixNanos>,
    /// Of the few transitions that have any.
    amendments: BTreeMap<FactKey, Amendments>,
}

impl Received {
    fn add(&mut self, stored: &StoredFact) {
        let (key, fact) = (key_of(stored), &stored.fact);
        self.changed_at.insert(key, fact.last.time);
        if fact.transition().is_none() {
            let latest = self.deleted_at.entry(FactKey::of_tombstone(&stored.tenant, fact.artifact())).or_default();
            *latest = fact.deleted_at().map_or(*latest, |deletion| deletion.time.max(*latest));
        } else if !fact.amendments.is_empty() {
            self.amendments.insert(key, fact.amendments.clone());
        }
    }

    /// Whether the node has this version of a fact or a later one, or may have purged it.
    fn has(&self, saved: &StoredFact) -> bool {
        let (key, fact) = (key_of(saved), &saved.fact);
        let is_as_late = |time: Option<&UnixNanos>| time.is_some_and(|time| *time >= fact.last.time);
        // A later change of a transition does not stand for an erasure or an undo.
        let has_amendments = fact.transition().is_none() || fact.amendments.is_empty() || {
            let marked_at = |of: &Amendments| of.undo_mark().map(|mark| mark.signature.stamp.time.min(fact.last.time));
            self.amendments.get(&key).is_some_and(|own| {
                let has_erasure = |field| own.erased().any(|(erased, _)| erased == field);
                marked_at(own) >= marked_at(&fact.amendments)
                    && fact.amendments.erased().all(|(field, _)| has_erasure(field))
            })
        };
        let deletion = || self.deleted_at.get(&FactKey::of_tombstone(&saved.tenant, fact.artifact()));
        let can_be_purged = fact.transition().is_some() && fact.amendments.is_empty();
        // The key of a deletion changes if a restore moves its stamp.
        let may_have_another_key = fact.transition().is_none() && fact.last.time == UnixNanos::default();
        (is_as_late(self.changed_at.get(&key)) && has_amendments)
            || ((can_be_purged || may_have_another_key) && is_as_late(deletion()))
    }
}

/// Unlike [`FactKey::of`], it stays the same when the scope of the id changes.
fn key_of(StoredFact { tenant, fact }: &StoredFact) -> FactKey {
    match fact.transition() {
        Some(transition) => FactKey::of_id(tenant, &transition.artifact, &transition.id, IdScope::Artifact),
        None => FactKey::of(tenant, fact),
    }
}

/// A tombstone may have replaced another one.
fn may_have_changed(StoredFact { fact, .. }: &StoredFact) -> bool {
    fact.has_several_stamps() || fact.id_scope == IdScope::Artifact || matches!(fact.body, Body::Tombstone(_))
}

#[cfg(test)]
mod tests {
    use plimsoll_domain::id::NodeId;
    use plimsoll_domain::id::{ArtifactId, Author, TenantId};
    use plimsoll_domain::projection::{Fact, Field, Metadata, Repair, Signature, Transition};
    use plimsoll_domain::timestamp::Timestamp;

    use super::*;

    fn stamp(time: u64) -> Timestamp {
        Timestamp { time: UnixNanos::new(time), node: NodeId::new(1) }
    }

    fn signature(time: u64) -> Signature {
        Signature { stamp: stamp(time), author: Author::parse("ann").unwrap() }
    }

    fn posted(time: u64) -> Fact {
        let transition = Transition::parse("spec", "t-1", Some("draft"), Vec::new(), Metadata::default()).unwrap();
        Fact::new(Body::Transition(transition), stamp(time))
    }

    fn deleted(time: u64) -> Fact {
        Fact::new(Body::Tombstone(ArtifactId::parse("spec").unwrap()), stamp(time))
    }

    fn erased(fact: &Fact, time: u64) -> Fact {
        fact.with_amendments(&Amendments::new(None, [(Field::Title, signature(time))].into()))
    }

    fn has(node: &Fact, saved: &Fact) -> bool {
        let stored = |fact: &Fact| StoredFact { tenant: TenantId::parse("acme").unwrap(), fact: fact.clone() };
        let mut received = Received::default();
        received.add(&stored(node));
        received.has(&stored(saved))
    }

    #[test]
    fn a_purged_transition_is_not_missing_but_one_after_the_deletion_is() {
        assert!(has(&deleted(2), &posted(1)));
        assert!(!has(&deleted(2), &posted(3)));
        assert!(!has(&deleted(3), &erased(&posted(1), 2)), "an amended transition leaves a remainder");
        assert!(has(&erased(&posted(1), 2).reduced(), &erased(&posted(1), 2)));
    }

    #[test]
    fn a_later_deletion_does_not_stand_for_an_earlier_one() {
        let deletion = |time| Fact::new(Body::Deletion(ArtifactId::parse("spec").unwrap()), stamp(time));
        assert!(has(&deletion(2), &deletion(2)) && has(&deletion(2), &posted(1)));
        assert!(!has(&deletion(2), &deletion(1)) && !has(&deletion(2), &deleted(1)));
    }

    #[test]
    fn a_later_version_has_the_earlier_one() {
        let undone = Repair::Undo.apply(&posted(1), signature(2));
        for (earlier, later) in [(posted(1), erased(&posted(1), 2)), (posted(1), undone), (deleted(1), deleted(2))] {
            assert!(has(&later, &earlier), "{later:?}");
            assert!(!has(&earlier, &later), "{later:?}");
        }
        assert!(has(&Fact { id_scope: IdScope::Artifact, ..posted(1) }, &posted(1)));
    }

    #[test]
    fn a_later_change_does_not_stand_for_an_erasure_or_an_undo() {
        assert!(!has(&erased(&posted(1), 3), &Repair::Undo.apply(&posted(1), signature(2))));
        assert!(!has(&Repair::Undo.apply(&posted(1), signature(3)), &erased(&posted(1), 2)));
    }
}
