//! The commits that refs lead to, parents before children, and their ancestry.
//!
//! The order is the order in which a depth-first walk leaves the commits. It begins at the default branch, and takes first parents first. So the
//! commits that the walk found through a commit lie right before it, and for a commit on the trunk these are all its ancestors.
//! Dates play no part.

use std::collections::{BTreeMap, BinaryHeap};
use std::iter::successors;

use plimsoll_ledger_domain::validation::CommitId;

use super::clue::{Clue, Link, RevertClaim};
use super::commits::{Commits, Record, Slot, small};
use super::message::plain_summary;
use super::object_id::ObjectId;

/// A commit of one graph. It is greater than its ancestors.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Vertex(pub(super) u32);

const NONE: u32 = u32::MAX;

/// Marks a commit that the walk has entered, and not left yet.
const ENTERED: u32 = u32::MAX - 1;

/// The number of vertices in a block, which a sweep can skip as a whole. The random histories of the tests are short.
pub(super) const BLOCK: usize = if cfg!(test) { 3 } else { 128 };

#[derive(Default)]
pub(super) struct Graph {
    pub(super) commits: Commits,
    /// The vertex of each slot.
    vertices: Vec<u32>,
    places: Vec<Place>,
    /// The parents of all vertices, in the order of the vertices.
    parents: Vec<Vertex>,
    /// By vertex: whether its first-parent line begins where the trunk does.
    has_trunk_root: Vec<bool>,
    /// The oldest parent of any commit in each block; `None` if the block has a root.
    oldest_parents: Vec<Option<Vertex>>,
    /// The head of the default branch, whose first-parent line is the trunk.
    trunk_head: u32,
}

struct Place {
    slot: Slot,
    parents_end: u32,
    /// All vertices from this vertex up to the commit are its ancestors.
    found_from: u32,
    /// The slot of the merge through which the walk found it.
    merged_by: Slot,
    /// Its greatest ancestor that the trunk has, plus one.
    trunk_end: u32,
    /// The number of commits before it on its first-parent line.
    depth: u32,
}

impl Vertex {
    pub(super) const fn index(self) -> usize {
        self.0 as usize
    }
}

impl Graph {
    pub(super) fn new(commits: Commits) -> Self {
        let vertices = vec![NONE; commits.len()];
        let places = Vec::with_capacity(commits.len());
        let parents = Vec::with_capacity(commits.len());
        Self { commits, vertices, places, parents, trunk_head: NONE, ..Self::default() }
    }

    /// Adds a commit and its ancestors. The first tip is the head of the trunk.
    pub(super) fn add_tip(&mut self, tip: &CommitId) {
        let Some(tip) = self.commits.slot_of(tip) else { return };
        // A commit is on the stack to be entered, and again with its `found_from` to be left.
        let mut stack = vec![(tip, NONE, NONE)];
        while let Some((slot, merged_by, found_from)) = stack.pop() {
            if found_from != NONE {
                self.leave(slot, merged_by, found_from);
            } else if self.vertices[slot as usize] == NONE {
                self.vertices[slot as usize] = ENTERED;
                stack.push((slot, merged_by, small(self.len())));
                let first = stack.len();
                let parents = self.commits.parents(slot).enumerate();
                stack.extend(parents.map(|(place, parent)| (parent, if place == 0 { merged_by } else { slot }, NONE)));
                stack[first..].reverse();
            }
        }
        if self.trunk_head == NONE {
            self.trunk_head = self.vertices[tip as usize];
        }
    }

    fn leave(&mut self, slot: Slot, merged_by: Slot, found_from: u32) {
        let (vertex, parents_start) = (small(self.len()), self.parents.len());
        let mut trunk_end = if self.trunk_head == NONE { vertex + 1 } else { 0 };
        // Only the lines of a shallow history can disagree so that a parent is not left yet.
        for parent in self.commits.parents(slot).map(|parent| self.vertices[parent as usize]) {
            if parent < vertex {
                self.parents.push(Vertex(parent));
                trunk_end = trunk_end.max(self.places[parent as usize].trunk_end);
            }
        }
        self.vertices[slot as usize] = vertex;
        let first_parent = self.parents.get(parents_start).copied();
        let depth = first_parent.map_or(0, |parent| self.places[parent.index()].depth + 1);
        let parents_end = small(self.parents.len());
        self.places.push(Place { slot, parents_end, found_from, merged_by, trunk_end, depth });
        self.has_trunk_root.push(first_parent.map_or(vertex == 0, |parent| self.has_trunk_root[parent.index()]));
        let oldest = self.parents(Vertex(vertex)).iter().min().copied();
        match self.oldest_parents.get_mut(vertex as usize / BLOCK) {
            Some(of_block) => *of_block = oldest.min(*of_block),
            None => self.oldest_parents.push(oldest),
        }
        if self.trunk_head != NONE && self.commits.clues(slot).iter().any(|clue| clue.link == Link::Merges) {
            self.claim_branch_of(Vertex(vertex));
        }
    }

