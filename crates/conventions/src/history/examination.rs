//! Finds what a commit that calls itself a revert has undone, by its diff.
//!
//! The diff is first compared with the commits that the message names. If those do not account for all of it, it is compared with the
//! commits before the revert. Nothing here runs git: an examination says which diffs it lacks, and is repeated once they are fetched.

use std::collections::{BTreeMap, BTreeSet};

use plimsoll_ledger_domain::validation::CommitId;

use super::attribution::{Attribution, RevertedFile, WHOLE};
use super::clue::{Clue, Link, RevertClaim, Target};
use super::containment::{Containment, Presence};
use super::diffs::{Diffs, Edit, FileChange};
use super::finding::{Extent, Finding, Findings};
use super::graph::Vertex;
use super::snapshot::History;

/// How many commits of the default branch before a revert are searched for changes that it does not name.
const SEARCHED_COMMITS: u32 = 3_000;

/// The same for a second search, if a declared revert would otherwise undo nothing.
const SEARCHED_COMMITS_MAX: u32 = 30_000;

/// Moved code is followed through commits with at most this many files.
const MOVING_FILES_MAX: usize = 20;

/// With how many earlier edits of a file the lines of a revert are compared.
const DEPTH_IF_DECLARED: usize = 200;

/// Most of these commits, such as `Add rollback support`, undo nothing.
const DEPTH_IF_POSSIBLE: usize = 20;

/// If the named commits have more files, their lines are not fetched to clear them of a doubt.
const NAMED_FILES_MAX: usize = 1_000;

/// What has to be fetched before an examination can go on.
#[derive(Debug)]
pub struct MissingDiffs {
    /// The commits whose files are needed, each with its first parent.
    pub commits: Vec<(CommitId, CommitId)>,
    /// The edits whose lines are needed.
    pub edits: Vec<Edit>,
}

enum Need {
    Files(Vec<Vertex>),
    Lines(Vec<Edit>),
}

struct Examination<'a> {
    history: &'a History,
    diffs: &'a Diffs,
    revert: Vertex,
    /// Whether the message says that it is a revert, and does not just contain the word.
    is_declared: bool,
    named: BTreeSet<Vertex>,
}

/// How much of one commit a revert reverses.
#[derive(Default)]
struct Tally {
    /// The sum over the commit's files.
    shares: usize,
    lines: usize,
    /// The files in which all of its changes are undone.
    whole_files: usize,
    restores: bool,
    /// Whether a match is ambiguous, or the revert writes new lines into one of the files. They may be the change in another form.
    is_inexact: bool,
}

impl History {
    /// The commits that call themselves a revert or may do so, newest first.
    pub fn reverts(&self) -> &[Vertex] {
        &self.reverts
    }

    /// Those of them whose diff can alter what is said of a change.
    pub fn reverts_after(&self, change: &Containment) -> BTreeSet<Vertex> {
        let mut reverts = BTreeSet::from_iter(change.doubted_by.iter().copied());
        for &commit in &change.added_by {
            let may_undo = |revert: &&Vertex| {
                commit < **revert && self.may_search(**revert, commit) && self.is_ancestor(commit, **revert)
            };
            reverts.extend(self.reverts.iter().filter(may_undo));
        }
        reverts.retain(|revert| change.at(*revert).presence == Presence::Present);
        reverts
    }

    /// Those of them that exactly one of two commits has.
    pub fn reverts_between(&self, one: Vertex, other: Vertex) -> impl Iterator<Item = Vertex> {
        self.reverts
            .iter()
            .copied()
            .filter(move |revert| self.is_ancestor(*revert, one) != self.is_ancestor(*revert, other))
    }

    /// Adds a finding for each of the reverts that has none yet.
    ///
    /// # Errors
    /// What is missing from `diffs`. More may be missing once that is there.
    pub fn examine(&self, reverts: &[Vertex], diffs: &Diffs, findings: &mut Findings) -> Result<(), MissingDiffs> {
        let mut commits = BTreeSet::new();
        let mut edits = BTreeSet::new();
        for &revert in reverts {
            if findings.contains_key(&self.id(revert)) {
                continue;
            }
            match Examination::new(self, diffs, revert).run() {
                Ok(finding) => drop(findings.insert(self.id(revert), finding)),
                Err(Need::Files(more)) => commits.extend(more),
                Err(Need::Lines(more)) => edits.extend(more),
            }
        }
        if commits.is_empty() && edits.is_empty() {
            return Ok(());
        }
        let with_parent = |commit| (self.id(commit), self.id(self.graph.parents(commit)[0]));
        Err(MissingDiffs { commits: commits.into_iter().map(with_parent).collect(), edits: Vec::from_iter(edits) })
    }

