//! Faults that name the leader of the ledger, which is only known during the run.
//!
//! A scenario has at most 100 hosts. Each higher number is a placeholder for the node that leads when the first fault with that number
//! begins. Later faults with the same number, such as the repair, go to the same node.

use std::collections::BTreeMap;

use super::{Fault, HostNumber};

pub(crate) const FIRST_LEADER: HostNumber = 101;

impl Fault {
    /// The placeholders among its hosts.
    pub(crate) fn leaders(&self) -> Vec<HostNumber> {
        self.clone().hosts_mut().into_iter().map(|host| *host).filter(|host| *host >= FIRST_LEADER).collect()
    }

    /// The fault with nodes in place of placeholders. `None` if one is unknown, or if that leaves a link from a node to itself.
    pub(crate) fn resolved(&self, leaders: &BTreeMap<HostNumber, HostNumber>) -> Option<Self> {
        let mut fault = self.clone();
        let mut hosts = fault.hosts_mut();
        for host in hosts.iter_mut().filter(|host| ***host >= FIRST_LEADER) {
            **host = *leaders.get(&**host)?;
        }
        let is_loop = matches!(&hosts[..], [one, other] if one == other);
        (!is_loop).then_some(fault)
    }

    fn hosts_mut(&mut self) -> Vec<&mut HostNumber> {
        match self {
            Self::Cut(one, other)
            | Self::CutOneWay(one, other)
            | Self::Hold(one, other)
            | Self::Mend(one, other)
            | Self::Link { one, other, .. } => vec![one, other],
            Self::Late { from, to, .. } => vec![from, to],
            Self::Forget { host, member } | Self::Remove { host, member } => vec![host, member],
            Self::Crash { host, .. }
            | Self::Stop(host)
            | Self::Restart(host)
            | Self::Wipe(host)
            | Self::Backup(host)
            | Self::Restore(host)
            | Self::RollBack(host)
            | Self::DiskFull(host)
            | Self::DiskRoom(host)
            | Self::DiskLow { host, .. }
            | Self::SyncFails(host)
            | Self::FlipBit(host)
            | Self::Disk { host, .. }
            | Self::Clock { host, .. }
            | Self::Drift { host, .. }
            | Self::Freeze(host)
            | Self::Stall(host)
            | Self::Resume(host)
            | Self::Leave(host)
            | Self::Version { host, .. }
            | Self::OnlyProjections { host, .. } => vec![host],
        }
    }
}
