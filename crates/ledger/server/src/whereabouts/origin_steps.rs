//! The steps before the merge: what was asked for, and which artifacts track it.

use plimsoll_domain::id::ArtifactId;
use plimsoll_ledger_domain::directives::Directive;
use plimsoll_ledger_wire::http::v1::{StepKind, StepState};
use plimsoll_server::http::error::ApiError;
use plimsoll_storage::projection::Whole;

use super::answer_builder::{AnswerBuilder, Need};
use super::asked_change::AskedChange;
use super::lookup::Lookup;

pub(super) async fn add_steps(
    lookup: &Lookup<'_>,
    change: &AskedChange,
    answer: &mut AnswerBuilder,
) -> Result<(), ApiError> {
    let Some(id) = &change.pull_request else { return Ok(()) };
    let (ledger, tenant) = (lookup.ledger(), lookup.tenant);
    for (directive, number) in change.record.iter().flat_map(|record| record.revisions.clone()) {
        let Some(revision) = ledger.revision(tenant, &directive, number)? else { continue };
        if answer.title.is_none() {
            answer.title = ledger.directive(tenant, &directive)?.and_then(|known| known.title).map(String::from);
        }
        let message = format!("{directive}, revision {number}");
        let step = answer.add(StepKind::AskedFor, StepState::Frozen, Some(revision.frozen_at), message);
        step.name = Some(directive.into());
        step.revision = Some(number.number());
    }
    for (id, artifact) in lookup.artifacts_of(id).await? {
        add_artifact(&id, &artifact, answer);
    }
    Ok(())
}

/// A directive that has no revision.
pub(super) fn add_draft(directive: &Directive, answer: &mut AnswerBuilder) {
    let id = directive.id.to_string();
    answer.title = directive.title.clone().map(String::from);
    let step = answer.add(StepKind::AskedFor, StepState::Draft, Some(directive.written_at), id.clone());
    step.name = Some(id);
    answer.wait_for(Need::PullRequest, None, "the directive has no pull request yet");
}

pub(super) fn add_artifact_without_pull_request(id: &ArtifactId, artifact: &Whole, answer: &mut AnswerBuilder) {
    add_artifact(id, artifact, answer);
    let reason = match artifact.refs.iter().find(|produced| produced.resolution.is_none()) {
        Some(pending) => format!("its ref in {} is pending", pending.key.target_repo),
        None => format!("none is linked. {}", how_to_link(id)),
    };
    answer.wait_for(Need::PullRequest, None, &reason);
}

pub(super) fn how_to_link(id: &ArtifactId) -> String {
    format!("Link one with `plimsoll set {} --pull-request URL`", id_for_shell(id))
}

pub(super) fn how_to_remove(id: &ArtifactId) -> String {
    format!("Take a reverted pull request out with `plimsoll set {} --remove-pull-request URL`", id_for_shell(id))
}

/// People paste advice into a shell, so it has the id only if that needs no quotes.
fn id_for_shell(id: &ArtifactId) -> &str {
    let id = id.as_str();
    let is_plain =
        !id.starts_with('-') && id.chars().all(|letter| letter.is_alphanumeric() || "/._-:".contains(letter));
    if is_plain { id } else { "ID" }
}

pub(super) fn add_artifact(id: &ArtifactId, Whole { winner, metadata, .. }: &Whole, answer: &mut AnswerBuilder) {
    let message = match &metadata.title {
        Some(title) => format!("{id} ({title}): {}", winner.status),
        None => format!("{id}: {}", winner.status),
    };
    let step = answer.add(StepKind::Tracked, StepState::Other, Some(winner.since()), message);
    step.state = winner.status.to_string();
    step.title = metadata.title.as_ref().map(ToString::to_string);
    step.document_url = metadata.url.as_ref().map(ToString::to_string);
    step.name = Some(id.to_string());
}