    /// Whether a history with this finding would give other answers. Most findings only confirm the message.
    pub fn is_changed_by(&self, revert: &CommitId, finding: &Finding) -> bool {
        let (Some(revert), Finding::Undoes(commits)) = (self.graph.vertex_of(revert), finding) else { return false };
        !commits.is_empty() || self.links.awaiting_diff.contains(&revert)
    }

    fn may_search(&self, revert: Vertex, commit: Vertex) -> bool {
        let is_within = |count| self.oldest_searched(revert, count) <= commit;
        is_within(SEARCHED_COMMITS) || (is_within(SEARCHED_COMMITS_MAX) && self.lacks_target(revert))
    }

    /// Whether a commit declares itself a revert, and is not known to revert anything.
    pub fn lacks_target(&self, revert: Vertex) -> bool {
        self.graph.record(revert).revert_claim == RevertClaim::Declared && !self.has_target(revert)
    }

    /// A merge has the targets of the commits that it brings in.
    fn has_target(&self, revert: Vertex) -> bool {
        let reverts_any = |commit| self.links.reverted.of(commit).next().is_some();
        reverts_any(revert) || self.graph.brought_in(revert).into_iter().any(reverts_any)
    }

    fn oldest_searched(&self, revert: Vertex, count: u32) -> Vertex {
        Vertex(self.graph.trunk_end(revert).saturating_sub(count + 1))
    }
}

impl<'a> Examination<'a> {
    fn new(history: &'a History, diffs: &'a Diffs, revert: Vertex) -> Self {
        let History { graph, links, .. } = history;
        let is_declared = graph.record(revert).revert_claim == RevertClaim::Declared;
        Self { history, diffs, revert, is_declared, named: links.named_by_revert(graph, revert) }
    }

    fn run(&self) -> Result<Finding, Need> {
        self.require_files(self.named.iter().chain([&self.revert]))?;
        let own = self.files_of(self.revert);
        if own.is_empty() {
            return Ok(Finding::EmptyDiff);
        }
        let mut attribution = self.attribute(own, &self.named)?;
        let mut undone = BTreeMap::new();
        if !attribution.is_complete() || self.may_have_landed_again() {
            let mut searched = self.searched_commits(SEARCHED_COMMITS);
            attribution = self.attribute(own, &searched)?;
            if attribution.files.iter().all(|file| file.undone.is_empty()) && self.history.lacks_target(self.revert) {
                searched = self.searched_commits(SEARCHED_COMMITS_MAX);
                attribution = self.attribute(own, &searched)?;
            }
            if self.is_declared {
                undone.extend(
                    self.origins_of_moved_code(&attribution, &searched)?.into_iter().map(|one| (one, Extent::Part)),
                );
            }
        }
        let tallies = self.tally(&attribution);
        if self.is_declared || self.has_direct_target() {
            undone.extend(self.named_and_touched(&attribution, &tallies)?.into_iter().map(|one| (one, Extent::Part)));
        }
        for (&commit, tally) in &tallies {
            undone.extend(self.extent(commit, tally, &attribution).map(|extent| (commit, extent)));
        }
        undone.retain(|commit, _| !self.is_settled(*commit));
        Ok(Finding::Undoes(undone.into_iter().map(|(commit, extent)| (self.history.id(commit), extent)).collect()))
    }

    /// Whether an earlier revert without a known target may have undone a named commit. The diff then belongs to a second attempt.
    fn may_have_landed_again(&self) -> bool {
        let History { graph, reverts, .. } = self.history;
        let Some(&oldest) = self.named.first() else { return false };
        let mut between = reverts.iter().copied().filter(|other| oldest < *other && *other < self.revert);
        between.any(|other| !self.history.has_target(other) && graph.is_ancestor(other, self.revert))
    }

