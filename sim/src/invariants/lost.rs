//! A node reports all lost decisions unless it waits for a write, and never reports one that is not lost (*Lost*).
//!
//! The rules of the manual are applied with plain sets to the [simulator's own record](crate::history::decisions). This must share no code
//! with the product's rule, or a fault would be in both.
//!
//! Knowledge passes through writes that the reporting node does not have, and a decision is known if any of its acceptances is. So a report
//! is also false if it only rests on a write or a retry that has not arrived.
//!
//! For each acceptance there are two sets, which usually have the same decisions. A report is false by what the decisions *surely* knew, and
//! missing by what they *may* have known. Between the two, a decision is undecided. The second set also has:
//!
//! - the decisions that a node has purged;
//! - the earlier decisions of a node of which it knows a later one, although that node may have lost them to an old copy of its disk;
//! - what the later acceptances of a retry knew.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use plimsoll_domain::timestamp::Timestamp;

use super::Run;
use crate::history::decisions::{Accepted, Decided, Moment, Record, Report, State, Write};
use crate::history::edits::Edits;

/// The most lost decisions that a node lists for an artifact.
const LISTED_MAX: usize = 8;

/// How far a node's time may be ahead of the true time in the end.
const CLOCK_SLACK: Duration = Duration::from_secs(1);

/// Gives one message for each artifact and direction, because the other reports usually repeat the first.
pub(crate) fn broken(run: &Run, record: &Record, edits: &Edits) -> Vec<String> {
    let judges = record.artifacts.iter().map(|(id, decided)| (id, ArtifactJudge::new(run, edits, id, decided)));
    let judges = BTreeMap::from_iter(judges);
    let mut broken = BTreeMap::new();
    let mut counts = Counts::default();
    for report in &record.reports {
        let Report { node, artifact, moment, .. } = report;
        let found = match judges.get(artifact) {
            Some(judge) => judge.check(report, &mut counts),
            None => vec![Wrong { kind: FALSE_REPORT, what: "only one tool writes this artifact".to_owned() }],
        };
        for Wrong { kind, what } in found {
            broken
                .entry((artifact, kind))
                .or_insert_with(|| format!("{kind}: n{node}, {artifact}, {moment:?}: {what}"));
        }
    }
    let Counts { sampled, lost, undecided } = counts;
    tracing::info!(sampled, lost = lost.len(), undecided = undecided.len(), "judged the reports of lost decisions");
    broken.into_values().collect()
}

/// A decision that an upgraded store has accepted as the previous release does, which would exempt it from the rules. A new store may do so
/// until it knows the members.
pub(crate) fn unrecorded(record: &Record) -> Option<String> {
    let acceptances = BTreeMap::from_iter(record.artifacts.values().flat_map(|decided| &decided.acceptances));
    let mut upgraded = BTreeSet::new();
    for Accepted { id, store, is_recorded, .. } in acceptances.into_values() {
        if *is_recorded {
            upgraded.insert(store);
        } else if upgraded.contains(store) {
            return Some(format!("not recorded: n{} did not note what {id} knew, although it is upgraded", store.0));
        }
    }
    None
}

const FALSE_REPORT: &str = "false report";
const NOT_REPORTED: &str = "not reported";

struct Wrong {
    kind: &'static str,
    what: String,
}

/// They show that the invariant has had something to judge.
#[derive(Default)]
struct Counts {
    /// Reports during the run.
    sampled: usize,
    /// The decisions that a node had to report.
    lost: BTreeSet<Timestamp>,
    /// Those for which either answer was right in the end.
    undecided: BTreeSet<Timestamp>,
}

#[derive(Clone, Copy)]
enum Certainty {
    Surely,
    Maybe,
}

/// For the stamp of each acceptance, those of the acceptances that it knew.
type Known = BTreeMap<Timestamp, BTreeSet<Timestamp>>;

struct ArtifactJudge<'a> {
    run: &'a Run,
    edits: &'a Edits,
    artifact: &'a str,
    decided: &'a Decided,
    surely_known: Known,
    maybe_known: Known,
}

impl<'a> ArtifactJudge<'a> {
    fn new(run: &'a Run, edits: &'a Edits, artifact: &'a str, decided: &'a Decided) -> Self {
        let all = &decided.acceptances;
        let surely_known = closure(decided, |accepted| accepted.present.clone());
        let mut maybe_known = closure(decided, |accepted| {
            let was_had = |stamp: &Timestamp| accepted.ever_had.get(&all[stamp].id).is_some_and(|last| stamp <= last);
            all.keys().copied().filter(was_had).collect()
        });
        for known in maybe_known.values_mut() {
            let is_implied = |stamp: &&Timestamp| known.range(**stamp..).any(|later| later.node == stamp.node);
            *known = all.keys().filter(is_implied).copied().collect();
        }
        Self { run, edits, artifact, decided, surely_known, maybe_known }
    }

    fn check(&self, report: &Report, counts: &mut Counts) -> Vec<Wrong> {
        let Report { writes, lost, moment, .. } = report;
        let is_seen = |write: &Write| !write.is_live() || self.decided.acceptances.contains_key(&write.first);
        if self.decided.has_unknown_order || !writes.iter().all(is_seen) {
            counts.undecided.extend(lost.iter().filter(|_| matches!(moment, Moment::End(_))));
            return Vec::new();
        }
        let mut found = Vec::from_iter(lost.iter().filter_map(|stamp| {
            let what = match writes.iter().find(|write| write.first == *stamp) {
                Some(write) => format!("{} {}", write.id, self.why_not_lost(writes, write, Certainty::Surely)?),
                None => format!("the node has no decision with the stamp {stamp}"),
            };
            Some(Wrong { kind: FALSE_REPORT, what })
        }));
        counts.sampled += usize::from(!lost.is_empty() && matches!(moment, Moment::During(_)));
        if !self.may_be_due_for_purge(report) {
            found.extend(self.unreported(report, counts));
        }
        found
    }

