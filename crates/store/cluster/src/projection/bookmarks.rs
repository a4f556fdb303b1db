//! Translates a position that another member has given to a reader. It finds where to continue in this node's feed, and whether this
//! node has every fact that the reader may have seen.

use std::sync::Arc;
use std::time::Duration;

use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_storage::error::ReadError;
use plimsoll_storage::projection::{Bookmark, ClosedTime, Portable, Position};
use thiserror::Error;
use tokio::time::sleep;

use crate::cluster::Cluster;
use crate::members::roster::Watermark;
use crate::net::link::LinkError;
use crate::projection::anti_entropy::{RunError, fetch_to_tip};
use crate::projection::promises;

/// How often a waiting read looks at the closed time, and tries again to fetch.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// A time that no closed time ever reaches. Positions are released as text, and their format has no other way to say so.
const NEVER_REACHED: UnixNanos = UnixNanos::new(u64::MAX);

/// Why this node cannot tell what the reader of a position has seen.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum Unusable {
    #[error("the position belongs to a node that is not a member of this cluster")]
    NoMember,
    #[error("the position belongs to a node that was restored since")]
    Restored,
    #[error("the position is valid only at its own node, which was alone")]
    NotPortable,
    #[error("the position belongs to a node that had never been in touch with all members")]
    NeverClosed,
}

/// A position of another member.
#[derive(Debug, Clone, Copy)]
pub struct PeerPosition<'a> {
    end: Position,
    portable: &'a Portable,
}

impl<'a> PeerPosition<'a> {
    /// The facts that the reader has seen for certain.
    pub fn seen(self) -> Result<&'a ClosedTime, Unusable> {
        Some(&self.portable.seen).filter(|seen| !seen.is_unknown()).ok_or(Unusable::NeverClosed)
    }
}

impl Cluster {
    /// Up to when this node has every fact, among those that are durable when this returns.
    pub fn closed_time(&self) -> ClosedTime {
        promises::closed_time(&self.context)
    }

    /// Checks a position that this node did not give.
    pub fn check_peer_position<'a>(&self, bookmark: &'a Bookmark) -> Result<PeerPosition<'a>, Unusable> {
        let end = bookmark.end();
        let incarnation = self.context.roster.peer(end.node, |peer| peer.entry.member.incarnation);
        match (incarnation, &bookmark.portable) {
            (None, _) => Err(Unusable::NoMember),
            // The reader may have seen facts that no member has any more.
            (Some(incarnation), _) if incarnation != end.incarnation => Err(Unusable::Restored),
            (_, None) => Err(Unusable::NotPortable),
            (_, Some(portable)) => Ok(PeerPosition { end, portable }),
        }
    }

    /// Whether a closed time includes every member. A member that is missing has joined since, and may have brought old facts.
    pub fn all_members_are_in(&self, closed: &ClosedTime) -> bool {
        closed.includes(self.node())
            && self.context.roster.view_with_departures(|peers, departures| {
                peers.keys().all(|node| closed.includes(*node)) && closed.includes_all(departures.former.ids())
            })
    }

    /// The part of a position that other members can use. `seen` covers the facts that the reader had before this response.
    pub fn portable(&self, seen: ClosedTime) -> Portable {
        let end = self.context.projections.progress();
        // If a member has joined since `seen`, no closed time of the earlier members covers its facts.
        let latest = if self.all_members_are_in(&seen) { end.latest } else { NEVER_REACHED };
        Portable { seen: promises::abbreviated(&self.context, seen), end: end.durable, latest }
    }

    /// A reader's position with all members named again. The other methods need it in that form.
    pub fn expanded(&self, bookmark: &Bookmark) -> Bookmark {
        let roster = &self.context.roster;
        let expand = |portable: Portable| Portable { seen: promises::expanded(roster, portable.seen), ..portable };
        Bookmark { position: bookmark.position, portable: bookmark.portable.clone().map(expand) }
    }

    /// A position in this node's feed before which `seen` covers every fact.
    pub fn first_unseen(&self, seen: &ClosedTime) -> Result<Position, ReadError> {
        let projections = &self.context.projections;
        // Marks go by time alone.
        let sequence = if self.all_members_are_in(seen) { projections.marked_sequence(seen.time)? } else { 0 };
        Ok(Position { sequence, ..projections.position() })
    }

    /// Whether this node is sure to have every fact that the peer had when it gave the position.
    pub fn has_reached(&self, position: PeerPosition<'_>) -> bool {
        let PeerPosition { end, portable: Portable { seen, latest, .. } } = position;
        let covers_end =
            |fetched: Watermark| fetched.incarnation == end.incarnation && fetched.sequence >= end.sequence;
        self.context.roster.peer(end.node, |peer| covers_end(peer.fetched)) == Some(true)
            || promises::closed_time(&self.context).reaches(*latest, seen)
    }

    /// Waits until [`Cluster::has_reached`]. Promises take a heartbeat or two, and do not come while any member is away. So this also
    /// fetches what is missing from the member that gave the position. Cancel-safe.
    pub async fn catch_up_to(&self, position: PeerPosition<'_>) -> Result<(), Unusable> {
        let fetching = async {
            loop {
                match self.fetch(position).await {
                    Ok(()) if self.has_reached(position) => return Ok(()),
                    // Its whole feed is here, and ends before the position.
                    Ok(()) => return Err(Unusable::Restored),
                    Err(error) => {
                        tracing::debug!(peer = %position.end.node, %error, "cannot fetch what a read waits for");
                    }
                }
                sleep(POLL_INTERVAL).await;
            }
        };
        let promised = async {
            while !self.has_reached(position) {
                sleep(POLL_INTERVAL).await;
            }
        };
        tokio::select! {
            biased;
            () = promised => Ok(()),
            fetched = fetching => fetched,
        }
    }

    /// Runs anti-entropy with the member. If the feeds have brought all its facts, that is one round trip.
    async fn fetch(&self, position: PeerPosition<'_>) -> Result<(), RunError> {
        let context = &*self.context;
        let node = position.end.node;
        let fetching = context.roster.peer(node, |peer| Arc::clone(&peer.fetching)).ok_or(LinkError::Ended)?;
        let _turn = fetching.lock().await;
        if self.has_reached(position) {
            return Ok(());
        }
        let link = context.roster.link(node).ok_or(LinkError::Ended)?;
        let fetched = fetch_to_tip(context, &link).await?;
        context.roster.update(node, |peer| peer.fetched = fetched);
        Ok(())
    }
}
