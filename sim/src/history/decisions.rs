//! The simulator's own record of the decisions that each node had when it accepted another, and of the lost ones that it has reported.
//!
//! It follows from the order of each node's durable log: a node has accepted a decision where one of its own stamps first appears, and it
//! then had the facts before that. A write that a crash has dropped was never in that log. The product's version vectors are not read.
//!
//! Only the artifacts of the editors and the repairers are recorded. One tool writes all others, so they must never have a report.

use std::collections::{BTreeMap, BTreeSet};

use plimsoll_domain::projection::{Fact, Place};
use plimsoll_domain::timestamp::{Timestamp, UnixNanos};
use plimsoll_node::LogPart;

use super::store::Store;
use super::{edits, repairs};

#[derive(Debug, Default)]
pub(crate) struct Record {
    pub(crate) artifacts: BTreeMap<String, Decided>,
    pub(crate) reports: Vec<Report>,
}

/// How the decisions of one artifact were made.
#[derive(Debug, Default)]
pub(crate) struct Decided {
    pub(crate) acceptances: BTreeMap<Timestamp, Accepted>,
    /// The ids of the writes that a node has purged.
    pub(crate) purged: BTreeSet<String>,
    /// Whether a fact has moved in a log before it was seen there, so that its order with an acceptance is unknown.
    pub(crate) has_unknown_order: bool,
}

/// One node has given a decision a stamp.
#[derive(Debug, Clone)]
pub(crate) struct Accepted {
    pub(crate) id: String,
    pub(crate) store: Store,
    /// Whether it had a later place than all decisions there that were not undone.
    pub(crate) has_won: bool,
    /// `false` if the store accepted it as the previous release does.
    pub(crate) is_recorded: bool,
    /// The first stamps of the decisions that the store had.
    pub(crate) present: Vec<Timestamp>,
    /// The last stamp of each write that the store has ever had, even if it was purged, by id.
    pub(crate) ever_had: BTreeMap<String, Timestamp>,
}

/// A transition or a deletion, as one store has it.
#[derive(Debug, Clone)]
pub(crate) struct Write {
    /// The id of a transition, or the stamp of a deletion.
    pub(crate) id: String,
    pub(crate) first: Timestamp,
    pub(crate) last: Timestamp,
    pub(crate) place: Place,
    /// `None` if it is no decision.
    pub(crate) state: Option<State>,
    pub(crate) is_undone: bool,
    pub(crate) author: Option<String>,
}

/// The state that a decision gives its artifact.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum State {
    Status(String),
    Deleted,
}

/// The lost decisions that a node has reported for an artifact.
#[derive(Debug, Clone)]
pub(crate) struct Report {
    pub(crate) node: u8,
    pub(crate) artifact: String,
    /// The writes that the node had.
    pub(crate) writes: Vec<Write>,
    pub(crate) lost: Vec<Timestamp>,
    pub(crate) moment: Moment,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Moment {
    /// After this sequence of the node's log.
    During(u64),
    /// At this true time, when all nodes were equal.
    End(UnixNanos),
}

/// Makes the record of one host.
#[derive(Debug, Default)]
pub(crate) struct Recorder {
    record: Record,
    store: Store,
    /// How far the log of that store was seen.
    sequence: u64,
    artifacts: BTreeMap<String, Stored>,
}

/// An artifact in the present store of a host.
#[derive(Debug, Default)]
struct Stored {
    /// By id.
    writes: BTreeMap<String, Write>,
    ever_had: BTreeMap<String, Timestamp>,
    /// The latest sequence at which a decision was added or changed.
    decided_at: u64,
}

impl Write {
    fn of(fact: &Fact) -> Self {
        let state = match fact.transition() {
            Some(transition) => transition.status.as_ref().map(|status| State::Status(status.to_string())),
            None => Some(State::Deleted),
        };
        let Fact { first, last, .. } = *fact;
        let author = fact.author().map(ToString::to_string);
        Self { id: id_of(fact), first, last, place: fact.place(), state, is_undone: fact.is_undone(), author }
    }

    /// Whether it is a decision that is not undone.
    pub(crate) const fn is_live(&self) -> bool {
        self.state.is_some() && !self.is_undone
    }
}

fn id_of(fact: &Fact) -> String {
    fact.transition().map_or_else(|| fact.first.to_string(), |transition| transition.id.to_string())
}

fn is_recorded(artifact: &str) -> bool {
    artifact.starts_with(edits::ROOT) || artifact.starts_with(repairs::ROOT)
}

impl Recorder {
    /// Takes the next part of the host's log. The first part of each start of a node is whole.
    pub(crate) fn follow(&mut self, store: Store, part: &LogPart) {
        if store != self.store {
            *self = Self { record: self.take_record(), store, ..Self::default() };
        }
        let facts = Vec::from_iter(part.facts.iter().filter(|(_, fact)| is_recorded(fact.artifact().as_str())));
        if part.is_whole {
            self.drop_purged(&facts);
        }
        let first_gap = self.first_gap(part);
        let may_have_moved = facts.iter().filter(|(sequence, fact)| *sequence > first_gap && fact.has_several_stamps());
        let moved = BTreeSet::from_iter(may_have_moved.map(|(_, fact)| fact.artifact()));
        for (sequence, fact) in facts {
            let artifact = fact.artifact().as_str();
            let write = Write::of(fact);
            let stored = self.artifacts.entry(artifact.to_owned()).or_default();
            let decided = self.record.artifacts.entry(artifact.to_owned()).or_default();
            // A node also stamps a write that it has already, for a repair, a callback or an earlier time.
            let is_new = write.state.is_some() && !stored.writes.contains_key(&write.id);
            let is_own = |stamp: &Timestamp| {
                is_new && stamp.node == part.node && fact.repairs().all(|repair| repair.stamp != *stamp)
            };
            for stamp in [write.first, write.last].into_iter().filter(is_own) {
                decided.acceptances.entry(stamp).or_insert_with(|| {
                    decided.has_unknown_order |= *sequence > first_gap && moved.contains(fact.artifact());
                    stored.accept(store, &write, fact)
                });
            }
            if fact.is_remainder {
                decided.purged.insert(write.id.clone());
            }
            stored.put(*sequence, write);
        }
        self.sequence = part.up_to;
    }

