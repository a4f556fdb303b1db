//! How far this node is with joining or leaving its cluster.
//!
//! A node starts, meets a peer, catches up, and is ready. Later it may leave, or be removed. These are flags and not one enum because
//! they combine: a node that reaches no seed becomes ready without having met a peer, and a leave that fails is rolled back.

use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::SeqCst;

use tokio::sync::{Mutex, RwLock, watch};

/// Every task may read it. Each method that changes it names its caller.
#[derive(Default)]
pub(crate) struct Lifecycle {
    has_contact: AtomicBool,
    ready: watch::Sender<bool>,
    has_joined: AtomicBool,
    is_leaving: AtomicBool,
    has_left: AtomicBool,
    is_stopping: AtomicBool,
    /// Locked for writing during an attempt to leave, from before the files of packages are handed over.
    pub(crate) handover: RwLock<()>,
    /// Held during an attempt to leave, so that the rollback of one attempt cannot lift the fence of another.
    pub(crate) leave_attempt: Mutex<()>,
    /// Held while the roster and these flags are stored, so that an older state cannot replace a newer one.
    pub(crate) storing: Mutex<()>,
}

impl Lifecycle {
    /// Whether the node has seeds, and has never met a peer: it does not know who the members are.
    pub(crate) fn awaits_contact(&self) -> bool {
        !self.has_contact.load(SeqCst)
    }

    /// Called by `admission`, and by `start` for a node that knows members or has no seeds.
    pub(crate) fn set_contacted(&self) {
        self.has_contact.store(true, SeqCst);
    }

    /// Whether the node has caught up with its peers since it started. Never goes back.
    pub(crate) fn is_ready(&self) -> bool {
        *self.ready.borrow()
    }

    pub(crate) fn watch_ready(&self) -> watch::Receiver<bool> {
        self.ready.subscribe()
    }

    /// Called once, by `joining`.
    pub(crate) fn set_ready(&self) {
        self.set_joined();
        self.ready.send_replace(true);
    }

    /// Whether the node was ever ready in this cluster. Survives restarts.
    pub(crate) fn has_joined(&self) -> bool {
        self.has_joined.load(SeqCst)
    }

    /// Called by `start`, and by `init` at the node that starts the cluster.
    pub(crate) fn set_joined(&self) {
        self.has_joined.store(true, SeqCst);
    }

    /// Whether an operator has asked this process to leave, and that has not failed.
    pub(crate) fn is_leaving(&self) -> bool {
        self.is_leaving.load(SeqCst)
    }

    /// Called by `leaving`.
    pub(crate) fn set_leaving(&self, is_leaving: bool) {
        self.is_leaving.store(is_leaving, SeqCst);
    }

    /// Whether the node has left or was removed. Survives restarts, and never goes back.
    pub(crate) fn has_left(&self) -> bool {
        self.has_left.load(SeqCst)
    }

    /// Called by `leaving`, and by `Context::fence_gone`.
    pub(crate) fn set_left(&self) {
        self.has_left.store(true, SeqCst);
    }

    /// Whether the process is about to end. Never goes back.
    pub(crate) fn is_stopping(&self) -> bool {
        self.is_stopping.load(SeqCst)
    }

    /// Called by the owner of the node.
    pub(crate) fn set_stopping(&self) {
        self.is_stopping.store(true, SeqCst);
    }

    /// Whether other members may rely on this node to keep files. A file that arrives during its own handover could be missed.
    pub(crate) fn keeps_files(&self) -> bool {
        self.handover.try_read().is_ok() && self.is_staying() && !self.is_stopping()
    }

    /// Whether the node is a member and is not leaving.
    pub(crate) fn is_staying(&self) -> bool {
        !self.is_leaving() && !self.has_left()
    }
}
