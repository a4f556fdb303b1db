//! How far the reader of one event stream is: in this node's feed, and in terms that other members understand.
//!
//! A reader's closed time may grow only once the stream has carried the facts that it covers. So the node takes its own closed time
//! together with the end of its feed, and the reader inherits it when the stream has reached that end.

use std::ops::RangeInclusive;
use std::time::Duration;

use plimsoll_cluster::cluster::Cluster;
use plimsoll_domain::timestamp::{Timestamp, UnixNanos};
use plimsoll_storage::projection::{Bookmark, BookmarkWriter, ClosedTime, Position};
use plimsoll_wire::http::v1;

use super::binding::Binding;
use super::cache::Entry;
use super::origin::{Origin, expanded, gone};
use crate::http::app::App;
use crate::http::error::ApiError;

/// Each member corrects the ages of an upgrade by itself. Another member is taken to have finished within this time after this one.
const CORRECTIONS_LAG_MAX: Duration = Duration::from_hours(1);

pub(crate) struct ReaderProgress {
    /// The position up to which the feed was read.
    pub(super) position: Position,
    /// What the reader has seen. `None` where positions are valid only at this node.
    seen: Option<ClosedTime>,
    /// What it has seen once the feed is read up to a sequence.
    next: (Option<ClosedTime>, u64),
    /// What it had seen when it came from another member, and the end that the feed had then. Up to there those facts are passed over.
    seen_elsewhere: Option<(ClosedTime, u64)>,
    /// The facts that stand for corrected ages. Their stamps are old, but the reader may not have seen these versions.
    corrected: Option<RangeInclusive<u64>>,
    binding: Option<Binding>,
}

impl ReaderProgress {
    /// Begins at the end of the feed.
    pub(crate) fn now(app: &App) -> Self {
        let next = closed_time_and_end(app);
        let position = Position { sequence: next.1, ..app.projections.position() };
        Self { position, seen: next.0.clone(), next, seen_elsewhere: None, corrected: None, binding: None }
    }

    /// Begins at the start of the feed, for a reader that wants no fact from before a time.
    pub(crate) fn since(app: &App, time: UnixNanos) -> Self {
        let mut reader = Self::now(app);
        reader.position.sequence = 0;
        if let Some(seen) = &mut reader.seen {
            // A closed time of zero would mean that it is unknown.
            seen.time = seen.time.min(UnixNanos::new(time.get().saturating_sub(1).max(1)));
        }
        reader
    }

