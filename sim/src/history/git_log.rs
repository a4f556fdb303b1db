//! The simulated git logs of artifacts, the requests that were made about them, and what the nodes show of them.
//!
//! These artifacts are kept apart from those of the emitters, whose invariants rest on stamps alone.

use std::collections::BTreeMap;

use plimsoll_domain::timestamp::UnixNanos;
use serde_json::{Map, Value, json};

use super::{Outcome, Try};

/// The commits that changed the status of one artifact.
#[derive(Debug, Clone)]
pub(crate) struct GitLog {
    pub(crate) artifact: String,
    pub(crate) age: Age,
    /// The oldest first. No two have the same time.
    pub(crate) commits: Vec<Commit>,
    pub(crate) tries: Vec<(Request, Try)>,
}

/// When the commits of a log were made.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Age {
    /// During the run.
    Live,
    /// Years before it, and so before the stamps of any clock.
    Old,
}

#[derive(Debug, Clone)]
pub(crate) struct Commit {
    /// The id of its transition, and the key of its ref.
    pub(crate) id: String,
    pub(crate) time: UnixNanos,
    pub(crate) opens_ref: bool,
    /// Whether it changes the title, which a transition of its own posts.
    pub(crate) sets_title: bool,
    /// Whether it changes the URL, which is posted with the status.
    pub(crate) sets_url: bool,
    /// The attributes that it changes; `null` removes one. They are posted with the title if it sets one, and else with the status.
    pub(crate) attributes: Map<String, Value>,
}

/// A write. Commits are named by their ids.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Request {
    Transition(String, Dating),
    /// The title and the attributes of a commit, with its time and without a status.
    Title(String),
    /// Resolves the ref of a commit.
    Callback(String, CallbackForm),
    /// With the true time at which it was sent.
    Retirement(UnixNanos),
}

/// Whether a post has `occurred_at`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Dating {
    Timed,
    Untimed,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum CallbackForm {
    /// An id of its own, and no status.
    NewId,
    /// The commit's transition again, with its ref resolved.
    SameId(Dating),
}

impl GitLog {
    pub(crate) fn commit(&self, id: &str) -> Option<&Commit> {
        self.commits.iter().find(|commit| commit.id == id)
    }

    /// The tries that a node has stored, or may have.
    pub(crate) fn unrefused(&self) -> impl Iterator<Item = &(Request, Try)> {
        self.tries.iter().filter(|(_, one)| !matches!(one.outcome, Outcome::Refused { .. }))
    }

    pub(crate) fn may_be_retired(&self) -> bool {
        self.unrefused().any(|(request, _)| matches!(request, Request::Retirement(_)))
    }
}

impl Commit {
    pub(crate) fn status(&self) -> String {
        format!("s-{}", self.id)
    }

    /// The transition id of a callback in the form [`CallbackForm::NewId`].
    pub(crate) fn callback_id(&self) -> String {
        format!("{}-callback", self.id)
    }

    pub(crate) fn title(&self) -> Option<String> {
        self.sets_title.then(|| format!("Title of {}", self.id))
    }

    pub(crate) fn url(&self) -> Option<String> {
        self.sets_url.then(|| format!("https://forge.example/{}", self.id))
    }

    /// The transition id of a [`Request::Title`].
    pub(crate) fn title_id(&self) -> String {
        format!("{}-title", self.id)
    }

    /// The id of the transition that carries the attributes.
    pub(crate) fn attributes_id(&self) -> String {
        if self.sets_title { self.title_id() } else { self.id.clone() }
    }

    /// `None` if the commit leaves the title as it is.
    pub(crate) fn title_transition(&self, artifact: &str) -> Option<Value> {
        let body = json!({
            "artifact_id": artifact, "transition_id": self.title_id(), "title": self.title()?, "produced_refs": [],
            "occurred_at": self.time.to_text(),
        });
        Some(self.with_attributes(body))
    }

    pub(crate) fn transition(&self, artifact: &str, dating: Dating) -> Value {
        let pending = json!({"kind": "pending", "target_repo": "acme/web", "idempotency_key": self.id});
        let refs = Vec::from_iter(self.opens_ref.then_some(pending));
        let mut body =
            json!({"artifact_id": artifact, "transition_id": self.id, "status": self.status(), "produced_refs": refs});
        if let Some(url) = self.url() {
            body["url"] = url.into();
        }
        if dating == Dating::Timed {
            body["occurred_at"] = self.time.to_text().into();
        }
        self.with_attributes(body)
    }

    fn with_attributes(&self, mut body: Value) -> Value {
        if !self.attributes.is_empty() && body["transition_id"] == self.attributes_id() {
            body["attributes"] = self.attributes.clone().into();
        }
        body
    }

    pub(crate) fn callback(&self, artifact: &str, form: CallbackForm) -> Value {
        let mut body = match form {
            CallbackForm::NewId => json!({"artifact_id": artifact, "transition_id": self.callback_id()}),
            CallbackForm::SameId(dating) => self.transition(artifact, dating),
        };
        body["produced_refs"] = json!([{
            "kind": "resolved", "target_repo": "acme/web", "idempotency_key": self.id, "number": 1,
            "url": format!("https://forge.example/acme/web/{}/pull/1", self.id), "created_at": "2026-04-22T18:04:11Z",
        }]);
        body
    }
}

/// All logs of a run, and what the nodes showed of them in the end.
#[derive(Debug, Clone, Default)]
pub(crate) struct GitLogs {
    /// By artifact.
    pub(crate) logs: BTreeMap<String, GitLog>,
    pub(crate) views: Vec<View>,
}

/// What one node shows of one artifact.
#[derive(Debug, Clone)]
pub(crate) struct View {
    pub(crate) stage: Stage,
    pub(crate) node: u8,
    pub(crate) artifact: String,
    /// `None` if the node does not find the artifact.
    pub(crate) shown: Option<Shown>,
}

/// When the nodes were read. They were equal both times.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Stage {
    /// After the last fault and the last post of a client.
    Settled,
    /// After the judge has posted every commit again, with its time.
    Replayed,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Shown {
    pub(crate) token: String,
    pub(crate) status: String,
    pub(crate) title: Option<String>,
    pub(crate) url: Option<String>,
    pub(crate) attributes: Map<String, Value>,
    /// Transition ids with their `occurred_at`, the latest first.
    pub(crate) history: Vec<(String, Option<UnixNanos>)>,
    /// Keys of refs, and whether they are resolved.
    pub(crate) refs: BTreeMap<String, bool>,
}

impl Shown {
    /// Whether the history has a transition.
    pub(crate) fn lists(&self, id: &str) -> bool {
        self.history.iter().any(|(listed, _)| listed == id)
    }
}

impl GitLogs {
    /// Each view with the log of its artifact.
    pub(crate) fn viewed(&self) -> impl Iterator<Item = (&GitLog, &View)> {
        self.views.iter().filter_map(|view| Some((self.logs.get(&view.artifact)?, view)))
    }
}

/// The true time. All hosts agree on it to within a step of the simulation.
pub(crate) fn true_time() -> UnixNanos {
    UnixNanos::new(0).after(turmoil::since_epoch().unwrap_or_default())
}