    /// The named commits, and the latest ancestors of the revert, without merges. On another branch, its own commits come on top of `count`.
    fn searched_commits(&self, count: u32) -> BTreeSet<Vertex> {
        let graph = &self.history.graph;
        let oldest = self.history.oldest_searched(self.revert, count);
        let mut pending = BTreeSet::from([graph.parents(self.revert)[0]]);
        let mut commits = self.named.clone();
        while let Some(commit) = pending.pop_last()
            && commit >= oldest
            && commits.len() < 2 * count as usize
        {
            pending.extend(graph.parents(commit));
            if !graph.is_merge(commit) {
                commits.insert(commit);
            }
        }
        commits
    }

    fn attribute<'f>(&'f self, files: &'f [FileChange], commits: &BTreeSet<Vertex>) -> Result<Attribution<'f>, Need> {
        self.require_files(commits.iter())?;
        let earlier: Vec<_> = commits.iter().rev().map(|commit| (*commit, self.files_of(*commit))).collect();
        let depth = if self.is_declared { DEPTH_IF_DECLARED } else { DEPTH_IF_POSSIBLE };
        Attribution::of(files, &earlier, depth, self.diffs).map_err(Need::Lines)
    }

    /// Any edit replaces lines of earlier commits, and that alone undoes nothing. So the more a commit writes, and the less clearly it
    /// calls itself a revert, the more evidence is needed.
    fn tally(&self, attribution: &Attribution<'_>) -> BTreeMap<Vertex, Tally> {
        let is_mostly_new = attribution.is_mostly_new();
        let mut tallies = BTreeMap::<Vertex, Tally>::new();
        for file in &attribution.files {
            let is_rewritten = file.unexplained.added() > 0;
            for edit in &file.undone {
                let counts = if self.is_declared {
                    !is_rewritten || !is_mostly_new || edit.share == WHOLE
                } else {
                    !is_rewritten && (!is_mostly_new || self.named.contains(&edit.commit))
                };
                let is_restored = edit.restores && edit.share >= WHOLE / 2;
                if !counts && !is_restored {
                    continue;
                }
                // When a file is deleted, the commits that merely kept it up to date lose nothing that matters.
                let is_maintenance = file.change.edit.new.is_none() && edit.edit.old.is_some();
                let tally = tallies.entry(edit.commit).or_default();
                tally.shares += edit.share;
                tally.lines += edit.lines;
                tally.whole_files += usize::from(edit.share == WHOLE && !is_maintenance);
                tally.restores |= edit.restores;
                tally.is_inexact |= is_rewritten || edit.is_ambiguous;
            }
        }
        tallies
    }

    /// `None` if the revert only has a few lines in common with the commit.
    fn extent(&self, commit: Vertex, tally: &Tally, attribution: &Attribution<'_>) -> Option<Extent> {
        let share = self.share(commit, tally);
        let is_named = self.named.contains(&commit);
        if share >= WHOLE && !tally.is_inexact && (self.is_declared || is_named) {
            return Some(Extent::Whole);
        }
        let smaller = self.files_of(commit).len().min(attribution.files.len());
        let has_many_files = tally.whole_files * 4 >= smaller;
        let is_substantial = if self.is_declared {
            let is_much_of_revert = tally.lines * 4 > attribution.reversed_lines;
            (has_many_files || is_much_of_revert) && (tally.restores || !tally.is_inexact)
        } else {
            has_many_files && tally.restores && !attribution.is_mostly_new()
        };
        (is_named || share >= WHOLE / 2 || is_substantial).then_some(Extent::Part)
    }

    /// The lines that a revert removes may have been moved there from another file. Returns the commits that had added them to that file.
    fn origins_of_moved_code(
        &self,
        attribution: &Attribution<'_>,
        searched: &BTreeSet<Vertex>,
    ) -> Result<Vec<Vertex>, Need> {
        let own_paths: BTreeSet<_> = attribution.files.iter().map(|file| &file.change.path).collect();
        // A file of the revert, the edit that it undoes most, and another file of that edit's commit.
        let mut moves = Vec::new();
        for file in attribution.files.iter().take(MOVING_FILES_MAX) {
            if let Some(undone) = file.undone.iter().max_by_key(|undone| undone.lines)
                && self.files_of(undone.commit).len() <= MOVING_FILES_MAX
            {
                let sources = self.files_of(undone.commit).iter().filter(|other| !own_paths.contains(&other.path));
                moves.extend(sources.map(|source| (file.change, undone, source)));
            }
        }
        let edits = moves.iter().flat_map(|(_, undone, source)| [undone.edit, source.edit]).collect();
        self.diffs.require_lines(edits).map_err(Need::Lines)?;
        let mut origins = Vec::new();
        for (change, undone, source) in moves {
            let removal = &self.diffs.lines[&source.edit];
            if removal.overlap(&self.diffs.lines[&undone.edit]) * 2 < removal.removed().max(1) {
                continue;
            }
            let at_source = [FileChange { path: source.path.clone(), edit: change.edit }];
            let earlier = self.attribute(&at_source, &searched.range(..undone.commit).copied().collect())?;
            let undone_there = earlier.files[0].undone.iter().filter(|edit| edit.share >= WHOLE / 2);
            origins.extend(undone_there.map(|edit| edit.commit));
        }
        Ok(origins)
    }

