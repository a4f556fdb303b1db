//! Computes the impact of a run from the requests of its users, the arrivals at its nodes, and the times of its repairs.

use std::time::Duration;

use super::{INFINITE, Impact, RegionImpact, VOTERS, Wait, forming_time};
use crate::faults::spans::{Span, first_outage};
use crate::history::users::{LEDGER_WRITE_INTERVAL, RegionRequests, UserPost, UserRequests};
use crate::history::{Outcome, Store, Try};
use crate::host::Host;
use crate::invariants::Run;

/// The inputs of the measurement.
pub(crate) struct Evidence<'a> {
    pub(crate) requests: &'a UserRequests,
    pub(crate) hosts: &'a [Host],
    pub(crate) run: &'a Run,
    pub(crate) faults: &'a [Span],
    pub(crate) lasting: Duration,
    /// For how long after the last request the nodes were seen to differ, or not to be ready. `None` if that did not end.
    pub(crate) unequal_for: Option<Duration>,
    /// Whether no ledger was ever formed.
    pub(crate) lacks_ledger: bool,
}

/// An acknowledged post.
struct Write<'a> {
    id: &'a str,
    acknowledged: Duration,
    /// The node that had it first.
    origin: u8,
}

impl Evidence<'_> {
    pub(crate) fn impact(&self, leaders: Vec<String>) -> Impact {
        Impact { regions: self.regions(), leaders, has_early_fault: self.has_fault_while_forming() }
    }

    fn regions(&self) -> Vec<RegionImpact> {
        let posts = self.requests.regions.values().flat_map(|region| &region.posts);
        let writes: Vec<Write<'_>> = posts.filter_map(|post| self.write_of(post)).collect();
        let by_region = self.hosts.chunk_by(|one, other| one.region == other.region);
        let mut regions: Vec<RegionImpact> = by_region.map(|hosts| self.region(hosts, &writes)).collect();

        // Nodes can also differ in data that no user has posted. Then it is unknown which region was behind.
        let unequal_for = self.unequal_for.unwrap_or(INFINITE);
        if regions.iter().all(|region| region.catch_up < unequal_for) {
            regions.iter_mut().for_each(|region| region.catch_up = unequal_for);
        }
        regions
    }

    /// Whether the figures are those of a cluster that was hit while it formed, and not of one that has been running.
    fn has_fault_while_forming(&self) -> bool {
        let Some(first_fault) = first_outage(self.faults) else { return false };
        let is_late = |time: Option<Duration>| time.is_none_or(|time| time > first_fault);
        let first_ready = |host: &Host| host.observed().waits_until_ready().first().map(|wait| wait.end);
        let mut writers = self.requests.regions.values().filter(|region| !is_late(region.ledger_writes_since));
        let nodes = self.hosts.len();
        let votes_may_move = !self.lacks_ledger && nodes > VOTERS && first_fault < forming_time(nodes);
        votes_may_move
            || self.hosts.iter().any(|host| is_late(first_ready(host)))
            || writers.any(|region| is_late(region.ledger_acks.first().copied()))
    }

    fn write_of<'a>(&self, post: &'a UserPost) -> Option<Write<'a>> {
        let acknowledged = post.acknowledged()?;
        let origin = holders(post, self.hosts).first().map_or(post.nearest, |store| store.0);
        Some(Write { id: &post.id, acknowledged, origin })
    }

    fn region(&self, hosts: &[Host], writes: &[Write<'_>]) -> RegionImpact {
        let name = hosts[0].region.to_string();
        let none = RegionRequests::default();
        let requests = self.requests.regions.get(&name).unwrap_or(&none);
        let lost = requests.posts.iter().filter(|post| post.acknowledged().is_some() && self.is_lost(&post.id));
        let first_fault = first_outage(self.faults);
        RegionImpact {
            name,
            posts: requests.posts.iter().map(|post| post.time.clone()).collect(),
            reads: requests.reads.clone(),
            lags: hosts.iter().flat_map(|host| lags(host, writes)).collect(),
            ledger_outages: requests
                .ledger_writes_since
                .filter(|_| !self.lacks_ledger || !requests.ledger_acks.is_empty())
                .map(|since| ledger_outages(&(since..self.lasting), first_fault, &requests.ledger_acks)),
            lost: lost.map(|post| (post.id.clone(), post.time.end)).collect(),
            catch_up: hosts.iter().map(|host| self.catch_up(host, writes)).max().unwrap_or_default(),
        }
    }

    fn is_lost(&self, id: &str) -> bool {
        let has_it = |host: &Host| host.observed().arrivals(id).iter().any(|arrival| arrival.store == host.store());
        let is_shown = self.run.seen.posted.get(id).is_some_and(|posted| self.run.is_everywhere(id, posted));
        !is_shown || self.hosts.iter().any(|host| !host.has_left() && !has_it(host))
    }

    /// A lost post never arrives, and has a column of its own.
    fn catch_up(&self, host: &Host, writes: &[Write<'_>]) -> Duration {
        let observed = host.observed();
        let repairs_by_origin: Vec<Repairs> =
            self.hosts.iter().map(|origin| Repairs::between(self.faults, [origin.number, host.number])).collect();
        let repairs_with = |node: u8| &repairs_by_origin[usize::from(node) - 1];
        let mut longest = Duration::ZERO;
        for write in writes {
            for arrival in observed.arrivals(write.id) {
                let wait = write.acknowledged..arrival.at;
                longest = longest.max(repairs_with(write.origin).rest_of(&wait, self.lasting));
            }
        }
        let own_repairs = Repairs::of(self.faults.iter().filter(|fault| fault.hosts.contains(&host.number)));
        for wait in observed.waits_until_ready() {
            longest = longest.max(own_repairs.rest_of(wait, self.lasting));
        }
        longest
    }
}

fn lags(host: &Host, writes: &[Write<'_>]) -> Vec<Wait> {
    let observed = host.observed();
    let lag = |write: &Write<'_>| match observed.arrivals(write.id).first() {
        Some(arrival) => Some(write.acknowledged..arrival.at.max(write.acknowledged)),
        None if host.has_left() => None,
        None => Some(write.acknowledged..INFINITE),
    };
    writes.iter().filter(|write| write.origin != host.number).filter_map(lag).collect()
}

/// The sorted times at which some faults were repaired.
#[derive(Default)]
struct Repairs {
    of_outages: Vec<Duration>,
    of_other_faults: Vec<Duration>,
}

impl Repairs {
    fn of<'a>(faults: impl Iterator<Item = &'a Span>) -> Self {
        let mut repairs = Self::default();
        for fault in faults {
            if fault.is_outage() {
                repairs.of_outages.push(fault.until);
            } else if fault.is_lasting() {
                repairs.of_other_faults.push(fault.until);
            }
        }
        repairs.of_outages.sort_unstable();
        repairs.of_other_faults.sort_unstable();
        repairs
    }

    /// Those of two nodes, and of the link between them.
    fn between(faults: &[Span], nodes: [u8; 2]) -> Self {
        Self::of(faults.iter().filter(|fault| fault.hosts.iter().all(|host| nodes.contains(host))))
    }

    /// The part of a wait after the last outage that ended in it. Without one, it is the part after the last other repair, or else after
    /// the end of the workload.
    fn rest_of(&self, wait: &Wait, lasting: Duration) -> Duration {
        let last_in_wait = |times: &[Duration]| {
            let until_end = &times[..times.partition_point(|time| *time <= wait.end)];
            until_end.last().copied().filter(|time| *time >= wait.start)
        };
        let repair = last_in_wait(&self.of_outages).or_else(|| last_in_wait(&self.of_other_faults));
        wait.end.saturating_sub(repair.unwrap_or(lasting.max(wait.start)))
    }
}

