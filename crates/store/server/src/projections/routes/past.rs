//! The parameter `as_of`, and who may read what no longer counts.

use http::HeaderMap;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_storage::projection::{AsOf, UnknownArtifacts};
use plimsoll_wire::http::v1::UnknownPast;
use plimsoll_wire::problem::Kind;

use crate::http::access::{Caller, Scope};
use crate::http::app::App;
use crate::http::error::ApiError;
use crate::http::extract::time;
use crate::parameters;

parameters! {
    pub(super) struct PastTime in Query {
        /// The state that the transitions up to this time give, without those that are undone. Versions are the present ones. The setting
        /// `anon_projections` does not allow this without an API token.
        #[param(value_type = Option<String>, format = DateTime)]
        as_of: Option<UnixNanos> = time,
    }
}

impl PastTime {
    /// `None` for a read of the present.
    pub(super) fn authorized(
        &self,
        app: &App,
        (caller, headers): (&Caller, &HeaderMap),
    ) -> Result<Option<AsOf>, ApiError> {
        let Some(time) = self.as_of else { return Ok(None) };
        authorize_removed(app, (caller, headers))?;
        Ok(Some(AsOf { time }))
    }
}

/// Checks that a reader of projections may also read what was deleted or undone, which `anon_projections` does not open.
pub(super) fn authorize_removed(app: &App, (caller, headers): (&Caller, &HeaderMap)) -> Result<(), ApiError> {
    if !caller.has_token {
        app.authorize(headers, Scope::Read)?;
    }
    Ok(())
}

/// The same for a read that leaves those out instead of refusing.
pub(super) fn may_read_removed(app: &App, reader: (&Caller, &HeaderMap)) -> Result<bool, ApiError> {
    match authorize_removed(app, reader) {
        Err(error) if error.kind() == Kind::Unauthenticated => Ok(false),
        outcome => outcome.map(|()| true),
    }
}

pub(super) fn unknown_past(UnknownArtifacts { count, named }: UnknownArtifacts) -> Option<UnknownPast> {
    (count > 0).then(|| UnknownPast { count, artifact_ids: named.into_iter().map(String::from).collect() })
}
