//! Looks up what the clues of messages name: the copies and the reverts of each commit.
//!
//! A link to a merge is also a link to each of its parts. So a commit can be followed without knowing which merges it was in.

mod doubts;
mod duplicates;
mod second_attempts;

use std::collections::{BTreeMap, BTreeSet};

use super::clue::{Clue, Key, Link, Number, Rank, RevertClaim, Target};
use super::finding::Findings;
use super::graph::{Graph, Vertex};
use super::message::title_keys;
use super::numbers::Numbers;
use super::object_id::ObjectId;
use super::title::{plain_title, speaks_of_backport};

/// The most commits with a quoted title that are tried, nearest first. Titles such as `Update dependencies` repeat.
const NAMESAKES_MAX: usize = 200;

/// The fewest words of a title that tell a backport by themselves.
const TITLE_WORDS_MIN: usize = 3;

/// How deep reverts of reverts are followed to tell which of two commits with one title is in force.
const REAPPLICATIONS_MAX: usize = 4;

/// The most links to parts of merges, in all. This bounds the memory for a history that reverts huge merges over and over.
const LINKS_TO_PARTS_MAX: usize = 5_000_000;

/// Pairs of a commit and a commit that is linked to it.
#[derive(Default)]
pub(super) struct Relation(BTreeSet<(Vertex, Vertex)>);

#[derive(Default)]
pub(super) struct Links {
    pub(super) copies: Relation,
    pub(super) originals: Relation,
    pub(super) reverts: Relation,
    /// The other way round: what each revert takes out.
    pub(super) reverted: Relation,
    pub(super) doubts: Relation,
    /// The other way round: what each commit may take out.
    doubted: Relation,
    /// The reverts whose messages raise doubts that no diff has replaced.
    pub(super) awaiting_diff: BTreeSet<Vertex>,
    /// The reverts that undo a whole merge, but keep those of its commits that the branch already had.
    pub(super) reverts_keeping_duplicates: Relation,
    /// The copies that nothing but their title links to an original.
    pub(super) namesakes: BTreeSet<Vertex>,
    /// For a reverted commit or its merge, the commits with its title that came after the revert.
    pub(super) second_attempts: Relation,
    /// The commits that name a number and have not merged it. A report may tell of a merge that git has no trace of.
    by_number: BTreeSet<(u32, Vertex)>,
}

/// What a commit does to another commit.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Effect {
    Doubts,
    Copies,
    Reverts,
}

struct Linker<'a> {
    graph: &'a Graph,
    numbers: &'a Numbers,
    /// The commits with each title that a revert quotes, oldest first.
    by_title: BTreeMap<Key, Vec<Vertex>>,
    links: Links,
    /// Each revert, with the number of commits that it reverts.
    all_reverts: BTreeMap<Vertex, usize>,
    links_to_parts: usize,
}

impl Relation {
    /// The commits from `first` on that have a link, in order, once for each link.
    pub(super) fn linked_from(&self, first: Vertex) -> impl Iterator<Item = Vertex> {
        self.0.range((first, Vertex(0))..).map(|(vertex, _)| *vertex)
    }

    pub(super) fn of(&self, vertex: Vertex) -> impl Iterator<Item = Vertex> {
        self.0.range((vertex, Vertex(0))..=(vertex, Vertex(u32::MAX))).map(|(_, other)| *other)
    }
}

impl Links {
    /// Reverts come first: a copy on the same branch counts only after a revert.
    pub(super) fn new(graph: &Graph, numbers: &Numbers, findings: &Findings) -> Self {
        let (links, all_reverts) = Default::default();
        let mut linker =
            Linker { graph, numbers, by_title: quoted_titles(graph), links, all_reverts, links_to_parts: 0 };
        let findings: BTreeMap<_, _> =
            findings.iter().filter_map(|(id, finding)| Some((graph.vertex_of(id)?, finding))).collect();
        for vertex in graph.vertices() {
            linker.link_reverts(vertex);
            linker.link_doubts(vertex, findings.get(&vertex).copied());
        }
        graph.vertices().for_each(|vertex| linker.link_copies(vertex));
        linker.link_twins(|vertex| graph.record(vertex).authorship);
        linker.link_twins(|vertex| texts(graph, vertex, |link| link == Link::SameChange).next());
        linker.link_namesakes();
        linker.link_reverts_of_merged_backports();
        linker.unlink_reverts_of_duplicates();
        linker.link_second_attempts();
        linker.links
    }

