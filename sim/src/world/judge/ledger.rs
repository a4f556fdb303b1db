//! The judge's last look at the ledger: each node takes a write, and all show the same events.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Context as _, bail};
use futures_util::future::try_join_all;
use http::Method;
use serde_json::{Value, json};
use tokio::time::{sleep, timeout};

use super::{Judge, PATIENCE, PAUSE, text};
use crate::client::{Asking, ask};
use crate::faults::{Fault, Target};
use crate::history::ledger::{LedgerCopy, Written};
use crate::workload::now;

/// How long a node may take to join the ledger, and the ledger to elect a leader.
const LEDGER_WITHIN: Duration = Duration::from_secs(30);

impl Judge {
    /// Has each node write a directive, if there is a ledger, lets the queues settle, and reads all events at each.
    pub(super) async fn judge_ledger(&self) -> anyhow::Result<()> {
        let mut is_formed = false;
        for node in self.nodes() {
            is_formed |= !self.got(node, "/cluster").await?["ledger"]["id"].is_null();
        }
        if !self.plan.scenario.needs_ledger() || !is_formed {
            self.find(|found| found.lacks_ledger = true);
            return Ok(());
        }
        self.find(|found| found.may_lack_writes = self.plan.has_rollback() && self.lost_votes() >= 2);
        for node in self.nodes() {
            let path = format!("/directives/judged-{node}");
            let mut until = now() + LEDGER_WITHIN;
            loop {
                let mut asking = Asking { patience: PATIENCE, ..Asking::of(node, Method::PUT, &path) };
                asking.body = json!({"goal": format!("judged-{node}")}).to_string();
                let told = match ask(&self.weather, asking).await {
                    Ok(answer) if answer.status < 300 => break,
                    Ok(answer) => answer.text,
                    Err(error) => error.to_string(),
                };
                if self.reports_lost_writes(node).await? {
                    break;
                }
                if now() >= until && self.recover_ledger().await {
                    until = now() + LEDGER_WITHIN;
                } else if now() >= until {
                    let ledger = self.got(node, "/cluster").await?["ledger"].to_string();
                    bail!("n{node} writes no directive: {told}, and its ledger is {ledger}");
                }
                sleep(PAUSE).await;
            }
        }
        self.settle_queues().await?;
        self.settle_deployments().await?;
        let copies = timeout(self.plan.scenario.calm, self.ledgers_at_rest()).await;
        let copies = copies.context("the nodes do not come to the same number of events")??;
        self.find(|found| found.ledgers = copies);
        if self.plan.scenario.has_releases() {
            self.compare_whereabouts().await?;
        }
        Ok(())
    }

    /// The ledger of each node, all at one moment: packages expire while nodes are asked, and each leaves an event.
    async fn ledgers_at_rest(&self) -> anyhow::Result<Vec<LedgerCopy>> {
        loop {
            let mut nodes = Vec::new();
            for node in self.nodes() {
                if !self.reports_lost_writes(node).await? {
                    nodes.push(node);
                }
            }
            let before = self.ledger_extents(&nodes).await?;
            let is_level = before.windows(2).all(|pair| pair[0] == pair[1]);
            let copies = try_join_all(nodes.iter().map(|node| self.ledger_of(*node))).await?;
            if is_level && self.ledger_extents(&nodes).await? == before {
                return Ok(copies);
            }
            sleep(PAUSE).await;
        }
    }

    /// How many events each node has applied.
    pub(super) async fn ledger_extents(&self, nodes: &[u8]) -> anyhow::Result<Vec<Option<u64>>> {
        let extent = async |node: &u8| Ok(self.got(*node, "/cluster").await?["ledger"]["applied"].as_u64());
        try_join_all(nodes.iter().map(extent)).await
    }

    /// A voter on an old copy may have helped to elect a leader without some writes. A node that has them must say so, and is left out.
    async fn reports_lost_writes(&self, node: u8) -> anyhow::Result<bool> {
        let is_apart = self.plan.has_rollback() && self.got(node, "/cluster").await?["ledger"]["state"] == "apart";
        self.find(|found| found.may_lack_writes |= is_apart);
        Ok(is_apart)
    }

    /// The hosts whose votes may be lost for good. Members that leave or are removed count beside a rollback: they may have left the
    /// node that is rolled back as the only voter.
    pub(super) fn lost_votes(&self) -> usize {
        let lost = |fault: &Fault<Target>| match *fault {
            Fault::Leave(host) | Fault::Remove { member: host, .. } if self.plan.has_rollback() => Some(host),
            _ => fault.replaces_disk_of(),
        };
        let hosts: BTreeSet<Target> = self.plan.faults.iter().filter_map(|event| lost(&event.fault)).collect();
        let has_sole_voter = self.plan.has_rollback() && self.hosts.len() < 3;
        hosts.len() + usize::from(has_sole_voter)
    }

    /// Does what an operator does where the disks of most voters are lost: once, and only then.
    async fn recover_ledger(&self) -> bool {
        let is_recovered = self.lost_votes() >= 2 && !self.found().is_recovered && self.ask_for_recovery().await;
        self.find(|found| found.is_recovered |= is_recovered);
        is_recovered
    }

    /// Returns whether a node has recovered the ledger.
    pub(super) async fn ask_for_recovery(&self) -> bool {
        for node in self.nodes() {
            let asking = Asking { patience: PATIENCE, ..Asking::of(node, Method::POST, "/cluster/ledger/recovery") };
            if ask(&self.weather, asking).await.is_ok_and(|answer| answer.status == 201) {
                return true;
            }
        }
        false
    }

    /// Returns when a node has applied all that was written to the ledger.
    pub(super) async fn catch_up(&self, node: u8) -> anyhow::Result<()> {
        let latest = [("plimsoll-consistency", "latest".to_owned())].into();
        let path = "/directives?limit=1";
        let answer =
            ask(&self.weather, Asking { headers: latest, patience: PATIENCE, ..Asking::of(node, Method::GET, path) });
        let answer = answer.await?;
        if answer.status != 200 {
            bail!("n{node} does not show the latest: {}", answer.text);
        }
        Ok(())
    }

    async fn ledger_of(&self, node: u8) -> anyhow::Result<LedgerCopy> {
        self.catch_up(node).await?;
        let digest = text(&self.got(node, "/cluster").await?["ledger"], "digest");
        let mut copy = LedgerCopy { node, digest, events: Vec::new() };
        let mut since = 0;
        loop {
            let path = format!("/events?limit=1000&since={since}");
            let mut asking = Asking { patience: PATIENCE, ..Asking::of(node, Method::GET, &path) };
            asking.headers = vec![("accept", "application/json".to_owned()), ("prefer", "wait=0".to_owned())];
            let page = ask(&self.weather, asking).await?.body;
            copy.events.extend(page["events"].as_array().context("events")?.iter().map(written));
            since = page["next_since"].as_u64().context("a page has a next one")?;
            if page["caught_up"] == true {
                return Ok(copy);
            }
        }
    }
}

fn written(event: &Value) -> Written {
    // The event of a retirement repeats the text.
    let payload = if event["event_type"] == "v1.directive.retired" { &Value::Null } else { &event["payload"] };
    Written {
        sequence: event["sequence"].as_u64().unwrap_or_default(),
        directive: text(event, "subject_id"),
        version: payload["version"].as_u64().unwrap_or_default(),
        text: text(payload, "goal"),
        frozen: payload["frozen_revision"].as_u64(),
        pull_request: payload["pr_url"].as_str().map(str::to_owned),
    }
}
