//! What a reader of the log gets to see.

use http::header::WWW_AUTHENTICATE;
use http::{HeaderMap, HeaderValue};
use plimsoll_domain::projection::{RefMark, Selection};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_storage::projection::Logged;
use plimsoll_wire::http::v1::{LoggedWrite, RefName};
use plimsoll_wire::problem::Kind;

use crate::http::access::Caller;
use crate::http::app::App;
use crate::http::error::ApiError;
use crate::projections::routes::amendments::amendments;
use crate::projections::routes::past::{authorize_removed, may_read_removed};
use crate::projections::routes::projection::produced_refs;

const CHALLENGE: HeaderValue = HeaderValue::from_static("Bearer realm=\"plimsoll\"");

pub(super) struct Reader {
    pub(super) caller: Caller,
    /// Whether it gets deletions, the transitions that they hide, and those that are undone.
    sees_removed: bool,
}

impl Reader {
    /// Refuses a selection by something that the caller may not see.
    pub(super) fn new(app: &App, caller: Caller, headers: &HeaderMap, selection: &Selection) -> Result<Self, ApiError> {
        if selection.author.is_some() && !caller.has_token {
            let detail = "only readers with an API token can select writes by author";
            return Err(ApiError::new(Kind::Unauthenticated, detail).header(WWW_AUTHENTICATE, CHALLENGE));
        }
        if selection.is_only_deletions {
            authorize_removed(app, (&caller, headers))?;
            return Ok(Self { caller, sees_removed: true });
        }
        Ok(Self { sees_removed: may_read_removed(app, (&caller, headers))?, caller })
    }

    /// `None` if the reader may not see the write.
    pub(super) fn item(&self, write: &Logged) -> Option<LoggedWrite> {
        let Logged { fact, is_hidden, is_superseded, is_lost, repeats, .. } = write;
        if !self.sees_removed && (*is_hidden || fact.live_transition().is_none()) {
            return None;
        }
        let transition = fact.transition();
        let metadata = transition.map(|transition| transition.metadata.clone()).unwrap_or_default();
        Some(LoggedWrite {
            artifact_id: fact.artifact().to_string(),
            transition_id: transition.map(|transition| transition.id.to_string()),
            author: fact.author().filter(|_| self.caller.has_token).map(ToString::to_string),
            accepted_at: fact.first.time.to_text(),
            stamp: fact.first.to_string(),
            occurred_at: fact.place().occurred_at().map(UnixNanos::to_text),
            status: transition.and_then(|transition| transition.status.as_ref()).map(ToString::to_string),
            since: transition.and_then(|transition| transition.since).map(UnixNanos::to_text),
            attributes: metadata.attributes_json(),
            produced_refs: produced_refs(fact.refs()),
            removed_refs: RefName::marked(&metadata, RefMark::Removed),
            restored_refs: RefName::marked(&metadata, RefMark::Restored),
            title: metadata.title.map(String::from),
            url: metadata.url.map(String::from),
            hidden: *is_hidden,
            superseded: *is_superseded,
            lost: *is_lost,
            amendments: amendments(fact, repeats, &self.caller),
        })
    }
}
