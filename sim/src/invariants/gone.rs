//! What was retired does not come back by itself, even if a client retries an old transition (*Tombstones*).

use super::{Loss, Run};
use crate::history::Retired;

/// Retired artifacts that a node shows.
#[must_use]
pub fn broken(run: &Run) -> Vec<String> {
    let mut broken = Vec::new();
    for (id, _) in run.seen.retired.iter().filter(|(_, retired)| is_to_stay_away(run, retired)) {
        for copy in run.copies.iter().filter(|copy| copy.artifacts.contains_key(id)) {
            broken.push(format!("{id} was deleted, and n{} shows it", copy.node));
        }
    }
    broken
}

/// Nothing can have been on its way, and the disk that had the retirement is there.
fn is_to_stay_away(run: &Run, retired: &Retired) -> bool {
    let is_lost = |loss: &Loss| loss.store == retired.store;
    retired.is_certain && !run.losses.iter().any(is_lost)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::super::tests::{lost, sound};
    use super::*;

    #[test]
    fn a_retired_artifact_that_reappears_is_detected() {
        let mut run = sound();
        let retired = Retired { store: (1, 0), told: Duration::from_secs(3), is_certain: true };
        run.seen.retired.insert("a".into(), retired);
        assert_eq!(broken(&run), ["a was deleted, and n1 shows it", "a was deleted, and n2 shows it"]);
        run.losses.push(lost(1, 1));
        assert_eq!(broken(&run), [""; 0], "the retirement may have gone with the disk");
        run.losses.clear();
        run.seen.retired.get_mut("a").unwrap().is_certain = false;
        assert_eq!(broken(&run), [""; 0], "a post may have come after it");
    }
}
