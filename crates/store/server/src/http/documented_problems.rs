//! Describes the problems that a route may answer with. Each route lists its own with [`problems!`](crate::problems).

use std::collections::BTreeMap;

use plimsoll_wire::problem::{self, Kind, Problem};
use utoipa::openapi::content::ContentBuilder;
use utoipa::openapi::example::ExampleBuilder;
use utoipa::openapi::header::HeaderBuilder;
use utoipa::openapi::response::{Response, ResponseBuilder};
use utoipa::openapi::{ObjectBuilder, Ref, RefOr, Type};

use super::error::has_retry_after;

/// Those of every route that looks at projections.
const COMMON: &[Kind] = &[
    Kind::BadRequest,
    Kind::Unauthenticated,
    Kind::Forbidden,
    Kind::MethodNotAllowed,
    Kind::UriTooLong,
    Kind::RateLimited,
    Kind::Internal,
    Kind::NotReady,
    Kind::Overloaded,
    Kind::StorageFailed,
];

/// Those of every route that reads a body of JSON.
pub const JSON_BODY: &[Kind] =
    &[Kind::NotJson, Kind::SlowBody, Kind::TooLarge, Kind::UnsupportedMediaType, Kind::InvalidField];

/// Declares the problems of a route, besides those of every route. `with JSON_BODY` adds those of reading a body.
#[macro_export]
macro_rules! problems {
    ($($(#[$doc:meta])* $visibility:vis $name:ident $(with $group:ident)? $(: $($kind:ident),+)?;)*) => { $(
        $(#[$doc])*
        $visibility struct $name;

        impl utoipa::IntoResponses for $name {
            fn responses() -> $crate::http::documented_problems::Responses {
                $crate::http::documented_problems::responses(&[
                    $($crate::http::documented_problems::$group,)?
                    $(&[$(plimsoll_wire::problem::Kind::$kind),+])?
                ])
            }
        }
    )* };
}

problems! {
    pub OfListing;
}

/// The responses of a route, by status.
pub type Responses = BTreeMap<String, RefOr<Response>>;

/// Begins a reference that only lists problem types, as in `problems:bad-request,not-json`.
const PLACEHOLDER: &str = "problems:";

/// Lists the problems of every route, and these. Describing them would slow the start of each node, so [`component`] does it on demand.
pub fn responses(own: &[&[Kind]]) -> Responses {
    let mut by_status: BTreeMap<u16, Vec<&str>> = BTreeMap::new();
    for kind in [COMMON, &own.concat()].concat() {
        by_status.entry(kind.status()).or_default().push(kind.name());
    }
    let placeholder = |names: Vec<&str>| RefOr::Ref(Ref::new(format!("{PLACEHOLDER}{}", names.join(","))));
    by_status.into_iter().map(|(status, names)| (status.to_string(), placeholder(names))).collect()
}

/// The name and the description of a response of [`responses`], or `None` for any other response.
pub fn component(response: &RefOr<Response>) -> Option<(String, Response)> {
    let RefOr::Ref(reference) = response else { return None };
    let names = reference.ref_location.strip_prefix(PLACEHOLDER)?.split(',');
    let kinds: Vec<Kind> = names.map(Kind::from_name).collect::<Option<_>>()?;
    Some((component_name(&kinds), describe(kinds.first()?.status(), &kinds)))
}

/// The name lists the problem types, as in `BadRequestOrNotJsonError`, so it does not depend on which routes exist.
fn component_name(kinds: &[Kind]) -> String {
    let names: Vec<String> = kinds.iter().map(|kind| kind.name().split('-').map(capitalized).collect()).collect();
    // Every 503 begins with these three.
    let types = names.join("Or").replace("NotReadyOrOverloadedOrStorageFailed", "Unavailable");
    // A code generator may put responses and schemas in one namespace, and `LedgerFormed` is a schema too.
    format!("{types}Error")
}

fn capitalized(word: &str) -> String {
    let mut letters = word.chars();
    let initial = letters.next().map(|letter| letter.to_ascii_uppercase());
    initial.into_iter().chain(letters).collect()
}

fn describe(status: u16, kinds: &[Kind]) -> Response {
    let lines: Vec<String> = kinds.iter().map(|kind| format!("`{}`: {}.", kind.name(), kind.title())).collect();
    let mut content = ContentBuilder::new().schema(Some(Ref::from_schema_name("Problem")));
    for kind in kinds {
        let value = serde_json::to_value(Problem::new(*kind, "The cause of this error, and a way to solve it.")).ok();
        content = content
            .examples_from_iter([(kind.name(), ExampleBuilder::new().summary(kind.title()).value(value).build())]);
    }
    let mut response =
        ResponseBuilder::new().description(lines.join("\n")).content(problem::MEDIA_TYPE, content.build());
    if has_retry_after(status) {
        let seconds = ObjectBuilder::new().schema_type(Type::Integer).minimum(Some(1)).build();
        let header = HeaderBuilder::new()
            .schema(Some(seconds))
            .description(Some("The time to wait before a retry, in seconds."))
            .build();
        response = response.header("Retry-After", header);
    }
    if kinds.contains(&Kind::NotProjected) {
        let header = HeaderBuilder::new().schema(Some(ObjectBuilder::new().schema_type(Type::String).build()));
        let description =
            "In reads of a deleted artifact: its version, in double quotes. The body has it as `retired_version`.";
        response = response.header("ETag", header.description(Some(description)).build());
    }
    response.build()
}
