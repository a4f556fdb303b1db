//! The one place that checks prefixes. Every read of artifacts has a [`Reader`], every post a `Poster`, and every deletion
//! or repair a `Repairer`.
//!
//! A route about one artifact refuses an id outside the prefixes, whether or not the artifact exists. A list passes [`Reader::readable`] to
//! the store, which looks at no other rows.

use std::fmt::Display;

use http::{HeaderValue, header};
use plimsoll_domain::id::{ArtifactId, Author, TenantId};
use plimsoll_domain::prefixes::{PREFIXES_MAX, PrefixLimits, Prefixes, ends_with_separator};
use plimsoll_domain::projection::{IdScope, Limits, Selection, Submission};
use plimsoll_wire::problem::Kind;
use thiserror::Error;

use super::caller::Caller;
use super::error::ApiError;
use super::scopes::{Grant, Need, Scopes};

/// A refusal names this many prefixes. A user may have hundreds, and a batch as many refusals.
const NAMED_MAX: usize = 10;

/// A caller who may read projections, and which.
#[derive(Debug, Clone)]
pub struct Reader {
    pub caller: Caller,
    pub readable: Prefixes,
}

impl Reader {
    /// Refuses a read of an artifact outside the prefixes.
    pub fn check(&self, artifact: &ArtifactId) -> Result<(), ApiError> {
        if self.readable.covers(artifact.as_str()) { Ok(()) } else { Err(self.refusal("")) }
    }

    /// Refuses a prefix below which the caller can read nothing, because an empty result would look as if nothing were there.
    pub fn check_prefix(&self, prefix: &str) -> Result<(), ApiError> {
        if self.readable.below(prefix).is_empty() { Err(self.refusal("")) } else { Ok(()) }
    }

    /// For a route that cannot leave out the other artifacts. `advice` follows the refusal.
    pub fn into_unlimited(self, advice: &str) -> Result<Caller, ApiError> {
        if self.readable.is_all() { Ok(self.caller) } else { Err(self.refusal(advice)) }
    }

    fn refusal(&self, advice: &str) -> ApiError {
        let artifacts = describe(&self.readable);
        if self.caller.has_token {
            return ApiError::new(Kind::Forbidden, format!("the token can read {artifacts}{advice}"));
        }
        ApiError::new(Kind::Unauthenticated, format!("a request without a token can read {artifacts}{advice}"))
            .header(header::WWW_AUTHENTICATE, HeaderValue::from_static("Bearer realm=\"plimsoll\""))
    }
}

/// A caller who may post transitions, and to which artifacts.
#[derive(Clone)]
pub(crate) struct Poster {
    pub(crate) tenant: TenantId,
    pub(crate) author: Author,
    limits: PrefixLimits,
    note_on_rules: String,
}

impl From<Grant> for Poster {
    fn from(grant: Grant) -> Self {
        let note_on_rules = grant.note_on_rules();
        Self { tenant: grant.tenant, author: grant.actor.into(), limits: grant.limits, note_on_rules }
    }
}

impl Poster {
    /// Refuses a post that the token may not make. For a limited token, it makes the id of the transition unique only in its artifact.
    pub(crate) fn admit(&self, submission: Submission) -> Result<Submission, ApiError> {
        if !self.limits.is_limited() {
            return Ok(submission);
        }
        if !self.limits.write.covers(submission.transition.artifact.as_str()) {
            let detail = format!("the token can write {}{}", describe(&self.limits.write), self.note_on_rules);
            return Err(ApiError::new(Kind::Forbidden, detail).in_field("artifact_id"));
        }
        if submission.limits != Limits::Usual && !self.limits.write.is_all() {
            let detail = "a token that is limited to prefixes cannot use exceed_limits";
            return Err(ApiError::new(Kind::Forbidden, detail).in_field("exceed_limits"));
        }
        Ok(Submission { id_scope: IdScope::Artifact, ..submission })
    }
}

/// A caller who may delete, undelete, undo and redo, and in which artifacts.
pub(crate) struct Repairer {
    pub(crate) tenant: TenantId,
    pub(crate) author: Author,
    repairable: Prefixes,
    readable: Prefixes,
    note_on_rules: String,
}

impl From<Grant> for Repairer {
    fn from(grant: Grant) -> Self {
        let (repairable, readable, note_on_rules) = (grant.repairable(), grant.readable(), grant.note_on_rules());
        Self { tenant: grant.tenant, author: grant.actor.into(), repairable, readable, note_on_rules }
    }
}

impl Repairer {
    /// A token that can read an artifact and post to it could restore it by hand, so it needs no further scope to undelete it.
    pub(crate) fn for_undelete(grant: Grant, artifact: &ArtifactId) -> Self {
        let by_hand = if grant.readable().covers(artifact.as_str()) { grant.writable() } else { Prefixes::of([]) };
        let repairable = grant.repairable().union(&by_hand);
        Self { repairable, ..Self::from(grant) }
    }

    /// The same for an erasure. That needs the scope `admin`, which has no prefixes.
    pub(crate) fn for_erasure(self) -> Self {
        Self { repairable: Prefixes::ALL, ..self }
    }

    /// Refuses an artifact outside the prefixes, whether or not it exists.
    pub(crate) fn check(&self, artifact: &ArtifactId) -> Result<(), ApiError> {
        if self.repairable.covers(artifact.as_str()) { Ok(()) } else { Err(self.refusal()) }
    }

