//! Answers "where is my change?" from this node's copies of both planes and of the repositories. It writes nothing, and asks no other node.
//!
//! - `search` finds what a text names, `asked_change` connects that with its pull request and its commit, and `located_change` finds it
//!   in the history of a repository. `stack` finds the pull requests that have carried a stacked pull request on.
//! - The `answer_builder` collects the steps: asked for and tracked from `origin_steps`; merged, validated and released from `branch_steps`
//!   and `verdict`; packaged and running from `deployment_steps`. `not_found` says why there is no step.
//! - `artifact_rows` has those steps for each pull request of an artifact, and `row_summary` puts them into a line.
//! - `comparison` is the same backwards: the changes between two `sides`. `explanation` has the words of both, and
//!   `source` tells both which commit a package or a deployment names.
//! - `metrics` measures each environment with such comparisons, which `merge_times` caches.
//! - `rollout` has overviews of many environments and many changes. `counted_gaps` keeps its counts.
//! - `lookup` is what they all read. Its indexes are in memory and derived, so they need no format: `plimsoll_server::projections::artifact_index` and
//!   `package_index`.
//!
//! The conventions that join these are in `plimsoll_ledger_domain::whereabouts` and `plimsoll_conventions::history`.

mod answer_builder;
mod artifact_rows;
mod asked_change;
mod branch_steps;
pub(crate) mod comparison;
mod comparison_route;
pub mod comparisons_in_progress;
pub mod counted_gaps;
mod deployment_steps;
pub(crate) mod explanation;
mod located_change;
pub mod lookup;
pub mod merge_times;
pub mod metrics;
mod not_found;
mod origin_steps;
pub(crate) mod reported_merges;
mod rollout;
pub mod routes;
mod row_summary;
mod search;
pub(crate) mod sides;
mod source;
mod stack;
pub mod state;
#[cfg(test)]
mod tests;
mod verdict;

use plimsoll_ledger_wire::http::v1::Whereabouts;
use plimsoll_server::http::error::ApiError;

use self::answer_builder::AnswerBuilder;
use self::asked_change::AskedChange;
use self::lookup::Lookup;
use self::search::{MATCHES_MAX, Match, all_belong_to, search};

/// The answer for a text, without its age; `None` if nothing matches. `repository` narrows the rows of an artifact.
pub(crate) async fn answer(
    lookup: &Lookup<'_>,
    text: &str,
    repository: Option<&str>,
) -> Result<Option<Whereabouts>, ApiError> {
    let mut found = answer_as_fetched(lookup, text, repository).await?;
    if lookup.fetch_missing().await {
        found = answer_as_fetched(lookup, text, repository).await?;
    }
    Ok(found)
}

async fn answer_as_fetched(
    lookup: &Lookup<'_>,
    text: &str,
    repository: Option<&str>,
) -> Result<Option<Whereabouts>, ApiError> {
    let search::Matches { mut known, guessed, artifact } = search(lookup, text).await?;
    if let Some(guessed) = guessed {
        let answer = follow(lookup, &guessed).await?;
        if known.is_empty() {
            return Ok(answer);
        }
        known.extend(answer.map(|_| guessed));
    }
    let without_steps = || Whereabouts { of: text.to_owned(), ..Whereabouts::default() };
    let mut answer = match &known[..] {
        [] => None,
        [only] => follow(lookup, only).await?,
        several => {
            let matches = several.iter().take(MATCHES_MAX).map(Match::to_json).collect();
            Some(Whereabouts { matches, ..without_steps() })
        }
    };
    if let Some((id, artifact)) = artifact.filter(|(_, artifact)| all_belong_to(&known, artifact)) {
        artifact_rows::add(lookup, &id, &artifact, repository, answer.get_or_insert_with(without_steps)).await?;
    }
    Ok(answer)
}

/// The answer for one match; `None` if it has no step.
async fn follow(lookup: &Lookup<'_>, found: &Match) -> Result<Option<Whereabouts>, ApiError> {
    let mut answer = AnswerBuilder::default();
    let change = match found {
        Match::PullRequest(id) => AskedChange::of_pull_request(lookup, id.clone())?,
        Match::Commit(commit) => AskedChange::of_commit(lookup, commit.clone()).await?,
        Match::Package(package) => AskedChange::of_package(lookup, package).await?,
        Match::Directive(directive) => {
            origin_steps::add_draft(directive, &mut answer);
            return Ok(answer.finish(directive.id.to_string(), None));
        }
        Match::Artifact(id, artifact) => {
            origin_steps::add_artifact_without_pull_request(id, artifact, &mut answer);
            return Ok(answer.finish(id.to_string(), None));
        }
    };
    origin_steps::add_steps(lookup, &change, &mut answer).await?;
    deployment_steps::add_steps_from_merge(lookup, &change, &mut answer).await?;
    let (name, url) = change.pull_request.map_or((None, None), |id| (id.name, id.url));
    Ok(answer.finish(name.map_or_else(|| found.to_json().of, |name| name.to_string()), url))
}
