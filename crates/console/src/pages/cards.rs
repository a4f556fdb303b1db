//! The cards of environments: what runs in each, and how many changes wait for it.

use maud::{Markup, html};
use plimsoll_ledger_domain::whereabouts::{CommitRef, EnvironmentPrefix, RepositoryName};
use plimsoll_ledger_wire::http::v1::{ComparisonSide, Deployment, RolloutEnvironment, RolloutGap, SideKind};

use crate::context::Context;
use crate::links::{self, Url};
use crate::{parts, words};

pub(super) fn api_url() -> Url {
    Url::new("/rollout/environments")
}

/// Cards name their repositories if those differ.
pub(super) fn list(context: &Context, environments: &[RolloutEnvironment]) -> Markup {
    let mut repositories = environments.iter().filter_map(|one| one.repository.as_ref());
    let is_mixed = repositories.next().is_some_and(|first| repositories.any(|other| other != first));
    html! {
        ol.places aria-label="Environments" {
            @for environment in environments {
                @let RolloutEnvironment { name, current, repository, runs, gap } = environment;
                li {
                    h2 { (parts::link(&links::environment(name), short_name(environment))) (pending(current)) }
                    @if let Some(repository) = repository.as_ref().filter(|_| is_mixed) { p.soft { bdi { (repository) } } }
                    p { (version(current, runs.as_ref())) " " span.soft { "for " (context.lasting(&current.deployed_at)) } }
                    (doubt(current))
                    @match gap {
                        Some(gap) if gap.arrives + gap.leaves == 0 => p { (summary(gap)) },
                        Some(gap) => p { a href={ (links::environment(name)) "#waiting" } { (summary(gap)) } },
                        None if runs.is_none() => p.soft { "Not a known commit" },
                        None => {},
                    }
                }
            }
        }
    }
}

/// `production` for a forge's `acme/web/production`.
pub(super) fn short_name(RolloutEnvironment { name, repository, .. }: &RolloutEnvironment) -> &str {
    EnvironmentPrefix(repository.as_deref().map(RepositoryName::new).as_ref()).short_name(name).unwrap_or(name)
}

/// The release of a deployment, or else its commit, its image or its package.
pub(super) fn version(deployment: &Deployment, runs: Option<&ComparisonSide>) -> Markup {
    html! {
        @if let Some(tag) = runs.and_then(|runs| runs.tag.as_ref()) {
            bdi { (tag) }
        } @else if let Some(commit) = runs.map(|runs| runs.commit.clone()).or_else(|| digits(deployment)) {
            code { (format!("{commit:.7}")) }
        } @else if let Some(name) = deployment.image.as_ref().or(deployment.package_name.as_ref()) {
            bdi { (name) }
        }
    }
}

/// The commit of a deployment, without its repository.
pub(super) fn digits(deployment: &Deployment) -> Option<String> {
    Some(CommitRef::parse(deployment.commit.as_ref()?)?.digits().to_owned())
}

pub(super) fn pending(deployment: &Deployment) -> Markup {
    html! {
        @if deployment.pending { " " span.pill.pending title="Only this node knows it, until it has a quorum again" { "pending" } }
    }
}

pub(super) fn doubt(deployment: &Deployment) -> Markup {
    html! {
        @if let Some(doubt) = &deployment.doubt { p { span.odd { (parts::icon("odd")) } " " bdi { (words::sentence(doubt)) } } }
    }
}

/// `The next deployment adds 2 changes and removes 1`.
pub(super) fn summary(RolloutGap { to, arrives, leaves }: &RolloutGap) -> Markup {
    html! {
        @match (*arrives, *leaves) {
            (0, 0) if to.kind() == SideKind::Green => "Has all that is green",
            (0, 0) => { "Same as " bdi { (to.name) } },
            (0, leaves) => { "The next deployment removes " (words::count(leaves, "change")) },
            (arrives, leaves) => {
                "The next deployment adds " (words::count(arrives, "change"))
                @if leaves > 0 { " and removes " (words::number(leaves)) }
            },
        }
    }
}
