//! `[[issuers]]` of the configuration file, and the rules that give a token its rights.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::path::PathBuf;

use plimsoll_domain::id::TenantId;
use plimsoll_domain::ledger::Actor;
use serde_json::Value as Json;
use toml::Value as Toml;

use super::refusal::{Refusal, quoted};
use crate::http::remote_server::Url;
use crate::http::scopes::{Grant, Scopes};
use crate::settings::BrokenRule;
use crate::settings::fields::{self, Fields};
use crate::settings::rules::path;

/// The key of the list in the file.
pub const KEY: &str = "issuers";

const ISSUERS_MAX: usize = 32;
const AUDIENCES_MAX: usize = 32;
const RULES_MAX: usize = 1_024;
const URL_BYTES_MAX: usize = 512;

/// The most bytes of an author in the ledger. A longer claim is cut, and ends in `…`.
const AUTHOR_BYTES_MAX: usize = 64;

/// Every valid token has the issuer and the audience, so a rule on these claims alone would match all tokens.
const COMMON_CLAIMS: [&str; 2] = ["iss", "aud"];

/// OAuth lists scopes in one text, with spaces between them: `"scope": "openid status:read"` (RFC 9068). Some issuers call it `scp`.
const CLAIMS_WITH_WORDS: [&str; 2] = ["scope", "scp"];

/// The payload of a JWT.
pub(super) type Claims = serde_json::Map<String, Json>;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IssuerOptions {
    /// The claim `iss` of its tokens.
    pub(super) url: String,
    /// A token has to be for one of them.
    pub audiences: Vec<String>,
    /// The `typ` that the header of a token must have.
    pub(super) token_type: Option<String>,
    pub(super) keys: KeySource,
    pub(super) ca_file: Option<PathBuf>,
    /// Has the bearer token with which the keys are fetched.
    pub(super) token_file: Option<PathBuf>,
    pub rules: Vec<Rule>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum KeySource {
    /// The URL of a document that names the URL of the keys.
    Discovery(Url),
    Direct(Url),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Rule {
    /// A token has to meet all of them.
    conditions: Vec<Condition>,
    pub tenant: TenantId,
    pub scopes: Scopes,
    author: Author,
}

/// A claim and its value, such as `["kubernetes.io", "namespace"]` and `ci`.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Condition {
    path: Vec<String>,
    value: String,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Author {
    Name(Actor),
    Claim(String),
}

impl IssuerOptions {
    /// The rights that the first matching rule gives.
    pub fn grant(&self, claims: &Claims) -> Result<Grant, Refusal> {
        let matches = |rule: &&Rule| rule.conditions.iter().all(|condition| condition.is_met(claims));
        let Some(rule) = self.rules.iter().find(matches) else {
            return Err(Refusal::NoRule { issuer: self.url.clone(), claims: self.describe(claims) });
        };
        let actor = match &rule.author {
            Author::Name(name) => name.clone(),
            Author::Claim(claim) => {
                claims.get(claim).and_then(actor).ok_or_else(|| Refusal::NoAuthor(claim.clone()))?
            }
        };
        Ok(Grant { tenant: rule.tenant.clone(), actor, scopes: rule.scopes })
    }

    /// The token's values of the claims that the rules compare. The values in the rules stay secret.
    fn describe(&self, claims: &Claims) -> String {
        let paths: BTreeSet<_> =
            self.rules.iter().flat_map(|rule| &rule.conditions).map(|condition| &condition.path).collect();
        let described = paths.into_iter().map(|path| match claim_at(claims, path) {
            Some(claim) => {
                format!("{} is {}", path.join("."), quoted(&text_of(claim).unwrap_or_else(|| claim.to_string())))
            }
            None => format!("{} is missing", path.join(".")),
        });
        described.collect::<Vec<_>>().join(", ")
    }

    /// Warnings about rules that are valid, but hardly do what was meant.
    pub fn warnings(&self) -> impl Iterator<Item = String> {
        let has_star = |rule: &Rule| rule.conditions.iter().any(|condition| condition.value.contains('*'));
        (1..).zip(&self.rules).filter(move |(_, rule)| has_star(rule)).map(|(place, _)| {
            format!(
                "rule {place} of the issuer {} has a `*`, which is no wildcard: claims are compared exactly",
                self.url
            )
        })
    }
}

impl Condition {
    /// A claim that is a list, such as `groups`, has to contain the value.
    fn is_met(&self, claims: &Claims) -> bool {
        let is_equal = |claim: &Json| text_of(claim).is_some_and(|text| text == self.value);
        match claim_at(claims, &self.path) {
            Some(Json::Array(items)) => items.iter().any(is_equal),
            Some(Json::String(text)) if self.is_on_words() => {
                self.value.split(' ').all(|wanted| text.split(' ').any(|word| word == wanted))
            }
            Some(claim) => is_equal(claim),
            None => false,
        }
    }

    fn is_on_words(&self) -> bool {
        let is_of_scopes = matches!(&self.path[..], [name] if CLAIMS_WITH_WORDS.contains(&name.as_str()));
        is_of_scopes && !self.value.trim().is_empty()
    }
}

fn claim_at<'a>(claims: &'a Claims, path: &[String]) -> Option<&'a Json> {
    let (first, rest) = path.split_first()?;
    rest.iter().try_fold(claims.get(first)?, |claim, key| claim.get(key))
}

