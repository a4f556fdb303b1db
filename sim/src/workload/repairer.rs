//! A repairer: a probe that posts and deletes, and undoes, redoes and erases its own writes and those of the others.
//!
//! Each node has one, which uses only that node. Its actions begin at fixed times and may overlap, because a repair at a node that is
//! cut off waits for the other members.

mod script;

use std::time::Duration;

use futures_util::future::join_all;
use http::Method;
use plimsoll_domain::timestamp::UnixNanos;
use serde_json::{Value, json};
use tokio::time::sleep;

use self::script::{Action, Draft, Step};
use super::inspector::Inspector;
use super::{Clients, now};
use crate::client::{Answer, Asking, ask, encoded};
use crate::history::git_log::true_time;
use crate::history::repairs::{Command, Log, Logged, ROOT, Selection, Verb, WriteId};
use crate::history::{Outcome, Try, stamp_of};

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

/// Performs one action.
struct Repairer<'a> {
    clients: &'a Clients,
    name: String,
}

impl Repairer<'_> {
    async fn act(&self, action: Action) {
        match action {
            Action::Post(draft) => self.post(draft).await,
            Action::Delete(artifact) => self.delete(&artifact).await,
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
                self.repair(Verb::Erase(field), Selection::Write(id), request).await;
            }
            Action::Read(artifact) => self.read(&artifact).await,
        }
    }

    async fn post(&self, draft: Draft) {
        let Self { clients, name } = self;
        let Draft { id, content, .. } = draft;
        // An undo can take it out of the lists, as a deletion does.
        clients.history.followers().deleted.insert(id.artifact.clone());
        let mut transition = json!(content);
        transition["artifact_id"] = json!(id.artifact);
        transition["transition_id"] = json!(id.transition);
        tracing::info!(id = id.transition, name, %transition, "posts");
        let (attempt, _) = self.send(Method::POST, "/projections/transitions", transition.to_string()).await;
        tracing::info!(id = id.transition, name, node = clients.nearest, outcome = ?attempt.outcome, "was told");
        let mut repairs = clients.history.repairs();
        let posts = repairs.posts.entry(id).or_default();
        posts.content = content;
        posts.attempts.push(attempt);
    }

    async fn delete(&self, artifact: &str) {
        let node = self.clients.nearest;
        self.clients.history.begin_deletion(artifact, node);
        let not_before = time_before(CLOCK_SLACK);
        let (attempt, _) =
            self.send(Method::DELETE, &format!("/projections/{}", encoded(artifact)), String::new()).await;
        tracing::info!(artifact, node, outcome = ?attempt.outcome, "was told of the deletion");
        let id = WriteId::deletion_of(artifact);
        let covered = if attempt.outcome == Outcome::Stands { vec![id.clone()] } else { Vec::new() };
        let (name, selection) = (self.name.clone(), Selection::Write(id));
        let command = Command { name, verb: Verb::Delete, selection, not_before, attempt, covered };
        self.clients.history.repairs().commands.push(command);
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
            && let Ok(after) = self.inspector().log(selection.artifact()).await
            && clients.is_current(store)
        {
            covered = selected_in_both(&selection, &before, &after);
            covered.retain(|id| !left_alone.contains(id));
        }
        let artifact = selection.artifact().map(str::to_owned);
        let command = Command { name: name.clone(), verb, selection, not_before, attempt, covered };
        clients.history.repairs().commands.push(command);
        if let (Verb::Erase(_), Some(artifact)) = (verb, artifact) {
            self.read(&artifact).await;
        }
    }

    /// Returns the outcome of the last step, and the deletions that the node has reported as too old to undo or redo.
    async fn take_steps(&self, verb: Verb, mut request: Value) -> (Try, Vec<WriteId>) {
        let path = match verb {
            Verb::Erase(_) => "/writes/erase",
            Verb::Redo => "/writes/redo",
            _ => "/writes/undo",
        };
        let asked = now();
        let mut left_alone = Vec::new();
        loop {
            let (attempt, mut step) = self.send(Method::POST, path, request.to_string()).await;
            for remainder in step["remainders"].as_array().into_iter().flatten() {
                if remainder["reason"] == "purged" || remainder["reason"] == "old_deletion" {
                    left_alone.extend(remainder["artifact_id"].as_str().map(WriteId::deletion_of));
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
        let asking = Asking { body, patience: PATIENCE, ..Asking::of(clients.nearest, method, path) };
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

/// A write with another stamp may have been purged and posted again, or have left the selection.
fn selected_in_both(selection: &Selection, before: &Log, after: &Log) -> Vec<WriteId> {
    let has_stayed = |write: &&Logged| after.get(&write.id).is_some_and(|later| later.stamp == write.stamp);
    let selected = before.values().filter(|write| selection.matches(write));
    selected.filter(has_stayed).map(|write| write.id.clone()).collect()
}

fn json_of(selection: &Selection) -> Value {
    match selection {
        Selection::Write(WriteId { artifact, transition: None }) => json!({"artifact_id": artifact, "deletions": true}),
        Selection::Write(id) => json!({"artifact_id": id.artifact, "transition_id": id.transition}),
        Selection::TransitionId(id) => json!({"transition_id": id}),
        Selection::Artifact(artifact) => json!({"artifact_id": artifact}),
        Selection::Since(time) => json!({"prefix": ROOT, "since": time}),
    }
}

/// The true time a while ago.
fn time_before(span: Duration) -> String {
    let since_epoch = Duration::from_nanos(true_time().get());
    UnixNanos::new(0).after(since_epoch.saturating_sub(span)).to_text()
}
