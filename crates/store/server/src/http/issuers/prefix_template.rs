//! A prefix of an issuer's rule, which may contain a claim: `teams/{groups}/`.
//!
//! The claim is followed by `/`, and a value with a `/` gives no prefix. So no value reaches into the prefix of another.

use plimsoll_domain::id::ArtifactId;
use serde_json::Value as Json;

use super::claims::{Claims, claim_named, text_of};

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
        let values = match claim_named(claims, claim) {
            Some(Json::Array(items)) => items.as_slice(),
            single => single.map(std::slice::from_ref).unwrap_or_default(),
        };
        let names = values.iter().filter_map(text_of).filter(|name| !name.is_empty() && !name.contains('/'));
        names.filter_map(|name| ArtifactId::parse(format!("{before}{name}{after}")).ok()).collect()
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
