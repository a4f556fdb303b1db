//! Anti-entropy: a replica finds the facts that it lacks, and fetches them from a peer.
//!
//! It works like a Merkle tree, with sums instead of hashes of hashes. The keys of facts form a tree of [`Range`]s, and each replica knows
//! the [`Fingerprint`] of each. Ranges with equal fingerprints are skipped. Otherwise their sixteen children are compared, until the asker
//! has few enough facts in a range to list their digests, and the peer sends the unlisted ones.
//!
//! A [`Reconciliation`] only *pulls*, so two replicas converge once each has asked the other. Fetched facts are merged like any others, so
//! a question, an answer or a whole run may be repeated, lost or interrupted, and both replicas accept writes meanwhile. A fingerprint only
//! decides where to look: if it is slightly behind or ahead of the disk, a run visits a range too many or too few, and the next run starts
//! from fresh fingerprints.
//!
//! The peer is stateless. The asker keeps a few thousand ranges at most, because it walks the tree depth first and hands facts on page by
//! page.
//!
//! With d differing facts, a run asks at most 5(d + 1) questions, plus one for each further page. Both sides send at most
//! [`DIFFERENCE_BYTES`] · (d + 1) bytes besides the facts, plus the remaining digests for each further page. That holds while a leaf has at
//! most [`FEW`] facts, or four million in a replica; beyond that, the lists of digests grow. Only differing facts are sent.

mod leaves;
mod range;

use thiserror::Error;

pub use leaves::Leaves;
pub use range::Range;

use super::fact::Fact;
use super::fingerprint::Fingerprint;
use super::key::FactKey;
use crate::id::TenantId;
use crate::planted::{self, Bug};

/// The most ranges of one question: their fingerprints are 24 KiB.
pub const RANGES_MAX: usize = 64;

/// With at most this many facts in a range, the asker lists their digests. That costs little more than sixteen fingerprints, and saves the
/// descent.
pub const FEW: u64 = 64;

/// The most facts that one question names: 32 KiB. A leaf has more where a replica has 250 million facts; then some facts
/// are sent that are known already.
pub const DIGESTS_MAX: usize = 4_096;

/// The most questions of one run; the next run does the rest. A whole tree takes 1,100 questions, and the others are for pages.
pub const QUESTIONS_MAX: u32 = 65_536;

/// The most overhead for one differing fact: four levels of sixteen fingerprints and the digests of a leaf, with their ranges.
pub const DIFFERENCE_BYTES: usize = 4 * (3 + Range::CHILDREN * 24) + 3 + 8 * FEW as usize + 64;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Question {
    /// The fingerprints of the children of these ranges: at most [`RANGES_MAX`], none of them a leaf.
    Compare(Vec<Range>),
    /// The facts of these ranges, by key, but for those that are named.
    Facts {
        /// At most [`RANGES_MAX`] ranges, in the order of their keys, none within another.
        ranges: Vec<Range>,
        /// Only facts with greater keys: where the page before ended.
        after: Option<FactKey>,
        /// The digests ([`super::FactHash::digest`]) of the asker's own facts there: at most [`DIGESTS_MAX`], in any order.
        have: Vec<u64>,
    },
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Answer {
    /// The fingerprints of the children of each range, in the order asked.
    Children(Vec<[Fingerprint; Range::CHILDREN]>),
    Facts {
        /// The facts, by key: as many as fit the page, and at least one if there is any.
        facts: Vec<(TenantId, Fact)>,
        /// Where the next page begins, after this key; `None` on the last.
        next: Option<FactKey>,
    },
}

/// Why a peer's question or answer is refused.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum Malformed {
    /// A question about no range or about too many, or one that names too many facts.
    #[error("the question is about no range, about too many, or names too many writes")]
    Size,
    /// A question about the children of a leaf.
    #[error("the question is about the children of a leaf")]
    Leaf,
    /// The ranges of a question are not in the order of keys, or not apart.
    #[error("the ranges of the question are not in order")]
    Order,
    /// An answer to another question, or to none.
    #[error("the answer does not fit what was asked")]
    Answer,
    /// A fact that was not asked for, or not in the order of keys.
    #[error("the answer has a write that was not asked for, or is out of order")]
    Fact,
    /// A page that ends where the next cannot begin.
    #[error("the answer ends where no other can go on")]
    Page,
}

