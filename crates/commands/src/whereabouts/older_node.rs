//! Keeps `plimsoll where --wait` from passing on a wrong answer of a node with release 0.1.6 or older.
//!
//! Such a node answers for an artifact as if its pending refs did not exist, and can take a complete revert for a partial one.

use std::collections::BTreeSet;

use plimsoll_client::Client;
use plimsoll_client::wire::http::v1::{ProducedRef, StepKind, Whereabouts};
use plimsoll_client::wire::problem::Kind;
use plimsoll_domain::id::ArtifactId;
use plimsoll_domain::whereabouts::{RepositoryName, is_issue_url};

use super::goal::Goal;
use crate::failure::Failure;

/// These releases have no field for the kind of a doubt, but their words can no longer change.
const PARTIAL_REVERT: &str = "partly reverted by";

/// Returns a reason to keep waiting even if all steps are complete. Fails if the node cannot decide the wait.
pub(super) async fn objection(
    client: &Client,
    of: &str,
    answer: &Whereabouts,
    goal: &Goal,
) -> Result<Option<String>, Failure> {
    if let Some(reason) = missing_refs(client, of, answer).await? {
        return Ok(Some(reason));
    }
    match goal.doubt(answer) {
        Some(doubt) if goal.is_reached(answer) && doubt.contains(PARTIAL_REVERT) => Err(Failure::Doubted {
            detail: format!(
                "{of} may not be {goal}: {doubt}. The node can mistake a complete revert for a partial one: upgrade it"
            ),
        }),
        _ => Ok(None),
    }
}

/// The refs are read after the answer, so they include each ref that the answer has left out.
async fn missing_refs(client: &Client, of: &str, answer: &Whereabouts) -> Result<Option<String>, Failure> {
    let id = of.strip_prefix("artifact:").unwrap_or(of);
    let may_be_artifact =
        !answer.matches.is_empty() || answer.steps.iter().any(|step| step.kind() == StepKind::Tracked);
    if !may_be_artifact || ArtifactId::parse(id).is_err() {
        return Ok(None);
    }
    let refs = match client.projection(id).await {
        Ok(projection) => projection.produced_refs,
        Err(error) if error.kind() == Some(Kind::NotProjected) => {
            // Another node may have answered this time.
            let is_artifact =
                answer.steps.iter().any(|step| step.kind() == StepKind::Tracked && step.name.as_deref() == Some(id));
            return Ok(is_artifact.then(|| error.to_string()));
        }
        Err(error) => return Err(Failure::request(format!("read the refs of {id:?}"))(error)),
    };
    let mut pull_requests = BTreeSet::new();
    for produced in &refs {
        match produced {
            ProducedRef::Pending { target_repo, .. } => {
                return Ok(Some(format!("a pull request in {target_repo} is pending")));
            }
            ProducedRef::Resolved { url, .. } if is_issue_url(url) => {}
            ProducedRef::Resolved { target_repo, number, .. } => {
                pull_requests.insert((RepositoryName::new(target_repo), *number));
            }
        }
    }
    match pull_requests.len() {
        0 if answer.matches.is_empty() => {
            Ok(Some("no pull request is linked. Link one with `plimsoll set ID --pull-request URL`".to_owned()))
        }
        0 | 1 => Ok(None),
        count => Err(Failure::Ambiguous {
            detail: format!(
                "{of} has {count} pull requests, and the node can wait for only one: upgrade it, or wait for each"
            ),
        }),
    }
}
