//! How far the reader of one event stream is: in this node's feed, and in terms that other members understand.
//!
//! A reader's closed time may grow only once the stream has carried the facts that it covers. So the node takes its own closed time
//! together with the end of its feed, and the reader inherits it when the stream has reached that end.

use plimsoll_cluster::cluster::Cluster;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_store::projection::{Bookmark, ClosedTime, Position};
use plimsoll_wire::http::v1;

use super::channel::Place;
use super::encoding::EncodedChange;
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
    /// The reader may know versions up to this sequence: an event from the log has the present version, which can be ahead of its fact.
    pub(super) known_up_to: u64,
}

impl ReaderProgress {
    /// Begins at the end of the feed.
    pub(crate) fn now(app: &App) -> Self {
        let next = closed_time_and_end(app);
        let position = Position { sequence: next.1, ..app.projections.position() };
        Self { position, seen: next.0.clone(), known_up_to: next.1, next, seen_elsewhere: None }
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
        let known_up_to = seen_elsewhere.as_ref().map_or(position.sequence, |(_, end)| *end);
        Ok(Self { position, seen, next, seen_elsewhere, known_up_to })
    }

    /// The end of the feed when the reader began. Call it before the reader moves.
    pub(super) const fn end_at_start(&self) -> u64 {
        self.next.1
    }

    pub(super) const fn place(&self) -> Place {
        Place { sent_up_to: self.position.sequence, known_up_to: self.known_up_to }
    }

    /// Whether facts that it has seen elsewhere are still ahead of it.
    pub(super) fn has_facts_to_skip(&self) -> bool {
        self.seen_elsewhere.as_ref().is_some_and(|(_, up_to)| *up_to > self.position.sequence)
    }

    /// Moves past a page, after its events are written.
    pub(super) fn advance(&mut self, app: &App, next: Position, has_gap: bool) {
        self.position = next;
        if has_gap {
            self.next.1 = app.projections.position().sequence;
        }
        self.update_seen(app);
    }

    /// Moves past shared events. A fact that has left their page may now be anywhere up to `moved_up_to`.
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

    /// The events for some changes, which were read before this call.
    pub(super) fn change_events(&self, app: &App, changes: &[&EncodedChange]) -> String {
        let mut id_of = self.ids(app);
        let mut text = String::new();
        for change in changes {
            text.extend(["id: ", &id_of(change.position), "\nevent: change\ndata: ", &change.data, "\n\n"]);
        }
        text
    }

    pub(super) fn position_event(&self, app: &App, heartbeat: &v1::FeedHeartbeat) -> String {
        let data = serde_json::to_string(heartbeat).expect("texts and numbers are JSON");
        format!("id: {}\nevent: position\ndata: {data}\n\n", self.ids(app)(self.position))
    }

    /// Gives the ids of events whose data was read before this call.
    fn ids<'a>(&self, app: &'a App) -> impl FnMut(Position) -> String + 'a {
        let portable = self.seen.clone().zip(app.cluster.as_ref()).map(|(seen, cluster)| cluster.portable(seen));
        let mut bookmark = Bookmark { position: self.position, portable };
        // Other members know only the incarnation.
        let names_run = app.cluster.as_ref().is_none_or(|cluster| cluster.size() == 1);
        move |position| {
            bookmark.position = position;
            if names_run {
                bookmark.position.incarnation = app.projections.run_at(bookmark.end().sequence);
            }
            bookmark.to_string()
        }
    }
}

/// In this order, so that the feed has all that the closed time covers.
fn closed_time_and_end(app: &App) -> (Option<ClosedTime>, u64) {
    let closed = app.cluster.as_ref().and_then(Cluster::closed_time);
    (closed, app.projections.position().sequence)
}
