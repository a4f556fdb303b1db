//! What the repairers of a run do. One script is drawn in advance for all of them, so that one can retry what another has erased.

use std::time::Duration;

use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use serde_json::json;

use crate::history::edits::{Content, ProducedRef, RefName};
use crate::history::repairs::{ROOT, Selection, Verb, WriteId, author_near};
use crate::plan::Plan;

/// The most actions that are drawn for a run, without their retries. Each reading is kept until the end.
const ACTIONS_MAX: u32 = 1_000;

/// The artifacts that are written at one time, and the number of actions after which a new one replaces the oldest.
const ARTIFACTS_AT_ONCE: u32 = 2;
const ACTIONS_PER_ARTIFACT: u32 = 16;

/// Most actions concern one of this many latest transitions.
const RECENT: usize = 5;

/// The longest delay of a prompt retry.
const RETRY_DELAY_MAX: Duration = Duration::from_millis(1_500);

/// The longest time after which an artifact with a leak gets a status again. With a short retention, it is often purged by then.
const REVIVAL_DELAY_MAX: Duration = Duration::from_secs(16);

/// They are few, so that most statuses are repeats.
const STATUSES: [&str; 2] = ["up", "down"];

/// A `since` from before any run.
const LONG_AGO: &str = "2026-01-01T00:00:00.000000000+00:00";

const FIELDS: [&str; 3] = ["title", "url", "attribute:owner"];

#[derive(Debug, Clone)]
pub(super) struct Step {
    /// It is also the id of a new transition.
    pub(super) name: String,
    pub(super) at: Duration,
    pub(super) node: u8,
    pub(super) action: Action,
}

#[derive(Debug, Clone)]
pub(super) enum Action {
    /// A new transition, or a retry.
    Post(Draft),
    Delete(String),
    Undelete(String),
    /// An undo, a redo or an erasure.
    Repair(Verb, Selection),
    /// Undoes the writes of the last moments, in all artifacts.
    UndoRecent,
    /// Erases a field, and selects it only by its text.
    EraseText(WriteId, &'static str),
    /// Reads an artifact through all routes.
    Read(String),
    /// Each action begins when the one before it has ended.
    InTurn(Vec<Action>),
}

#[derive(Debug, Clone)]
pub(super) struct Draft {
    pub(super) id: WriteId,
    pub(super) content: Content,
    /// The node that gets it first.
    node: u8,
}

/// The steps of all nodes.
pub(super) fn draw(plan: &Plan, nodes: u8) -> Vec<Step> {
    let scenario = &plan.scenario;
    let seed = blake3::hash(format!("{} repairers", plan.seed).as_bytes());
    let pause = Duration::try_from_secs_f64(1.0 / (scenario.workload.repairs * f64::from(nodes)));
    let pause = pause.unwrap_or(Duration::MAX).clamp(scenario.lasting / ACTIONS_MAX, scenario.lasting);
    let mut script = Script {
        rng: StdRng::from_seed(*seed.as_bytes()),
        nodes,
        at: scenario.workload.after,
        oldest: 0,
        drafts: Vec::new(),
        undone: Vec::new(),
        amended: Vec::new(),
        steps: Vec::new(),
    };
    for count in 0..ACTIONS_MAX {
        script.at += pause.mul_f64(script.rng.random_range(0.0..2.0));
        script.oldest = count / ACTIONS_PER_ARTIFACT;
        script.draw_action();
    }
    script.steps.retain(|step| step.at < scenario.lasting);
    script.steps
}

struct Script {
    rng: StdRng,
    nodes: u8,
    at: Duration,
    /// The number of the oldest artifact that is written now.
    oldest: u32,
    drafts: Vec<Draft>,
    undone: Vec<Selection>,
    /// The transitions that were undone or erased.
    amended: Vec<Draft>,
    steps: Vec<Step>,
}

impl Script {
    fn draw_action(&mut self) {
        if self.drafts.is_empty() {
            return self.post();
        }
        match self.rng.random_range(0..26_u32) {
            0..=3 => self.undo(),
            4..=6 if !self.undone.is_empty() => self.redo(),
            7..=9 => self.erase(),
            10..=12 => self.delete(),
            13 => self.reuse_id(),
            14 if !self.amended.is_empty() => self.retry_late(),
            15 => self.read(),
            16 | 17 => self.leak(),
            _ => self.post(),
        }
    }

