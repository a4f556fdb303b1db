//! The pages of the log that the feeds of one tenant have read lately.
//!
//! After a restart or an import, thousands of feeds are behind by the same pages. If each decoded them by itself, they would catch up more
//! slowly than new changes come. A page has the changes of all prefixes, because each open page may have a prefix of its own.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use plimsoll_domain::id::{ArtifactId, TenantId};
use plimsoll_domain::timestamp::Timestamp;
use plimsoll_store::error::ReadError;
use plimsoll_store::projection::{ChangeFilter, Interest, Position, Projections};
use tokio::time::Instant;

use super::channel::Place;
use super::encoding::EncodedChange;

/// For all kept pages together.
const BYTES_MAX: usize = 8 << 20;
const PAGES_MAX: usize = 64;

/// Longer than it takes to send a page to ten thousand feeds.
const AGE_MAX: Duration = Duration::from_secs(30);

/// About what the id and the names of the fields add to the data of an event.
const ENVELOPE_BYTES: usize = 160;

#[derive(Default)]
pub(super) struct Backlog {
    /// Oldest first.
    pages: VecDeque<Arc<Page>>,
}

pub(super) struct Page {
    after: u64,
    pub(super) next: Position,
    pub(super) has_gap: bool,
    changes: Vec<EncodedChange>,
    bytes: usize,
    /// Its versions include every change up to this sequence.
    read_at: u64,
    /// They include none after this one.
    pub(super) known_up_to: u64,
    encoded_at: Instant,
}

impl Page {
    /// The changes of a prefix for one write. If more follow in this page, it also returns the sequence of the last one.
    pub(super) fn block_after(
        &self,
        sequence: u64,
        prefix: &str,
        block_bytes: usize,
    ) -> (Vec<&EncodedChange>, Option<u64>) {
        let rest = &self.changes[self.changes.partition_point(|change| change.sequence <= sequence)..];
        let mut block = Vec::new();
        let mut bytes = 0;
        let mut last = sequence;
        for change in rest.iter().filter(|change| change.artifact.as_str().starts_with(prefix)) {
            // The events of one fact stay together.
            if bytes >= block_bytes && change.sequence != last {
                return (block, Some(last));
            }
            block.push(change);
            bytes += change.data.len() + ENVELOPE_BYTES;
            last = change.sequence;
        }
        (block, None)
    }

    fn continues(&self, place: Place) -> bool {
        let covers_place = (self.after..self.next.sequence).contains(&place.sent_up_to);
        covers_place && self.read_at >= place.known_up_to
    }
}

#[derive(Clone, Copy)]
struct UpTo<'a> {
    interest: Interest<'a>,
    sequence: u64,
}

impl ChangeFilter for UpTo<'_> {
    fn wants_fact(&self, tenant: &TenantId, sequence: u64, first: Timestamp, last: Timestamp) -> bool {
        sequence <= self.sequence && self.interest.wants_fact(tenant, sequence, first, last)
    }

    fn wants_artifact(&self, tenant: &TenantId, artifact: &ArtifactId) -> bool {
        self.interest.wants_artifact(tenant, artifact)
    }
}

impl Backlog {
    /// A kept page with which a feed can continue. It may begin before the feed's place.
    pub(super) fn find(&self, interest: Interest<'_>, place: Place) -> Option<Arc<Page>> {
        if private_up_to(interest, place).is_some() {
            return None;
        }
        self.pages.iter().rfind(|page| page.continues(place)).cloned()
    }

    /// Reads the page after a feed's place, and keeps it if other feeds can use it.
    pub(super) async fn read(
        &mut self,
        projections: &Projections,
        interest: Interest<'_>,
        place: Place,
    ) -> Result<Arc<Page>, ReadError> {
        let private_up_to = private_up_to(interest, place);
        let is_shared = private_up_to.is_none();
        let interest = if is_shared { Interest { prefix: "", ..interest } } else { interest };
        let end = projections.position();
        let filter = UpTo { interest, sequence: private_up_to.unwrap_or(u64::MAX) };
        let read = projections.changes(filter, Position { sequence: place.sent_up_to, ..end }).await?;
        let changes = Vec::from_iter(read.artifacts.iter().map(EncodedChange::of));
        let page = Arc::new(Page {
            after: place.sent_up_to,
            next: Position { sequence: read.next.sequence.min(filter.sequence), ..end },
            has_gap: read.has_gap,
            bytes: changes.iter().map(|change| change.data.len()).sum(),
            changes,
            read_at: end.sequence,
            known_up_to: projections.position().sequence,
            encoded_at: Instant::now(),
        });
        if is_shared && page.next.sequence > page.after {
            self.pages.push_back(Arc::clone(&page));
            self.trim();
        }
        Ok(page)
    }

    pub(super) fn trim(&mut self) {
        while let Some(oldest) = self.pages.front() {
            let bytes: usize = self.pages.iter().map(|page| page.bytes).sum();
            if self.pages.len() <= PAGES_MAX && bytes <= BYTES_MAX && oldest.encoded_at.elapsed() <= AGE_MAX {
                return;
            }
            self.pages.pop_front();
        }
    }
}

/// A page that leaves out what one reader has seen elsewhere is of no use to another. So it ends as soon as it can, at this sequence.
fn private_up_to(interest: Interest<'_>, place: Place) -> Option<u64> {
    interest.seen.map(|(_, up_to)| *up_to).filter(|up_to| *up_to > place.sent_up_to)
}
