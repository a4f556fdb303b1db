//! `--local`: answers from the clone in this folder, through a node that runs within the command.
//!
//! So there is one implementation of `where` and `compare`. The node has a temporary folder, and a token that only this process knows.

use std::time::Duration;

use anyhow::{Context as _, anyhow};
use plimsoll_client::wire::http::v1::{LedgerState, RepositoryState};
use plimsoll_client::{Client, PageQuery};
use plimsoll_node::config::{Config, Sources};
use plimsoll_node::node::{Node, NodeOptions};
use plimsoll_node::platform::Platform;
use plimsoll_scm::clone_at;
use tokio::time::{sleep, timeout};

use crate::failure::Failure;
use crate::serve::{Signals, failure};

const LOOK_EVERY: Duration = Duration::from_millis(10);

const ELECTED_WITHIN: Duration = Duration::from_secs(60);

/// Runs a command with the client of such a node, once that has read the clone.
pub(crate) async fn with_client(command: impl AsyncFnOnce(&Client) -> Result<(), Failure>) -> Result<(), Failure> {
    if clone_at(".").await.is_none() {
        return Err(Failure::Config { detail: "--local needs a git clone, and git finds none here".to_owned() });
    }
    // The folder is removed also after Ctrl-C.
    let mut signals = Signals::new().context("cannot take signals")?;
    let folder = tempfile::Builder::new().prefix("plimsoll-").tempdir().context("cannot create a temporary folder")?;
    let secret = secret().map_err(|error| anyhow!("cannot read random numbers: {error}"))?;
    let flags = vec![
        ("data_dir", folder.path().display().to_string()),
        ("listen", "127.0.0.1:0".to_owned()),
        ("tokens", format!("local:{secret}:read+admin")),
        ("repository", ".".to_owned()),
    ];
    let config = Config::load(&Sources { flags, ..Sources::default() });
    let config = config.map_err(|error| Failure::Config { detail: error.to_string() })?;
    let started = async {
        let platform = Platform::real(&config).await?;
        Node::start(NodeOptions::real(&config).await?, platform).await
    };
    let node = started.await.map_err(|error| failure(&error))?;
    let answered = async {
        let client = Client::builder(node.url()).token(secret).build()?;
        until_read(&client).await?;
        until_elected(&client).await?;
        command(&client).await.map_err(without_the_node)
    };
    let outcome = tokio::select! {
        biased;
        signal = signals.next() => Err(anyhow!("ended by {signal}").into()),
        outcome = answered => outcome,
    };
    let _ = node.stop().await;
    outcome
}

fn secret() -> Result<String, getrandom::Error> {
    let mut bytes = [0; 16];
    getrandom::fill(&mut bytes)?;
    Ok(format!("{:032x}", u128::from_be_bytes(bytes)))
}

async fn until_read(client: &Client) -> Result<(), Failure> {
    loop {
        let page = client.repositories(&PageQuery::default()).await.map_err(Failure::request("read the clone"))?;
        match page.items.into_iter().find(|one| one.state() != RepositoryState::Ready).map(|one| one.error) {
            None => return Ok(()),
            Some(None) => sleep(LOOK_EVERY).await,
            Some(Some(error)) => return Err(anyhow!("cannot read the clone: {error}").into()),
        }
    }
}

/// Before its election, the node would warn that it is cut off.
async fn until_elected(client: &Client) -> Result<(), Failure> {
    let elected = async {
        while client.cluster().await?.ledger.is_none_or(|ledger| ledger.state() != LedgerState::Ready) {
            sleep(LOOK_EVERY).await;
        }
        Ok(())
    };
    let elected = timeout(ELECTED_WITHIN, elected).await.context("cannot start a node in the temporary folder")?;
    elected.map_err(Failure::request("start a node in the temporary folder"))
}

/// The address of the temporary node means nothing to the user.
fn without_the_node(failure: Failure) -> Failure {
    let Failure::Request { tried, error, .. } = &failure else { return failure };
    match error.problem().filter(|problem| problem.status == 404) {
        Some(problem) => Failure::Missing { detail: format!("cannot {tried} in this clone: {}", problem.detail) },
        None => failure,
    }
}
