//! Finds the commits of a reverted merge that its branch already had.
//!
//! A fix is sometimes picked out of a pull request and merged first. The merge of that pull request then does not add the fix, so reverting
//! the merge does not remove it.

use std::collections::BTreeSet;

use super::{Linker, Target, Vertex, plain_title};

/// Larger merges are not examined, because each part can cost a walk over all others.
const PARTS_MAX: usize = 1_000;

/// The most commits that are examined as copies and originals of one commit.
const VERSIONS_MAX: usize = 100;

/// A commit of a merge that stays on the branch after a revert of that merge.
struct Kept {
    merge: Vertex,
    revert: Vertex,
    duplicate: Vertex,
}

impl Linker<'_> {
    pub(super) fn unlink_reverts_of_duplicates(&mut self) {
        let graph = self.graph;
        let reverted = self.links.reverts.linked_from(Vertex(0));
        let merges: BTreeSet<_> = reverted.filter(|commit| graph.is_merge(*commit)).collect();
        let kept: Vec<_> = merges.into_iter().flat_map(|merge| self.kept_duplicates(merge)).collect();
        for Kept { merge, revert, duplicate } in kept {
            self.links.reverts.0.remove(&(duplicate, revert));
            self.links.reverted.0.remove(&(revert, duplicate));
            self.links.reverts_keeping_duplicates.0.insert((merge, revert));
        }
    }

    fn kept_duplicates(&self, merge: Vertex) -> Vec<Kept> {
        let Self { graph, links, .. } = self;
        let parts = links.parts(graph, merge);
        if parts.len() > PARTS_MAX {
            return Vec::new();
        }
        let duplicates: Vec<_> = parts.iter().copied().filter(|part| self.is_duplicate(*part, merge)).collect();
        // An empty merge cannot be reverted, so such a revert must mean the commits themselves.
        if duplicates.len() == parts.len() {
            return Vec::new();
        }
        let reverts_all_parts = |revert: &Vertex| parts.iter().all(|part| links.reverts.0.contains(&(*part, *revert)));
        let reverts = links.reverts.of(merge).filter(reverts_all_parts);
        reverts
            .flat_map(|revert| duplicates.iter().map(move |&duplicate| Kept { merge, revert, duplicate }))
            .filter(|kept| !self.is_named_separately(kept))
            .collect()
    }

    /// Whether the revert also names the duplicate itself, or its own pull request within the merge.
    fn is_named_separately(&self, &Kept { merge, revert, duplicate }: &Kept) -> bool {
        let inner_merge = self.graph.merged_by(duplicate).filter(|inner| *inner != merge);
        let exact_clues = self.graph.clues(revert).iter().filter(|clue| !matches!(clue.target, Target::Text(_)));
        let mut targets = exact_clues.filter_map(|clue| self.resolve(revert, clue));
        targets.any(|target| target == duplicate || Some(target) == inner_merge)
    }

    /// Whether the branch certainly had the change of `part` before `merge`.
    fn is_duplicate(&self, part: Vertex, merge: Vertex) -> bool {
        let Self { graph, links, .. } = self;
        let branch = graph.parents(merge)[0];
        // A squash with another title may contain a cherry-pick beside its own work.
        let has_same_title = |commit| plain_title(graph.title(commit)) == plain_title(graph.title(part));
        let is_only_on_branch = |commit| graph.is_ancestor(commit, branch) && !graph.is_ancestor(commit, part);
        let mut versions = links.copies.of(part).chain(links.originals.of(part)).take(VERSIONS_MAX);
        versions.any(|commit| has_same_title(commit) && is_only_on_branch(commit)) && !self.may_be_missing(part, merge)
    }

    /// Whether the branch may lack the change before `merge`, even though it has a copy or an original of `part`.
    fn may_be_missing(&self, part: Vertex, merge: Vertex) -> bool {
        let Self { graph, links, .. } = self;
        let mut seen = BTreeSet::from([part]);
        let mut pending = vec![part];
        while let Some(version) = pending.pop() {
            // Even a revert on another branch counts, because it may have been picked onto this one.
            let mut reverts = links.reverts.of(version).chain(links.doubts.of(version));
            let may_be_reverted = reverts.any(|revert| !graph.is_ancestor(merge, revert));
            // Picking its target again undoes a revert, and no link records that.
            let is_revert = self.all_reverts.contains_key(&version);
            if may_be_reverted || is_revert || links.namesakes.contains(&version) || seen.len() > VERSIONS_MAX {
                return true;
            }
            let related = links.copies.of(version).chain(links.originals.of(version));
            pending.extend(related.filter(|commit| seen.insert(*commit)).take(VERSIONS_MAX));
        }
        false
    }
}
