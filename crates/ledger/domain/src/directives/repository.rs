//! Repositories of a forge, under all names that they have had.
//!
//! A forge counts its repositories, and a repository keeps its number when it is renamed or moved to another owner. Directives keep the
//! address that they were written with. So the ledger notes under which addresses it has seen a repository.

use std::sync::Arc;

/// The most addresses that are kept of a repository; the oldest goes first. Events are folded with it, so it must not change.
const ADDRESSES_MAX: usize = 16;

/// The number that a forge gives a repository.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RepositoryId(u64);

impl RepositoryId {
    /// The greatest number: up to there JSON has all of them.
    pub const MAX: u64 = (1 << 53) - 1;

    pub const fn new(number: u64) -> Self {
        Self(number)
    }

    /// Validates a number from outside: `None` if it is over [`RepositoryId::MAX`].
    pub const fn parse(number: u64) -> Option<Self> {
        if number <= Self::MAX { Some(Self(number)) } else { None }
    }

    pub const fn number(self) -> u64 {
        self.0
    }
}

/// A repository and its known addresses.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Repository {
    /// The scheme and host of the forge, as `https://github.com`.
    pub forge: Arc<str>,
    /// Its number at the forge.
    pub id: RepositoryId,
    /// The addresses under which its pull requests were reported, as `https://github.com/acme/web`, in the order of their first reports.
    pub addresses: Vec<Arc<str>>,
}

impl Repository {
    /// Notes an address. Returns whether it is a new one.
    pub(super) fn add_address(&mut self, address: &str) -> bool {
        let is_new = self.addresses.iter().all(|known| &**known != address);
        if is_new {
            self.addresses.push(address.into());
            let surplus = self.addresses.len().saturating_sub(ADDRESSES_MAX);
            self.addresses.drain(..surplus);
        }
        is_new
    }
}
