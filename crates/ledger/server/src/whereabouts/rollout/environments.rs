//! `GET /rollout/environments`.

use std::collections::BTreeSet;
use std::sync::Arc;

use axum::extract::State;
use axum::response::Response;
use plimsoll_ledger_domain::environments::Environment;
use plimsoll_ledger_storage::LedgerError;
use plimsoll_ledger_wire::http::v1::{RolloutEnvironment, RolloutEnvironmentList, RolloutGap};
use plimsoll_server::http::brief_reads::is_brief;
use plimsoll_server::http::error::ApiError;
use plimsoll_server::http::extract::{Query, any_text};
use plimsoll_server::parameters;
use tokio::time::Instant;

use super::{Filter, WAIT_MAX};
use crate::ledger::documented_problems::OfLedgerRead;
use crate::ledger::requests::Reading;
use crate::whereabouts::comparison::Comparer;
use crate::whereabouts::counted_gaps::Gap;
use crate::whereabouts::sides::{Side, Sides};
use crate::whereabouts::state::WhereState;

parameters! {
    pub(crate) struct Named in Query {
        /// Only the environment of this very name.
        name: Option<String> = any_text,
    }
}

/// List the environments with what waits for them
///
/// What runs in each, and how many changes would arrive and leave if it got what comes before it. `GET /compare` lists those changes.
#[utoipa::path(
    get,
    path = "/rollout/environments",
    tag = "overview",
    params(Filter, Named, Reading),
    responses((status = 200, description = "The environments.", body = RolloutEnvironmentList), OfLedgerRead),
)]
pub(crate) async fn list_rollout_environments(
    State(state): State<Arc<WhereState>>,
    reading: Reading,
    Query((filter, Named { name })): Query<(Filter, Named)>,
) -> Result<Response, ApiError> {
    let chosen = state.selected(&reading.tenant, filter.repository.as_deref()).map_err(|error| reading.aged(error))?;
    let environments = state.environments.of(&reading.ledger, &reading.tenant)?;
    let all = environments.in_order().await?;
    let epochs = reading.epochs()?;
    let matches = filter.matcher();
    let mut unlisted: BTreeSet<&str> = all.iter().map(|one| one.environment.name.as_str()).collect();
    unlisted.retain(|one| matches(one) && name.as_deref().is_none_or(|name| name == *one));
    let unlinked = |environment: &Environment| {
        environments.current_json(environment, &epochs).map(|current| RolloutEnvironment {
            name: environment.name.to_string(),
            current,
            repository: None,
            runs: None,
            gap: None,
        })
    };
    let mut list = RolloutEnvironmentList::default();
    let deadline = Instant::now() + WAIT_MAX;
    // Forks share commits, so the repositories that were asked for claim their environments first.
    let is_chosen = |repository| chosen.iter().any(|one| Arc::ptr_eq(one, repository));
    let others: Vec<_> = state.repositories.of(&reading.tenant).iter().filter(|one| !is_chosen(one)).collect();
    for repository in chosen.iter().chain(others) {
        let comparer =
            Comparer { repository: Arc::clone(repository), history: repository.view(deadline).await?.history };
        let sides = Sides { comparer: &comparer, environments: &environments };
        let (own, linked): (Vec<_>, Vec<_>) =
            all.iter().filter_map(|one| Some((&one.environment, sides.of_listed(one)?))).unzip();
        let repository_name = repository.name.as_ref().map(ToString::to_string);
        list.repositories.extend(repository_name.clone().filter(|_| !own.is_empty()));
        for (environment, side) in own.into_iter().zip(&linked) {
            if !unlisted.remove(environment.name.as_str()) || (repository_name.is_some() && !is_chosen(repository)) {
                continue;
            }
            list.total += 1;
            if list.items.len() < filter.limit() {
                list.items.push(RolloutEnvironment {
                    repository: repository_name.clone(),
                    runs: Some(side.to_json(&comparer)),
                    gap: if is_brief() { None } else { gap(&state, &sides, side, &linked).await? },
                    ..unlinked(environment)?
                });
            }
        }
    }
    list.repositories.sort();
    list.total += unlisted.len() as u64;
    let room = filter.limit() - list.items.len();
    for environment in
        all.iter().map(|one| &one.environment).filter(|one| unlisted.contains(one.name.as_str())).take(room)
    {
        list.items.push(unlinked(environment)?);
    }
    Ok(reading.answer(&list))
}

async fn gap(
    state: &WhereState,
    sides: &Sides<'_>,
    side: &Side,
    all: &[Side],
) -> Result<Option<RolloutGap>, LedgerError> {
    let Some(upstream) = sides.upstream_of(side, all).await? else { return Ok(None) };
    let gap = state.gaps.between(sides.environments.ledger, sides.comparer, [side.commit, upstream.commit]).await?;
    Ok(gap.ok().map(|Gap { arrives, leaves }| RolloutGap { to: upstream.to_json(sides.comparer), arrives, leaves }))
}
