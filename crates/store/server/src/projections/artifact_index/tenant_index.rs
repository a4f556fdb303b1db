//! The index of one tenant's artifacts. Only the parts for conflicts have no bound, because the list of those must be complete.

use std::collections::{BTreeMap, BTreeSet};

use plimsoll_domain::changelog;
use plimsoll_domain::id::{ArtifactId, Status};
use plimsoll_domain::projection::{Fact, Place};
use plimsoll_domain::repository_name::RepositoryName;
use plimsoll_domain::timestamp::Timestamp;

use super::generations::{Generations, hash};
use super::resolutions::Resolutions;

/// A generation of this many refs takes about 20 MiB, and half of that with short artifact ids.
const PULL_REQUESTS_MAX: usize = 250_000;

/// The most statuses, and latest transitions.
const LIST_MAX: usize = 1_000;

#[derive(Default)]
pub struct TenantIndex {
    /// Artifacts by the name of a pull request.
    pull_requests: Generations<ArtifactId, PULL_REQUESTS_MAX>,
    resolutions: Resolutions,
    /// The statuses that transitions have set, unless those are undone.
    pub(crate) statuses: BTreeSet<Status>,
    /// The artifacts of the latest transitions and retirements, by when those happened.
    pub changed: BTreeMap<Place, ArtifactId>,
    /// The artifacts that may have a ref with two resolutions, each with the latest stamp that has shown a second one.
    pub(crate) disputed: BTreeMap<ArtifactId, Timestamp>,
}

impl TenantIndex {
    pub(super) fn insert(&mut self, fact: &Fact) {
        let artifact = fact.artifact();
        if let Some(deleted_at) = fact.deleted_at() {
            insert_newest(&mut self.changed, Place::from(deleted_at), artifact);
        }
        let Some(transition) = fact.live_transition() else { return };
        let Some(place) = changelog::place_of(fact) else { return };
        let stamp = fact.first;
        insert_newest(&mut self.changed, place, artifact);
        if self.statuses.len() < LIST_MAX {
            self.statuses.extend(transition.status.clone());
        }
        for produced in transition.refs() {
            let key = &produced.key;
            let Some(resolution) = &produced.resolution else { continue };
            let name = (RepositoryName::new(&key.target_repo), resolution.number);
            self.pull_requests.insert(hash(name), artifact.clone());

            let produced_ref = (artifact, &key.target_repo, &key.idempotency_key);
            if self.resolutions.insert(produced_ref, (resolution.number, &resolution.url)) {
                let latest = self.disputed.entry(artifact.clone()).or_insert(stamp);
                *latest = stamp.max(*latest);
            }
        }
    }

    /// The artifacts that may have a ref to a pull request.
    pub fn artifacts_of(&self, repository: &RepositoryName, number: u64) -> BTreeSet<ArtifactId> {
        self.pull_requests.get(hash((repository, number))).cloned().collect()
    }
}

fn insert_newest(newest: &mut BTreeMap<Place, ArtifactId>, place: Place, artifact: &ArtifactId) {
    newest.insert(place, artifact.clone());
    if newest.len() > LIST_MAX {
        newest.pop_first();
    }
}
