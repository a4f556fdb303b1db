//! Reads lists and counts of the editors' artifacts, for the readers, the editors and the judge.

use http::Method;
use serde::Deserialize as _;
use serde_json::Value;

use super::Clients;
use crate::client::{Asking, ask, encoded};
use crate::history::edits::ROOT;
use crate::history::listing::{Listing, Query, Row};
use crate::net::Weather;

/// Sends one of the run's queries, chosen by its index modulo their number, and records the responses.
///
/// It also lists all artifacts before and afterwards, which needs no index. An artifact with the same version in both has not changed,
/// unless decisions have arrived: late ones can open and settle a conflict, and so bring a version back.
pub(super) async fn look(clients: &Clients, node: u8, index: usize) {
    let queries = Query::of_seed(clients.plan.seed);
    let store = clients.store(node);
    let sequence = clients.host(node).observed().decisions.sequence();
    let path = format!("/projections?prefix={}&limit=1000", encoded(ROOT));
    let all = async || items(&clients.weather, node, &path).await;
    let Ok(before) = all().await else { return };
    let Ok(mut listing) = list(&clients.weather, node, &queries[index % queries.len()]).await else { return };
    if let Ok(after) = all().await
        && clients.is_current(store)
    {
        let unchanged = before.iter().filter(|item| after.contains(item));
        listing.unchanged = unchanged.filter_map(|item| Row::deserialize(item).ok()).collect();
        let observed = clients.host(node).observed();
        listing.unchanged.retain(|row| !observed.decisions.has_decision_after(sequence, &row.artifact_id));
    }
    clients.history.edits().listings.push(listing);
}

/// Reads all pages of a list, and its counts.
pub(crate) async fn list(weather: &Weather, node: u8, query: &Query) -> anyhow::Result<Listing> {
    let rows = serde_json::from_value(items(weather, node, &query.list_path()).await?.into())?;
    let counts = serde_json::from_value(get(weather, node, &query.counts_path()).await?)?;
    let values = serde_json::from_value(items(weather, node, &query.values_path()).await?.into())?;
    Ok(Listing { node, query: query.clone(), is_settled: false, unchanged: Vec::new(), rows, counts, values })
}

/// The items of all pages.
async fn items(weather: &Weather, node: u8, first_path: &str) -> anyhow::Result<Vec<Value>> {
    let mut items = Vec::new();
    let mut path = first_path.to_owned();
    loop {
        let mut page = get(weather, node, &path).await?;
        items.append(&mut serde_json::from_value(page["items"].take())?);
        let Some(next) = page["next"].as_str() else { return Ok(items) };
        path = format!("{first_path}&page={}", encoded(next));
    }
}

async fn get(weather: &Weather, node: u8, path: &str) -> anyhow::Result<Value> {
    let answer = ask(weather, Asking::of(node, Method::GET, path)).await?;
    anyhow::ensure!(answer.status == 200, "n{node} answered {path} with {} {}", answer.status, answer.text);
    Ok(answer.body)
}
