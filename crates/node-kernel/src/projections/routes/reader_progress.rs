//! How far the reader of one event stream is: in this node's feed, and in terms that other members understand.
//!
//! A reader's closed time may grow only once the stream has carried the facts that it covers. So the node takes its own closed time
//! together with the end of its feed, and the reader inherits it when the stream has reached that end.

use plimsoll_cluster::cluster::Cluster;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_store::projection::{Bookmark, Changes, ClosedTime, Position};

use super::position::{Origin, expanded, gone};
use crate::http::app::App;
use crate::http::error::ApiError;

pub(super) struct ReaderProgress {
    /// The position up to which the feed was read.
    pub(super) position: Position,
    /// What the reader has seen. `None` where positions are valid only at this node.
    seen: Option<ClosedTime>,
    /// What it has seen once the feed is read up to a sequence.
    next: (Option<ClosedTime>, u64),
    /// What it had seen when it came from another member, and the end that the feed had then. Up to there those facts are passed over.
    pub(super) seen_elsewhere: Option<(ClosedTime, u64)>,
}

impl ReaderProgress {
    /// Begins after a bookmark, or else now.
    pub(super) fn begin(app: &App, bookmark: Option<&Bookmark>) -> Result<Self, ApiError> {
        let next = closed_time_and_end(app);
        let Some(bookmark) = bookmark else {
            let position = Position { sequence: next.1, ..app.projections.position() };
            return Ok(Self { position, seen: next.0.clone(), next, seen_elsewhere: None });
        };
        let bookmark = &expanded(app, bookmark);
        let (position, seen_elsewhere) = match Origin::of(app, bookmark)? {
            // The reader may have been in the middle of passing over what it has seen.
            Origin::Here => {
                let position = Position { sequence: bookmark.position.sequence, ..app.projections.position() };
                (position, bookmark.portable.clone().map(|portable| (portable.seen, portable.end)))
            }
            // The stream would tell the whole store as it arrives.
            Origin::Member(cluster, _) if !cluster.is_ready() && next.0.as_ref().is_none_or(ClosedTime::is_unknown) => {
                let detail = "the node is still fetching the data of the other members";
                return Err(ApiError::not_ready(detail));
            }
            Origin::Member(cluster, position) => {
                let seen = position.seen().map_err(gone)?;
                (cluster.first_unseen(seen)?, Some((seen.clone(), next.1)))
            }
        };
        // If this node is behind, its events take facts away from the reader again, which a later node has to repeat.
        let brought = bookmark.portable.as_ref().map(|portable| portable.seen.clone()).unwrap_or_default();
        let seen = next.0.as_ref().map(|own| own.common(&brought));
        Ok(Self { position, seen, next, seen_elsewhere })
    }

    /// Moves past a page, after its events are written.
    pub(super) fn advance(&mut self, app: &App, page: &Changes) {
        self.position = page.next;
        if page.has_gap {
            self.next.1 = app.projections.position().sequence;
        }
        if self.inherit() {
            self.next = closed_time_and_end(app);
            self.inherit();
        }
    }

    fn inherit(&mut self) -> bool {
        let is_reached = self.position.sequence >= self.next.1;
        if is_reached {
            (self.seen, self.seen_elsewhere) = (self.next.0.clone(), None);
        }
        is_reached
    }

    /// Whether other members would pass over the facts stamped up to a time. `None` where they take no position of this node.
    pub(super) fn has_closed(&self, app: &App, time: UnixNanos) -> Option<bool> {
        let (seen, cluster) = self.seen.as_ref().zip(app.cluster.as_ref())?;
        Some(seen.time >= time && cluster.all_members_are_in(seen))
    }

    /// The id of an event at a position, whose data was read before this call.
    pub(super) fn bookmark(&self, app: &App, position: Position) -> Bookmark {
        let portable = self.seen.clone().zip(app.cluster.as_ref()).map(|(seen, cluster)| cluster.portable(seen));
        let mut bookmark = Bookmark { position, portable };
        // Other members know only the incarnation.
        if app.cluster.as_ref().is_none_or(|cluster| cluster.size() == 1) {
            bookmark.position.incarnation = app.projections.run_at(bookmark.end().sequence);
        }
        bookmark
    }
}

/// In this order, so that the feed has all that the closed time covers.
fn closed_time_and_end(app: &App) -> (Option<ClosedTime>, u64) {
    let closed = app.cluster.as_ref().and_then(Cluster::closed_time);
    (closed, app.projections.position().sequence)
}
