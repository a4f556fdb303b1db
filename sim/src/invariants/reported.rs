//! A deployment that a node has accepted reaches the ledger once, at its place in time, also through partitions and crashes (*Reported*).

use super::Run;
use crate::history::validation::AcceptedReport;

/// What a deploy job was told, and what has become of it.
#[derive(Debug, Clone, Default)]
pub(crate) struct Deployments {
    /// Oldest first.
    pub(crate) accepted: Vec<AcceptedReport>,
    /// The commits in the history of the environment, oldest first.
    pub(crate) history: Vec<String>,
}

pub(crate) fn broken(run: &Run, Deployments { accepted, history }: &Deployments) -> Vec<String> {
    let mut broken = Vec::new();
    for AcceptedReport { commit, kept_by, asked_at, .. } in accepted {
        let is_disk_lost = run.losses.iter().any(|loss| Some(loss.store.0) == *kept_by && loss.at >= *asked_at);
        match history.iter().filter(|entry| *entry == commit).count() {
            0 if !is_disk_lost && !run.is_ledger_recovered => {
                broken.push(format!("the deployment of {commit} is lost"));
            }
            0 | 1 => {}
            times => broken.push(format!("the history has {commit} {times} times")),
        }
    }
    // The time of a report is that of the node that takes it.
    if run.copies.iter().all(|copy| run.right_clocks.contains(&copy.node)) {
        let in_history: Vec<_> =
            history.iter().filter_map(|entry| accepted.iter().find(|one| one.commit == *entry)).collect();
        for [below, above] in
            in_history.array_windows().filter(|[below, above]| above.answered_at + run.drift_max < below.asked_at)
        {
            broken.push(format!("{} has replaced {}, which was deployed after it", above.commit, below.commit));
        }
    }
    broken
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::invariants::tests::lost;

    fn deployments(history: &str) -> Deployments {
        let report = |(commit, second): (&str, u64)| {
            let at = Duration::from_secs(second);
            AcceptedReport { commit: commit.to_owned(), kept_by: Some(1), asked_at: at, answered_at: at }
        };
        Deployments {
            accepted: [("A", 1), ("B", 2)].map(report).into(),
            history: history.chars().map(String::from).collect(),
        }
    }

    #[test]
    fn a_report_that_is_lost_doubled_or_out_of_order_is_found() {
        let found = ["AB", "B", "AAB", "BA"].map(|history| broken(&Run::default(), &deployments(history)).len());
        assert_eq!(found, [0, 1, 1, 1]);
    }

    #[test]
    fn a_report_may_be_lost_with_the_only_disk_that_has_it() {
        let found =
            [1, 2].map(|node| broken(&Run { losses: vec![lost(node, 5)], ..Run::default() }, &deployments("B")).len());
        assert_eq!(found, [0, 1]);
    }
}
