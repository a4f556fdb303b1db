//! Cuts a region of the demo off, and reconnects it: for `plimsoll dev cut` and `heal`, and for the panel in the console.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::Context as _;
use futures_util::future::{BoxFuture, try_join_all};
use futures_util::{FutureExt as _, TryFutureExt as _};
use parking_lot::Mutex;
use plimsoll_client::wire::http::v1::{ClusterStatus, HistoryEntry, MemberState, NewTransition};
use plimsoll_client::wire::problem::Kind;
use plimsoll_client::{Client, HistoryQuery, PageQuery, PostOptions, RetryPolicy};
use plimsoll_node::trial::{Action, Choice, SAMPLE_ID, Side, Trial, TrialFailed};
use tokio::time::{Instant, sleep};

use super::nodes::{CLUSTER, SECRET};
use super::order::{Condition, Done};
use crate::failure::Failure;
use crate::options::Global;

/// How long a change may take to reach all nodes. It takes some milliseconds, and up to three seconds after a long cut.
const SETTLING_TIME_MAX: Duration = Duration::from_secs(10);

const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Enough for the panel to find the last write of the status and of each attribute.
const HISTORY_ITEMS: u32 = 500;

const CHOICES: &[Choice] =
    &[Choice::new("owner", &["ann", "ben", "chen"]), Choice::new("priority", &["low", "medium", "high"])];

pub(super) async fn cut(global: &Global, name: &str) -> Result<Done, Failure> {
    let regions = Regions::discover(global).await?;
    let Region { name, url, .. } = regions.cut(name).await?;
    Ok(Done::Cut { region: name.clone(), url: url.clone(), condition: Condition::Running })
}

pub(super) async fn heal(global: &Global) -> Result<Done, Failure> {
    Ok(Done::Healed { is_equal: Regions::discover(global).await?.heal().await? })
}

/// The nodes of the demo, each in a region of its own.
pub(super) struct Regions {
    all: Vec<Region>,
    /// The cut that the panel has last seen.
    last_cut: Mutex<Option<Cut>>,
}

struct Cut {
    region: String,
    /// The id of the latest transition of the sample spec that all regions had.
    shared: Option<String>,
    /// The ids of all its transitions that the panel has seen while the cut lasted. Any other may have been posted after the cut.
    seen: BTreeSet<String>,
}

impl Cut {
    /// `None` if no region is cut off.
    fn among(sides: &[Side]) -> Option<Self> {
        let cut = sides.iter().find(|side| side.is_cut)?;
        let is_shared = |id: &&String| sides.iter().all(|side| transition_ids(side).any(|known| known == *id));
        Some(Self {
            region: cut.region.clone(),
            shared: transition_ids(cut).find(is_shared).cloned(),
            seen: sides.iter().flat_map(transition_ids).cloned().collect(),
        })
    }
}

fn transition_ids(side: &Side) -> impl Iterator<Item = &String> {
    side.history.iter().map(|entry| &entry.transition_id)
}

struct Region {
    name: String,
    url: String,
    client: Client,
}

impl Regions {
    /// From pairs of a region and its URL.
    pub(super) fn at(urls: impl IntoIterator<Item = (String, String)>) -> Result<Self, Failure> {
        let mut regions = Vec::new();
        for (name, url) in urls {
            regions.push(Region { name, client: client_of(&url)?, url });
        }
        Ok(Self { all: regions, last_cut: Mutex::default() })
    }

    /// Asks the node in `--url` for the others.
    async fn discover(global: &Global) -> Result<Self, Failure> {
        let url = global.url.first().context("there is no URL")?;
        let no_demo = |why: String| Failure::Config {
            detail: format!(
                "no demo with several nodes runs at {url}: {why}. Start one with `plimsoll dev`, give its --url, or use \
                 `plimsoll dev run -- COMMAND`"
            ),
        };
        let status = match client_of(url)?.cluster().await {
            Ok(status) if status.cluster.as_deref() == Some(CLUSTER) => status,
            Ok(_) => return Err(no_demo("that node runs alone, or in another cluster".to_owned())),
            Err(error) => return Err(no_demo(error.to_string())),
        };
        let others = status.members.into_iter().filter(|member| member.state() != MemberState::Gone);
        let others = others.map(|member| (member.region, format!("http://{}", member.http)));
        Self::at(others.chain([(status.region, url.clone())]))
    }

    fn find(&self, name: &str) -> Result<&Region, Failure> {
        self.all.iter().find(|region| region.name.eq_ignore_ascii_case(name)).ok_or_else(|| {
            let mut names: Vec<&str> = self.all.iter().map(|region| region.name.as_str()).collect();
            names.sort_unstable();
            Failure::Missing { detail: format!("the demo has no region {name:?}: choose one of {}", names.join(", ")) }
        })
    }

    /// Returns when no connection to the region is left, so that no later write slips through.
    async fn cut(&self, name: &str) -> Result<&Region, Failure> {
        let cut = self.find(name)?;
        cut.set_cut(true).await?;
        for other in self.all.iter().filter(|other| other.name != cut.name) {
            other.set_cut(false).await?;
        }
        self.settle(are_linked_as_ordered).await?;
        Ok(cut)
    }

    /// Returns whether all nodes have the same data by then.
    async fn heal(&self) -> Result<bool, Failure> {
        for region in &self.all {
            region.set_cut(false).await?;
        }
        self.settle(|nodes| are_linked_as_ordered(nodes) && are_equal(nodes)).await
    }

