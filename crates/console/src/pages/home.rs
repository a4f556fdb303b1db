//! The first page: the search, the counts by status, the regions, what needs attention, the environments, and what has happened lately.

use futures_util::join;
use maud::{Markup, Render, html};
use plimsoll_ledger_wire::http::v1::{
    Repository, RepositoryPage, RepositoryState, RolloutEnvironmentList, ValidationQueue, ValidationQueuePage,
};
use plimsoll_wire::http::v1::{ActivityKind, ActivityList, ActivityState, LedgerState};

use super::{artifacts, builds, cards, cluster, conflicts, lately};
use crate::api::Read;
use crate::context::Context;
use crate::links::{self, Url};
use crate::page::Page;
use crate::parts;
use crate::regions::{self, Health};

const CARDS_MAX: usize = 8;
const RED_QUEUES_MAX: usize = 10;
const FAILING_REPOSITORIES_MAX: usize = 10;

const ARTIFACT_COMMANDS: [(&str, &str); 2] = [("Documents", parts::FIRST_TRACK), ("Artifact", parts::FIRST_POST)];
const LEDGER_COMMANDS: [(&str, &str); 2] = [("Directive", parts::FIRST_DIRECTIVE), ("Package", parts::FIRST_PUSH)];

/// A part that cannot be read says so, and leaves the others in place.
pub(crate) async fn page(context: &Context) -> Read<Page> {
    let (activity, counts, environments, attention) =
        join!(lately::read(context), artifacts::counts(context), environments(context), attention(context));
    // With `anon_projections`, a visitor without a session may read only the artifacts and the regions.
    let activity = match activity {
        Err(problem) if problem.status == 401 => None,
        activity => Some(activity),
    };
    let example = activity.iter().flatten().find_map(example);
    let main = html! {
        form.find role="search" action=(links::WHERE) {
            h1 { label for="q" { (context.search_title()) } }
            p #q-help .soft {
                @if context.has_only_projections() { "Enter words from the title or the id of a spec" }
                @else { "Enter a title, environment, commit, spec, package or pull request" }
                @if let Some(url) = example { ", such as " (parts::pull_request(url)) }
            }
            div {
                input #q type="search" name="q" aria-describedby="q-help" aria-keyshortcuts="Control+K Meta+K" autocomplete="off"
                    spellcheck="false" required;
                button.button { "Find" }
            }
        }
        @match &counts {
            Ok(Some(counts)) => section #statuses { h2 { "Artifacts" } (counts) },
            Ok(None) => {},
            Err(problem) => section #statuses { h2 { "Artifacts" } p.nothing { (parts::detail(&problem.detail)) } },
        }
        section #contact { (cluster::summary(context)) }
        @if let Some(activity) = &activity {
            section #attention { h2 { "Needs attention" } (attention) }
            (environments)
            section #lately {
                @match activity {
                    Ok(activity) if activity.items.is_empty() && matches!(counts, Ok(None)) => (first_commands(context)),
                    Ok(activity) => {
                        h2 { "Lately" }
                        ol.rows.close { @for item in &activity.items { (lately::row(context, item)) } }
                        p.more { a href=(links::ACTIVITY) { "All writes" } " to artifacts, by author and time" }
                    },
                    Err(problem) => { h2 { "Lately" } p.nothing { (parts::detail(&problem.detail)) } },
                }
            }
        } @else {
            section { p.nothing { a href=(links::SIGN_IN) { "Sign in" } " to see what needs attention, and the latest changes." } }
        }
    };
    Ok(Page::new(context.search_title(), main))
}

fn has_ledger(context: &Context) -> bool {
    !context.has_only_projections() && context.nodes.ledger_state() != Some(LedgerState::None)
}

/// Empty if they cannot be read: the section above says what is wrong with the ledger.
async fn environments(context: &Context) -> Markup {
    let list: RolloutEnvironmentList =
        context.api.get(cards::api_url().with("limit", CARDS_MAX)).await.unwrap_or_default();
    html! {
        @if !list.items.is_empty() {
            section #environments {
                h2 { "Environments" }
                (cards::list(context, &list.items))
                @if list.total > CARDS_MAX as u64 { p.after { a href=(links::ENVIRONMENTS) { "All " (list.total) " environments" } } }
            }
        }
    }
}

/// The pull request that was merged last.
fn example(activity: &ActivityList) -> Option<&str> {
    activity
        .items
        .iter()
        .find(|item| item.kind() == ActivityKind::PullRequest && item.state() == ActivityState::Merged)
        .map(|item| &*item.name)
}

fn first_commands(context: &Context) -> Markup {
    let of_ledger = LEDGER_COMMANDS.into_iter().filter(|_| has_ledger(context));
    html! {
        h2 { "Nothing here yet" }
        @if let Some(readable) = context.rights.readable.listed() {
            p { "No artifact has an id that begins with " (parts::prefixes(readable)) "." }
        } @else {
            p { "Each of these commands adds some data:" }
            ol.rows.commands {
                @for (what, command) in ARTIFACT_COMMANDS.into_iter().chain(of_ledger) {
                    li { span.what { (what) } p.fact.command { (parts::command(command, &format!("the command: {what}"))) } }
                }
            }
        }
    }
}

