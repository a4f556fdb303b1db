//! Parses the parts of a request. Errors are problem documents, never the framework's own texts.

mod accept;
mod body;
mod condition;
mod json;
mod query;
mod request_preferences;

pub(crate) use accept::accepted;
pub(crate) use body::{
    MediaType, announced_bytes, check_media_type, read_optional, read_up_to, read_whole, unreadable,
};
pub(crate) use condition::{expectation, expected_version, matches_none};
pub(crate) use json::{from_json, submission};
pub(crate) use query::{Query, artifact_in_path, name_in_path, number, segment_in_path, segment_text, time};
pub(crate) use request_preferences::{
    IDEMPOTENCY_KEY, PLIMSOLL_CONSISTENCY, PREFER, Wait, acknowledgements, command_id, command_id_text, keeps_order,
    preferred_wait, wants_latest,
};
