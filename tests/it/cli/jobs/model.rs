//! Compares the runs of a job with a plain model of its rules, through random writes and repairs, and faults of all kinds.
//!
//! Each round changes every artifact once, and then waits until the job has looked at all of them. `PLIMSOLL_TEST_SEED` gives other steps.

use std::collections::BTreeSet;
use std::time::Duration;

use plimsoll_client::UnixNanos;
use plimsoll_domain::split_mix::SplitMix64;
use plimsoll_tests::cluster::until;
use serde_json::{Value, json};

use super::{Folder, Running, wait_for_end_of};
use crate::cli::dev_run::{DEV_TOKEN, Regions};

const ARTIFACTS: usize = 16;

/// With one command at a time, the job takes the artifacts in the order of their changes.
const JOB: &str =
    "plimsoll artifacts watch --group approved --attribute owner=ann --state job.state --parallel 1 -- ./act";

/// The status and the owner of a post. Those that select come more often.
const POSTS: [(Option<&str>, Option<&str>); 10] = [
    (Some("approved"), Some("ann")),
    (Some("approved"), Some("ann")),
    (Some("approved"), None),
    (Some("approved"), None),
    (Some("Approved!"), None),
    (Some("rejected"), None),
    (Some("rejected"), None),
    (None, Some("ann")),
    (None, Some("bob")),
    (None, None),
];

#[derive(Debug, Clone, Default)]
struct Write {
    /// `None` for a deletion.
    id: Option<String>,
    place: UnixNanos,
    status: Option<&'static str>,
    owner: Option<&'static str>,
    is_late: bool,
    is_undone: bool,
    is_before_start: bool,
    /// Whether it was posted or redone since the last run.
    is_recent: bool,
    /// Whether its arrival has taken the artifact out of the selection, which it has not entered since.
    has_taken_out: bool,
}

#[derive(Debug)]
enum Step {
    Write(Write),
    /// Each has the index of a write.
    Undo(usize),
    Redo(usize),
    EraseOwner(usize),
}

/// What the rules say about a run after a step.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Rule {
    Required,
    Allowed,
    Forbidden,
}

#[derive(Debug, Default)]
struct Artifact {
    /// By place.
    writes: Vec<Write>,
    runs: usize,
    steps: Vec<String>,
}

impl Write {
    fn excludes(&self) -> bool {
        self.id.is_none() || self.status == Some("rejected") || self.owner == Some("bob")
    }
}

impl Artifact {
    fn visible(&self) -> impl Iterator<Item = &Write> {
        self.writes.iter().rev().filter(|write| !write.is_undone).take_while(|write| write.id.is_some())
    }

    fn status(&self) -> Option<&str> {
        self.visible().find_map(|write| write.status)
    }

    fn is_selected(&self) -> bool {
        let owner = self.visible().find_map(|write| write.owner);
        self.status().is_some_and(|status| status != "rejected") && owner == Some("ann")
    }

    fn apply(&mut self, step: Step) -> Rule {
        self.steps.push(format!("{step:?}"));
        let (was_selected, is_repair) = (self.is_selected(), !matches!(step, Step::Write(_)));
        match step {
            Step::Write(write) => {
                let index = self.writes.partition_point(|other| other.place <= write.place);
                self.writes.insert(index, Write { is_recent: true, ..write });
                self.writes[index].has_taken_out = was_selected && !self.is_selected();
            }
            Step::Undo(index) => self.writes[index].is_undone = true,
            Step::Redo(index) => (self.writes[index].is_undone, self.writes[index].is_recent) = (false, true),
            Step::EraseOwner(index) => self.writes[index].owner = None,
        }
        if was_selected || !self.is_selected() {
            return Rule::Forbidden;
        }
        let rule = if is_repair { self.after_repair() } else { self.after_post() };
        self.writes.iter_mut().for_each(|write| write.has_taken_out = false);
        rule
    }

    fn after_repair(&self) -> Rule {
        match self.writes.iter().filter(|write| write.is_before_start).count() {
            _ if self.runs > 0 => Rule::Forbidden,
            0 => Rule::Required,
            _ if self.visible().all(|write| write.is_before_start) => Rule::Forbidden,
            _ => Rule::Allowed,
        }
    }

    fn after_post(&self) -> Rule {
        let exits = || self.writes.iter().filter(|write| write.excludes() && write.is_recent && !write.is_undone);
        match exits().next() {
            _ if self.runs == 0 || exits().any(|write| write.has_taken_out) => Rule::Required,
            Some(_) => Rule::Allowed,
            None => Rule::Forbidden,
        }
    }
}

struct World {
    dev: Regions,
    folder: Folder,
    random: SplitMix64,
    artifacts: Vec<Artifact>,
    /// For each artifact, the rule for its step in this round.
    rules: Vec<Rule>,
    /// The rules that have applied to a step by which an artifact entered the selection.
    entries: Vec<Rule>,
    posts: usize,
    has_started: bool,
}

impl World {
    fn below(&self, bound: usize) -> usize {
        usize::try_from(self.random.draw() % bound as u64).unwrap()
    }

