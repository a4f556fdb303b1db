//! Parses the parts of a request. Errors are problem documents, never the framework's own texts.

mod accept;
mod body;
mod callers;
mod condition;
mod json;
mod mistaken_version;
pub mod parameters;
mod percent;
mod request_preferences;

pub use accept::accepted;
pub(crate) use body::unreadable;
pub use body::{BODY_BYTES_MAX, MediaType, announced_bytes, check_media_type, read_up_to, read_whole};
pub use callers::{Operator, TenantReader};
pub(crate) use callers::{ProjectionReader, RateLimit};
pub use condition::{Precondition, matches_none, precondition};
pub(crate) use condition::{check_none_match, expectation, newer_than};
pub use json::from_json;
pub(crate) use json::submission;
pub(crate) use mistaken_version::explain_if_match;
pub use parameters::{NoQuery, Parameters, Query, Texts, any_text, number, optional_header, path, time, true_or_false};
pub(crate) use percent::segment_text;
pub use request_preferences::{IDEMPOTENCY_KEY, RESPOND_ASYNC, Wait, preferred_wait, prefers_async, wants_latest};
pub(crate) use request_preferences::{PREFER, keeps_order, prefers_whole_items, wanted_ack};
