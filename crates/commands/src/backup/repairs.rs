//! The erasures and undo marks that a running node has, and that a backup lacks.

use std::collections::BTreeMap;

use anyhow::Context as _;
use plimsoll_client::Client;
use plimsoll_client::wire::backup::{decode_records, may_have_amendments};
use plimsoll_client::wire::http::v1::BackupPoint;
use plimsoll_client::wire::record::v1::{StoredFact, decode_fact};
use plimsoll_domain::id::{ArtifactId, TenantId, TransitionId};
use plimsoll_domain::projection::{Body, Fact};
use plimsoll_domain::timestamp::Timestamp;
use serde::Serialize;

use super::restoring::Backup;
use crate::failure::Failure;

/// How many erasures the text names. The JSON has all.
const NAMED_MAX: usize = 20;

/// Identifies a write in any replica. Its key would not do, because that changes with the scope of its id.
/// A transition has an id, and a deletion its stamp. The tombstone of an earlier release has neither.
pub(super) type WriteName = (TenantId, ArtifactId, Option<TransitionId>, Option<Timestamp>);

/// A write as an operator needs it for `plimsoll artifacts erase`, `undo` and `redo`.
#[derive(Debug, Serialize)]
pub(super) struct NamedWrite {
    tenant: String,
    artifact_id: String,
    /// `None` for a deletion.
    transition_id: Option<String>,
}

#[derive(Debug, Serialize)]
pub(super) struct LostErasure {
    #[serde(flatten)]
    write: NamedWrite,
    field: String,
}

/// It covers only writes that the backup has: a restore brings back no others.
#[derive(Debug, Default)]
pub(super) struct LostRepairs {
    /// The backup still has these values.
    pub(super) erasures: Vec<LostErasure>,
    /// These writes would count again.
    pub(super) undone: Vec<NamedWrite>,
    /// These writes would be undone again.
    pub(super) redone: Vec<NamedWrite>,
}

impl LostRepairs {
    /// `running` has the [amended facts](amended_facts_of_node) of a node.
    pub(super) async fn between(backup: &Backup, running: Vec<StoredFact>) -> anyhow::Result<Self> {
        let mut lost = Self::default();
        if running.is_empty() {
            return Ok(lost);
        }
        // A fact that has changed while it was read comes twice. The later version has all of the earlier one.
        let running: BTreeMap<_, _> = running.into_iter().map(|stored| (name_of(&stored), stored.fact)).collect();
        let mut saved = BTreeMap::new();
        let keep_if_amended = |stored: StoredFact| {
            let name = name_of(&stored);
            if running.contains_key(&name) {
                saved.insert(name, stored.fact);
            }
        };
        backup.for_each_fact(keep_if_amended).await?;
        for (name, fact) in &saved {
            lost.add(name, fact, &running[name]);
        }
        Ok(lost)
    }

    fn add(&mut self, (tenant, artifact, transition, _): &WriteName, saved: &Fact, running: &Fact) {
        let write = || NamedWrite {
            tenant: tenant.to_string(),
            artifact_id: artifact.to_string(),
            transition_id: transition.as_ref().map(ToString::to_string),
        };
        for (field, _) in running.amendments.erased() {
            if saved.transition().is_some_and(|transition| transition.metadata.names(field)) {
                self.erasures.push(LostErasure { write: write(), field: field.to_string() });
            }
        }
        let joined = saved.join(running).fact;
        let is_later_deletion = transition.is_none() && joined.first != saved.first;
        match (saved.is_undone(), joined.is_undone()) {
            _ if is_later_deletion => {}
            (false, true) => self.undone.push(write()),
            (true, false) => self.redone.push(write()),
            _ => {}
        }
    }

    pub(super) fn describe(&self) -> Vec<String> {
        let mut parts = Vec::new();
        if !self.erasures.is_empty() {
            let mut names: Vec<String> = self.erasures.iter().take(NAMED_MAX).map(LostErasure::describe).collect();
            if self.erasures.len() > NAMED_MAX {
                names.push(format!("and {} more, which --output json lists", self.erasures.len() - NAMED_MAX));
            }
            parts.push(format!("newer erasures: {}", names.join(", ")));
        }
        if !self.undone.is_empty() {
            parts.push(format!("undone writes that would count again: {}", self.undone.len()));
        }
        if !self.redone.is_empty() {
            parts.push(format!("redone writes that would be undone again: {}", self.redone.len()));
        }
        parts
    }
}

impl LostErasure {
    fn describe(&self) -> String {
        let NamedWrite { tenant, artifact_id, transition_id } = &self.write;
        format!("{} of {artifact_id} ({}) of {tenant}", self.field, transition_id.as_deref().unwrap_or_default())
    }
}

pub(super) fn name_of(StoredFact { tenant, fact }: &StoredFact) -> WriteName {
    let id = fact.transition().map(|transition| transition.id.clone());
    (tenant.clone(), fact.artifact().clone(), id, matches!(fact.body, Body::Deletion(_)).then_some(fact.first))
}

/// Reads all facts of a node up to a point, and returns those with amendments.
pub(super) async fn amended_facts_of_node(client: &Client, point: &BackupPoint) -> Result<Vec<StoredFact>, Failure> {
    let end = point.sequence().context("the node has sent no position")?;
    let mut amended = Vec::new();
    let mut cursor = 0;
    while cursor < end {
        let page = client.backup_facts(point, cursor).await.map_err(Failure::request("read the transitions"))?;
        amended.extend(amended_facts(&page.records)?);
        cursor = page.cursor;
    }
    Ok(amended)
}

/// Whether a fact in a node's page has an erasure.
pub(super) fn has_erasure(page: &[u8]) -> anyhow::Result<bool> {
    Ok(amended_facts(page)?.iter().any(|stored| stored.fact.amendments.has_erasures()))
}

/// The facts with amendments in an object, or in a page of a node.
pub(super) fn amended_facts(page: &[u8]) -> anyhow::Result<Vec<StoredFact>> {
    let mut amended = Vec::new();
    for record in decode_records(page).context("a page of transitions is damaged")? {
        if may_have_amendments(record) {
            amended.push(decode_fact(record).context("cannot read a transition")?);
        }
    }
    amended.retain(|stored| !stored.fact.amendments.is_empty());
    Ok(amended)
}
