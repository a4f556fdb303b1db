//! What a tracker does with one log, drawn in advance.

use std::time::Duration;

use rand::RngExt as _;
use rand::rngs::StdRng;

use crate::history::git_log::{Age, CallbackForm, Dating};
use crate::scenario::Workload;

const COMMITS_MAX: u32 = 4;

/// A post or a callback is overtaken by up to so many commits.
const DELAY_MAX: u32 = 3;

/// The part of commits that only a replay posts.
const LOST: f64 = 0.15;

/// The part of logs that the tracker replays before it retires or leaves them.
const REPLAYED: f64 = 0.5;

/// The workload gives parts of posts. Times this, they are parts of commits or of logs.
const POSTS_PER_COMMIT: f64 = 3.0;
const POSTS_PER_LOG: f64 = 6.0;

/// The time between two commits of an old log: that of a rebase, or a day.
const GAPS: [Duration; 2] = [Duration::from_nanos(1), Duration::from_secs(86_400)];

/// Commits are named by their numbers in the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Action {
    Commit {
        number: u32,
        gap: Duration,
        opens_ref: bool,
    },
    Post(u32, Dating),
    CallBack(u32, CallbackForm),
    /// Posts all commits at once, with their times, each to another node.
    Replay,
    Retire,
}

pub(super) struct Script {
    pub(super) age: Age,
    pub(super) actions: Vec<Action>,
}

impl Script {
    pub(super) fn draw(rng: &mut StdRng, workload: &Workload) -> Self {
        // Only old logs are posted without times. A slow clock can stamp a live commit before its time, and no replay raises a place.
        let (age, dating) = match rng.random_range(0..4_u32) {
            0 => (Age::Old, Dating::Untimed),
            1 => (Age::Old, Dating::Timed),
            _ => (Age::Live, Dating::Timed),
        };
        let commits = rng.random_range(2..=COMMITS_MAX);
        let mut due: Vec<(Turn, Action)> =
            (1..=commits).flat_map(|number| commit(rng, workload, number, dating)).collect();
        if dating == Dating::Untimed || rng.random_bool(REPLAYED) {
            due.push((Turn::Replay, Action::Replay));
        }
        let is_retired = happens(rng, workload.retires * POSTS_PER_LOG);
        if is_retired {
            due.extend([Action::Retire, Action::Replay].map(|action| (Turn::Retirement, action)));
        }
        due.sort_by_key(|(turn, _)| *turn);
        if is_retired && rng.random_range(0..3_u32) == 0 {
            due.append(&mut commit(rng, workload, commits + 1, Dating::Timed));
        }
        Self { age, actions: due.into_iter().map(|(_, action)| action).collect() }
    }
}

/// When an action is due.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Turn {
    AfterCommit(u32),
    Replay,
    /// No replay of the tracker can mend what a callback does here.
    AfterReplay,
    Retirement,
    AfterRetirement,
}

/// A commit, its posts, and its callback.
fn commit(rng: &mut StdRng, workload: &Workload, number: u32, dating: Dating) -> Vec<(Turn, Action)> {
    let opens_ref = happens(rng, workload.resolves * POSTS_PER_COMMIT);
    let gap = GAPS[rng.random_range(0..GAPS.len())];
    let mut due = vec![(Turn::AfterCommit(number), Action::Commit { number, gap, opens_ref })];
    let posted = number + rng.random_range(0..=DELAY_MAX);
    let later = |rng: &mut StdRng| Turn::AfterCommit(posted + rng.random_range(0..=DELAY_MAX));
    if !rng.random_bool(LOST) {
        due.push((Turn::AfterCommit(posted), Action::Post(number, dating)));
    }
    if happens(rng, workload.doubled * POSTS_PER_COMMIT) {
        due.push((later(rng), Action::Post(number, dating)));
    }
    if opens_ref {
        let form = match rng.random_range(0..6_u32) {
            0 | 1 => CallbackForm::NewId,
            2 => CallbackForm::SameId(Dating::Timed),
            _ => CallbackForm::SameId(Dating::Untimed),
        };
        let turns = [later(rng), Turn::AfterReplay, Turn::AfterRetirement];
        due.push((turns[rng.random_range(0..turns.len())], Action::CallBack(number, form)));
    }
    due
}

fn happens(rng: &mut StdRng, chance: f64) -> bool {
    rng.random_bool(chance.clamp(0.0, 1.0))
}
