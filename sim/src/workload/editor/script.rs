//! What an editor does next. Everything is drawn in advance, so a post that shrinking leaves out changes no other.

use std::time::Duration;

use plimsoll_domain::timestamp::UnixNanos;
use rand::RngExt as _;
use rand::rngs::StdRng;
use serde_json::json;

use crate::history::edits::{AUTHORS, Content, ProducedRef, RefName};
use crate::history::git_log::true_time;
use crate::history::listing::STATUSES;
use crate::scenario::Workload;

const TITLES: [&str; 3] = ["Login flow", "Search index", "Rate limits"];

/// An artifact has so few refs that transitions often name the same.
const REF_KEYS: [&str; 3] = ["k-1", "k-2", "k-3"];

/// A transition as it is posted.
#[derive(Debug, Clone)]
pub(super) struct Draft {
    pub(super) id: String,
    pub(super) content: Content,
    pub(super) occurred_at: Option<String>,
    /// Whether the post also opens the ref that it resolves.
    pub(super) opens_ref: bool,
}

#[derive(Debug, Clone)]
pub(super) enum Action {
    Post(Draft),
    /// Posts a transition, and then repeats it at another node with an earlier time.
    Backdate {
        draft: Draft,
        occurred_at: String,
    },
    /// Posts a status twice. Then another node gets a late post, whose time is often between the two.
    Repeat {
        repeats: Box<[Draft; 2]>,
        late: Draft,
    },
    /// Opens a ref, and then resolves it differently at two nodes at once.
    ResolveTwice {
        opening: Draft,
        callbacks: Box<[Draft; 2]>,
    },
    /// Posts two contents under one id, at two nodes at once.
    PostTwoContents(Box<[Draft; 2]>),
    /// Sends two posts to one node at once, with the same precondition.
    Race {
        precondition: Precondition,
        drafts: Box<[Draft; 2]>,
    },
    /// Deletes the artifact, and may post to it without a status right afterwards.
    Delete {
        precondition: Option<Precondition>,
        afterwards: Option<Draft>,
    },
    /// Settles a conflict that the node lists, of any artifact. The draft gets its status from there.
    Settle {
        draft: Draft,
        choice: Choice,
    },
    /// Sends one of the run's queries, by its index modulo their number.
    List(usize),
}

/// The status with which a conflict is settled.
#[derive(Debug, Clone, Copy)]
pub(super) enum Choice {
    Winning,
    Lost,
}

/// The sender of an action's writes.
#[derive(Debug, Clone, Copy)]
pub(super) struct Sender {
    /// `None` for the API token of all clients.
    pub(super) author: Option<&'static str>,
    /// Whether its posts have `by_person`.
    pub(super) is_person: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Precondition {
    /// The version that the node has just shown.
    PresentVersion,
    /// The version that the editor has read before that, at any node.
    EarlierVersion,
    Exists,
    IsAbsent,
}

pub(super) struct Script<'a> {
    pub(super) rng: &'a mut StdRng,
    /// The transition ids of the action begin with it.
    pub(super) name: String,
}

