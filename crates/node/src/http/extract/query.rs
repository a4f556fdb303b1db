//! Paths and query strings.

use std::borrow::Cow;
use std::fmt::Display;

use http::Uri;
use plimsoll_domain::id::{ArtifactId, TextRule};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_wire::problem::Kind;

use crate::http::error::{ApiError, invalid};

/// Limits how much of an unknown name an error repeats.
const NAME_CHARACTERS_MAX: usize = 64;

/// The artifact a path names, in the segment after `/projections/`.
///
/// The router has matched the path as it was sent. So an id may hold an encoded `/`, and one that is named like a
/// route (`changes`, `cursors`, `transitions`) is reached with one of its letters encoded.
pub(crate) fn artifact_in_path(uri: &Uri) -> Result<ArtifactId, ApiError> {
    name_in_path(uri, "/projections/", "artifact_id", ArtifactId::parse)
}

/// Decodes and parses the path segment that follows `after`.
pub(crate) fn name_in_path<Name>(
    uri: &Uri,
    after: &str,
    field: &'static str,
    parse: impl FnOnce(String) -> Result<Name, TextRule>,
) -> Result<Name, ApiError> {
    let text = decode(segment_in_path(uri, after), Plus::IsItself)
        .map_err(|broken| ApiError::bad_request(field, broken.what()))?;
    parse(text.into_owned()).map_err(|rule| invalid(field, rule))
}

/// The segment of a path after a part of it, as it stands there.
pub(crate) fn segment_in_path<'a>(uri: &'a Uri, after: &str) -> &'a str {
    let rest = uri.path().split_once(after).map_or("", |(_, rest)| rest);
    rest.split_once('/').map_or(rest, |(segment, _)| segment)
}

/// Percent-decodes a path segment. It need not be an artifact's id.
pub(crate) fn segment_text(segment: &str) -> Option<Cow<'_, str>> {
    decode(segment, Plus::IsItself).ok()
}

/// The parameters of a query string, all of them known.
pub(crate) struct Query<'a> {
    known: Vec<(&'static str, Cow<'a, str>)>,
    /// Those whose names begin with a prefix, without it.
    with_prefix: Vec<(String, Cow<'a, str>)>,
}

impl<'a> Query<'a> {
    /// Reads a query string that may have the parameters `known`, each once.
    pub(crate) fn parse(uri: &'a Uri, known: &[&'static str]) -> Result<Self, ApiError> {
        Self::parse_with(uri, known, "")
    }

    /// The same, where all names with a prefix are known, too.
    pub(crate) fn parse_with(uri: &'a Uri, known: &[&'static str], prefix: &str) -> Result<Self, ApiError> {
        let (mut parameters, mut with_prefix) = (Vec::new(), Vec::new());
        let pairs = uri.query().unwrap_or_default().split('&').filter(|pair| !pair.is_empty());
        for pair in pairs {
            let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
            let name = decode(name, Plus::IsSpace).map_err(|broken| bad_query(&format!("a name {}", broken.what())))?;
            if let Some(rest) = name.strip_prefix(prefix).filter(|rest| !prefix.is_empty() && !rest.is_empty()) {
                let value =
                    decode(value, Plus::IsSpace).map_err(|broken| ApiError::bad_request(&name, broken.what()))?;
                with_prefix.push((rest.to_owned(), value));
                continue;
            }
            let Some(name) = known.iter().copied().find(|known| *known == name) else {
                return Err(unknown(&name, known));
            };
            if parameters.iter().any(|(other, _)| *other == name) {
                return Err(ApiError::bad_request(name, "stands in the query more than once"));
            }
            let value = decode(value, Plus::IsSpace).map_err(|broken| ApiError::bad_request(name, broken.what()))?;
            parameters.push((name, value));
        }
        Ok(Self { known: parameters, with_prefix })
    }

    /// Refuses every parameter.
    pub(crate) fn none(uri: &Uri) -> Result<(), ApiError> {
        match uri.query() {
            None => Ok(()),
            Some(_) => Query::parse(uri, &[]).map(|_| ()),
        }
    }

    pub(crate) fn get(&self, name: &str) -> Option<&str> {
        self.known.iter().find(|(known, _)| *known == name).map(|(_, value)| &**value)
    }

    /// A parameter that must be given.
    pub(crate) fn required(&self, name: &str) -> Result<&str, ApiError> {
        self.get(name).ok_or_else(|| missing(name))
    }

    /// A parameter as `parse` reads it, whose error is the rule that the text breaks.
    pub(crate) fn parsed<'q, Value, Rule: Display>(
        &'q self,
        name: &str,
        parse: impl FnOnce(&'q str) -> Result<Value, Rule>,
    ) -> Result<Option<Value>, ApiError> {
        self.get(name).map(parse).transpose().map_err(|rule| ApiError::bad_request(name, rule))
    }

    /// The same for one that must be given.
    pub(crate) fn required_as<'q, Value, Rule: Display>(
        &'q self,
        name: &str,
        parse: impl FnOnce(&'q str) -> Result<Value, Rule>,
    ) -> Result<Value, ApiError> {
        self.parsed(name, parse)?.ok_or_else(|| missing(name))
    }

    /// The parameters whose names begin with the prefix, without it.
    pub(crate) fn with_prefix(&self) -> impl Iterator<Item = (&str, &str)> {
        self.with_prefix.iter().map(|(name, value)| (&**name, &**value))
    }
}

