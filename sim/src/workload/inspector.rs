//! Reads the artifacts of the repairers and the log of their writes. Each response is recorded, with the secrets that it contains.

use std::time::Duration;

use anyhow::{Context as _, ensure};
use futures_util::future::join_all;
use http::Method;
use rand::RngExt as _;
use rand::rngs::StdRng;
use serde::Deserialize as _;

use super::{Clients, Pace, now};
use crate::client::{Answer, Asking, ask, encoded};
use crate::history::edits::State;
use crate::history::git_log::true_time;
use crate::history::repairs::{Log, Logged, Past, ROOT, Reading, secrets_in};

/// Only the first nodes have a follower of the log near them.
const FOLLOWERS_MAX: u8 = 3;

/// A follower's pages a second, and the most writes of a page during the run. Short pages give many positions.
const FOLLOWER_RATE: f64 = 3.0;
const FOLLOWER_LIMIT_MAX: u32 = 12;

/// The largest page that the API gives.
const LIMIT_MAX: u32 = 1_000;

/// A time before any run.
const BEGINNING: &str = "2020-01-01T00:00:00Z";

/// How long a follower waits for writes, in seconds.
const WAIT_S: u64 = 1;

/// How long a read may take. It is short, so that a node that is down does not hold up a follower.
const PATIENCE: Duration = Duration::from_secs(2);

/// The pages a second of the follower near a node.
pub(super) fn follower_rate(clients: &Clients) -> f64 {
    let has_follower = clients.plan.scenario.workload.repairs > 0.0 && clients.nearest <= FOLLOWERS_MAX;
    if has_follower { FOLLOWER_RATE } else { 0.0 }
}

/// Follows the log until the time is up. Each page comes from a random node.
pub(super) async fn follow(clients: &Clients, mut rng: StdRng, pace: Pace) {
    while pace.next(&mut rng).await {
        let inspector = Inspector { clients, node: rng.random_range(1..=clients.nodes()) };
        if let Err(error) = inspector.next_page(rng.random_range(1..=FOLLOWER_LIMIT_MAX)).await {
            tracing::debug!(%error, "the follower of the log gets no page");
        }
    }
}

#[derive(Clone, Copy)]
pub(crate) struct Inspector<'a> {
    pub(crate) clients: &'a Clients,
    pub(crate) node: u8,
}

