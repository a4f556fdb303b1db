//! The content of a transition: parsed, valid, not yet stamped.

use std::borrow::Cow;
use std::fmt;

use smol_str::SmolStr;
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

use super::amendments::Amendments;
use super::invalid::{Invalid, NUMBER_MAX, PRODUCED_REFS_MAX, REFS_TEXT_BYTES_MAX, Rule};
use super::metadata::Metadata;
use super::produced_refs::{RefKey, RefState, Resolution};
use crate::id::{ArtifactId, Status, TransitionId, check_plain};
use crate::timestamp::UnixNanos;

/// The most bytes of a repository's name and of an idempotency key.
const NAME_BYTES_MAX: usize = 256;

/// The most bytes of a ref's URL: the length that all browsers and proxies accept.
const URL_BYTES_MAX: usize = 2_048;

/// The most bytes of a creation time: RFC 3339 with nanoseconds has 35.
const TIME_BYTES_MAX: usize = 64;

/// One immutable fact in the making: an artifact takes on a status and produces refs.
///
/// Its content is compared as a value: the refs are kept in the order of (`target_repo`, `idempotency_key`), pending
/// before resolved, so that a retry which lists them in another order is the same transition.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Transition {
    pub artifact: ArtifactId,
    /// Names the transition within its tenant.
    pub id: TransitionId,
    /// `None` if it has only refs or metadata, or nothing after an erasure or a purge.
    pub status: Option<Status>,
    refs: Vec<ProducedRef>,
    pub metadata: Metadata,
    /// Since when the artifact has had this status, if the transition only repeats it.
    pub since: Option<UnixNanos>,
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
    pub target_repo: SmolStr,
    /// 1 to 256 bytes, no control characters.
    pub idempotency_key: SmolStr,
    /// Number, URL and creation time, of a resolved ref.
    pub resolution: Option<(u64, SmolStr, SmolStr)>,
}

impl RefDraft {
    fn text_bytes(&self) -> usize {
        let resolution = self.resolution.as_ref();
        let answer = resolution.map_or(0, |(_, url, created_at)| url.len() + created_at.len());
        self.target_repo.len() + self.idempotency_key.len() + answer
    }
}

impl Transition {
    /// Checks the rules of a transition's content. It needs no status if it has refs or metadata.
    ///
    /// # Errors
    /// The first field that breaks its rule.
    pub fn parse(
        artifact_id: &str,
        transition_id: &str,
        status: Option<&str>,
        produced_refs: Vec<RefDraft>,
        metadata: Metadata,
    ) -> Result<Self, Invalid> {
        let artifact = ArtifactId::parse(artifact_id).map_err(|rule| Invalid::new("artifact_id", rule))?;
        let id = TransitionId::parse(transition_id).map_err(|rule| Invalid::new("transition_id", rule))?;
        let status = status.map(Status::parse).transpose().map_err(|rule| Invalid::new("status", rule))?;
        if status.is_none() && produced_refs.is_empty() && metadata.is_empty() {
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
        Ok(Self { artifact, id, status, refs: in_canonical_order(refs)?, metadata, since: None })
    }

    /// What is left of a transition after all its fields were erased, or after a purge.
    pub fn emptied(artifact: ArtifactId, id: TransitionId) -> Self {
        Self { artifact, id, status: None, refs: Vec::new(), metadata: Metadata::default(), since: None }
    }

    /// The same transition without the fields that are erased.
    pub fn without_erased(&self, amendments: &Amendments) -> Cow<'_, Self> {
        let mut transition = Cow::Borrowed(self);
        if amendments.has_erasures() {
            transition.to_mut().erase(amendments);
        }
        transition
    }

    pub(super) fn erase(&mut self, amendments: &Amendments) {
        for (field, _) in amendments.erased() {
            self.metadata.erase(field);
        }
    }

