//! A directive is frozen, the node that leads the ledger dies, and another one goes on.

use std::time::Duration;

use anyhow::anyhow;
use plimsoll_client::wire::http::v1::{ClusterStatus, DirectiveWritten, PutDirective};
use plimsoll_client::{Consistency, VersionPrecondition};
use serde_json::json;
use tokio::time::{Instant, sleep};

use super::super::nodes::Site;
use super::{PATIENCE, Stage, Tour, together};
use crate::dev::order::Condition;
use crate::failure::Failure;

/// The directive that the show is about.
const DIRECTIVE: &str = "login-flow";

/// What it says at first, and later.
const GOALS: [&str; 2] =
    ["People log in with a code from their mail.", "People log in with a passkey, or with a code from their mail."];

/// How often the nodes are asked.
const PAUSE: Duration = Duration::from_millis(50);

impl Stage<'_> {
    pub(super) async fn show_ledger(&mut self) -> Result<(), Failure> {
        let leader = self.leader().await?;
        let (first, other) = ((leader + 1) % self.sites.len(), (leader + 2) % self.sites.len());
        let version = version(&self.sites[first]).await?;
        // A kept data directory has the pull requests of earlier shows.
        let pull_request = format!("https://github.com/acme/web/pull/{}", version.unwrap_or_default() + 1);
        let frozen = put(&self.sites[first], GOALS[0], Some(pull_request.clone()), version).await?;
        let revision = frozen.frozen_revision.unwrap_or_default();

        if self.tour == Tour::Short {
            return put(&self.sites[first], GOALS[1], Some(pull_request), Some(frozen.summary.version)).await.map(drop);
        }
        self.control.set_condition(leader, Condition::Stopped).await?;
        let killed = Instant::now();
        let changed = put(&self.sites[other], GOALS[1], Some(pull_request), Some(frozen.summary.version)).await?;
        let after = killed.elapsed().as_millis();
        let name = revision.to_string();
        let kept = self.sites[other].client.directive_revision(DIRECTIVE, &name, Consistency::Local);
        let kept = kept.await.map_err(Failure::request("read a revision"))?;
        if kept.content.as_deref() != Some(GOALS[0]) {
            return Err(Failure::Other(anyhow!("revision {revision} has changed: {:?}", kept.content)));
        }
        let region = |place: usize| self.sites[place].region.clone();
        let (first, leader_region, other) = (region(first), region(leader), region(other));
        let value = json!({
            "shows": "ledger", "directive": DIRECTIVE, "frozen_revision": revision, "frozen_at": first, "killed": leader_region,
            "changed_at": other, "version": changed.summary.version, "after_ms": u64::try_from(after).unwrap_or(u64::MAX),
        });
        self.say(&value, || {
            format!(
                "7. Kill the leader of the ledger, {leader_region}. The other two nodes are a quorum, and elect a new one.\n   \
                 {after} ms later {other} has changed the directive {DIRECTIVE}. Its revision {revision}, from {first}, is intact."
            )
        })?;
        self.control.set_condition(leader, Condition::Running).await?;
        together::joined(&self.sites).await
    }

    /// The place of the node that leads the ledger, once three vote.
    pub(super) async fn leader(&self) -> Result<usize, Failure> {
        let begun = Instant::now();
        loop {
            let mut nodes = Vec::with_capacity(self.sites.len());
            for site in &self.sites {
                nodes.push(site.client.cluster().await.map_err(Failure::request("read the state of the ledger"))?);
            }
            if let Some(leader) = leader_of(&nodes) {
                return Ok(leader);
            }
            if begun.elapsed() > PATIENCE {
                return Err(Failure::Other(anyhow!("no ledger of three voters after {} s", PATIENCE.as_secs())));
            }
            sleep(PAUSE).await;
        }
    }
}

fn leader_of(nodes: &[ClusterStatus]) -> Option<usize> {
    let ledger = nodes[0].ledger.as_ref()?;
    let is_like_it = |node: &ClusterStatus| {
        node.ledger.as_ref().is_some_and(|other| other.voters.len() == 3 && other.leader == ledger.leader)
    };
    let leader = ledger.leader.as_ref().filter(|_| nodes.iter().all(is_like_it))?;
    nodes.iter().position(|node| node.node_id == *leader)
}

/// The version that the directive has, if there is one.
async fn version(site: &Site) -> Result<Option<u64>, Failure> {
    match site.client.directive(DIRECTIVE, Consistency::Latest).await {
        Ok(directive) => Ok(Some(directive.summary.version)),
        Err(error) if error.problem().is_some_and(|problem| problem.status == 404) => Ok(None),
        Err(error) => Err(Failure::request("read a directive")(error)),
    }
}

async fn put(
    site: &Site,
    goal: &str,
    pull_request: Option<String>,
    version: Option<u64>,
) -> Result<DirectiveWritten, Failure> {
    let directive = PutDirective { goal: goal.to_owned(), pr_url: pull_request, ..PutDirective::default() };
    let over = version.map_or(VersionPrecondition::Absent, VersionPrecondition::Version);
    let written = site.client.put_directive(DIRECTIVE, &directive, over).await;
    written.map_err(Failure::request("write a directive"))
}
