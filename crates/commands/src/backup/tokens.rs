//! The managed API tokens of a backup, and what a restore does to them.

use anyhow::Context as _;
use plimsoll_client::wire::backup::decode_records;
use plimsoll_client::wire::http::v1::BackupPoint;
use plimsoll_client::wire::record::token::decode_token_entry;
use plimsoll_client::{Client, UnixNanos};
use plimsoll_domain::tokens::{ManagedToken, TokenId, TokenSet};
use serde::Serialize;

use super::repository::{Repository, digest};
use crate::failure::Failure;

/// A token as an operator needs it for `plimsoll tokens revoke`.
#[derive(Debug, Serialize)]
pub(super) struct Named {
    id: String,
    name: String,
    tenant: String,
}

impl Named {
    fn new(id: TokenId, token: &ManagedToken) -> Self {
        Self { id: id.to_string(), name: token.name.to_string(), tenant: token.tenant.to_string() }
    }

    pub(super) fn describe(&self) -> String {
        format!("{} ({}) of {}", self.name, self.id, self.tenant)
    }
}

/// What a node knows about tokens, and a backup lacks.
pub(super) struct Undone {
    /// These are still valid in the backup.
    pub(super) revoked: Vec<Named>,
    /// These would stop working after a restore.
    pub(super) created: Vec<Named>,
}

impl Undone {
    pub(super) fn between(saved: &TokenSet, running: &TokenSet, now: UnixNanos) -> Self {
        Self {
            revoked: valid_where(saved, now, |id| running.get(id).is_some_and(|entry| entry.is_revoked)),
            created: valid_where(running, now, |id| saved.get(id).is_none()),
        }
    }

    pub(super) fn describe(&self) -> impl Iterator<Item = String> {
        let kinds = [("newer revocations", &self.revoked), ("newer tokens", &self.created)];
        let found = kinds.into_iter().filter(|(_, tokens)| !tokens.is_empty());
        found.map(|(kind, tokens)| format!("{kind}: {}", Vec::from_iter(tokens.iter().map(Named::describe)).join(", ")))
    }
}

/// The wanted tokens that are neither revoked nor expired, by name.
pub(super) fn valid_where(tokens: &TokenSet, now: UnixNanos, is_wanted: impl Fn(TokenId) -> bool) -> Vec<Named> {
    let wanted = tokens.valid_with_ids(now).filter(|(id, _)| is_wanted(*id));
    let mut named = Vec::from_iter(wanted.map(|(id, token)| Named::new(id, token)));
    named.sort_by(|one, other| one.name.cmp(&other.name));
    named
}

pub(super) async fn of_backup(repository: &Repository, objects: &[String]) -> anyhow::Result<TokenSet> {
    let mut tokens = TokenSet::default();
    for name in objects {
        add(&mut tokens, &repository.object(&digest(name)?).await?)?;
    }
    Ok(tokens)
}

pub(super) async fn of_node(client: &Client, point: &BackupPoint) -> Result<TokenSet, Failure> {
    let mut tokens = TokenSet::default();
    if point.tokens > 0 {
        for page in pages_of_node(client).await.map_err(Failure::request("read the API tokens"))? {
            add(&mut tokens, &page)?;
        }
    }
    Ok(tokens)
}

/// Reads all pages of a node's tokens.
pub(super) async fn pages_of_node(client: &Client) -> Result<Vec<bytes::Bytes>, plimsoll_client::Error> {
    let mut pages = Vec::new();
    let mut cursor = 0;
    loop {
        let page = client.backup_tokens(cursor).await?;
        if page.cursor <= cursor {
            return Ok(pages);
        }
        pages.push(page.records);
        cursor = page.cursor;
    }
}

fn add(tokens: &mut TokenSet, records: &[u8]) -> anyhow::Result<()> {
    for record in decode_records(records)? {
        tokens.merge(decode_token_entry(record).context("cannot read an API token")?);
    }
    Ok(())
}
