//! The frames with which members form a cluster, replicate managed tokens and compare their settings, from version 20 on.
//!
//! | request | frame | response |
//! |---|---|---|
//! | `report` | [`AskReport`] | [`Report`] |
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

/// The version that brought these frames.
const SCHEMA: u8 = 20;

/// The most entries in a page of [`Tokens`]. An entry has less than 400 bytes.
pub const TOKENS_PER_PAGE: usize = 1_000;

pub trait Frame: Serialize + DeserializeOwned {
    /// Writes the frame with its length.
    fn encode(&self) -> Vec<u8> {
        super::encode(SCHEMA, self)
    }

    fn decode(frame: &[u8]) -> Result<Self, FrameError> {
        super::decode(SCHEMA, frame)
    }
}

impl Frame for AskReport {}
impl Frame for Report {}
impl Frame for AskTokens {}
impl Frame for Tokens {}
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

/// Asks for a page of the entries that the caller may lack.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct AskTokens {
    #[serde(with = "compact")]
    pub summary: TokenSummary,
    #[serde(with = "compact")]
    pub after: Option<TokenId>,
}

/// Entries in the order of their ids. A page that is not full is the last.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tokens(#[serde(with = "compact")] pub Vec<TokenEntry>);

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
