//! Ends a suspicion when this node hears from the member, directly or through a neighbour.
//!
//! `foca` can keep a suspicion for ever: the gossip that would reach the suspect is lost in a partition, and the timer that would declare
//! it down is cancelled when this node rejoins.

use std::collections::BTreeMap;
use std::time::Duration;

use foca::State;
use plimsoll_domain::id::NodeId;
use tokio::time::Instant;

use crate::members::roster::Liveness;

/// Since when `foca` has suspected each member.
#[derive(Default)]
pub(super) struct Suspicions(BTreeMap<NodeId, Instant>);

impl Suspicions {
    pub(super) fn liveness(&mut self, node: NodeId, state: State, unheard_for: Duration) -> Liveness {
        if state != State::Suspect {
            self.forget(node);
        }
        match state {
            State::Alive => Liveness::Alive,
            State::Suspect => {
                let suspected_at = *self.0.entry(node).or_insert_with(Instant::now);
                if unheard_for < suspected_at.elapsed() { Liveness::Alive } else { Liveness::Suspect }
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
    use tokio::time::sleep;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn only_a_message_after_the_latest_suspicion_ends_it() {
        let node = NodeId::new(7);
        let mut suspicions = Suspicions::default();
        assert_eq!(suspicions.liveness(node, State::Suspect, Duration::ZERO), Liveness::Suspect);

        sleep(Duration::from_secs(1)).await;
        assert_eq!(suspicions.liveness(node, State::Suspect, Duration::from_secs(2)), Liveness::Suspect);
        assert_eq!(suspicions.liveness(node, State::Suspect, Duration::ZERO), Liveness::Alive);
        assert_eq!(suspicions.liveness(node, State::Down, Duration::ZERO), Liveness::Down);
        assert_eq!(suspicions.liveness(node, State::Alive, Duration::ZERO), Liveness::Alive);
        assert_eq!(suspicions.liveness(node, State::Suspect, Duration::ZERO), Liveness::Suspect);
    }
}
