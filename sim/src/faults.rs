//! Faults, and their repairs.

mod leader;
pub(crate) mod spans;
mod swarm;

use std::fmt;
use std::time::Duration;

use crate::scenario::Link;

pub use leader::Target;
pub use swarm::{Kind, Swarm, draw};

/// A node's host, by its number, from 1.
pub type HostNumber = u8;

/// Something that goes wrong, or is mended. A plan names its hosts by [`Target`], and a run by their numbers.
#[derive(Debug, Clone, PartialEq)]
pub enum Fault<H = HostNumber> {
    /// Nothing passes between two hosts. TCP retransmits, so their connections survive a short cut. The clients of a region are cut off
    /// from each node that none of the region's nodes can reach.
    Cut(H, H),
    /// Nothing passes between two hosts, and nothing is retransmitted: connections that send are dead, and do not know it.
    Sever(H, H),
    /// Like [`Fault::Sever`], but only from the first to the second.
    CutOneWay(H, H),
    /// What one host sends the other stands still, both ways, and comes once it is mended.
    Hold(H, H),
    /// Everything passes between them again.
    Mend(H, H),
    /// Messages between them travel otherwise; `None` for how the scenario has it.
    Link {
        /// One of them.
        one: H,
        /// The other.
        other: H,
        /// How.
        link: Option<Link>,
    },
    /// A power failure. The given number of unsynced batches survives, or of pages, if the disk has pages.
    Crash {
        /// The host.
        host: H,
        /// Batches, or pages.
        kept: usize,
    },
    /// The node is told to stop, and does so in good order.
    Stop(H),
    /// The node is started again, after a crash or a stop.
    Restart(H),
    /// The power goes, and the disk is replaced by an empty one.
    Wipe(H),
    /// A copy is made of what a power cut would leave on the disk.
    Backup(H),
    /// The power goes, and the disk is as the last backup has it; empty, if there is none.
    Restore(H),
    /// The disk has no room for anything more. The node takes no writes until there is some.
    DiskFull(H),
    /// The disk has room again.
    DiskRoom(H),
    /// Less room is left than a node keeps in reserve; or there is room again.
    DiskLow {
        /// The host.
        host: H,
        /// Whether it is low.
        is_low: bool,
    },
    /// The next sync fails, and what it was to bring onto the disk is lost, though it can be read until the disk is opened anew.
    SyncFails(H),
    /// The disk has changed a bit of a package's file, and says nothing of it.
    FlipBit(H),
    /// Sets the latency of each sync of the disk.
    Disk {
        /// The host.
        host: H,
        /// Milliseconds.
        sync_ms: u64,
    },
    /// The clock is so far ahead of the true time, and goes as fast.
    Clock {
        /// The host.
        host: H,
        /// Milliseconds; negative where it is behind.
        ahead_ms: i64,
    },
    /// Sets the drift of the clock.
    Drift {
        /// The host.
        host: H,
        /// Parts in a million; negative where it loses.
        ppm: i32,
    },
    /// The clock stands still, until it is set.
    Freeze(H),
    /// The host stands still: nothing it sends arrives, nothing arrives at it, and no sync ends. Its own timers go on.
    Stall(H),
    /// The host goes on.
    Resume(H),
    /// An admin lets the node leave. If it could, it is stopped for good.
    Leave(H),
    /// An admin tells one node to remove the members that were replaced at the address of another.
    Forget {
        /// The host that receives the request.
        host: H,
        /// The member to remove.
        member: H,
    },
    /// From its next start on the node speaks no newer version of the peer protocol than this.
    Version {
        /// The host.
        host: H,
        /// The newest; `None` for all it can.
        newest: Option<u16>,
    },
    /// For a time, bytes from one host to another are held up. Then they all arrive, also if their sender has closed the connection.
    Late {
        /// The sender.
        from: H,
        /// The receiver.
        to: H,
        /// For how long, in milliseconds.
        by_ms: u64,
    },
    /// The power goes, and the store and the ledger are as the last backup has them. The operator forgets `--restored`.
    RollBack(H),
    /// An admin removes the member on a host while it is down, and asks again for as long as that is refused.
    Remove {
        /// The host that receives the requests.
        host: H,
        /// The member to remove.
        member: H,
    },
    /// From its next start on the node runs with `--only projections`, or whole again.
    OnlyProjections {
        /// The host.
        host: H,
        /// Whether it has the flag.
        is_on: bool,
    },
}

impl<H: Copy + Ord> Fault<H> {
    /// The link that it breaks or mends, with the lower number first.
    pub(crate) fn link(&self) -> Option<(H, H)> {
        match *self {
            Self::Cut(one, other)
            | Self::Sever(one, other)
            | Self::CutOneWay(one, other)
            | Self::Hold(one, other)
            | Self::Mend(one, other) => Some((one.min(other), one.max(other))),
            _ => None,
        }
    }

    pub(crate) const fn is_mend(&self) -> bool {
        matches!(self, Self::Mend(..))
    }