/// Reads a whole number in a query.
pub(crate) fn number(text: &str) -> Result<u64, &'static str> {
    text.parse().map_err(|_| "must be a whole number, from 0 to 2^64 - 1")
}

/// Reads a time in a query.
pub(crate) fn time(text: &str) -> Result<UnixNanos, &'static str> {
    UnixNanos::from_rfc3339(text).ok_or("must be a time, as 2027-01-31T00:00:00Z, with a + written as %2B")
}

fn missing(name: &str) -> ApiError {
    ApiError::bad_request(name, "must be given in the query")
}

fn unknown(name: &str, known: &[&str]) -> ApiError {
    let name: String = name.chars().take(NAME_CHARACTERS_MAX).collect();
    let known = if known.is_empty() { "none".to_owned() } else { known.join(", ") };
    bad_query(&format!("there is no parameter {name:?} here; known are: {known}")).in_field(name)
}

fn bad_query(detail: &str) -> ApiError {
    ApiError::new(Kind::BadRequest, format!("the query cannot be read: {detail}"))
}

/// What a `+` stands for: HTML forms write a space so, paths do not.
#[derive(Clone, Copy)]
enum Plus {
    IsItself,
    IsSpace,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Broken {
    Encoding,
    Utf8,
}

impl Broken {
    const fn what(self) -> &'static str {
        match self {
            Self::Encoding => "is not percent-encoded: a '%' needs two hex digits after it",
            Self::Utf8 => "is not UTF-8 when it is percent-decoded",
        }
    }
}

fn decode(text: &str, plus: Plus) -> Result<Cow<'_, str>, Broken> {
    let is_special = |byte: &u8| *byte == b'%' || (*byte == b'+' && matches!(plus, Plus::IsSpace));
    if !text.bytes().any(|byte| is_special(&byte)) {
        return Ok(Cow::Borrowed(text));
    }
    let mut bytes = Vec::with_capacity(text.len());
    let mut rest = text.bytes();
    while let Some(byte) = rest.next() {
        bytes.push(match byte {
            b'%' => {
                let mut digit = || rest.next().and_then(|digit| char::from(digit).to_digit(16)).ok_or(Broken::Encoding);
                u8::try_from(digit()? << 4 | digit()?).map_err(|_| Broken::Encoding)?
            }
            b'+' if is_special(&byte) => b' ',
            other => other,
        });
    }
    String::from_utf8(bytes).map(Cow::Owned).map_err(|_| Broken::Utf8)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn artifact(path: &str) -> Result<String, (Kind, Option<String>)> {
        artifact_in_path(&path.parse().unwrap()).map(String::from).map_err(|error| (error.kind(), error.problem.field))
    }

    #[test]
    fn a_path_names_an_artifact() {
        for (path, expected) in [
            ("/projections/spec-login", "spec-login"),
            ("/projections/acme%2Fweb%20spec/cursor", "acme/web spec"),
            ("/projections/gr%C3%B6%c3%9fe/transitions?limit=1", "größe"),
            ("/projections/a+b", "a+b"),
            ("/projections/%63hanges", "changes"),
            ("/base/projections/x/cursor", "x"),
        ] {
            assert_eq!(artifact(path), Ok(expected.to_owned()), "{path}");
        }
    }

    #[test]
    fn a_path_that_names_none_is_refused() {
        let field = Some("artifact_id".to_owned());
        for path in
            ["/projections/%", "/projections/%4", "/projections/%zz/cursor", "/projections/%ff", "/projections/%+1"]
        {
            assert_eq!(artifact(path), Err((Kind::BadRequest, field.clone())), "{path}");
        }
        for path in ["/projections/%00", "/projections/%0A/cursor", &format!("/projections/{}", "a".repeat(257))] {
            assert_eq!(artifact(path), Err((Kind::InvalidField, field.clone())), "{path}");
        }
    }

    #[test]
    fn a_query_holds_known_parameters_once() {
        let uri: Uri = "/projections?status=in+review%2B&limit=".parse().unwrap();
        let query = Query::parse(&uri, &["status", "limit", "page"]).unwrap();
        assert_eq!((query.get("status"), query.get("limit"), query.get("page")), (Some("in review+"), Some(""), None));
        for (uri, field) in [
            ("/?a=1&a=2", Some("a")),
            ("/?b=1", Some("b")),
            ("/?a=%f", Some("a")),
            ("/?%ff", None),
            ("/?%61=%ff", Some("a")),
        ] {
            let uri = uri.parse().unwrap();
            let error = Query::parse(&uri, &["a"]).err().expect("the query is refused");
            assert_eq!((error.kind(), error.problem.field.as_deref()), (Kind::BadRequest, field), "{uri}");
        }
        assert!(Query::none(&"/?".parse().unwrap()).is_ok());
        assert!(Query::none(&"/?x".parse().unwrap()).is_err());
    }
}
