//! The steps of a change, by stage.

use maud::{Markup, html};
use plimsoll_ledger_wire::http::v1::{
    DirectiveRevision, EvidenceKind, Package, PullRequestState, StepKind, StepState, ValidationCommit, WhereStep,
    Whereabouts,
};

use super::{artifact, builds, changes, history};
use crate::api::Read;
use crate::context::Context;
use crate::links::{self, Url};
use crate::parts::{self, Badge};
use crate::words;

/// The first few directives and artifacts of a change are shown with their changes and their history.
const DETAILED_MAX: usize = 3;
const HISTORY_ROWS: usize = 6;

/// How many steps of a stage name the region that recorded them. Each takes a search among the events.
const WITH_REGION_MAX: usize = 100;

/// A kind of step, in the order of a change's way.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Stage {
    AskedFor,
    Spec,
    Merge,
    Trunk,
    Released,
    Packages,
    Running,
}

impl Stage {
    pub(super) const ALL: [Self; 7] =
        [Self::AskedFor, Self::Spec, Self::Merge, Self::Trunk, Self::Released, Self::Packages, Self::Running];

    pub(super) fn of(self, found: &Whereabouts) -> impl Iterator<Item = &WhereStep> + Clone {
        let kind = match self {
            Self::AskedFor => StepKind::AskedFor,
            Self::Spec => StepKind::Tracked,
            Self::Merge => StepKind::Merged,
            Self::Trunk => StepKind::Validated,
            Self::Released => StepKind::Released,
            Self::Packages => StepKind::Packaged,
            Self::Running => StepKind::Running,
        };
        found.steps.iter().filter(move |step| step.kind() == kind)
    }

    /// The word of `plimsoll where` for a change that has passed it.
    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::AskedFor => "Asked for",
            Self::Spec => "Tracked",
            Self::Merge => "Merged",
            Self::Trunk => "Green",
            Self::Released => "Released",
            Self::Packages => "Packaged",
            Self::Running => "Running",
        }
    }

    /// As in the command, a stage that is not passed is named by its state.
    pub(super) fn heading(self, found: &Whereabouts) -> Markup {
        let states: Vec<_> = self.of(found).map(WhereStep::state).collect();
        html! {
            @match (self, &states[..]) {
                (Self::Merge, [StepState::Open]) => "Open",
                (Self::Merge, [StepState::Closed]) => "Closed",
                (Self::Trunk, [only]) => (parts::verdict(badge(*only))),
                (Self::Trunk, [_, ..]) => "Validated",
                (Self::Running, [_, ..]) if !states.contains(&StepState::Running) => "Not running",
                _ => (self.name()),
            }
        }
    }

    /// What a stage that is still to come will show.
    pub(super) const fn outlook(self) -> &'static str {
        match self {
            Self::AskedFor | Self::Spec | Self::Merge | Self::Released => "",
            Self::Trunk => "The first green commit that includes this change",
            Self::Packages => "The first packages that include this change",
            Self::Running => "The environments that run this change",
        }
    }
}

/// The columns of a stage's row after its name.
pub(super) async fn rows(context: &Context, found: &Whereabouts, stage: Stage) -> Read<Markup> {
    if stage == Stage::Packages {
        return packages(context, found).await;
    }
    let mut lines = Vec::new();
    for (place, step) in stage.of(found).enumerate() {
        let fact = match stage {
            Stage::Spec if place < DETAILED_MAX => {
                lines.push(history(context, step).await?);
                continue;
            }
            Stage::Spec => html! { (artifact_link(step)) " " bdi { (step.state) } },
            Stage::AskedFor => asked_for(context, found, step, place).await?,
            Stage::Merge => merge(found, step),
            Stage::Trunk => validation(context, found, step).await?,
            Stage::Released => release(step),
            Stage::Packages | Stage::Running => running(step),
        };
        let subject = step.name.as_ref().or(found.pr_url.as_ref()).map_or("", String::as_str);
        let at = step.at.as_deref();
        let when = if place < WITH_REGION_MAX { context.recorded(subject, at).await } else { context.when(at, None) };
        lines.push(html! { li { (when) div.fact { (fact) } } });
    }
    Ok(html! { ol.lines { @for line in lines { (line) } } })
}

