//! Answers "where is my change?" from this node's copies of both planes and of the repositories. It writes nothing, and asks no other node.
//!
//! - `search` finds what a text names, `change` connects that with its pull request and its commit, and `trail` follows it through a history.
//! - `origin`, `landing`, `verdict` and `delivery` add the steps to a `report`: asked for and tracked; merged and released; validated;
//!   packaged and running. `not_found` says why there is none.
//! - `comparison` is the same backwards: the changes between two `sides`. `evidence` has the words of both.
//! - `metrics` measures each environment with such comparisons, which `merge_times` caches.
//! - `rollout` has overviews of many environments and many changes.
//! - `lookup` is what they all read. Its indexes are in memory and derived, so they need no format: `crate::projections::artifact_index` and
//!   `package_index`.
//!
//! The conventions that join these are in `plimsoll_domain::whereabouts` and `plimsoll_domain::history`.

mod change;
pub(crate) mod comparison;
mod comparison_route;
mod delivery;
pub(crate) mod evidence;
mod landing;
pub(crate) mod lookup;
pub(crate) mod merge_times;
pub(crate) mod metrics;
mod not_found;
mod origin;
mod report;
pub(crate) mod reported_merges;
mod rollout;
pub(crate) mod routes;
mod search;
pub(crate) mod sides;
mod source;
#[cfg(test)]
mod tests;
mod trail;
mod verdict;

use plimsoll_wire::http::v1::Whereabouts;

use self::change::Change;
use self::lookup::{Lookup, LookupError};
use self::report::{Report, stale};
use self::search::{MATCHES_MAX, Match, search};
use self::trail::Trail;

/// The answer for a text, without its age; `None` if nothing matches.
pub(crate) async fn answer(lookup: &Lookup<'_>, text: &str) -> Result<Option<Whereabouts>, LookupError> {
    let first = answer_as_fetched(lookup, text).await?;
    if lookup.fetch_missing().await { answer_as_fetched(lookup, text).await } else { Ok(first) }
}

async fn answer_as_fetched(lookup: &Lookup<'_>, text: &str) -> Result<Option<Whereabouts>, LookupError> {
    let search::Matches { mut known, guessed } = search(lookup, text).await?;
    if let Some(guessed) = guessed {
        let answer = follow(lookup, &guessed).await?;
        if known.is_empty() {
            return Ok(answer);
        }
        known.extend(answer.map(|_| guessed));
    }
    match &known[..] {
        [] => Ok(None),
        [only] => follow(lookup, only).await,
        several => {
            let matches = several.iter().take(MATCHES_MAX).map(Match::to_json).collect();
            Ok(Some(Whereabouts { of: text.to_owned(), matches, ..Whereabouts::default() }))
        }
    }
}

/// `None` if there is no step.
async fn follow(lookup: &Lookup<'_>, found: &Match) -> Result<Option<Whereabouts>, LookupError> {
    let mut report = Report::default();
    let change = match found {
        Match::PullRequest(id) => Change::of_pull_request(lookup, id.clone())?,
        Match::Commit(commit) => Change::of_commit(lookup, commit.clone()).await?,
        Match::Package(package) => Change::of_package(lookup, package).await?,
        Match::Directive(directive) => {
            origin::add_draft(directive, &mut report);
            return Ok(report.into_answer(directive.id.to_string(), None));
        }
        Match::Artifact(id, artifact) => {
            origin::add_artifact_without_pull_request(id, artifact, &mut report);
            return Ok(report.into_answer(id.to_string(), None));
        }
    };
    origin::add_steps(lookup, &change, &mut report).await?;
    let trails = Trail::all_of(lookup, &change).await?;
    let landings = landing::add_steps(lookup, &change, &trails, &mut report).await?;
    delivery::add_steps(lookup, &change, &trails, &landings, &mut report).await?;
    report.stale_history =
        trails.iter().map(|trail| &**trail.repository).chain(change.followed(lookup)).find_map(stale);
    let (name, url) = change.pull_request.map_or((None, None), |id| (id.name, id.url));
    Ok(report.into_answer(name.map_or_else(|| found.to_json().of, |name| name.to_string()), url))
}
