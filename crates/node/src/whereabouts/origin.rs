//! The steps before the merge: what was asked for, and which artifacts track it.

use plimsoll_domain::id::ArtifactId;
use plimsoll_domain::ledger::directives::Directive;
use plimsoll_store::projection::Whole;
use plimsoll_wire::http::v1::{StepKind, StepState};

use super::change::Change;
use super::lookup::{Lookup, LookupError};
use super::report::{Need, Report};

pub(super) async fn add_steps(lookup: &Lookup<'_>, change: &Change, report: &mut Report) -> Result<(), LookupError> {
    let Some(id) = &change.pull_request else { return Ok(()) };
    let (ledger, tenant) = (lookup.ledger(), lookup.tenant);
    for (directive, number) in change.record.iter().flat_map(|record| record.revisions.clone()) {
        let Some(revision) = ledger.revision(tenant, &directive, number)? else { continue };
        if report.title.is_none() {
            report.title = ledger.directive(tenant, &directive)?.and_then(|known| known.title).map(String::from);
        }
        let step = report.add(
            StepKind::AskedFor,
            StepState::Frozen,
            Some(revision.frozen_at),
            format!("{directive}, revision {number}"),
        );
        step.name = Some(directive.into());
        step.revision = Some(number.number());
    }
    for (id, artifact) in lookup.artifacts_of(id).await? {
        add_artifact(&id, &artifact, report);
    }
    Ok(())
}

/// A directive that has no revision.
pub(super) fn add_draft(directive: &Directive, report: &mut Report) {
    let id = directive.id.to_string();
    report.title = directive.title.clone().map(String::from);
    let step = report.add(StepKind::AskedFor, StepState::Draft, Some(directive.written_at), id.clone());
    step.name = Some(id);
    report.wait_for(Need::PullRequest, None, "the directive has no pull request yet");
}

/// Not every artifact leads to a pull request, so it waits for one only while a ref is pending.
pub(super) fn add_artifact_without_pull_request(id: &ArtifactId, artifact: &Whole, report: &mut Report) {
    add_artifact(id, artifact, report);
    if let Some(pending) = artifact.refs.iter().find(|produced| produced.resolution.is_none()) {
        report.wait_for(Need::PullRequest, None, &format!("its ref in {} is pending", pending.key.target_repo));
    }
}

fn add_artifact(id: &ArtifactId, Whole { winner, .. }: &Whole, report: &mut Report) {
    let step =
        report.add(StepKind::Tracked, StepState::Other, Some(winner.place.time()), format!("{id}: {}", winner.status));
    step.state = winner.status.to_string();
    step.name = Some(id.to_string());
}
