//! The headers of a write to the ledger: the version that it expects, and its idempotency key.

use http::{HeaderMap, HeaderValue};
use plimsoll_ledger_domain::{CommandId, Expected, IdempotencyKey, Version};
use plimsoll_server::http::error::ApiError;
use plimsoll_server::http::extract::{IDEMPOTENCY_KEY, Precondition, precondition};

/// What the headers of a write expect of its subject, whose entity tag is its version in double quotes.
pub(crate) fn expected_version(headers: &HeaderMap) -> Result<Expected, ApiError> {
    Ok(match precondition(headers)? {
        Precondition::None => Expected::Unsaid,
        Precondition::Present => Expected::Present,
        Precondition::Absent => Expected::Absent,
        Precondition::OneOf(tags) => {
            Expected::OneOf(tags.iter().filter_map(|tag| tag.parse().ok().map(Version::new)).collect())
        }
    })
}

/// The prefix of a command id that the node has generated. 32 hex digits follow.
const DRAWN: &str = "drawn-";

/// The client's name for a command: as it stands, or in double quotes, as a structured header has it (RFC 8941). It may be one that a node has
/// drawn, and told with [`command_id_text`].
pub(crate) fn command_id(headers: &HeaderMap) -> Result<Option<CommandId>, ApiError> {
    let Some(value) = headers.get(&IDEMPOTENCY_KEY) else { return Ok(None) };
    let text = value.to_str().unwrap_or_default();
    let text = text.strip_prefix('"').and_then(|text| text.strip_suffix('"')).unwrap_or(text);
    let drawn = text.strip_prefix(DRAWN).filter(|digits| digits.len() == 32 && !digits.starts_with('+'));
    if let Some(number) = drawn.and_then(|digits| u128::from_str_radix(digits, 16).ok()) {
        return Ok(Some(CommandId::Drawn(number)));
    }
    let key = IdempotencyKey::parse(text).map_err(|rule| ApiError::bad_request("idempotency-key", rule))?;
    Ok(Some(CommandId::Given(key)))
}

/// The name of a command, for the client.
pub(crate) fn command_id_text(id: &CommandId) -> HeaderValue {
    let text = match id {
        CommandId::Given(key) => key.to_string(),
        CommandId::Drawn(number) => format!("{DRAWN}{number:032x}"),
    };
    HeaderValue::try_from(text).expect("a key is visible ASCII")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn headers(lines: &[(&'static str, &str)]) -> HeaderMap {
        lines.iter().map(|(name, value)| (name.parse().unwrap(), value.parse().unwrap())).collect()
    }

    #[test]
    fn a_write_to_the_ledger_may_expect_versions() {
        let one_of = |versions: &[u64]| Expected::OneOf(versions.iter().copied().map(Version::new).collect());
        for (lines, expected) in [
            (vec![], Expected::Unsaid),
            (vec![("if-match", "*")], Expected::Present),
            (vec![("if-none-match", "*")], Expected::Absent),
            (vec![("if-match", "\"3\"")], one_of(&[3])),
            (vec![("if-match", "\"3\", W/\"4\", \"x\"")], one_of(&[3])),
        ] {
            assert_eq!(expected_version(&headers(&lines)).unwrap(), expected, "{lines:?}");
        }
        assert!(expected_version(&headers(&[("if-match", "3")])).is_err());
    }

    fn given(key: &str) -> CommandId {
        CommandId::Given(IdempotencyKey::parse(key).unwrap())
    }

    #[test]
    fn a_key_is_read_with_quotes_or_without() {
        for (line, expected) in [("k-1", Some("k-1")), ("\"k-1\"", Some("k-1")), ("", None), ("\"\"", None)] {
            let id = command_id(&headers(&[("idempotency-key", line)]));
            assert_eq!(id.ok().flatten(), expected.map(given), "{line}");
        }
        assert_eq!(command_id(&HeaderMap::new()).unwrap(), None);
    }

    #[test]
    fn a_generated_idempotency_key_round_trips_through_its_header() {
        for id in [CommandId::Drawn(7), given("drawn-7")] {
            let told = HeaderMap::from_iter([(IDEMPOTENCY_KEY.clone(), command_id_text(&id))]);
            assert_eq!(command_id(&told).unwrap(), Some(id));
        }
    }
}
