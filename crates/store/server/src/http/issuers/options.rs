//! `[[issuers]]` of the configuration file, and the rules that give a token its rights.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::path::PathBuf;

use plimsoll_domain::id::{Actor, TenantId};
use plimsoll_domain::prefixes::{PrefixLimits, Prefixes};
use serde_json::Value as Json;
use toml::Value as Toml;

use super::claims::{Claims, claim_at, claim_named, missing, text_of};
use super::prefix_template::PrefixTemplate;
use super::refusal::{Refusal, quoted};
use super::shared::SharedIssuer;
use crate::http::limited_writer::LimitedWriter;
use crate::http::prefix_access::PrefixLists;
use crate::http::remote_server::Url;
use crate::http::scopes::{Grant, Need, SCOPE_NAMES, Scopes, UnusedRule};
use crate::settings::BrokenRule;
use crate::settings::fields::{self, Fields};
use crate::settings::rules::path;

/// The key of the list in the file.
pub const KEY: &str = "issuers";

const ISSUERS_MAX: usize = 32;
const AUDIENCES_MAX: usize = 32;
const RULES_MAX: usize = 1_024;
const URL_BYTES_MAX: usize = 512;

/// Every valid token has the issuer and the audience, so a rule on these claims alone would match all tokens.
const COMMON_CLAIMS: [&str; 2] = ["iss", "aud"];