    fn send(&self, region: usize, request: &str, body: &Value) -> Value {
        let body = if body.is_null() { String::new() } else { body.to_string() };
        let answer = self.dev.send(&self.dev.urls[region], request, &body);
        assert!(answer.status < 300, "{request} {body}: {}", answer.text);
        serde_json::from_str(&answer.text).unwrap_or_default()
    }

    fn post(&mut self, region: usize, artifact: &str, kind: usize, dated: Option<UnixNanos>) -> Write {
        self.posts += 1;
        let (id, (status, owner)) = (format!("t-{}", self.posts), POSTS[kind]);
        let mut post = json!({"artifact_id": artifact, "transition_id": id, "status": status, "title": id});
        if let Some(owner) = owner {
            post["attributes"] = json!({"owner": owner});
        }
        if let Some(time) = dated {
            post["occurred_at"] = time.to_text().into();
        }
        let accepted = self.send(region, "POST /projections/transitions", &post);
        let place = dated.or_else(|| UnixNanos::parse(accepted["updated_at"].as_str()?)).unwrap();
        let (is_late, is_before_start) = (dated.is_some(), !self.has_started);
        Write { id: Some(id), place, status, owner, is_late, is_before_start, ..Write::default() }
    }

    fn random_post(&mut self, region: usize, number: usize) -> Step {
        Step::Write(self.post(region, &format!("spec-{number}"), self.below(POSTS.len()), None))
    }

    /// Takes a random step for an artifact at a node. Repairs and late posts go for the latest writes, which matter most.
    fn random_step(&mut self, region: usize, number: usize) -> Step {
        let (name, artifact) = (format!("spec-{number}"), &self.artifacts[number]);
        let Some(index) = artifact.writes.len().checked_sub(1 + self.below(3).min(self.below(4))) else {
            return self.random_post(region, number);
        };
        let write = artifact.writes[index].clone();
        let selection = match &write.id {
            Some(id) => json!({"artifact_id": name, "transition_id": id}),
            None => json!({"artifact_id": name, "since": write.place.to_text(), "until": write.place.to_text()}),
        };
        let repair = |verb: &str, body: Value| {
            assert_eq!(self.send(region, &format!("POST /writes/{verb}"), &body)["changed"], 1);
        };
        match self.below(16) {
            0..5 => {
                repair(if write.is_undone { "redo" } else { "undo" }, json!({"selection": selection}));
                if write.is_undone { Step::Redo(index) } else { Step::Undo(index) }
            }
            5 | 6 if write.owner.is_some() => {
                repair("erase", json!({"selection": selection, "fields": ["attribute:owner"]}));
                Step::EraseOwner(index)
            }
            7 | 8 if write.id.is_some() && !write.is_late => {
                let dated = write.place.before(Duration::from_nanos(1));
                Step::Write(self.post(region, &name, self.below(POSTS.len()), Some(dated)))
            }
            9 if artifact.status().is_some() => {
                self.send(region, &format!("DELETE /projections/{name}"), &Value::Null);
                let log = self.send(
                    region,
                    &format!("GET /writes?artifact_id={name}&deletions=true&order=newest"),
                    &Value::Null,
                );
                let place = UnixNanos::parse(log["items"][0]["accepted_at"].as_str().unwrap()).unwrap();
                Step::Write(Write { place, is_before_start: !self.has_started, ..Write::default() })
            }
            _ => self.random_post(region, number),
        }
    }

    fn apply(&mut self, number: usize, step: Step) {
        let artifact = &mut self.artifacts[number];
        let was_selected = artifact.is_selected();
        self.rules[number] = artifact.apply(step);
        if self.has_started && !was_selected && artifact.is_selected() {
            self.entries.push(self.rules[number]);
        }
    }

    /// Changes each artifact once, at any node.
    fn change_all(&mut self) {
        for number in 0..ARTIFACTS {
            let step = self.random_step(self.below(3), number);
            self.apply(number, step);
        }
        self.converge();
    }

    fn converge(&self) {
        let log = |region| {
            let mut path = "GET /writes?prefix=spec-&limit=1000".to_owned();
            let mut writes = BTreeSet::new();
            loop {
                let page = self.send(region, &path, &Value::Null);
                writes.extend(page["items"].as_array().unwrap().iter().map(Value::to_string));
                let Some(next) = page["next"].as_str() else { return writes };
                path = format!("GET /writes?prefix=spec-&limit=1000&page={next}");
            }
        };
        until("all nodes have all writes", || (1..3).all(|region| log(region) == log(0)));
    }

    /// Approves a new artifact, and waits for its run.
    fn approve_marker(&mut self, region: usize) -> String {
        let marker = format!("marker-{}", self.posts);
        self.post(region, &marker, 0, None);
        self.folder.wait_for_runs(&marker, 1);
        marker
    }

