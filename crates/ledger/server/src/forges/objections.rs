//! Turns a record that is no successful deployment into the objections that answers show as doubts.

use std::time::Duration;

use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_domain::environments::{EnvironmentName, Objection, Objections};
use plimsoll_ledger_domain::validation::Label;

use super::report::{Deployment, Outcome};
use super::standing::Standing;

/// What the environment of a record runs, according to the ledger.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Running {
    /// The record itself: an earlier release, or another configuration, has taken it for a deployment.
    ThisRecord,
    SameCommit,
    OtherCommit,
}

/// `None` if the record says nothing against what runs. `at` is the time from which the record counts.
pub(super) fn objections(
    name: &EnvironmentName,
    record: &Deployment,
    at: UnixNanos,
    standing: Standing,
    running: Running,
) -> Option<Objections> {
    // An objection counts only if it is later than the deployment, and forges give times in seconds.
    let just_after = at.after(Duration::from_millis(1));
    let objection =
        |at, reason: &str| Some(Objection { at, commit: record.commit.clone(), reason: Label::new(reason) });
    let withdrawn =
        |at, reason: &str| Objections { withdrawn: objection(at, reason), ..Objections::none(name.clone()) };
    let unclear = |reason: &str| Objections { unclear: objection(at, reason), ..Objections::none(name.clone()) };
    let of_any_commit = |at, reason: &str| Objections {
        name: name.clone(),
        withdrawn: Some(Objection::to_any_commit(at, Label::new(reason))),
        unclear: objection(at, reason),
    };
    let may_deploy = matches!(standing, Standing::Deployment | Standing::OfAnyCommit(_) | Standing::OfUnknownJob);
    match (record.outcome, standing, running) {
        // After the failure of another commit, the earlier deployment runs on.
        (Outcome::Failed | Outcome::Inactive, _, Running::OtherCommit) => None,
        (Outcome::Failed, ..) if may_deploy => {
            Some(withdrawn(just_after, "a deployment of this commit has failed since"))
        }
        (Outcome::Inactive, Standing::Deployment, _) => {
            Some(withdrawn(at, "its deployment is inactive, and has no successor"))
        }
        (Outcome::Succeeded, Standing::OfAnyCommit(reason) | Standing::Unclear(reason), Running::ThisRecord) => {
            Some(of_any_commit(just_after, &reason))
        }
        (Outcome::Succeeded, Standing::OfAnyCommit(reason), _) => Some(of_any_commit(at, &reason)),
        (Outcome::Succeeded, Standing::OfUnknownJob, Running::SameCommit | Running::OtherCommit) => {
            Some(of_any_commit(at, "a job may have deployed any commit since: the forge does not say what started it"))
        }
        // For the running commit, these two would tell nothing, and replace an earlier objection that does.
        (Outcome::Succeeded, Standing::Unclear(reason), Running::OtherCommit) => Some(unclear(&reason)),
        (Outcome::Succeeded, Standing::OffTheBranches, Running::OtherCommit) => {
            let commit = record.commit.short();
            Some(unclear(&format!("a job may have deployed {commit} since, which is on no shown branch")))
        }
        _ => None,
    }
}
