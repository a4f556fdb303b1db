//! Explains the errors for values that are often sent in place of an artifact's version: a git commit or a time.
//!
//! Only the detail of a problem changes, and only after the request has been refused.

use http::HeaderValue;
use plimsoll_wire::problem::Kind;
use serde::Deserialize;
use serde_json::Value;

use crate::http::error::{ApiError, invalid};

const FIELD: &str = "committed_version";

/// What a client has probably sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Mistake {
    Commit,
    Time,
}

impl Mistake {
    fn of(text: &str) -> Option<Self> {
        let text = text.trim();
        if is_date(text) || is_unix_time(text) {
            Some(Self::Time)
        } else if is_commit(text) {
            Some(Self::Commit)
        } else {
            None
        }
    }

    const fn name(self) -> &'static str {
        match self {
            Self::Commit => "a git commit",
            Self::Time => "a time",
        }
    }

    const fn advice(self) -> &'static str {
        match self {
            Self::Commit => "To record the commit, make it a part of transition_id",
            Self::Time => "To say when the transition happened, use occurred_at (RFC 3339)",
        }
    }
}

/// Rewords the error for the transition in `body`, if its `committed_version` is at fault.
pub(super) fn explain_field(error: ApiError, body: &[u8]) -> ApiError {
    #[derive(Deserialize)]
    struct Sent {
        committed_version: Value,
    }
    if error.problem.field.as_deref() != Some(FIELD) {
        return error;
    }
    let Ok(sent) = serde_json::from_slice::<Sent>(body) else { return error };
    let mistake = match sent.committed_version {
        Value::String(text) => Mistake::of(&text),
        Value::Number(number) if is_unix_time(&number.to_string()) => Some(Mistake::Time),
        _ => None,
    };
    let rule = "must be a version that this API has returned (<time>/<node>/<digest>, 69 bytes), or be left out";
    match mistake {
        Some(mistake) => invalid(FIELD, format!("looks like {}, but {rule}. {}", mistake.name(), mistake.advice())),
        None => invalid(FIELD, rule),
    }
}

/// Rewords the error for a malformed or failed `If-Match`, if the header has a commit or a time.
pub(crate) fn explain_if_match(mut error: ApiError, if_match: Option<&HeaderValue>) -> ApiError {
    let is_malformed = error.problem.field.as_deref() == Some("if-match");
    if !is_malformed && error.kind() != Kind::ProjectionMoved {
        return error;
    }
    let Some(text) = if_match.and_then(|value| value.to_str().ok()) else { return error };
    if let Some(mistake) = Mistake::of(text.trim_start_matches("W/").trim_matches('"')) {
        error.problem.detail = format!(
            "if-match looks like {}, but must be * or the artifact's committed_version in double quotes, as in the ETag of \
             its cursor",
            mistake.name()
        );
    }
    error
}

/// Whether the text begins with a date such as `2026-04-22`. A damaged version does too, but it has a slash.
fn is_date(text: &str) -> bool {
    let shape = text.bytes().take(10).map(|byte| if byte.is_ascii_digit() { b'0' } else { byte });
    shape.eq(*b"0000-00-00") && !text.contains('/')
}

/// Whether the text is a recent Unix time in seconds, milliseconds, microseconds or nanoseconds.
fn is_unix_time(text: &str) -> bool {
    let whole = text.split_once('.').map_or(text, |(whole, _)| whole);
    matches!(whole.len(), 10 | 13 | 16 | 19) && whole.bytes().all(|byte| byte.is_ascii_digit())
}

/// Whether the text is a short or full commit id, alone or as in `acme/web@4f1c2e9`.
fn is_commit(text: &str) -> bool {
    let id = text.rsplit_once('@').map_or(text, |(_, id)| id);
    (7..=64).contains(&id.len()) && id.bytes().all(|byte| byte.is_ascii_hexdigit())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commits_and_times_are_told_apart() {
        for text in ["4f1c2e9", "4F1C2E9\n", "1234567", "acme/web@4f1c2e9", &"a1".repeat(20), &"a1".repeat(32)] {
            assert_eq!(Mistake::of(text), Some(Mistake::Commit), "{text}");
        }
        for text in ["2026-04-22", "2026-04-22T18:04:11Z", "2026-04-22 18:04:11 +0200", "1776881051", "1776881051000"] {
            assert_eq!(Mistake::of(text), Some(Mistake::Time), "{text}");
        }
        for text in ["", "7", "v1.2.3", "éééééé", "2026-04-22T18:04:11.000000001+00:00/00c0ffee00c0ffee"] {
            assert_eq!(Mistake::of(text), None, "{text}");
        }
    }
}
