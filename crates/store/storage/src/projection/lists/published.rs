//! Hands the durable changes of a tenant to its index.
//!
//! The syncer has the new heads at hand when it publishes a group, so an index catches up without reading the engine. For a tenant without
//! an index, nothing is kept.

use std::collections::BTreeMap;
use std::mem;

use byteview::ByteView;
use parking_lot::{Mutex, MutexGuard};
use plimsoll_domain::id::TenantId;
use tokio::sync::Notify;

use crate::projection::layout;

/// If an index falls this far behind, its changes are dropped, and it has to be built again.
const WAITING_BYTES_MAX: usize = 64 << 20;

/// The new head of an artifact.
#[derive(Clone)]
pub(super) struct HeadChange {
    pub(super) id: ByteView,
    pub(super) record: ByteView,
}

pub(crate) struct Published {
    state: Mutex<State>,
    /// Notified when changes begin to wait.
    pub(super) arrived: Notify,
}

struct State {
    sequence: u64,
    /// By the name of each tenant that has an index.
    waiting: BTreeMap<Vec<u8>, Waiting>,
}

#[derive(Default)]
struct Waiting {
    changes: Vec<HeadChange>,
    bytes: usize,
}

/// One group that is being published. An index gets all of its changes or none.
pub(crate) struct Publishing<'a> {
    state: MutexGuard<'a, State>,
    arrived: &'a Notify,
}

impl HeadChange {
    pub(super) fn id(&self) -> &str {
        std::str::from_utf8(&self.id).unwrap_or_default()
    }

    pub(super) fn bytes(&self) -> usize {
        size_of::<Self>() + self.id.len() + self.record.len()
    }
}

impl Published {
    pub(crate) fn new(sequence: u64) -> Self {
        Self { state: Mutex::new(State { sequence, waiting: BTreeMap::new() }), arrived: Notify::new() }
    }

    /// Begins to publish the group that ends with a sequence.
    pub(crate) fn begin(&self, sequence: u64) -> Publishing<'_> {
        let mut state = self.state.lock();
        state.sequence = sequence;
        Publishing { state, arrived: &self.arrived }
    }

    /// Keeps a tenant's changes after the sequence that it returns.
    pub(super) fn subscribe(&self, tenant: &TenantId) -> u64 {
        let mut state = self.state.lock();
        state.waiting.insert(tenant.as_str().into(), Waiting::default());
        state.sequence
    }

    pub(super) fn unsubscribe(&self, tenant: &TenantId) {
        let _dropped_without_the_lock = self.state.lock().waiting.remove(tenant.as_str().as_bytes());
    }

    /// A tenant's changes since the last call, and the sequence that they lead to. `None` if some were not kept.
    pub(super) fn take(&self, tenant: &TenantId) -> Option<(Vec<HeadChange>, u64)> {
        let mut state = self.state.lock();
        let waiting = mem::take(state.waiting.get_mut(tenant.as_str().as_bytes())?);
        Some((waiting.changes, state.sequence))
    }

    /// Whether an index of this tenant is behind.
    pub(super) fn has_news(&self, tenant: &TenantId) -> bool {
        self.state.lock().waiting.get(tenant.as_str().as_bytes()).is_none_or(|waiting| !waiting.changes.is_empty())
    }
}

impl Publishing<'_> {
    /// Takes a key of [`layout::head`] with its new value.
    pub(crate) fn add(&mut self, key: &[u8], record: ByteView) {
        if self.state.waiting.is_empty() {
            return;
        }
        let tenant = layout::head_tenant(key);
        let Some(waiting) = self.state.waiting.get_mut(tenant) else { return };
        if waiting.changes.is_empty() {
            self.arrived.notify_one();
        }
        let change = HeadChange { id: ByteView::from(&key[tenant.len() + 1..]), record };
        waiting.bytes += change.bytes();
        waiting.changes.push(change);
        if waiting.bytes > WAITING_BYTES_MAX {
            self.state.waiting.remove(tenant);
        }
    }
}