    /// The commits that a merge has brought in, without commits that cancel each other. A commit that is no merge is its own only part.
    ///
    /// Of `Try a cache`, `Log in` and `Revert "Try a cache"`, only `Log in` is a part.
    pub(super) fn parts(&self, graph: &Graph, vertex: Vertex) -> Vec<Vertex> {
        let mut parts: BTreeSet<_> = graph.brought_in(vertex).into_iter().filter(|one| !graph.is_merge(*one)).collect();
        for part in Vec::from_iter(parts.iter().copied()) {
            if let Some(revert) = self.reverts.of(part).find(|revert| parts.contains(revert))
                && parts.remove(&part)
            {
                parts.remove(&revert);
            }
        }
        if parts.is_empty() { vec![vertex] } else { parts.into_iter().collect() }
    }

    /// What the commits that name a number do to the commit that was reported as its merge.
    pub(super) fn naming(
        &self,
        graph: &Graph,
        numbers: &Numbers,
        number: Number,
        merge: Vertex,
    ) -> Vec<(Vertex, Effect)> {
        let names_it =
            |clue: &&Clue| numbers.own(clue.target).is_some_and(|one| number.means(one) || one.means(number));
        let naming = self.by_number.range((number.value, Vertex(0))..=(number.value, Vertex(u32::MAX)));
        let naming = naming.map(|(_, vertex)| *vertex).chain(numbers.merge_of(graph, number));
        let effect = |vertex: Vertex, clue: &Clue| match clue.link {
            Link::Reverts(_) => Some(Effect::Reverts),
            Link::MayRevert => Some(Effect::Doubts),
            Link::Mentions => self.awaiting_diff.contains(&vertex).then_some(Effect::Doubts),
            Link::Reapplies(_) => Some(Effect::Copies),
            link => {
                (!numbers.is_imported(vertex) && self.is_backport(graph, link, merge, vertex)).then_some(Effect::Copies)
            }
        };
        let strongest =
            |vertex| graph.clues(vertex).iter().filter(names_it).filter_map(|clue| effect(vertex, clue)).max();
        naming.filter(|vertex| *vertex != merge).filter_map(|vertex| Some((vertex, strongest(vertex)?))).collect()
    }

    /// A number in a message may only refer to a pull request. It means a copy on a branch that lacks the original.
    ///
    /// `Log in (#7) (#9)` on `1.x` is a backport of #7. On a branch that has #7, it is a follow-up. `Draw charts (#7)` on the default
    /// branch is no backport either: a fork gets such titles from its upstream.
    fn is_backport(&self, graph: &Graph, link: Link, original: Vertex, copy: Vertex) -> bool {
        let is_later = || graph.record(copy).committed_at() >= graph.record(original).committed_at();
        let has_its_title = || {
            plain_title(graph.title(copy)) == plain_title(graph.title(original))
                || plain_title(graph.summary(copy)) == plain_title(graph.summary(original))
        };
        let is_in_time = match link {
            Link::Backports => true,
            Link::Merges if graph.is_in_default_branch(copy) => has_its_title(),
            Link::Merges | Link::Follows => (is_later() && !graph.are_strangers(original, copy)) || has_its_title(),
            _ => false,
        };
        let has_original = || graph.is_ancestor(original, copy) && self.is_in_force(graph, original, copy, 0);
        is_in_time
            && !self.is_revert_instead_of_copy(graph, link, original, copy)
            && !graph.is_ancestor(copy, original)
            && !has_original()
    }

    /// A revert often repeats the number or the trailers of its target, as in `revert: Log in (#7) (#9)`. It can only be the copy of
    /// another revert.
    fn is_revert_instead_of_copy(&self, graph: &Graph, link: Link, original: Vertex, copy: Vertex) -> bool {
        if !graph.may_be_revert(copy) || plain_title(graph.summary(copy)) == plain_title(graph.summary(original)) {
            return false;
        }
        let has_target = |commit: Vertex| {
            graph.brought_in(commit).into_iter().chain([commit]).any(|one| self.reverted.of(one).next().is_some())
        };
        if has_target(copy) {
            return !has_target(original);
        }
        // `Rollback page: fix the title` looks like a revert too. So without a target, only a bare number is distrusted.
        let is_declared = graph.record(copy).revert_claim == RevertClaim::Declared;
        let is_suspected = is_declared || self.doubted.of(copy).next().is_some();
        is_suspected && matches!(link, Link::Merges | Link::Follows) && !graph.may_be_revert(original)
    }

