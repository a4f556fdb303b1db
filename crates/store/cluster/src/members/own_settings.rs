//! What a node tells the other members about its settings: hashes of those that must be equal everywhere, and reloads that have failed.
//!
//! Some settings are secrets, so the hashes cross only the peer port. Operators see only the names of the settings that differ.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::timeout;

/// Files on a disk that hangs must not hold up a report.
const RELOAD_TIME_MAX: Duration = Duration::from_millis(500);

#[derive(Default)]
pub struct OwnSettings {
    hashes: Mutex<BTreeMap<&'static str, u64>>,
    /// The error of each setting whose last reload has failed.
    failed_reloads: Mutex<BTreeMap<&'static str, String>>,
    reload_wanted: Notify,
    reloaded: Notify,
}

impl OwnSettings {
    /// `value` must be the same bytes in all releases.
    pub fn set(&self, name: &'static str, value: &[u8]) {
        let hash = blake3::Hasher::new().update(name.as_bytes()).update(value).finalize();
        let hash = u64::from_le_bytes(*hash.as_bytes().first_chunk().expect("a hash has 32 bytes"));
        self.hashes.lock().insert(name, hash);
    }

    /// Has the node read its files now, so that a comparison shows what an operator has just written.
    pub async fn reload_files(&self) {
        let reloaded = self.reloaded.notified();
        self.reload_wanted.notify_one();
        let _timed_out = timeout(RELOAD_TIME_MAX, reloaded).await;
    }

    /// For the task that reads the files: says that it has read them, and returns when it is asked to do so again.
    pub async fn until_next_reload(&self) {
        self.reloaded.notify_waiters();
        self.reload_wanted.notified().await;
    }

    /// Records the outcome of a reload. Logs an error unless it repeats the previous one.
    pub fn record_reload(&self, setting: &'static str, outcome: Result<(), impl Display>) {
        let mut failed = self.failed_reloads.lock();
        let previous = failed.remove(setting);
        let Err(error) = outcome else { return };
        let error = error.to_string();
        if previous.as_ref() != Some(&error) {
            tracing::error!(setting, error, "a reload has failed, so the previous value stays in use");
        }
        failed.insert(setting, error);
    }

    /// The names of the settings whose last reload has failed.
    pub fn failed_reloads(&self) -> Vec<String> {
        self.failed_reloads.lock().keys().map(|name| (*name).to_owned()).collect()
    }

    /// One hash of all settings.
    pub(crate) fn total(&self) -> u64 {
        self.hashes.lock().values().fold(0, |total, hash| total ^ hash)
    }

    pub(crate) fn hashes(&self) -> Vec<(String, u64)> {
        self.hashes.lock().iter().map(|(name, hash)| ((*name).to_owned(), *hash)).collect()
    }

    /// Compares only the settings that both nodes have: a peer may run another release, or only projections.
    pub(crate) fn differences(&self, theirs: &[(String, u64)]) -> BTreeSet<&'static str> {
        let own = self.hashes.lock();
        let differing =
            own.iter().filter(|(name, hash)| theirs.iter().any(|other| other.0 == **name && other.1 != **hash));
        differing.map(|(name, _)| *name).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_settings_that_both_nodes_have_can_differ() {
        let own = OwnSettings::default();
        let theirs = OwnSettings::default();
        for settings in [&own, &theirs] {
            settings.set("retention_s", b"60");
        }
        assert_eq!(own.total(), theirs.total());
        own.set("tokens", b"one");
        own.set("blob_copies", b"3");
        theirs.set("tokens", b"two");
        theirs.set("of_a_later_release", b"1");
        assert_ne!(own.total(), theirs.total());
        assert_eq!(own.differences(&theirs.hashes()), BTreeSet::from(["tokens"]));
    }
}
