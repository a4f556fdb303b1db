//! The environments of one repository, and which of them run each of its latest changes.

use http::StatusCode;
use maud::{Markup, html};
use plimsoll_ledger_wire::http::v1::{
    Evidence, RolloutChange, RolloutChangeList, RolloutEnvironment, RolloutEnvironmentList, RolloutPresence, StepKind,
    StepState, Whereabouts,
};
use plimsoll_server::http::brief_reads::briefly;

use super::{cards, steps, whereabouts};
use crate::api::Read;
use crate::context::Context;
use crate::links::{self, Url};
use crate::page::Page;
use crate::{parts, words};

const TITLE: &str = "Environments";
const ROWS: usize = 30;

/// With more environments the columns are narrow, and the matrix stands above the cards, which would push it off the screen.
const WIDE_COLUMNS_MAX: usize = 4;

/// Without `repository`, it shows the first that has an environment.
pub(crate) async fn page(context: &Context) -> Read<Page> {
    let repository = match context.query.get("repository") {
        Some(name) => Some(name.to_owned()),
        None => {
            let first: RolloutEnvironmentList = briefly(context.api.get(cards::api_url().with("limit", 1))).await?;
            first.repositories.into_iter().next()
        }
    };
    let list: RolloutEnvironmentList =
        context.api.get(cards::api_url().with_some("repository", repository.as_ref())).await?;
    let Some(first) = list.items.first() else { return Ok(empty()) };
    let latest = Url::new("/rollout/changes").with_some("repository", repository.as_ref()).with("limit", ROWS);
    let changes: RolloutChangeList = context.api.get(latest).await?;
    let red_head = red_head(context, repository.as_deref(), &changes).await?;
    let columns = list.items.iter().filter(|one| one.runs.is_some() && one.repository == first.repository).collect();
    let matrix = Matrix { columns, rows: &changes.items };
    let cards = cards::list(context, &list.items);
    let main = html! {
        @if let Some(stale) = &changes.stale_history { (whereabouts::notice(context, stale)) }
        @if list.repositories.len() > 1 {
            nav.tabs aria-label="Repositories" {
                @for name in &list.repositories {
                    a href=(links::environments(Some(name))) aria-current=[(Some(name) == repository.as_ref()).then_some("page")] { bdi { (name) } }
                }
            }
        }
        header.head {
            h1 { bdi { (repository.as_deref().unwrap_or(TITLE)) } }
            p.lead { (matrix.summary(context)) }
            @if let Some(red_head) = red_head { (red_head) }
        }
        @if matrix.is_dense() { (matrix.table(context)) section { (cards) } } @else { (cards) (matrix.table(context)) }
        @if list.total > list.items.len() as u64 {
            p.after.soft { "These are the first " (list.items.len()) " of " (words::count(list.total, "environment")) ". The search finds the others by name." }
        }
    };
    Ok(Page::new(TITLE, main))
}

/// Says that the head of the branch is red. The table cannot always show that: a revert has no row of its own.
async fn red_head(context: &Context, repository: Option<&str>, changes: &RolloutChangeList) -> Read<Option<Markup>> {
    let Some(RolloutChange { branch, .. }) = changes.items.iter().find(|change| change.validation.is_some()) else {
        return Ok(None);
    };
    let head = repository.map_or_else(|| branch.clone(), |repository| format!("{repository}@{branch}"));
    let found = briefly(context.api.find::<Whereabouts>(Url::new("/where").with("of", &head)));
    let Some(found) = found.await? else { return Ok(None) };
    let is_red = found.steps.iter().any(|step| (step.kind(), step.state()) == (StepKind::Validated, StepState::Red));
    Ok(is_red.then(|| {
        html! {
            p.bad { "The head of " bdi { (branch) } " is red: " (parts::link(&links::whereabouts(&head), found.title.as_deref().unwrap_or(&found.of))) }
        }
    }))
}

fn empty() -> Page {
    let help = html! {
        p { "An environment appears with its first deployment. A deploy job reports one from its checkout:" }
        p.command { (parts::command("plimsoll deployed --to production", "this command")) }
    };
    Page::state(StatusCode::OK, TITLE, &html! { "There are no environments yet." }, &help)
}

struct Matrix<'a> {
    columns: Vec<&'a RolloutEnvironment>,
    /// Newest first.
    rows: &'a [RolloutChange],
}

