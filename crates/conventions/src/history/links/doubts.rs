//! Links a revert to the commits that its message does not settle. Its diff decides about those. Without the diff, each commit that the
//! message names has a doubt.

use std::collections::BTreeSet;

use super::{Effect, Linker, Links};
use crate::history::clue::{Clue, Link, RevertClaim, Target};
use crate::history::finding::{Extent, Finding};
use crate::history::graph::{Graph, Vertex};

impl Links {
    /// The commits that a revert names and could undo: they, or their copies, are in force before it. Merges are replaced by their parts.
    pub(crate) fn named_by_revert(&self, graph: &Graph, revert: Vertex) -> BTreeSet<Vertex> {
        let Some(&parent) = graph.parents(revert).first() else { return BTreeSet::new() };
        let mut named = BTreeSet::new();
        for commit in graph.brought_in(revert).into_iter().chain([revert]) {
            named.extend(self.reverted.of(commit).chain(self.doubted.of(commit)));
        }
        let copies: BTreeSet<_> = named.iter().flat_map(|commit| self.copies.of(*commit)).collect();
        named.extend(copies.into_iter().flat_map(|copy| self.parts(graph, copy)));
        let is_in_force =
            |commit| self.is_in_force(graph, commit, parent, 0) && !self.reverts.0.contains(&(commit, parent));
        named.retain(|&commit| !graph.is_merge(commit) && graph.is_ancestor(commit, parent) && is_in_force(commit));
        named
    }

    /// Whether `revert` takes a commit out, or is the merge of a commit that does.
    pub(crate) fn is_reverted_by(&self, graph: &Graph, commit: Vertex, revert: Vertex) -> bool {
        self.reverts.of(commit).any(|by| by == revert || graph.merged_by(by) == Some(revert))
    }
}

impl Linker<'_> {
    pub(super) fn link_doubts(&mut self, revert: Vertex, finding: Option<&Finding>) {
        let graph = self.graph;
        if let Some(Finding::Undoes(commits)) = finding {
            let undoes_several = commits.len() > 1 || self.all_reverts.contains_key(&revert);
            for (commit, extent) in commits {
                let Some(commit) = graph.vertex_of(commit) else { continue };
                // To undo a revert makes its target count as running again. That is certain only if nothing else is undone.
                let is_one_of_several = self.all_reverts.contains_key(&commit) && undoes_several;
                self.link_undone(commit, revert, if is_one_of_several { Extent::Part } else { *extent });
            }
        } else if graph.may_be_revert(revert) {
            self.link_named(revert);
        }
    }

    fn link_undone(&mut self, commit: Vertex, revert: Vertex, extent: Extent) {
        if self.links.is_reverted_by(self.graph, commit, revert) {
            return;
        }
        // A later commit of the revert's own pull request may put the change back.
        let merge = self.graph.merged_by(revert).filter(|merge| Some(*merge) != self.graph.merged_by(commit));
        let may_be_temporary = merge.is_some_and(|merge| !self.graph.parents(merge).contains(&revert));
        let is_certain = extent == Extent::Whole && !may_be_temporary;
        self.link(if is_certain { Effect::Reverts } else { Effect::Doubts }, commit, revert, false);
        // Sometimes only the merge of a backport leads to the original.
        self.links.doubts.0.extend(self.graph.merged_by(commit).map(|merge| (merge, revert)));
    }

    fn link_named(&mut self, revert: Vertex) {
        let graph = self.graph;
        let raises_doubt = |clue: &&Clue| match clue.link {
            Link::MayRevert | Link::Mentions => true,
            Link::Follows => graph.record(revert).revert_claim == RevertClaim::Declared,
            // Titles repeat, so a title that has lost against an id or a number means nothing.
            Link::Reverts(_) => !matches!(clue.target, Target::Text(_)),
            _ => false,
        };
        for clue in graph.clues(revert).iter().filter(raises_doubt) {
            let by_number = matches!(clue.target, Target::Number { .. });
            match self.resolve(revert, clue) {
                Some(target) if self.links.is_reverted_by(graph, target, revert) => continue,
                Some(target) => self.link(Effect::Doubts, target, revert, by_number),
                // A forge may report the merge of a number that git does not show.
                None if by_number => {}
                None => continue,
            }
            self.links.awaiting_diff.insert(revert);
        }
    }
}
