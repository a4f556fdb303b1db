//! Pulls each package that was closed at each node, and makes files of the uploads that wait.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context as _, bail};
use futures_util::future::join_all;
use http::Method;
use serde_json::{Value, json};
use tokio::time::sleep;

use super::{Judge, PATIENCE, PAUSE, text};
use crate::client::{Answer, Asking, ask};
use crate::history::packages::{Closed, PendingUpload, Pulled, Stuck};
use crate::workload::{LASTING, now};

/// How long the nodes may take to give out whatever is asked: those that have it may have been away.
const WITHIN: Duration = Duration::from_secs(30);

impl Judge {
    pub(super) async fn pull_packages(&self) {
        let until = now() + WITHIN;
        let held = std::mem::take(&mut self.history.seen().packages.held);
        for (held, node) in held.into_iter().zip(self.nodes().into_iter().cycle()) {
            if let Err(problem) = self.complete(node, &held, until).await {
                let problem = format!("n{node}: {problem:#}");
                self.history.seen().packages.stuck.push(Stuck { held, problem });
            }
        }
        let closed = self.history.seen().packages.closed.clone();
        let pull_all = async |node| {
            for package in closed.iter().map(|closed| &closed.id) {
                let files = self.pulled(node, package, until).await.map_err(|problem| format!("{problem:#}"));
                self.history.seen().packages.pulled.push(Pulled { node, package: package.clone(), files });
            }
        };
        join_all(self.nodes().into_iter().map(pull_all)).await;
    }

    /// Makes a package of an upload.
    async fn complete(&self, node: u8, held: &PendingUpload, until: Duration) -> anyhow::Result<()> {
        let package = json!({"name": "j", "producer": "j", "subject": "j", "retention_class": LASTING});
        let package = text(&self.posted(node, ("/packages", package), until).await?, "id");
        let file = json!({"package_id": package, "relative_path": "a", "media_type": "text/plain"});
        self.posted(node, (&format!("/uploads/{}/complete", held.upload), file), until).await?;
        self.posted(node, (&format!("/packages/{package}/finalize"), json!({})), until).await?;
        let files = BTreeMap::from([("a".to_owned(), held.text.clone())]);
        self.history.seen().packages.closed.push(Closed { id: package, files, since: held.since });
        Ok(())
    }

    async fn pulled(&self, node: u8, package: &str, until: Duration) -> anyhow::Result<BTreeMap<String, String>> {
        let mut files = BTreeMap::new();
        for file in self.listed(node, &format!("/packages/{package}/files")).await? {
            let path = format!("/files/{}/download", text(&file, "id"));
            let download = self.patiently(Asking::of(node, Method::GET, &path), until).await?;
            files.insert(text(&file, "relative_path"), download.text);
        }
        Ok(files)
    }

    async fn posted(&self, node: u8, (path, body): (&str, Value), until: Duration) -> anyhow::Result<Value> {
        let asking = Asking { body: body.to_string(), ..Asking::of(node, Method::POST, path) };
        Ok(self.patiently(asking, until).await?.body)
    }

    /// Asks until there is an answer that stands.
    async fn patiently(&self, asking: Asking<'_>, until: Duration) -> anyhow::Result<Answer> {
        loop {
            let answer = ask(&self.weather, Asking { patience: PATIENCE, ..asking.clone() }).await;
            match answer {
                Ok(answer) if answer.status < 300 => return Ok(answer),
                Ok(answer) if now() >= until => bail!("{} {}", answer.status, answer.text),
                Err(error) if now() >= until => return Err(error).context("no answer"),
                _ => sleep(PAUSE).await,
            }
        }
    }
}
