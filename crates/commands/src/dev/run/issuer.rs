//! An identity provider for tests: it signs a short-lived token with any claims, and serves its key to the nodes on loopback.
//!
//! Its key lasts as long as the run, so its tokens work nowhere else.

use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, anyhow};
use axum::Router;
use axum::routing::get;
use data_encoding::BASE64URL_NOPAD;
use plimsoll_node::platform::system_time;
use ring::signature::{Ed25519KeyPair, KeyPair as _};
use serde_json::{Map, Value, json};
use tokio::net::TcpListener;
use tokio::task::JoinSet;

use crate::dev::nodes::TENANT;
use crate::failure::Failure;
use crate::input::read_text;

const AUDIENCE: &str = "plimsoll";

/// Every token has this claim, because a rule must name one.
const MARK: &str = "dev_run";

pub(super) struct Issuer {
    url: String,
    key: Ed25519KeyPair,
    /// Dropping it ends the server.
    _server: JoinSet<std::io::Result<()>>,
}

impl Issuer {
    pub(super) async fn start() -> anyhow::Result<Self> {
        let mut seed = [0; 32];
        getrandom::fill(&mut seed).ok().context("the system has no random numbers")?;
        let key = Ed25519KeyPair::from_seed_unchecked(&seed).map_err(|error| anyhow!("cannot make a key: {error}"))?;
        let public = BASE64URL_NOPAD.encode(key.public_key().as_ref());
        let keys =
            json!({"keys": [{"kty": "OKP", "crv": "Ed25519", "alg": "EdDSA", "kid": MARK, "x": public}]}).to_string();
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.context("cannot listen on 127.0.0.1")?;
        let url = format!("http://{}", listener.local_addr()?);
        let routes = Router::new().route("/keys", get(async move || keys));
        Ok(Self { url, key, _server: JoinSet::from_iter([axum::serve(listener, routes).into_future()]) })
    }

    /// The file of settings with which a node trusts it. `rules` is a file with `[[issuers.rules]]`.
    pub(super) fn settings(&self, rules: Option<&Path>) -> Result<(PathBuf, String), Failure> {
        let url = &self.url;
        let issuer = format!("[[issuers]]\nurl = '{url}'\naudience = '{AUDIENCE}'\nkeys_url = '{url}/keys'\n");
        let Some(path) = rules else { return Ok(("the rules of dev run".into(), issuer + &usual_rules())) };
        let unusable =
            |cause: String| Failure::Config { detail: format!("cannot use the rules in {}: {cause}", path.display()) };
        let rules = read_text(path).map_err(|error| unusable(error.to_string()))?;
        check_rules(&rules).map_err(unusable)?;
        Ok((path.to_owned(), issuer + &rules))
    }

    /// The given claims replace those that the issuer would set.
    pub(super) fn sign(&self, user: &str, claims: &[(String, Value)], lifetime_s: u64) -> String {
        let now = system_time().get() / 1_000_000_000;
        let own = json!({"iss": self.url, "aud": AUDIENCE, "sub": user, "iat": now, "exp": now.saturating_add(lifetime_s), MARK: true});
        let mut payload = own.as_object().cloned().unwrap_or_default();
        payload.extend(gathered(claims));
        let header = json!({"alg": "EdDSA", "typ": "JWT", "kid": MARK});
        let signed = [header, payload.into()].map(|part| BASE64URL_NOPAD.encode(part.to_string().as_bytes())).join(".");
        format!("{signed}.{}", BASE64URL_NOPAD.encode(self.key.sign(signed.as_bytes()).as_ref()))
    }
}

/// Finds what has to change in a copy of a real cluster's settings. The nodes check the rest.
fn check_rules(text: &str) -> Result<(), String> {
    let file: toml::Table = text.parse().map_err(|error: toml::de::Error| error.to_string())?;
    let Some(rules) = file.get("issuers").and_then(|issuer| issuer.get("rules")?.as_array()) else {
        return Err("the run is the issuer, so the file must have only [[issuers.rules]], and optionally `combine_rules = true` above them".to_owned());
    };
    if !rules.iter().any(|rule| rule.get("tenant").and_then(toml::Value::as_str) == Some(TENANT)) {
        return Err(format!("no rule has `tenant = \"{TENANT}\"`, so no user would see the data of the run"));
    }
    Ok(())
}

/// A claim that is given several times becomes a list.
fn gathered(claims: &[(String, Value)]) -> Map<String, Value> {
    let mut gathered = Map::new();
    for (name, value) in claims {
        match gathered.get_mut(name) {
            None => drop(gathered.insert(name.clone(), value.clone())),
            Some(Value::Array(values)) => values.push(value.clone()),
            Some(first) => *first = json!([first, value]),
        }
    }
    gathered
}

/// Every user reads all artifacts, and writes below `teams/GROUP/` for each of their groups.
fn usual_rules() -> String {
    let rule = format!("[[issuers.rules]]\nclaims.{MARK} = true\ntenant = '{TENANT}'\n");
    format!(
        "combine_rules = true\n\
         {rule}scopes = ['projections:read']\n\
         {rule}scopes = ['projections:write']\nwrite_prefixes = ['teams/{{groups}}/']\n"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_copy_of_real_settings_is_told_what_to_change() {
        assert_eq!(check_rules(&usual_rules()), Ok(()));
        let whole = format!("[[issuers]]\nurl = 'https://id.example'\n{}", usual_rules());
        assert!(check_rules(&whole).unwrap_err().contains("only [[issuers.rules]]"));
        let of_acme = usual_rules().replace("tenant = 'dev'", "tenant = 'acme'");
        assert!(check_rules(&of_acme).unwrap_err().contains(r#"tenant = "dev""#));
    }

    #[test]
    fn a_repeated_claim_is_a_list() {
        let claims = [("groups", "a"), ("role", "b"), ("groups", "c"), ("groups", "d")];
        let claims = gathered(&claims.map(|(name, value)| (name.to_owned(), value.into())));
        assert_eq!(Value::from(claims), json!({"groups": ["a", "c", "d"], "role": "b"}));
    }
}
