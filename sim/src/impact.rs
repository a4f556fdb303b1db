//! What the faults of a run did to the users of each region.
//!
//! The table, the assertions and the timeline all read an `Impact`. It counts only the requests of simulated users, and none of the
//! probes that check invariants. A request that fails, or a post that never arrives, takes an [`INFINITE`] time.

pub(crate) mod measure;
mod table;

use std::ops::Range;
use std::time::Duration;

use crate::scenario::Measure;
use crate::scenario::quantity::shown;
use crate::verdict::{Posts, Verdict};
use table::Row;
pub use table::{Table, WorstCases};

/// The duration of something that never completes.
pub const INFINITE: Duration = Duration::MAX;

pub(crate) fn shown_or_infinite(duration: Duration) -> String {
    if duration == INFINITE { "infinite".to_owned() } else { shown(duration) }
}

/// The voters of a ledger.
const VOTERS: usize = 3;

/// How long a new cluster may take to form. Nodes join the ledger about a second apart, and the first three vote until the leader has
/// spread the votes over the regions.
pub(crate) const fn forming_time(nodes: usize) -> Duration {
    Duration::from_secs(if nodes <= VOTERS { 10 } else { 15 + nodes as u64 })
}

/// A period of the run. It ends at [`INFINITE`] if its request has failed, or its wait has not ended.
pub(crate) type Wait = Range<Duration>;

fn length(wait: &Wait) -> Duration {
    if wait.end == INFINITE { INFINITE } else { wait.end.saturating_sub(wait.start) }
}

fn failures(requests: &[Wait]) -> u64 {
    requests.iter().filter(|request| request.end == INFINITE).count() as u64
}

/// What the users of each region saw in a run.
#[derive(Debug, Clone, Default)]
pub struct Impact {
    /// The regions that have users, in the order of the scenario.
    pub(crate) regions: Vec<RegionImpact>,
    /// For each fault that names the leader, a sentence that says which node that was.
    pub(crate) leaders: Vec<String>,
    /// Whether a fault began before the new cluster had formed.
    pub(crate) has_early_fault: bool,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct RegionImpact {
    pub(crate) name: String,
    /// For each post of the region's users, from its scheduled time to its acknowledgement.
    pub(crate) posts: Vec<Wait>,
    /// For each read of a cursor, from its scheduled time to its answer.
    pub(crate) reads: Vec<Wait>,
    /// For each node of the region and each post that another node has accepted, from the acknowledgement until the node has it.
    pub(crate) lags: Vec<Wait>,
    /// The periods in which the region could not write to the ledger. `None` if it has not tried.
    pub(crate) ledger_outages: Option<Vec<Wait>>,
    /// The region's acknowledged posts that a node lacks in the end, each with the time of its acknowledgement.
    pub(crate) lost: Vec<(String, Duration)>,
    /// The longest time from a repair until a node of the region was ready, and had the posts that the fault had held up.
    pub(crate) catch_up: Duration,
}

impl RegionImpact {
    pub(crate) fn ledger_outage(&self) -> Option<Duration> {
        let outages = self.ledger_outages.as_ref()?;
        Some(outages.iter().map(length).fold(Duration::ZERO, Duration::saturating_add))
    }

    fn row(&self) -> Row {
        Row {
            region: self.name.clone(),
            posts: self.posts.len() as u64,
            posts_refused: failures(&self.posts),
            reads: self.reads.len() as u64,
            reads_failed: failures(&self.reads),
            staleness: self.lags.iter().map(length).max(),
            ledger_outage: self.ledger_outage(),
            writes_lost: self.lost.len() as u64,
            catch_up: self.catch_up,
            slowest_post: self.posts.iter().map(length).max(),
            slowest_read: self.reads.iter().map(length).max(),
        }
    }
}

impl Impact {
    pub(crate) fn table(&self) -> Table {
        Table {
            rows: self.regions.iter().map(RegionImpact::row).collect(),
            leaders: self.leaders.clone(),
            has_early_fault: self.has_early_fault,
        }
    }

    /// Writes the figures into a verdict, where the assertions read them.
    pub(crate) fn fill(&self, verdict: &mut Verdict) {
        for region in &self.regions {
            let row = region.row();
            let posts = Posts { posted: row.posts, acknowledged: row.posts - row.posts_refused };
            verdict.posts.insert(row.region, posts);
            verdict.reads += row.reads;
            verdict.ledger_outages.extend(row.ledger_outage.map(|outage| (region.name.clone(), outage)));
            verdict.lost.extend(region.lost.iter().map(|(id, _)| id.clone()));
            for (measure, waits) in [
                (Measure::PostLatency, &region.posts),
                (Measure::ReadLatency, &region.reads),
                (Measure::CursorLag, &region.lags),
            ] {
                verdict.samples.insert((measure, region.name.clone()), waits.iter().map(length).collect());
            }
        }
        let slowest = self.regions.iter().map(|region| region.catch_up).max();
        verdict.converged = slowest.filter(|slowest| *slowest != INFINITE);
    }
}