async fn attention(context: &Context) -> Markup {
    let regions = regions::of(&context.nodes);
    let (mut rows, mut unknown) = (Vec::new(), Vec::new());
    let queues = red_queues(context, &mut rows).await.unwrap_or_else(|problem| {
        unknown.push(("Red queues", problem));
        0
    });
    match failing_repositories(context).await {
        Ok(failing) => rows.extend(failing),
        Err(problem) => unknown.push(("Repositories", problem)),
    }
    rows.extend(cluster_troubles(context));
    match conflicts::needing_attention(context).await {
        Ok(conflicts) => rows.extend(conflicts),
        Err(problem) => unknown.push(("Conflicts", problem)),
    }
    html! {
        @if !rows.is_empty() {
            ol.rows { @for row in rows { (row) } }
        } @else if unknown.is_empty() {
            p.nothing {
                span.good { (parts::icon("green")) } " Nothing."
                @if queues > 0 { " No queue is red." }
                @if !regions.is_empty() { " All regions are up to date." }
            }
        }
        @for (what, problem) in unknown { p.nothing.soft { (what) " cannot be shown. " (parts::detail(&problem.detail)) } }
    }
}

/// A node that is cut off says so in one row, in place of one for each region and one for the ledger.
fn cluster_troubles(context: &Context) -> Vec<Markup> {
    let nodes = &context.nodes;
    let row = |what: &str, trouble: &dyn Render, consequence: Markup| {
        html! {
            li data-key=(what) {
                span.what.odd { (parts::icon("odd")) " " (what) }
                div.fact { p { a href=(links::CLUSTER) { (trouble) } } p { (consequence) } }
            }
        }
    };
    let mut rows = Vec::from_iter(
        regions::node_trouble(nodes).map(|(trouble, consequence)| row("Node", &trouble, html! { (consequence) })),
    );
    let ledger = regions::ledger_trouble(nodes).filter(|_| has_ledger(context));
    if regions::is_isolated(nodes)
        && let Some(isolation) = regions::headline(context)
    {
        let consequence = html! {
            "It answers from its own data. "
            @if ledger.is_some() { (regions::ledger_consequence(context)) } @else { "Their latest changes may be missing here." }
        };
        rows.push(row("Cut off", &isolation, consequence));
    } else {
        rows.extend(ledger.map(|trouble| row("Ledger", &trouble, regions::ledger_consequence(context))));
        let troubled = regions::of(nodes).into_iter().filter(|region| region.health != Health::UpToDate);
        rows.extend(troubled.map(|region| region.attention(context)));
    }
    rows
}

/// Adds their rows, and returns the number of all queues.
async fn red_queues(context: &Context, rows: &mut Vec<Markup>) -> Read<usize> {
    let (mut queues, mut next) = (Vec::<ValidationQueue>::new(), None);
    while has_ledger(context) {
        let page: ValidationQueuePage =
            context.api.get(Url::new(builds::QUEUES).with("limit", 1_000).with_some("page", next)).await?;
        queues.extend(page.items);
        next = page.next;
        if next.is_none() {
            break;
        }
    }
    let red: Vec<_> = queues.iter().filter(|queue| builds::is_red(queue)).collect();
    for queue in red.iter().take(RED_QUEUES_MAX) {
        let failed = builds::latest_failure(context, queue).await?;
        rows.push(html! {
            li {
                span.what.bad { (parts::icon("red")) " Trunk" } " "
                (context.recorded(&queue.name, failed.as_ref().map(|failed| &*failed.state_since)).await)
                div.fact {
                    p { a href=(links::queue(&queue.name)) { bdi { (queue.name) } " is red" } }
                    p { @if let Some(failed) = &failed { (builds::failure(queue, failed)) " " } (builds::last_green(queue)) }
                }
            }
        });
    }
    if red.len() > RED_QUEUES_MAX {
        rows.push(html! { li { p.fact { a href=(links::TRUNK) { (red.len()) " red queues in total" } } } });
    }
    Ok(queues.len())
}

async fn failing_repositories(context: &Context) -> Read<Vec<Markup>> {
    let (mut failing, mut next) = (Vec::<Repository>::new(), None);
    while has_ledger(context) {
        let page: RepositoryPage =
            context.api.get(Url::new("/repositories").with("limit", 1_000).with_some("page", next)).await?;
        failing.extend(page.items.into_iter().filter(|one| one.state() == RepositoryState::Failing));
        next = page.next;
        if next.is_none() {
            break;
        }
    }
    let rows = failing.iter().take(FAILING_REPOSITORIES_MAX).map(|Repository { name, error, fetched_at, .. }| {
        html! {
            li {
                span.what.odd { (parts::icon("odd")) " Git" } " "
                div.fact {
                    p { "This node cannot read " bdi { (name.as_deref().unwrap_or("the repository of a queue")) } }
                    p {
                        @if let Some(error) = error { bdi { (parts::detail(error)) } }
                        @if let Some(at) = fetched_at { " The last fetch was " (context.ago(at)) "." }
                    }
                }
            }
        }
    });
    let more = html! {
        li data-key="repositories" { p.fact { (failing.len()) " repositories cannot be read. " code { "plimsoll repositories" } " lists them." } }
    };
    Ok(rows.chain((failing.len() > FAILING_REPOSITORIES_MAX).then_some(more)).collect())
}
