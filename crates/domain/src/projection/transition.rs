//! The content of a transition: parsed, valid, not yet stamped.

use std::fmt;

use thiserror::Error;
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

use super::metadata::Metadata;
use super::produced_refs::{RefKey, Resolution};
use super::token::NotAToken;
use crate::id::{ArtifactId, Status, TextRule, TransitionId, check_plain};

pub const PRODUCED_REFS_MAX: usize = 256;

/// The most bytes of a repository's name and of an idempotency key.
const NAME_BYTES_MAX: usize = 256;

/// The most bytes of a ref's URL: the length that all browsers and proxies accept.
const URL_BYTES_MAX: usize = 2_048;

/// The most bytes of all texts of one transition's refs together, so that a fact fits one value of every engine (sled
/// keeps values up to 192 KiB in its log). 256 refs may have 512 bytes each; ten times what a forge gives.
pub const REFS_TEXT_BYTES_MAX: usize = 128 << 10;

/// The most bytes of a creation time: RFC 3339 with nanoseconds has 35.
const TIME_BYTES_MAX: usize = 64;

/// The greatest number a JSON reader with 64-bit floats can hold exactly (RFC 8259, section 6).
const NUMBER_MAX: u64 = (1 << 53) - 1;

/// One immutable fact in the making: an artifact takes on a status and produces refs.
///
/// Its content is compared as a value: the refs are kept in the order of (`target_repo`, `idempotency_key`), pending
/// before resolved, so that a retry which lists them in another order is the same transition.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Transition {
    pub artifact: ArtifactId,
    /// Names the transition within its tenant.
    pub id: TransitionId,
    /// `None` for a callback, whose refs are all resolved. It may have only a title or a URL instead.
    pub status: Option<Status>,
    refs: Vec<ProducedRef>,
    pub metadata: Metadata,
}

/// A ref as one transition knows it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct ProducedRef {
    /// Names the ref within its artifact.
    pub key: RefKey,
    /// The forge's answer, or `None` while the ref is pending.
    pub resolution: Option<Resolution>,
}

/// A ref a client sent, before any rule was checked.
#[derive(Debug, Clone, Default)]
pub struct RefDraft {
    /// 1 to 256 bytes, no control characters.
    pub target_repo: String,
    /// 1 to 256 bytes, no control characters.
    pub idempotency_key: String,
    /// Number, URL and creation time, of a resolved ref.
    pub resolution: Option<(u64, String, String)>,
}

impl RefDraft {
    fn text_bytes(&self) -> usize {
        let resolution = self.resolution.as_ref();
        let answer = resolution.map_or(0, |(_, url, created_at)| url.len() + created_at.len());
        self.target_repo.len() + self.idempotency_key.len() + answer
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{field} {rule}")]
pub struct Invalid {
    /// The field, as a path: `produced_refs[3].url`.
    pub field: String,
    pub rule: Rule,
}

#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum Rule {
    #[error(transparent)]
    Text(#[from] TextRule),
    #[error("must have at most {PRODUCED_REFS_MAX} items, and has {actual}")]
    TooMany { actual: usize },
    /// More text than allowed.
    #[error("must have at most {REFS_TEXT_BYTES_MAX} bytes of text together, and has {actual}")]
    TooMuchText { actual: usize },
    #[error("must be 1 to {NUMBER_MAX}, and is {actual}")]
    Number { actual: u64 },
    #[error("must be an RFC 3339 time, such as 2026-04-22T18:04:11Z")]
    NotATime,
    #[error(
        "must be an RFC 3339 time from 1970 on, with at most nine digits of a second, such as 2026-04-22T18:04:11Z"
    )]
    NotAnInstant,
    #[error(
        "is missing: a transition without a status needs a title, a url or refs, and all its refs must be resolved"
    )]
    NoStatus,
    /// The ref stands in the same request already.
    #[error("repeats produced_refs[{first}]: one transition may hold a ref once as pending and once as resolved")]
    Repeated {
        /// The index of the first.
        first: usize,
    },
    #[error(transparent)]
    Token(#[from] NotAToken),
}

impl Invalid {
    pub(super) fn new(field: impl fmt::Display, rule: impl Into<Rule>) -> Self {
        Self { field: field.to_string(), rule: rule.into() }
    }
}

