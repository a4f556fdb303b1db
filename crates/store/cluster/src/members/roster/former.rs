//! The members that are gone, and for which the roster has no more room.
//!
//! Without them, a node could not tell a departure that it has missed from one that it has forgotten. And the position of a reader could not
//! cover the facts that they have stamped.

use std::collections::BTreeMap;
use std::sync::Arc;

use plimsoll_domain::id::NodeId;
use plimsoll_storage::projection::{FormerIds, Projections};
use plimsoll_wire::peer::Frames;
use plimsoll_wire::peer::management::Frame as _;
use plimsoll_wire::peer::membership::{Departed, DepartedMember};

use crate::error::ClusterError;

/// This many fit into one frame. With one departure an hour they last for 22 years.
const MEMBERS_MAX: usize = 200_000;

/// This many fit into one note of the store.
const MEMBERS_PER_NOTE: usize = 8_192;

/// Cheap to clone.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct FormerMembers {
    generations: Arc<BTreeMap<NodeId, u64>>,
    ids: FormerIds,
}

impl FormerMembers {
    pub(crate) fn load(projections: &Projections) -> Result<Self, ClusterError> {
        let mut former = Self::default();
        for number in 0.. {
            let Some(note) = projections.note(&note_name(number))? else { break };
            let Departed(members) = Departed::decode(Frames::only(&note)?)?;
            for member in &members {
                former.insert(*member);
            }
            if members.len() < MEMBERS_PER_NOTE {
                break;
            }
        }
        Ok(former)
    }

    /// The names and contents of the notes to store. The last one is never full.
    pub(crate) fn notes(&self) -> Vec<(String, Vec<u8>)> {
        let note = |number| {
            let members = self.members().skip(number * MEMBERS_PER_NOTE).take(MEMBERS_PER_NOTE);
            (note_name(number), Departed(members.collect()).encode())
        };
        (0..=self.ids.len() / MEMBERS_PER_NOTE).map(note).collect()
    }

    pub(crate) const fn ids(&self) -> &FormerIds {
        &self.ids
    }

    pub(super) fn contains(&self, node: NodeId) -> bool {
        self.ids.contains(&node)
    }

    pub(super) fn members(&self) -> impl Iterator<Item = DepartedMember> {
        self.generations.iter().map(|(node, generation)| DepartedMember { generation: *generation, node: *node })
    }

    /// Returns whether that has changed anything. At the limit the smallest id is dropped, so that all nodes keep the same members.
    pub(super) fn insert(&mut self, DepartedMember { generation, node }: DepartedMember) -> bool {
        let is_beyond_limit = self.ids.len() == MEMBERS_MAX && self.ids.first() > Some(&node);
        if is_beyond_limit || self.generations.get(&node) >= Some(&generation) {
            return false;
        }
        let generations = Arc::make_mut(&mut self.generations);
        let ids = Arc::make_mut(&mut self.ids);
        generations.insert(node, generation);
        ids.insert(node);
        if ids.len() > MEMBERS_MAX {
            generations.pop_first();
            ids.pop_first();
        }
        true
    }
}

fn note_name(number: usize) -> String {
    format!("former-members-{number}")
}

#[cfg(test)]
mod tests {
    use plimsoll_storage::projection::NOTE_BYTES_MAX;

    use super::*;

    #[test]
    fn the_greatest_number_of_members_fits_into_notes_and_into_one_frame() {
        let mut former = FormerMembers::default();
        for number in 0..=MEMBERS_MAX as u64 {
            former.insert(DepartedMember { generation: u64::MAX, node: NodeId::new(u64::MAX - number) });
        }
        assert!(former.notes().iter().all(|(_, note)| note.len() <= NOTE_BYTES_MAX));
        let frame = Departed(former.members().collect()).encode();
        assert!(frame.len() + 256 * 18 < plimsoll_wire::peer::FRAME_BYTES_MAX);
        assert_eq!(Departed::decode(Frames::only(&frame).unwrap()).unwrap().0.len(), MEMBERS_MAX);
    }
}
