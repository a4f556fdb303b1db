//! Tells tokens that give access from the other JWTs that an issuer signs with the same keys (RFC 8725, section 3.11).

use jsonwebtoken::Header;

use super::claims::Claims;
use super::refusal::{Refusal, quoted};

/// Values of `typ` that give no access. Issuers name their access tokens in too many ways for a list of those.
const OTHER_TYPES: [&str; 5] =
    ["logout+jwt", "secevent+jwt", "dpop+jwt", "token-introspection+jwt", "oauth-authz-req+jwt"];

/// Keycloak names the kind in the claim `typ`. Its refresh tokens last far longer than its access tokens.
const OTHER_TYPES_IN_CLAIM: [&str; 3] = ["refresh", "offline", "logout"];

/// The key in the claim `events` of a logout token, which need not have a `typ`.
const LOGOUT_EVENT: &str = "http://schemas.openid.net/event/backchannel-logout";

/// `required_type` is the setting `token_type`.
pub(super) fn check(header: &Header, claims: &Claims, required_type: Option<&str>) -> Result<(), Refusal> {
    let own_type = header.typ.as_deref().map(short_type);
    let seen = own_type.as_deref().map_or_else(|| "missing".to_owned(), quoted);
    if let Some(required) = required_type.map(short_type)
        && own_type.as_ref() != Some(&required)
    {
        return Err(Refusal::OtherKind(format!("the `typ` of its header is {seen}, and `token_type` is {required:?}")));
    }
    if own_type.is_some_and(|own| OTHER_TYPES.contains(&own.as_str())) {
        return Err(Refusal::OtherKind(format!("the `typ` of its header is {seen}")));
    }
    if let Some(kind) = claims.get("typ").and_then(|kind| kind.as_str())
        && OTHER_TYPES_IN_CLAIM.contains(&kind.to_ascii_lowercase().as_str())
    {
        return Err(Refusal::OtherKind(format!("its claim `typ` is {}", quoted(kind))));
    }
    if claims.get("events").is_some_and(|events| events.get(LOGOUT_EVENT).is_some()) {
        return Err(Refusal::OtherKind("its claim `events` tells of a logout".to_owned()));
    }
    if claims.get("cnf").is_some_and(|binding| !binding.is_null()) {
        return Err(Refusal::Bound);
    }
    Ok(())
}

/// `at+jwt` for `application/AT+JWT` (RFC 7515, section 4.1.9).
fn short_type(media_type: &str) -> String {
    let media_type = media_type.to_ascii_lowercase();
    media_type.strip_prefix("application/").unwrap_or(&media_type).to_owned()
}
