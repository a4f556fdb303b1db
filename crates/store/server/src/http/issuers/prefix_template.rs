//! A prefix of an issuer's rule, which may contain a claim: `teams/{groups}/`.
//!
//! The claim is followed by `/`, and a value with a `/` gives no prefix. So no value reaches into the prefix of another. One leading `/` is
//! dropped first, because Keycloak sends each group as a path.

use plimsoll_domain::id::ArtifactId;
use serde_json::Value as Json;

use super::claims::{Claims, claim_named, missing, text_of};
use super::refusal::quoted;

const BRACES: [char; 2] = ['{', '}'];

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum PrefixTemplate {
    Fixed(ArtifactId),
    WithClaim { before: String, claim: String, after: String },
}

impl PrefixTemplate {
    pub(super) fn parse(text: &str) -> Result<Self, String> {
        let whole = ArtifactId::parse(text).map_err(|rule| rule.to_string())?;
        if !text.contains(BRACES) {
            return Ok(Self::Fixed(whole));
        }
        let parts = text.split_once('{').and_then(|(before, rest)| Some((before, rest.split_once('}')?)));
        let is_plain = |part: &str| !part.contains(BRACES);
        match parts {
            Some((before, (claim, after))) if !claim.is_empty() && [before, claim, after].into_iter().all(is_plain) => {
                if !after.starts_with('/') {
                    return Err(format!("must have a / directly after {{{claim}}}"));
                }
                Ok(Self::WithClaim { before: before.to_owned(), claim: claim.to_owned(), after: after.to_owned() })
            }
            _ => Err("must have at most one claim in braces, as in teams/{groups}/".to_owned()),
        }
    }

    pub(super) fn claim(&self) -> Option<&str> {
        match self {
            Self::Fixed(_) => None,
            Self::WithClaim { claim, .. } => Some(claim),
        }
    }

    /// The text with which all its prefixes begin.
    pub(super) fn start(&self) -> &str {
        match self {
            Self::Fixed(prefix) => prefix.as_str(),
            Self::WithClaim { before, .. } => before,
        }
    }

    /// A claim that is a list gives a prefix for each of its values.
    pub(super) fn prefixes(&self, claims: &Claims) -> Vec<ArtifactId> {
        let (before, claim, after) = match self {
            Self::Fixed(prefix) => return vec![prefix.clone()],
            Self::WithClaim { before, claim, after } => (before, claim, after),
        };
        let values = claim_named(claims, claim).map(values_of).unwrap_or_default();
        values.iter().filter_map(|value| prefix_of(before, value, after).ok()).collect()
    }

    /// Why it gives no prefix for these claims. `None` if it gives one.
    pub(super) fn why_none(&self, claims: &Claims) -> Option<String> {
        let Self::WithClaim { before, claim, after } = self else { return None };
        let Some(found) = claim_named(claims, claim) else {
            return Some(format!("the claim {}", missing(claims, claim)));
        };
        let faults = values_of(found).iter().map(|value| Some((value, prefix_of(before, value, after).err()?)));
        Some(match faults.collect::<Option<Vec<_>>>()?.first() {
            None => format!("the claim {claim} is an empty list"),
            Some((value, fault)) => {
                let value = quoted(&text_of(value).unwrap_or_else(|| value.to_string()));
                format!("no value of the claim {claim} gives a prefix: {value} {fault}")
            }
        })
    }
}

fn values_of(claim: &Json) -> &[Json] {
    match claim {
        Json::Array(items) => items,
        single => std::slice::from_ref(single),
    }
}

/// The error says what is wrong with the value.
fn prefix_of(before: &str, value: &Json, after: &str) -> Result<ArtifactId, &'static str> {
    let text = text_of(value).ok_or("is not a text")?;
    match text.strip_prefix('/').unwrap_or(&text) {
        "" => Err("is empty"),
        name if name.contains('/') => Err("contains a / after its first character"),
        name => {
            ArtifactId::parse(format!("{before}{name}{after}")).map_err(|_| "is too long, or has a control character")
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn prefixes(template: &str, claims: &Json) -> Vec<String> {
        let prefixes = PrefixTemplate::parse(template).unwrap().prefixes(claims.as_object().unwrap());
        prefixes.into_iter().map(String::from).collect()
    }

    #[test]
    fn a_value_never_reaches_into_another_prefix() {
        let groups =
            json!(["web", "", "api/secret", "/", "a\nb", null, ["x"], {"y": 1}, 7, "*", "{sub}", "x".repeat(300)]);
        let found = prefixes("teams/{groups}/", &json!({"groups": groups, "sub": "ann"}));
        assert_eq!(found, ["teams/web/", "teams/7/", "teams/*/", "teams/{sub}/"]);
        assert_eq!(prefixes("teams/{groups}/", &json!({})), [""; 0]);
    }

    /// Keycloak sends full paths by default (projectcapsule/capsule#332).
    #[test]
    fn one_leading_slash_is_dropped() {
        let groups = json!({"groups": ["/web", "/sales/web", "//api", "/api/", "/"]});
        assert_eq!(prefixes("teams/{groups}/", &groups), ["teams/web/"]);
        assert_eq!(prefixes("{team}/", &json!({"team": "/api"})), ["api/"]);
    }

    /// Entra ID replaces a long list of groups with a reference (hashicorp/vault#7510).
    #[test]
    fn the_reason_for_no_prefix_is_the_true_one() {
        let template = PrefixTemplate::parse("teams/{groups}/").unwrap();
        let reason = |claims: Json| template.why_none(claims.as_object().unwrap());
        assert_eq!(reason(json!({"groups": ["a/b", "/web"]})), None);
        for (claims, end) in [
            (json!({}), "the claim groups is missing"),
            (json!({"_claim_names": {"groups": "src1"}}), "too many groups)"),
            (json!({"hasgroups": true}), "too many groups)"),
            (json!({"groups": []}), "the claim groups is an empty list"),
            (json!({"groups": "/"}), r#""/" is empty"#),
            (json!({"groups": ["/sales/web"]}), r#""/sales/web" contains a / after its first character"#),
            (json!({"groups": [{"id": 1}]}), "is not a text"),
        ] {
            let reason = reason(claims).unwrap();
            assert!(reason.ends_with(end), "{reason}");
        }
    }

    #[test]
    fn claims_of_keycloak_auth0_and_kubernetes_are_found() {
        let claims = json!({
            "realm_access": {"roles": ["web"]}, "https://acme.example/team": "api", "kubernetes.io": {"namespace": "ci"},
        });
        assert_eq!(prefixes("{realm_access.roles}/specs/", &claims), ["web/specs/"]);
        assert_eq!(prefixes("team-{https://acme.example/team}/", &claims), ["team-api/"]);
        assert_eq!(prefixes("{kubernetes.io.namespace}/", &claims), ["ci/"]);
    }

    #[test]
    fn a_claim_must_end_a_folder() {
        for wrong in ["", "teams/{groups}", "{groups}-x/", "{a}/{b}/", "{}/", "{a/", "a}/", "{{a}}/"] {
            assert!(PrefixTemplate::parse(wrong).is_err(), "{wrong}");
        }
    }
}