    /// # Errors
    /// There is a time, but no status.
    pub fn with_since(self, since: Option<UnixNanos>) -> Result<Self, Invalid> {
        if since.is_some() && self.status.is_none() {
            return Err(Invalid::new("since", Rule::SinceWithoutStatus));
        }
        Ok(Self { since, ..self })
    }

    /// Whether it opens a ref although it has no status.
    pub fn opens_ref_without_status(&self) -> bool {
        self.status.is_none() && self.refs.iter().any(|produced| produced.resolution.is_none())
    }

    /// Whether it has nothing but metadata.
    pub const fn has_only_metadata(&self) -> bool {
        self.status.is_none() && self.refs.is_empty()
    }

    /// Whether the two have the same id, artifact, status, metadata, `since` and keys of refs. They can differ in how far the refs are resolved.
    pub fn is_same_transition(&self, other: &Self) -> bool {
        let heads = [self, other].map(|of| (&of.artifact, &of.id, &of.status, &of.metadata, of.since));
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
            since: self.since,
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

    /// The bytes of its refs and metadata: nearly all that a large transition has.
    pub fn text_bytes(&self) -> usize {
        self.refs_text_bytes() + self.metadata.text_bytes()
    }

    pub fn refs_text_bytes(&self) -> usize {
        let of_ref = |produced: &ProducedRef| {
            produced.key.text_bytes() + produced.resolution.as_ref().map_or(0, Resolution::text_bytes)
        };
        self.refs.iter().map(of_ref).sum()
    }
}

fn in_canonical_order(refs: Vec<ProducedRef>) -> Result<Vec<ProducedRef>, Invalid> {
    // Stored transitions are in order already, and so are most posts.
    if refs.is_sorted_by(|one, next| one.key < next.key) {
        return Ok(refs);
    }
    let mut order: Vec<usize> = (0..refs.len()).collect();
    let form = |index: usize| (&refs[index].key, refs[index].resolution.is_some());
    order.sort_by(|left, right| form(*left).cmp(&form(*right)));
    if let Some(pair) = order.windows(2).find(|pair| form(pair[0]) == form(pair[1])) {
        return Err(Invalid::new(format_args!("produced_refs[{}]", pair[1]), Rule::Repeated { first: pair[0] }));
    }
    let mut refs: Vec<Option<ProducedRef>> = refs.into_iter().map(Some).collect();
    Ok(order.into_iter().filter_map(|index| refs[index].take()).collect())
}

impl RefKey {
    /// `item` is the path of the ref in its post.
    ///
    /// # Errors
    /// The first field that breaks its rule.
    pub fn parse(item: impl fmt::Display, target_repo: SmolStr, idempotency_key: SmolStr) -> Result<Self, Invalid> {
        for (name, text) in [("target_repo", &target_repo), ("idempotency_key", &idempotency_key)] {
            check_plain(text, NAME_BYTES_MAX).map_err(|rule| Invalid::new(format_args!("{item}.{name}"), rule))?;
        }
        Ok(Self { target_repo, idempotency_key })
    }
}

impl ProducedRef {
    /// A merged ref, as readers see it.
    pub fn of(key: RefKey, state: RefState) -> Self {
        match state {
            RefState::Pending => Self { key, resolution: None },
            RefState::Resolved { resolution, .. } => Self { key, resolution: Some(resolution) },
        }
    }

    /// Checks the rules of one ref, the one with this index among those of its transition.
    ///
    /// # Errors
    /// The first field that breaks its rule.
    pub fn parse(index: usize, draft: RefDraft) -> Result<Self, Invalid> {
        let field = |name: &str| format!("produced_refs[{index}].{name}");
        let plain =
            |name: &str, text: &str, max: usize| check_plain(text, max).map_err(|rule| Invalid::new(field(name), rule));
        let key = RefKey::parse(format_args!("produced_refs[{index}]"), draft.target_repo, draft.idempotency_key)?;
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
                Some(Resolution { number, url, created_at })
            }
        };
        Ok(Self { key, resolution })
    }
}
