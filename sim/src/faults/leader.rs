//! Faults that name the leader of the ledger, which is only known during the run.

use std::collections::BTreeMap;
use std::fmt;

use super::{Fault, HostNumber};

/// The host of a fault, as a scenario or a plan names it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Target {
    /// The host with this number.
    Host(HostNumber),
    /// The node that leads when the first fault with this placeholder begins. Later faults with it, such as the repair, go to the same node.
    Leader(usize),
}

impl From<HostNumber> for Target {
    fn from(host: HostNumber) -> Self {
        Self::Host(host)
    }
}

impl fmt::Display for Target {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Host(host) => write!(formatter, "n{host}"),
            Self::Leader(_) => formatter.write_str("leader"),
        }
    }
}

impl Fault<Target> {
    /// The placeholders of the leaders that it names.
    pub(crate) fn leaders(&self) -> Vec<usize> {
        let mut placeholders = Vec::new();
        self.map(|target| {
            if let Target::Leader(placeholder) = target {
                placeholders.push(placeholder);
            }
        });
        placeholders
    }

    /// The fault with nodes in place of placeholders. `None` if one is unknown, or if that leaves a link from a node to itself.
    pub(crate) fn resolved(&self, leaders: &BTreeMap<usize, HostNumber>) -> Option<Fault> {
        if !self.leaders().iter().all(|placeholder| leaders.contains_key(placeholder)) {
            return None;
        }
        let mut hosts = Vec::new();
        let fault = self.map(|target| {
            let host = match target {
                Target::Host(host) => host,
                Target::Leader(placeholder) => leaders[&placeholder],
            };
            hosts.push(host);
            host
        });
        let is_loop = matches!(hosts[..], [one, other] if one == other);
        (!is_loop).then_some(fault)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fault_goes_to_its_leader_unless_that_is_unknown_or_the_other_end_of_its_link() {
        let fault = Fault::Sever(Target::Leader(0), Target::Host(2));
        assert_eq!(fault.to_string(), "sever leader n2");
        assert_eq!(fault.resolved(&[(0, 3)].into()), Some(Fault::Sever(3, 2)));
        assert_eq!(fault.resolved(&[(0, 2)].into()), None);
        assert_eq!(fault.resolved(&[(1, 3)].into()), None);
    }
}
