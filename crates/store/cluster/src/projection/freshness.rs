//! Judges how current this node's statuses are, from the age of its data from each member.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use plimsoll_domain::id::Region;
use plimsoll_wire::http::v1::FreshnessState;

use crate::context::Context;

/// A member that is connected may lag by this much, so that a burst of writes raises no alarm even when heartbeats are fast.
const LAG_TOLERATED: Duration = Duration::from_secs(13);

/// How stale a read at this node may be.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Freshness {
    /// The verdict for readers, which do not know how much staleness is normal with this node's heartbeat interval.
    pub state: FreshnessState,
    /// All facts that are older than this are here. `None` if this node has not caught up, or has not heard of some member since it
    /// started. A gone member counts until all its surviving facts are here, and so do this node's own after a restore.
    pub staleness: Option<Duration>,
    /// Other regions from which nothing has come lately.
    pub regions_missing: Vec<Region>,
    /// The age of the newest data from any missing region. `None` if there is none.
    pub no_contact: Option<Duration>,
    /// Regions that are not missing, but have a member from which nothing has come lately. It may be this node's own.
    pub regions_degraded: Vec<Region>,
    /// The staleness beyond which a reader is not current.
    pub staleness_max: Duration,
    /// Whether the node is not ready yet, or is far behind a member whose facts are arriving, as after a partition.
    pub is_catching_up: bool,
}

/// A node that knows nothing about the other members.
impl Default for Freshness {
    fn default() -> Self {
        Self { state: FreshnessState::Stale, staleness: None, ..Self::ALONE }
    }
}

impl Freshness {
    /// A node that runs alone is never behind.
    pub const ALONE: Self = Self {
        state: FreshnessState::Current,
        staleness: Some(Duration::ZERO),
        regions_missing: Vec::new(),
        no_contact: None,
        regions_degraded: Vec::new(),
        staleness_max: LAG_TOLERATED,
        is_catching_up: false,
    };

    /// Whether the two differ only in their ages.
    pub fn has_same_verdict(&self, other: &Self) -> bool {
        self.state == other.state
            && self.regions_missing == other.regions_missing
            && self.regions_degraded == other.regions_degraded
            && self.is_catching_up == other.is_catching_up
    }

    pub(crate) fn now(context: &Context) -> Self {
        let mut is_catching_up = !context.lifecycle.is_ready();
        if context.lifecycle.awaits_contact() {
            return Self { is_catching_up, ..Self::default() };
        }
        // Otherwise there may be members that this node has not met, or has removed although they run.
        let knows_all_members = context.lifecycle.is_ready() && context.refusals.outvoters.addresses().is_empty();
        let here = &context.roster.here().region;
        let silence_max = context.options.silence_max();
        let lag_max = silence_max.max(LAG_TOLERATED);
        context.roster.view_with_departures(|peers, departures| {
            let has_caught_up = knows_all_members && !departures.lacks_unlisted_facts();
            let mut staleness = has_caught_up.then_some(Duration::ZERO);
            let mut regions: BTreeMap<&Region, RegionContact> = BTreeMap::new();
            let mut degraded = BTreeSet::new();
            for peer in peers.values() {
                let age = context.age_of(peer);
                if peer.counts_for_staleness() {
                    staleness = staleness.zip(age).map(|(oldest, age)| oldest.max(age));
                }
                let region = &peer.entry.member.region;
                if !peer.entry.gone && age.is_none_or(|age| age > lag_max) {
                    degraded.insert(region);
                    let has_backlog = peer.heartbeat.is_some_and(|latest| latest.sequence > peer.watermark.sequence);
                    let is_sending =
                        peer.link.is_some() && !peer.has_stamps_ahead && peer.heard_at.elapsed() <= silence_max;
                    is_catching_up |= has_backlog && is_sending;
                }
                if !peer.entry.gone && region != here {
                    let age_max = if peer.link.is_some() { lag_max } else { silence_max };
                    regions.entry(region).or_default().add_member(age, age_max);
                }
            }
            Self { is_catching_up, ..Self::judge(staleness, regions, degraded, lag_max) }
        })
    }

    fn judge(
        staleness: Option<Duration>,
        regions: BTreeMap<&Region, RegionContact>,
        mut degraded: BTreeSet<&Region>,
        lag_max: Duration,
    ) -> Self {
        let region_count = regions.len();
        let mut missing = regions;
        missing.retain(|_, contact| !contact.is_recent);
        let is_behind = staleness.is_none_or(|staleness| staleness > lag_max);
        let state = if region_count > 0 && missing.len() == region_count {
            FreshnessState::CutOff
        } else if is_behind || !missing.is_empty() {
            FreshnessState::Stale
        } else {
            FreshnessState::Current
        };
        let no_contact = missing.values().filter_map(|contact| contact.newest).min();
        degraded.retain(|region| !missing.contains_key(region));
        Self {
            state,
            staleness,
            regions_missing: missing.into_keys().cloned().collect(),
            no_contact,
            regions_degraded: degraded.into_iter().cloned().collect(),
            staleness_max: lag_max,
            is_catching_up: false,
        }
    }
}

/// What has arrived from the members of another region.
#[derive(Default)]
struct RegionContact {
    /// The age of the newest data.
    newest: Option<Duration>,
    is_recent: bool,
}

impl RegionContact {
    fn add_member(&mut self, age: Option<Duration>, age_max: Duration) {
        let Some(age) = age else { return };
        self.newest = Some(self.newest.map_or(age, |newest| newest.min(age)));
        self.is_recent |= age <= age_max;
    }
}
