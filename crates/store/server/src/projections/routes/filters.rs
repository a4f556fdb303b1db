//! The parameters that select the artifacts of a list, or of its counts.

use std::sync::Arc;

use http::HeaderMap;
use plimsoll_domain::id::Status;
use plimsoll_domain::projection::{
    AttributeFilter, AttributeName, Conditions, GroupFilter, ListFilter, SearchTerm, SearchText,
};
use plimsoll_domain::timestamp::UnixNanos;

use super::past::PastTime;
use super::position::AtLeast;
use crate::http::access::Caller;
use crate::http::app::App;
use crate::http::error::ApiError;
use crate::http::extract::{any_text, time, true_or_false};
use crate::http::prefix_access::Reader;
use crate::parameters;

/// A group can be longer than its status, which has 64 bytes at most: it may end with `(partially)`.
const GROUP_CHARACTERS_MAX: usize = 128;

parameters! {
    pub(super) struct Filters in Query {
        /// Only artifacts with exactly this status. Repeat the parameter for any of several.
        #[param(value_type = Option<Vec<String>>)]
        status: Vec<Status> = Status::parse,
        /// Only artifacts that do not have exactly this status. It can be repeated.
        #[param(value_type = Option<Vec<String>>)]
        except_status: Vec<Status> = Status::parse,
        /// Only artifacts whose status is in this group, such as `accepted`. Any spelling of the group works too. Repeat the parameter for
        /// any of several.
        #[param(value_type = Option<Vec<String>>)]
        group: Vec<GroupFilter> = group,
        /// Only artifacts whose status is not in this group, such as `removed`. It can be repeated.
        #[param(value_type = Option<Vec<String>>)]
        except_group: Vec<GroupFilter> = group,
        /// Only artifacts whose id, title or values of attributes contain each word of this text, in any letter case and Unicode form.
        #[param(value_type = Option<String>)]
        text: Option<SearchTerm> = search_term,
        /// Only artifacts whose id contains this text, in any letter case.
        search: Option<String> = any_text,
        /// `NAME=VALUE`: only artifacts whose attribute has this value, or is a list with it. Numbers and booleans match their JSON. Repeat
        /// the parameter for several conditions, which must all hold.
        #[param(value_type = Option<Vec<String>>)]
        attribute: Vec<AttributeFilter> = AttributeFilter::parse,
        /// `NAME=VALUE`: like `attribute`, but of the values that are given for one name, one is enough.
        #[param(value_type = Option<Vec<String>>)]
        any_attribute: Vec<AttributeFilter> = AttributeFilter::parse,
        /// `NAME=VALUE`: only artifacts that `attribute` would leave out, including those without the attribute. It can be repeated.
        #[param(value_type = Option<Vec<String>>)]
        except_attribute: Vec<AttributeFilter> = AttributeFilter::parse,
        /// Only artifacts that have no value for the attribute with this name. An empty list counts as none. It can be repeated.
        #[param(value_type = Option<Vec<String>>)]
        without_attribute: Vec<AttributeName> = AttributeName::parse,
        /// Only artifacts whose `since` is earlier than this time.
        #[param(value_type = Option<String>, format = DateTime)]
        since_before: Option<UnixNanos> = time,
        /// Only artifacts whose `since` is later than this time.
        #[param(value_type = Option<String>, format = DateTime)]
        since_after: Option<UnixNanos> = time,
        /// With `true`, only artifacts that have lost decisions, and with `false` only the others. It cannot be combined with `as_of`.
        conflicted: Option<bool> = true_or_false,
    }
}

parameters! {
    pub(super) struct Prefix in Query {
        /// Only artifacts whose id begins with this text, byte for byte. End it with `/` for a folder: `specs/` leaves out `specs-old/a`.
        prefix: Option<String> = any_text,
    }
}

fn group(text: &str) -> Result<GroupFilter, &'static str> {
    if text.is_empty() || text.chars().count() > GROUP_CHARACTERS_MAX {
        return Err("must have 1 to 128 characters");
    }
    Ok(GroupFilter::new(text))
}

fn search_term(text: &str) -> Result<SearchTerm, ApiError> {
    Ok(SearchTerm::new(text))
}

/// The artifacts that a request is about.
pub(super) struct Selected {
    pub(super) caller: Caller,
    pub(super) filter: Arc<ListFilter>,
}

/// What all lists and counts take.
pub(super) type Selecting = ((Filters, Prefix), (PastTime, AtLeast));

impl Selected {
    /// Refuses a prefix, or a time, that the reader may not read.
    pub(super) fn new(
        app: &App,
        (reader, headers): (Reader, &HeaderMap),
        (filters, Prefix { prefix }): (Filters, Prefix),
        past: &PastTime,
    ) -> Result<Self, ApiError> {
        let prefix = prefix.unwrap_or_default();
        reader.check_prefix(&prefix)?;
        let as_of = past.authorized(app, (&reader.caller, headers))?;
        if as_of.is_some() && filters.conflicted.is_some() {
            let rule = "cannot be combined with `as_of`, because only the present state has lost decisions";
            return Err(ApiError::bad_request("conflicted", rule));
        }
        let mut conditions = Conditions {
            statuses: filters.status,
            except_statuses: filters.except_status,
            groups: filters.group,
            except_groups: filters.except_group,
            attributes: filters.attribute.into_iter().map(|filter| vec![filter]).collect(),
            except_attributes: filters.except_attribute,
            without_attributes: filters.without_attribute,
        };
        conditions.require_any(filters.any_attribute);
        let filter = ListFilter {
            prefix,
            within: reader.readable,
            conditions,
            text: filters.text,
            search: SearchText::new(filters.search.as_deref()),
            since_before: filters.since_before,
            since_after: filters.since_after,
            conflicted: filters.conflicted,
            as_of: as_of.map(|as_of| as_of.time),
        };
        Ok(Self { caller: reader.caller, filter: Arc::new(filter) })
    }
}
