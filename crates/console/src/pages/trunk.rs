//! The queues, and the first-parent line of one of them with its verdicts.

use http::StatusCode;
use maud::{Markup, html};
use plimsoll_ledger_wire::http::v1::{
    Colour, ProjectVerdictPage, RequestState, RolloutEnvironment, RolloutEnvironmentList, RunnerKind, ValidationCommit,
    ValidationCommitPage, ValidationQueue, ValidationQueuePage, ValidationRequest, ValidationWhy,
};
use plimsoll_server::http::brief_reads::briefly;

use super::{builds, cards};
use crate::api::Read;
use crate::context::Context;
use crate::links::{self, Url};
use crate::page::Page;
use crate::parts::Badge;
use crate::{parts, words};

const QUEUE_ROWS: usize = 25;
const COMMIT_ROWS: usize = 24;
const BROKEN_PROJECTS_MAX: usize = 20;

/// Without `queue`, the line is that of the first queue that is red, or else whose newest commit is not green.
pub(crate) async fn page(context: &Context) -> Read<Page> {
    let listed = Url::new(builds::QUEUES).with("limit", QUEUE_ROWS).with_some("page", context.query.get("page"));
    let queues: ValidationQueuePage = context.api.get(listed).await?;
    let project = context.query.trimmed("project");
    let worst = queues.items.iter().min_by_key(|queue| (!builds::is_red(queue), queue.commits_since_green == Some(0)));
    let chosen = context.query.get("queue").or(worst.map(|queue| &*queue.name));
    let Some(chosen) = chosen else {
        let help = html! {
            p { "A queue is a branch that is built after each merge. Name it in the configuration of the nodes, under " code { "[[validation.queues]]" } "." }
        };
        return Ok(Page::state(StatusCode::OK, "Trunk", &html! { "No queue is configured." }, &help));
    };
    let chosen: ValidationQueue = context.api.get(builds::api_url(chosen).with_some("project", project)).await?;
    // A link to one queue shows that alone, so that its line is in view.
    let is_one = context.query.get("queue").is_some() || project.is_some();
    let mut rows = Vec::new();
    for queue in if is_one { std::slice::from_ref(&chosen) } else { &queues.items } {
        rows.push(queue_row(context, queue).await?);
    }
    let main = html! {
        header.head {
            @if is_one && queues.items.len() > 1 { p.soft { a href=(links::TRUNK) { "All queues" } } }
            h1 { "Trunk" }
        }
        ol.rows aria-label="Queues" { @for row in rows { (row) } }
        @if !is_one { (parts::more(Url::new(links::TRUNK), queues.next.as_deref(), "More queues")) }
        (line(context, &chosen).await?)
    };
    Ok(Page::new(if is_one { &chosen.name } else { "Trunk" }, main))
}

async fn queue_row(context: &Context, queue: &ValidationQueue) -> Read<Markup> {
    let project = queue.project.as_ref();
    let failed =
        if builds::is_red(queue) && project.is_none() { builds::latest_failure(context, queue).await? } else { None };
    let green = queue.last_green.as_ref().filter(|_| !builds::is_red(queue));
    let since = failed.as_ref().map(|failed| &*failed.state_since).or(green.map(|green| &*green.since));
    let why: Option<ValidationWhy> = match queue.head.as_ref().filter(|head| head.degree.is_none() || project.is_some())
    {
        Some(_) => context.api.find(builds::api_url(&queue.name).path("/why").with_some("project", project)).await?,
        None => None,
    };
    Ok(html! {
        li {
            span.what { (parts::verdict(badge_of(queue))) } " " (context.recorded(&queue.name, since).await)
            div.fact {
                p { (parts::link(&links::queue(&queue.name), &queue.name)) @if queue.paused { " " span.pill { "paused" } } }
                @if let Some(error) = &queue.source_error { p.bad { "The branch cannot be read: " bdi { (error) } } }
                @if let Some(failed) = &failed { p { (builds::failure(queue, failed)) } (broken_projects(context, queue, failed).await?) }
                @if let Some(warning) = &queue.warning { p.bad { bdi { (words::sentence(warning)) } } }
                @if let Some(why) = why {
                    p { @if project.is_none() { "The newest commit has no verdict: " } (builds::with_age(context, &why.message)) }
                }
                p.soft { (builds::last_green(queue)) }
            }
        }
    })
}

async fn broken_projects(context: &Context, queue: &ValidationQueue, failed: &ValidationRequest) -> Read<Markup> {
    let Some(results) = &failed.results else { return Ok(html! {}) };
    let url = builds::api_url(&queue.name).path(&format!("/requests/{}/projects", failed.number));
    let broken: ProjectVerdictPage =
        context.api.get(url.with("colour", "red").with("limit", BROKEN_PROJECTS_MAX)).await?;
    Ok(html! {
        @if let Some(error) = &results.error { p.bad { "Its results cannot be read: " bdi { (error) } } }
        @if !broken.items.is_empty() {
            p {
                "Broken: "
                @for (place, project) in broken.items.iter().enumerate() {
                    @if place > 0 { ", " }
                    (parts::link(&links::queue(&queue.name).with("project", &project.name), &project.name))
                }
                @if broken.next.is_some() { ", and more" } "."
            }
        }
    })
}

