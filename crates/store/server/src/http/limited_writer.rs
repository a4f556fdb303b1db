//! Where a limited token can write, as far as the settings tell it without the token itself.

use plimsoll_domain::prefixes::Prefixes;
use serde::{Deserialize, Serialize};

/// An API token that is limited to prefixes, or any token that some rules of an issuer admit.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct LimitedWriter {
    pub(super) prefixes: Vec<String>,
    /// Texts such as `teams/`, after which each token has a folder of its own, which a claim names.
    pub(super) before_folders: Vec<String>,
}

impl LimitedWriter {
    pub(super) fn of(writable: &Prefixes) -> Self {
        Self { prefixes: writable.to_texts().unwrap_or_else(|| vec![String::new()]), before_folders: Vec::new() }
    }

    pub(crate) fn covers(&self, artifact: &str) -> bool {
        self.prefixes.iter().chain(&self.before_folders).any(|prefix| artifact.starts_with(prefix))
    }

    /// Whether it can write this artifact as well as those that it has taken before. The first one in a folder decides the folder.
    pub(crate) fn takes(&mut self, artifact: &str) -> bool {
        if self.prefixes.iter().any(|prefix| artifact.starts_with(prefix)) {
            return true;
        }
        let Some(index) = self.before_folders.iter().position(|before| artifact.starts_with(before)) else {
            return false;
        };
        let before = self.before_folders.swap_remove(index);
        let folder = artifact[before.len()..].split_inclusive('/').next().unwrap_or_default();
        self.prefixes.push(before + folder);
        true
    }
}
