//! An editor: a probe that uses every field, precondition and list filter of the API.
//!
//! All editors work on the same few artifacts, at random nodes, so their writes often conflict. They move on to new artifacts during
//! the run. That leaves many final states to judge, and deleted artifacts that stay deleted until their purge. Each action has a random
//! author, and is that of a tool or of a person.

mod script;

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::{join, join_all};
use http::Method;
use rand::RngExt as _;
use rand::rngs::StdRng;
use serde_json::json;
use tokio::time::sleep;

use self::script::{Action, Choice, Draft, Precondition, Script, Sender};
use super::{Clients, Pace, lister, now};
use crate::client::{Answer, Asking, TOKEN, ask, encoded, token_of};
use crate::history::edits::{Condition, ConditionalWrites, FOLDERS, Post, ProducedRef, ROOT};
use crate::history::followed::Version;
use crate::history::{Outcome, Try, stamp_of};

/// Only the first nodes have an editor near them.
const EDITORS_MAX: u8 = 3;

/// An editor's actions for each post of an emitter, and its most actions in a second and in a run.
const ACTIONS_PER_POST: f64 = 0.6;
const RATE_MAX: f64 = 3.0;
const ACTIONS_MAX: f64 = 200.0;

/// The artifacts that are edited at one time.
const ARTIFACTS_AT_ONCE: u64 = 3;

/// The oldest of them is replaced by a new one whenever each editor has had the time for this many actions.
const ACTIONS_PER_ARTIFACT: f64 = 6.0;

/// Only one artifact in this many gets two contents under one id, because the fold is not judged for those.
const TWO_CONTENTS_EVERY: u64 = 4;

/// How long an answer is waited for. It is short, so that a node that is down does not hold up the editor.
const PATIENCE: Duration = Duration::from_millis(1_500);

/// The time for a ref to reach other nodes before it is resolved there.
const REPLICATION_TIME: Duration = Duration::from_millis(100);

/// The actions a second of the editor near a node. A workload of plain posts, as that of `scale`, has no editor.
pub(super) fn rate(clients: &Clients) -> f64 {
    let scenario = &clients.plan.scenario;
    if clients.is_plain() || clients.nearest > EDITORS_MAX || clients.plan.unposted.contains("editors") {
        return 0.0;
    }
    (scenario.workload.posts * ACTIONS_PER_POST).min(RATE_MAX).min(ACTIONS_MAX / scenario.lasting.as_secs_f64())
}

/// Edits until the time is up.
pub(super) async fn edit(clients: &Clients, mut rng: StdRng, pace: Pace) {
    let workload = &clients.plan.scenario.workload;
    let mut last_read = BTreeMap::new();
    let mut count = 0;
    while pace.next(&mut rng).await {
        count += 1;
        let oldest = (now().as_secs_f64() * pace.rate / ACTIONS_PER_ARTIFACT) as u64;
        let number = oldest + rng.random_range(0..ARTIFACTS_AT_ONCE);
        let artifact = format!("{}{number}", FOLDERS[number as usize % FOLDERS.len()]);
        let node = rng.random_range(1..=clients.nodes());
        let has_two_contents =
            workload.doubled > 0.0 && number.is_multiple_of(TWO_CONTENTS_EVERY) && rng.random_bool(0.3);
        let mut script = Script { rng: &mut rng, name: format!("d{}-{count}", clients.nearest) };
        let action = if has_two_contents { script.two_contents() } else { script.action(workload) };
        let editor = Editor { clients, artifact: &artifact, node, other: clients.after(node), sender: script.sender() };
        editor.act(action, last_read.entry(number).or_default()).await;
    }
}

/// Performs one action.
struct Editor<'a> {
    clients: &'a Clients,
    artifact: &'a str,
    node: u8,
    /// For actions that need a second node.
    other: u8,
    sender: Sender,
}

enum Write<'a> {
    Post(&'a Draft),
    Deletion,
}

