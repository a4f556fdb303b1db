//! Counters for the node's metrics.

use std::sync::atomic::{AtomicU64, Ordering};

/// Totals since the node started.
#[derive(Debug, Default)]
pub struct Counters {
    /// Bytes of frames of feeds sent to peers, before encryption.
    pub bytes_sent: Count,
    /// Bytes of frames of feeds taken from peers.
    pub bytes_received: Count,
    pub facts_sent: Count,
    pub facts_received: Count,
    /// The part of `facts_received` that came from another region.
    pub facts_from_afar: Count,
    /// Facts of peers that could not be applied when they arrived.
    pub facts_refused: Count,
    /// Writes without `Plimsoll-Ack` that were acknowledged with one copy, although the region has another member.
    pub writes_answered_alone: Count,
    pub links_made: Count,
    /// Connections to peers that failed or could not be made.
    pub links_failed: Count,
    pub callers_refused: Count,
    /// Probes of members, which are sent only while somebody looks.
    pub probes_sent: Count,
    /// Requests of anti-entropy.
    pub repair_questions: Count,
    /// Facts that came in answer, and that no feed had brought.
    pub repair_facts: Count,
    /// Times all members were asked for a ref that is not known here.
    pub refs_asked: Count,
    /// Read repairs in which a peer knew the ref.
    pub refs_repaired: Count,
}

#[derive(Debug, Default)]
pub struct Count(AtomicU64);

impl Count {
    pub fn add(&self, number: usize) {
        self.0.fetch_add(number as u64, Ordering::Relaxed);
    }

    pub fn get(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }
}