    /// Whether a commit is unreverted at `at`: each of its reverts before `at` was reverted in turn.
    fn is_in_force(&self, graph: &Graph, vertex: Vertex, at: Vertex, depth: usize) -> bool {
        let holds =
            |revert| revert != at && graph.is_ancestor(revert, at) && self.is_in_force(graph, revert, at, depth + 1);
        depth == REAPPLICATIONS_MAX || !self.reverts.of(vertex).any(holds)
    }
}

impl Linker<'_> {
    fn link_reverts(&mut self, vertex: Vertex) {
        let graph = self.graph;
        let clues = graph.clues(vertex);
        let is_of_revert = |clue: &Clue| matches!(clue.link, Link::Reverts(_) | Link::Reapplies(_) | Link::MayRevert);
        if !clues.iter().any(is_of_revert) {
            return;
        }
        // The commits of a merge say more exactly what it reverts.
        if graph.brought_in(vertex).iter().any(|part| self.all_reverts.contains_key(part)) {
            return;
        }
        let (named, is_reapplication) = match self.named_by_title_and_number(vertex) {
            Some(merges) => (merges.into_iter().map(|merge| (merge, true)).collect(), false),
            None => self.named_by_title(vertex),
        };
        for &(target, by_number) in &named {
            if !is_reapplication {
                self.link(Effect::Reverts, target, vertex, by_number);
                // The only commit of such a merge is the revert, and is the commit that people pick.
                if let [only] = self.links.parts(graph, vertex)[..] {
                    self.link(Effect::Reverts, target, only, by_number);
                }
                continue;
            }
            // A revert that has taken out more than this stays in force for the rest: `Reland #7` after `Revert #7 and #8`.
            let own = self.links.parts(graph, target).into_iter().filter(|part| *part != target).count() + 1;
            let is_undone = |revert: &Vertex| self.all_reverts[revert] <= own && graph.is_ancestor(*revert, vertex);
            for revert in Vec::from_iter(self.links.reverts.of(target).filter(is_undone)) {
                self.link(Effect::Reverts, revert, vertex, false);
            }
            self.link(Effect::Copies, target, vertex, by_number);
        }
        // A commit that brings a change back often keeps its title, and says only in the body that it reverts the revert.
        for clue in
            clues.iter().filter(|clue| matches!((clue.link, clue.target), (Link::MayRevert, Target::Commit { .. })))
        {
            if let Some(revert) = self.resolve(vertex, clue).filter(|target| self.all_reverts.contains_key(target)) {
                self.link(Effect::Reverts, revert, vertex, false);
            }
        }
    }

    /// The pull requests that a revert without an id names by number, if it also has the title of one. The numbers may be in the revert's merge.
    ///
    /// GitHub's button writes `Revert "Log in"` on the branch `revert-7-login`. That takes out all of #7, although one of its commits, or a
    /// later pull request, may have the same title.
    fn named_by_title_and_number(&self, vertex: Vertex) -> Option<Vec<Vertex>> {
        let graph = self.graph;
        let titles: Vec<Key> = texts(graph, vertex, |link| matches!(link, Link::Reverts(_))).collect();
        if titles.is_empty() || self.reverted_by_id(vertex).next().is_some() {
            return None;
        }
        let outer = graph.merged_by(vertex);
        let clues = [vertex].into_iter().chain(outer).flat_map(|one| graph.clues(one));
        let numbered: Vec<Vertex> = clues
            .filter(|clue| matches!((clue.link, clue.target), (Link::Reverts(_), Target::Number { .. })))
            .filter_map(|clue| self.resolve(vertex, clue))
            .filter(|merge| graph.is_ancestor(*merge, vertex))
            .collect();
        let has_title = |commit: Vertex| keys_of(graph, commit).any(|key| titles.contains(&key));
        // If a merge does not record the title of its pull request, nothing contradicts the number of a revert that was merged alone.
        let is_untitled = |merge: Vertex| graph.is_merge(merge) && graph.summary(merge) == graph.title(merge);
        let quotes_title = graph.clues(vertex).iter().any(|clue| clue.link == Link::Reverts(Rank::QuotedTitle));
        let is_merged_alone = || outer.is_some_and(|outer| graph.brought_in(outer) == [vertex]);
        let titled = numbered.iter().copied().find(|merge| {
            in_a_row(graph, self.numbers, *merge).into_iter().chain(graph.brought_in(*merge)).any(has_title)
                || (is_untitled(*merge) && quotes_title && is_merged_alone())
        })?;
        // In a merge of several commits, the other numbers belong to the other commits.
        Some(if outer.is_none() || is_merged_alone() { numbered } else { vec![titled] })
    }

    /// The commits that a revert names in `This reverts commit`.
    fn reverted_by_id(&self, vertex: Vertex) -> impl Iterator<Item = Vertex> {
        let ids = self.graph.clues(vertex).iter().filter(|clue| clue.link == Link::Reverts(Rank::Id));
        ids.filter_map(move |clue| self.resolve(vertex, clue))
    }

    /// The targets of the best rank that names an ancestor, or else of the best rank that names any commit, and whether they are
    /// reapplied. Each target comes with whether a number has named it.
    ///
    /// A revert that was picked from `main` onto `1.x` has the id of a commit on `main`, but its quoted title finds the backport.
    fn named_by_title(&self, vertex: Vertex) -> (Vec<(Vertex, bool)>, bool) {
        let mut by_rank = BTreeMap::<_, Vec<_>>::new();
        for clue in self.graph.clues(vertex) {
            if let Link::Reverts(rank) | Link::Reapplies(rank) = clue.link
                && let Some(target) = self.resolve(vertex, clue)
            {
                let is_reapplication = matches!(clue.link, Link::Reapplies(_));
                let by_number = matches!(clue.target, Target::Number { .. });
                by_rank.entry((rank, is_reapplication)).or_default().push((target, by_number));
            }
        }
        let names_ancestor =
            |targets: &[(Vertex, bool)]| targets.iter().any(|(one, _)| self.graph.is_ancestor(*one, vertex));
        let first = by_rank.iter().find(|(_, targets)| names_ancestor(targets)).or(by_rank.first_key_value());
        first.map_or((Vec::new(), false), |((_, is_reapplication), targets)| (targets.clone(), *is_reapplication))
    }

    fn link_copies(&mut self, vertex: Vertex) {
        for clue in self.graph.clues(vertex) {
            let original = self.resolve(vertex, clue);
            if let Some(number) = self.numbers.own(clue.target)
                && (!matches!(clue.link, Link::Merges | Link::Closes) || original.is_some())
            {
                self.links.by_number.insert((number.value, vertex));
            }
            let Some(original) = original else { continue };
            if clue.link == Link::Copies {
                if !self.links.is_revert_instead_of_copy(self.graph, clue.link, original, vertex) {
                    self.link(Effect::Copies, original, vertex, false);
                }
            } else if !self.numbers.is_imported(vertex)
                && self.links.is_backport(self.graph, clue.link, original, vertex)
            {
                self.link(Effect::Copies, original, vertex, true);
            }
        }
    }

    /// *Twins* are commits with the same key: the same authorship, or the same `Change-Id`. Later twins are copies of the first twin.
    ///
    /// The first twin is also a copy of each later twin, as when a fix on `1.x` is picked to `main`, unless the later twin calls itself a
    /// backport. But `Log in (#7)` and `Log in (#9)` on one branch are two changes.
    fn link_twins(&mut self, key: impl Fn(Vertex) -> Option<Key>) {
        let graph = self.graph;
        let mut keyed = Vec::with_capacity(graph.len());
        keyed.extend(graph.vertices().filter_map(|vertex| Some((key(vertex)?, vertex))));
        keyed.sort_unstable();
        for twins in keyed.chunk_by(|one, next| one.0 == next.0) {
            let first = twins[0].1;
            for other in twins[1..].iter().map(|(_, other)| *other).filter(|other| !graph.is_merge(*other)) {
                let is_on_its_line = graph.is_ancestor(first, other);
                let [own, others] = [first, other].map(|one| self.numbers.claimed_by(graph, one).next());
                if is_on_its_line && own.zip(others).is_some_and(|(own, others)| own != others) {
                    continue;
                }
                if self.links.is_revert_instead_of_copy(graph, Link::SameChange, first, other) {
                    continue;
                }
                self.link(Effect::Copies, first, other, false);
                let mut with_its_merge = [other].into_iter().chain(graph.merged_by(other));
                let is_backport = with_its_merge.any(|one| speaks_of_backport(graph.title(one)));
                if !is_backport && !is_on_its_line && !graph.is_merge(first) {
                    self.link(Effect::Copies, other, first, false);
                }
            }
        }
    }

    /// A backport may have nothing but the title of its original: `[1.x] Escape the name (#20)` for `Escape the name (#7)`.
    ///
    /// Titles such as `Fix typo` and `Update all dependencies` repeat. So the title must have several words, the default branch must have
    /// it only once, and the copy must be the later commit, on a branch that lacks the original. It counts with a doubt.
    fn link_namesakes(&mut self) {
        let graph = self.graph;
        let title = |vertex| (!graph.is_merge(vertex)).then(|| plain_title(graph.title(vertex)));
        let is_unlinked = |copy: &Vertex| {
            !graph.is_in_default_branch(*copy)
                && !graph.is_revert(*copy)
                && self.links.originals.of(*copy).next().is_none()
        };
        let is_telling = |title: &&str| title.split_whitespace().count() >= TITLE_WORDS_MIN;
        let keyed = |copy| Some((copy, Key::of([title(copy).filter(is_telling)?])));
        let copies: Vec<_> = graph.vertices().filter(is_unlinked).filter_map(keyed).collect();
        let mut originals: BTreeMap<Key, Vec<Vertex>> = copies.iter().map(|(_, key)| (*key, Vec::new())).collect();
        for vertex in graph.vertices().take_while(|vertex| !copies.is_empty() && graph.is_in_default_branch(*vertex)) {
            if let Some(namesakes) = title(vertex).and_then(|title| originals.get_mut(&Key::of([title]))) {
                namesakes.push(vertex);
            }
        }
        for (copy, key) in copies {
            if let [original] = originals[&key][..]
                && graph.record(copy).committed_at() > graph.record(original).committed_at()
                && !graph.is_ancestor(original, copy)
            {
                self.link(Effect::Copies, original, copy, false);
                self.links.namesakes.insert(copy);
            }
        }
    }

    /// Sometimes only the merge of a backport names the original. The revert of its last remaining commit then reverts that merge.
    fn link_reverts_of_merged_backports(&mut self) {
        let graph = self.graph;
        let copies = self.links.originals.linked_from(Vertex(0));
        for merge in copies.filter(|copy| graph.is_merge(*copy)).collect::<BTreeSet<_>>() {
            let parts = self.links.parts(graph, merge);
            let reverts: BTreeSet<_> = parts.iter().flat_map(|part| self.links.reverts.of(*part)).collect();
            for revert in reverts {
                let is_gone = |part: &Vertex| {
                    let may_be_back = self.links.copies.of(*part).any(|copy| graph.is_ancestor(copy, revert));
                    let was_gone = !self.links.is_in_force(graph, *part, revert, 0) && !may_be_back;
                    was_gone || self.links.reverts.0.contains(&(*part, revert))
                };
                if graph.is_ancestor(merge, revert) && parts.iter().all(is_gone) {
                    self.link(Effect::Reverts, merge, revert, false);
                }
            }
        }
    }

    /// The commit that a clue names, unless that is the commit with the clue.
    fn resolve(&self, vertex: Vertex, clue: &Clue) -> Option<Vertex> {
        let graph = self.graph;
        let found = match (clue.target, clue.link) {
            (Target::Number { .. }, _) => self.numbers.merge_of(graph, self.numbers.own(clue.target)?),
            (Target::Commit { bytes, digits }, _) => graph.find(ObjectId::of_shortened(bytes, digits)),
            (Target::Text(_), Link::SameChange) => None,
            (Target::Text(title), link) => {
                // `Revert "A"` means the newest ancestor called `A` that is in force, and `Reland "A"` the newest that is not.
                let namesakes = self.by_title.get(&title)?;
                let older =
                    namesakes[..namesakes.partition_point(|one| *one < vertex)].iter().rev().take(NAMESAKES_MAX);
                // A merge is newer than its commits, so a shared title means the whole pull request, unless an id names one commit.
                let is_part = |one: Vertex| !graph.is_merge(one) && graph.merged_by(one).is_some();
                let names_part = self.reverted_by_id(vertex).any(is_part);
                let candidates = older.copied().filter(|one| !(names_part && graph.is_merge(*one)));
                let mut ancestors = candidates.filter(|one| graph.is_ancestor(*one, vertex)).peekable();
                let newest = ancestors.peek().copied();
                let is_reapplication = matches!(link, Link::Reapplies(_));
                ancestors.find(|one| self.links.is_in_force(graph, *one, vertex, 0) != is_reapplication).or(newest)
            }
        };
        found.filter(|found| *found != vertex)
    }

    /// A number names a whole pull request, which may be several commits in a row.
    fn link(&mut self, effect: Effect, target: Vertex, by: Vertex, by_number: bool) {
        let graph = self.graph;
        let mut targets = vec![target];
        if self.links_to_parts < LINKS_TO_PARTS_MAX {
            let whole = if by_number { in_a_row(graph, self.numbers, target) } else { vec![target] };
            targets.extend(whole.into_iter().flat_map(|one| self.links.parts(graph, one)).filter(|one| *one != target));
            self.links_to_parts += targets.len() - 1;
        }
        for target in targets.into_iter().filter(|target| *target != by) {
            match effect {
                Effect::Reverts => {
                    let is_new = self.links.reverts.0.insert((target, by));
                    self.links.reverted.0.insert((by, target));
                    *self.all_reverts.entry(by).or_default() += usize::from(is_new);
                }
                Effect::Doubts => {
                    self.links.doubts.0.insert((target, by));
                    self.links.doubted.0.insert((by, target));
                }
                Effect::Copies if self.links.reverts.0.contains(&(target, by)) => {}
                Effect::Copies => {
                    self.links.copies.0.insert((target, by));
                    self.links.originals.0.insert((by, target));
                }
            }
        }
    }
}