/// The gaps between acknowledged writes in which at least one more was due. Each begins when the first missing write was due.
///
/// A new cluster takes a moment to form its ledger. That is no outage, unless a fault comes first.
fn ledger_outages(writing: &Wait, first_fault: Option<Duration>, acks: &[Duration]) -> Vec<Wait> {
    let Some(first_ack) = acks.first() else { return vec![Wait { start: writing.start, end: INFINITE }] };
    let mut due = first_fault.unwrap_or(INFINITE).min(*first_ack).max(writing.start);
    let mut outages = Vec::new();
    for ack in acks {
        if *ack > due + LEDGER_WRITE_INTERVAL / 2 {
            outages.push(due..*ack);
        }
        due = *ack + LEDGER_WRITE_INTERVAL;
    }
    if due < writing.end {
        outages.push(due..INFINITE);
    }
    outages
}

/// The stores that had a post when it was acknowledged, in the order of its arrival.
fn holders(post: &UserPost, hosts: &[Host]) -> Vec<Store> {
    let mut holders = Vec::new();
    for host in hosts {
        for arrival in host.observed().arrivals(&post.id).iter().filter(|arrival| arrival.at <= post.time.end) {
            holders.push((arrival.at, (host.number, arrival.store)));
        }
    }
    holders.sort_unstable();
    holders.into_iter().map(|(_, store)| store).collect()
}

