//! The frames about members that are dead or have departed. A node stores some of them, too.
//!
//! | request | frame | response |
//! |---|---|---|
//! | `departed` | [`AskDeparted`] | [`Departed`], which is empty if the digests are equal |
//! | `absent` | none | [`Absences`] |

use plimsoll_domain::id::NodeId;
use serde::{Deserialize, Serialize};

use super::management::Frame;
use super::v1::RosterEntry;
use crate::compact;

/// The version that brought these frames.
const SCHEMA: u8 = 23;

impl Frame for AskDeparted {
    const SCHEMA: u8 = SCHEMA;
}

impl Frame for Departed {
    const SCHEMA: u8 = SCHEMA;
}

impl Frame for Absences {
    const SCHEMA: u8 = SCHEMA;
}

impl Frame for Removers {
    const SCHEMA: u8 = SCHEMA;
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct AskDeparted {
    /// A hash of the departed members that the caller knows.
    pub digest: u64,
}

/// Members that have left or were removed.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Departed(pub Vec<DepartedMember>);

/// They sort by their last starts, which gives the same order at all nodes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct DepartedMember {
    pub generation: u64,
    #[serde(with = "compact")]
    pub node: NodeId,
}

impl From<&RosterEntry> for DepartedMember {
    fn from(entry: &RosterEntry) -> Self {
        Self { generation: entry.member.generation, node: entry.member.node }
    }
}

/// The members to which a node has no connection.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Absences(pub Vec<Absence>);

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Absence {
    #[serde(with = "compact")]
    pub node: NodeId,
    /// For how long it has not been heard from.
    pub millis: u64,
}

/// The nodes that have removed the node that stores this.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Removers(pub Vec<Remover>);

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Remover {
    pub address: String,
    /// Whether most members did not agree with it.
    pub is_outvoted: bool,
}