impl Matrix<'_> {
    const fn is_dense(&self) -> bool {
        self.columns.len() > WIDE_COLUMNS_MAX
    }

    /// The sentence below the title. A change that is reverted waits for nothing.
    fn summary(&self, context: &Context) -> Markup {
        let lacking = |change| -> Vec<&str> {
            self.columns
                .iter()
                .filter(|one| presence(change, one).is_none())
                .map(|one| cards::short_name(one))
                .collect()
        };
        let kept: Vec<_> = self.rows.iter().filter(|change| change.revert.is_none()).collect();
        let oldest = kept.iter().rposition(|change| !lacking(change).is_empty());
        html! {
            @match oldest {
                _ if self.columns.is_empty() => {
                    "No environment runs a commit that this node knows. To see their changes, add the repository to "
                    code { "[[repositories]]" } "."
                },
                None if kept.is_empty() => "No change is known yet.",
                None => "The latest changes run everywhere.",
                Some(place) => {
                    @let is_cut = self.rows.len() == ROWS && place + 1 == kept.len();
                    "The oldest change "
                    @if is_cut { "in this list" } @else if self.columns.len() == 1 { "that is not running" } @else { "not yet fully deployed" }
                    " was merged " (context.lasting(&kept[place].at)) " ago. It waits for "
                    bdi { (words::list(&lacking(kept[place]))) } "."
                },
            }
        }
    }

    fn table(&self, context: &Context) -> Markup {
        let Some(newest) = self.rows.first().filter(|_| !self.columns.is_empty()) else { return html! {} };
        let has_verdicts = self.rows.iter().any(|change| change.validation.is_some());
        let tips: Vec<_> = self.columns.iter().map(|environment| self.tip(environment)).collect();
        html! {
            section #changes {
                div.scrolls tabindex="0" role="region" aria-label="Changes by environment" {
                    table.board.dense[self.is_dense()] {
                        thead {
                            tr {
                                th scope="col" { "Change on " bdi { (newest.branch) } }
                                th.when scope="col" { "Merged" }
                                @if has_verdicts { th.state-of scope="col" { "Trunk" } }
                                @for one in &self.columns {
                                    th.place scope="col" title=(one.name) { (parts::link(&links::environment(&one.name), cards::short_name(one))) }
                                }
                            }
                        }
                        tbody {
                            @for (place, change) in self.rows.iter().enumerate() {
                                tr data-key=(change.of) {
                                    th scope="row" {
                                        (parts::link(&links::whereabouts(&change.of), &change.label)) " " bdi { (change.title) }
                                        @if let Some(revert) = &change.revert { " " span.soft.nowrap { (revert.message) } }
                                    }
                                    td.when { (context.ago(&change.at)) }
                                    @if has_verdicts {
                                        td.state-of {
                                            @if let Some(state) = change.validation() { (parts::verdict(steps::badge(state))) }
                                            @if let Some(commit) = &change.green_since { " " span.soft { "since " code { (format!("{commit:.7}")) } } }
                                        }
                                    }
                                    @for (environment, tip) in self.columns.iter().zip(&tips) {
                                        @match presence(change, environment) {
                                            Some(presence) => td.cell.has.tip[*tip == Some(place)] { (filled_cell(presence)) },
                                            None => td.cell { span.sr { "Not in " (environment.name) } },
                                        }
                                    }
                                }
                            }
                        }
                    }
                }
                p.after.soft {
                    "A filled cell: the change runs there, with a " @if self.is_dense() { "dot" } @else { "number" } " if as a backport."
                    @if self.rows.len() == ROWS { " The page of an environment also has the older changes that wait for it." }
                }
            }
        }
    }

    /// The row with the line: the newest change that runs there as itself.
    fn tip(&self, environment: &RolloutEnvironment) -> Option<usize> {
        self.rows.iter().position(|change| presence(change, environment).is_some_and(|one| one.evidence.is_none()))
    }
}

fn presence<'a>(change: &'a RolloutChange, environment: &RolloutEnvironment) -> Option<&'a RolloutPresence> {
    change.running.iter().find(|one| one.environment == environment.name)
}

fn filled_cell(RolloutPresence { environment, evidence, doubt }: &RolloutPresence) -> Markup {
    html! {
        span.sr { "Runs in " (environment) } " "
        @if let Some(Evidence { commit, pull_request, message, .. }) = evidence {
            a href=(links::whereabouts(commit)) title=(message) aria-label=(message) {
                span { @if let Some(number) = pull_request { (number) } @else { (format!("{commit:.7}")) } }
            }
        }
        @if let Some(doubt) = doubt { span.odd title=(doubt) { (parts::icon("odd")) span.sr { (doubt) } } }
    }
}
