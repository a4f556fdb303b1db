//! The history of the clients' requests and responses, on which the invariants are checked.

mod attempt;
pub(crate) mod decisions;
pub(crate) mod edits;
pub(crate) mod followed;
pub(crate) mod forming;
pub(crate) mod git_log;
pub mod ledger;
pub(crate) mod listing;
pub mod packages;
pub(crate) mod projects;
pub(crate) mod readiness;
pub(crate) mod repairs;
mod store;
pub(crate) mod tokens;
pub(crate) mod users;
pub(crate) mod validation;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use plimsoll_domain::timestamp::Timestamp;
use serde_json::Value;

pub use self::attempt::{Outcome, Try};
use self::edits::Edits;
use self::followed::Followers;
use self::forming::Forming;
use self::git_log::GitLogs;
use self::ledger::LedgerSeen;
use self::packages::PackagesSeen;
use self::readiness::Readiness;
use self::repairs::Repairs;
pub use self::store::Store;
use self::tokens::Token;
use self::users::UserRequests;
use crate::client::Answer;
use crate::scenario::Measure;

/// The bytes of a token before its digest: the stamp.
const STAMP_BYTES: usize = Timestamp::TEXT_BYTES;

/// The stamp that an answer to a new transition tells of.
#[must_use]
pub fn stamp_of(answer: &Answer) -> Option<String> {
    let token = answer.body["committed_version"].as_str().filter(|_| answer.status == 201)?;
    Some(token.get(..STAMP_BYTES)?.to_owned())
}

/// A transition, and what was told of it.
#[derive(Debug, Clone)]
pub struct Posted {
    /// As it was posted.
    pub transition: Value,
    /// The region of its emitter.
    pub region: String,
    /// The transition that opened the ref which it resolves.
    pub resolves: Option<String>,
    /// How often it was tried.
    pub asked: usize,
    /// What each try came to that has come to anything.
    pub tries: Vec<Try>,
}

impl Posted {
    /// Its artifact.
    #[must_use]
    pub fn artifact(&self) -> &str {
        self.transition["artifact_id"].as_str().unwrap_or_default()
    }

    /// The acknowledged tries.
    pub fn acknowledged(&self) -> impl Iterator<Item = &Try> {
        self.tries.iter().filter(|one| one.outcome == Outcome::Stands)
    }

    /// Whether any try was acknowledged.
    #[must_use]
    pub fn is_acknowledged(&self) -> bool {
        self.acknowledged().next().is_some()
    }
}

/// An artifact that has one emitter, and was retired by it after all it had posted.
#[derive(Debug, Clone)]
pub struct Retired {
    /// Where all transitions of it were accepted, and then the retirement.
    pub store: Store,
    /// When the retirement was acknowledged.
    pub told: Duration,
    /// Whether everything that was ever asked about it was answered, so that nothing can be on its way.
    pub is_certain: bool,
}

/// Data that an anonymous client, or one of another tenant, has seen.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Glimpse {
    /// At which node.
    pub node: u8,
    /// What was asked for.
    pub path: String,
    /// The answer.
    pub status: u16,
    /// Its beginning.
    pub text: String,
}

/// All that was seen.
#[derive(Debug, Clone, Default)]
pub struct Observations {
    /// By transition id.
    pub posted: BTreeMap<String, Posted>,
    /// By artifact.
    pub retired: BTreeMap<String, Retired>,
    /// The stamp read last, by store and artifact.
    pub stamps: BTreeMap<(Store, String), String>,
    /// Tokens that were older than one read before.
    pub regressions: Vec<String>,
    /// How far the stamps that a node showed were ahead of the true time, at most.
    pub ahead: BTreeMap<u8, Duration>,
    /// Answers that said a node has a transition, though its history does not show it; and such as were older than they said.
    pub false_words: Vec<String>,
    /// The state that a token stands for, by the token.
    pub states: BTreeMap<String, String>,
    /// What strangers saw that they should not.
    pub glimpses: Vec<Glimpse>,
    /// The greatest value of each gauge, by node and name.
    pub gauges: BTreeMap<(u8, String), u64>,
    /// How many cursors were read.
    pub reads: u64,
    /// Always empty: probes are not measured. [`crate::verdict::Verdict::samples`] has the samples of the users.
    pub samples: BTreeMap<(Measure, String), Vec<Duration>>,
    /// What authors of directives saw.
    pub ledger: LedgerSeen,
    /// What producers of packages saw, and what came of them.
    pub packages: PackagesSeen,
}

/// What a client wants of the cluster, beyond what a node can do alone.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Service {
    /// A decision on a write to the ledger.
    Ledger,
    /// A transition that another node has accepted.
    Replication,
}

/// One request for a service, at one node.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Attempt {
    pub(crate) service: Service,
    pub(crate) node: u8,
    pub(crate) asked: Duration,
    pub(crate) told: Duration,
    pub(crate) has_succeeded: bool,
}

/// A write to a directive whose only attempt got an answer that says that nothing was stored.
#[derive(Debug, Clone)]
pub(crate) struct Refused {
    /// The text of the directive, which no other write has.
    pub(crate) text: String,
    /// The status and the name of the problem.
    pub(crate) problem: String,
}

/// The observations of all clients of a run.
#[derive(Debug, Default)]
pub struct History {
    seen: Mutex<Observations>,
    git_logs: Mutex<GitLogs>,
    edits: Mutex<Edits>,
    repairs: Mutex<Repairs>,
    followers: Mutex<Followers>,
    attempts: Mutex<Vec<Attempt>>,
    readiness: Mutex<Readiness>,
    refusals: Mutex<Vec<Refused>>,
    forming: Mutex<Forming>,
    tokens: Mutex<Vec<Token>>,
    user_requests: Mutex<UserRequests>,
    /// Clients that have come to an end: no more is posted.
    ended: AtomicUsize,
}

