//! What the message of a commit says about other commits and about pull requests, before it is looked up.

use std::num::NonZeroU32;

use plimsoll_ledger_domain::whereabouts::RepositoryName;

use super::object_id::ObjectId;

/// How a number was written. At GitLab, `#7` is an issue and `!7` a merge request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Sign {
    Hash,
    Bang,
    /// Without a sign, as in `PR 7`. It means either of the others.
    Bare,
}

/// The number of a pull request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Number {
    pub value: u32,
    pub sign: Sign,
}

/// A hash of text. Its bytes keep a [`Clue`] small.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Key([u8; 8]);

/// A hash of the name of a repository. It is never 0, so an `Option` of it takes no more room.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct RepositoryHash(NonZeroU32);

/// One statement of a message, such as "reverts #7". Its target may not exist.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Clue {
    pub(super) link: Link,
    pub(super) target: Target,
}

/// What a commit is to the target of a clue.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Link {
    /// The target is the commit's own number: `Log in (#7)`.
    Merges,
    /// `Closes #7` in the body of a commit without a number of its own. Maintainers who push pull requests by hand write that, but #7
    /// may as well be an issue.
    Closes,
    /// A copy of a commit that it names by its id: `(cherry picked from commit 4f1c2e9)`.
    Copies,
    /// A copy of a pull request, on a branch that lacks the pull request: `Backport of #7`.
    Backports,
    /// A number before the commit's own: `#7` in `Log in (#7) (#9)`. It marks a backport if the commit is not older than #7, or has its title.
    Follows,
    /// Commits with this `Change-Id` are copies of each other.
    SameChange,
    /// Takes its target out: `Revert "Log in"`.
    Reverts(Rank),
    /// Undoes the revert of its target: `Reland: Log in`.
    Reapplies(Rank),
    /// The title says `Partially revert #7`, or only the body says `This reverts commit 4f1c2e9`. That is a doubt, unless the target is a
    /// revert itself and is not named by a number.
    MayRevert,
    /// Any other target in the message of a revert, or near a word for one: `This reverts the cache of #7`. That is a doubt too.
    Mentions,
}

/// Whether a message calls its commit a revert. The diff of such a commit is examined, and replaces the doubts of the message.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum RevertClaim {
    None,
    /// It has a word for it, which may mean something else: `Add rollback support`.
    Possible,
    /// The word begins a clause: `fix: roll back the cache`, or `This reverts the cache` in the body.
    Declared,
}

/// How a revert or a reapplication names its target, from the most reliable way to the least.
///
/// A message often does so in several ways. Only the clues of the best rank that leads to a commit count.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Rank {
    /// The id in the body: `This reverts commit 4f1c2e9`.
    Id,
    /// The title in quotes: `Log in (#7)` in `Revert "Log in (#7)"`.
    QuotedTitle,
    /// The number in that title: `#7`.
    QuotedNumber,
    /// A number or an id right after the word, in the title or the merged branch: `Revert #7`, `revert-7-login`.
    Reference,
    /// The title without quotes: `Log in (#7)` in `revert: Log in (#7) (#9)`.
    Title,
    /// That title without any number: `Log in`.
    PlainTitle,
    /// A number in a line of the body: `Reverts acme/web#7`.
    BodyNumber,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Target {
    /// A pull request. `other_repository` is set if the text names another repository than the followed repository, as `acme/api#7` does.
    Number { number: Number, other_repository: Option<RepositoryHash> },
    /// Up to 16 of the first digits of an id.
    Commit { bytes: [u8; 8], digits: u8 },
    /// A title or a `Change-Id`.
    Text(Key),
}

impl Key {
    /// FNV-1a, which ignores the case of ASCII letters.
    pub(super) fn of<'a>(texts: impl IntoIterator<Item = &'a str>) -> Self {
        let bytes = texts.into_iter().flat_map(|text| text.bytes().chain([0]));
        let step = |hash: u64, byte: u8| (hash ^ u64::from(byte.to_ascii_lowercase())).wrapping_mul(0x100_0000_01b3);
        Self(bytes.fold(0xcbf2_9ce4_8422_2325, step).to_be_bytes())
    }
}

impl RepositoryHash {
    pub(super) fn of(name: &RepositoryName) -> Self {
        Self(NonZeroU32::MIN | u64::from_be_bytes(Key::of([name.as_str()]).0) as u32)
    }
}

impl Target {
    /// Reads 7 to 64 hex digits.
    pub(super) fn commit(digits: &str) -> Option<Self> {
        let (bytes, digits) = ObjectId::parse(digits)?.shortened();
        Some(Self::Commit { bytes, digits })
    }
}

impl Number {
    /// Whether this, as somebody wrote it, can mean the number that a merge has.
    pub(super) fn means(self, own: Self) -> bool {
        self.value == own.value && (self.sign == own.sign || self.sign == Sign::Bare)
    }
}

impl std::fmt::Display for Number {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "{}{}", if self.sign == Sign::Bang { '!' } else { '#' }, self.value)
    }
}
