//! The checkpoint from which an interrupted import resumes.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::Path;

use anyhow::Context as _;
use plimsoll_client::{Client, Error};
use serde::{Deserialize, Serialize};

use super::order::HeldArtifacts;
use crate::failure::Failure;

/// The only version of the file from which an import can resume.
const VERSION: u32 = 2;

/// How far an import came, and where.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct State {
    version: u32,
    pub(super) origin: Origin,
    pub(super) progress: Progress,
}

/// Where an import goes: another node may not have what was imported, and another token may be another tenant's. Of
/// several nodes any may take any line, and the store brings it to the others; so the import is bound to all of them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Origin {
    /// The node's own name. It belongs to the data directory, so that a node begun anew is another one.
    node_id: String,
    /// The names of the other nodes that answered when the import began, at other URLs or behind a load balancer.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    others: Vec<String>,
    /// The BLAKE3 digest of the token's identity, under the first node's name: the file must not tell the secret.
    token_digest: String,
}

/// How far an import came.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Progress {
    /// What comes after it may change, and grow.
    pub(super) position: Position,
    pub(super) accepted: u64,
    pub(super) repeated: u64,
    /// The lines that have repeated an undone transition.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub(super) undone: u64,
    /// The lines with the id of a transition that a purge has left.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub(super) purged: u64,
    pub(super) refused: u64,
    /// Those among the refused that were held back.
    #[serde(default)]
    pub(super) held_back: u64,
    /// The artifacts whose lines are held back.
    #[serde(default, skip_serializing_if = "HeldArtifacts::is_empty")]
    pub(super) held: HeldArtifacts,
    /// Those among the refused that conflict with what the node has.
    pub(super) conflicts: u64,
    /// How long the report of refused lines was then.
    pub(super) report_bytes: u64,
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
const fn is_zero(count: &u64) -> bool {
    *count == 0
}

/// A place between two lines of the file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Position {
    /// How much of the file stands before it.
    pub(super) offset_bytes: u64,
    /// The lines in that part.
    pub(super) lines: u64,
    /// The BLAKE3 digest of that part.
    pub(super) digest: String,
}

impl Default for Position {
    fn default() -> Self {
        Self { offset_bytes: 0, lines: 0, digest: blake3::hash(b"").to_hex().to_string() }
    }
}

impl Origin {
    /// Asks each node for its name; gives a client of those that answer. One that does not could be any node when it
    /// comes back, so this run leaves it alone.
    ///
    /// A load balancer shows only some of its nodes. One node of `began` among them proves that it is the same cluster.
    pub(super) async fn ask(client: &Client, identity: &str, began: Option<&Self>) -> Result<(Client, Self), Failure> {
        let unanswered = || Failure::request("ask the node for its name");
        let client = Self::answering(client).await.map_err(unanswered())?;
        let is_known = |node_id: &String| began.is_some_and(|began| began.node_ids().any(|known| known == node_id));
        let mut node_ids = Vec::new();
        for at_url in client.urls().filter_map(|url| client.narrowed(|other| other == url)) {
            let found = at_url.node_ids().await.map_err(unanswered())?;
            match found.iter().find(|node_id| is_known(node_id)) {
                Some(known) => node_ids.push(known.clone()),
                None => node_ids.extend(found),
            }
        }
        Ok((client, Self::new(node_ids, identity)))
    }

    async fn answering(client: &Client) -> Result<Client, Error> {
        if client.urls().count() == 1 {
            return Ok(client.clone());
        }
        // It waits until one answers, as any request does.
        client.health().await?;
        let (mut urls, mut silent) = (Vec::new(), None);
        for (url, health) in client.nodes().await {
            match health {
                Ok(_) => urls.push(url),
                Err(error) => silent = Some(error),
            }
        }
        match (client.narrowed(|url| urls.iter().any(|kept| kept == url)), silent) {
            (None, Some(error)) => Err(error),
            (narrowed, _) => Ok(narrowed.unwrap_or_else(|| client.clone())),
        }
    }

    /// `node_ids` must not be empty.
    fn new(mut node_ids: Vec<String>, identity: &str) -> Self {
        let others = node_ids.split_off(1);
        let node_id = node_ids.remove(0);
        let token_digest = token_digest(&node_id, identity);
        Self { node_id, others, token_digest }
    }

    fn node_ids(&self) -> impl Iterator<Item = &str> {
        std::iter::once(&self.node_id).chain(&self.others).map(String::as_str)
    }
}

fn token_digest(node_id: &str, identity: &str) -> String {
    let mut digest = blake3::Hasher::new();
    digest.update(node_id.as_bytes()).update(b"/").update(identity.as_bytes());
    digest.finalize().to_hex().to_string()
}

impl State {
    pub(super) const fn new(origin: Origin, progress: Progress) -> Self {
        Self { version: VERSION, origin, progress }
    }

    /// Reads a state file; `None` where there is none.
    pub(super) fn load(file: &Path) -> Result<Option<Self>, Failure> {
        let text = match fs::read(file) {
            Ok(text) => text,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(error) => {
                return Err(Failure::Config { detail: format!("cannot read {}: {error}", file.display()) });
            }
        };
        match serde_json::from_slice::<Self>(&text) {
            Ok(state) if state.version == VERSION => Ok(Some(state)),
            _ => Err(Failure::Config {
                detail: format!("{} is not a progress file of this version: choose another file", file.display()),
            }),
        }
    }

    /// Refuses to go on at another node, or with a token of another identity.
    pub(super) fn check_origin(&self, here: &Origin, identity: &str) -> Result<(), Failure> {
        let began: Vec<&str> = self.origin.node_ids().collect();
        let why = if let Some(other) = here.node_ids().find(|node_id| !began.contains(node_id)) {
            let nodes = if began.len() == 1 { "node" } else { "nodes" };
            let began = began.join(", ");
            format!(
                "the import began at the {nodes} {began}, this is {other}: another node, or one with a new data directory"
            )
        } else if self.origin.token_digest != token_digest(&self.origin.node_id, identity) {
            "the import began with another token than the current one".to_owned()
        } else {
            return Ok(());
        };
        Err(Failure::Config {
            detail: format!("{why}. To import the file here as well, choose another progress file."),
        })
    }

    /// Replaces the state file at once: a crash leaves the old one or the new one.
    pub(super) fn save(&self, file: &Path) -> Result<(), Failure> {
        let mut beside = file.as_os_str().to_owned();
        beside.push(".new");
        let write = || -> io::Result<()> {
            let mut new = File::create(&beside)?;
            new.write_all(&serde_json::to_vec(self)?)?;
            new.sync_data()?;
            fs::rename(&beside, file)
        };
        write().with_context(|| format!("cannot write {}", file.display()))?;
        Ok(())
    }
}
