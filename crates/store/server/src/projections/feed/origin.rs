//! Finds out which node has given the position that a reader brings.

use plimsoll_cluster::cluster::Cluster;
use plimsoll_cluster::projection::bookmarks::{PeerPosition, Unusable};
use plimsoll_storage::projection::Bookmark;
use plimsoll_wire::problem::Kind;

use crate::http::app::App;
use crate::http::error::ApiError;

/// Which node has given a position.
pub(crate) enum Origin<'a> {
    Here,
    Member(&'a Cluster, PeerPosition<'a>),
}

impl<'a> Origin<'a> {
    pub(crate) fn of(app: &'a App, bookmark: &'a Bookmark) -> Result<Self, ApiError> {
        match &app.cluster {
            _ if app.projections.knows_from_reader(bookmark.end()) => Ok(Self::Here),
            _ if bookmark.position.node == app.projections.identity().node => Err(gone(Unusable::Restored)),
            Some(cluster) => Ok(Self::Member(cluster, cluster.check_peer_position(bookmark).map_err(gone)?)),
            None => Err(gone(Unusable::NoMember)),
        }
    }
}

/// Undoes the abbreviation of departed members.
pub(crate) fn expanded(app: &App, bookmark: &Bookmark) -> Bookmark {
    app.cluster.as_ref().map_or_else(|| bookmark.clone(), |cluster| cluster.expanded(bookmark))
}

pub(crate) fn gone(why: Unusable) -> ApiError {
    ApiError::new(Kind::PositionGone, format!("{why}, or it is cut short: follow from now on, and then read the list"))
}
