//! Dead members that nobody forgets do not keep a node from leaving, and are no copies of files (*Untended*).
//!
//! The judge counts the copies: see `world::judge::copies`.

use std::time::Duration;

use crate::faults::{Event, Fault};
use crate::history::readiness::RefusedLeave;

/// How long a fault can keep a node from leaving after it is over: connections are made again, and a new node gets its vote.
const AFTEREFFECT: Duration = Duration::from_secs(20);

/// The leaves that were refused although no other fault began or ended lately. So those must be shorter than [`AFTEREFFECT`].
pub(crate) fn broken(faults: &[Event], refused: &[RefusedLeave]) -> Vec<String> {
    let is_excused = |leave: &&RefusedLeave| {
        let mut others = faults.iter().filter(|event| !is_replacement(&event.fault));
        let is_near = |event: &Event| event.at + AFTEREFFECT >= leave.asked && event.at <= leave.told;
        // After a refused leave, the wipe that follows is a death.
        others.any(is_near) || refused.iter().any(|earlier| has_disturbed(earlier, leave))
    };
    let unexcused = refused.iter().filter(|leave| !is_excused(leave));
    unexcused.map(|leave| format!("n{} could not leave at {:?}: {}", leave.node, leave.asked, leave.answer)).collect()
}

const fn is_replacement(fault: &Fault) -> bool {
    matches!(fault, Fault::Leave(_) | Fault::Wipe(_) | Fault::Restart(_))
}

fn has_disturbed(earlier: &RefusedLeave, leave: &RefusedLeave) -> bool {
    earlier.asked < leave.asked && earlier.told + AFTEREFFECT >= leave.asked
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_leave_that_only_a_dead_member_is_in_the_way_of_is_found() {
        let at = Duration::from_secs;
        let refused = [RefusedLeave { node: 2, asked: at(60), told: at(65), answer: "409".into() }];
        let mut faults =
            vec![Event { at: at(50), fault: Fault::Wipe(1) }, Event { at: at(10), fault: Fault::Cut(1, 2) }];
        assert_eq!(broken(&faults, &refused), ["n2 could not leave at 60s: 409"]);
        faults.push(Event { at: at(45), fault: Fault::Mend(1, 2) });
        assert_eq!(broken(&faults, &refused), [""; 0]);
    }
}