/// A replica, as reconciliation reads it. It may change between two calls.
pub trait Summary {
    type Failure;

    fn fingerprint(&self, range: Range) -> Fingerprint;

    /// Up to `limit` digests of a range's facts after the key `after`, in key order. An omitted fact is fetched needlessly.
    fn digests(&self, range: Range, after: Option<FactKey>, limit: usize) -> Result<Vec<u64>, Self::Failure>;
}

impl Question {
    pub fn check(&self) -> Result<(), Malformed> {
        let (ranges, have) = match self {
            Self::Compare(ranges) => (ranges, 0),
            Self::Facts { ranges, have, .. } => (ranges, have.len()),
        };
        if ranges.is_empty() || ranges.len() > RANGES_MAX || have > DIGESTS_MAX {
            return Err(Malformed::Size);
        }
        match self {
            Self::Compare(_) if ranges.iter().any(|range| range.depth() == Range::DEPTH_MAX) => Err(Malformed::Leaf),
            Self::Facts { .. } if !are_ordered_and_disjoint(ranges) => Err(Malformed::Order),
            _ => Ok(()),
        }
    }
}

fn are_ordered_and_disjoint(ranges: &[Range]) -> bool {
    ranges.is_sorted_by(|one, next| one.leaves().end <= next.leaves().start)
}

/// Answers [`Question::Compare`]; a leaf, which has no children, is an error.
pub fn compare(ranges: &[Range], own: &impl Summary) -> Result<Answer, Malformed> {
    let of_children = |range: &Range| range.children().map(|children| children.map(|child| own.fingerprint(child)));
    let children: Option<Vec<_>> = ranges.iter().map(of_children).collect();
    children.map(Answer::Children).ok_or(Malformed::Leaf)
}

/// The asker's state during one run against one peer.
#[derive(Debug, Clone, Default)]
pub struct Reconciliation {
    /// Ranges that differ, and whose children are to be compared; the last first.
    differing: Vec<Range>,
    /// Ranges whose facts are to be fetched.
    wanted: Vec<Range>,
    /// Those being fetched, in the order of keys, and after which key.
    fetching: Vec<Range>,
    after: Option<FactKey>,
    asked: Asked,
    questions: u32,
}

/// The outstanding question.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum Asked {
    #[default]
    Nothing,
    /// About the last ranges of `differing`, with their number.
    Children(usize),
    /// About the ranges that are being fetched.
    Facts,
}

impl Reconciliation {
    /// Begins a run with the fingerprints of all facts here, and of all facts there.
    pub fn start(own: Fingerprint, peer: Fingerprint) -> Self {
        let mut run = Self::default();
        run.schedule(Range::WHOLE, own, peer);
        run
    }

    /// The next question; `None` at the end of the run. A question that was not answered is asked again.
    ///
    /// # Errors
    /// The facts here could not be read; the question may be asked for again.
    pub fn next<Own: Summary>(&mut self, own: &Own) -> Result<Option<Question>, Own::Failure> {
        if self.questions >= QUESTIONS_MAX {
            self.end();
        }
        if self.fetching.is_empty() && (self.wanted.len() >= RANGES_MAX || self.differing.is_empty()) {
            self.choose_ranges(own);
        }
        let question = if !self.fetching.is_empty() {
            self.asked = Asked::Facts;
            let have = self.digests(own)?;
            Question::Facts { ranges: self.fetching.clone(), after: self.after, have }
        } else if !self.differing.is_empty() {
            let count = self.differing.len().min(RANGES_MAX);
            self.asked = Asked::Children(count);
            Question::Compare(self.differing[self.differing.len() - count..].to_vec())
        } else {
            return Ok(None);
        };
        self.questions += 1;
        self.check();
        debug_assert_eq!(question.check(), Ok(()), "a peer accepts {question:?}");
        Ok(Some(question))
    }

    /// Handles the answer to the latest question, and returns the facts to merge. A malformed answer ends the run.
    pub fn handle_answer<Own: Summary>(
        &mut self,
        answer: Answer,
        own: &Own,
    ) -> Result<Vec<(TenantId, Fact)>, Malformed> {
        let result = match (std::mem::take(&mut self.asked), answer) {
            (Asked::Children(count), Answer::Children(children)) if children.len() == count => {
                self.compare_children(&children, own);
                Ok(Vec::new())
            }
            (Asked::Facts, Answer::Facts { facts, next }) => self.accept_page(&facts, next).map(|()| facts),
            _ => Err(Malformed::Answer),
        };
        if result.is_err() {
            self.end();
        }
        self.check();
        result
    }

