//! A client that posts wrong statuses and secrets, and takes them back, while a test does something to the nodes.
//!
//! The history learns only of the right transitions. So its judge finds any wrong one that a node still shows.

use std::time::Duration;

use plimsoll_tests::cluster::{Cluster, until};
use plimsoll_tests::history::{History, Outcome};
use plimsoll_tests::node::Client;
use plimsoll_tests::trace::transition;
use serde_json::{Value, json};

use super::load::repeating;

const PAUSE: Duration = Duration::from_millis(500);

/// A repair first waits up to ten seconds for the members that are away.
const PATIENCE: Duration = Duration::from_secs(14);

/// Erasures are rarer than undos, because each one makes a running backup start over.
const TURNS_PER_ERASURE: usize = 8;

const SECRET: &str = "The password is swordfish";

/// Each turn has an artifact of its own.
#[derive(Default)]
pub(super) struct Mistakes {
    turns: usize,
}

impl Mistakes {
    pub(super) fn meanwhile(&mut self, cluster: &Cluster, history: &History, happens: impl FnOnce()) {
        let work = |first| {
            make_and_repair(&Nodes { cluster, first }, history, self.turns);
            self.turns += 1;
        };
        repeating(cluster, PAUSE, work, happens);
    }

    /// At each node, exactly the erased titles are gone, and no wrong status has changed an age. Returns the numbers of undos and of erasures.
    pub(super) fn check(&self, cluster: &Cluster) -> (usize, usize) {
        cluster.at_each(|number| {
            for turn in 0..self.turns {
                let artifact = artifact_of(turn);
                for path in [format!("/projections/{artifact}"), format!("/writes?artifact_id={artifact}")] {
                    let answer = cluster.get(number, &path).to_string();
                    assert_eq!(answer.contains(SECRET), !is_erased(turn), "node {number}, {path}: {answer}");
                }
                let projection = cluster.get(number, &format!("/projections/{artifact}"));
                let history = cluster.list(number, &format!("/projections/{artifact}/transitions"));
                let first = history.last().and_then(|first| first["stamp"].as_str()?.split('/').next());
                assert_eq!(projection["since"].as_str(), first, "node {number}: {projection}, {history:?}");
            }
        });
        (self.turns, (0..self.turns).filter(|turn| is_erased(*turn)).count())
    }
}

fn artifact_of(turn: usize) -> String {
    format!("repaired-{turn}")
}

const fn is_erased(turn: usize) -> bool {
    turn.is_multiple_of(TURNS_PER_ERASURE)
}

fn make_and_repair(nodes: &Nodes<'_>, history: &History, turn: usize) {
    let artifact = artifact_of(turn);
    let [right_id, wrong_id, repeat_id] = ["right", "wrong", "repeat"].map(|name| format!("{name}-{turn}"));
    let mut right = transition(&artifact, &right_id, "right", &[]);
    right["title"] = SECRET.into();
    nodes.until("a post is acknowledged", |node| history.post(node, &right).is_acknowledged());

    let wrong = transition(&artifact, &wrong_id, "wrong", &[]);
    let is_acknowledged = |node: &Client| node.post(&wrong).is_ok_and(|answer| Outcome::of(&answer).is_acknowledged());
    nodes.until("a wrong post is acknowledged", is_acknowledged);
    let repeat = transition(&artifact, &repeat_id, "right", &[]);
    nodes.until("a repeat is acknowledged", |node| history.post(node, &repeat).is_acknowledged());
    let selection = |id: &str| json!({"artifact_id": artifact, "transition_id": id});
    nodes.repair("/writes/undo", &json!({"selection": selection(&wrong_id)}));
    history.undone(1);

    if is_erased(turn) {
        nodes.repair("/writes/erase", &json!({"selection": selection(&right_id), "fields": ["title"]}));
    }
}

/// All nodes, which a client tries in turn.
pub(super) struct Nodes<'a> {
    pub(super) cluster: &'a Cluster,
    pub(super) first: u8,
}

impl Nodes<'_> {
    /// Returns the node at which it has succeeded.
    #[track_caller]
    pub(super) fn until(&self, what: &str, mut succeeds: impl FnMut(&Client) -> bool) -> u8 {
        let mut numbers = self.cluster.numbers().cycle().skip(usize::from(self.first) - 1);
        let mut number = self.first;
        until(what, || {
            number = numbers.next().unwrap();
            succeeds(&self.cluster.client(number, PATIENCE))
        });
        number
    }

    /// Repeats a repair of one write, until a node that has this write confirms it. Returns that node.
    pub(super) fn repair(&self, path: &str, request: &Value) -> u8 {
        self.until(path, |node| {
            let answer =
                node.send("POST", path, &[("content-type", "application/json")], request.to_string().as_bytes());
            let Ok(answer) = answer else { return false };
            assert!(answer.status == 200 || answer.status >= 500, "{answer:?}");
            answer.status == 200 && ["changed", "unchanged"].iter().any(|count| answer.json()[count] == 1)
        })
    }
}