impl Editor<'_> {
    /// `last_read` is the version that this editor has last read of the artifact.
    async fn act(&self, action: Action, last_read: &mut Option<Version>) {
        let Self { clients, node, other, .. } = *self;
        match action {
            Action::Post(draft) => {
                if !self.post(&draft, node).await {
                    self.post(&draft, other).await;
                }
            }
            Action::Backdate { draft, occurred_at } => {
                self.post(&draft, node).await;
                self.post(&Draft { occurred_at: Some(occurred_at), ..draft }, other).await;
            }
            Action::Repeat { repeats, late } => {
                for draft in repeats.iter() {
                    self.post(draft, node).await;
                }
                self.post(&late, other).await;
            }
            Action::ResolveTwice { opening, callbacks } => {
                if self.post(&opening, node).await {
                    sleep(REPLICATION_TIME).await;
                    join(self.post(&callbacks[0], node), self.post(&callbacks[1], other)).await;
                }
            }
            Action::PostTwoContents(drafts) => {
                clients.history.edits().of(self.artifact).has_two_contents = true;
                join(self.post(&drafts[0], node), self.post(&drafts[1], other)).await;
            }
            Action::Race { precondition, drafts } => {
                self.write_if(precondition, &[Write::Post(&drafts[0]), Write::Post(&drafts[1])], last_read).await;
            }
            Action::Delete { precondition, afterwards } => {
                if let Some(precondition) = precondition {
                    self.write_if(precondition, &[Write::Deletion], last_read).await;
                } else {
                    self.write(&Write::Deletion, node, None).await;
                }
                if let Some(draft) = afterwards {
                    self.post(&draft, node).await;
                }
            }
            Action::Settle { draft, choice } => self.settle(draft, choice).await,
            Action::List(index) => lister::look(clients, node, index).await,
        }
    }

    /// Where a deletion was lost, it keeps the winning status.
    async fn settle(&self, mut draft: Draft, choice: Choice) {
        let path = format!("/projections?prefix={}&conflicted=true&order=-since&limit=1", encoded(ROOT));
        let asking = Asking { patience: PATIENCE, ..Asking::of(self.node, Method::GET, &path) };
        let Ok(Answer { body, .. }) = ask(&self.clients.weather, asking).await else { return };
        let item = &body["items"][0];
        let Some(artifact) = item["artifact_id"].as_str() else { return };
        let lost = item["lost"][0]["status"].as_str().filter(|_| matches!(choice, Choice::Lost));
        draft.content.status = lost.or(item["status"].as_str()).map(str::to_owned);
        draft.occurred_at = None;
        tracing::info!(artifact, ?choice, "settles a conflict");
        Editor { artifact, ..*self }.post(&draft, self.node).await;
    }

    /// Returns whether the post was acknowledged.
    async fn post(&self, draft: &Draft, node: u8) -> bool {
        self.write(&Write::Post(draft), node, None).await.is_some_and(|attempt| attempt.outcome == Outcome::Stands)
    }

    /// Sends writes at once with the same precondition, and reads the version before and after them.
    async fn write_if(&self, precondition: Precondition, writes: &[Write<'_>], last_read: &mut Option<Version>) {
        let store = self.clients.store(self.node);
        let host = self.clients.host(self.node);
        let sequence = host.observed().decisions.sequence();
        let Some(cursor) = self.read_cursor().await else { return };
        let before = Version::of(&cursor.body);
        let condition = match precondition {
            Precondition::PresentVersion => before.map_or(Condition::IsAbsent, Condition::Matches),
            Precondition::EarlierVersion => last_read.or(before).map_or(Condition::IsAbsent, Condition::Matches),
            Precondition::Exists => Condition::Exists,
            Precondition::IsAbsent => Condition::IsAbsent,
        };
        *last_read = before;
        let attempts = join_all(writes.iter().map(|write| self.write(write, self.node, Some(condition)))).await;
        let attempts = attempts.into_iter().flatten().collect();
        let Some(cursor) = self.read_cursor().await else { return };
        if self.clients.is_current(store) {
            let has_new_decision = host.observed().decisions.has_decision_after(sequence, self.artifact);
            let after = Version::of(&cursor.body);
            let writes = ConditionalWrites { condition, before, after, has_new_decision, attempts };
            self.clients.history.edits().of(self.artifact).conditional_writes.push(writes);
        }
    }

    async fn read_cursor(&self) -> Option<Answer> {
        let path = format!("/projections/{}/cursor", encoded(self.artifact));
        let asking = Asking { patience: PATIENCE, ..Asking::of(self.node, Method::GET, &path) };
        ask(&self.clients.weather, asking).await.ok().filter(|answer| matches!(answer.status, 200 | 404))
    }

    /// Sends a write, and records it. `None` if the plan leaves it out.
    async fn write(&self, write: &Write<'_>, node: u8, condition: Option<Condition>) -> Option<Try> {
        let Self { clients, artifact, sender, .. } = *self;
        let Write::Post(draft) = write else {
            clients.history.begin_deletion(artifact, node);
            let path = format!("/projections/{}", encoded(artifact));
            let attempt = self.send(Asking::of(node, Method::DELETE, &path), condition).await;
            tracing::info!(artifact, node, outcome = ?attempt.outcome, "was told of the deletion");
            clients.history.edits().of(artifact).deletions.push(attempt.clone());
            return Some(attempt);
        };
        let Draft { id, content, occurred_at, opens_ref } = (*draft).clone();
        if clients.plan.unposted.contains(&id) {
            return None;
        }
        let mut transition = json!(content);
        transition["artifact_id"] = json!(artifact);
        transition["transition_id"] = json!(id);
        if let Some(time) = &occurred_at {
            transition["occurred_at"] = json!(time);
        }
        if sender.is_person {
            transition["by_person"] = json!(true);
        }
        if sender.is_person || condition.is_some() {
            clients.history.edits().of(artifact).by_people.insert(id.clone());
        }
        if opens_ref && let Some(resolved) = content.produced_refs.first() {
            transition["produced_refs"] = json!([ProducedRef::pending(resolved.name.clone()), resolved]);
        }
        tracing::info!(id, %transition, "posts");
        let asking =
            Asking { body: transition.to_string(), ..Asking::of(node, Method::POST, "/projections/transitions") };
        let attempt = self.send(asking, condition).await;
        tracing::info!(id, node, outcome = ?attempt.outcome, "was told");
        let post = Post { content, occurred_at, attempt: attempt.clone() };
        clients.history.edits().of(artifact).posts.entry(id).or_default().push(post);
        Some(attempt)
    }

    async fn send(&self, asking: Asking<'_>, condition: Option<Condition>) -> Try {
        let token = self.sender.author.map_or_else(|| TOKEN.to_owned(), token_of);
        let mut asking = Asking { token: Some(&token), patience: PATIENCE, ..asking };
        asking.headers.extend(condition.map(|condition| match condition {
            Condition::Matches(version) => ("if-match", format!("\"{}\"", version.token)),
            Condition::Exists => ("if-match", "*".to_owned()),
            Condition::IsAbsent => ("if-none-match", "*".to_owned()),
        }));
        let asked = now();
        let store = self.clients.store(asking.node);
        // If the disk was replaced meanwhile, either store may have answered.
        let answer = ask(&self.clients.weather, asking).await.ok().filter(|_| self.clients.is_current(store));
        let outcome = answer.as_ref().map_or(Outcome::Unknown, Outcome::of);
        let disks = answer.as_ref().map_or(1, |answer| answer.copies);
        Try { store, asked, told: now(), disks, outcome, stamp: answer.as_ref().and_then(stamp_of) }
    }
}
