//! How far the reader of one event stream is: in this node's feed, and in terms that other members understand.
//!
//! A reader's closed time may grow only once the stream has carried the facts that it covers. So the node takes its own closed time
//! together with the end of its feed, and the reader inherits it when the stream has reached that end.

use plimsoll_cluster::cluster::Cluster;
use plimsoll_domain::projection::status_group;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_store::projection::{Bookmark, Change, Changes, ClosedTime, Position};
use plimsoll_wire::http::v1;

use super::origin::{Origin, expanded, gone};
use crate::http::app::App;
use crate::http::error::ApiError;

pub(crate) struct ReaderProgress {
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
    /// Begins at the end of the feed.
    pub(crate) fn now(app: &App) -> Self {
        let next = closed_time_and_end(app);
        let position = Position { sequence: next.1, ..app.projections.position() };
        Self { position, seen: next.0.clone(), next, seen_elsewhere: None }
    }

    pub(crate) fn after(app: &App, bookmark: &Bookmark) -> Result<Self, ApiError> {
        let next = closed_time_and_end(app);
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

    /// The end of the feed when the reader began. Call it before the reader moves.
    pub(super) const fn end_at_start(&self) -> u64 {
        self.next.1
    }

    /// Moves past a page, after its events are written.
    pub(super) fn advance(&mut self, app: &App, page: &Changes) {
        self.position = page.next;
        if page.has_gap {
            self.next.1 = app.projections.position().sequence;
        }
        self.update_seen(app);
    }

    /// Moves past events of the shared feed. A fact that has left a page of that may now be anywhere up to `moved_up_to`.
    pub(super) fn skip_to(&mut self, sequence: u64, moved_up_to: u64) {
        self.position.sequence = sequence;
        self.next.1 = self.next.1.max(moved_up_to);
    }

    /// Call it only at the end of a page. Within one, the event for a fact that was passed may still be to come.
    pub(super) fn update_seen(&mut self, app: &App) {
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

    /// The text of the event for a change, which was read before this call.
    pub(super) fn change_event(&self, app: &App, change: &Change) -> String {
        let version = change.token.to_text();
        let is_retired = change.status.is_none();
        let data = v1::Change {
            artifact_id: change.artifact.to_string(),
            committed_version: (!is_retired).then(|| version.clone()),
            status: change.status.as_ref().map(ToString::to_string),
            group: change.status.as_ref().map(|status| status_group(status.as_str())),
            since: change.since.map(UnixNanos::to_text),
            title: change.metadata.title.as_ref().map(ToString::to_string),
            url: change.metadata.url.as_ref().map(ToString::to_string),
            retired_version: is_retired.then_some(version),
        };
        let data = serde_json::to_string(&data).expect("texts are JSON");
        format!("id: {}\nevent: change\ndata: {data}\n\n", self.bookmark(app, change.position))
    }

    pub(super) fn position_event(&self, app: &App, heartbeat: &v1::FeedHeartbeat) -> String {
        let data = serde_json::to_string(heartbeat).expect("texts and numbers are JSON");
        format!("id: {}\nevent: position\ndata: {data}\n\n", self.bookmark(app, self.position))
    }

    /// The id of an event at a position, whose data was read before this call.
    fn bookmark(&self, app: &App, position: Position) -> Bookmark {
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
