//! Tickets that are approved and rejected again and again while a test does something to the nodes, and a job that acts on the approvals.
//!
//! A job may miss a status that has come and gone. So a ticket takes its next step only when all nodes list the last one, and the job has
//! run for it. Each approval must then get exactly one key, and no other step any. While a node is away, other tickets take a step each.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use plimsoll_domain::split_mix::SplitMix64;
use plimsoll_tests::cluster::{Cluster, until};
use plimsoll_tests::history::{History, Outcome};
use plimsoll_tests::node::Client;
use plimsoll_tests::trace::transition;
use serde_json::{Value, json};

use super::job::Job;
use super::load::repeating;
use super::mistakes::Nodes;

pub(super) const PREFIX: &str = "tickets-";

const TICKETS: usize = 60;

const PAUSE: Duration = Duration::from_millis(100);

const PATIENCE: Duration = Duration::from_secs(3);

/// After so many turns, the job is killed. It is a prime, so that the job starts at each node in turn.
const TURNS_PER_KILL: usize = 101;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Step {
    Approve,
    Repeat,
    /// A rejection of which the history does not learn, because the next step undoes it.
    Mistake,
    Undo,
    Reject,
}

const STEPS: [Step; 5] = [Step::Approve, Step::Repeat, Step::Mistake, Step::Undo, Step::Reject];

#[derive(Debug, Default)]
struct Ticket {
    id: String,
    steps: usize,
    approvals: usize,
    /// The transition that gives its status since the last step.
    transition: String,
    /// The nodes that have acknowledged or listed that step.
    known_at: BTreeSet<u8>,
}

impl Ticket {
    const fn next_step(&self) -> Step {
        STEPS[self.steps % STEPS.len()]
    }

    fn transition_of(&self, step: usize) -> String {
        format!("{}-{step}", self.id)
    }
}

pub(super) struct Tickets<'a> {
    cluster: &'a Cluster,
    history: &'a History,
    tickets: Vec<Ticket>,
    job: Job<'a>,
    random: SplitMix64,
}

impl<'a> Tickets<'a> {
    pub(super) fn new(cluster: &'a Cluster, history: &'a History) -> Self {
        let tickets = (0..TICKETS).map(|number| Ticket { id: format!("{PREFIX}{number}"), ..Ticket::default() });
        let (job, random) = (Job::new(cluster, PREFIX), SplitMix64::new(1));
        Self { cluster, history, tickets: tickets.collect(), job, random }
    }

    pub(super) fn meanwhile(&mut self, happens: impl FnOnce()) {
        let (cluster, mut turn) = (self.cluster, 0_usize);
        let work = |number| {
            if turn.is_multiple_of(TURNS_PER_KILL) {
                self.job.start(number);
            }
            turn += 1;
            if let Some(index) = self.first_settled() {
                self.take_step(index, number);
            }
            self.look_at(number);
        };
        repeating(cluster, PAUSE, work, happens);
        for index in 0..TICKETS {
            if self.tickets[index].next_step() == Step::Undo {
                cluster.network.as_client(|| self.take_step(index, 1));
            }
        }
    }

    /// Call it when the nodes have converged. Returns the numbers of approvals, of kills of the job, and of runs that those have repeated.
    pub(super) fn check(&mut self) -> (usize, usize, usize) {
        let approved = self.tickets.iter().filter(|ticket| ticket.approvals > 0);
        let approvals = BTreeMap::from_iter(approved.map(|ticket| (ticket.id.clone(), ticket.approvals)));
        let all: usize = approvals.values().sum();
        until("the job has run for all approvals", || self.job.runs().values().sum::<usize>() >= all);
        let (kills, repeats) = self.job.finish();
        assert_eq!(self.job.runs(), approvals, "the runs differ from the approvals:\n{}", self.job.last_remarks());
        (all, kills, repeats)
    }

    fn first_settled(&self) -> Option<usize> {
        let (runs, nodes) = (self.job.runs(), self.cluster.numbers().count());
        self.tickets.iter().position(|ticket| {
            let runs = runs.get(&ticket.id).copied().unwrap_or(0);
            assert!(runs <= ticket.approvals, "{runs} runs for {ticket:?}:\n{}", self.job.last_remarks());
            runs == ticket.approvals && (ticket.steps == 0 || ticket.known_at.len() == nodes)
        })
    }

    fn take_step(&mut self, index: usize, first: u8) {
        let (nodes, ticket) = (Nodes { cluster: self.cluster, first }, &self.tickets[index]);
        let (step, mut shown) = (ticket.next_step(), ticket.transition_of(ticket.steps));
        let post = |status| self.with_fields(transition(&ticket.id, &shown, status, &[]));
        let number = match step {
            Step::Approve | Step::Repeat | Step::Reject => {
                let post = post(if step == Step::Reject { self.one_of(["rejected", "draft"]) } else { "approved" });
                nodes.until("a ticket is posted", |node| self.history.post(node, &post).is_acknowledged())
            }
            Step::Mistake => {
                let post = post("rejected");
                let send = |node: &Client| node.post(&post).is_ok_and(|answer| Outcome::of(&answer).is_acknowledged());
                nodes.until("a ticket is rejected by mistake", send)
            }
            Step::Undo => {
                shown = ticket.transition_of(ticket.steps - 2);
                self.history.undone(1);
                let selection = json!({"artifact_id": ticket.id, "transition_id": ticket.transition});
                nodes.repair("/writes/undo", &json!({"selection": selection}))
            }
        };
        let ticket = &mut self.tickets[index];
        (ticket.transition, ticket.known_at) = (shown, BTreeSet::from([number]));
        ticket.steps += 1;
        ticket.approvals += usize::from(step == Step::Approve);
    }

    /// Sets or removes some of the fields by which lists filter and sort.
    fn with_fields(&self, mut post: Value) -> Value {
        let fields = [
            ("owner", json!(self.one_of([Some("ann"), Some("ann"), Some("bob"), None]))),
            ("priority", json!(self.one_of([Some(1), Some(2), Some(10), None]))),
            ("labels", self.one_of([json!(["api"]), json!(["api", "web"]), json!(["web"]), Value::Null])),
        ];
        for (name, value) in fields.into_iter().filter(|_| self.one_of([true, true, false])) {
            post["attributes"][name] = value;
        }
        if let Some(title) = self.one_of([Some("Refunds"), Some("login"), Some("Reset a password"), None]) {
            post["title"] = title.into();
        }
        post
    }

    fn one_of<T, const COUNT: usize>(&self, choices: [T; COUNT]) -> T {
        choices.into_iter().nth(usize::try_from(self.random.draw() % COUNT as u64).unwrap()).unwrap()
    }

    /// Notes which steps a node lists. These must include all that it has acknowledged or listed before.
    fn look_at(&mut self, number: u8) {
        let answer = self.cluster.client(number, PATIENCE).get(&format!("/projections?prefix={PREFIX}&limit=1000"));
        let Some(page) = answer.ok().filter(|answer| answer.status < 500).map(|answer| answer.json()) else { return };
        let items = page["items"].as_array().unwrap_or_else(|| panic!("node {number}: {page}"));
        let items = BTreeMap::from_iter(items.iter().map(|item| (item["artifact_id"].as_str().unwrap(), item)));
        for ticket in &mut self.tickets {
            let item = items.get(ticket.id.as_str());
            if item.is_some_and(|item| item["transition_id"] == ticket.transition) {
                ticket.known_at.insert(number);
            } else {
                assert!(!ticket.known_at.contains(&number), "node {number} lists {item:?} for {ticket:?}");
            }
        }
    }
}
