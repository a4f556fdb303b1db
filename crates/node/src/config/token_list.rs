//! The setting `tokens` as one text.
//!
//! Its fields have no names, so a slip can give a valid token that nobody meant, with a word for a secret. Such tokens are refused on any
//! address, unlike those whose secrets are merely short.

use plimsoll_server::http::access::{BearerToken, Scopes};
use plimsoll_server::http::api_token::SECRET_BYTES_SAFE;
use plimsoll_server::settings::BrokenRule;
use plimsoll_server::settings::rules::entries;

use crate::typo::is_typo_of;

pub(super) fn parse(text: &str) -> Result<Vec<BearerToken>, BrokenRule> {
    let tokens = (1..).zip(entries(text)).map(|(place, entry)| {
        let token = entry.parse().map_err(BrokenRule::new);
        let token = if place > 1 && continues_the_scopes(entry) { Err(COMMA_BETWEEN_SCOPES.into()) } else { token };
        token.and_then(|token| check_fields(entry, token)).map_err(|rule| rule.at(format!("token {place}")))
    });
    tokens.collect()
}

const COMMA_BETWEEN_SCOPES: &str = "begins with a scope, so it seems to be the rest of the token before it. A comma separates tokens: join \
                                    scopes with +, as in read+write. If it is a token of its own, add its scopes";

/// In `acme:SECRET:read,write:alice`, the second entry would be a token of the tenant `write` with the secret `alice`.
fn continues_the_scopes(entry: &str) -> bool {
    let is_scope = |text: &str| text.parse::<Scopes>().is_ok();
    match entry.split(':').collect::<Vec<_>>()[..] {
        ["projections", "read" | "write" | "repair", ..] => true,
        [first] => is_scope(first),
        [first, name] => {
            let is_misspelt = || Scopes::from_bits(u16::MAX).names().iter().any(|scope| is_typo_of(first, scope));
            is_scope(first) || !looks_random(name) && (is_misspelt() || is_typo_of(first, "projections"))
        }
        _ => false,
    }
}

fn check_fields(entry: &str, token: BearerToken) -> Result<BearerToken, BrokenRule> {
    let secret = entry.split(':').nth(1).unwrap_or_default();
    if secret == "projections" || secret.parse::<Scopes>().is_ok() {
        return Err("has scopes in place of its secret: write tenant:secret:scopes".into());
    }
    if !token.is_safe() && [token.tenant().as_str(), token.name()].into_iter().any(looks_random) {
        return Err("seems to have its secret in place of its tenant or name: write tenant:secret:scopes:name".into());
    }
    Ok(token)
}

/// Whether a text looks more like a secret than like a name.
fn looks_random(text: &str) -> bool {
    let is_mixed_case = text.contains(char::is_uppercase) && text.contains(char::is_lowercase);
    text.len() >= SECRET_BYTES_SAFE && !text.contains(' ') && (is_mixed_case || text.contains(char::is_numeric))
}
