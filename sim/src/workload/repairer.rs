//! A repairer: a probe that posts, deletes and undeletes, and undoes, redoes and erases its own writes and those of the others.
//!
//! Each node has one, which uses only that node, and is an author of its own. Its actions begin at fixed times and may overlap,
//! because a repair at a node that is cut off waits for the other members.

mod script;

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::future::join_all;
use http::Method;
use plimsoll_domain::timestamp::UnixNanos;
use serde_json::{Value, json};
use tokio::time::sleep;

use self::script::{Action, Step};
use super::inspector::Inspector;
use super::{Clients, now};
use crate::client::{Answer, Asking, ask, encoded, token_of};
use crate::history::edits::Content;
use crate::history::git_log::true_time;
use crate::history::repairs::{
    Command, Decided, Decision, Deletion, Log, Logged, ROOT, Selection, Verb, WriteId, author_near, hiding_deletions,
};
use crate::history::{Outcome, Store, Try, stamp_of};

/// How long a response is waited for. The first step of a repair fetches the writes of other members.
const PATIENCE: Duration = Duration::from_secs(15);

/// How far back [`Action::UndoRecent`] selects.
const RECENT: Duration = Duration::from_secs(1);

/// The clocks of two hosts differ by up to one step of the simulation.
const CLOCK_SLACK: Duration = Duration::from_millis(10);

/// Performs the actions of the nearest node.
pub(super) async fn run(clients: &Clients) {
    let plan = &clients.plan;
    if plan.scenario.workload.repairs <= 0.0 {
        return;
    }
    let mut steps = script::draw(plan, clients.nodes());
    steps.retain(|step| step.node == clients.nearest && !plan.unposted.contains(&step.name));
    join_all(steps.into_iter().map(|Step { name, at, action, .. }| async move {
        sleep(at.saturating_sub(now())).await;
        clients.history.repairs().actions.push(name.clone());
        Repairer { clients, name }.act(action).await;
    }))
    .await;
}

/// Retries the transitions that were undone or erased, and that the nearest node does not list any more. Their remainders must still
/// make them repeats.
pub(crate) async fn retry_purged(clients: &Clients) -> anyhow::Result<()> {
    let repairer = Repairer { clients, name: "judge".to_owned() };
    let log = repairer.inspector().log(None).await?;
    let mut posts = clients.history.repairs().posts.clone();
    let amended: BTreeSet<WriteId> = {
        let repairs = clients.history.repairs();
        let seen = repairs.readings.iter().flat_map(|reading| &reading.writes);
        seen.filter(|write| write.is_amended()).map(|write| write.id.clone()).collect()
    };
    posts.retain(|id, _| amended.contains(id) && !log.contains_key(id));
    join_all(posts.into_iter().map(|(id, posts)| repairer.post(id, posts.content))).await;
    Ok(())
}

/// Performs one action.
struct Repairer<'a> {
    clients: &'a Clients,
    name: String,
}