/// Adds the acknowledgements of the users' posts to the history, so that the invariants cover them.
///
/// The client does not say which node has answered. So if a candidate has lost its disk since, the acknowledgement counts as its.
pub(crate) fn add_acknowledgements(run: &mut Run, requests: &UserRequests, hosts: &[Host], disks: u8) {
    for post in requests.regions.values().flat_map(|region| &region.posts) {
        let Some(told) = post.acknowledged() else { continue };
        let asked = post.time.start;
        let holders = holders(post, hosts);
        // A node is not observed while it stops, so without a holder all are candidates.
        let is_candidate = |store: &Store| holders.is_empty() || holders.contains(store);
        let lost = run.losses.iter().filter(|loss| loss.at >= asked).map(|loss| loss.store).find(is_candidate);
        let store = lost.or_else(|| holders.first().copied()).unwrap_or((post.nearest, 0));
        if let Some(posted) = run.seen.posted.get_mut(&post.id) {
            posted.tries.push(Try { store, asked, told, disks, outcome: Outcome::Stands, stamp: None });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::faults::{Event, Fault, spans};

    const fn second(number: u64) -> Duration {
        Duration::from_secs(number)
    }

    #[test]
    fn catching_up_is_timed_from_the_last_repair_that_concerns_the_two_nodes() {
        let wrong_clock = Fault::Clock { host: 1, ahead_ms: 1 };
        let events = [
            (1, wrong_clock),
            (5, Fault::Cut(1, 2)),
            (6, Fault::Cut(2, 3)),
            (20, Fault::Mend(1, 2)),
            (22, Fault::Mend(2, 3)),
        ];
        let events = events.map(|(at, fault)| Event { at: second(at), fault });
        let repairs = Repairs::between(&spans::of(&events, second(21), second(40)), [1, 2]);
        let catch_up = |from, until| repairs.rest_of(&(second(from)..second(until)), second(21)).as_secs();
        assert_eq!(catch_up(7, 23), 3, "neither another repair nor the end of the workload restarts the clock");
        assert_eq!(catch_up(7, 15), 0, "the post took a detour");
        assert_eq!(catch_up(22, 24), 2, "the post was acknowledged after the end of the workload");
    }

    #[test]
    fn an_outage_of_the_ledger_lasts_from_the_first_missing_write_to_the_next_acknowledgement() {
        let outages = |first_fault: u64, acks: &[u64]| {
            let acks: Vec<Duration> = acks.iter().copied().map(second).collect();
            let outages = ledger_outages(&(second(0)..second(10)), Some(second(first_fault)), &acks);
            Vec::from_iter(outages.iter().map(|outage| (outage.start.as_secs(), outage.end.as_secs())))
        };
        assert_eq!(outages(4, &[3, 4, 9, 10]), [(5, 9)]);
        assert_eq!(outages(6, &[6, 8, 9, 10]), [(7, 8)], "a single write failed");
        assert_eq!(outages(1, &[9, 10]), [(1, 9)], "a fault delayed the forming");
        assert_eq!(outages(4, &[3, 4]), [(5, u64::MAX)]);
        assert_eq!(outages(4, &[]), [(0, u64::MAX)]);
    }
}
