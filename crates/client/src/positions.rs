//! Reads that wait for a position of the change feed.

use std::time::Duration;

use http::header::IF_NONE_MATCH;

use crate::call::{Call, Client};
use crate::endpoint::push_query;

/// How long one attempt waits. A node that is behind for longer is probably cut off, and the next attempt may reach another.
const POSITION_WAIT: Duration = Duration::from_secs(5);

/// Whether a position of the change feed is valid at every member. It is not if its node ran alone.
#[must_use]
pub fn is_portable(position: &str) -> bool {
    // The others have three parts: node, incarnation and sequence.
    position.split('-').count() > 3
}

impl Client {
    /// A client whose reads of artifacts, histories, cursors and the list have at least what the change feed had at `position`, at
    /// whichever member they arrive. It shares its connections and its memory with this one.
    ///
    /// A member that is behind gets some seconds to catch up, and then the read is retried. A position that is not
    /// [portable](is_portable) is ignored, because only one node knows it.
    #[must_use]
    pub fn at_least(&self, position: &str) -> Self {
        self.with_position(is_portable(position).then(|| position.into()))
    }

    /// Makes a read wait for this client's position, if it has one.
    pub(crate) fn positioned(&self, mut call: Call) -> Call {
        let Some(position) = self.position() else { return call };
        push_query(&mut call.path, "position", position);
        call.awaits_position = true;
        // For a cursor, a wait together with a version would be a long poll.
        if call.wait.is_zero() && !call.headers.contains_key(IF_NONE_MATCH) {
            call.wait_of_each_attempt = POSITION_WAIT;
        }
        call
    }
}