async fn line(context: &Context, queue: &ValidationQueue) -> Read<Markup> {
    let project = queue.project.as_ref();
    let url = builds::api_url(&queue.name).path("/commits").with_some("project", project).with("limit", COMMIT_ROWS);
    let commits: ValidationCommitPage = context.api.get(url.with_some("page", context.query.get("commits"))).await?;
    let deployed = cards::api_url().with_some("repository", queue.repository.as_ref());
    let environments: RolloutEnvironmentList = briefly(context.api.find(deployed)).await?.unwrap_or_default();
    let mut rows = Vec::new();
    let mut has_projects = project.is_some();
    for commit in &commits.items {
        let request = builds::request(context, &queue.name, commit.request_id.as_deref()).await?;
        has_projects |= request.as_ref().is_some_and(|request| request.results.is_some());
        rows.push(commit_row(context, queue, commit, request.as_ref(), &environments.items));
    }
    Ok(html! {
        section #line {
            h2 { bdi { (queue.name) } @if let Some(project) = project { ", for " bdi { (project) } } }
            @if has_projects { (project_form(queue)) }
            @if rows.is_empty() { p.nothing { "No commit has been ingested yet." } } @else { ol.rows.close.line { @for row in rows { (row) } } }
            @if let Some(next) = commits.next { p.more { a href=(links::queue(&queue.name).with_some("project", project).with("commits", next)) rel="next" { "Older commits" } } }
        }
    })
}

fn project_form(queue: &ValidationQueue) -> Markup {
    html! {
        form.filter aria-label="Project" action=(links::TRUNK) {
            input type="hidden" name="queue" value=(queue.name);
            input type="search" name="project" value=[queue.project.as_ref()] aria-label="Project" placeholder="Project"
                autocomplete="off" spellcheck="false";
            button.button.quiet { "Show" }
        }
    }
}

fn commit_row(
    context: &Context,
    queue: &ValidationQueue,
    commit: &ValidationCommit,
    request: Option<&ValidationRequest>,
    environments: &[RolloutEnvironment],
) -> Markup {
    let is_external = queue.runner() == RunnerKind::External;
    let is_red_as_a_whole = request.is_some_and(|request| request.state() == RequestState::Failed);
    let state = if is_external && commit.degree.is_none() { Badge::NotReported } else { state_of(commit, request) };
    let duration = request.filter(|_| !is_external).and_then(|request| builds::duration(request.attempts.last()?));
    let runs_it = |one: &&RolloutEnvironment| one.runs.as_ref().is_some_and(|runs| runs.commit == commit.commit);
    let is_last_green = queue.last_green.as_ref().is_some_and(|green| green.commit == commit.commit);
    let remark = match state {
        Badge::Red => Some("Failed"),
        Badge::Green if is_red_as_a_whole => Some("Green for this project, although the build failed"),
        _ if is_red_as_a_whole && queue.project.is_some() => Some("No verdict for this project, and the build failed"),
        Badge::Flaky => Some("Passed after a failure"),
        Badge::GivenUp => Some("No build finished"),
        Badge::Building => Some("Running"),
        _ => None,
    };
    html! {
        li.here[is_last_green] {
            span.what { (parts::verdict(state)) } " " (context.when(Some(&commit.committed_at), None))
            p.fact {
                (parts::commit(&commit.commit)) " "
                span {
                    bdi { (commit.title) } " "
                    span.soft {
                        "by " bdi { (commit.author) }
                        @if let Some(duration) = duration { ", built in " span.nowrap { (duration) } }
                        @if let Some(request) = request.filter(|_| remark.is_none()) { ". " span.nowrap { (builds::logs(&queue.name, request)) } }
                    }
                    @for environment in environments.iter().filter(runs_it) {
                        " " a.pill href=(links::environment(&environment.name)) title="It runs this commit" { bdi { (cards::short_name(environment)) } }
                    }
                    @if let Some((remark, request)) = remark.zip(request) {
                        br; span.soft { (remark) @if state != Badge::Building { (builds::cause(request)) } ". " (builds::logs(&queue.name, request)) }
                    }
                }
            }
            @if is_last_green { span.mark { "Last green" } }
        }
    }
}

fn badge_of(queue: &ValidationQueue) -> Badge {
    match queue.colour() {
        Some(Colour::Green) => Badge::Green,
        Some(Colour::Red) => Badge::Red,
        _ if queue.runner() == RunnerKind::External => Badge::NotReported,
        _ => Badge::NeverChecked,
    }
}

fn state_of(commit: &ValidationCommit, request: Option<&ValidationRequest>) -> Badge {
    let is_building =
        request.and_then(|request| request.attempts.last()).is_some_and(|attempt| attempt.ended_at.is_none());
    match (commit.degree, request.map(ValidationRequest::state)) {
        (Some(degree), _) if degree > 0.0 => Badge::Red,
        (Some(_), _) if request.is_some_and(|request| request.flaky) => Badge::Flaky,
        (Some(_), _) => Badge::Green,
        (None, Some(RequestState::Processing)) if is_building => Badge::Building,
        (None, Some(RequestState::Accepted | RequestState::Processing)) => Badge::Waiting,
        (None, Some(RequestState::GivenUp)) => Badge::GivenUp,
        (None, Some(RequestState::Cancelled)) => Badge::Cancelled,
        (None, _) => Badge::NeverChecked,
    }
}