    fn post(&mut self) {
        let artifact = self.present_artifact();
        let draft = self.draft(WriteId::transition(artifact, self.next_name()));
        self.push_new(draft);
    }

    /// Posts one id to two artifacts, at once, and usually at two nodes.
    fn reuse_id(&mut self) {
        let transition = self.next_name();
        let first = self.draft(WriteId::transition(artifact_of(self.oldest), transition.clone()));
        self.push_new(first);
        let second = self.draft(WriteId::transition(artifact_of(self.oldest + 1), transition));
        self.push_new(second);
    }

    fn undo(&mut self) {
        let draft = self.some_draft();
        let node = self.node_for(&draft);
        let selection = match self.rng.random_range(0..8_u32) {
            0 => return self.push(node, Action::UndoRecent),
            1 => Selection::Artifact(draft.id.artifact.clone()),
            2 => Selection::TransitionId(draft.id.name.clone()),
            _ => Selection::Transition(draft.id.clone()),
        };
        self.undone.push(selection.clone());
        self.push(node, Action::Repair(Verb::Undo, selection));
        self.retry_soon(draft);
    }

    /// Redoes what was undone, or undoes it again. During a partition, the two often race.
    fn redo(&mut self) {
        let index = self.recent_index(self.undone.len());
        let verb = if self.rng.random_bool(0.75) { Verb::Redo } else { Verb::Undo };
        let node = self.some_node();
        self.push(node, Action::Repair(verb, self.undone[index].clone()));
    }

    fn erase(&mut self) {
        let draft = self.some_draft();
        let node = self.node_for(&draft);
        let field = FIELDS[self.rng.random_range(0..FIELDS.len())];
        let action = match self.rng.random_range(0..4_u32) {
            0 => Action::EraseText(draft.id.clone(), field),
            1 => Action::Repair(Verb::Erase(field), Selection::Artifact(draft.id.artifact.clone())),
            _ => Action::Repair(Verb::Erase(field), Selection::Transition(draft.id.clone())),
        };
        self.push(node, action);
        self.retry_soon(draft);
    }

    /// An artifact that is no longer written usually stays deleted until its purge.
    fn delete(&mut self) {
        let is_finished = self.oldest > 0 && self.rng.random_bool(0.5);
        let artifact = if is_finished { artifact_of(self.oldest - 1) } else { self.present_artifact() };
        let node = self.some_node();
        self.push(node, Action::Delete(artifact.clone()));
        if self.rng.random_bool(0.5) {
            // Unless it is the same node, neither knows of the other deletion.
            let other = self.some_node();
            self.push(other, Action::Delete(artifact.clone()));
        }
        if self.rng.random_bool(0.6) {
            self.take_back_deletion(artifact, node);
        }
    }

    /// Undoes the deletions that the repairer near a node has made, or those of all authors.
    fn take_back_deletion(&mut self, artifact: String, deleter: u8) {
        let author = self.rng.random_bool(0.7).then(|| author_near(deleter));
        let selection = Selection::Deletions { artifact: artifact.clone(), author };
        self.undone.push(selection.clone());
        let action =
            if self.rng.random_bool(0.4) { Action::Undelete(artifact) } else { Action::Repair(Verb::Undo, selection) };
        let node = if self.rng.random_bool(0.5) { deleter } else { self.some_node() };
        // Some come too late for the purge of a short retention.
        let delay = Duration::from_millis(100 << self.rng.random_range(0..8_u32));
        self.push_after(delay, node, action);
    }

    /// Posts to an artifact of its own, repairs that post, and deletes the artifact, so that its purge leaves a remainder.
    /// A node that is cut off meanwhile may accept a retry as new, and bring the artifact back.
    fn leak(&mut self) {
        let artifact = format!("{ROOT}leak-{}", self.next_name());
        let draft = self.draft_with_status(&artifact);
        let verb = if self.rng.random_bool(0.7) { Verb::Erase("title") } else { Verb::Undo };
        let repair = Action::Repair(verb, Selection::Transition(draft.id.clone()));
        let node = draft.node;
        self.push(node, Action::InTurn(vec![Action::Post(draft.clone()), repair, Action::Delete(artifact.clone())]));
        self.retry_soon(draft);
        if self.rng.random_bool(0.7) {
            let revival = self.draft_with_status(&artifact);
            let delay = REVIVAL_DELAY_MAX.mul_f64(self.rng.random_range(0.0..1.0));
            self.push_after(delay, revival.node, Action::Post(revival));
        } else {
            self.take_back_deletion(artifact, node);
        }
    }