impl Repairer<'_> {
    async fn act(&self, action: Action) {
        match action {
            Action::Post(draft) => self.post(draft.id, draft.content).await,
            Action::Delete(artifact) => self.delete(&artifact).await,
            Action::Undelete(artifact) => self.undelete(&artifact).await,
            Action::Repair(verb, selection) => {
                let mut request = json!({"selection": json_of(&selection)});
                if let Verb::Erase(field) = verb {
                    request["fields"] = json!([field]);
                }
                self.repair(verb, selection, request).await;
            }
            Action::UndoRecent => {
                let selection = Selection::Since(time_before(RECENT));
                let request = json!({"selection": json_of(&selection)});
                self.repair(Verb::Undo, selection, request).await;
            }
            Action::EraseText(id, field) => {
                let request = json!({"containing": id.secret(field)});
                self.repair(Verb::Erase(field), Selection::Transition(id), request).await;
            }
            Action::Read(artifact) => self.read(&artifact).await,
            Action::InTurn(actions) => {
                for action in actions {
                    Box::pin(self.act(action)).await;
                }
            }
        }
    }

    async fn post(&self, id: WriteId, content: Content) {
        let Self { clients, name } = self;
        // An undo can take it out of the lists, as a deletion does.
        clients.history.followers().deleted.insert(id.artifact.clone());
        let mut transition = json!(content);
        transition["artifact_id"] = json!(id.artifact);
        transition["transition_id"] = json!(id.name);
        tracing::info!(id = id.name, name, %transition, "posts");
        let (attempt, _) = self.send(Method::POST, "/projections/transitions", transition.to_string()).await;
        tracing::info!(id = id.name, name, node = clients.nearest, outcome = ?attempt.outcome, "was told");
        let mut repairs = clients.history.repairs();
        let posts = repairs.posts.entry(id).or_default();
        posts.content = content;
        posts.attempts.push(attempt);
    }

    async fn delete(&self, artifact: &str) {
        let clients = self.clients;
        let node = clients.nearest;
        let store = clients.store(node);
        let Ok(log) = self.inspector().log(Some(artifact)).await else { return };
        clients.history.begin_deletion(artifact, node);
        let (not_before, asked) = (time_before(CLOCK_SLACK), true_time());
        let (attempt, _) =
            self.send(Method::DELETE, &format!("/projections/{}", encoded(artifact)), String::new()).await;
        tracing::info!(artifact, node, outcome = ?attempt.outcome, "was told of the deletion");
        let is_absent = is_not_found(&attempt);
        let artifact = artifact.to_owned();
        let deletion = Deletion { artifact: artifact.clone(), not_before, attempt };
        clients.history.repairs().deletions.push(deletion);
        if is_absent && self.log_at(store, Some(&artifact)).await.as_ref() == Some(&log) {
            let decision = Decision { node, artifact, asked, told: true_time(), log, decided: Decided::NotDeleted };
            clients.history.repairs().decisions.push(decision);
        }
    }

    async fn undelete(&self, artifact: &str) {
        let Self { clients, name } = self;
        let node = clients.nearest;
        let store = clients.store(node);
        let Ok(before) = self.inspector().log(Some(artifact)).await else { return };
        let (not_before, asked) = (time_before(CLOCK_SLACK), true_time());
        let path = format!("/projections/{}/undelete", encoded(artifact));
        let (attempt, body) = self.send(Method::POST, &path, json!({}).to_string()).await;
        let (told, answer) = (true_time(), body["outcome"].as_str());
        tracing::info!(name, artifact, node, outcome = ?attempt.outcome, answer, "was told of the undelete");
        let is_absent = is_not_found(&attempt);
        let mut covered = Vec::new();
        if (answer.is_some() || is_absent)
            && let Some(after) = self.log_at(store, Some(artifact)).await
        {
            let decided = if answer == Some("restored") { Decided::Restored } else { Decided::NotRestored };
            if decided == Decided::Restored {
                covered = hiding_deletions(&before, artifact).into_iter().flatten().map(|one| one.id.clone()).collect();
            }
            if is_changed_only_by(node, &covered, &before, &after) {
                let decision = Decision { node, artifact: artifact.to_owned(), asked, told, log: before, decided };
                clients.history.repairs().decisions.push(decision);
            } else {
                covered.clear();
            }
        }
        if is_absent {
            return;
        }
        let selection = Selection::Deletions { artifact: artifact.to_owned(), author: None };
        let command = Command { name: name.clone(), verb: Verb::Undo, selection, not_before, attempt, covered };
        clients.history.repairs().commands.push(command);
    }

    /// `None` without an answer, or if the node has another store by now.
    async fn log_at(&self, store: Store, artifact: Option<&str>) -> Option<Log> {
        self.inspector().log(artifact).await.ok().filter(|_| self.clients.is_current(store))
    }

    /// A repair covers the writes that its node has. So the node's log is read before and after it.
    async fn repair(&self, verb: Verb, selection: Selection, request: Value) {
        let Self { clients, name } = self;
        let store = clients.store(clients.nearest);
        let Ok(before) = self.inspector().log(selection.artifact()).await else { return };
        tracing::info!(name, node = clients.nearest, ?verb, %request, "repairs");
        let not_before = time_before(CLOCK_SLACK);
        let (attempt, left_alone) = self.take_steps(verb, request).await;
        tracing::info!(name, node = clients.nearest, outcome = ?attempt.outcome, ?left_alone, "was told of the repair");
        let mut covered = Vec::new();
        if attempt.outcome == Outcome::Stands
            && let Some(after) = self.log_at(store, selection.artifact()).await
        {
            covered = selected_in_both(&selection, &before, &after);
            covered.retain(|id| !(id.is_deletion && left_alone.contains(&id.artifact)));
        }
        let artifact = selection.artifact().map(str::to_owned);
        let command = Command { name: name.clone(), verb, selection, not_before, attempt, covered };
        clients.history.repairs().commands.push(command);
        if let (Verb::Erase(_), Some(artifact)) = (verb, artifact) {
            self.read(&artifact).await;
        }
    }

    /// Returns the outcome of the last step, and the artifacts with a deletion that the node has reported as too old to undo or redo.
    async fn take_steps(&self, verb: Verb, mut request: Value) -> (Try, Vec<String>) {
        let path = match verb {
            Verb::Erase(_) => "/writes/erase",
            Verb::Redo => "/writes/redo",
            Verb::Undo => "/writes/undo",
        };
        let asked = now();
        let mut left_alone = Vec::new();
        loop {
            let (attempt, mut step) = self.send(Method::POST, path, request.to_string()).await;
            for remainder in step["remainders"].as_array().into_iter().flatten() {
                if remainder["reason"] == "purged" || remainder["reason"] == "old_deletion" {
                    left_alone.extend(remainder["artifact_id"].as_str().map(str::to_owned));
                }
            }
            if attempt.outcome != Outcome::Stands || step["next"].is_null() {
                return (Try { asked, ..attempt }, left_alone);
            }
            request["after"] = step["next"].take();
        }
    }

    async fn read(&self, artifact: &str) {
        if let Err(error) = self.inspector().read_everything(artifact).await {
            tracing::debug!(artifact, %error, "the repairer cannot read");
        }
    }

    /// Returns the attempt, and the body of its response.
    async fn send(&self, method: Method, path: &str, body: String) -> (Try, Value) {
        let clients = self.clients;
        let asked = now();
        let store = clients.store(clients.nearest);
        let token = token_of(&author_near(clients.nearest));
        let asking =
            Asking { body, token: Some(&token), patience: PATIENCE, ..Asking::of(clients.nearest, method, path) };
        // If the disk was replaced meanwhile, either store may have answered.
        let answer = ask(&clients.weather, asking).await.ok().filter(|_| clients.is_current(store));
        let outcome = answer.as_ref().map_or(Outcome::Unknown, Outcome::of);
        let disks = answer.as_ref().map_or(1, |answer| answer.copies);
        let attempt = Try { store, asked, told: now(), disks, outcome, stamp: answer.as_ref().and_then(stamp_of) };
        (attempt, answer.map(|Answer { body, .. }| body).unwrap_or_default())
    }

    const fn inspector(&self) -> Inspector<'_> {
        Inspector { clients: self.clients, node: self.clients.nearest }
    }
}

