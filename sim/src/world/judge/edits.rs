//! Reads the artifacts of the editors at each node, one by one and in lists.

use anyhow::{Context as _, bail};
use futures_util::future::{try_join, try_join_all};
use http::Method;
use serde::Deserialize as _;
use serde_json::Value;

use super::{Judge, PATIENCE, text};
use crate::client::{Answer, Asking, ask, encoded};
use crate::history::edits::{Content, ProducedRef, Shown, State, Transition, View};
use crate::history::followed::Version;
use crate::history::listing::{Listing, Query};
use crate::workload::list;

/// Artifacts that are read at once at one node.
const READS_MAX: usize = 16;

impl Judge {
    pub(super) async fn view_edits(&self) {
        let artifacts: Vec<String> = self.history.edits().artifacts.keys().cloned().collect();
        if artifacts.is_empty() {
            return;
        }
        let views = self.of_each(async |node| self.views_at(node, &artifacts).await);
        let listings = self.of_each(async |node| self.listings_at(node).await);
        match try_join(views, listings).await {
            Ok((views, listings)) => {
                let mut edits = self.history.edits();
                edits.views.extend(views.into_iter().flatten());
                edits.listings.extend(listings.into_iter().flatten());
            }
            Err(error) => self.find(|found| found.troubles.push(format!("{error:#}"))),
        }
    }

    async fn listings_at(&self, node: u8) -> anyhow::Result<Vec<Listing>> {
        let queries = Query::of_seed(self.plan.seed);
        let listings = try_join_all(queries.iter().map(|query| list(&self.weather, node, query))).await?;
        Ok(listings.into_iter().map(|listing| Listing { is_settled: true, ..listing }).collect())
    }

    pub(super) async fn views_at(&self, node: u8, artifacts: &[String]) -> anyhow::Result<Vec<View>> {
        let mut views = Vec::new();
        for some in artifacts.chunks(READS_MAX) {
            views.append(&mut try_join_all(some.iter().map(|artifact| self.view_of(node, artifact))).await?);
        }
        Ok(views)
    }

    async fn view_of(&self, node: u8, artifact: &str) -> anyhow::Result<View> {
        let path = format!("/projections/{}", encoded(artifact));
        let history_path = format!("{path}/transitions");
        let hidden_path = format!("{history_path}?hidden=true&limit=1");
        let (projection, hidden) =
            try_join(self.found_or_not(node, &path), self.found_or_not(node, &hidden_path)).await?;
        let mut shown = Shown {
            version: Version::of(&projection.body),
            tombstone: hidden.body["retirement"]["stamp"].as_str().map(str::to_owned),
            ..Shown::default()
        };
        if projection.status == 200 {
            shown.lost = projection.body["lost"].as_array().cloned().unwrap_or_default();
            shown.state = Some(State::deserialize(&projection.body).context(projection.text)?);
            shown.history =
                self.listed(node, &history_path).await?.iter().map(transition_of).collect::<Result<_, _>>()?;
        }
        Ok(View { node, artifact: artifact.to_owned(), shown })
    }

    async fn found_or_not(&self, node: u8, path: &str) -> anyhow::Result<Answer> {
        let answer = ask(&self.weather, Asking { patience: PATIENCE, ..Asking::of(node, Method::GET, path) }).await?;
        if !matches!(answer.status, 200 | 404) {
            bail!("n{node} answered {path} with {} {}", answer.status, answer.text);
        }
        Ok(answer)
    }
}

/// Reads an entry of a history.
fn transition_of(entry: &Value) -> anyhow::Result<Transition> {
    let mut content = Content::deserialize(entry).with_context(|| entry.to_string())?;
    // The entry of a post without a status has the artifact's status at that point.
    if entry["callback"] == true {
        content.status = None;
    }
    // The editors record only the resolved form of a ref that one post both opens and resolves.
    if let [opened, resolved] = content.produced_refs.as_slice()
        && *opened == ProducedRef::pending(resolved.name.clone())
    {
        content.produced_refs.remove(0);
    }
    let occurred_at = entry["occurred_at"].as_str().map(str::to_owned);
    Ok(Transition { id: text(entry, "transition_id"), stamp: text(entry, "stamp"), occurred_at, content })
}
