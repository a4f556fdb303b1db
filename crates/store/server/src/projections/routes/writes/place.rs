//! A place in this node's log, where the next page or step begins. Each node has its own order of writes, so no other node can use it.

use plimsoll_storage::projection::{Position, Projections};
use plimsoll_wire::problem::Kind;

use crate::http::error::ApiError;

pub(super) fn position_of(projections: &Projections, sequence: u64) -> Position {
    Position { node: projections.identity().node, incarnation: projections.run_at(sequence), sequence }
}

pub(super) fn sequence_at(projections: &Projections, position: Position) -> Result<u64, ApiError> {
    if projections.knows_from_reader(position) {
        return Ok(position.sequence);
    }
    let detail = if position.node == projections.identity().node {
        "this node was restored since the previous response: start again".to_owned()
    } else {
        format!("only node {} can continue the previous response: ask that node, or start again", position.node)
    };
    Err(ApiError::new(Kind::PositionGone, detail))
}
