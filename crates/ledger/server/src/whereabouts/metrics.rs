//! How long changes take to reach each environment, and how long they have been waiting.
//!
//! Both are gauges that follow from the ledger and the history. So all nodes agree, and a restart loses nothing.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use plimsoll_domain::id::TenantId;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_cluster::consensus::Consensus;
use plimsoll_ledger_storage::LedgerError;
use plimsoll_server::http::app::App;
use plimsoll_server::metrics::text_format::{escaped, gauge};
use tokio::time::Instant;

use super::comparison::Comparer;
use super::merge_times::Arrivals;
use super::sides::{Side, Sides};
use crate::environments::kept_list::ListedEnvironment;
use crate::ledger::node_ledger::consensus_of;
use crate::whereabouts::state::WhereState;

/// The most environments of a tenant that get series. Clients choose the names, and may make an environment for each pull request.
const ENVIRONMENTS_MAX: usize = 200;

/// A scrape that times out would lose all metrics. Environments that are left out follow in later scrapes, as comparisons are cached.
const MEASURING_MAX: Duration = Duration::from_secs(2);

struct Measured {
    lead_time: Option<Duration>,
    waiting: Option<Duration>,
}

pub async fn render(app: &App, state: &WhereState, text: &mut String) {
    let mut all = Vec::new();
    if let Some(ledger) = consensus_of(app) {
        let tenants: BTreeSet<_> = state.repositories.all().map(|repository| &repository.settings.tenant).collect();
        let deadline = Instant::now() + MEASURING_MAX;
        for tenant in tenants {
            // A replica that cannot be read has metrics of its own.
            all.extend(measure(state, app.clock.time(), ledger, tenant, deadline).await.unwrap_or_default());
        }
    }
    state.merge_times.evict_unused();
    let help = "Median time from merge to running, of the changes that the latest deployment has brought.";
    gauge(text, "plimsoll_environment_lead_time_seconds", help).each(&all, |one| Some(one.lead_time?.as_secs()));
    let help = "Time since the merge of the oldest change that waits for an environment; 0 if none waits.";
    gauge(text, "plimsoll_environment_waiting_age_seconds", help).each(&all, |one| Some(one.waiting?.as_secs()));
}

async fn measure(
    state: &WhereState,
    now: UnixNanos,
    ledger: &Consensus,
    tenant: &TenantId,
    deadline: Instant,
) -> Result<Vec<(String, Measured)>, LedgerError> {
    let environments = state.environments.of(ledger, tenant)?;
    let in_order = environments.in_order().await?;
    let mut unmeasured = Vec::from_iter(in_order.iter().take(ENVIRONMENTS_MAX));
    let mut measured = Vec::new();
    for repository in state.repositories.of(tenant) {
        let comparer = Comparer { repository: Arc::clone(repository), history: repository.history() };
        let sides = Sides { comparer: &comparer, environments: &environments };
        // Two repositories can share a commit, and a series must appear once.
        let own: Vec<_> = unmeasured.extract_if(.., |one| sides.of_listed(one).is_some()).collect();
        let all: Vec<Side> = own.iter().filter_map(|one| sides.of_listed(one)).collect();
        for (environment, side) in own.iter().zip(&all) {
            if Instant::now() > deadline {
                return Ok(measured);
            }
            let labels = format!("tenant=\"{tenant}\",environment=\"{}\"", escaped(&side.name));
            let lead_time = lead_time(state, &sides, environment).await?;
            let waiting = waiting(state, now, &sides, side, &all).await?;
            measured.push((labels, Measured { lead_time, waiting }));
        }
    }
    Ok(measured)
}

async fn lead_time(
    state: &WhereState,
    sides: &Sides<'_>,
    environment: &ListedEnvironment,
) -> Result<Option<Duration>, LedgerError> {
    let latest: Vec<_> = sides.deployed_commits(environment)?.take(2).collect();
    let [current, previous] = &latest[..] else { return Ok(None) };
    Ok(match state.merge_times.between(sides, previous.commit, current.commit).await? {
        Arrivals::Merged { median, .. } => Some(current.at.since(median)),
        Arrivals::None | Arrivals::TooFarApart => None,
    })
}

async fn waiting(
    state: &WhereState,
    now: UnixNanos,
    sides: &Sides<'_>,
    side: &Side,
    all: &[Side],
) -> Result<Option<Duration>, LedgerError> {
    let Some(upstream) = sides.upstream_of(side, all).await? else { return Ok(None) };
    Ok(match state.merge_times.between(sides, side.commit, upstream.commit).await? {
        Arrivals::Merged { oldest, .. } => Some(now.since(oldest)),
        Arrivals::None => Some(Duration::ZERO),
        Arrivals::TooFarApart => None,
    })
}
