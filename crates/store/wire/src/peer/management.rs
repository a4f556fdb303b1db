//! The frames with which members form a cluster, replicate managed tokens and compare their settings.
//!
//! | request | frame | response |
//! |---|---|---|
//! | `report` | [`AskReport`] | [`Report`] and [`Files`] |
//! | `get-tokens` | [`AskTokens`] | [`Tokens`] |
//! | `put-tokens` | [`Tokens`] | empty, once they are on disk |
//! | `init` | [`InitRequest`] | [`InitPromise`] |

use plimsoll_domain::id::{ClusterId, LedgerId};
use plimsoll_domain::tokens::{TokenEntry, TokenId, TokenSummary};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::FrameError;
use super::v1::Condition;
use crate::compact;
use crate::record::token::{LimitedEntry, StoredEntry};

/// The version that brought these frames.
const SCHEMA: u8 = 20;

/// The version that brought pages of [`Tokens`] with prefixes.
const LIMITED_SCHEMA: u8 = 23;

/// The version that brought reports with [`Files`].
const FILES_SCHEMA: u8 = 23;

/// The most entries in a page of [`Tokens`]. An entry has less than 400 bytes, apart from its prefixes.
pub const TOKENS_PER_PAGE: usize = 1_000;

/// A page also ends with the entry that brings its prefixes to this size.
const PREFIX_BYTES_PER_PAGE: usize = 256 << 10;

pub trait Frame: Serialize + DeserializeOwned {
    /// The version that brought the frame.
    const SCHEMA: u8 = SCHEMA;

    /// Writes the frame with its length.
    fn encode(&self) -> Vec<u8> {
        super::encode(Self::SCHEMA, self)
    }

    fn decode(frame: &[u8]) -> Result<Self, FrameError> {
        super::decode(Self::SCHEMA, frame)
    }
}

impl Frame for AskReport {
    const SCHEMA: u8 = FILES_SCHEMA;
}

impl Frame for (Report, Files) {
    const SCHEMA: u8 = FILES_SCHEMA;
}

impl Frame for AskTokens {
    const SCHEMA: u8 = LIMITED_SCHEMA;
}

impl Frame for InitRequest {}
impl Frame for InitPromise {}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct AskReport {
    /// One hash of all settings of the caller that members compare.
    pub settings: u64,
}

/// What a member regularly tells the others about itself.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Report {
    pub condition: Condition,
    /// The hash of its managed tokens.
    pub tokens: u64,
    /// The name and the hash of each setting. It is empty if all are equal to the caller's.
    pub settings: Vec<(String, u64)>,
    /// The settings whose last reload has failed.
    pub failed_reloads: Vec<String>,
}

/// What a member reports about the files of packages.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Files {
    /// It runs only projections.
    NotKept,
    /// It lacks this many of the files that it should keep.
    Missing(u64),
}

impl Default for Files {
    fn default() -> Self {
        Self::Missing(0)
    }
}

/// Asks for a page of the entries that the caller may lack.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct AskTokens {
    #[serde(with = "compact")]
    pub summary: TokenSummary,
    #[serde(with = "compact")]
    pub after: Option<TokenId>,
}

/// Entries in the order of their ids. A page that is not full is the last.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Tokens(pub Vec<TokenEntry>);

impl Tokens {
    /// The first entries that fit into a page.
    pub fn page_of(entries: impl Iterator<Item = TokenEntry>) -> Self {
        let mut page = Vec::new();
        let mut bytes = 0;
        for entry in entries.take(TOKENS_PER_PAGE) {
            bytes += prefix_bytes(&entry);
            page.push(entry);
            if bytes >= PREFIX_BYTES_PER_PAGE {
                break;
            }
        }
        Self(page)
    }

    pub fn is_full(&self) -> bool {
        self.0.len() >= TOKENS_PER_PAGE || self.0.iter().map(prefix_bytes).sum::<usize>() >= PREFIX_BYTES_PER_PAGE
    }

    /// Writes the frame with its length.
    pub fn encode(&self) -> Vec<u8> {
        if self.0.iter().any(TokenEntry::is_limited) {
            super::encode(LIMITED_SCHEMA, &Vec::from_iter(self.0.iter().map(LimitedEntry::from)))
        } else {
            super::encode(SCHEMA, &Vec::from_iter(self.0.iter().map(StoredEntry::of_unlimited)))
        }
    }

    pub fn decode(frame: &[u8]) -> Result<Self, FrameError> {
        if let [_, LIMITED_SCHEMA, ..] = frame {
            let entries: Vec<LimitedEntry> = super::decode(LIMITED_SCHEMA, frame)?;
            return Ok(Self(entries.into_iter().map(TokenEntry::from).collect()));
        }
        let entries: Vec<StoredEntry> = super::decode(SCHEMA, frame)?;
        Ok(Self(entries.into_iter().map(TokenEntry::from).collect()))
    }
}

fn prefix_bytes(entry: &TokenEntry) -> usize {
    let lists = entry.token.iter().flat_map(|token| [&token.limits.read, &token.limits.write]);
    lists.flat_map(|list| list.listed().unwrap_or_default()).map(|prefix| prefix.as_str().len()).sum()
}

/// What a member does for `plimsoll cluster init`, besides giving its promise.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum InitRequest {
    PromiseOnly,
    FormLedger,
    /// Remember that the cluster is formed.
    Finish,
}

/// A member has the caller in its roster on disk, so it will start no cluster without the caller. The fields are its state.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct InitPromise {
    #[serde(with = "compact")]
    pub cluster: ClusterId,
    pub stage: InitStage,
    /// Why it accepts no posts now, in words.
    pub refusal: Option<String>,
    /// `None` if it runs without the ledger.
    pub ledger: Option<InitLedger>,
    /// Its seeds that it has not met, each with the reason.
    pub unmet_seeds: Vec<(String, String)>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum InitStage {
    /// It has never been ready.
    Waiting,
    /// It belongs to a cluster that has started.
    Started,
    /// It knows that an `init` has succeeded.
    Formed,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct InitLedger {
    /// `None` until it has joined one.
    #[serde(with = "compact")]
    pub id: Option<LedgerId>,
    pub has_events: bool,
    pub accepts_writes: bool,
}
