//! An identity provider for tests: it signs a short-lived token with any claims, and serves its key to the nodes on loopback.
//!
//! Its key lasts as long as the run, so its tokens work nowhere else.

use std::fs;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, anyhow};
use axum::Router;
use axum::routing::get;
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use plimsoll_node::platform::system_time;
use ring::signature::{Ed25519KeyPair, KeyPair as _};
use serde_json::{Map, Value, json};
use tokio::net::TcpListener;
use tokio::task::JoinSet;

use crate::dev::nodes::TENANT;
use crate::failure::Failure;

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
        let public = URL_SAFE_NO_PAD.encode(key.public_key());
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
        let rules = fs::read_to_string(path).map_err(|error| Failure::Config {
            detail: format!("cannot read the rules in {}: {error}", path.display()),
        })?;
        Ok((path.to_owned(), issuer + rules.trim_start_matches('\u{feff}')))
    }

    /// The given claims replace those that the issuer would set.
    pub(super) fn sign(&self, user: &str, claims: Map<String, Value>, lifetime_s: u64) -> String {
        let now = system_time().get() / 1_000_000_000;
        let own = json!({"iss": self.url, "aud": AUDIENCE, "sub": user, "iat": now, "exp": now.saturating_add(lifetime_s), MARK: true});
        let mut payload = own.as_object().cloned().unwrap_or_default();
        payload.extend(claims);
        let header = json!({"alg": "EdDSA", "typ": "JWT", "kid": MARK});
        let signed = [header, payload.into()].map(|part| URL_SAFE_NO_PAD.encode(part.to_string())).join(".");
        format!("{signed}.{}", URL_SAFE_NO_PAD.encode(self.key.sign(signed.as_bytes())))
    }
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
