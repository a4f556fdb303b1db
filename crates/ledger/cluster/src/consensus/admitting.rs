//! Adds the seats of members to the Raft membership, as learners. Seats that ask at the same time share one change.

use std::collections::BTreeMap;

use openraft::ChangeMembers;
use plimsoll_domain::id::{NodeId, SeatId};
use plimsoll_ledger_wire::peer::Answer;
use tokio::time::timeout;

use super::seat::Seat;
use super::shared::Shared;

/// Adds a member's seat as a learner, or updates the node id of a known seat.
pub(super) async fn admit(shared: &Shared, leader: &Seat, node: NodeId, seat: SeatId) -> Answer {
    if !shared.is_member(node) {
        return Answer::No;
    }
    shared.reported_seats.record_join(node, seat);
    if leader.node_of(seat) == Some(node) {
        return Answer::Yes;
    }
    let _waiting = Waiting::begin(shared, seat, node);
    let changing = async {
        let _turn = shared.admissions.changing.lock().await;
        let change = match leader.node_of(seat) {
            None => ChangeMembers::AddNodes(new_seats(shared, leader, (seat, node))),
            Some(known) if known == node => return Ok(()),
            Some(_) => ChangeMembers::SetNodes(BTreeMap::from([(seat.number(), node.number())])),
        };
        leader.raft.change_membership(change, true).await.map(drop)
    };
    // The call may never return if this leader is deposed meanwhile.
    match timeout(shared.timing().commit, changing).await {
        Ok(Ok(())) => return Answer::Yes,
        Ok(Err(error)) => tracing::debug!(%error, %node, "a node was not admitted to the ledger"),
        Err(_) => tracing::debug!(%node, "the admission of a node to the ledger was not decided in time"),
    }
    Answer::No
}

/// The caller's seat, and all others that wait to be added.
fn new_seats(shared: &Shared, leader: &Seat, own: (SeatId, NodeId)) -> BTreeMap<u64, u64> {
    let waiting = shared.admissions.waiting.lock().clone();
    let new = waiting.into_iter().filter(|(seat, _)| leader.node_of(*seat).is_none());
    new.chain([own]).map(|(seat, node)| (seat.number(), node.number())).collect()
}

/// Lists a seat as waiting until its request ends.
struct Waiting<'a> {
    shared: &'a Shared,
    seat: SeatId,
}

impl<'a> Waiting<'a> {
    fn begin(shared: &'a Shared, seat: SeatId, node: NodeId) -> Self {
        shared.admissions.waiting.lock().insert(seat, node);
        Self { shared, seat }
    }
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        self.shared.admissions.waiting.lock().remove(&self.seat);
    }
}
