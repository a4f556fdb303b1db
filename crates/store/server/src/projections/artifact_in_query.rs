//! Artifacts named in the query: `/projection/cursor?artifact_id=acme/web` is `/projections/acme%2Fweb/cursor`.
//!
//! Some proxies decode `%2F` in paths, others `%63`, which changes the meaning of an artifact called `acme/web` or `changes`. They do not
//! touch queries. So each route of one artifact has this second form, which is rewritten to the first before routing.

use http::Uri;
use http::uri::PathAndQuery;
use percent_encoding::percent_encode_byte;
use utoipa::openapi::path::{Operation, Parameter, ParameterIn};
use utoipa::openapi::{OpenApi, RefOr};

use crate::http::error::ApiError;
use crate::http::extract::{Query, any_text};
use crate::parameters;

const ONE: &str = "/projection";
const OF_ALL: &str = "/projections/{artifact_id}";
const PARAMETER: &str = "artifact_id";

parameters! {
    struct Named in Query {
        artifact_id: String = any_text,
    }
}

/// The rewritten URI; `None` if the request does not name its artifact in the query.
pub fn resolve(uri: &Uri) -> Result<Option<Uri>, ApiError> {
    let rest = uri.path().strip_prefix(ONE).filter(|rest| rest.is_empty() || rest.starts_with('/'));
    rest.map(|rest| in_path(uri, rest)).transpose()
}

fn in_path(uri: &Uri, rest: &str) -> Result<Uri, ApiError> {
    let is_name = |pair: &&str| pair.split_once('=').is_some_and(|(name, _)| name == PARAMETER);
    let (names, others): (Vec<&str>, Vec<&str>) = uri.query().unwrap_or_default().split('&').partition(is_name);
    let query = Uri::builder().path_and_query(format!("/?{}", names.join("&"))).build();
    let query = query.map_err(|_| ApiError::bad_request(PARAMETER, "cannot be read"))?;
    let Query(Named { artifact_id }) = Query::of(&query)?;
    if artifact_id.is_empty() {
        return Err(ApiError::bad_request(PARAMETER, "must be given in the query"));
    }
    let mut path = String::from("/projections/");
    path.extend(artifact_id.bytes().map(percent_encode_byte));
    path.push_str(rest);
    let others: Vec<&str> = others.into_iter().filter(|pair| !pair.is_empty()).collect();
    if !others.is_empty() {
        path.push('?');
        path.push_str(&others.join("&"));
    }
    let mut parts = uri.clone().into_parts();
    let path = PathAndQuery::try_from(path).map_err(|_| ApiError::bad_request(PARAMETER, "is too long"))?;
    parts.path_and_query = Some(path);
    Uri::from_parts(parts).map_err(|_| ApiError::bad_request(PARAMETER, "cannot be read"))
}

/// Describes the second way of each route beside the first.
pub fn describe(description: &mut OpenApi) {
    let paths = &mut description.paths.paths;
    let of_one: Vec<_> =
        paths.iter().filter_map(|(path, item)| Some((path.strip_prefix(OF_ALL)?.to_owned(), item.clone()))).collect();
    for (rest, mut item) in of_one {
        for operation in [&mut item.get, &mut item.post, &mut item.delete].into_iter().flatten() {
            name_in_query(operation);
        }
        paths.insert(format!("{ONE}{rest}"), item);
    }
}

fn name_in_query(operation: &mut Operation) {
    if let Some(id) = &mut operation.operation_id {
        id.push_str("_by_query");
    }
    for parameter in operation.parameters.iter_mut().flatten() {
        if let RefOr::T(Parameter { name, parameter_in, .. }) = parameter
            && name == PARAMETER
        {
            *parameter_in = ParameterIn::Query;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn path(uri: &str) -> Result<String, String> {
        let asked: Uri = uri.parse().unwrap();
        resolve(&asked).map(|other| other.unwrap_or(asked).to_string()).map_err(|error| error.problem.detail)
    }

    #[test]
    fn an_artifact_in_the_query_is_the_one_in_the_path() {
        for (uri, expected) in [
            ("/projection?artifact_id=ab", "/projections/%61%62"),
            ("/projection/cursor?artifact_id=a/b", "/projections/%61%2F%62/cursor"),
            ("/projection/cursor?contains=x&artifact_id=%C3%B6+%2B", "/projections/%C3%B6%20%2B/cursor?contains=x"),
            (
                "http://a:1/projection/transitions?limit=1&artifact_id=a&page=p",
                "http://a:1/projections/%61/transitions?limit=1&page=p",
            ),
            ("/projections?limit=1", "/projections?limit=1"),
            ("/projectionist?artifact_id=a", "/projectionist?artifact_id=a"),
        ] {
            assert_eq!(path(uri).as_deref(), Ok(expected), "{uri}");
        }
    }

    #[test]
    fn an_artifact_has_to_be_named_once() {
        for uri in [
            "/projection",
            "/projection/cursor?limit=1",
            "/projection?artifact_id=",
            "/projection?artifact_id=a&artifact_id=b",
        ] {
            assert!(path(uri).unwrap_err().contains("artifact_id"), "{uri}");
        }
    }
}
