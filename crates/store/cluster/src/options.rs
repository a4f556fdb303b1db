//! The settings of a node that concern its cluster.

use std::time::Duration;

use plimsoll_domain::id::{ClusterName, Region};
use plimsoll_wire::peer::v1::{RosterEntry, Versions};

/// The grace period, unless the node has a time for the replacement of voters.
const GRACE_USUAL: Duration = Duration::from_secs(60);

/// How a node finds its cluster, and talks to it.
#[derive(Debug, Clone)]
pub struct ClusterOptions {
    /// The name of the cluster. Nodes with another name are refused.
    pub cluster: ClusterName,
    pub region: Region,
    /// Where peers reach it: `<host>:<port>`; `None` for the address it listens on.
    pub advertise: Option<String>,
    /// Where clients reach it: `<host>:<port>`; empty for the address that its node finds out.
    pub http: String,
    /// The addresses to call first, each `<host>:<port>`.
    pub seeds: Vec<String>,
    /// The interval of heartbeats, which bounds the staleness of an idle node.
    pub pulse: Duration,
    /// How long other members may take to say whether they know a ref.
    pub repair_timeout: Duration,
    /// How far clocks may be apart.
    pub drift_max: Duration,
    /// The versions of the peer protocol to speak; other than [`plimsoll_wire::peer::v1::SPOKEN`] only to try an upgrade.
    pub versions: Versions,
    /// The version of the software, for people.
    pub software: String,
    /// The roster of the node that this one replaces, if it had to rejoin with a new id.
    pub legacy: Vec<RosterEntry>,
    pub bootstrap: Bootstrap,
    /// When a dead voter loses its vote, and so when a member counts as dead for long.
    pub voter_replacement: VoterReplacement,
    /// The limit of the roster: [`plimsoll_wire::peer::v1::ROSTER_MAX`]. Only simulations lower it.
    pub members_max: usize,
    /// Whether to take back all removals that this node has stored. Members that are really gone are removed again by the other nodes.
    pub reunites: bool,
}

impl ClusterOptions {
    /// How long a member may be silent before it counts as out of contact: three missed heartbeats, and a second for the network.
    pub(crate) fn silence_max(&self) -> Duration {
        self.pulse * 3 + Duration::from_secs(1)
    }
}

/// Whether an empty node that finds no cluster at its seeds may begin one.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Bootstrap {
    #[default]
    Allowed,
    /// It waits until it has the data of a member that is ready, or until `plimsoll cluster init` starts the cluster.
    Never,
}

/// Whether the leader gives the vote of a dead voter to another member.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum VoterReplacement {
    /// Once the voter has not answered for this long.
    After(Duration),
    Never,
}

impl Default for VoterReplacement {
    fn default() -> Self {
        Self::After(GRACE_USUAL)
    }
}

impl VoterReplacement {
    /// The time after which a member counts as dead for long, whether or not its vote moves.
    pub const fn grace(self) -> Duration {
        match self {
            Self::After(grace) => grace,
            Self::Never => GRACE_USUAL,
        }
    }
}