    /// Asserts the invariants of a run, in debug builds. They hold for any answers of the peer.
    fn check(&self) {
        if !cfg!(debug_assertions) {
            return;
        }
        let mut open = [&self.differing[..], &self.wanted, &self.fetching].concat();
        open.sort_by_key(|range| range.leaves().start);
        assert!(are_ordered_and_disjoint(&open), "open ranges are disjoint: {self:?}");
        assert!(are_ordered_and_disjoint(&self.fetching), "ranges are fetched in key order: {self:?}");
        assert!(self.differing.iter().all(|range| range.depth() < Range::DEPTH_MAX), "leaves are not split: {self:?}");
        let is_unfinished = |after| self.fetching.first().is_some_and(|range| after < range.last_key());
        assert!(self.after.is_none_or(is_unfinished), "the cursor is in an unfinished fetch: {self:?}");
        match self.asked {
            Asked::Nothing => {}
            Asked::Children(count) => assert!(count <= self.differing.len(), "compared ranges are open: {self:?}"),
            Asked::Facts => assert!(!self.fetching.is_empty(), "requested ranges are open: {self:?}"),
        }
    }

    fn compare_children(&mut self, children: &[[Fingerprint; Range::CHILDREN]], own: &impl Summary) {
        let ranges = self.differing.split_off(self.differing.len() - children.len());
        for (range, peers) in ranges.into_iter().zip(children) {
            let children = range.children().into_iter().flatten().zip(peers);
            for (child, peer) in children.skip(usize::from(planted::has(Bug::BucketSkipped))) {
                self.schedule(child, own.fingerprint(child), *peer);
            }
        }
    }

    /// Queues a differing range for fetching or for comparing its children, unless the peer has no facts in it.
    fn schedule(&mut self, range: Range, own: Fingerprint, peer: Fingerprint) {
        if own == peer || peer.count == 0 {
            return;
        }
        if own.count <= FEW || range.depth() == Range::DEPTH_MAX {
            self.wanted.push(range);
        } else {
            self.differing.push(range);
        }
    }

    /// Chooses the ranges to fetch next: as many as one question can name the facts of, and at least one.
    fn choose_ranges(&mut self, own: &impl Summary) {
        let mut named = 0_u64;
        while self.fetching.len() < RANGES_MAX
            && let Some(range) = self.wanted.last()
        {
            named = named.saturating_add(own.fingerprint(*range).count);
            if named > DIGESTS_MAX as u64 && !self.fetching.is_empty() {
                break;
            }
            self.fetching.extend(self.wanted.pop());
        }
        self.fetching.sort_by_key(|range| range.first_key());
    }

    fn digests<Own: Summary>(&self, own: &Own) -> Result<Vec<u64>, Own::Failure> {
        let mut have = Vec::new();
        for range in &self.fetching {
            have.extend(own.digests(*range, self.after, DIGESTS_MAX - have.len())?.into_iter().take(DIGESTS_MAX));
            have.truncate(DIGESTS_MAX);
        }
        Ok(have)
    }

    /// Validates a page, and advances the cursor.
    fn accept_page(&mut self, facts: &[(TenantId, Fact)], next: Option<FactKey>) -> Result<(), Malformed> {
        let is_wanted = |key: FactKey| self.fetching.iter().any(|range| range.contains(key));
        let mut reached = self.after;
        for key in facts.iter().map(|(tenant, fact)| FactKey::of(tenant, fact)) {
            if Some(key) <= reached || !is_wanted(key) {
                return Err(Malformed::Fact);
            }
            reached = Some(key);
        }
        let Some(next) = next else {
            self.fetching.clear();
            self.after = None;
            return Ok(());
        };
        // A page with nothing in it ends the run: so none can go on for ever without bringing facts.
        if facts.is_empty() || Some(next) < reached || !is_wanted(next) {
            return Err(Malformed::Page);
        }
        self.fetching.retain(|range| range.last_key() > next);
        self.after = (!self.fetching.is_empty()).then_some(next);
        Ok(())
    }

    fn end(&mut self) {
        *self = Self { questions: self.questions, ..Self::default() };
    }
}

#[cfg(test)]
mod tests;
