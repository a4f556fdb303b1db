//! What must be true of every run, one property a file. Each is given what clients saw, what the nodes show once
//! they have come to rest, and which disks were lost.

pub(crate) mod available;
pub mod bounded;
mod conditional;
pub mod converge;
pub mod fenced;
pub mod forward;
pub mod gone;
pub(crate) mod green;
pub mod honest;
pub mod keep;
pub mod linear;
mod listed;
pub(crate) mod lost;
mod merged;
pub mod once;
pub(crate) mod one_election;
mod ordered;
pub mod private;
pub(crate) mod ready;
pub(crate) mod refused;
pub(crate) mod repaired;
pub(crate) mod reported;
pub(crate) mod revoked;
pub(crate) mod single;
pub(crate) mod sound_clocks;
pub(crate) mod spread;
pub(crate) mod timely;
pub(crate) mod untended;
pub mod whole;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::history::edits::Edits;
use crate::history::git_log::GitLogs;
use crate::history::ledger::LedgerCopy;
use crate::history::{Observations, Outcome, Posted, Store, Try};
use crate::verdict::Broken;
use crate::votes::Vote;

/// A transition, as a node's history shows it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VisibleTransition {
    /// Its id.
    pub id: String,
    /// The status it gave.
    pub status: String,
    /// Its effective stamp.
    pub stamp: String,
}

/// An artifact, as a node shows it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Artifact {
    /// Its token.
    pub token: String,
    /// Its status.
    pub status: String,
    /// Its history, newest first.
    pub transitions: Vec<VisibleTransition>,
    /// Keys of its refs, and whether they are resolved.
    pub refs: BTreeMap<String, bool>,
}

/// What a node shows in the end.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Copy {
    /// The node.
    pub node: u8,
    /// By id.
    pub artifacts: BTreeMap<String, Artifact>,
}

impl Copy {
    /// A transition of an artifact, if it shows it.
    #[must_use]
    pub fn shown(&self, artifact: &str, id: &str) -> Option<&VisibleTransition> {
        self.artifacts.get(artifact)?.transitions.iter().find(|shown| shown.id == id)
    }
}

/// A store that is no more: its disk was replaced.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Loss {
    /// Which.
    pub store: Store,
    /// When.
    pub at: Duration,
}

/// A stored copy of a file in which a bit flipped.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Damage {
    /// The host.
    pub host: u8,
    /// The name under which it stores the file: the end of the digest of its bytes.
    pub file: String,
    /// When.
    pub at: Duration,
}

/// A run that has come to its end.
#[derive(Debug, Clone, Default)]
pub struct Run {
    /// What clients saw.
    pub seen: Observations,
    /// What the nodes show.
    pub copies: Vec<Copy>,
    /// What those show of the ledger that have one.
    pub ledgers: Vec<LedgerCopy>,
    /// Whether the ledger went on from a survivor, as its majority was lost for good. What only the others had is lost with them.
    pub is_ledger_recovered: bool,
    /// The votes of its seats, as they were cast.
    pub votes: Vec<Vote>,
    /// Stores that were lost.
    pub losses: Vec<Loss>,
    /// Copies of files that were damaged.
    pub damages: Vec<Damage>,
    /// Nodes whose clocks were never touched.
    pub right_clocks: BTreeSet<u8>,
    /// Nodes that started with clocks that were far off, and had them from when to when, while nothing else went wrong.
    pub far_off: Vec<(u8, Duration, Duration)>,
    /// How far ahead of a node's clock a fact may lie. In a run with long steps, it includes up to 5 ms for them.
    pub drift_max: Duration,
    /// A deleted artifact is due for its purge after twice this time.
    pub retention: Duration,
}

impl Run {
    /// Whether a transition was acknowledged and nothing happened since that could have taken it away: neither of the disks it
    /// was said to be on was replaced.
    #[must_use]
    pub fn is_promised(&self, posted: &Posted) -> bool {
        posted.acknowledged().any(|one| self.is_safe(one))
    }

    /// The same for one try.
    fn is_kept(&self, one: &Try) -> bool {
        one.outcome == Outcome::Stands && self.is_safe(one)
    }

    fn has_lost(&self, store: Store) -> bool {
        self.losses.iter().any(|loss| loss.store == store)
    }

    fn is_safe(&self, one: &Try) -> bool {
        let since = self.losses.iter().filter(|loss| loss.at >= one.asked);
        match one.disks {
            0 | 1 => !since.clone().any(|loss| loss.store == one.store),
            disks => since.count() < usize::from(disks),
        }
    }

    /// Whether a transition of this id is at every node.
    #[must_use]
    pub fn is_everywhere(&self, id: &str, posted: &Posted) -> bool {
        self.copies.iter().all(|copy| copy.shown(posted.artifact(), id).is_some())
    }
}

