//! Answers "where is my change?" from this node's copies of both planes. It writes nothing, and asks no other node.
//!
//! - `search` finds what a text names, `change` connects that with its pull request and its commit, and `branches` finds it on the queues.
//! - `origin`, `landing` and `delivery` add the steps to a `report`: what was asked for and tracked; merged and validated; packaged and running.
//! - `lookup` is what they all read. Its three indexes are in memory and derived, so they need no format: `crate::projections::artifact_index`,
//!   `package_index` and `line_index`.
//!
//! The conventions that join these are in `plimsoll_domain::whereabouts`.

mod branches;
mod change;
mod delivery;
mod landing;
mod line_index;
pub(crate) mod lookup;
pub(crate) mod not_found_hint;
mod origin;
mod package_index;
mod report;
pub(crate) mod routes;
mod search;
#[cfg(test)]
mod tests;

use plimsoll_wire::http::v1::Whereabouts;

use self::change::Change;
use self::lookup::{Lookup, LookupError};
use self::report::Report;
use self::search::{MATCHES_MAX, Match, search};

/// The answer for a text, without its age; `None` if nothing matches.
pub(crate) async fn answer(lookup: &Lookup<'_>, text: &str) -> Result<Option<Whereabouts>, LookupError> {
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
    let landings = landing::add_steps(lookup, &change, &mut report).await?;
    delivery::add_steps(lookup, &change, &landings, &mut report).await?;
    let (name, url) = change.pull_request.map_or((None, None), |id| (id.name, id.url));
    Ok(report.into_answer(name.map_or_else(|| found.to_json().of, |name| name.to_string()), url))
}