async fn asked_for(context: &Context, found: &Whereabouts, step: &WhereStep, place: usize) -> Read<Markup> {
    let id = step.name.as_deref().unwrap_or_default();
    let Some(version) = step.revision else {
        return Ok(html! { p { (parts::link(&links::directive(id), id)) " is a draft" } });
    };
    let (mut revision, mut comparison) = (None::<DirectiveRevision>, None);
    if place < DETAILED_MAX {
        revision = context.api.find(Url::new("/directives").name(id).path(&format!("/revisions/{version}"))).await?;
        comparison = context.api.changes(id, &version.to_string()).await.ok().flatten();
    }
    // A merge that was found on the branch may never have been reported.
    let is_merged = Stage::Merge.of(found).any(|merge| merge.state() == StepState::Merged);
    let state =
        revision.as_ref().map(|revision| if is_merged { PullRequestState::Merged.name() } else { &revision.pr_state });
    let link = links::revision(id, version);
    Ok(html! {
        p { (parts::link(&link, &format!("{id}, revision {version}"))) @if let Some(state) = state { " " (parts::pill(state)) } }
        @if let Some(comparison) = comparison { p.soft { a href={ (link) "#changes" } { (changes::summary(&comparison)) } } }
    })
}

/// The name of an artifact, and its latest statuses and links with the newest first.
async fn history(context: &Context, step: &WhereStep) -> Read<Markup> {
    let url = artifact::api_url(step.name.as_deref().unwrap_or_default()).path("/transitions");
    let entries = history::latest_statuses(context, url, HISTORY_ROWS).await?.items;
    let changes = history::statuses_and_links(&entries);
    let current = changes.iter().position(|change| change.status.is_some());
    Ok(html! {
        li { p.fact { (artifact_link(step)) } }
        @for (place, change) in changes.iter().enumerate() {
            li.this[Some(place) == current] data-key=(change.stamp) {
                (history::when(context, change))
                span.fact { @if let Some(status) = change.status { bdi { (status) } } @else { (history::description(context, change)) } }
            }
        }
    })
}

fn artifact_link(step: &WhereStep) -> Markup {
    let id = step.name.as_deref().unwrap_or_default();
    parts::named_artifact(id, step.title.as_deref())
}

fn merge(found: &Whereabouts, step: &WhereStep) -> Markup {
    let is_queue = step.name != step.branch || Stage::Trunk.of(found).any(|validated| validated.name == step.name);
    html! {
        @match (&step.commit, &step.name) {
            (Some(commit), Some(name)) => {
                @if step.state() == StepState::Reverted { "Reverted by " }
                code { (format!("{commit:.7}")) } " " (parts::copy(commit, &format!("commit {commit:.7}")))
                " on " @if is_queue { (parts::link(&links::queue(name), name)) } @else { bdi { (name) } }
                @if let Some(reason) = &step.reason { ", " bdi { (reason) } }
                @match step.evidence.as_ref().filter(|evidence| evidence.kind() == EvidenceKind::Revert) {
                    // The row begins with what the evidence says.
                    Some(revert) => {
                        @if let Some(number) = &revert.pull_request { ", in " (parts::link(&links::whereabouts(&revert.commit), number)) }
                        (doubt(step, ""))
                    },
                    None => (grounds(step, "")),
                }
            },
            (Some(_), None) => { "Merged as " bdi { (step.message) } },
            (None, _) => bdi { (words::sentence(&step.message)) },
        }
    }
}

