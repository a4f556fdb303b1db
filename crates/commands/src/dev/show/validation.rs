//! Two pull requests are merged, the second one breaks the test, and every node knows the last green commit.

use std::time::Duration;

use anyhow::{Context as _, ensure};
use plimsoll_client::Consistency;
use plimsoll_client::wire::http::v1::{PostIngest, ValidationRequest};
use serde_json::json;
use tokio::process::Command;
use tokio::time::{Instant, sleep};

use super::{PATIENCE, Stage};
use crate::dev::nodes::{SECRET, Site};
use crate::dev::repository::{QUEUE, Repository, TEST_FILE};
use crate::failure::Failure;
use crate::printer::table::short;

const TITLE: &str = "5. Validate a branch after each merge.";

/// The pause between two runs of the worker.
const PAUSE: Duration = Duration::from_millis(50);

impl Stage<'_> {
    pub(super) async fn show_validation(&mut self) -> Result<(), Failure> {
        let Some(repository) = &self.repository else {
            let value = json!({"shows": "validation", "skipped": "git is not installed"});
            return self
                .say_in_full_tour(&value, || format!("{TITLE} This step is skipped, because git is not installed."));
        };
        let mut lines = vec![format!("{TITLE} A worker checks out each new head, and runs its test.")];
        for (title, code_digits) in [("Log in with a code from the mail", 6), ("Shorten the login code", 4)] {
            repository.merge(title, code_digits).await.context("cannot commit to the demo's repository")?;
            let request = validate_head(self.first(), repository).await.context("cannot validate a commit")?;
            lines.push(format!("{}  {:<9}  {}", short(&request.commit), request.state, request.title));
        }
        let mut last_green = Vec::new();
        for site in &self.sites {
            let queue = site.client.validation_queue(QUEUE, Consistency::Latest).await;
            let green = queue.map_err(Failure::request("read the queue"))?.last_green.context("no commit is green")?;
            last_green.push(json!({"region": site.region, "commit": green.commit}));
        }
        let why = self.first().client.validation_why(QUEUE, None, Consistency::Latest).await;
        let why = why.map_err(Failure::request("explain the head"))?;
        self.say_in_full_tour(
            &json!({"shows": "validation", "queue": QUEUE, "last_green": last_green, "why": why}),
            || lines.join("\n   "),
        )
    }
}

/// Ingests the head, and runs workers until it has a verdict.
pub(super) async fn validate_head(site: &Site, repository: &Repository) -> anyhow::Result<ValidationRequest> {
    let number = site.client.ingest_head(QUEUE, &PostIngest::default()).await?.number;
    let begun = Instant::now();
    loop {
        run_worker(site, repository).await?;
        let request = site.client.validation_request(QUEUE, number, Consistency::Latest).await?;
        if request.degree.is_some() {
            return Ok(request);
        }
        ensure!(begun.elapsed() < PATIENCE, "{} has no verdict after {} s", request.id, PATIENCE.as_secs());
        sleep(PAUSE).await;
    }
}

/// The worker is a process of its own, as it is for users.
async fn run_worker(site: &Site, repository: &Repository) -> anyhow::Result<()> {
    let mut worker = Command::new(std::env::current_exe()?);
    worker.args(["validation", "worker", QUEUE, "--once", "--name", "demo-worker", "--dir"]);
    worker.arg(repository.worker_folder()).args(["--", "sh", TEST_FILE]);
    worker.env_remove("PLIMSOLL_TOKEN_FILE");
    let output =
        worker.env("PLIMSOLL_URL", &site.url).env("PLIMSOLL_TOKEN", SECRET).kill_on_drop(true).output().await?;
    ensure!(output.status.success(), "the worker has failed: {}", String::from_utf8_lossy(&output.stderr).trim());
    Ok(())
}
