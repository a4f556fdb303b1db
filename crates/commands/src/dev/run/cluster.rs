//! The three regions of a run, and the faults that are in force.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Context as _;
use plimsoll_client::wire::http::v1::ClusterStatus;
use plimsoll_node::EngineKind;
use plimsoll_node::config::Sources;
use tokio::time::sleep;

use super::distance::Distance;
use super::issuer::Issuer;
use super::node_setup::{Port, Setup};
use super::refusals::{OWN_TENANT, Refusals};
use super::settling::{self, OWN_SECRET};
use crate::dev::node_control::NodeControl;
use crate::dev::nodes;
use crate::dev::order::{Condition, Done, Order, Refusal};
use crate::dev::partition::are_equal;
use crate::failure::Failure;

/// The addresses in the settings are not used: a node gets the listeners of its reserved ports.
const ANY_PORT: &str = "127.0.0.1:0";

/// It starts fastest: fjall takes over 200 syncs to create the files of a node.
const ENGINE: EngineKind = EngineKind::Redb;

/// A node trusts a measurement of its free space for half of this time.
const DISK_CHECK_TIME: Duration = Duration::from_millis(100);

/// The API token that can only read.
pub(super) const READ_SECRET: &str = "dev-read-token";

pub(super) struct Cluster {
    regions: Vec<Region>,
    /// A node has the index of its region.
    control: NodeControl,
    issuer: Issuer,
}

pub(super) struct Region {
    pub(super) name: &'static str,
    pub(super) url: String,
    /// Reaches the node without its delay.
    direct_url: String,
    data_dir: PathBuf,
    distance: Distance,
    refusals: Refusals,
    condition: Condition,
}

impl Cluster {
    /// All nodes are stopped at first.
    pub(super) fn prepare(
        folder: &Path,
        cors_origins: Option<&str>,
        issuer: Issuer,
        settings: &(PathBuf, String),
    ) -> Result<Self, Failure> {
        let mut regions = Vec::new();
        let mut control = NodeControl::default();
        let mut seed: Option<String> = None;
        for name in nodes::REGIONS {
            let client_port = Port::reserve().context("cannot find a free port")?;
            let direct_port = Port::reserve().context("cannot find a free port")?;
            let peer_port = Port::reserve().context("cannot find a free port")?;
            let mut flags = nodes::flags_of_node(&folder.join(name), ANY_PORT, cors_origins);
            flags.extend(nodes::flags_of_member(name, seed.as_deref().unwrap_or_default()));
            flags.push(("engine", ENGINE.to_string()));
            add_tokens(&mut flags);
            let config = nodes::load(&Sources { flags, file: Some(settings.clone()), ..Sources::default() })?;
            seed.get_or_insert_with(|| peer_port.address.to_string());
            let url = format!("http://{}", client_port.address);
            let direct_url = format!("http://{}", direct_port.address);
            let data_dir = config.data_dir.clone();
            let distance = Distance::default();
            let refusals = Refusals::default();
            let setup = Setup {
                config,
                client_port,
                direct_port,
                peer_port,
                distance: distance.clone(),
                refusals: refusals.clone(),
            };
            control.add(name, None, move |link| setup.start(link))?;
            regions.push(Region { name, url, direct_url, data_dir, distance, refusals, condition: Condition::Stopped });
        }
        Ok(Self { regions, control, issuer })
    }

    pub(super) fn regions(&self) -> &[Region] {
        &self.regions
    }

    /// Starts all nodes, and waits until they accept writes.
    pub(super) async fn form(&mut self) -> Result<(), Failure> {
        // One at a time: the first node forms the ledger only if it starts alone, and of two that join it at once, one retries a second later.
        for index in 0..self.regions.len() {
            self.set_condition(index, Condition::Running).await?;
        }
        self.settle().await.map(drop)
    }

    /// Returns when the nodes have closed their files.
    pub(super) async fn end(self) {
        // The data is deleted next, so a failure does not matter.
        let _ = self.control.kill_all().await;
    }

    pub(super) async fn carry_out(&mut self, order: &Order) -> Result<Done, Failure> {
        match order {
            Order::Cut { region } => self.cut(region).await,
            Order::Heal => self.heal().await,
            Order::Stop { region } => self.change(region, Condition::Stopped).await,
            Order::Hang { region } => self.change(region, Condition::Hung).await,
            Order::Start { region } => self.change(region, Condition::Running).await,
            Order::Delay { region, milliseconds } => self.delay(region, *milliseconds),
            Order::Refuse { region, status, seconds } => self.refuse(region, *status, *seconds).await,
            Order::Reset => self.reset().await,
            Order::Token { user, claim, expires } => Ok(Done::Token(self.issuer.sign(user, claim, *expires))),
        }
    }

