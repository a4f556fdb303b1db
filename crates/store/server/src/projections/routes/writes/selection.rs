//! Reads a selection of writes from a query, or from a body.

use std::fmt::Display;

use plimsoll_domain::id::{ArtifactId, Author, TransitionId};
use plimsoll_domain::prefixes::Prefixes;
use plimsoll_domain::projection::Selection;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_wire::http::v1::WriteSelection;

use crate::http::error::{ApiError, invalid};
use crate::http::extract::{any_text, time, true_or_false};
use crate::http::prefix_access::Reader;
use crate::parameters;

const UNTIL_BEFORE_SINCE: &str = "must not be before since";

parameters! {
    pub(super) struct Filters in Query {
        /// Only writes that the API token with this name has sent first. It needs an API token.
        #[param(value_type = Option<String>, min_length = 1, max_length = 256)]
        author: Option<Author> = Author::parse,
        /// Only writes that a node first accepted at this time or later.
        #[param(value_type = Option<String>, format = DateTime)]
        since: Option<UnixNanos> = time,
        /// Only writes that a node first accepted at this time or earlier.
        #[param(value_type = Option<String>, format = DateTime)]
        until: Option<UnixNanos> = time,
        /// Only writes to artifacts whose id begins with this text, byte for byte.
        prefix: Option<String> = any_text,
        /// Only writes to this artifact.
        #[param(value_type = Option<String>, min_length = 1, max_length = 256)]
        artifact_id: Option<ArtifactId> = ArtifactId::parse,
        /// Only the transition with this id.
        #[param(value_type = Option<String>, min_length = 1, max_length = 128, pattern = "^[ -~]+$")]
        transition_id: Option<TransitionId> = TransitionId::parse,
        /// With `true`, only deletions.
        deletions: Option<bool> = true_or_false,
    }
}

pub(super) fn from_query(filters: Filters, reader: &Reader) -> Result<Selection, ApiError> {
    if let Some(artifact) = &filters.artifact_id {
        reader.check(artifact)?;
    }
    let selection = Selection {
        author: filters.author,
        since: filters.since,
        until: filters.until,
        prefix: filters.prefix.unwrap_or_default(),
        within: reader.readable.clone(),
        artifact: filters.artifact_id,
        transition: filters.transition_id,
        is_only_deletions: filters.deletions == Some(true),
    };
    if has_reversed_times(&selection) {
        return Err(ApiError::bad_request("until", UNTIL_BEFORE_SINCE));
    }
    Ok(selection)
}

/// Unlike a query, it refuses an empty prefix. That is what an unset variable in a script gives, and it would select every artifact.
pub(super) fn from_body(body: &WriteSelection) -> Result<Selection, ApiError> {
    let rfc3339 = |text| UnixNanos::from_rfc3339(text).ok_or("must be a time, such as 2027-01-31T00:00:00Z");
    if body.prefix.as_deref() == Some("") {
        return Err(invalid("selection.prefix", "must not be empty"));
    }
    let selection = Selection {
        author: field("author", body.author.as_deref(), Author::parse)?,
        since: field("since", body.since.as_deref(), rfc3339)?,
        until: field("until", body.until.as_deref(), rfc3339)?,
        prefix: body.prefix.clone().unwrap_or_default(),
        within: Prefixes::ALL,
        artifact: field("artifact_id", body.artifact_id.as_deref(), ArtifactId::parse)?,
        transition: field("transition_id", body.transition_id.as_deref(), TransitionId::parse)?,
        is_only_deletions: body.deletions,
    };
    if has_reversed_times(&selection) {
        return Err(invalid("selection.until", UNTIL_BEFORE_SINCE));
    }
    Ok(selection)
}

fn field<'a, Value, Rule: Display>(
    name: &str,
    text: Option<&'a str>,
    parse: impl FnOnce(&'a str) -> Result<Value, Rule>,
) -> Result<Option<Value>, ApiError> {
    text.map(parse).transpose().map_err(|rule| invalid(&format!("selection.{name}"), rule))
}

fn has_reversed_times(selection: &Selection) -> bool {
    selection.since.zip(selection.until).is_some_and(|(since, until)| until < since)
}