    fn unreported(&self, report: &Report, counts: &mut Counts) -> Vec<Wrong> {
        let Report { writes, lost, moment, .. } = report;
        let mut found = Vec::new();
        for write in writes.iter().filter(|write| self.why_not_lost(writes, write, Certainty::Surely).is_none()) {
            if self.why_not_lost(writes, write, Certainty::Maybe).is_some() || self.may_be_withheld(report, write) {
                counts.undecided.extend(matches!(moment, Moment::End(_)).then_some(write.first));
                continue;
            }
            counts.lost.insert(write.first);
            let listed_later = writes.iter().filter(|other| other.place > write.place && lost.contains(&other.first));
            if !lost.contains(&write.first) && listed_later.count() < LISTED_MAX {
                found.push(Wrong { kind: NOT_REPORTED, what: format!("{} is lost", write.id) });
            }
        }
        found
    }

    /// `None` if a write is a lost decision at a node that has these writes.
    fn why_not_lost(&self, writes: &[Write], write: &Write, certainty: Certainty) -> Option<String> {
        let Some(winner) = winner_of(writes).filter(|_| write.is_live()) else {
            return Some("is undone, or is no decision".to_owned());
        };
        let accepted = &self.decided.acceptances[&write.first];
        if !accepted.is_recorded {
            return Some("is from the previous release".to_owned());
        }
        if !accepted.has_won {
            return Some("was a late post".to_owned());
        }
        if write.state == winner.state {
            return Some("has decided the present state".to_owned());
        }
        if self.knows(write, winner, certainty) {
            return Some(format!("knew the winner, {}", winner.id));
        }
        let is_by_person = |write: &Write| self.edits.is_by_person(self.artifact, &write.id);
        if write.author == winner.author && !is_by_person(write) && !is_by_person(winner) {
            return Some(format!("is from the same tool as the winner, {}", winner.id));
        }
        let settles = |later: &&Write| {
            let accepted = &self.decided.acceptances[&later.first];
            !accepted.is_recorded || (accepted.has_won && self.knows(later, write, certainty))
        };
        let mut later = writes.iter().filter(|other| other.is_live() && other.place > write.place);
        later.find(settles).map(|later| format!("is settled by {}", later.id))
    }

    /// After a purge, a node takes a retry for a new transition. So only the same stamp is then sure to be the same decision.
    fn knows(&self, write: &Write, other: &Write, certainty: Certainty) -> bool {
        let has_id = |stamp: &Timestamp| self.decided.acceptances.get(stamp).is_some_and(|known| known.id == other.id);
        match certainty {
            Certainty::Surely if self.decided.purged.contains(&other.id) => {
                self.surely_known[&write.first].contains(&other.first)
            }
            Certainty::Surely => self.surely_known[&write.first].iter().any(has_id),
            Certainty::Maybe => self.maybe_known[&write.first].iter().any(has_id),
        }
    }

    /// Whether a node's writes name an acceptance that it lacks. In the end, that must have gone with a disk or a purge. A decision after a
    /// deletion does not wait for one that this deletion has purged.
    fn may_be_withheld(&self, Report { writes, moment, .. }: &Report, lost: &Write) -> bool {
        let all = &self.decided.acceptances;
        let deletions = writes.iter().filter(|write| write.is_live() && write.state == Some(State::Deleted));
        let deleted_at = deletions.map(|deletion| deletion.first).max().filter(|deletion| *deletion < lost.first);
        let is_here = |stamp: &Timestamp| writes.iter().any(|write| [write.first, write.last].contains(stamp));
        let may_be_gone = |stamp: &Timestamp| {
            let Accepted { id, store, .. } = &all[stamp];
            self.run.has_lost(*store) || (self.decided.purged.contains(id) && Some(*stamp) > deleted_at)
        };
        let may_be_here = all.iter().filter(|(_, accepted)| writes.iter().any(|write| write.id == accepted.id));
        let mut named = may_be_here.flat_map(|(stamp, _)| &self.maybe_known[stamp]);
        named.any(|stamp| !is_here(stamp) && (matches!(moment, Moment::During(_)) || may_be_gone(stamp)))
    }

    /// The report of a deleted artifact ends then. During the run, the node's clock may show any time.
    fn may_be_due_for_purge(&self, Report { writes, moment, .. }: &Report) -> bool {
        let deletion = winner_of(writes).filter(|winner| winner.state == Some(State::Deleted));
        deletion.is_some_and(|deletion| match moment {
            Moment::During(_) => true,
            Moment::End(now) => deletion.first.time.after(self.run.retention * 2) <= now.after(CLOCK_SLACK),
        })
    }
}

fn winner_of(writes: &[Write]) -> Option<&Write> {
    writes.iter().filter(|write| write.is_live()).max_by_key(|write| write.place)
}

/// An acceptance knows those that its node `had`, and all that they knew. They have earlier stamps, so one pass in order is enough.
fn closure(decided: &Decided, had: impl Fn(&Accepted) -> Vec<Timestamp>) -> Known {
    let mut known = Known::new();
    for (stamp, accepted) in &decided.acceptances {
        let had = had(accepted);
        let inherited = had.iter().filter_map(|other| known.get(other)).flatten();
        let all = had.iter().chain(inherited).copied().collect();
        known.insert(*stamp, all);
    }
    known
}

#[cfg(test)]
mod tests;