    pub(crate) fn after(app: &App, bookmark: &Bookmark) -> Result<Self, ApiError> {
        let next = closed_time_and_end(app);
        let bookmark = &expanded(app, bookmark);
        let mut corrected = app.projections.corrected_ages()?;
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
                corrected.take_if(|corrected| seen.time > corrected.at.after(CORRECTIONS_LAG_MAX));
                let mut position = cluster.first_unseen(seen)?;
                if let Some(corrected) = &corrected {
                    position.sequence = position.sequence.min(corrected.sequences.start() - 1);
                }
                (position, Some((seen.clone(), next.1)))
            }
        };
        let corrected = corrected.map(|corrected| corrected.sequences);
        // If this node is behind, its events take facts away from the reader again, which a later node has to repeat.
        let brought = bookmark.portable.as_ref().map(|portable| portable.seen.clone()).unwrap_or_default();
        let seen = next.0.as_ref().map(|own| own.common(&brought));
        Ok(Self { position, seen, next, seen_elsewhere, corrected, binding: None })
    }

    /// For a position from before the upgrade to 0.2.0. Any age may have been corrected since, and a member that has joined later cannot
    /// tell which. So a reader from another member gets every artifact once.
    pub(crate) fn after_upgrade(app: &App, bookmark: &Bookmark) -> Result<Self, ApiError> {
        let reader = Self::after(app, bookmark)?;
        let starts_over = bookmark.position.node != reader.position.node;
        Ok(if starts_over { Self::since(app, UnixNanos::default()) } else { reader })
    }

    /// Makes the reader's positions valid only for readers that see the same artifacts.
    pub(crate) fn bound_to(self, binding: Binding) -> Self {
        Self { binding: Some(binding), ..self }
    }

    /// Whether the feed had changes for the reader when it began. Call it before the reader moves.
    pub(super) const fn has_backlog(&self) -> bool {
        self.position.sequence < self.next.1
    }

    /// Whether the reader has got this change at another member.
    pub(super) fn has_seen(&self, entry: &Entry) -> bool {
        self.has_seen_fact(entry.sequence, entry.first, entry.last)
    }

    /// The same for the fact with this sequence, and this first and last stamp.
    pub(crate) fn has_seen_fact(&self, sequence: u64, first: Timestamp, last: Timestamp) -> bool {
        let Some((seen, up_to)) = &self.seen_elsewhere else { return false };
        let is_corrected = self.corrected.as_ref().is_some_and(|corrected| corrected.contains(&sequence));
        sequence <= *up_to && seen.covers(first, last) && !is_corrected
    }

    pub(crate) const fn sequence(&self) -> u64 {
        self.position.sequence
    }

    /// The reader's position as text. Call it after reading the data that the reader gets with it.
    pub(crate) fn bookmark(&self, app: &App) -> String {
        let mut text = String::new();
        self.id_writer(app)(self.position.sequence, &mut text);
        text
    }

    /// Moves forward to a sequence. A fact that had left the log before it may now be anywhere up to `moved_up_to`.
    pub(crate) fn advance(&mut self, sequence: u64, moved_up_to: u64) {
        self.position.sequence = self.position.sequence.max(sequence);
        self.next.1 = self.next.1.max(moved_up_to);
    }

    pub(crate) fn update_seen(&mut self, app: &App) {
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

    /// The text of some events, each given by the sequence of its change and its data. The reader has moved past them.
    pub(super) fn change_events(&self, app: &App, events: &[(u64, &str)], text: &mut String) {
        // A reader that stops at an event resumes just before the next one.
        let positions = events.iter().skip(1).map(|(next, _)| next - 1).chain([self.position.sequence]);
        let mut write_id = self.id_writer(app);
        for (sequence, (_, data)) in positions.zip(events) {
            text.push_str("id: ");
            write_id(sequence, text);
            text.extend(["\nevent: change\ndata: ", data, "\n\n"]);
        }
    }

    pub(super) fn position_event(&self, app: &App, heartbeat: &v1::FeedHeartbeat, text: &mut String) {
        let data = serde_json::to_string(heartbeat).expect("texts and numbers are JSON");
        text.extend(["id: ", &self.bookmark(app), "\nevent: position\ndata: ", &data, "\n\n"]);
    }

    /// Writes the ids of events whose data was read before this call.
    fn id_writer(&self, app: &App) -> impl FnMut(u64, &mut String) {
        let portable = self.seen.clone().zip(app.cluster.as_ref()).map(|(seen, cluster)| cluster.portable(seen));
        let mut bookmark = Bookmark { position: self.position, portable };
        // Other members know only the incarnation.
        let names_run = app.cluster.as_ref().is_none_or(|cluster| cluster.size() == 1);
        let binding = self.binding.as_ref().map_or("", Binding::as_str);
        let mut writer = None;
        move |sequence, text| {
            bookmark.position.sequence = sequence;
            let incarnation = bookmark.position.incarnation;
            if names_run {
                bookmark.position.incarnation = app.projections.run_at(bookmark.end().sequence);
            }
            if bookmark.position.incarnation != incarnation {
                writer = None;
            }
            writer.get_or_insert_with(|| BookmarkWriter::new(&bookmark)).write(sequence, text);
            text.push_str(binding);
        }
    }
}

/// In this order, so that the feed has all that the closed time covers.
fn closed_time_and_end(app: &App) -> (Option<ClosedTime>, u64) {
    let closed = app.cluster.as_ref().map(Cluster::closed_time);
    (closed, app.projections.position().sequence)
}