/// Whether a client retires this artifact.
#[must_use]
pub fn is_retired(artifact: &str) -> bool {
    artifact.starts_with("r-")
}

/// A property: the name of what was promised, and what breaks it.
pub type Property = (&'static str, fn(&Run) -> Vec<String>);

/// All of them but *live*, which is judged where a run does not come to its end, *green* and *reported*, which need queues,
/// *ordered*, which needs git logs, *merged*, *conditional* and *listed*, which need the editors' requests,
/// *timely*, *available*, *ready* and *spread*, which need the faults, *quiet*, which the judge asks for, *refused*, which needs the contenders' answers,
/// *repaired*, *undone*, *erased*, *deleted* and *purged*, which need the repairers' requests,
/// *lost*, which needs the record of each node's decisions,
/// *single* and *revoked*, which need those of the operators, and *followed*, which is judged during the run.
pub const ALL: [Property; 11] = [
    ("converge", converge::broken),
    ("keep", keep::broken),
    ("once", once::broken),
    ("forward", forward::broken),
    ("honest", honest::broken),
    ("fenced", fenced::broken),
    ("private", private::broken),
    ("gone", gone::broken),
    ("bounded", bounded::broken),
    ("linear", linear::broken),
    ("whole", whole::broken),
];

/// What of the promises a run has broken, each with its name.
#[must_use]
pub fn broken(run: &Run) -> Vec<Broken> {
    let of =
        |(promise, broken): &Property| broken(run).into_iter().map(|what| Broken { promise, what }).collect::<Vec<_>>();
    ALL.iter().flat_map(of).collect()
}

/// The same for the artifacts that follow git logs.
pub(crate) fn broken_in_logs(run: &Run, logs: &GitLogs) -> Vec<Broken> {
    let found = [
        ("ordered", ordered::broken(run, logs)),
        ("converge", converge::broken_in_logs(logs)),
        ("keep", keep::broken_in_logs(run, logs)),
        ("once", once::broken_in_logs(logs)),
        ("honest", honest::broken_in_logs(run, logs)),
    ];
    found.into_iter().flat_map(|(promise, all)| all.into_iter().map(move |what| Broken { promise, what })).collect()
}

/// The same for the artifacts of the editors.
pub(crate) fn broken_in_edits(run: &Run, edits: &Edits) -> Vec<Broken> {
    let found = [
        ("converge", merged::diverged(&edits.views)),
        ("merged", merged::broken(run, edits)),
        ("conditional", conditional::broken(edits)),
        ("listed", listed::broken(edits)),
    ];
    found.into_iter().flat_map(|(promise, all)| all.into_iter().map(move |what| Broken { promise, what })).collect()
}

#[cfg(test)]
pub(crate) mod tests {
    use serde_json::json;

    use super::*;

    pub(crate) fn tried(node: u8, outcome: Outcome) -> Try {
        let asked = Duration::from_secs(1);
        let told = Duration::from_secs(2);
        Try { store: (node, 0), asked, told, disks: 1, outcome, stamp: None }
    }

    /// A run in which all is well: one transition, acknowledged, at two nodes.
    pub(crate) fn sound() -> Run {
        let transition = json!({"artifact_id": "a", "transition_id": "t-1", "status": "new", "produced_refs": []});
        let tries = vec![tried(1, Outcome::Stands)];
        let posted = Posted { transition, region: "eu".into(), resolves: None, asked: 1, tries };
        let shown = VisibleTransition { id: "t-1".into(), status: "new".into(), stamp: "1/1".into() };
        let artifact =
            Artifact { token: "1/1/x".into(), status: "new".into(), transitions: vec![shown], ..Artifact::default() };
        let copy = |node| Copy { node, artifacts: BTreeMap::from([("a".into(), artifact.clone())]) };
        Run {
            seen: Observations { posted: BTreeMap::from([("t-1".into(), posted)]), ..Observations::default() },
            copies: vec![copy(1), copy(2)],
            drift_max: Duration::from_millis(500),
            ..Run::default()
        }
    }

    pub(crate) fn lost(node: u8, second: u64) -> Loss {
        Loss { store: (node, 0), at: Duration::from_secs(second) }
    }

    #[test]
    fn a_sound_run_violates_no_invariant() {
        assert_eq!(broken(&sound()), []);
    }

    #[test]
    fn a_write_is_not_promised_once_all_its_disks_are_lost() {
        let mut run = sound();
        let promised = |run: &Run| run.is_promised(&run.seen.posted["t-1"]);
        run.losses = vec![lost(1, 0), lost(2, 5)];
        assert!(promised(&run), "before it was asked, and another one's");
        run.losses.push(lost(1, 5));
        assert!(!promised(&run));
        run.seen.posted.get_mut("t-1").unwrap().tries[0].disks = 3;
        assert!(promised(&run), "two of three are gone");
    }
}