/// A commit, and the commits right before it that have its number, as when each commit of a rebased pull request gets a trailer.
pub(super) fn in_a_row(graph: &Graph, numbers: &Numbers, last: Vertex) -> Vec<Vertex> {
    let own = numbers.claimed_by(graph, last).next();
    let has_its_number = |vertex: &Vertex| own.is_some() && numbers.claimed_by(graph, *vertex).next() == own;
    [last].into_iter().chain(graph.line(last).skip(1).take_while(has_its_number)).collect()
}

fn texts(graph: &Graph, vertex: Vertex, is_wanted: fn(Link) -> bool) -> impl Iterator<Item = Key> {
    graph.clues(vertex).iter().filter_map(move |clue| match clue.target {
        Target::Text(key) if is_wanted(clue.link) => Some(key),
        _ => None,
    })
}

/// Every key under which a revert could quote a commit, or the pull request that the commit has merged.
fn keys_of(graph: &Graph, vertex: Vertex) -> impl Iterator<Item = Key> {
    let of_pull_request = graph.is_merge(vertex).then(|| graph.summary(vertex));
    [graph.title(vertex)].into_iter().chain(of_pull_request).flat_map(title_keys)
}

fn quoted_titles(graph: &Graph) -> BTreeMap<Key, Vec<Vertex>> {
    let quoted = graph.vertices().flat_map(|vertex| texts(graph, vertex, |link| link != Link::SameChange));
    let mut by_title: BTreeMap<_, _> = quoted.map(|key| (key, Vec::new())).collect();
    if by_title.is_empty() {
        return by_title;
    }
    for vertex in graph.vertices() {
        for key in keys_of(graph, vertex) {
            if let Some(namesakes) = by_title.get_mut(&key).filter(|namesakes| namesakes.last() != Some(&vertex)) {
                namesakes.push(vertex);
            }
        }
    }
    by_title
}
