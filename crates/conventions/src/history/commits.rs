//! The commits that a node has read of one repository, in the order of their arrival.
//!
//! They lie in chunks that copies share, so a fetch adds to a million commits without doubling them.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::ops::Range;
use std::sync::Arc;

use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_domain::validation::{Commit, CommitId, Label};
use plimsoll_ledger_domain::whereabouts::RepositoryName;
use thiserror::Error;

use super::clue::{Clue, Key, RevertClaim};
use super::message::{read, title_in_body};
use super::object_id::ObjectId;
use super::title::authorship_key;

/// Several times what Linux and Chromium have with all their branches.
pub const COMMITS_MAX: usize = 10_000_000;

const CHUNK_COMMITS: usize = 4_096;

/// The place of a commit in the order of arrival.
pub(super) type Slot = u32;

/// Stands for a parent that was not read.
const NO_SLOT: Slot = Slot::MAX;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[error("the repository has more than {COMMITS_MAX} commits, which is the limit")]
pub struct TooManyCommits;

/// A commit as git describes it.
#[derive(Debug, Clone, Copy)]
pub struct NewCommit<'a> {
    pub id: &'a str,
    /// Their ids, separated by spaces.
    pub parents: &'a str,
    pub committed_at_s: u64,
    /// The author's address and date; empty if they are not known.
    pub authorship: &'a str,
    pub message: &'a str,
}

/// Cheap to clone.
#[derive(Clone, Default)]
pub struct Commits {
    repository: Option<RepositoryName>,
    chunks: Vec<Arc<Chunk>>,
    /// Sorted by the first digits of the ids.
    by_id: Arc<Vec<(u32, Slot)>>,
}

#[derive(Clone, Default)]
struct Chunk {
    records: Vec<Record>,
    titles: String,
    parents: Vec<Slot>,
    clues: Vec<Clue>,
}

#[derive(Clone)]
pub(super) struct Record {
    pub(super) id: ObjectId,
    /// Only its id is known: the ledger lists it as merged by a commit of a line.
    pub(super) is_stub: bool,
    pub(super) revert_claim: RevertClaim,
    committed_at_s: u32,
    /// Equal for commits with the same author, author date and title.
    pub(super) authorship: Option<Key>,
    /// Where its title, parents and clues end in the chunk.
    ends: [u32; 3],
}

/// Adds commits in any order. Their parents are looked up at the end.
pub struct Appender {
    commits: Commits,
    /// The parents of the new commits, by chunk. A single list would leave tens of megabytes behind as it grows.
    parents: BTreeMap<usize, Vec<ObjectId>>,
    /// The commits of queues' lines, which overlap.
    of_lines: BTreeSet<CommitId>,
    merged_by_lines: BTreeSet<CommitId>,
}

impl Commits {
    /// `repository` tells the numbers of its own pull requests from the numbers of other repositories.
    pub fn new(repository: Option<RepositoryName>) -> Self {
        Self { repository, ..Self::default() }
    }

    /// The same repository without its commits.
    #[must_use]
    pub fn emptied(&self) -> Self {
        Self::new(self.repository.clone())
    }

    pub fn len(&self) -> usize {
        self.chunks.last().map_or(0, |last| (self.chunks.len() - 1) * CHUNK_COMMITS + last.records.len())
    }

    pub fn is_empty(&self) -> bool {
        self.chunks.is_empty()
    }

    pub fn contains(&self, commit: &CommitId) -> bool {
        self.slot_of(commit).is_some()
    }

    pub fn appender(&self) -> Appender {
        let (parents, of_lines, merged_by_lines) = Default::default();
        Appender { commits: self.clone(), parents, of_lines, merged_by_lines }
    }

    pub(super) const fn repository(&self) -> Option<&RepositoryName> {
        self.repository.as_ref()
    }

    pub(super) fn slot_of(&self, commit: &CommitId) -> Option<Slot> {
        self.starting_with(ObjectId::parse(commit.as_str())?).next()
    }

    pub(super) fn starting_with(&self, prefix: ObjectId) -> impl Iterator<Item = Slot> {
        let wanted = prefix.first_digits();
        let from = self.by_id.partition_point(|(digits, _)| *digits < wanted);
        let candidates = self.by_id[from..].iter().take_while(move |(digits, _)| *digits == wanted);
        candidates.map(|(_, slot)| *slot).filter(move |slot| self.record(*slot).id.starts_with(&prefix))
    }

    pub(super) fn record(&self, slot: Slot) -> &Record {
        &self.chunks[slot as usize / CHUNK_COMMITS].records[slot as usize % CHUNK_COMMITS]
    }

    /// The title of a commit, and then the title of its pull request if the body has it.
    pub(super) fn titles(&self, slot: Slot) -> impl Iterator<Item = &str> {
        let (chunk, range) = self.extent(slot, 0);
        chunk.titles[range].split('\n')
    }

    pub(super) fn parents(&self, slot: Slot) -> impl Iterator<Item = Slot> {
        let (chunk, range) = self.extent(slot, 1);
        chunk.parents[range].iter().copied().filter(|parent| *parent != NO_SLOT)
    }

    pub(super) fn clues(&self, slot: Slot) -> &[Clue] {
        let (chunk, range) = self.extent(slot, 2);
        &chunk.clues[range]
    }

    fn extent(&self, slot: Slot, column: usize) -> (&Chunk, Range<usize>) {
        let chunk = &self.chunks[slot as usize / CHUNK_COMMITS];
        let index = slot as usize % CHUNK_COMMITS;
        let end = |index: usize| chunk.records[index].ends[column] as usize;
        (chunk, index.checked_sub(1).map_or(0, end)..end(index))
    }
}

