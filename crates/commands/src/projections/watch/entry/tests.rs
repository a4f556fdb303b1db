//! The verdict for histories that are written out by hand. The end-to-end tests compare whole jobs with a model.

use serde_json::{Value, json};

use super::*;
use crate::projections::watch::selection::tests::selection;

/// An artifact, and what a job with the selection `--status approved --attribute owner!=bob` has done about it.
struct Story {
    /// Each is a [`HistoryEntry`], with its place. Those that a deletion hides are left out.
    writes: Vec<(u64, Value)>,
    now: u64,
    /// The latest time at which a write was accepted or repaired.
    version: u64,
    memory: Memory,
    runs: usize,
}

fn text(time: u64) -> String {
    UnixNanos::new(time).to_text()
}

impl Story {
    /// A step is `WRITE[@PLACE[@ACCEPTED]]`, `undo:N`, `redo:N`, `erase:N`, `delete`, `start` or `look`. The Nth step has the time 10 N.
    fn runs_in(steps: &str) -> usize {
        let mut story = Self { writes: Vec::new(), now: 0, version: 0, memory: Memory::of_unseen(NEVER), runs: 0 };
        for step in steps.split(' ') {
            story.now += 1;
            match step.split_once(':') {
                Some((repair, number)) => story.repair(repair, number),
                None if step == "delete" => story.writes.clear(),
                None if step == "look" => story.look(),
                None if step == "start" => story.start(),
                None => story.post(step),
            }
        }
        story.runs
    }

    fn post(&mut self, step: &str) {
        let mut parts = step.split('@');
        let what = parts.next().unwrap();
        let [place, accepted] = [(); 2].map(|()| parts.next().map_or(self.now * 10, |time| time.parse().unwrap()));
        self.version = self.version.max(accepted);
        let stamp = format!("{}/0000000000000001", text(accepted));
        let mut entry =
            json!({"transition_id": self.now.to_string(), "status": what, "stamp": stamp, "produced_refs": []});
        if let Some((name, value)) = what.split_once('=') {
            (entry["callback"], entry["attributes"]) = (json!(true), json!({name: value}));
        }
        self.writes.push((place, entry));
        self.writes.sort_by_key(|(place, _)| std::cmp::Reverse(*place));
    }

    fn repair(&mut self, repair: &str, number: &str) {
        self.version = self.now * 10;
        let mark = json!({"at": text(self.version)});
        let (_, entry) = self.writes.iter_mut().find(|(_, entry)| entry["transition_id"] == number).unwrap();
        match repair {
            "undo" => (entry["undone"], entry["redone"]) = (mark, Value::Null),
            "redo" => (entry["undone"], entry["redone"]) = (Value::Null, mark),
            _ => (entry["erased"], entry["attributes"]) = (json!({"attribute:owner": mark}), json!({})),
        }
    }

    fn history(&self) -> Vec<HistoryEntry> {
        self.writes.iter().map(|(_, entry)| serde_json::from_value(entry.clone()).unwrap()).collect()
    }

    /// The transition that gives the status, if the artifact is selected.
    fn selected_by(&self) -> Option<String> {
        let history = self.history();
        let live = || history.iter().filter(|entry| entry.amendments.undone.is_none());
        let is_bobs = live().find_map(|entry| entry.attributes.get("owner")).is_some_and(|owner| owner == "bob");
        let winner = live().find(|entry| !entry.callback)?;
        (winner.status == "approved" && !is_bobs).then(|| winner.transition_id.clone())
    }

    fn start(&mut self) {
        let now = UnixNanos::new(self.now * 10);
        self.memory = match self.selected_by() {
            Some(_) => Memory { selected_at: UnixNanos::new(self.version), outside_at: None, ..self.memory },
            None => Memory::of_unseen(now),
        };
    }

    fn look(&mut self) {
        let now = UnixNanos::new(self.version);
        let Some(winner) = self.selected_by() else {
            if self.memory.selected_at != NEVER {
                self.memory.outside_at = Some(now);
            }
            return;
        };
        let selection = selection("--status approved --attribute owner!=bob");
        let mut search = Search::new(&selection, self.memory, (now, &winner));
        search.read(&self.history());
        let verdict = search.verdict();
        assert_ne!(verdict, Verdict::Changed);
        if verdict != Verdict::NotEntered {
            (self.runs, self.memory.ran_at) = (self.runs + 1, now);
        }
        (self.memory.selected_at, self.memory.outside_at) = (now, None);
    }
}

#[track_caller]
fn check(runs: usize, stories: &[&str]) {
    for steps in stories {
        assert_eq!(Story::runs_in(steps), runs, "{steps}");
    }
}