    /// If the branch of a pull request was not deleted, the walk may have found its commits through that branch, before their merge.
    fn claim_branch_of(&mut self, merge: Vertex) {
        let &[base, head] = self.parents(merge) else { return };
        let is_unclaimed = |one: &Vertex| {
            !self.is_in_default_branch(*one)
                && self.places[one.index()].merged_by == NONE
                && !self.is_ancestor(*one, base)
        };
        for commit in self.line(head).take_while(is_unclaimed).collect::<Vec<_>>() {
            self.places[commit.index()].merged_by = self.places[merge.index()].slot;
        }
    }

    pub(super) const fn len(&self) -> usize {
        self.places.len()
    }

    pub(super) fn vertices(&self) -> impl Iterator<Item = Vertex> + use<> {
        (0..small(self.len())).map(Vertex)
    }

    pub(super) fn starting_with(&self, prefix: ObjectId) -> impl Iterator<Item = Vertex> {
        self.commits.starting_with(prefix).filter_map(|slot| self.at(slot))
    }

    /// The commit whose id begins with a prefix, if there is exactly one.
    pub(super) fn find(&self, prefix: ObjectId) -> Option<Vertex> {
        let mut found = self.starting_with(prefix);
        found.next().filter(|_| found.next().is_none())
    }

    pub(super) fn vertex_of(&self, commit: &CommitId) -> Option<Vertex> {
        self.at(self.commits.slot_of(commit)?)
    }

    fn at(&self, slot: Slot) -> Option<Vertex> {
        self.vertices.get(slot as usize).copied().filter(|vertex| *vertex != NONE).map(Vertex)
    }

    pub(super) fn record(&self, vertex: Vertex) -> &Record {
        self.commits.record(self.places[vertex.index()].slot)
    }

    pub(super) fn title(&self, vertex: Vertex) -> &str {
        self.commits.titles(self.places[vertex.index()].slot).next().unwrap_or_default()
    }

    /// The title of the pull request: `Log in` for `Log in (#7)`, and for `Merge pull request #7 from acme/login` with that body.
    pub(super) fn summary(&self, vertex: Vertex) -> &str {
        let in_body = self.commits.titles(self.places[vertex.index()].slot).nth(1);
        in_body.unwrap_or_else(|| plain_summary(self.title(vertex)))
    }

    pub(super) fn clues(&self, vertex: Vertex) -> &[Clue] {
        self.commits.clues(self.places[vertex.index()].slot)
    }

    pub(super) fn parents(&self, vertex: Vertex) -> &[Vertex] {
        let end = |index: usize| self.places[index].parents_end as usize;
        &self.parents[vertex.index().checked_sub(1).map_or(0, end)..end(vertex.index())]
    }

    /// The oldest parent of any commit in the block of a vertex; `None` if a commit there has no parent.
    pub(super) fn oldest_parent_in_block(&self, vertex: Vertex) -> Option<Vertex> {
        self.oldest_parents[vertex.index() / BLOCK]
    }

    pub(super) fn is_revert(&self, vertex: Vertex) -> bool {
        self.clues(vertex).iter().any(|clue| matches!(clue.link, Link::Reverts(_)))
    }

    pub(super) fn may_be_revert(&self, vertex: Vertex) -> bool {
        self.record(vertex).revert_claim != RevertClaim::None
    }

    /// The greatest ancestor that the default branch has, plus one.
    pub(super) fn trunk_end(&self, vertex: Vertex) -> u32 {
        self.places[vertex.index()].trunk_end
    }

    pub(super) fn is_merge(&self, vertex: Vertex) -> bool {
        self.parents(vertex).len() > 1
    }

