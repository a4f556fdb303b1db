//! What two commits differ in: the changes that only one of them contains.
//!
//! The difference comes from the commits that lie on one side alone. Each commit stands for a change: its own, or the change that it copies or
//! reverts. Whether a side contains that change is then asked as for `where`.

use std::collections::{BTreeMap, BTreeSet};

use plimsoll_ledger_domain::validation::CommitId;
use thiserror::Error;

use super::clue::Number;
use super::containment::{ChangeStatus, Containment, Presence};
use super::graph::Vertex;
use super::links::Effect;
use super::snapshot::{History, ReportedMerge};

/// The most commits that lie on one side only. Two releases of Linux are some 15,000 apart.
const COMMITS_APART_MAX: usize = 100_000;

/// The merges that a forge has reported. They beat the numbers in messages, and are all there is after a rebase.
pub trait ReportedMerges {
    fn number_of(&self, commit: &CommitId) -> Option<Number>;

    fn merge_of(&self, number: Number) -> Option<ReportedMerge>;
}

/// A pull request with its merge, or a commit without a pull request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Change {
    pub commit: Vertex,
    pub number: Option<Number>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Direction {
    Arrives,
    /// It leaves, as the new side has reverted it.
    Reverted,
    /// It leaves, as the new side has never had it.
    Missing,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Difference {
    pub change: Change,
    pub direction: Direction,
    /// What the old and the new side have of it.
    pub statuses: [ChangeStatus; 2],
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[error("the two are over {COMMITS_APART_MAX} commits apart, which is the limit")]
pub struct TooFarApart;

/// The changes of one history.
pub struct Changes<'a, Reports> {
    pub history: &'a History,
    pub reports: &'a Reports,
}

impl Change {
    pub fn follow(self, history: &History) -> Containment {
        Containment::new(&history.graph, &history.links, &history.commits_of(self.commit, self.number))
    }
}

impl<Reports: ReportedMerges> Changes<'_, Reports> {
    /// The changes that arrive, and then the changes that leave, each oldest first.
    pub fn between(&self, from: Vertex, to: Vertex) -> Result<Vec<Difference>, TooFarApart> {
        let suspects = self.suspects(from, to)?;
        let difference = |change| {
            let statuses = self.statuses(change, [from, to]);
            let direction = match statuses.map(|status| status.presence) {
                [Presence::Absent | Presence::Reverted, Presence::Present] => Direction::Arrives,
                [Presence::Present, Presence::Reverted] => Direction::Reverted,
                [Presence::Present, Presence::Absent] => Direction::Missing,
                _ => return None,
            };
            Some(Difference { change, direction, statuses })
        };
        let mut differences: Vec<_> = self.behind(suspects).into_iter().filter_map(difference).collect();
        let time = |one: &Difference| self.history.committed_at(one.change.commit);
        differences.sort_by_key(|one| (one.direction != Direction::Arrives, time(one)));
        Ok(differences)
    }

    /// The changes that the latest commits of a first-parent line have brought, copied or reverted, newest first.
    pub fn latest(&self, head: Vertex, count: usize) -> Vec<Change> {
        let graph = &self.history.graph;
        let mut places = BTreeMap::new();
        for commit in graph.line(head).take(count) {
            let brought = [commit].into_iter().chain(graph.brought_in(commit)).take(COMMITS_APART_MAX);
            // A reverted change keeps its place. A change that was picked from a release takes the place of its copy.
            places.extend(self.behind(brought.collect()).into_iter().map(|change| (change, commit.min(change.commit))));
        }
        let mut latest: Vec<_> = places.keys().copied().collect();
        latest.sort_by_key(|change| places[change]);
        latest.into_iter().rev().take(count).collect()
    }

    /// The commits whose changes the two sides can differ in.
    fn suspects(&self, from: Vertex, to: Vertex) -> Result<Vec<Vertex>, TooFarApart> {
        let History { graph, links, .. } = self.history;
        let one_sided = graph.one_sided(from, to, COMMITS_APART_MAX).ok_or(TooFarApart)?;
        // The head of a pull request contains the change, also without its merge.
        let merge_of_head =
            |head: &Vertex| graph.merged_by(*head).filter(|merge| graph.parents(*merge).get(1) == Some(head));
        let mut suspects: Vec<_> = one_sided.iter().filter_map(merge_of_head).collect();
        // Both sides may have the same copies and reverts, and have merged them in another order, with another result.
        if one_sided.iter().any(|commit| graph.is_merge(*commit)) {
            let parents = one_sided.iter().flat_map(|commit| graph.parents(*commit));
            let shared = parents.filter(|parent| one_sided.binary_search_by(|one| (*parent).cmp(one)).is_err());
            let oldest_fork =
                shared.map(|parent| graph.line(*parent).find(|one| graph.is_on_trunk(*one))).min().flatten();
            for relation in [&links.reverts, &links.reverted, &links.originals] {
                let since =
                    relation.linked_from(oldest_fork.unwrap_or(Vertex(0))).take_while(|one| *one <= from.min(to));
                suspects.extend(since.filter(|one| graph.is_ancestor(*one, from) && graph.is_ancestor(*one, to)));
            }
        }
        suspects.extend(one_sided);
        Ok(suspects)
    }

    /// Most changes are never copied or reverted, and need no pass over the graph.
    fn statuses(&self, change: Change, sides: [Vertex; 2]) -> [ChangeStatus; 2] {
        let commits = self.history.commits_of(change.commit, change.number);
        if commits.is_linked(&self.history.links) {
            let containment = change.follow(self.history);
            sides.map(|side| containment.at(side))
        } else {
            sides.map(|side| commits.by_ancestry(&self.history.graph, side))
        }
    }

    /// The changes that some commits stand for.
    pub(super) fn behind(&self, mut pending: Vec<Vertex>) -> BTreeSet<Change> {
        let graph = &self.history.graph;
        let mut seen = BTreeSet::new();
        let mut changes = BTreeSet::new();
        while let Some(commit) = pending.pop() {
            if !seen.insert(commit) {
                continue;
            }
            if graph.is_merge(commit) {
                // Its commits may have reached the other side in another way.
                pending.extend(self.claimed_by(commit).into_iter().flat_map(|_| graph.brought_in(commit)));
            } else {
                let change = self.change_of(commit);
                // The commits of a backport need not say that they are copies, if its merge does.
                if self.is_original(commit) && (change.commit == commit || self.is_original(change.commit)) {
                    changes.insert(change);
                } else {
                    pending.push(change.commit);
                }
            }
            pending.extend(self.targets(commit));
        }
        changes
    }

    /// The commits that a commit copies or reverts.
    fn targets(&self, commit: Vertex) -> Vec<Vertex> {
        let History { graph, numbers, links, .. } = self.history;
        let named = graph.clues(commit).iter().filter_map(|clue| numbers.own(clue.target));
        let only_reported = named.filter(|number| self.history.merge_of(*number).is_none()).filter_map(|number| {
            let merge = graph.vertex_of(&self.reports.merge_of(number)?.commit)?;
            let acts = |(by, effect): &(Vertex, Effect)| *by == commit && *effect != Effect::Doubts;
            links.naming(graph, numbers, number, merge).iter().any(acts).then_some(merge)
        });
        links.originals.of(commit).chain(links.reverted.of(commit)).chain(only_reported).collect()
    }

    /// Whether a commit copies and reverts nothing. Of commits that are copies of each other, a single commit counts as the original:
    /// a pull request if possible, and then the first commit in the graph, which begins with the default branch.
    fn is_original(&self, commit: Vertex) -> bool {
        let rank = |one: Vertex| (self.claimed_by(one).is_none_or(|change| change.commit != one), one);
        self.sources(commit)
            .into_iter()
            .all(|source| rank(commit) <= rank(source) && self.sources(source).contains(&commit))
    }

    /// The targets of a commit, their targets, and so on.
    fn sources(&self, commit: Vertex) -> BTreeSet<Vertex> {
        let mut pending = self.targets(commit);
        let mut sources = BTreeSet::new();
        while let Some(source) = pending.pop() {
            if sources.insert(source) {
                pending.extend(self.targets(source));
            }
        }
        sources
    }

    /// The innermost pull request that has brought a commit in.
    fn change_of(&self, commit: Vertex) -> Change {
        let pull_request = self.history.with_merges(commit).find_map(|one| self.claimed_by(one));
        pull_request.unwrap_or(Change { commit, number: None })
    }

    /// The pull request that this very commit has merged, according to a report or else to its message.
    fn claimed_by(&self, commit: Vertex) -> Option<Change> {
        let history = self.history;
        if let Some(number) = self.reports.number_of(&history.id(commit)) {
            return Some(Change { commit, number: Some(number) });
        }
        let number = history.merged_with(commit)?;
        let reported = self.reports.merge_of(number);
        let merge = history.merge_with_report(number, reported.as_ref())?;
        (reported.is_none() || history.is_same_merge(merge, commit))
            .then_some(Change { commit: merge, number: Some(number) })
    }
}