    /// Whether a number or an id is given as the target: `Prepare the rollback of #7`, `Revert the column from #7`.
    fn has_direct_target(&self) -> bool {
        let is_direct = |clue: &Clue| clue.link == Link::MayRevert && !matches!(clue.target, Target::Text(_));
        self.history.graph.clues(self.revert).iter().any(is_direct)
    }

    /// The named commits that the revert may undo in another form: their code has moved or changed since, or it was reverted by hand.
    fn named_and_touched(
        &self,
        attribution: &Attribution<'_>,
        tallies: &BTreeMap<Vertex, Tally>,
    ) -> Result<Vec<Vertex>, Need> {
        let is_undone = |commit| tallies.get(&commit).is_some_and(|tally| self.share(commit, tally) >= WHOLE);
        let is_clear = |file: &RevertedFile<'_>| {
            let only_adds = file.unexplained.removed() == 0;
            only_adds && !file.undone.is_empty() && file.undone.iter().all(|edit| is_undone(edit.commit))
        };
        let unclear: Vec<_> = attribution.files.iter().filter(|file| !is_clear(file)).collect();
        let is_open = |commit: &Vertex| !tallies.contains_key(commit) && !self.is_settled(*commit);
        let mut open: Vec<_> = self.named.iter().copied().filter(is_open).collect();
        if unclear.is_empty() || open.is_empty() {
            return Ok(Vec::new());
        }
        // A new migration or a flag undoes a change without touching its lines.
        if tallies.is_empty() && self.history.lacks_target(self.revert) && self.has_direct_target() {
            return Ok(open);
        }
        let compared =
            open.iter().flat_map(|commit| self.files_of(*commit)).chain(unclear.iter().map(|file| file.change));
        let edits: Vec<_> = compared.map(|change| change.edit).collect();
        if edits.len() > NAMED_FILES_MAX {
            return Ok(open);
        }
        self.diffs.require_lines(edits).map_err(Need::Lines)?;
        let is_touched = |earlier: &FileChange| {
            unclear.iter().any(|file| {
                let own = &self.diffs.lines[&file.change.edit];
                let is_of_others =
                    file.unexplained.is_empty() && file.undone.iter().all(|edit| self.named.contains(&edit.commit));
                let may_remove_it = file.change.path == earlier.path && own.removed() > 0 && !is_of_others;
                may_remove_it || own.overlap(&self.diffs.lines[&earlier.edit]) > 0
            })
        };
        open.retain(|commit| self.files_of(*commit).iter().any(is_touched));
        Ok(open)
    }

    fn share(&self, commit: Vertex, tally: &Tally) -> usize {
        tally.shares / self.files_of(commit).len()
    }

    /// Whether the message already makes it certain that this revert takes the commit out.
    fn is_settled(&self, commit: Vertex) -> bool {
        self.history.links.is_reverted_by(&self.history.graph, commit, self.revert)
    }

    /// A commit without parents may be the start of a shallow history. Its changes are unknown, and count as none.
    fn require_files<'c>(&self, commits: impl Iterator<Item = &'c Vertex>) -> Result<(), Need> {
        let graph = &self.history.graph;
        let is_missing = |commit: &Vertex| {
            !graph.parents(*commit).is_empty() && !self.diffs.files.contains_key(&graph.record(*commit).id)
        };
        let missing: Vec<_> = commits.copied().filter(is_missing).collect();
        if missing.is_empty() { Ok(()) } else { Err(Need::Files(missing)) }
    }

    fn files_of(&self, commit: Vertex) -> &'a [FileChange] {
        self.diffs.files.get(&self.history.graph.record(commit).id).map_or(&[], Vec::as_slice)
    }
}