    /// The same fault with other names for its hosts.
    pub(crate) fn map<T>(&self, mut change: impl FnMut(H) -> T) -> Fault<T> {
        match *self {
            Self::Cut(one, other) => Fault::Cut(change(one), change(other)),
            Self::Sever(one, other) => Fault::Sever(change(one), change(other)),
            Self::CutOneWay(one, other) => Fault::CutOneWay(change(one), change(other)),
            Self::Hold(one, other) => Fault::Hold(change(one), change(other)),
            Self::Mend(one, other) => Fault::Mend(change(one), change(other)),
            Self::Link { one, other, link } => Fault::Link { one: change(one), other: change(other), link },
            Self::Late { from, to, by_ms } => Fault::Late { from: change(from), to: change(to), by_ms },
            Self::Forget { host, member } => Fault::Forget { host: change(host), member: change(member) },
            Self::Remove { host, member } => Fault::Remove { host: change(host), member: change(member) },
            Self::Crash { host, kept } => Fault::Crash { host: change(host), kept },
            Self::DiskLow { host, is_low } => Fault::DiskLow { host: change(host), is_low },
            Self::Disk { host, sync_ms } => Fault::Disk { host: change(host), sync_ms },
            Self::Clock { host, ahead_ms } => Fault::Clock { host: change(host), ahead_ms },
            Self::Drift { host, ppm } => Fault::Drift { host: change(host), ppm },
            Self::Version { host, newest } => Fault::Version { host: change(host), newest },
            Self::OnlyProjections { host, is_on } => Fault::OnlyProjections { host: change(host), is_on },
            Self::Stop(host) => Fault::Stop(change(host)),
            Self::Restart(host) => Fault::Restart(change(host)),
            Self::Wipe(host) => Fault::Wipe(change(host)),
            Self::Backup(host) => Fault::Backup(change(host)),
            Self::Restore(host) => Fault::Restore(change(host)),
            Self::RollBack(host) => Fault::RollBack(change(host)),
            Self::DiskFull(host) => Fault::DiskFull(change(host)),
            Self::DiskRoom(host) => Fault::DiskRoom(change(host)),
            Self::SyncFails(host) => Fault::SyncFails(change(host)),
            Self::FlipBit(host) => Fault::FlipBit(change(host)),
            Self::Freeze(host) => Fault::Freeze(change(host)),
            Self::Stall(host) => Fault::Stall(change(host)),
            Self::Resume(host) => Fault::Resume(change(host)),
            Self::Leave(host) => Fault::Leave(change(host)),
        }
    }
}

impl<H: Copy + Ord + Into<Target>> fmt::Display for Fault<H> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.map(Into::<Target>::into) {
            Fault::Cut(one, other) => write!(formatter, "cut {one} {other}"),
            Fault::Sever(one, other) => write!(formatter, "sever {one} {other}"),
            Fault::CutOneWay(from, to) => write!(formatter, "cut {from} to {to}, one way"),
            Fault::Hold(one, other) => write!(formatter, "hold what is between {one} and {other}"),
            Fault::Mend(one, other) => write!(formatter, "mend {one} {other}"),
            Fault::Link { one, other, link: None } => write!(formatter, "link {one} {other} as ever"),
            Fault::Link { one, other, link: Some(Link { latency, jitter, loss, bandwidth }) } => {
                write!(formatter, "link {one} {other} takes {latency:?} to {:?}, loses {loss}", *latency + *jitter)?;
                bandwidth.map_or(Ok(()), |bytes| write!(formatter, ", carries {bytes} B/s"))
            }
            Fault::Crash { host, kept } => write!(formatter, "crash {host}, {kept} unsynced writes kept"),
            Fault::Stop(host) => write!(formatter, "stop {host}"),
            Fault::Restart(host) => write!(formatter, "restart {host}"),
            Fault::Wipe(host) => write!(formatter, "wipe {host}"),
            Fault::Backup(host) => write!(formatter, "back up {host}"),
            Fault::Restore(host) => write!(formatter, "restore {host} from its backup"),
            Fault::DiskFull(host) => write!(formatter, "disk of {host} full"),
            Fault::DiskRoom(host) => write!(formatter, "disk of {host} has room"),
            Fault::DiskLow { host, is_low: true } => write!(formatter, "disk of {host} low"),
            Fault::DiskLow { host, is_low: false } => write!(formatter, "disk of {host} not low"),
            Fault::SyncFails(host) => write!(formatter, "next sync of {host} fails"),
            Fault::FlipBit(host) => write!(formatter, "a bit flips in a file of {host}"),
            Fault::Disk { host, sync_ms } => write!(formatter, "disk of {host} syncs in {sync_ms} ms"),
            Fault::Clock { host, ahead_ms } => write!(formatter, "clock of {host} {ahead_ms} ms ahead"),
            Fault::Drift { host, ppm } => write!(formatter, "clock of {host} gains {ppm} ppm"),
            Fault::Freeze(host) => write!(formatter, "clock of {host} stands still"),
            Fault::Stall(host) => write!(formatter, "stall {host}"),
            Fault::Resume(host) => write!(formatter, "resume {host}"),
            Fault::Leave(host) => write!(formatter, "{host} leaves"),
            Fault::Forget { host, member } => write!(formatter, "{host} forgets {member}"),
            Fault::Version { host, newest: Some(newest) } => write!(formatter, "{host} speaks up to version {newest}"),
            Fault::Version { host, newest: None } => write!(formatter, "{host} speaks all versions"),
            Fault::Late { from, to, by_ms } => write!(formatter, "bytes from {from} to {to} wait for {by_ms} ms"),
            Fault::RollBack(host) => write!(formatter, "roll {host} back to its backup, with its ledger"),
            Fault::Remove { host, member } => write!(formatter, "{host} removes {member}"),
            Fault::OnlyProjections { host, is_on: true } => write!(formatter, "{host} runs only projections"),
            Fault::OnlyProjections { host, is_on: false } => write!(formatter, "{host} runs whole"),
        }
    }
}

/// A fault, and when it happens, from the beginning of the run.
#[derive(Debug, Clone, PartialEq)]
pub struct Event<H = HostNumber> {
    /// When.
    pub at: Duration,
    /// What.
    pub fault: Fault<H>,
}
