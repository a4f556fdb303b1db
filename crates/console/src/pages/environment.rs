//! One environment: what runs there, what waits for it, and what each deployment brought.

use maud::{Markup, html};
use plimsoll_ledger_wire::http::v1::{
    Comparison, Deployment, DeploymentPage, RolloutEnvironment, RolloutEnvironmentList, SideKind,
};
use plimsoll_server::http::passive_reads::passively;

use super::{cards, comparison};
use crate::api::Read;
use crate::context::Context;
use crate::links::{self, Url};
use crate::page::Page;
use crate::parts;

/// Each row costs a comparison.
const DEPLOYMENT_ROWS: usize = 10;

/// How many changes of a comparison are shown in place.
const CHANGE_ROWS: usize = 10;

pub(crate) async fn page(context: &Context) -> Read<Page> {
    let name = context.query.get("name").unwrap_or_default();
    let url = |limit: usize| Url::new("/environments").name(name).path("/history").with("limit", limit);
    let page = context.query.get("page");
    let Some(DeploymentPage { mut items, next }) =
        context.api.find(url(DEPLOYMENT_ROWS).with_some("page", page)).await?
    else {
        let help = html! { a href=(links::ENVIRONMENTS) { "Show all environments" } };
        return Ok(Page::not_found(name, "There is no such environment.", &help));
    };
    // The last row is compared with the first of the next page.
    if let Some(next) = &next {
        items.extend(context.api.get::<DeploymentPage>(url(1).with("page", next)).await?.items);
    }
    let listed: RolloutEnvironmentList = context.api.get(cards::api_url().with("name", name)).await?;
    let environment = listed.items.first();
    let repository = environment.and_then(|one| one.repository.as_deref());

    let mut rows = Vec::new();
    for (place, deployment) in items.iter().enumerate().take(DEPLOYMENT_ROWS) {
        let before = items.get(place + 1);
        let compared = match before.and_then(cards::digits).zip(cards::digits(deployment)) {
            Some((from, to)) => passively(compare(context, repository, &from, &to)).await?,
            None => None,
        };
        rows.push(row(context, deployment, before, compared.as_ref()));
    }
    let main = html! {
        header.head {
            p.soft { (parts::link(&links::environments(repository), repository.unwrap_or("Environments"))) }
            h1 { bdi { (name) } }
            @match environment {
                Some(environment) => (state(context, environment)),
                None => p.lead { "This environment was deleted, or another one stands in for it. Its history stays." },
            }
        }
        @if let Some(environment) = environment.filter(|_| page.is_none()) { (waiting(context, environment).await?) }
        section #history {
            h2 { "Deployments" }
            ol.rows { @for row in rows { (row) } }
            (parts::more(links::environment(name), next.as_deref(), "Older deployments"))
        }
    };
    Ok(Page::new(name, main))
}

fn state(context: &Context, RolloutEnvironment { current, runs, gap, .. }: &RolloutEnvironment) -> Markup {
    html! {
        p.lead {
            "Running " (cards::version(current, runs.as_ref())) " for " (context.lasting(&current.deployed_at)) ". "
            @if let Some(gap) = gap { (cards::summary(gap)) "." }
            @if runs.is_none() { "That is no commit of a repository that this node follows." }
        }
        (cards::doubt(current))
        @if current.pending { p { "This deployment is pending: other nodes show it once this one has a quorum again." } }
        @if let Some(url) = &current.url { p.soft { (parts::external(url, url)) } }
    }
}

async fn waiting(
    context: &Context,
    RolloutEnvironment { repository, runs, gap, .. }: &RolloutEnvironment,
) -> Read<Markup> {
    let Some((runs, gap)) = runs.as_ref().zip(gap.as_ref()).filter(|(_, gap)| gap.arrives + gap.leaves > 0) else {
        return Ok(html! {});
    };
    let compared = compare(context, repository.as_deref(), &runs.commit, &gap.to.commit).await?;
    Ok(html! {
        section #waiting {
            h2 {
                "What a deployment of "
                @match gap.to.kind() {
                    SideKind::Green => "last green",
                    SideKind::Environment => { "the version in " (parts::link(&links::environment(&gap.to.name), &gap.to.name)) },
                    _ => bdi { (gap.to.name) },
                }
                " would change"
            }
            @if let Some(compared) = compared { (comparison::rows(context, &compared)) (comparison::rest(&compared)) }
        }
    })
}

fn row(
    context: &Context,
    deployment: &Deployment,
    before: Option<&Deployment>,
    compared: Option<&Comparison>,
) -> Markup {
    html! {
        li data-key=(deployment.deployed_at) {
            span.what { (cards::version(deployment, compared.map(|compared| &compared.to))) (cards::pending(deployment)) } " "
            (context.when(Some(&deployment.deployed_at), None))
            div.fact {
                p {
                    @match compared {
                        Some(compared) => (comparison::outcome(compared)),
                        None if before.is_none() => "The first deployment.",
                        None => "Its changes are not known.",
                    }
                    span.soft {
                        " Reported by " bdi { (deployment.deployed_by) }
                        @if let Some((id, name)) = deployment.package_id.as_ref().zip(deployment.package_name.as_ref()) {
                            ", with the package " (parts::link(&links::package(id), name))
                        }
                        "."
                    }
                }
                @if let Some(compared) = compared { (comparison::lines(compared)) (comparison::rest(compared)) }
            }
        }
    }
}

/// `None` if a commit is unknown, or if the two are too far apart.
async fn compare(context: &Context, repository: Option<&str>, from: &str, to: &str) -> Read<Option<Comparison>> {
    match context.api.get(comparison::of_commits("/compare", repository, from, to).with("limit", CHANGE_ROWS)).await {
        Err(problem) if matches!(problem.status, 400 | 404 | 422) => Ok(None),
        compared => compared.map(Some),
    }
}