impl fmt::Debug for Commits {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} commits", self.len())
    }
}

impl Record {
    /// A date after 2106 has become 1970.
    pub(super) fn committed_at(&self) -> UnixNanos {
        UnixNanos::new(u64::from(self.committed_at_s) * 1_000_000_000)
    }
}

impl Appender {
    /// Skips a commit that was there before this appender.
    pub fn add(&mut self, commit: &NewCommit<'_>) -> Result<(), TooManyCommits> {
        if self.commits.len() >= COMMITS_MAX {
            return Err(TooManyCommits);
        }
        self.push(commit, false);
        Ok(())
    }

    /// Adds a part of a queue's line. The ledger has only titles, and of merged commits only ids.
    pub fn add_line(&mut self, newest_first: &[Commit], parent_of_oldest: Option<&CommitId>) {
        for (index, commit) in newest_first.iter().enumerate() {
            if !self.of_lines.insert(commit.id.clone()) {
                continue;
            }
            let first_parent = newest_first.get(index + 1).map(|parent| &parent.id).or(parent_of_oldest);
            let parents: Vec<&str> = first_parent.into_iter().chain(&commit.merged).map(CommitId::as_str).collect();
            let new = NewCommit {
                id: commit.id.as_str(),
                parents: &parents.join(" "),
                committed_at_s: commit.committed_at.get() / 1_000_000_000,
                authorship: "",
                message: commit.title.as_str(),
            };
            self.push(&new, false);
            self.merged_by_lines.extend(commit.merged.iter().cloned());
        }
    }

    pub fn finish(mut self) -> Commits {
        for id in &self.merged_by_lines - &self.of_lines {
            let stub = NewCommit { id: id.as_str(), parents: "", committed_at_s: 0, authorship: "", message: "" };
            self.push(&stub, true);
        }
        let Self { mut commits, parents, .. } = self;
        let new = small(commits.by_id.len())..small(commits.len());
        if new.is_empty() {
            return commits;
        }
        let new = new.map(|slot| (commits.record(slot).id.first_digits(), slot));
        let mut by_id: Vec<_> = commits.by_id.iter().copied().chain(new).collect();
        by_id.sort_unstable();
        commits.by_id = Arc::new(by_id);
        for (index, ids) in parents {
            let slots: Vec<Slot> = ids.iter().map(|id| commits.starting_with(*id).next().unwrap_or(NO_SLOT)).collect();
            Arc::make_mut(&mut commits.chunks[index]).parents.extend(slots);
        }
        commits
    }

    fn push(&mut self, commit: &NewCommit<'_>, is_stub: bool) {
        let whole_id = |text: &str| ObjectId::parse(text).filter(ObjectId::is_whole);
        let Some(id) = whole_id(commit.id).filter(|id| self.commits.starting_with(*id).next().is_none()) else {
            return;
        };
        let (title, clues, revert_claim) = read(commit.message, self.commits.repository());
        let parents = self.parents.entry(self.commits.len() / CHUNK_COMMITS).or_default();
        let parents_before = parents.len();
        parents.extend(commit.parents.split(' ').filter_map(whole_id));
        if self.commits.len().is_multiple_of(CHUNK_COMMITS) {
            self.commits.chunks.push(Arc::default());
        }
        let chunk = Arc::make_mut(self.commits.chunks.last_mut().expect("one was just added if there was none"));
        chunk.titles.push_str(Label::new(title).as_str());
        if let Some(second) = title_in_body(commit.message) {
            chunk.titles.extend(["\n", Label::new(second).as_str()]);
        }
        chunk.clues.extend(clues);
        let parents_end = chunk.records.last().map_or(0, |last| last.ends[1]) + small(parents.len() - parents_before);
        chunk.records.push(Record {
            id,
            is_stub,
            revert_claim,
            committed_at_s: commit.committed_at_s.try_into().unwrap_or(0),
            authorship: (!commit.authorship.is_empty()).then(|| authorship_key(commit.authorship, title)),
            ends: [small(chunk.titles.len()), parents_end, small(chunk.clues.len())],
        });
        if chunk.records.len() == CHUNK_COMMITS {
            // Copies have no spare room. `shrink_to_fit` would not do: the allocator keeps a block that is half used.
            (*chunk, *parents) = (chunk.clone(), parents.clone());
        }
    }
}

/// A count that [`COMMITS_MAX`] or the size of a chunk bounds.
pub(super) fn small(count: usize) -> u32 {
    u32::try_from(count).expect("the limit on commits is far below 2^32")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_commit_after_the_limit_is_refused_with_the_limit() {
        // Only the last chunk is counted; the others are taken to be full.
        let mut appender = Commits::default().appender();
        let add = |appender: &mut Appender, index: usize| {
            let id = &format!("{index:040x}");
            appender.add(&NewCommit { id, parents: "", committed_at_s: 0, authorship: "", message: "" })
        };
        (1..COMMITS_MAX % CHUNK_COMMITS).for_each(|index| add(&mut appender, index).unwrap());
        appender.commits.chunks.splice(..0, (0..COMMITS_MAX / CHUNK_COMMITS).map(|_| Arc::default()));
        add(&mut appender, COMMITS_MAX).unwrap();
        let error = add(&mut appender, COMMITS_MAX + 1).unwrap_err();
        assert!(error.to_string().contains("more than 10000000 commits"), "{error}");
    }
}
