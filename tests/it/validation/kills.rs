//! The leader and the worker are killed at each step of a validation.

use std::env;
use std::process::Command;

use super::*;

/// Waits while the file `hold-$1` exists, and shows that by `holding-$1`.
const HOLD: &str = r#"#!/bin/sh
    cd "$(dirname "$0")"
    while [ -e "hold-$1" ]; do touch "holding-$1"; sleep 0.02; done
"#;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Step {
    Committed,
    Ingested,
    CheckingOut,
    Building,
    Built,
    Reporting,
    Promoting,
}

struct Pipeline {
    worker: Option<Background>,
    trunk: Trunk,
}

impl Pipeline {
    fn start(nodes: usize, lease_s: u64) -> Self {
        let trunk = Trunk::start(nodes, &format!("poll_s = 1\nlease_s = {lease_s}\npromote = 'refs/heads/green'"));
        trunk.write("hold", HOLD);
        let (hold, path) = (trunk.path("hold"), env::var("PATH").unwrap());
        trunk.write("bin/git", &format!("#!/bin/sh\nsh {hold:?} checkout\nPATH={path:?} exec git \"$@\"\n"));
        trunk.write("web/.git/hooks/pre-receive", &format!("#!/bin/sh\nsh {hold:?} promotion\n"));
        Self { worker: None, trunk }
    }

    fn start_worker(&mut self) {
        let mut worker: Command = self.trunk.worker(HELD_BUILD);
        worker.env("PATH", format!("{}:{}", self.trunk.path("bin").display(), env::var("PATH").unwrap()));
        self.worker = Some(Background::start(worker));
    }

    fn signal_worker(&self, signal: &str) {
        self.worker.as_ref().unwrap().signal(signal);
    }

    fn hold(&self, gate: &str) {
        drop(fs::remove_file(self.trunk.path(&format!("holding-{gate}"))));
        self.trunk.write(&format!("hold-{gate}"), "");
    }

    fn wait_at(&self, gate: &str) {
        until(&format!("the {gate} has begun"), || self.trunk.path(&format!("holding-{gate}")).exists());
    }

    fn open(&self, gate: &str) {
        fs::remove_file(self.trunk.path(&format!("hold-{gate}"))).unwrap();
    }

    /// Takes one commit through all steps, and calls `kill` at one of them. Returns the outcomes of its attempts.
    fn validate(&mut self, at: Step, mut kill: impl FnMut(&mut Self)) -> Value {
        let mut reach = |pipeline: &mut Self, step| (step == at).then(|| kill(pipeline));
        self.hold("checkout");
        self.hold("promotion");
        let commit = self.trunk.commit(&format!("{at:?}"));
        reach(self, Step::Committed);
        self.trunk.wait_for(&commit, "waiting_for_runner");
        reach(self, Step::Ingested);
        self.start_worker();
        self.wait_at("checkout");
        reach(self, Step::CheckingOut);
        self.open("checkout");
        until("the build runs", || count(&self.trunk, "builds", &commit) > 0);
        reach(self, Step::Building);
        assert_eq!(self.trunk.get(&format!("/green?contains={commit}")).json(), json!({"green": null}), "{at:?}");
        if at == Step::Built {
            self.signal_worker("STOP");
        }
        release(&self.trunk, &commit);
        until("the build has passed", || count(&self.trunk, "passed", &commit) > 0);
        reach(self, Step::Built);
        self.signal_worker("CONT");
        reach(self, Step::Reporting);
        self.wait_at("promotion");
        reach(self, Step::Promoting);
        self.open("promotion");
        until("the commit is promoted", || {
            self.trunk.get("").json()["promotion"]["commit"] == commit && promoted(&self.trunk) == commit
        });
        self.worker = None;
        self.check(&commit)
    }

    fn check(&self, commit: &str) -> Value {
        let attempts = self.trunk.wait_for(commit, "green")["request"]["attempts"].clone();
        for attempt in attempts.as_array().unwrap() {
            let mark = attempt["mark"].as_str().unwrap();
            assert!(count(&self.trunk, "builds", mark) <= 1, "one build per attempt: {attempts}");
            let has_passed = attempt["outcome"] == "succeeded" && count(&self.trunk, "passed", mark) == 1;
            assert!(
                has_passed || attempt["outcome"] == "lost",
                "neither green by silence nor red by a kill: {attempts}"
            );
        }
        assert_eq!(self.trunk.get("").json()["building"], json!([]), "the slot is free");
        column(&attempts, "outcome")
    }
}

#[test]
fn a_leader_that_is_killed_at_any_step_costs_no_build() {
    use Step::{Building, Built, CheckingOut, Committed, Ingested, Promoting, Reporting};
    let mut pipeline = Pipeline::start(3, 60);
    for step in [Committed, Ingested, CheckingOut, Building, Built, Reporting, Promoting] {
        let mut leader = pipeline.trunk.leader();
        let outcomes = pipeline.validate(step, |pipeline| {
            leader = pipeline.trunk.leader();
            pipeline.trunk.kill_node(leader);
        });
        assert_eq!(outcomes, json!(["succeeded"]), "{step:?}");
        pipeline.trunk.start_node(leader);
    }
}

#[test]
fn the_attempt_of_a_worker_that_is_killed_at_any_step_is_repeated() {
    let mut pipeline = Pipeline::start(1, 3);
    for step in [Step::CheckingOut, Step::Building, Step::Built, Step::Reporting] {
        let outcomes = pipeline.validate(step, |pipeline| {
            pipeline.signal_worker("KILL");
            pipeline.worker.take().unwrap().wait();
            pipeline.start_worker();
        });
        // A report may have been on its way.
        assert!(outcomes[0] == "lost" || step == Step::Reporting, "{step:?}: {outcomes}");
    }
}