/// Values are compared as text, because issuers differ in their types: GitLab sends `"ref_protected": "true"`.
fn text_of(claim: &Json) -> Option<String> {
    match claim {
        Json::String(text) => Some(text.clone()),
        Json::Bool(_) | Json::Number(_) => Some(claim.to_string()),
        Json::Null | Json::Array(_) | Json::Object(_) => None,
    }
}

fn actor(claim: &Json) -> Option<Actor> {
    let mut name = text_of(claim)?;
    if name.len() > AUTHOR_BYTES_MAX {
        name.truncate(name.floor_char_boundary(AUTHOR_BYTES_MAX - '…'.len_utf8()));
        name.push('…');
    }
    Actor::parse(name).ok()
}

/// Reads `[[issuers]]`.
pub fn parse(list: &Toml) -> Result<Vec<IssuerOptions>, BrokenRule> {
    let issuers = fields::each("issuer", fields::tables(list, ISSUERS_MAX)?, issuer)?;
    for (place, issuer) in issuers.iter().enumerate() {
        if let Some(before) = issuers[..place].iter().position(|other| other.url == issuer.url) {
            return Err(BrokenRule::from(format!(
                "issuers {} and {} must not have the same url: put all rules, and a list of audiences, into one",
                before + 1,
                place + 1
            )));
        }
    }
    Ok(issuers)
}

fn issuer(table: &Toml) -> Result<IssuerOptions, BrokenRule> {
    let fields = Fields::new(table, &["url", "audience", "token_type", "keys_url", "ca_file", "token_file", "rules"])?;
    let url = fields.required_text("url", short_text)?;
    let keys = match fields.text("keys_url", secure_url)? {
        Some(keys_url) => KeySource::Direct(keys_url),
        None => {
            let discovery = format!("{}/.well-known/openid-configuration", url.trim_end_matches('/'));
            KeySource::Discovery(secure_url(&discovery).map_err(|rule| BrokenRule::new(rule).at("url"))?)
        }
    };
    let audiences = fields.value("audience", audiences)?.ok_or("audience: must be set")?;
    let token_type = fields.text("token_type", short_text)?;
    let rules = fields::each("rule", fields.tables("rules", RULES_MAX)?, rule)?;
    if rules.is_empty() {
        return Err("rules: must have at least one [[issuers.rules]], or no token is accepted".into());
    }
    let ca_file = fields.text("ca_file", path)?;
    let token_file = fields.text("token_file", path)?;
    Ok(IssuerOptions { url, audiences, token_type, keys, ca_file, token_file, rules })
}