#[test]
fn a_repeat_a_lost_write_and_another_field_cause_no_second_run() {
    check(
        1,
        &[
            "approved look approved look size=2 look owner=ann look",
            "approved look rejected@5 look",
            "approved look approved look rejected@15 look",
            "approved look approved rejected@15 look",
            "approved look approved look rejected@15@15 look",
            "approved look rejected look approved@15 look",
            "approved look approved undo:1 look",
        ],
    );
}

#[test]
fn an_artifact_that_a_write_has_taken_out_gets_a_second_run_even_if_the_job_did_not_look() {
    check(
        2,
        &[
            "approved look rejected look approved look",
            "approved look rejected approved look",
            "approved look rejected approved rejected undo:5 look",
            "approved look rejected approved rejected@35 look",
            "approved look delete approved look",
            "approved look owner=bob owner=ann look",
            "approved look size=2 look rejected@15 approved@16 look",
            "approved look rejected undo:3 look redo:3 look approved look",
            "approved look approved look undo:3 rejected@15 look approved look",
            "approved look approved look rejected@15 look undo:3 look approved look",
        ],
    );
}

#[test]
fn writes_from_another_region_count_although_they_are_older_than_the_last_look() {
    check(
        2,
        &[
            "approved look size=2 look rejected@15@15 look approved@16@16 look",
            "approved look rejected@15 size=2 look approved@20@20 look",
            "approved look owner=bob owner=bob undo:4 size=2 look owner=ann@55@55 look",
        ],
    );
    check(1, &["draft start approved@15@15 look"]);
}

#[test]
fn a_repair_alone_causes_no_second_run() {
    check(
        1,
        &[
            "approved look rejected look undo:3 look",
            "draft approved look undo:2 look redo:2 look",
            "approved look owner=bob look erase:3 look",
            "approved look rejected undo:3 look approved look redo:3 look",
            "approved look rejected rejected approved@35 look undo:4 look",
            "approved look rejected owner=bob approved look undo:4 look",
        ],
    );
    check(2, &["approved look rejected approved look undo:3 undo:4 look redo:3 look redo:4 look"]);
}

#[test]
fn an_artifact_that_only_an_undo_has_taken_out_gets_no_second_run() {
    check(
        1,
        &[
            "draft approved look undo:2 look approved look",
            "approved look undo:1 look approved look",
            "approved look rejected look undo:3 approved look",
        ],
    );
}

#[test]
fn a_repair_causes_no_run_for_what_was_there_before_the_first_start() {
    check(
        0,
        &[
            "draft approved start approved look",
            "draft approved start approved undo:2 look",
            "draft approved start rejected look undo:4 look",
            "draft approved start undo:2 look redo:2 look",
            "approved rejected start undo:2 look",
            "approved rejected start undo:2 approved look",
            "approved undo:1 start redo:1 look",
            "approved owner=bob start erase:2 look",
        ],
    );
}

#[test]
fn a_write_after_the_first_start_gets_its_first_run_whenever_it_counts() {
    check(
        1,
        &[
            "start approved rejected look undo:3 look",
            "start approved undo:2 look redo:2 look",
            "draft approved start undo:2 look approved look",
            "approved owner=bob start owner=ann look erase:2 look",
        ],
    );
}

fn search_after_run<'a>(selection: &'a Selection, winner: &'a str) -> Search<'a> {
    let at = UnixNanos::new(5_000);
    let memory = Memory { ran_at: at, selected_at: at, outside_at: None, transition: transition_digest("1") };
    Search::new(selection, memory, (UnixNanos::new(9_000), winner))
}

fn history_of(steps: &[&str]) -> Vec<HistoryEntry> {
    let mut story = Story { writes: Vec::new(), now: 0, version: 0, memory: Memory::of_unseen(NEVER), runs: 0 };
    for step in steps {
        story.now += 1;
        story.post(step);
    }
    story.history()
}

#[test]
fn a_change_of_another_field_does_not_read_a_long_history() {
    let history = history_of(&[&["approved"][..], &["size=2"; 600]].concat());
    let selection = selection("--status approved");
    let mut search = search_after_run(&selection, "1");
    assert_eq!(history.chunks(100).position(|page| !search.read(page)), Some(2));
    assert_eq!(search.verdict(), Verdict::NotEntered);
}

#[test]
fn a_history_that_has_changed_since_the_state_was_read_gives_no_verdict() {
    let selection = selection("--status approved");
    let mut search = search_after_run(&selection, "3");
    search.read(&history_of(&["approved", "rejected"]));
    assert_eq!(search.verdict(), Verdict::Changed);
}