    /// During a partition, the node of the retry often knows neither the transition nor its amendment.
    fn retry_soon(&mut self, draft: Draft) {
        self.amended.push(draft.clone());
        if self.rng.random_bool(0.6) {
            let delay = RETRY_DELAY_MAX.mul_f64(self.rng.random_range(0.0..1.0));
            let node = self.some_node();
            self.push_after(delay, node, Action::Post(draft));
        }
    }

    /// The artifact may be purged by now.
    fn retry_late(&mut self) {
        let index = self.rng.random_range(0..self.amended.len());
        let node = self.some_node();
        self.push(node, Action::Post(self.amended[index].clone()));
    }

    fn read(&mut self) {
        let artifact = self.some_draft().id.artifact;
        let node = self.some_node();
        self.push(node, Action::Read(artifact));
    }

    fn draft(&mut self, id: WriteId) -> Draft {
        let [title, url, owner] = FIELDS.map(|field| id.secret(field));
        let mut content = Content { title: Some(title), ..Content::default() };
        if self.rng.random_bool(0.7) {
            content.url = Some(format!("https://forge.example/{url}"));
        }
        if self.rng.random_bool(0.7) {
            content.attributes.insert("owner".to_owned(), json!(owner));
        }
        if self.rng.random_bool(0.8) {
            content.status = Some(self.some_status());
            content.since = self.rng.random_bool(0.1).then(|| LONG_AGO.to_owned());
        }
        if self.rng.random_bool(0.4) {
            let idempotency_key = format!("k-{}", self.rng.random_range(0..2_u32));
            let name = RefName { target_repo: "acme/docs".to_owned(), idempotency_key };
            content.produced_refs.push(ProducedRef::pending(name));
        }
        Draft { id, content, node: self.some_node() }
    }

    fn draft_with_status(&mut self, artifact: &str) -> Draft {
        let mut draft = self.draft(WriteId::transition(artifact.to_owned(), self.next_name()));
        draft.content.status = Some(self.some_status());
        draft
    }

    fn some_status(&mut self) -> String {
        STATUSES[usize::from(self.rng.random_bool(0.3))].to_owned()
    }

    fn some_draft(&mut self) -> Draft {
        let index = self.recent_index(self.drafts.len());
        self.drafts[index].clone()
    }

    /// An index into a list that is not empty. It is usually near the end.
    fn recent_index(&mut self, length: usize) -> usize {
        let first = if self.rng.random_bool(0.8) { length.saturating_sub(RECENT) } else { 0 };
        self.rng.random_range(first..length)
    }

    /// Often the node that got the transition first, which is the only one that has it during a partition.
    fn node_for(&mut self, draft: &Draft) -> u8 {
        if self.rng.random_bool(0.5) { draft.node } else { self.some_node() }
    }

    fn some_node(&mut self) -> u8 {
        self.rng.random_range(1..=self.nodes)
    }

    fn present_artifact(&mut self) -> String {
        artifact_of(self.oldest + self.rng.random_range(0..ARTIFACTS_AT_ONCE))
    }

    fn next_name(&self) -> String {
        format!("p-{}", self.steps.len() + 1)
    }

    fn push_new(&mut self, draft: Draft) {
        self.drafts.push(draft.clone());
        self.push(draft.node, Action::Post(draft));
    }

    fn push(&mut self, node: u8, action: Action) {
        self.push_after(Duration::ZERO, node, action);
    }

    fn push_after(&mut self, delay: Duration, node: u8, action: Action) {
        self.steps.push(Step { name: self.next_name(), at: self.at + delay, node, action });
    }
}

fn artifact_of(number: u32) -> String {
    format!("{ROOT}{number}")
}
