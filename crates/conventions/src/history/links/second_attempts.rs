//! Finds the changes that were merged again after their revert, under the same title.

use std::collections::BTreeMap;

use super::{Linker, Vertex, plain_title};

/// A bot may use one title thousands of times. Each commit is compared with only this many reverted ones before it.
const FIRST_ATTEMPTS_MAX: usize = 8;

impl Linker<'_> {
    pub(super) fn link_second_attempts(&mut self) {
        let graph = self.graph;
        let title_of = |vertex| plain_title(graph.summary(vertex));
        // The reverted commits with each title, oldest first, each with a revert.
        let mut by_title = BTreeMap::<&str, Vec<(Vertex, Vertex)>>::new();
        for &(commit, revert) in &self.links.reverts.0 {
            for first in [commit].into_iter().chain(graph.merged_by(commit)) {
                by_title.entry(title_of(first)).or_default().push((first, revert));
            }
        }
        for reverted in by_title.values_mut() {
            reverted.sort_unstable();
            reverted.dedup();
        }
        for second in graph.vertices().take_while(|_| !by_title.is_empty()) {
            let Some(reverted) = by_title.get(title_of(second)) else { continue };
            let earlier = &reverted[..reverted.partition_point(|(first, _)| *first < second)];
            for &(first, revert) in earlier.iter().rev().take(FIRST_ATTEMPTS_MAX) {
                // The branch of a second attempt may have begun before the revert.
                let landed = graph.merged_by(second).unwrap_or(second);
                if revert != second && graph.is_ancestor(revert, landed) && !graph.is_ancestor(second, revert) {
                    self.links.second_attempts.0.insert((first, second));
                }
            }
        }
    }
}
