//! Reads a selection of writes from a query, or from a body.

use std::fmt::Display;

use plimsoll_domain::id::{Actor, ArtifactId, Author, TextRule, TransitionId};
use plimsoll_domain::prefixes::Prefixes;
use plimsoll_domain::projection::{ExceptAfter, Selection};
use plimsoll_domain::time_span::TimeSpan;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_wire::http::v1::WriteSelection;

use crate::http::error::{ApiError, invalid};
use crate::http::extract::{any_text, true_or_false};
use crate::http::prefix_access::Reader;
use crate::parameters;

const NOT_A_TIME: &str =
    "must be a time or a day, such as 2027-01-31T00:00:00Z or 2027-01-31. In a URL, write a + as %2B";

const UNTIL_BEFORE_SINCE: &str = "must not be before since";

parameters! {
    pub(super) struct Filters in Query {
        /// Only writes that the API token with this name has sent first, or has undone, redone or erased. It needs an API token.
        #[param(value_type = Option<String>, min_length = 1)]
        author: Option<Author> = author_named,
        /// Only writes that a node first accepted at this time or later.
        #[param(value_type = Option<String>, format = DateTime)]
        since: Option<UnixNanos> = start_of,
        /// Only writes that a node first accepted at this time or earlier. A day, a minute or a time without a fraction is included to its end.
        #[param(value_type = Option<String>, format = DateTime)]
        until: Option<UnixNanos> = end_of,
        /// `TIME@NODE,NODE`: leaves out the writes that these nodes first accepted after that time.
        #[param(value_type = Option<String>)]
        except_after: Option<ExceptAfter> = ExceptAfter::parse,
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
    reader.check_prefix(filters.prefix.as_deref().unwrap_or_default())?;
    let selection = Selection {
        author: filters.author,
        since: filters.since,
        until: filters.until,
        except_after: filters.except_after,
        prefix: filters.prefix.unwrap_or_default(),
        within: reader.readable.clone(),
        artifact: filters.artifact_id,
        transition: filters.transition_id,
        is_only_deletions: filters.deletions == Some(true),
        is_only_copies: false,
        includes_remainders: false,
    };
    if has_reversed_times(&selection) {
        return Err(ApiError::bad_request("until", UNTIL_BEFORE_SINCE));
    }
    Ok(selection)
}

/// Unlike a query, it refuses an empty prefix. That is what an unset variable in a script gives, and it would select every artifact.
pub(super) fn from_body(body: &WriteSelection) -> Result<Selection, ApiError> {
    if body.prefix.as_deref() == Some("") {
        return Err(invalid("selection.prefix", "must not be empty"));
    }
    let selection = Selection {
        author: field("author", body.author.as_deref(), author_named)?,
        since: field("since", body.since.as_deref(), start_of)?,
        until: field("until", body.until.as_deref(), end_of)?,
        except_after: field("except_after", body.except_after.as_deref(), ExceptAfter::parse)?,
        prefix: body.prefix.clone().unwrap_or_default(),
        within: Prefixes::ALL,
        artifact: field("artifact_id", body.artifact_id.as_deref(), ArtifactId::parse)?,
        transition: field("transition_id", body.transition_id.as_deref(), TransitionId::parse)?,
        is_only_deletions: body.deletions,
        is_only_copies: false,
        includes_remainders: false,
    };
    if has_reversed_times(&selection) {
        return Err(invalid("selection.until", UNTIL_BEFORE_SINCE));
    }
    Ok(selection)
}

/// A long name is shortened as it was when its token wrote.
pub(crate) fn author_named(name: &str) -> Result<Author, TextRule> {
    Actor::shortened(name).map(Author::from)
}

fn start_of(text: &str) -> Result<UnixNanos, &'static str> {
    TimeSpan::parse(text).map(|span| span.first).ok_or(NOT_A_TIME)
}

fn end_of(text: &str) -> Result<UnixNanos, &'static str> {
    TimeSpan::parse(text).map(|span| span.last).ok_or(NOT_A_TIME)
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