    fn delay(&self, name: &str, milliseconds: u32) -> Result<Done, Failure> {
        let Region { name, url, distance, .. } = &self.regions[self.index_of(name)?];
        distance.set_round_trip_ms(milliseconds);
        Ok(Done::Delayed { region: (*name).to_owned(), url: url.clone(), milliseconds })
    }

    async fn refuse(&self, name: &str, refusal: Refusal, seconds: Option<u64>) -> Result<Done, Failure> {
        let Region { name, url, refusals, .. } = &self.regions[self.index_of(name)?];
        if refusal == Refusal::DiskFull {
            refusals.set(refusal, None);
            sleep(DISK_CHECK_TIME).await;
        } else if refusals.now() == Refusal::DiskFull {
            // The node has to fetch what it could not store.
            refusals.set(refusal, None);
            self.settle().await?;
        }
        refusals.set(refusal, seconds.map(Duration::from_secs));
        Ok(Done::Refusing { region: (*name).to_owned(), url: url.clone(), refusal })
    }

    async fn reset(&mut self) -> Result<Done, Failure> {
        for region in &mut self.regions {
            region.condition = Condition::Stopped;
        }
        self.control.kill_all().await?;
        self.control.heal().await?;
        let tokens = self.control.managed_tokens().await?;
        for region in &self.regions {
            region.distance.set_round_trip_ms(0);
            region.refusals.set(Refusal::Off, None);
            // After a failed reset, a node may not have created its directory again.
            if region.data_dir.exists() {
                let deleted = fs::remove_dir_all(&region.data_dir);
                deleted.with_context(|| format!("cannot delete the data of {}", region.name))?;
            }
        }
        self.form().await?;
        self.control.add_managed_tokens(&tokens).await?;
        Ok(Done::Reset)
    }

    async fn cut(&self, name: &str) -> Result<Done, Failure> {
        let index = self.index_of(name)?;
        self.control.cut(index).await?;
        self.settle().await?;
        let cut = &self.regions[index];
        Ok(Done::Cut { region: cut.name.to_owned(), url: cut.url.clone(), condition: cut.condition })
    }

    async fn heal(&self) -> Result<Done, Failure> {
        self.control.heal().await?;
        let running = self.settle().await?;
        Ok(Done::Healed { is_equal: running.len() == self.regions.len() && are_equal(&running) })
    }

    async fn change(&mut self, name: &str, condition: Condition) -> Result<Done, Failure> {
        let index = self.index_of(name)?;
        self.set_condition(index, condition).await?;
        self.settle().await?;
        let Region { name, url, .. } = &self.regions[index];
        Ok(Done::Changed { region: (*name).to_owned(), url: url.clone(), condition })
    }

    async fn set_condition(&mut self, index: usize, condition: Condition) -> Result<(), Failure> {
        let result = self.control.set_condition(index, condition).await;
        // Neither a failed start nor a failed stop leaves a node that runs.
        self.regions[index].condition = if result.is_ok() { condition } else { Condition::Stopped };
        result
    }

    fn index_of(&self, name: &str) -> Result<usize, Failure> {
        self.regions.iter().position(|region| region.name.eq_ignore_ascii_case(name)).ok_or_else(|| Failure::Missing {
            detail: format!("there is no region {name:?}: choose one of {}", nodes::REGIONS.join(", ")),
        })
    }

    async fn settle(&self) -> Result<Vec<ClusterStatus>, Failure> {
        let running = Vec::from_iter(self.regions.iter().filter(|region| region.condition == Condition::Running));
        let nodes = Vec::from_iter(running.iter().map(|region| (region.direct_url.as_str(), region.refusals.now())));
        let statuses = settling::wait(&nodes).await?;
        // What the nodes have told their readers is still on its way.
        sleep(running.iter().map(|region| region.distance.one_way()).max().unwrap_or_default()).await;
        Ok(statuses)
    }
}

/// The main token may also manage tokens, which the demo's may not: its data can outlive it.
fn add_tokens(flags: &mut [(&str, String)]) {
    for (_, tokens) in flags.iter_mut().filter(|(key, _)| *key == "tokens") {
        *tokens = format!("{tokens}+tokens,{}:{READ_SECRET}:read,{OWN_TENANT}:{OWN_SECRET}:read+admin", nodes::TENANT);
    }
}