/// OAuth lists scopes in one text, with spaces between them: `"scope": "openid status:read"` (RFC 9068). Some issuers call it `scp`.
const CLAIMS_WITH_WORDS: [&str; 2] = ["scope", "scp"];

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
    /// Whether the matching rules of one tenant add up. Otherwise only the first applies.
    combines_rules: bool,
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
    prefixes: PrefixLists<PrefixTemplate>,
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
    /// The rights that the matching rules give. The first one decides the tenant and the author.
    pub fn grant(&self, claims: &Claims) -> Result<Grant, Refusal> {
        let mut matching = self.rules.iter().filter(|rule| rule.conditions.iter().all(|one| one.is_met(claims)));
        let Some(first) = matching.next() else {
            return Err(Refusal::NoRule { issuer: self.url.clone(), claims: self.describe(claims) });
        };
        let actor = match &first.author {
            Author::Name(name) => name.clone(),
            Author::Claim(claim) => {
                claim_named(claims, claim).and_then(actor).ok_or_else(|| Refusal::NoAuthor(claim.clone()))?
            }
        };
        let mut later = matching.filter(|rule| rule.tenant == first.tenant);
        let mut grant = first.grant(claims, &actor);
        let without_prefix = |rule: &Rule| UnusedRule::WithoutPrefix(rule.why_no_prefix(claims).into());
        let mut unused_rule = grant.is_none().then(|| without_prefix(first));
        if self.combines_rules {
            for rule in later {
                match (&mut grant, rule.grant(claims, &actor)) {
                    (_, None) => unused_rule = Some(without_prefix(rule)),
                    (Some(grant), Some(added)) => grant.add(&added),
                    (None, added) => grant = added,
                }
            }
        } else if later.next().is_some() {
            unused_rule = Some(UnusedRule::NotTheFirst);
        }
        let mut grant = grant.ok_or_else(|| Refusal::NoPrefix { reason: first.why_no_prefix(claims) })?;
        grant.unused_rule = unused_rule;
        Ok(grant)
    }

    /// The limited tokens of this issuer that may have written as an author. A claim can give any name.
    pub(super) fn limited_writers(&self, tenant: &TenantId, author: &str) -> Vec<LimitedWriter> {
        let rules = Vec::from_iter(self.rules.iter().filter(|rule| rule.tenant == *tenant));
        let mut writers = Vec::new();
        for (index, first) in rules.iter().enumerate() {
            let applied = if self.combines_rules { &rules[index..] } else { &rules[index..=index] };
            let has_other_name = matches!(&first.author, Author::Name(name) if name.as_str() != author);
            if !has_other_name && applied.iter().any(|rule| rule.templates().next().is_some()) {
                let mut writer = LimitedWriter::default();
                applied.iter().for_each(|rule| rule.add_to(&mut writer, &first.author));
                writers.push(writer);
            }
            // Its writer has the rights of all later rules.
            if self.combines_rules && matches!(first.author, Author::Claim(_)) {
                break;
            }
        }
        writers
    }

    /// The token's values of the claims that the rules compare. The values in the rules stay secret.
    fn describe(&self, claims: &Claims) -> String {
        let paths: BTreeSet<_> =
            self.rules.iter().flat_map(|rule| &rule.conditions).map(|condition| &condition.path).collect();
        let described = paths.into_iter().map(|path| match claim_at(claims, path) {
            Some(claim) => {
                format!("{} is {}", path.join("."), quoted(&text_of(claim).unwrap_or_else(|| claim.to_string())))
            }
            None => missing(claims, &path.join(".")),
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

impl Rule {
    /// `None` if it is limited to prefixes, and the claims give none.
    fn grant(&self, claims: &Claims, actor: &Actor) -> Option<Grant> {
        let filled = |templates: &Option<Vec<PrefixTemplate>>| {
            Some(Prefixes::of(templates.as_ref()?.iter().flat_map(|template| template.prefixes(claims))))
        };
        let (both, write) = (filled(&self.prefixes.both), filled(&self.prefixes.write));
        // The prefixes for writing lie within those for both.
        if both.as_ref().or(write.as_ref()).is_some_and(Prefixes::is_empty) {
            return None;
        }
        Some(Grant::new(self.tenant.clone(), actor.clone(), self.scopes, PrefixLimits::new(both, write)))
    }

    /// What it grants, if it gives all its tokens one name. Prefixes with a claim are left out, because each token has its own.
    pub(crate) fn named_grant(&self) -> Option<Grant> {
        let Author::Name(name) = &self.author else { return None };
        let by_claims =
            Grant::new(self.tenant.clone(), name.clone(), self.scopes, PrefixLimits::new(Some(Prefixes::of([])), None));
        Some(self.grant(&Claims::new(), name).unwrap_or(by_claims))
    }

    /// Adds where it lets a token write. One person may be in several teams, but teams that share a fixed name are different writers.
    fn add_to(&self, writer: &mut LimitedWriter, author: &Author) {
        if !self.scopes.allow(Need::CHANGE_PROJECTIONS) {
            return;
        }
        let Some(templates) = self.prefixes.write.as_ref().or(self.prefixes.both.as_ref()) else {
            return writer.prefixes.push(String::new());
        };
        for template in templates {
            let is_per_token = template.claim().is_some() && matches!(author, Author::Name(_));
            let list = if is_per_token { &mut writer.before_folders } else { &mut writer.prefixes };
            list.push(template.start().to_owned());
        }
    }

    fn templates(&self) -> impl Iterator<Item = &PrefixTemplate> {
        self.prefixes.both.iter().chain(&self.prefixes.write).flatten()
    }

    fn why_no_prefix(&self, claims: &Claims) -> String {
        let reasons = BTreeSet::from_iter(self.templates().filter_map(|template| template.why_none(claims)));
        Vec::from_iter(reasons).join(", and ")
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

fn actor(claim: &Json) -> Option<Actor> {
    Actor::shortened(&text_of(claim)?).ok()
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
    let keys = ["url", "audience", "token_type", "keys_url", "ca_file", "token_file", "combine_rules", "rules"];
    let fields = Fields::new(table, &keys)?;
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
    let rules = fields::each("rule", fields.tables("rules", RULES_MAX)?, |table| rule(table, SharedIssuer::at(&url)))?;
    if rules.is_empty() {
        return Err("rules: must have at least one [[issuers.rules]], or no token is accepted".into());
    }
    let ca_file = fields.text("ca_file", path)?;
    let token_file = fields.text("token_file", path)?;
    let combines_rules = fields.boolean("combine_rules")?.unwrap_or_default();
    Ok(IssuerOptions { url, audiences, token_type, keys, ca_file, token_file, rules, combines_rules })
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

fn rule(table: &Toml, shared_issuer: Option<&SharedIssuer>) -> Result<Rule, BrokenRule> {
    let keys = [
        "claims",
        "allow_anyone",
        "tenant",
        "scopes",
        "prefixes",
        "write_prefixes",
        "literal_prefixes",
        "author",
        "author_claim",
    ];
    let fields = Fields::new(table, &keys);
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
    if !fields.boolean("allow_anyone")?.unwrap_or_default()
        && let Some(issuer) = shared_issuer
    {
        require_owner(issuer, &conditions)?;
    }
    let scopes = fields.value("scopes", |list| {
        let names = fields::texts(list, 1.., |name| Some(name.to_owned()));
        names.and_then(|names| names.join("+").parse().ok()).ok_or_else(|| format!("must be a list of {SCOPE_NAMES}"))
    })?;
    let author = match (fields.text("author", Actor::parse)?, fields.text("author_claim", short_text)?) {
        (Some(_), Some(_)) => return Err("author, author_claim: set only one of them".into()),
        (Some(name), None) => Author::Name(name),
        (None, claim) => Author::Claim(claim.unwrap_or_else(|| "sub".to_owned())),
    };
    let tenant = fields.required_text("tenant", TenantId::parse)?;
    let scopes = scopes.ok_or("scopes: must be set")?;
    let prefixes = prefix_lists(table)?.parse(scopes, PrefixTemplate::parse).map_err(BrokenRule::new)?;
    Ok(Rule { conditions, tenant, scopes, prefixes, author })
}

fn require_owner(issuer: &SharedIssuer, conditions: &[Condition]) -> Result<(), BrokenRule> {
    if conditions.iter().any(|condition| issuer.names_an_owner(&condition.path.join("."), &condition.value)) {
        return Ok(());
    }
    Err(BrokenRule::from(format!(
        "claims: anyone can get a token from this issuer, so the rule must name you in one of {}, or in a sub that does. There are no \
         wildcards. To admit everybody, set allow_anyone = true",
        issuer.owner_claims.join(", ")
    )))
}

/// Reads `prefixes`, `write_prefixes` and `literal_prefixes` of a rule, or of a token in the settings.
pub fn prefix_lists(table: &Toml) -> Result<PrefixLists<String>, BrokenRule> {
    let list = |key| {
        let Some(list) = table.get(key) else { return Ok(None) };
        let texts = fields::texts(list, .., |text| Some(text.to_owned()));
        texts.map(Some).ok_or_else(|| BrokenRule::new(r#"must be a list of texts, such as ["web/"]"#).at(key))
    };
    let are_literal = table.get("literal_prefixes").map_or(Some(false), Toml::as_bool);
    let are_literal = are_literal.ok_or("literal_prefixes: must be true or false")?;
    Ok(PrefixLists { both: list("prefixes")?, write: list("write_prefixes")?, are_literal })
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
