//! No post loses to one that was acknowledged more than the bound of the drift before it, however wall clocks are stepped (*Timely*).
//!
//! That holds until a node starts with a wrong clock: it has no earlier time to keep. Posts with `occurred_at` belong to *ordered*.

use std::collections::BTreeMap;
use std::time::Duration;

use super::Run;
use crate::history::Try;

/// Posts that were acknowledged by `until`, and have an earlier stamp than a post of their artifact from long before.
pub(crate) fn broken(run: &Run, until: Duration) -> Vec<String> {
    let mut by_artifact: BTreeMap<&str, Vec<(&str, &Try)>> = BTreeMap::new();
    for (id, posted) in &run.seen.posted {
        let stamped = posted.tries.iter().filter(|one| one.stamp.is_some() && one.told <= until);
        by_artifact.entry(posted.artifact()).or_default().extend(stamped.map(|one| (id.as_str(), one)));
    }
    let mut broken = Vec::new();
    for mut posts in by_artifact.into_values() {
        posts.sort_by_key(|(_, one)| &one.stamp);
        // Of the posts with greater stamps, the one that was acknowledged first.
        let mut earliest: Option<(&str, Duration)> = None;
        for (id, one) in posts.into_iter().rev() {
            if let Some((winner, told)) = earliest.filter(|(_, told)| *told + run.drift_max < one.asked) {
                let node = one.store.0;
                let asked = one.asked;
                broken
                    .push(format!("{id}, posted at n{node} at {asked:?}, loses to {winner}, acknowledged at {told:?}"));
            }
            if earliest.is_none_or(|(_, told)| one.told < told) {
                earliest = Some((id, one.told));
            }
        }
    }
    broken
}

#[cfg(test)]
mod tests {
    use super::super::tests::sound;
    use super::*;

    #[test]
    fn a_post_that_loses_to_a_much_earlier_one_is_found() {
        let found = |asked_ms, until| {
            let mut run = sound();
            run.seen.posted.get_mut("t-1").unwrap().tries[0].stamp = Some("9/1".into());
            let mut later = run.seen.posted["t-1"].clone();
            let asked = Duration::from_millis(asked_ms);
            let told = Duration::from_secs(3);
            later.tries[0] = Try { asked, told, stamp: Some("5/1".into()), ..later.tries[0].clone() };
            run.seen.posted.insert("t-2".into(), later);
            broken(&run, until)
        };
        assert_eq!(found(2_600, Duration::MAX), ["t-2, posted at n1 at 2.6s, loses to t-1, acknowledged at 2s"]);
        assert_eq!(found(2_500, Duration::MAX), [""; 0], "within the drift");
        assert_eq!(found(2_600, Duration::from_secs(2)), [""; 0], "a node has started with a wrong clock");
    }
}
