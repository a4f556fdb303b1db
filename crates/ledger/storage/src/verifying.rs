//! Compares the stored state with a replay of its events.

use std::collections::BTreeSet;

use plimsoll_domain::id::TenantId;
use plimsoll_domain::projection::Fingerprint;
use plimsoll_ledger_domain::{Sequence, State, StreamHead, Text};
use plimsoll_ledger_wire::record::{EventError, StoredApplied, encode_row, row_hash};

use super::{Ledger, LedgerError, LedgerWriter, layout, unfoldable};

/// How many events are read at once, and about how many bytes of them.
const PAGE: (usize, usize) = (1_000, 1 << 20);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Verified {
    /// How many there are.
    pub events: u64,
    /// The fingerprint of the rows that are folded from them.
    pub folded: Fingerprint,
}

/// Whether the state matches the events.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Verification {
    /// How many events there are, of all tenants.
    pub events: u64,
    /// The fingerprint of the state, as it is kept.
    pub kept: Fingerprint,
    /// The fingerprint of what is folded from the events.
    pub folded: Fingerprint,
}

/// The state of a copy at a moment: the writer goes on after that.
#[derive(Debug, Clone)]
pub struct Moment {
    applied: StoredApplied,
    stream_heads: Vec<(TenantId, StreamHead)>,
}

impl LedgerWriter {
    /// What the copy holds now.
    pub fn moment(&self) -> Result<Moment, LedgerError> {
        Ok(Moment { applied: self.applied().clone(), stream_heads: self.ledger().stream_heads()? })
    }
}

impl Ledger {
    /// Folds all events up to a moment again, and compares. It takes as long as there are many: not for a thread that others wait for.
    ///
    /// # Errors
    /// [`LedgerError`]: an event, or a text that one names, is damaged or not there.
    pub fn verify(&self, Moment { applied, stream_heads }: Moment) -> Result<Verification, LedgerError> {
        let mut folded = Fingerprint::default();
        for (tenant, stream_head) in stream_heads {
            folded = folded.and(self.fold_again(&tenant, stream_head.last)?.folded);
        }
        Ok(Verification { events: applied.events, kept: applied.state, folded })
    }

    /// Folds all events of a tenant again, from the first up to one, in memory.
    ///
    /// # Errors
    /// [`LedgerError`]: an event is damaged, or not there.
    pub fn fold_again(&self, tenant: &TenantId, up_to: Sequence) -> Result<Verified, LedgerError> {
        let mut state = State::default();
        let mut texts = BTreeSet::new();
        let mut after = Sequence::default();
        while after < up_to {
            let page = self.events(tenant, after, PAGE, |_| true)?;
            if page.events.is_empty() {
                return Err(unfoldable(EventError::Damaged(after.next())));
            }
            for event in page.events.iter().filter(|event| event.sequence <= up_to) {
                if event.sequence != after.next() {
                    return Err(unfoldable(EventError::Damaged(after.next())));
                }
                let read = event.event().map_err(unfoldable)?;
                if let Some(Text::Apart { digest, .. }) = read.text()
                    && texts.insert(*digest)
                    && !self.has_text(tenant, digest)?
                {
                    return Err(LedgerError::Text(*digest));
                }
                state.fold(&read);
                after = event.sequence;
            }
        }
        let mut folded = Fingerprint::default();
        for row in state.rows() {
            folded.add_hash(row_hash(&layout::row(tenant, &row.key()), &encode_row(row)));
        }
        Ok(Verified { events: after.number(), folded })
    }
}