fn audiences(value: &Toml) -> Result<Vec<String>, BrokenRule> {
    match value {
        Toml::String(text) => Ok(vec![short_text(text)?]),
        list => fields::texts(list, 1..=AUDIENCES_MAX, |text| short_text(text).ok())
            .ok_or_else(|| format!("must be a text, or a list of 1 to {AUDIENCES_MAX} texts").into()),
    }
}

fn short_text(text: &str) -> Result<String, BrokenRule> {
    let is_valid = (1..=URL_BYTES_MAX).contains(&text.len()) && text.trim() == text && !text.contains(char::is_control);
    if is_valid {
        Ok(text.to_owned())
    } else {
        Err(BrokenRule::from(format!("must have 1 to {URL_BYTES_MAX} bytes, without spaces around them")))
    }
}

/// Keys need TLS: an attacker who replaces them in transit can sign any token.
pub(super) fn secure_url(text: &str) -> Result<Url, &'static str> {
    let is_loopback = |host: &str| {
        host == "localhost"
            || host.trim_matches(['[', ']']).parse::<IpAddr>().is_ok_and(|address| address.is_loopback())
    };
    let url = Url::parse(text).ok().filter(|url| url.is_https() || is_loopback(url.server().0));
    url.ok_or("must be an https:// URL; http:// is allowed only for a loopback address")
}

fn rule(table: &Toml) -> Result<Rule, BrokenRule> {
    let fields = Fields::new(table, &["claims", "tenant", "scopes", "author", "author_claim"]);
    // In TOML, a line that is appended to the file belongs to its last table.
    let fields = fields.map_err(|rule| format!("{rule}. Settings of the node belong above the first [[issuers]]"))?;
    let conditions = fields.value("claims", |claims| match claims {
        Toml::Table(_) => conditions(&[], claims),
        _ => Err(r#"must be a table, such as { repository = "acme/web" }"#.into()),
    })?;
    let conditions = conditions.unwrap_or_default();
    if conditions.iter().all(|condition| COMMON_CLAIMS.contains(&condition.path[0].as_str())) {
        return Err(
            "claims: must name a claim other than iss and aud, or everybody with a token of this issuer gets in".into(),
        );
    }
    let scopes = fields.value("scopes", |list| {
        let names = fields::texts(list, 1.., |name| Some(name.to_owned()));
        let rule = "must be a list of read, write, admin, backup, metrics, projections:read and projections:write";
        names.and_then(|names| names.join("+").parse().ok()).ok_or(rule)
    })?;
    let author = match (fields.text("author", Actor::parse)?, fields.text("author_claim", short_text)?) {
        (Some(_), Some(_)) => return Err("author, author_claim: set only one of them".into()),
        (Some(name), None) => Author::Name(name),
        (None, claim) => Author::Claim(claim.unwrap_or_else(|| "sub".to_owned())),
    };
    let tenant = fields.required_text("tenant", TenantId::parse)?;
    Ok(Rule { conditions, tenant, scopes: scopes.ok_or("scopes: must be set")?, author })
}

/// A table stands for a claim that is an object, and gives a condition for each of its values.
fn conditions(path: &[String], value: &Toml) -> Result<Vec<Condition>, BrokenRule> {
    let condition = |value: String| Ok(vec![Condition { path: path.to_vec(), value }]);
    match value {
        Toml::String(text) => condition(text.clone()),
        Toml::Integer(number) => condition(number.to_string()),
        Toml::Boolean(truth) => condition(truth.to_string()),
        Toml::Table(table) if table.is_empty() && !path.is_empty() => Err(BrokenRule::from(format!(
            "{}: an empty table compares nothing; name a value in it, as in roles.admin.org = \"acme\"",
            path.join(".")
        ))),
        Toml::Table(table) => {
            let nested =
                table.iter().map(|(key, value)| conditions(&[path, std::slice::from_ref(key)].concat(), value));
            Ok(nested.collect::<Result<Vec<_>, _>>()?.concat())
        }
        Toml::Array(_) | Toml::Float(_) | Toml::Datetime(_) => Err(BrokenRule::from(format!(
            "{}: must be a text, a whole number, true or false; write a rule for each value",
            path.join(".")
        ))),
    }
}