impl Transition {
    /// Checks the rules of a transition's content.
    ///
    /// # Errors
    /// The first field that breaks its rule.
    pub fn parse(
        artifact_id: String,
        transition_id: String,
        status: String,
        produced_refs: Vec<RefDraft>,
    ) -> Result<Self, Invalid> {
        Self::parse_any(artifact_id, transition_id, Some(status), produced_refs)
    }

    /// The same, where no status makes it a callback.
    ///
    /// # Errors
    /// The first field that breaks its rule.
    pub fn parse_any(
        artifact_id: String,
        transition_id: String,
        status: Option<String>,
        produced_refs: Vec<RefDraft>,
    ) -> Result<Self, Invalid> {
        Self::parse_with_metadata(artifact_id, transition_id, status, produced_refs, Metadata::default())
    }

    /// The same with a title or a URL, which need neither a status nor refs.
    ///
    /// # Errors
    /// The first field that breaks its rule.
    pub fn parse_with_metadata(
        artifact_id: String,
        transition_id: String,
        status: Option<String>,
        produced_refs: Vec<RefDraft>,
        metadata: Metadata,
    ) -> Result<Self, Invalid> {
        let artifact = ArtifactId::parse(artifact_id).map_err(|rule| Invalid::new("artifact_id", rule))?;
        let id = TransitionId::parse(transition_id).map_err(|rule| Invalid::new("transition_id", rule))?;
        let status = status.map(Status::parse).transpose().map_err(|rule| Invalid::new("status", rule))?;
        let is_empty = produced_refs.is_empty() && metadata.is_empty();
        let opens_refs = produced_refs.iter().any(|draft| draft.resolution.is_none());
        if status.is_none() && (is_empty || opens_refs) {
            return Err(Invalid::new("status", Rule::NoStatus));
        }
        if produced_refs.len() > PRODUCED_REFS_MAX {
            return Err(Invalid::new("produced_refs", Rule::TooMany { actual: produced_refs.len() }));
        }
        let text_bytes = produced_refs.iter().map(RefDraft::text_bytes).sum();
        if text_bytes > REFS_TEXT_BYTES_MAX {
            return Err(Invalid::new("produced_refs", Rule::TooMuchText { actual: text_bytes }));
        }
        let refs = produced_refs
            .into_iter()
            .enumerate()
            .map(|(index, draft)| ProducedRef::parse(index, draft))
            .collect::<Result<Vec<_>, _>>()?;
        Ok(Self { artifact, id, status, refs: in_canonical_order(refs)?, metadata })
    }

    /// Whether it has nothing but a title or a URL.
    pub const fn has_only_metadata(&self) -> bool {
        self.status.is_none() && self.refs.is_empty()
    }

    /// Whether the two have the same id, artifact, status, metadata and keys of refs. They can differ in how far the refs are resolved.
    pub fn is_same_transition(&self, other: &Self) -> bool {
        let heads = [self, other].map(|of| (&of.artifact, &of.id, &of.status, &of.metadata));
        let [own, theirs] = [self, other].map(|of| of.ref_states().map(|produced| &produced.key));
        heads[0] == heads[1] && own.eq(theirs)
    }

    /// Merges the refs of a later acceptance of [the same transition](Self::is_same_transition). Also returns the refs that the two resolve
    /// differently. `None` if it is another transition, or if the result would be larger than a transition may be.
    ///
    /// Resolved beats pending. Two resolutions have the same effective stamp here, so the greater number wins: forges count upwards.
    pub fn merge(&self, later: &Self) -> Option<(Self, Vec<RefKey>)> {
        if !self.is_same_transition(later) {
            return None;
        }
        let mut refs = Vec::new();
        let mut disputes = Vec::new();
        for (own, theirs) in self.forms_of_refs().zip(later.forms_of_refs()) {
            let [own_state, their_state] = [own, theirs].map(|forms| &forms[forms.len() - 1]);
            let state = match (&own_state.resolution, &their_state.resolution) {
                (Some(own), Some(theirs)) if own.agrees_with(theirs) => own_state,
                (Some(_), Some(_)) => {
                    disputes.push(own_state.key.clone());
                    own_state.max(their_state)
                }
                _ => own_state.max(their_state),
            };
            // A ref that was posted in both forms keeps them.
            if own.len() > 1 || theirs.len() > 1 {
                refs.push(ProducedRef { key: state.key.clone(), resolution: None });
            }
            refs.push(state.clone());
        }
        let merged = Self {
            artifact: self.artifact.clone(),
            id: self.id.clone(),
            status: self.status.clone(),
            refs,
            metadata: self.metadata.clone(),
        };
        let fits = merged.refs.len() <= PRODUCED_REFS_MAX && merged.refs_text_bytes() <= REFS_TEXT_BYTES_MAX;
        fits.then_some((merged, disputes))
    }

