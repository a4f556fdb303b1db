//! Reads the claims of a JWT.

use serde_json::Value as Json;

/// The payload of a JWT.
pub(super) type Claims = serde_json::Map<String, Json>;

pub(super) fn claim_at<'a>(claims: &'a Claims, path: &[String]) -> Option<&'a Json> {
    let (first, rest) = path.split_first()?;
    rest.iter().try_fold(claims.get(first)?, |claim, key| claim.get(key))
}

/// Values are compared as text, because issuers differ in their types: GitLab sends `"ref_protected": "true"`.
pub(super) fn text_of(claim: &Json) -> Option<String> {
    match claim {
        Json::String(text) => Some(text.clone()),
        Json::Bool(_) | Json::Number(_) => Some(claim.to_string()),
        Json::Null | Json::Array(_) | Json::Object(_) => None,
    }
}

/// Says that a token lacks a claim. Entra ID leaves out `groups` if they are too many, and marks that in one of two ways.
pub(super) fn missing(claims: &Claims, name: &str) -> String {
    let is_elsewhere = claims.get("_claim_names").is_some_and(|names| names.get(name).is_some());
    if is_elsewhere || (name == "groups" && claims.contains_key("hasgroups")) {
        format!("{name} is missing (the issuer has left it out, as it does for a user who is in too many groups)")
    } else {
        format!("{name} is missing")
    }
}

/// The claim with this name, or else a nested one such as `realm_access.roles`. Names can have dots too, as in `kubernetes.io.namespace`.
pub(super) fn claim_named<'a>(claims: &'a Claims, name: &str) -> Option<&'a Json> {
    let nested = |(dot, _)| claim_named(claims.get(&name[..dot])?.as_object()?, &name[dot + 1..]);
    claims.get(name).or_else(|| name.match_indices('.').find_map(nested))
}