impl Inspector<'_> {
    /// The writes of one artifact, or of all.
    pub(crate) async fn log(&self, artifact: Option<&str>) -> anyhow::Result<Log> {
        let first_path = match artifact {
            Some(artifact) => format!("/writes?artifact_id={}&limit={LIMIT_MAX}", encoded(artifact)),
            None => format!("/writes?prefix={}&limit={LIMIT_MAX}", encoded(ROOT)),
        };
        let mut path = first_path.clone();
        let mut log = Log::new();
        loop {
            let (answer, writes) = self.get(&path).await?;
            ensure!(answer.status == 200, "n{} answered {path} with {} {}", self.node, answer.status, answer.text);
            log.extend(writes.into_iter().map(|write| (write.id.clone(), write)));
            let Some(next) = answer.body["next"].as_str() else { return Ok(log) };
            path = format!("{first_path}&page={}", encoded(next));
        }
    }

    /// Reads an artifact through each route that can show its values.
    pub(crate) async fn read_everything(&self, artifact: &str) -> anyhow::Result<()> {
        let artifact = encoded(artifact);
        let paths = [
            format!("/projections/{artifact}"),
            format!("/projections/{artifact}?as_of={}", encoded(&true_time().to_text())),
            format!("/projections/{artifact}/transitions?undone=true"),
            format!("/projections/{artifact}/transitions?undone=true&hidden=true"),
            format!("/projections/{artifact}/conflicts"),
            format!("/projections/{artifact}/explanation"),
            format!("/projections?prefix={artifact}"),
            format!("/projections?prefix={artifact}&order=title"),
            format!("/attribute-values?prefix={artifact}&name=owner"),
            format!("/writes?artifact_id={artifact}"),
        ];
        for (path, result) in paths.iter().zip(join_all(paths.iter().map(|path| self.get(path))).await) {
            let (Answer { status, text, .. }, _) = result?;
            ensure!(matches!(status, 200 | 404 | 410), "n{} answered {path} with {status} {text}", self.node);
        }
        Ok(())
    }

    pub(crate) async fn past(&self, artifact: &str, time: String) -> anyhow::Result<Past> {
        let path = format!("/projections/{}?as_of={}", encoded(artifact), encoded(&time));
        let (Answer { status, text, body, .. }, _) = self.get(&path).await?;
        ensure!(matches!(status, 200 | 404 | 410), "n{} answered {path} with {status} {text}", self.node);
        let state = (status == 200).then(|| State::deserialize(&body)).transpose().context(text)?;
        Ok(Past { artifact: artifact.to_owned(), time, is_known: status != 410, state })
    }

    /// Lets the follower near the clients read the rest of the log, if they have one.
    pub(crate) async fn finish_following(&self) -> anyhow::Result<()> {
        if follower_rate(self.clients) > 0.0 {
            while self.next_page(LIMIT_MAX).await? != Progress::AtEnd {}
            self.clients.history.repairs().followers.entry(self.clients.nearest).or_default().has_finished = true;
        }
        Ok(())
    }

    async fn next_page(&self, limit: u32) -> anyhow::Result<Progress> {
        let Self { clients, node } = *self;
        let position = clients.history.repairs().followers.entry(clients.nearest).or_default().position.clone();
        let start = match position {
            Some(position) => format!("position={}", encoded(&position)),
            None => format!("since={}", encoded(BEGINNING)),
        };
        let path = format!("/writes/feed?prefix={}&limit={limit}&{start}", encoded(ROOT));
        let (answer, writes) = self.get(&path).await?;
        let mut repairs = clients.history.repairs();
        let follower = repairs.followers.entry(clients.nearest).or_default();
        if answer.status == 410 {
            tracing::info!(node, "the follower of the log starts again");
            return follower.position.take().map(|_| Progress::Continuing).context(answer.text);
        }
        ensure!(answer.status == 200, "n{node} answered {path} with {} {}", answer.status, answer.text);
        follower.position = Some(answer.body["position"].as_str().context("a page has a position")?.to_owned());
        let progress = if writes.is_empty() { Progress::AtEnd } else { Progress::Continuing };
        for write in writes {
            tracing::debug!(node, near = clients.nearest, ?write, "the follower of the log reads");
            follower.received_at.entry(write.id.clone()).or_insert_with(true_time);
            follower.received.entry(write.id.clone()).or_default().push(write);
        }
        Ok(progress)
    }

    /// Returns the response, and its writes if it is a page of the log.
    async fn get(&self, path: &str) -> anyhow::Result<(Answer, Vec<Logged>)> {
        let Self { clients, node } = *self;
        let asked = now();
        let store = clients.store(node);
        let mut asking = Asking { patience: PATIENCE, ..Asking::of(node, Method::GET, path) };
        if path.starts_with("/writes/feed") {
            asking.headers.push(("prefer", format!("wait={WAIT_S}")));
        }
        let answer = ask(&clients.weather, asking).await.with_context(|| format!("n{node} did not answer {path}"))?;
        ensure!(clients.is_current(store), "the disk of n{node} was replaced");
        let mut writes = Vec::new();
        if path.starts_with("/writes") && answer.status == 200 {
            let items = answer.body["items"].as_array().context("a page has items")?;
            writes = items.iter().map(Logged::of).collect::<Result<_, _>>().with_context(|| answer.text.clone())?;
        }
        let secrets = secrets_in(&answer.text);
        let reading = Reading { store, asked, told: now(), path: path.to_owned(), secrets, writes: writes.clone() };
        clients.history.repairs().readings.push(reading);
        Ok((answer, writes))
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Progress {
    Continuing,
    AtEnd,
}