impl Script<'_> {
    pub(super) fn action(&mut self, workload: &Workload) -> Action {
        match self.rng.random_range(0..23_u32) {
            0..=2 if workload.retires > 0.0 => self.deletion(),
            3..=5 if workload.resolves > 0.0 => self.two_resolutions(),
            6..=8 => self.race(),
            9 | 10 => Action::Backdate { draft: self.with_status("a"), occurred_at: self.past_second() },
            11 => Action::List(self.rng.random_range(0..100)),
            12..=14 => Action::Post(self.without_status("a")),
            15 | 16 => self.repeats(),
            17 if workload.resolves > 0.0 => self.link(),
            18 => Action::Settle { draft: self.draft("a"), choice: self.one_of(&[Choice::Winning, Choice::Lost]) },
            _ => Action::Post(self.with_status("a")),
        }
    }

    /// Half of all actions have the same author, so that it often meets its own posts, as a tool or as a person.
    pub(super) fn sender(&mut self) -> Sender {
        let author = self.rng.random_bool(0.5).then(|| self.one_of(&AUTHORS));
        Sender { author, is_person: self.rng.random_bool(0.25) }
    }

    pub(super) fn two_contents(&mut self) -> Action {
        let other = if self.rng.random_bool(0.7) { self.with_status("a") } else { self.without_status("a") };
        Action::PostTwoContents(Box::new([self.with_status("a"), other]))
    }

    fn deletion(&mut self) -> Action {
        let precondition =
            self.one_of(&[None, None, Some(Precondition::PresentVersion), Some(Precondition::EarlierVersion)]);
        let afterwards = self.rng.random_bool(0.7).then(|| self.without_status("a"));
        Action::Delete { precondition, afterwards }
    }

    fn repeats(&mut self) -> Action {
        let [first, late] =
            ["a", "c"].map(|suffix| Draft { occurred_at: Some(self.past_second()), ..self.with_status(suffix) });
        let mut repeat = Draft { occurred_at: None, ..self.draft("b") };
        repeat.content.status.clone_from(&first.content.status);
        Action::Repeat { repeats: Box::new([first, repeat]), late }
    }

    /// Links a pull request that exists already, as `plimsoll set` does.
    fn link(&mut self) -> Action {
        let mut draft = Draft { opens_ref: true, ..self.draft("a") };
        draft.content.produced_refs = vec![ProducedRef::resolved(self.ref_name(), self.rng.random_range(1..1_000))];
        Action::Post(draft)
    }

    fn two_resolutions(&mut self) -> Action {
        let name = self.ref_name();
        let mut opening = if self.rng.random_bool(0.7) { self.with_status("a") } else { self.draft("a") };
        opening.content.produced_refs = vec![ProducedRef::pending(name.clone())];
        let has_same_id = self.rng.random_bool(0.4);
        let callbacks = ["b", "c"].map(|suffix| {
            let mut callback = if has_same_id {
                opening.clone()
            } else {
                Draft { id: self.id(suffix), content: Content::default(), occurred_at: None, opens_ref: false }
            };
            callback.content.produced_refs = vec![ProducedRef::resolved(name.clone(), self.rng.random_range(1..1_000))];
            callback
        });
        Action::ResolveTwice { opening, callbacks: Box::new(callbacks) }
    }

    fn race(&mut self) -> Action {
        use Precondition::{EarlierVersion, Exists, IsAbsent, PresentVersion};
        let precondition = self.one_of(&[PresentVersion, PresentVersion, EarlierVersion, Exists, IsAbsent]);
        // A post that requires the artifact must not be able to create it, or its acceptance would prove nothing.
        let drafts = ["a", "b"]
            .map(|suffix| if precondition == Exists { self.without_status(suffix) } else { self.with_status(suffix) });
        Action::Race { precondition, drafts: Box::new(drafts) }
    }

    fn with_status(&mut self, suffix: &str) -> Draft {
        let mut draft = self.draft(suffix);
        draft.content.status = Some(self.one_of(&STATUSES).0.to_owned());
        if self.rng.random_bool(0.3) {
            draft.content.since = Some(self.past_second());
        }
        draft
    }

    fn without_status(&mut self, suffix: &str) -> Draft {
        loop {
            let draft = self.draft(suffix);
            if draft.content != Content::default() {
                return draft;
            }
        }
    }

    /// A post with some of the fields that need no status.
    fn draft(&mut self, suffix: &str) -> Draft {
        let id = self.id(suffix);
        let mut content = Content::default();
        if self.rng.random_bool(0.4) {
            content.title = Some(format!("{} {id}", self.one_of(&TITLES)));
        }
        if self.rng.random_bool(0.2) {
            content.url = Some(format!("https://forge.example/{id}"));
        }
        let attributes = [
            ("owner", [json!("ann"), json!("bob"), json!(null)]),
            ("labels", [json!(["search", "api"]), json!(["ui"]), json!(null)]),
            ("priority", [json!(2), json!(2.5), json!(null)]),
            ("blocked", [json!(true), json!(false), json!(null)]),
        ];
        for (name, values) in attributes {
            if self.rng.random_bool(0.3) {
                content.attributes.insert(name.to_owned(), self.one_of(&values));
            }
        }
        if self.rng.random_bool(0.25) {
            content.produced_refs.push(ProducedRef::pending(self.ref_name()));
        }
        match self.rng.random_range(0..6_u32) {
            0 => content.removed_refs.push(self.ref_name()),
            1 => content.restored_refs.push(self.ref_name()),
            _ => {}
        }
        let occurred_at = self.rng.random_bool(0.3).then(|| self.past_second());
        Draft { id, content, occurred_at, opens_ref: false }
    }

    fn id(&self, suffix: &str) -> String {
        format!("{}-{suffix}", self.name)
    }

    fn ref_name(&mut self) -> RefName {
        RefName { target_repo: "acme/docs".to_owned(), idempotency_key: self.one_of(&REF_KEYS).to_owned() }
    }

    /// One of the last whole seconds, so that transitions often have the same time.
    fn past_second(&mut self) -> String {
        let second = Duration::from_nanos(true_time().get()).as_secs() - self.rng.random_range(0..4);
        UnixNanos::new(0).after(Duration::from_secs(second)).to_text()
    }

    fn one_of<Item: Clone>(&mut self, choices: &[Item]) -> Item {
        choices[self.rng.random_range(0..choices.len())].clone()
    }
}