async fn validation(context: &Context, found: &Whereabouts, step: &WhereStep) -> Read<Markup> {
    let queue = step.name.as_deref().unwrap_or_default();
    let request = builds::request(context, queue, step.request_id.as_deref()).await?;
    let merge = Stage::Merge.of(found).filter(|merge| merge.name == step.name).last();
    let own: Option<ValidationCommit> =
        match merge.and_then(|merge| merge.commit.as_ref()).filter(|own| Some(*own) != step.commit.as_ref()) {
            Some(commit) => context.api.find(builds::api_url(queue).path("/commits").id(commit)).await?,
            None => None,
        };
    Ok(html! {
        @if Stage::Trunk.of(found).count() > 1 { (parts::verdict(badge(step.state()))) " " }
        (parts::commit(step.commit.as_deref().unwrap_or_default()))
        " on " (parts::link(&links::queue(queue), queue))
        @if let Some(request) = request { " " span.soft { (builds::logs(queue, &request)) } }
        (grounds(step, ""))
        @if own.is_some_and(|own| own.degree > Some(0.0)) { p.soft { "Its own build failed. This later commit includes it." } }
    })
}

pub(super) const fn badge(state: StepState) -> Badge {
    match state {
        StepState::Green => Badge::Green,
        StepState::Red => Badge::Red,
        StepState::Building => Badge::Building,
        StepState::Waiting => Badge::Waiting,
        _ => Badge::NeverChecked,
    }
}

async fn packages(context: &Context, found: &Whereabouts) -> Read<Markup> {
    let mut packages: Vec<Package> = Vec::new();
    for id in Stage::Packages.of(found).filter_map(|step| step.package_id.as_deref()) {
        packages.extend(context.api.find(Url::new("/packages").id(id)).await?);
    }
    Ok(html! {
        ol.lines {
            li {
                @if let Some(first) = packages.first() { (context.recorded(&first.id, Some(&first.created_at)).await) }
                ul.items.fact { @for package in &packages { (parts::package_item(package)) } }
            }
        }
    })
}

fn release(step: &WhereStep) -> Markup {
    html! {
        @if step.state() == StepState::Reverted { "No longer in " }
        bdi { (step.name.as_deref().unwrap_or_default()) }
        @if step.state() == StepState::PreRelease { " " (parts::pill("pre-release")) }
        (grounds(step, ""))
    }
}

/// An environment, with a mark for whether it runs the change.
pub(super) fn environment(step: &WhereStep) -> Markup {
    let name = step.name.as_deref().unwrap_or_default();
    let (class, symbol, state) = match step.state() {
        StepState::Running => ("good", "green", "Running"),
        StepState::Unknown => ("odd", "odd", "Unknown"),
        _ => ("soft", "waiting", "Not running"),
    };
    html! {
        span.verdict.(class) role="img" aria-label=(state) title=(state) { (parts::icon(symbol)) } " "
        (parts::link(&links::environment(name), name))
    }
}

fn running(step: &WhereStep) -> Markup {
    html! {
        (environment(step))
        @if let Some(text) = step.reason.as_ref().or(step.tag.as_ref()) { bdi.soft { ": " (text) } }
        (grounds(step, step.reason.as_deref().unwrap_or_default()))
    }
}

/// The evidence and the doubt of a step, unless the row has `said` them.
fn grounds(step: &WhereStep, said: &str) -> Markup {
    html! {
        @if let Some(evidence) = step.evidence.as_ref().filter(|evidence| !said.contains(&evidence.message)) {
            ", " (parts::link(&links::whereabouts(&evidence.commit), &evidence.message))
        }
        (doubt(step, said))
    }
}

fn doubt(step: &WhereStep, said: &str) -> Markup {
    html! {
        @if let Some(doubt) = step.doubt.as_deref().filter(|doubt| !said.contains(doubt)) {
            p { span.odd { (parts::icon("odd")) } " " bdi { (words::sentence(doubt)) } }
        }
    }
}