    /// The first-parent line from a commit on, newest first.
    pub(super) fn line(&self, head: Vertex) -> impl Iterator<Item = Vertex> {
        successors(Some(head), |vertex| self.parents(*vertex).first().copied())
    }

    /// How many first parents lead from `new` to `old`. It walks only as far as the trunk, which has no fork.
    pub(super) fn distance(&self, old: Vertex, new: Vertex) -> Option<u32> {
        if !self.is_ancestor(old, new) {
            return None;
        }
        let reached = self.line(new).take_while(|one| *one >= old).find(|one| *one == old || self.is_on_trunk(*one))?;
        (reached == old || self.is_on_trunk(old))
            .then(|| self.places[new.index()].depth - self.places[old.index()].depth)
    }

    /// The merge that has brought a commit in: into the default branch, if that branch has the commit.
    pub(super) fn merged_by(&self, vertex: Vertex) -> Option<Vertex> {
        self.at(self.places[vertex.index()].merged_by)
    }

    pub(super) fn is_on_trunk(&self, vertex: Vertex) -> bool {
        self.places[vertex.index()].found_from == 0
    }

    /// Whether only one of two commits has the root of the trunk. The other may come from another repository.
    pub(super) fn are_strangers(&self, one: Vertex, other: Vertex) -> bool {
        self.has_trunk_root[one.index()] != self.has_trunk_root[other.index()]
    }

    pub(super) const fn is_in_default_branch(&self, vertex: Vertex) -> bool {
        vertex.0 <= self.trunk_head
    }

    /// A commit counts as its own ancestor.
    pub(super) fn is_ancestor(&self, old: Vertex, new: Vertex) -> bool {
        if self.is_in_default_branch(old) {
            let Some(newest) = self.places[new.index()].trunk_end.checked_sub(1).filter(|newest| *newest >= old.0)
            else {
                return false;
            };
            if self.places[newest as usize].found_from <= old.0 {
                return true;
            }
        }
        let mut pending = BinaryHeap::from([new]);
        let mut last = None;
        while let Some(vertex) = pending.pop().filter(|vertex| *vertex >= old) {
            if self.places[vertex.index()].found_from <= old.0 {
                return true;
            }
            if last.replace(vertex) != Some(vertex) {
                pending.extend(self.parents(vertex));
            }
        }
        false
    }

    /// The ancestors of exactly one of two commits, newest first. `None` if there are more than `count_max`.
    pub(super) fn one_sided(&self, left: Vertex, right: Vertex, count_max: usize) -> Option<Vec<Vertex>> {
        // Each commit with the side that leads to it, or `None` if both do.
        let mut pending = BTreeMap::from([(left, Some(left)), (right, (left != right).then_some(right))]);
        let mut found = Vec::new();
        while pending.values().rev().any(Option::is_some)
            && let Some((vertex, side)) = pending.pop_last()
        {
            found.extend(side.map(|_| vertex));
            if found.len() > count_max {
                return None;
            }
            for parent in self.parents(vertex) {
                pending.entry(*parent).or_insert(side).take_if(|known| Some(*known) != side);
            }
        }
        Some(found)
    }

    /// The commits that only the other parents of a merge lead to, oldest first.
    pub(super) fn brought_in(&self, merge: Vertex) -> Vec<Vertex> {
        // Of two entries for one commit, the entry that the first parent leads to comes out first.
        let parents = self.parents(merge).iter().enumerate();
        let mut pending: BinaryHeap<_> = parents.map(|(place, parent)| (*parent, place == 0)).collect();
        let mut brought = Vec::new();
        let mut last = None;
        // The number of pending entries that the first parent does not lead to.
        let mut new_ones = pending.len().saturating_sub(1);
        while new_ones > 0
            && let Some((vertex, was_there)) = pending.pop()
        {
            new_ones -= usize::from(!was_there);
            if last.replace(vertex) == Some(vertex) {
                continue;
            }
            if was_there && self.is_on_trunk(vertex) {
                break;
            }
            pending.extend(self.parents(vertex).iter().map(|parent| (*parent, was_there)));
            if !was_there {
                new_ones += self.parents(vertex).len();
                brought.push(vertex);
            }
        }
        brought.reverse();
        brought
    }
}
