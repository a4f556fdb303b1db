//! The managed tokens of one node: in memory for requests, and in the notes of the store for restarts.

use std::collections::BTreeSet;
use std::ops::Deref;

use plimsoll_domain::planted::{self, Bug};
use plimsoll_domain::tokens::{TokenEntry, TokenId, TokenSet};
use plimsoll_storage::error::{ReadError, StoreFailure, WriteError};
use plimsoll_storage::projection::Projections;
use plimsoll_wire::record::token::{decode_token_entry, encode_token_entry};
use tokio::sync::watch;

const NOTE_PREFIX: &str = "token/";

/// Earlier releases do not look here. So they still open the store, and do not know these tokens.
const LIMITED_NOTE_PREFIX: &str = "limited-token/";

/// Cheap to clone.
#[derive(Clone)]
pub struct TokenStore {
    projections: Projections,
    known: watch::Sender<KnownTokens>,
}

#[derive(Debug, Default)]
pub struct KnownTokens {
    /// Has only what is on disk, so a crash takes nothing back.
    pub set: TokenSet,
    /// The tokens whose revocation is not on disk yet. They are not accepted, even if the disk fails.
    pub suspended: BTreeSet<TokenId>,
    /// Whether the node is still starting or has never met a member, so that its cluster may have tokens that it lacks.
    pub is_catching_up: bool,
}

impl TokenStore {
    pub fn open(projections: Projections) -> Result<Self, ReadError> {
        let mut known = KnownTokens::default();
        for note in projections.notes_with_prefix(NOTE_PREFIX).chain(projections.notes_with_prefix(LIMITED_NOTE_PREFIX))
        {
            known.set.merge(decode_token_entry(&note?)?);
        }
        Ok(Self { projections, known: watch::Sender::new(known) })
    }

    /// The result holds a lock.
    pub fn read(&self) -> impl Deref<Target = KnownTokens> {
        self.known.borrow()
    }

    pub fn watch(&self) -> watch::Receiver<KnownTokens> {
        self.known.subscribe()
    }

    /// Returns once the entries are on disk and in effect.
    pub async fn merge(&self, mut entries: Vec<TokenEntry>) -> Result<(), WriteError> {
        entries.retain(|entry| self.read().set.lacks(entry));
        if entries.is_empty() {
            return Ok(());
        }
        let revoked = entries.iter().filter(|entry| entry.is_revoked).map(|entry| entry.id);
        // Watchers are told after the write, so that a stream ends with the final answer.
        self.known.send_if_modified(|known| {
            known.suspended.extend(revoked);
            false
        });
        // In a task, because what is written has to take effect even if the caller is cancelled.
        let committed = tokio::spawn(self.clone().commit(entries)).await;
        committed.unwrap_or(Err(WriteError::Failed(StoreFailure::Closed)))
    }

    async fn commit(self, entries: Vec<TokenEntry>) -> Result<(), WriteError> {
        let written = self.write(&entries).await;
        self.known.send_modify(|known| {
            if written.is_ok() {
                for entry in entries {
                    known.insert(entry);
                }
            }
        });
        written
    }

    /// A token and its revocation have separate notes, so concurrent writes cannot replace one with the other.
    async fn write(&self, entries: &[TokenEntry]) -> Result<(), WriteError> {
        let mut notes = Vec::new();
        for TokenEntry { id, token, is_revoked } in entries {
            if let Some(token) = token {
                let prefix = if token.limits.is_limited() { LIMITED_NOTE_PREFIX } else { NOTE_PREFIX };
                notes.push((format!("{prefix}{id}/created"), TokenEntry::created(*id, token.clone())));
            }
            if *is_revoked && !planted::has(Bug::RevocationInMemory) {
                notes.push((format!("{NOTE_PREFIX}{id}/revoked"), TokenEntry::revoked(*id)));
            }
        }
        let notes = notes.iter().map(|(name, entry)| (name.as_str(), encode_token_entry(entry))).collect();
        self.projections.set_notes(notes).await
    }

    pub(crate) fn begin_catching_up(&self) {
        self.known.send_modify(|known| known.is_catching_up = true);
    }

    pub(crate) fn end_catching_up(&self) {
        self.known.send_if_modified(|known| std::mem::take(&mut known.is_catching_up));
    }
}

impl KnownTokens {
    fn insert(&mut self, entry: TokenEntry) {
        if entry.is_revoked {
            self.suspended.remove(&entry.id);
        }
        self.set.merge(entry);
    }
}