    /// Limits a selection to the prefixes. One that lies wholly outside them is refused, because "no write matches" would mislead.
    pub(crate) fn confine(&self, selection: Selection) -> Result<Selection, ApiError> {
        if let Some(artifact) = &selection.artifact {
            self.check(artifact).map_err(|error| error.in_field("selection.artifact_id"))?;
        }
        if self.repairable.below(&selection.prefix).is_empty() {
            return Err(self.refusal().in_field("selection.prefix"));
        }
        Ok(Selection { within: self.repairable.clone(), ..selection })
    }

    pub(crate) fn can_read(&self, artifact: &ArtifactId) -> bool {
        self.readable.covers(artifact.as_str())
    }

    /// Whether it can read every artifact that it can repair.
    pub(crate) fn can_read_all(&self) -> bool {
        match self.repairable.listed() {
            Some(prefixes) => prefixes.iter().all(|prefix| self.can_read(prefix)),
            None => self.readable.is_all(),
        }
    }

    fn refusal(&self) -> ApiError {
        let artifacts = describe(&self.repairable);
        ApiError::new(Kind::Forbidden, format!("the token can delete and repair {artifacts}{}", self.note_on_rules))
    }
}

fn describe(artifacts: &Prefixes) -> String {
    let listed = artifacts.listed().unwrap_or_default();
    if listed.is_empty() {
        return "no artifact".to_owned();
    }
    let mut names = Vec::from_iter(listed.iter().take(NAMED_MAX).map(|prefix| format!("{:?}", prefix.as_str())));
    if listed.len() > NAMED_MAX {
        names.push(format!("one of {} more prefixes", listed.len() - NAMED_MAX));
    }
    format!("only artifacts whose ids begin with {}", names.join(" or "))
}

/// A rule that the prefixes of a token, or of an issuer's rule, break.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{field}: {rule}")]
pub struct PrefixError {
    /// `prefixes` or `write_prefixes`.
    pub field: &'static str,
    pub rule: String,
}

/// The two lists of a token or a rule, as an operator has written them.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PrefixLists<Prefix> {
    /// Limits reading and writing.
    pub both: Option<Vec<Prefix>>,
    /// Limits only writing.
    pub write: Option<Vec<Prefix>>,
    /// Whether the operator has said that prefixes which look like slips are meant.
    pub are_literal: bool,
}

impl PrefixLists<String> {
    /// The limits of a token with these scopes.
    pub fn into_limits(self, scopes: Scopes) -> Result<PrefixLimits, PrefixError> {
        let PrefixLists { both, write, .. } = self.parse(scopes, |text| ArtifactId::parse(text))?;
        Ok(PrefixLimits::new(both.map(Prefixes::of), write.map(Prefixes::of)))
    }

    /// Checks the lists against each other and against the scopes, and reads each prefix.
    pub(super) fn parse<Prefix, Rule: Display>(
        &self,
        scopes: Scopes,
        parse: impl Fn(&str) -> Result<Prefix, Rule>,
    ) -> Result<PrefixLists<Prefix>, PrefixError> {
        let list = |field, texts: &Option<Vec<String>>| {
            let parsed = texts.as_deref().map(|texts| {
                let prefixes = parse_list(texts, scopes, &parse)?;
                match texts.iter().find_map(|text| slip_in(text)).filter(|_| !self.are_literal) {
                    Some(slip) => Err(format!(
                        "{slip}. If it is meant as written, set literal_prefixes to true (--literal-prefixes for `plimsoll tokens create`)"
                    )),
                    None => Ok(prefixes),
                }
            });
            parsed.transpose().map_err(|rule| PrefixError { field, rule })
        };
        let (both, write) = (list("prefixes", &self.both)?, list("write_prefixes", &self.write)?);
        self.check_write(scopes).map_err(|rule| PrefixError { field: "write_prefixes", rule })?;
        Ok(PrefixLists { both, write, are_literal: self.are_literal })
    }

    fn check_write(&self, scopes: Scopes) -> Result<(), String> {
        let Some(write) = &self.write else { return Ok(()) };
        if !scopes.allow(Need::CHANGE_PROJECTIONS) {
            return Err("needs the scope projections:write or projections:repair".to_owned());
        }
        let Some(both) = &self.both else { return Ok(()) };
        match write.iter().find(|prefix| !both.iter().any(|readable| prefix.starts_with(readable))) {
            Some(prefix) => Err(format!("{prefix:?} must begin with one of the prefixes that the token can read")),
            None => Ok(()),
        }
    }
}

/// Why a prefix hardly covers the artifacts that its author had in mind.
pub fn slip_in(prefix: &str) -> Option<String> {
    if prefix.contains(['*', ',']) {
        return Some(format!(
            "{prefix:?} is compared byte for byte, so * is no wildcard and a comma separates nothing: give each prefix on its own"
        ));
    }
    let slip = || {
        format!("{prefix:?} does not end with a separator, so it also covers \"{prefix}-other/\": write \"{prefix}/\"")
    };
    (!ends_with_separator(prefix)).then(slip)
}

fn parse_list<Prefix, Rule: Display>(
    texts: &[String],
    scopes: Scopes,
    parse: impl Fn(&str) -> Result<Prefix, Rule>,
) -> Result<Vec<Prefix>, String> {
    if !scopes.can_be_limited() {
        return Err("can limit only the scopes projections:read, projections:write and projections:repair".to_owned());
    }
    if !(1..=PREFIXES_MAX).contains(&texts.len()) {
        return Err(format!("must have 1 to {PREFIXES_MAX} prefixes, and has {}", texts.len()));
    }
    let parsed = (1..).zip(texts).map(|(place, text)| parse(text).map_err(|rule| format!("item {place} {rule}")));
    parsed.collect()
}