fn is_not_found(attempt: &Try) -> bool {
    matches!(&attempt.outcome, Outcome::Refused { problem, .. } if problem.starts_with("404"))
}

/// A write with another stamp may have been purged and posted again, or have left the selection.
fn selected_in_both(selection: &Selection, before: &Log, after: &Log) -> Vec<WriteId> {
    let has_stayed = |write: &&Logged| after.get(&write.id).is_some_and(|later| later.stamp == write.stamp);
    let selected = before.values().filter(|write| selection.matches(write));
    selected.filter(has_stayed).map(|write| write.id.clone()).collect()
}

/// Whether two logs have the same writes with the same marks, except that the repairer near a node may have undone some of them.
fn is_changed_only_by(node: u8, undone: &[WriteId], before: &Log, after: &Log) -> bool {
    let is_own = |write: &Logged| write.undone.as_ref().is_some_and(|mark| mark.author == Some(author_near(node)));
    let is_explained = |(earlier, later): (&Logged, &Logged)| {
        let has_same_mark = (&earlier.undone, &earlier.redone) == (&later.undone, &later.redone);
        earlier.stamp == later.stamp && (has_same_mark || (undone.contains(&later.id) && is_own(later)))
    };
    before.len() == after.len() && before.values().zip(after.values()).all(is_explained)
}

fn json_of(selection: &Selection) -> Value {
    match selection {
        Selection::Transition(id) => json!({"artifact_id": id.artifact, "transition_id": id.name}),
        Selection::TransitionId(id) => json!({"transition_id": id}),
        Selection::Artifact(artifact) => json!({"artifact_id": artifact}),
        Selection::Deletions { artifact, author } => {
            json!({"artifact_id": artifact, "deletions": true, "author": author})
        }
        Selection::Since(time) => json!({"prefix": ROOT, "since": time}),
    }
}

/// The true time a while ago.
fn time_before(span: Duration) -> String {
    let since_epoch = Duration::from_nanos(true_time().get());
    UnixNanos::new(0).after(since_epoch.saturating_sub(span)).to_text()
}
