//! Computes the impact of a run from the requests of its users, the arrivals at its nodes, and the times of its repairs.

use std::time::Duration;

use super::{INFINITE, Impact, RegionImpact, Wait};
use crate::faults::spans::Span;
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
        let Some(first_fault) = self.faults.iter().find(|fault| fault.is_lasting()) else { return false };
        let is_late = |time: Option<Duration>| time.is_none_or(|time| time > first_fault.from);
        let first_ready = |host: &Host| host.observed().waits_until_ready().first().map(|wait| wait.end);
        let mut writers = self.requests.regions.values().filter(|region| !is_late(region.ledger_writes_since));
        self.hosts.iter().any(|host| is_late(first_ready(host)))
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
        let first_fault = self.faults.first().map(|fault| fault.from);
        RegionImpact {
            name,
            posts: requests.posts.iter().map(|post| post.time.clone()).collect(),
            reads: requests.reads.clone(),
            lags: hosts.iter().flat_map(|host| lags(host, writes)).collect(),
            ledger_outages: requests
                .ledger_writes_since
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
        let repairs_by_origin: Vec<Vec<Duration>> =
            self.hosts.iter().map(|origin| repairs(self.faults, [origin.number, host.number])).collect();
        let repairs_with = |node: u8| &repairs_by_origin[usize::from(node) - 1];
        let mut longest = Duration::ZERO;
        for write in writes {
            for arrival in observed.arrivals(write.id) {
                let wait = write.acknowledged..arrival.at;
                longest = longest.max(after_repair(&wait, repairs_with(write.origin), self.lasting));
            }
        }
        // A node may need any of the others to get ready.
        let mut all_repairs = repairs_by_origin.concat();
        all_repairs.sort_unstable();
        for wait in observed.waits_until_ready() {
            longest = longest.max(after_repair(wait, &all_repairs, self.lasting));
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

/// When the faults of two nodes, and of the link between them, were repaired. The times are sorted.
fn repairs(faults: &[Span], nodes: [u8; 2]) -> Vec<Duration> {
    let is_relevant = |fault: &&Span| fault.is_lasting() && fault.hosts.iter().all(|host| nodes.contains(host));
    let mut times: Vec<Duration> = faults.iter().filter(is_relevant).map(|fault| fault.until).collect();
    times.sort_unstable();
    times
}

/// The part of a wait after the last repair in it. Without a repair, it is the part after the end of the workload.
fn after_repair(wait: &Wait, repairs: &[Duration], lasting: Duration) -> Duration {
    let until_end = &repairs[..repairs.partition_point(|repair| *repair <= wait.end)];
    let since = match until_end.last() {
        Some(repair) if *repair >= wait.start => *repair,
        _ => lasting.max(wait.start),
    };
    wait.end.saturating_sub(since)
}

/// The gaps between acknowledged writes in which at least one more was due. Each begins when the first missing write was due.
///
/// A new cluster takes a moment to form its ledger. That is no outage, unless a fault comes first.
fn ledger_outages(writing: &Wait, first_fault: Option<Duration>, acks: &[Duration]) -> Vec<Wait> {
    let Some(first_ack) = acks.first() else { return vec![Wait { start: writing.start, end: INFINITE }] };
    let mut due = first_fault.unwrap_or(INFINITE).min(*first_ack).max(writing.start);
    let mut outages = Vec::new();
    for ack in acks {
        if *ack > due + LEDGER_WRITE_INTERVAL {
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
        let events = [(5, Fault::Cut(1, 2)), (6, Fault::Cut(2, 3)), (20, Fault::Mend(1, 2)), (22, Fault::Mend(2, 3))];
        let events = events.map(|(at, fault)| Event { at: second(at), fault });
        let repairs = repairs(&spans::of(&events, second(21), second(40)), [1, 2]);
        let catch_up = |from, until| after_repair(&(second(from)..second(until)), &repairs, second(21)).as_secs();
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
        assert_eq!(outages(1, &[9, 10]), [(1, 9)], "a fault delayed the forming");
        assert_eq!(outages(4, &[3, 4]), [(5, u64::MAX)]);
        assert_eq!(outages(4, &[]), [(0, u64::MAX)]);
    }
}
