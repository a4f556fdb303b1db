//! Commits that may have the lines of a change, although they do not count as its copies. Where one of them is and the change is not,
//! the answer has a doubt.

use super::graph::{Graph, Vertex};
use super::links::Links;

/// A bit for each relative of a change.
type Mask = u16;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kinship {
    /// It has the title of the change, and came after its revert.
    SecondAttempt,
    /// The change was picked from it to the default branch, as a hotfix is.
    Source,
}

#[derive(Debug, Default)]
pub(super) struct Relatives {
    /// Oldest first.
    commits: Vec<(Vertex, Kinship)>,
    /// By vertex from the first relative on: those that it has, without the reverted ones.
    masks: Vec<Mask>,
}

impl Relatives {
    /// `origin` is the commit of the change, and `parts` are the commits that it consists of. `is_event` tells the commits
    /// that count as its copies or reverts anyway.
    pub(super) fn of(
        graph: &Graph,
        links: &Links,
        origin: Vertex,
        parts: &[Vertex],
        is_event: impl Fn(Vertex) -> bool,
    ) -> Self {
        let mut commits = Vec::new();
        // The commits of a larger pull request often have titles such as `Fix the test`.
        let titled = parts.iter().copied().filter(|_| parts.len() == 1).chain([origin]);
        commits.extend(titled.flat_map(|one| links.second_attempts.of(one)).map(|one| (one, Kinship::SecondAttempt)));
        for copy in parts.iter().copied().chain([origin]).filter(|copy| graph.is_in_default_branch(*copy)) {
            let sources = links.originals.of(copy).filter(|source| !graph.is_ancestor(*source, copy));
            commits.extend(sources.map(|source| (source, Kinship::Source)));
        }
        // The merge of a copy has the title of the change too.
        commits.retain(|(commit, _)| !links.parts(graph, *commit).into_iter().chain([*commit]).any(&is_event));
        commits.sort_unstable_by_key(|(commit, _)| *commit);
        commits.dedup();
        commits.truncate(Mask::BITS as usize);
        let mut relatives = Self { commits, masks: Vec::new() };
        relatives.sweep(graph, links);
        relatives
    }

    fn sweep(&mut self, graph: &Graph, links: &Links) {
        let Some(&(first, _)) = self.commits.first() else { return };
        let with_bits = || self.commits.iter().zip(0..).map(|((commit, _), index)| (*commit, 1 << index));
        let added = Vec::from_iter(with_bits());
        let removed = with_bits().flat_map(|(commit, bit)| links.reverts.of(commit).map(move |revert| (revert, bit)));
        let removed = Vec::from_iter(removed);
        for vertex in graph.vertices().skip(first.index()) {
            let bits_in = |all: &[(Vertex, Mask)]| {
                all.iter().filter(|(at, _)| *at == vertex).fold(0, |mask, (_, bit)| mask | bit)
            };
            let inherited = graph.parents(vertex).iter().fold(0, |mask, parent| mask | self.mask_at(*parent));
            self.masks.push((inherited | bits_in(&added)) & !bits_in(&removed));
        }
    }

    fn mask_at(&self, vertex: Vertex) -> Mask {
        let index = self.commits.first().and_then(|(first, _)| vertex.index().checked_sub(first.index()));
        index.map_or(0, |index| self.masks[index])
    }

    /// The oldest relative of one kind that a commit has.
    pub(super) fn at(&self, vertex: Vertex, wanted: Kinship) -> Option<Vertex> {
        let mask = self.mask_at(vertex);
        let mut present = self.commits.iter().zip(0..).filter(|(_, index)| mask & (1 << index) != 0);
        present.find(|((_, kinship), _)| *kinship == wanted).map(|((commit, _), _)| *commit)
    }
}