    /// Compares the runs since the last check with the rules. The job follows the node of `region`.
    fn check(&mut self, region: usize) {
        // An artifact that changes while the job looks at it goes to the end of the queue, which may be after the first marker.
        for _ in 0..2 {
            self.approve_marker(region);
        }
        for (number, artifact) in self.artifacts.iter_mut().enumerate() {
            let runs = self.folder.runs_of(&format!("spec-{number}"));
            let (new, rule) = (runs.len() - artifact.runs, std::mem::replace(&mut self.rules[number], Rule::Forbidden));
            let is_right =
                matches!((new, rule), (0, Rule::Forbidden | Rule::Allowed) | (1, Rule::Required | Rule::Allowed));
            assert!(is_right, "spec-{number} got {new} runs, and one is {rule:?}: {:#?}", artifact.steps);
            assert_eq!(BTreeSet::from_iter(runs.iter().map(|run| &run.key)).len(), runs.len(), "{runs:?}");
            if new > 0 {
                artifact.runs += 1;
                artifact.writes.iter_mut().for_each(|write| write.is_recent = false);
            }
        }
    }

    fn rounds(&mut self, count: usize, region: usize) {
        for _ in 0..count {
            self.change_all();
            self.check(region);
        }
    }

    fn start_job(&mut self, regions: &[usize]) -> Running {
        self.folder.url = Vec::from_iter(regions.iter().map(|region| self.dev.urls[*region].as_str())).join(",");
        self.folder.start(JOB)
    }

    /// The job is in ap. It acts on the writes of its own side at once, and on those of the other side after the heal.
    fn partition(&mut self) {
        self.dev.order("cut ap");
        let of_eu = Vec::from_iter((0..ARTIFACTS).map(|number| self.random_post(EU, number)));
        until("ap is cut off", || self.folder.read("remarks").contains("no contact with regions eu and us"));
        for number in (0..ARTIFACTS).step_by(2) {
            let step = self.random_post(AP, number);
            self.apply(number, step);
        }
        self.check(AP);
        assert_eq!(self.folder.runs().last().unwrap().freshness, "cut_off");
        self.dev.order("heal");
        of_eu.into_iter().enumerate().for_each(|(number, step)| self.apply(number, step));
        self.converge();
        self.check(AP);
    }
}

const EU: usize = 0;
const US: usize = 1;
const AP: usize = 2;

#[test]
fn a_job_runs_as_the_model_says_through_repairs_a_partition_a_failover_failures_and_kills() {
    let seed = std::env::var("PLIMSOLL_TEST_SEED").map_or(1, |seed| seed.parse().unwrap());
    let mut world = World {
        dev: Regions::start(),
        folder: Folder::new("", DEV_TOKEN),
        random: SplitMix64::new(seed),
        artifacts: (0..ARTIFACTS).map(|_| Artifact::default()).collect(),
        rules: Vec::new(),
        entries: Vec::new(),
        posts: 0,
        has_started: false,
    };
    world.rules.resize(ARTIFACTS, Rule::Forbidden);
    (0..4).for_each(|_| world.change_all());
    world.rules.fill(Rule::Forbidden);
    world.has_started = true;
    let mut job = world.start_job(&[AP]);
    world.check(AP);

    // This artifact keeps failing beside all that follows.
    world.folder.succeed("touch failing.fail");
    world.post(AP, "failing", 0, None);
    world.rounds(15, AP);
    world.partition();
    world.rounds(5, AP);

    for region in [EU, US, AP, EU] {
        let held = format!("held-{}", world.posts);
        world.folder.succeed(&format!("touch {held}.hang"));
        world.post(region, &held, 0, None);
        let killed = world.folder.wait_for_runs(&held, 1).remove(0);
        job.signal("KILL");
        wait_for_end_of(&killed.process);
        world.folder.succeed("rm *.hang");
        world.post(region, &held, 0, None);
        world.change_all();
        job = world.start_job(&[region]);
        world.check(region);
        assert_eq!(Vec::from_iter(world.folder.runs_of(&held).into_iter().map(|run| run.key)), [&*killed.key; 2]);
        world.rounds(2, region);
    }

    drop(job);
    let job = world.start_job(&[US, EU]);
    for (stopped, other) in [("us", EU), ("eu", US)] {
        world.dev.order(&format!("stop {stopped}"));
        for number in 0..ARTIFACTS {
            let step = world.random_post(other, number);
            world.apply(number, step);
        }
        world.check(other);
        world.dev.order(&format!("start {stopped}"));
        world.converge();
    }

    drop(job);
    world.folder.succeed("rm failing.fail");
    let failures = world.folder.runs_of("failing").len();
    for _ in 0..2 {
        world.folder.succeed(&JOB.replace(" -- ", " --once -- "));
    }
    let attempts = world.folder.runs_of("failing");
    assert!(failures > 2 && attempts.len() == failures + 1, "{attempts:?}");
    assert!(attempts.iter().all(|attempt| attempt.key == attempts[0].key), "{attempts:?}");
    let count = |rule| world.entries.iter().filter(|entry| **entry == rule).count();
    assert!(count(Rule::Required) >= 20 && count(Rule::Forbidden) >= 10, "{:?}", world.entries);
}
