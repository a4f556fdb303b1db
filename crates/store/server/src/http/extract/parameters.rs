//! The parameters of paths and queries. One declaration with [`crate::parameters!`] gives both their parser and their description.

use std::borrow::Cow;
use std::convert::Infallible;
use std::fmt::Display;

use axum::extract::{FromRequestParts, MatchedPath};
use http::Uri;
use http::request::Parts;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_wire::problem::Kind;
use utoipa::openapi::path::{Parameter, ParameterBuilder, ParameterIn};
use utoipa::openapi::{ObjectBuilder, Required, Type};

use super::percent::{Plus, decode};
use crate::http::error::{ApiError, invalid};

/// Limits how much of an unknown name an error repeats.
const NAME_CHARACTERS_MAX: usize = 64;

/// Declares parameters of the `Path` or the `Query`, each as `name: Type = parser`. One whose type is an `Option` may be missing, and
/// one whose type is a `Vec` may also be repeated.
///
/// A parser takes the decoded text. Its error is the rule that the text breaks, or an [`ApiError`]. Comments and `#[param]` become the
/// description. A struct of the path is an extractor, and those of a query are extracted together by [`Query`].
#[macro_export]
macro_rules! parameters {
    ($(#[$meta:meta])* $visibility:vis struct $name:ident in $place:ident {
        $($(#[$field_meta:meta])* $field:ident: $type:ty = $parser:expr,)+
    }) => {
        $(#[$meta])*
        #[derive(utoipa::IntoParams)]
        #[into_params(parameter_in = $place)]
        $visibility struct $name {
            $($(#[$field_meta])* $visibility $field: $type,)+
        }

        impl $crate::http::extract::Parameters for $name {
            fn names(names: &mut Vec<&'static str>) {
                names.extend([$(stringify!($field)),+]);
            }

            fn read(texts: &$crate::http::extract::Texts<'_>) -> Result<Self, $crate::http::error::ApiError> {
                Ok(Self { $($field: texts.parse(stringify!($field), $parser)?,)+ })
            }
        }

        $crate::parameters!(extract $name from $place);
    };
    (extract $name:ident from Query) => {};
    (extract $name:ident from Path) => {
        impl<State: Sync> axum::extract::FromRequestParts<State> for $name {
            type Rejection = $crate::http::error::ApiError;

            async fn from_request_parts(head: &mut http::request::Parts, _: &State) -> Result<Self, Self::Rejection> {
                $crate::http::extract::path(head)
            }
        }
    };
}

/// Describes a header of text.
pub fn optional_header(name: &str, meaning: &str, schema: ObjectBuilder) -> Parameter {
    let header = ParameterBuilder::new().name(name).parameter_in(ParameterIn::Header).required(Required::False);
    header.description(Some(meaning)).schema(Some(schema.schema_type(Type::String))).build()
}

/// Parameters that are read together.
pub trait Parameters: Sized {
    /// If it has one, all names that begin with it are known too.
    const PREFIX: Option<&str> = None;

    fn names(names: &mut Vec<&'static str>);

    fn read(texts: &Texts<'_>) -> Result<Self, ApiError>;
}

impl Parameters for () {
    fn names(_: &mut Vec<&'static str>) {}

    fn read(_: &Texts<'_>) -> Result<Self, ApiError> {
        Ok(())
    }
}

impl<First: Parameters, Second: Parameters> Parameters for (First, Second) {
    const PREFIX: Option<&str> = if First::PREFIX.is_some() { First::PREFIX } else { Second::PREFIX };

    fn names(names: &mut Vec<&'static str>) {
        First::names(names);
        Second::names(names);
    }

    fn read(texts: &Texts<'_>) -> Result<Self, ApiError> {
        Ok((First::read(texts)?, Second::read(texts)?))
    }
}

/// The whole query of a request. A parameter that is unknown, or given twice although it takes one value, is refused.
pub struct Query<Known>(pub Known);

/// Refuses every parameter.
pub type NoQuery = Query<()>;

impl<Known: Parameters> Query<Known> {
    pub fn of(uri: &Uri) -> Result<Self, ApiError> {
        let mut known = Vec::new();
        Known::names(&mut known);
        Known::read(&query_texts(uri, &known, Known::PREFIX)?).map(Self)
    }
}

/// Decodes a query. Each name must be `known`, or begin with `prefix`.
fn query_texts<'a>(uri: &'a Uri, known: &[&'static str], prefix: Option<&str>) -> Result<Texts<'a>, ApiError> {
    let mut texts = Texts { place: Place::Query, named: Vec::new(), prefixed: Vec::new() };
    for pair in uri.query().unwrap_or_default().split('&').filter(|pair| !pair.is_empty()) {
        let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
        let name = decode(name, Plus::IsSpace).map_err(|rule| bad_query(&format!("a name {rule}")))?;
        let value = decode(value, Plus::IsSpace).map_err(|rule| ApiError::bad_request(&name, rule));
        if let Some(rest) = prefix.and_then(|prefix| name.strip_prefix(prefix)).filter(|rest| !rest.is_empty()) {
            texts.prefixed.push((rest.to_owned(), value?.into_owned()));
            continue;
        }
        let name = known.iter().find(|known| **known == name).ok_or_else(|| unknown(&name, known))?;
        texts.named.push((name, value?));
    }
    Ok(texts)
}

impl<Known: Parameters, State: Sync> FromRequestParts<State> for Query<Known> {
    type Rejection = ApiError;

    async fn from_request_parts(head: &mut Parts, _: &State) -> Result<Self, ApiError> {
        Self::of(&head.uri)
    }
}

/// Reads parameters of the path that the router has matched.
pub fn path<Known: Parameters>(head: &Parts) -> Result<Known, ApiError> {
    let route = head.extensions.get::<MatchedPath>().map_or("", MatchedPath::as_str);
    path_of_route(route, head.uri.path())
}

/// The router matches the path as it was sent. So a name may hold an encoded `/`, and one that is named like a route (`changes`,
/// `cursors`) is reached with one of its letters encoded.
fn path_of_route<Known: Parameters>(route: &str, path: &str) -> Result<Known, ApiError> {
    let mut named = Vec::new();
    for (pattern, segment) in route.split('/').zip(path.split('/')) {
        if let Some(name) = pattern.strip_prefix('{').and_then(|rest| rest.strip_suffix('}')) {
            named.push((name, decode(segment, Plus::IsItself).map_err(|rule| ApiError::bad_request(name, rule))?));
        }
    }
    Known::read(&Texts { place: Place::Path, named, prefixed: Vec::new() })
}

/// The decoded parameters of a path or a query.
pub struct Texts<'a> {
    place: Place,
    named: Vec<(&'a str, Cow<'a, str>)>,
    /// Those whose names begin with [`Parameters::PREFIX`], without it.
    pub prefixed: Vec<(String, String)>,
}

impl Texts<'_> {
    pub fn parse<'a, Value, Declared: Presence<Value>, Error: ParseError>(
        &'a self,
        name: &str,
        parser: impl Fn(&'a str) -> Result<Value, Error>,
    ) -> Result<Declared, ApiError> {
        let texts = self.named.iter().filter(|(known, _)| *known == name);
        Declared::of(name, texts.map(|(_, text)| parser(text).map_err(|error| error.about(name, self.place))))
    }
}

#[derive(Clone, Copy)]
pub enum Place {
    Path,
    Query,
}

/// The declared type of a parameter: `Value` if it is required, `Option<Value>` if it may be missing, and `Vec<Value>` for any number.
pub trait Presence<Value>: Sized {
    fn of(name: &str, values: impl Iterator<Item = Result<Value, ApiError>>) -> Result<Self, ApiError>;
}

impl<Value> Presence<Value> for Value {
    fn of(name: &str, values: impl Iterator<Item = Result<Value, ApiError>>) -> Result<Self, ApiError> {
        <Option<Value> as Presence<Value>>::of(name, values)?
            .ok_or_else(|| ApiError::bad_request(name, "must be given in the query"))
    }
}

impl<Value> Presence<Value> for Option<Value> {
    fn of(name: &str, mut values: impl Iterator<Item = Result<Value, ApiError>>) -> Result<Self, ApiError> {
        let first = values.next();
        if values.next().is_some() {
            return Err(ApiError::bad_request(name, "stands in the query more than once"));
        }
        first.transpose()
    }
}

impl<Value> Presence<Value> for Vec<Value> {
    fn of(_: &str, values: impl Iterator<Item = Result<Value, ApiError>>) -> Result<Self, ApiError> {
        values.collect()
    }
}

/// The error of a parser: the rule that a text breaks, or the whole response.
pub trait ParseError {
    fn about(self, name: &str, place: Place) -> ApiError;
}

impl<Rule: Display> ParseError for Rule {
    fn about(self, name: &str, place: Place) -> ApiError {
        match place {
            Place::Path => invalid(name, self),
            Place::Query => ApiError::bad_request(name, self),
        }
    }
}

impl ParseError for ApiError {
    fn about(self, _: &str, _: Place) -> ApiError {
        self
    }
}

/// The parser that takes any text.
pub fn any_text(text: &str) -> Result<String, Infallible> {
    Ok(text.to_owned())
}

pub fn true_or_false(text: &str) -> Result<bool, &'static str> {
    text.parse().map_err(|_| "must be true or false")
}

pub fn number(text: &str) -> Result<u64, &'static str> {
    text.parse().map_err(|_| "must be a whole number, from 0 to 2^64 - 1")
}

pub fn time(text: &str) -> Result<UnixNanos, &'static str> {
    UnixNanos::from_rfc3339(text).ok_or("must be a time, as 2027-01-31T00:00:00Z, with a + written as %2B")
}

fn unknown(name: &str, known: &[&str]) -> ApiError {
    let name: String = name.chars().take(NAME_CHARACTERS_MAX).collect();
    let known = if known.is_empty() { "none".to_owned() } else { known.join(", ") };
    bad_query(&format!("there is no parameter {name:?} here; known are: {known}")).in_field(name)
}

fn bad_query(detail: &str) -> ApiError {
    ApiError::new(Kind::BadRequest, format!("the query cannot be read: {detail}"))
}

#[cfg(test)]
mod tests {
    use plimsoll_domain::id::ArtifactId;

    use super::*;

    parameters! {
        struct Artifact in Path {
            #[param(value_type = String)]
            artifact_id: ArtifactId = ArtifactId::parse,
        }
    }

    parameters! {
        struct Search in Query {
            a: String = any_text,
            b: Option<u64> = number,
        }
    }

    fn artifact(segment: &str) -> Result<String, (Kind, Option<String>)> {
        let read = path_of_route("/projections/{artifact_id}/cursor", &format!("/projections/{segment}/cursor"));
        read.map(|Artifact { artifact_id }| artifact_id.into()).map_err(|error| (error.kind(), error.problem.field))
    }

    #[test]
    fn a_segment_of_the_path_is_percent_decoded() {
        for (segment, expected) in [
            ("spec-login", "spec-login"),
            ("acme%2Fweb%20spec", "acme/web spec"),
            ("gr%C3%B6%c3%9fe", "größe"),
            ("a+b", "a+b"),
            ("%63hanges", "changes"),
        ] {
            assert_eq!(artifact(segment), Ok(expected.to_owned()), "{segment}");
        }
    }

    #[test]
    fn an_invalid_segment_is_refused_with_its_name() {
        let field = Some("artifact_id".to_owned());
        for segment in ["%", "%4", "%zz", "%ff", "%+1"] {
            assert_eq!(artifact(segment), Err((Kind::BadRequest, field.clone())), "{segment}");
        }
        for segment in ["%00", "%0A", &"a".repeat(257)] {
            assert_eq!(artifact(segment), Err((Kind::InvalidField, field.clone())), "{segment}");
        }
    }

    #[test]
    fn a_query_holds_known_parameters_once() {
        let read = |uri: &str| Query::of(&uri.parse().unwrap()).map(|Query(Search { a, b })| (a, b));
        assert_eq!(read("/?a=in+review%2B").unwrap(), ("in review+".to_owned(), None));
        assert_eq!(read("/?a=&b=7").unwrap(), (String::new(), Some(7)));
        for (uri, field) in [
            ("/", Some("a")),
            ("/?a=1&a=2", Some("a")),
            ("/?a=1&b=x", Some("b")),
            ("/?c=1", Some("c")),
            ("/?a=%f", Some("a")),
            ("/?%ff", None),
            ("/?%61=%ff", Some("a")),
        ] {
            let error = read(uri).unwrap_err();
            assert_eq!((error.kind(), error.problem.field.as_deref()), (Kind::BadRequest, field), "{uri}");
        }
        assert!(NoQuery::of(&"/?".parse().unwrap()).is_ok());
        assert!(NoQuery::of(&"/?x".parse().unwrap()).is_err());
    }
}