    /// The first new sequence that a part has no fact for.
    fn first_gap(&self, part: &LogPart) -> u64 {
        let new = part.facts.iter().map(|(sequence, _)| *sequence).filter(|sequence| *sequence > self.sequence);
        let in_a_row = new.zip(self.sequence + 1..).take_while(|(sequence, expected)| sequence == expected);
        in_a_row.last().map_or(self.sequence, |(sequence, _)| sequence) + 1
    }

    fn drop_purged(&mut self, log: &[&(u64, Fact)]) {
        let kept = BTreeSet::from_iter(log.iter().map(|(_, fact)| (fact.artifact().as_str(), id_of(fact))));
        for (artifact, stored) in &mut self.artifacts {
            let purged = stored.writes.extract_if(.., |id, _| !kept.contains(&(artifact.as_str(), id.clone())));
            self.record.artifacts.entry(artifact.clone()).or_default().purged.extend(purged.map(|(id, _)| id));
        }
    }

    /// Notes what the node reports with the facts so far.
    pub(crate) fn sample(&mut self, artifact: &str, lost: Vec<Timestamp>) {
        if !lost.is_empty() {
            tracing::info!(artifact, lost = lost.len(), sequence = self.sequence, "reports lost decisions");
        }
        if !lost.is_empty() || is_recorded(artifact) {
            self.report(artifact, lost, Moment::During(self.sequence));
        }
    }

    /// Notes all that the node reports in the end.
    pub(crate) fn finish(&mut self, mut lost: BTreeMap<String, Vec<Timestamp>>, now: UnixNanos) {
        for artifact in self.artifacts.keys() {
            lost.entry(artifact.clone()).or_default();
        }
        for (artifact, lost) in lost {
            self.report(&artifact, lost, Moment::End(now));
        }
    }

    fn report(&mut self, artifact: &str, lost: Vec<Timestamp>, moment: Moment) {
        let writes = self.artifacts.get(artifact).into_iter().flat_map(|stored| stored.writes.values().cloned());
        let artifact = artifact.to_owned();
        self.record.reports.push(Report { node: self.store.0, artifact, writes: writes.collect(), lost, moment });
    }

    /// How far the log of the host's store was seen.
    pub(crate) const fn sequence(&self) -> u64 {
        self.sequence
    }

    pub(crate) fn has_decision_after(&self, sequence: u64, artifact: &str) -> bool {
        self.artifacts.get(artifact).is_some_and(|stored| stored.decided_at > sequence)
    }

    pub(crate) fn take_record(&mut self) -> Record {
        std::mem::take(&mut self.record)
    }
}

impl Stored {
    /// Of the product's record it takes only whether there is one, because the format can change between two looks at a store.
    fn accept(&self, store: Store, write: &Write, fact: &Fact) -> Accepted {
        let decisions = || self.writes.values().filter(|other| other.state.is_some());
        let has_won = decisions().all(|other| other.is_undone || other.place < write.place);
        let is_recorded = !fact.acceptances.is_empty();
        tracing::info!(artifact = fact.artifact().as_str(), id = write.id, has_won, is_recorded, "accepted a decision");
        let present = decisions().map(|other| other.first).collect();
        Accepted { id: write.id.clone(), store, has_won, is_recorded, present, ever_had: self.ever_had.clone() }
    }

    fn put(&mut self, sequence: u64, write: Write) {
        if write.state.is_some() {
            self.decided_at = self.decided_at.max(sequence);
        }
        let last = self.ever_had.entry(write.id.clone()).or_insert(write.last);
        *last = write.last.max(*last);
        self.writes.insert(write.id.clone(), write);
    }
}

/// Joins the records of several hosts.
impl FromIterator<Self> for Record {
    fn from_iter<Records: IntoIterator<Item = Self>>(records: Records) -> Self {
        let mut all = Self::default();
        for Self { artifacts, reports } in records {
            all.reports.extend(reports);
            for (artifact, Decided { acceptances, purged, has_unknown_order }) in artifacts {
                let decided = all.artifacts.entry(artifact).or_default();
                decided.acceptances.extend(acceptances);
                decided.purged.extend(purged);
                decided.has_unknown_order |= has_unknown_order;
            }
        }
        all
    }
}