    /// The refs that this transition resolves, and `other` does not.
    pub fn resolved_beyond<'a>(&'a self, other: &'a Self) -> impl Iterator<Item = (&'a RefKey, &'a Resolution)> {
        self.resolutions().filter(|(key, _)| other.resolution_of(key).is_none())
    }

    /// The refs that it resolves, by key.
    pub fn resolutions(&self) -> impl Iterator<Item = (&RefKey, &Resolution)> {
        self.refs.iter().filter_map(|produced| Some((&produced.key, produced.resolution.as_ref()?)))
    }

    pub fn resolution_of(&self, key: &RefKey) -> Option<&Resolution> {
        self.state_of(key)?.resolution.as_ref()
    }

    /// One ref for each key: the resolved form, if it has both.
    pub fn ref_states(&self) -> impl Iterator<Item = &ProducedRef> {
        self.forms_of_refs().filter_map(<[ProducedRef]>::last)
    }

    /// The one of [`Self::ref_states`] with this key.
    pub fn state_of(&self, key: &RefKey) -> Option<&ProducedRef> {
        let up_to_key = &self.refs[..self.refs.partition_point(|produced| produced.key <= *key)];
        up_to_key.last().filter(|produced| produced.key == *key)
    }

    /// For each key, its one or two forms.
    fn forms_of_refs(&self) -> impl Iterator<Item = &[ProducedRef]> {
        self.refs.chunk_by(|one, next| one.key == next.key)
    }

    /// The refs, ordered by key, pending before resolved; of each key at most one of either form.
    pub fn refs(&self) -> &[ProducedRef] {
        &self.refs
    }

    /// The bytes of the refs' texts: nearly all that a large transition has.
    pub fn refs_text_bytes(&self) -> usize {
        let of_ref = |produced: &ProducedRef| {
            produced.key.text_bytes() + produced.resolution.as_ref().map_or(0, Resolution::text_bytes)
        };
        self.refs.iter().map(of_ref).sum()
    }
}

fn in_canonical_order(refs: Vec<ProducedRef>) -> Result<Vec<ProducedRef>, Invalid> {
    let mut order: Vec<usize> = (0..refs.len()).collect();
    let form = |index: usize| (&refs[index].key, refs[index].resolution.is_some());
    order.sort_by(|left, right| form(*left).cmp(&form(*right)));
    if let Some(pair) = order.windows(2).find(|pair| form(pair[0]) == form(pair[1])) {
        return Err(Invalid::new(format_args!("produced_refs[{}]", pair[1]), Rule::Repeated { first: pair[0] }));
    }
    let mut refs: Vec<Option<ProducedRef>> = refs.into_iter().map(Some).collect();
    Ok(order.into_iter().filter_map(|index| refs[index].take()).collect())
}

impl ProducedRef {
    /// Checks the rules of one ref, the one with this index among those of its transition.
    ///
    /// # Errors
    /// The first field that breaks its rule.
    pub fn parse(index: usize, draft: RefDraft) -> Result<Self, Invalid> {
        let field = |name: &str| format!("produced_refs[{index}].{name}");
        let plain =
            |name: &str, text: &str, max: usize| check_plain(text, max).map_err(|rule| Invalid::new(field(name), rule));
        plain("target_repo", &draft.target_repo, NAME_BYTES_MAX)?;
        plain("idempotency_key", &draft.idempotency_key, NAME_BYTES_MAX)?;
        let resolution = match draft.resolution {
            None => None,
            Some((number, url, created_at)) => {
                if !(1..=NUMBER_MAX).contains(&number) {
                    return Err(Invalid::new(field("number"), Rule::Number { actual: number }));
                }
                plain("url", &url, URL_BYTES_MAX)?;
                plain("created_at", &created_at, TIME_BYTES_MAX)?;
                OffsetDateTime::parse(&created_at, &Rfc3339)
                    .map_err(|_| Invalid::new(field("created_at"), Rule::NotATime))?;
                Some(Resolution { number, url: url.into(), created_at: created_at.into() })
            }
        };
        let key = RefKey { target_repo: draft.target_repo.into(), idempotency_key: draft.idempotency_key.into() };
        Ok(Self { key, resolution })
    }
}
