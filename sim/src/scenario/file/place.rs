//! Hosts by the names a file gives them: `n1`, a region, `all`, `leader`.

use std::cell::{Cell, RefCell};
use std::time::Duration;

use super::reader::{Item, hint};
use crate::faults::Target;
use crate::scenario::{Region, quantity};

/// The name of all hosts.
pub(super) const ALL: &str = "all";

/// The name of all hosts but those of the other side.
pub(super) const OTHERS: &str = "others";

/// The name of the node that leads the ledger when a fault begins. `leader@5s` is the one that a fault at 5 s has hit.
pub(super) const LEADER: &str = "leader";

/// Where hosts are.
pub(super) struct Places {
    regions: Vec<String>,
    region_of_each: Vec<String>,
    /// When the fault begins that is being read.
    fault_time: Cell<Duration>,
    /// The time of each placeholder of the leader.
    leader_times: RefCell<Vec<Duration>>,
}

impl Places {
    /// `regions` is empty if they could not be parsed: then no errors about hosts are reported.
    pub(super) fn of(regions: &[Region]) -> Self {
        let each = |region: &Region| std::iter::repeat_n(region.name.clone(), usize::from(region.nodes));
        Self {
            regions: regions.iter().map(|region| region.name.clone()).collect(),
            region_of_each: regions.iter().flat_map(each).collect(),
            fault_time: Cell::default(),
            leader_times: RefCell::default(),
        }
    }

    /// The regions' names.
    pub(super) fn region_names(&self) -> Vec<&str> {
        self.regions.iter().map(String::as_str).collect()
    }

    /// The region of a host. That of the leader is not known yet, and is empty.
    pub(super) fn region_of(&self, host: Target) -> &str {
        let Target::Host(host) = host else { return "" };
        self.region_of_each.get(usize::from(host) - 1).map_or("", String::as_str)
    }

    /// All hosts.
    pub(super) fn all(&self) -> Vec<Target> {
        (1..).zip(&self.region_of_each).map(|(host, _)| Target::Host(host)).collect()
    }

    pub(super) fn begin_fault(&self, at: Duration) {
        self.fault_time.set(at);
    }

    /// The placeholder for the leader at a time.
    fn leader(&self, item: &Item<'_>, at: Option<Duration>) -> Option<Target> {
        let mut times = self.leader_times.borrow_mut();
        let now = self.fault_time.get();
        if at == Some(now) && !times.contains(&now) {
            times.push(now);
        }
        let Some(index) = times.iter().position(|time| Some(*time) == at && *time <= now) else {
            item.wrong(format!(
                "`{LEADER}@` must be followed by the `at` of an earlier fault above that names `{LEADER}`"
            ));
            return None;
        };
        Some(Target::Leader(index))
    }

    /// The hosts of one name. A region that is called `leader` keeps its name.
    pub(super) fn named(&self, item: &Item<'_>) -> Option<Vec<Target>> {
        let name = item.text()?;
        if self.regions.is_empty() {
            return None;
        }
        let of_region = |host: &Target| self.region_of(*host) == name;
        let all = self.all();
        let hosts: Vec<Target> = if name == ALL { all } else { all.into_iter().filter(of_region).collect() };
        if !hosts.is_empty() {
            return Some(hosts);
        }
        if name == LEADER {
            return Some(vec![self.leader(item, Some(self.fault_time.get()))?]);
        }
        if let Some((LEADER, time)) = name.split_once('@') {
            return Some(vec![self.leader(item, quantity::duration(time))?]);
        }
        let number: Option<usize> = name.strip_prefix('n').and_then(|number| number.parse().ok());
        match number {
            Some(number) if (1..=self.region_of_each.len()).contains(&number) && name == format!("n{number}") => {
                u8::try_from(number).ok().map(|host| vec![Target::Host(host)])
            }
            Some(_) => {
                item.wrong(format!("there is no host {name}: there are n1 to n{}", self.region_of_each.len()));
                None
            }
            None => {
                let nearest = hint(name, &[self.region_names(), vec![LEADER]].concat());
                item.wrong(format!("`{name}` is neither a host, as n1, nor a region, nor `{ALL}`{nearest}"));
                None
            }
        }
    }

    /// The hosts of one name or several, each once.
    pub(super) fn hosts(&self, item: Item<'_>) -> Option<Vec<Target>> {
        let named: Option<Vec<_>> = item.one_or_more().iter().map(|item| self.named(item)).collect();
        let mut hosts = named?.concat();
        hosts.sort_unstable();
        hosts.dedup();
        Some(hosts)
    }

    /// Each host of one side with each of the other: a list of two names.
    pub(super) fn pairs(&self, item: &Item<'_>) -> Option<Vec<(Target, Target)>> {
        let list = item.list()?;
        let [one, other] = list.as_slice() else {
            item.wrong("must be a list of two: hosts, regions, or for the second `others`");
            return None;
        };
        let ones = self.named(one);
        let others = match (&ones, other.text()?) {
            (ones, OTHERS) => {
                ones.as_ref().map(|ones| self.all().into_iter().filter(|host| !ones.contains(host)).collect())
            }
            _ => self.named(other),
        };
        let (ones, others) = (ones?, others?);
        if others.is_empty() || ones.iter().any(|host| others.contains(host)) {
            item.wrong("the two sides must have no host in common, and each at least one");
            return None;
        }
        Some(ones.iter().flat_map(|one| others.iter().map(|other| (*one, *other))).collect())
    }
}