    /// Posts the transition that `with_id` makes.
    async fn post(&self, region: &str, with_id: impl FnOnce(String) -> NewTransition) -> Result<(), Failure> {
        let id = format!("trial-{:016x}", getrandom::u64().ok().context("the system has no random numbers")?);
        let transition = with_id(id);
        let posted = self.find(region)?.client.post(&transition, &PostOptions::default()).await;
        posted.map_err(Failure::request(format!("change the sample spec in {region}")))?;
        self.settle(are_equal).await.map(drop)
    }

    async fn read_sides(&self) -> Result<Vec<Side>, Failure> {
        // The histories come first. If a region is still cut off afterwards, none of them is from after the merge.
        let histories = try_join_all(self.all.iter().map(Region::history)).await?;
        let mut sides =
            try_join_all(self.all.iter().zip(histories).map(|(region, history)| region.side(history))).await?;
        let mut last_cut = self.last_cut.lock();
        *last_cut = Cut::among(&sides).or_else(|| last_cut.take());
        for side in &mut sides {
            let is_unchanged = |cut: &Cut| transition_ids(side).all(|id| cut.seen.contains(id));
            side.was_cut = last_cut.as_ref().is_some_and(|cut| cut.region == side.region && is_unchanged(cut));
        }
        Ok(sides)
    }

    /// Returns `false` if the time runs out, as while somebody else keeps writing.
    async fn settle(&self, is_settled: impl Fn(&[ClusterStatus]) -> bool) -> Result<bool, Failure> {
        let begun = Instant::now();
        while begun.elapsed() < SETTLING_TIME_MAX {
            if is_settled(&try_join_all(self.all.iter().map(Region::status)).await?) {
                return Ok(true);
            }
            sleep(POLL_INTERVAL).await;
        }
        Ok(false)
    }
}

/// Whether two nodes are connected exactly if neither is cut off.
fn are_linked_as_ordered(nodes: &[ClusterStatus]) -> bool {
    let is_as_ordered = |node: &ClusterStatus, other: &ClusterStatus| {
        let member = node.members.iter().find(|member| member.node_id == other.node_id);
        member.is_none_or(|member| member.connected != (node.cut || other.cut))
    };
    nodes.iter().all(|node| nodes.iter().all(|other| is_as_ordered(node, other)))
}

/// Whether the nodes that are not cut off have the same data.
pub(super) fn are_equal(nodes: &[ClusterStatus]) -> bool {
    let digests: Vec<&str> = nodes.iter().filter(|node| !node.cut).map(|node| node.digest.as_str()).collect();
    digests.windows(2).all(|pair| pair[0] == pair[1])
}

impl Region {
    async fn status(&self) -> Result<ClusterStatus, Failure> {
        self.client.cluster().await.map_err(Failure::request(format!("read the state of {}", self.name)))
    }

    async fn set_cut(&self, is_cut: bool) -> Result<(), Failure> {
        let tried = if is_cut { format!("cut {} off", self.name) } else { format!("reconnect {}", self.name) };
        self.client.set_cut(is_cut).await.map_err(Failure::request(tried))
    }

    async fn side(&self, history: Vec<HistoryEntry>) -> Result<Side, Failure> {
        Ok(Side { region: self.name.clone(), is_cut: self.status().await?.cut, was_cut: false, history })
    }

    async fn history(&self) -> Result<Vec<HistoryEntry>, Failure> {
        match self
            .client
            .history(SAMPLE_ID, &HistoryQuery::default(), &PageQuery { limit: Some(HISTORY_ITEMS), page: None })
            .await
        {
            Ok(page) => Ok(page.items),
            Err(error) if error.kind() == Some(Kind::NotProjected) => Ok(Vec::new()),
            Err(error) => Err(Failure::request(format!("read the sample spec in {}", self.name))(error)),
        }
    }
}

impl Trial for Regions {
    fn sides(&self) -> BoxFuture<'_, Result<Vec<Side>, TrialFailed>> {
        self.read_sides().map_err(|failure| TrialFailed::new(failure.summary())).boxed()
    }

    fn act(&self, action: Action) -> BoxFuture<'_, Result<(), TrialFailed>> {
        let acting = async move {
            match action {
                Action::Cut(region) => self.cut(&region).await.map(drop),
                Action::Reconnect => {
                    // The page may not have shown the last write of the cut yet.
                    self.read_sides().await?;
                    self.heal().await.map(drop)
                }
                Action::Set { region, status } => self.post(&region, |id| status.transition(id)).await,
            }
        };
        acting.map_err(|failure| TrialFailed::new(failure.summary())).boxed()
    }

    fn attributes(&self) -> &[Choice] {
        CHOICES
    }

    fn set_attribute<'a>(
        &'a self,
        region: &'a str,
        name: &'a str,
        value: &'a str,
    ) -> BoxFuture<'a, Result<(), TrialFailed>> {
        let with_id = move |id: String| NewTransition::without_status(SAMPLE_ID, id).with_attribute(name, value);
        self.post(region, with_id).map_err(|failure| TrialFailed::new(failure.summary())).boxed()
    }

    fn before_cut(&self) -> Option<String> {
        self.last_cut.lock().as_ref()?.shared.clone()
    }
}

/// With the demo's public token, so that the user's own token cannot cut anything else off.
pub(super) fn client_of(url: &str) -> Result<Client, Failure> {
    Ok(Client::builder(url).token(SECRET).retry(RetryPolicy::never()).build()?)
}
