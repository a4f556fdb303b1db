//! Parses the parts of a request. Errors are problem documents, never the framework's own texts.

mod accept;
mod body;
mod callers;
mod condition;
mod json;
pub(crate) mod parameters;
mod percent;
mod request_preferences;

pub(crate) use accept::accepted;
pub(crate) use body::{
    BODY_BYTES_MAX, MediaType, announced_bytes, check_media_type, read_up_to, read_whole, unreadable,
};
pub(crate) use callers::{Operator, ProjectionReader, RetirementReader, TenantReader};
pub(crate) use condition::{check_none_match, expectation, expected_version, matches_none, newer_than};
pub(crate) use json::{from_json, submission};
pub(crate) use parameters::{
    NoQuery, Parameters, Query, Texts, any_text, number, parameters, path, time, true_or_false,
};
pub(crate) use percent::segment_text;
pub(crate) use request_preferences::{
    IDEMPOTENCY_KEY, PREFER, RESPOND_ASYNC, Wait, command_id, command_id_text, keeps_order, preferred_wait,
    prefers_async, wanted_ack, wants_latest,
};
