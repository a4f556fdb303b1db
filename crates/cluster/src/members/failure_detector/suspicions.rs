//! Ends a suspicion when this node hears from the member.
//!
//! `foca` can keep a suspicion for ever: the gossip that would reach the suspect is lost in a partition, and the timer that would declare
//! it down is cancelled when this node rejoins.

use std::collections::BTreeMap;

use foca::State;
use plimsoll_domain::id::NodeId;
use tokio::time::Instant;

use crate::members::roster::Liveness;

/// Since when `foca` has suspected each member.
#[derive(Default)]
pub(super) struct Suspicions(BTreeMap<NodeId, Instant>);

impl Suspicions {
    pub(super) fn liveness(&mut self, node: NodeId, state: State, heard_at: Instant) -> Liveness {
        if state != State::Suspect {
            self.forget(node);
        }
        match state {
            State::Alive => Liveness::Alive,
            State::Suspect => {
                let suspected_at = *self.0.entry(node).or_insert_with(Instant::now);
                if heard_at > suspected_at { Liveness::Alive } else { Liveness::Suspect }
            }
            State::Down => Liveness::Down,
        }
    }

    pub(super) fn forget(&mut self, node: NodeId) {
        self.0.remove(&node);
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tokio::time::sleep;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn only_a_message_after_the_latest_suspicion_ends_it() {
        let node = NodeId::new(7);
        let mut suspicions = Suspicions::default();
        assert_eq!(suspicions.liveness(node, State::Suspect, Instant::now()), Liveness::Suspect);

        sleep(Duration::from_secs(1)).await;
        let heard_at = Instant::now();
        assert_eq!(suspicions.liveness(node, State::Suspect, heard_at), Liveness::Alive);
        assert_eq!(suspicions.liveness(node, State::Down, heard_at), Liveness::Down);
        assert_eq!(suspicions.liveness(node, State::Alive, heard_at), Liveness::Alive);
        assert_eq!(suspicions.liveness(node, State::Suspect, heard_at), Liveness::Suspect);
    }
}