impl History {
    /// What was seen up to now.
    pub(crate) fn seen(&self) -> MutexGuard<'_, Observations> {
        self.seen.lock()
    }

    pub(crate) fn git_logs(&self) -> MutexGuard<'_, GitLogs> {
        self.git_logs.lock()
    }

    pub(crate) fn edits(&self) -> MutexGuard<'_, Edits> {
        self.edits.lock()
    }

    pub(crate) fn repairs(&self) -> MutexGuard<'_, Repairs> {
        self.repairs.lock()
    }

    pub(crate) fn followers(&self) -> MutexGuard<'_, Followers> {
        self.followers.lock()
    }

    pub(crate) fn attempts(&self) -> MutexGuard<'_, Vec<Attempt>> {
        self.attempts.lock()
    }

    pub(crate) fn readiness(&self) -> MutexGuard<'_, Readiness> {
        self.readiness.lock()
    }

    pub(crate) fn refusals(&self) -> MutexGuard<'_, Vec<Refused>> {
        self.refusals.lock()
    }

    pub(crate) fn forming(&self) -> MutexGuard<'_, Forming> {
        self.forming.lock()
    }

    pub(crate) fn user_requests(&self) -> MutexGuard<'_, UserRequests> {
        self.user_requests.lock()
    }

    /// In order of creation.
    pub(crate) fn tokens(&self) -> MutexGuard<'_, Vec<Token>> {
        self.tokens.lock()
    }

    /// A node that waits for `cluster init` has to be neither ready nor available.
    pub(crate) fn excuse_wait_for_init(&self) {
        let formed_at = self.forming().formed_at.unwrap_or(Duration::MAX);
        self.readiness().probes.retain(|probe| probe.at >= formed_at);
        self.attempts().retain(|attempt| attempt.asked >= formed_at);
    }

    /// A client has come to its end.
    pub(crate) fn client_ended(&self) {
        self.ended.fetch_add(1, Ordering::Relaxed);
    }

    /// How many clients have.
    pub(crate) fn clients_ended(&self) -> usize {
        self.ended.load(Ordering::Relaxed)
    }

    pub(crate) fn begin(&self, transition: &Value, region: &str, resolves: Option<String>) {
        let id = transition["transition_id"].as_str().unwrap_or_default();
        tracing::info!(id, %transition, "posts");
        let posted =
            Posted { transition: transition.clone(), region: region.to_owned(), resolves, asked: 0, tries: Vec::new() };
        self.seen().posted.entry(id.to_owned()).or_insert(posted);
    }

    /// A client is about to delete an artifact.
    pub(crate) fn begin_deletion(&self, artifact: &str, node: u8) {
        tracing::info!(artifact, node, "deletes");
        self.followers().deleted.insert(artifact.to_owned());
    }

    pub(crate) fn tries(&self, id: &str) {
        if let Some(posted) = self.seen().posted.get_mut(id) {
            posted.asked += 1;
        }
    }

    /// Records the result of a try. `store` is the current one: if it was replaced since the request, either of the two may have answered.
    pub(crate) fn end(&self, id: &str, one: Try, store: Store) {
        let is_known = one.store == store;
        let one = if is_known { one } else { Try { outcome: Outcome::Unknown, stamp: None, ..one } };
        tracing::info!(id, node = one.store.0, outcome = ?one.outcome, "was told");
        if let Some(posted) = self.seen().posted.get_mut(id) {
            posted.tries.push(one);
        }
    }

    /// A reader saw this token, at this time since 1970.
    pub(crate) fn saw(&self, store: Store, artifact: &str, token: &str, now: Duration) {
        let stamp = token.get(..STAMP_BYTES).unwrap_or_default().to_owned();
        let mut seen = self.seen();
        seen.reads += 1;
        if let Ok(parsed) = Timestamp::parse(&stamp) {
            let ahead = Duration::from_nanos(parsed.time.get()).saturating_sub(now);
            let most = seen.ahead.entry(store.0).or_default();
            *most = ahead.max(*most);
        }
        let before = seen.stamps.insert((store, artifact.to_owned()), stamp.clone());
        if let Some(before) = before.filter(|before| *before > stamp) {
            seen.regressions.push(format!("n{} showed {artifact} as of {before}, and then as of {stamp}", store.0));
        }
    }

    /// A reader saw this state of an artifact under this token: it is never seen under another state.
    pub(crate) fn saw_state(&self, node: u8, artifact: &str, token: &str, state: &str) {
        let mut seen = self.seen();
        let before = seen.states.insert(token.to_owned(), state.to_owned());
        if before.is_some_and(|before| before != state) {
            seen.false_words.push(format!("n{node} shows {artifact} under {token} otherwise than it was shown before"));
        }
    }

    pub(crate) fn gauge(&self, node: u8, name: &str, value: u64) {
        let mut seen = self.seen();
        let most = seen.gauges.entry((node, name.to_owned())).or_default();
        *most = value.max(*most);
    }

    /// What of an artifact was acknowledged before a time.
    pub(crate) fn acknowledged_before(&self, artifact: &str, time: Duration) -> BTreeSet<String> {
        let seen = self.seen();
        let of_it = seen.posted.iter().filter(|(_, posted)| posted.artifact() == artifact);
        let told = of_it.filter(|(_, posted)| posted.acknowledged().any(|one| one.told <= time));
        told.map(|(id, _)| id.clone()).collect()
    }
}
