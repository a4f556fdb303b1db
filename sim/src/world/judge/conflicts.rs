//! Reads the lost decisions that each node reports in the end.

use std::collections::BTreeMap;

use anyhow::Context as _;
use plimsoll_domain::timestamp::Timestamp;
use serde_json::Value;

use super::{Judge, text};
use crate::history::git_log::true_time;

impl Judge {
    pub(super) async fn view_conflicts(&self) {
        if let Err(error) = self.of_each(async |node| self.view_conflicts_at(node).await).await {
            self.find(|found| found.troubles.push(format!("{error:#}")));
        }
    }

    async fn view_conflicts_at(&self, node: u8) -> anyhow::Result<()> {
        let conflicts = self.listed(node, "/conflicts").await?;
        let all = lost_by_artifact(conflicts.iter())?;
        self.hosts[usize::from(node) - 1].observed().decisions.finish(all, true_time());

        let undeleted = lost_by_artifact(conflicts.iter().filter(|item| item["deleted"] != true))?;
        let items = self.listed(node, "/projections?conflicted=true").await?;
        let filtered = lost_by_artifact(items.iter())?;
        if filtered != undeleted || filtered.len() != items.len() {
            let message =
                format!("n{node} has the conflicts {undeleted:?}, and its filter gives {}", Value::from(items));
            self.find(|found| found.wrongly_filtered.push(message));
        }
        Ok(())
    }
}

/// The stamps of the lost decisions of those items that have any.
fn lost_by_artifact<'a>(items: impl Iterator<Item = &'a Value>) -> anyhow::Result<BTreeMap<String, Vec<Timestamp>>> {
    let stamp_of = |lost: &Value| Timestamp::parse(&text(lost, "stamp")).with_context(|| lost.to_string());
    let mut stamps = BTreeMap::new();
    for item in items {
        if let Some(lost) = item["lost"].as_array() {
            stamps.insert(text(item, "artifact_id"), lost.iter().map(stamp_of).collect::<Result<_, _>>()?);
        }
    }
    Ok(stamps)
}
