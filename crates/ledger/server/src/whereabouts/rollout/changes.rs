//! `GET /rollout/changes`.

use std::sync::Arc;

use axum::extract::State;
use axum::response::Response;
use plimsoll_conventions::history::{Change, Presence, Vertex};
use plimsoll_ledger_domain::environments::Objections;
use plimsoll_ledger_storage::LedgerError;
use plimsoll_ledger_wire::http::v1::{RolloutChange, RolloutChangeList, RolloutPresence, StepState};
use plimsoll_server::http::error::ApiError;
use plimsoll_server::http::extract::Query;
use tokio::task::yield_now;
use tokio::time::Instant;

use super::{Filter, ITEMS_MAX, WAIT_MAX};
use crate::ledger::documented_problems::OfLedgerRead;
use crate::ledger::requests::Reading;
use crate::repositories::followed::{Followed, View};
use crate::whereabouts::answer_builder::stale;
use crate::whereabouts::comparison::Comparer;
use crate::whereabouts::explanation::{doubt, evidence, missing_diff, objection, pending_diff};
use crate::whereabouts::sides::{Side, Sides};
use crate::whereabouts::state::WhereState;
use crate::whereabouts::verdict::Validation;

/// Titles have no index, so a search reads this many changes of each repository.
const SEARCHED_MAX: usize = 2_000;

/// List the latest changes with where they run
///
/// The changes of each repository's default branch, newest first. A search covers the latest 2,000 of each.
#[utoipa::path(
    get,
    path = "/rollout/changes",
    tag = "overview",
    params(Filter, Reading),
    responses((status = 200, description = "The changes.", body = RolloutChangeList), OfLedgerRead),
)]
pub(crate) async fn list_rollout_changes(
    State(state): State<Arc<WhereState>>,
    reading: Reading,
    Query(filter): Query<Filter>,
) -> Result<Response, ApiError> {
    let repositories =
        state.selected(&reading.tenant, filter.repository.as_deref()).map_err(|error| reading.aged(error))?;
    let environments = state.environments.of(&reading.ledger, &reading.tenant)?;
    let all = environments.in_order().await?;
    let ledger = reading.ledger.ledger();
    let matches = filter.matcher();
    // Reverts and copies are commits too, and have no row of their own.
    let depth = if filter.search.is_some() { SEARCHED_MAX } else { 2 * filter.limit() };
    let deadline = Instant::now() + WAIT_MAX;
    let mut items = Vec::new();
    for repository in repositories {
        let view = repository.view(deadline).await?;
        let Some(trunk) = Trunk::of(repository, &view) else { continue };
        let history = &view.history;
        let comparer = Comparer { repository: Arc::clone(repository), history: Arc::clone(history) };
        let sides = Sides { comparer: &comparer, environments: &environments };
        let linked: Vec<_> = all.iter().filter_map(|one| sides.of_listed(one)).take(ITEMS_MAX).collect();
        let objected = sides.objections_to(&linked)?;
        for change in comparer.ask(ledger, move |changes| changes.latest(trunk.head, depth)).await? {
            let title = comparer.title_of(ledger, change)?;
            if !matches(&title) {
                continue;
            }
            items.push(describe(&comparer, &view, &trunk, (&linked, &objected), change, title).await?);
            if items.len() == filter.limit() {
                break;
            }
            yield_now().await;
        }
        if items.len() == filter.limit() {
            break;
        }
        yield_now().await;
    }
    let stale_history = repositories.iter().find_map(|repository| stale(repository));
    Ok(reading.answer(&RolloutChangeList { items, stale_history }))
}

/// The branch whose changes are listed.
struct Trunk<'a> {
    name: &'a str,
    head: Vertex,
}

impl<'a> Trunk<'a> {
    /// The default branch, unless the repository is followed only for queues of other branches.
    fn of(repository: &'a Followed, View { history, heads, .. }: &'a View) -> Option<Self> {
        let is_followed = |name: &&str| {
            repository.settings.shows_default_branch
                || repository.queues.iter().any(|queue| queue.settings.branch == *name)
        };
        let default = history.default_branch().filter(is_followed);
        default.and_then(|name| Some(Self { name, head: *history.branches().get(name)? })).or_else(|| {
            repository.queues.iter().zip(heads).find_map(|(queue, head)| {
                Some(Self { name: &queue.settings.branch, head: history.find(head.as_ref()?.as_str())? })
            })
        })
    }
}

async fn describe(
    comparer: &Comparer,
    view: &View,
    trunk: &Trunk<'_>,
    (environments, objected): (&[Side], &[(&Side, Objections)]),
    change: Change,
    title: String,
) -> Result<RolloutChange, LedgerError> {
    let history = &comparer.history;
    let containment = change.follow(history);
    let reverts = history.reverts_after(&containment);
    let unexamined = comparer.repository.unexamined(view, reverts.iter().copied());
    let missing_at =
        |commit| missing_diff(view, reverts.iter().copied().filter(|revert| history.is_ancestor(*revert, commit)));
    comparer.repository.examine_soon(history, &unexamined);
    let validation = comparer.validation(change.commit).await?;
    let running = environments.iter().filter_map(|environment| {
        let status = containment.at(environment.commit);
        let objections = objected.iter().find(|(side, _)| side.name == environment.name);
        let objection = objections.and_then(|(side, all)| objection(history, all, &containment, side.commit));
        (status.presence == Presence::Present).then(|| RolloutPresence {
            environment: environment.name.clone(),
            evidence: evidence(history, change.commit, status),
            doubt: doubt(history, status)
                .or(objection)
                .or_else(|| pending_diff(history, &unexamined))
                .or_else(|| missing_at(environment.commit)),
        })
    });
    let at_head = containment.at(trunk.head);
    let is_green_later = |validation: &Validation| {
        validation.state == StepState::Green && validation.commit != history.id(change.commit)
    };
    Ok(RolloutChange {
        of: comparer.name_of(change),
        label: change.number.map_or_else(|| history.id(change.commit).short().to_owned(), |number| number.to_string()),
        title,
        branch: trunk.name.to_owned(),
        at: history.committed_at(change.commit).to_text(),
        validation: validation.as_ref().map(|validation| validation.state.to_string()),
        green_since: validation.filter(is_green_later).map(|validation| validation.commit.to_string()),
        revert: evidence(history, change.commit, at_head).filter(|_| at_head.presence == Presence::Reverted),
        running: running.collect(),
    })
}
