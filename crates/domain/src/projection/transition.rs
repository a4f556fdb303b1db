//! A client's intent: parsed, valid, not yet stamped.

use std::fmt;

use thiserror::Error;
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

use super::produced_refs::{RefKey, Resolution};
use super::token::{NotAToken, Token};
use crate::id::{ArtifactId, Status, TextRule, TransitionId, check_no_control, check_plain};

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
    pub status: Status,
    refs: Vec<ProducedRef>,
}

/// A ref as one transition knows it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct ProducedRef {
    /// Names the ref within its artifact.
    pub key: RefKey,
    /// The forge's answer, or `None` while the ref is pending.
    pub resolution: Option<Resolution>,
}

/// A transition, and the state its emitter last saw.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Submission {
    pub transition: Transition,
    /// The token its emitter last saw: the new stamp is to be greater. It is not content.
    pub after: Option<Token>,
}

/// A client's unvalidated input.
#[derive(Debug, Clone, Default)]
pub struct Draft {
    pub artifact_id: String,
    pub transition_id: String,
    pub status: String,
    /// At most [`PRODUCED_REFS_MAX`].
    pub produced_refs: Vec<RefDraft>,
    pub committed_version: Option<String>,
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

    /// Whether date and time are separated by anything but a T or a space. The time parser allows that, and stored facts may have it, so
    /// only new input is refused for it.
    fn has_bad_time_separator(&self) -> bool {
        let between = self.resolution.as_ref().and_then(|(.., created_at)| created_at.as_bytes().get(10));
        between.is_some_and(|between| !b"Tt ".contains(between))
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
    fn new(field: impl fmt::Display, rule: impl Into<Rule>) -> Self {
        Self { field: field.to_string(), rule: rule.into() }
    }
}

impl Submission {
    /// Checks every rule of a draft.
    ///
    /// # Errors
    /// The first field that breaks its rule.
    pub fn parse(draft: Draft) -> Result<Self, Invalid> {
        let after = draft
            .committed_version
            .map(|text| Token::parse(&text).map_err(|error| Invalid::new("committed_version", error)))
            .transpose()?;
        // Stored facts may have control characters, so this applies only to new input. A line feed would break a row in a listing.
        check_no_control(&draft.status).map_err(|rule| Invalid::new("status", rule))?;
        let bad_time = draft.produced_refs.iter().position(RefDraft::has_bad_time_separator);
        let transition = Transition::parse(draft.artifact_id, draft.transition_id, draft.status, draft.produced_refs)?;
        match bad_time {
            Some(index) => Err(Invalid::new(format_args!("produced_refs[{index}].created_at"), Rule::NotATime)),
            None => Ok(Self { transition, after }),
        }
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
        let artifact = ArtifactId::parse(artifact_id).map_err(|rule| Invalid::new("artifact_id", rule))?;
        let id = TransitionId::parse(transition_id).map_err(|rule| Invalid::new("transition_id", rule))?;
        let status = Status::parse(status).map_err(|rule| Invalid::new("status", rule))?;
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
        Ok(Self { artifact, id, status, refs: in_canonical_order(refs)? })
    }

    /// Whether the two say the same: a retry may write the time of a ref in another way.
    pub fn means(&self, other: &Self) -> bool {
        let same = |(own, theirs): (&ProducedRef, &ProducedRef)| {
            own.key == theirs.key
                && match (&own.resolution, &theirs.resolution) {
                    (Some(own), Some(theirs)) => own.means(theirs),
                    (own, theirs) => own.is_none() && theirs.is_none(),
                }
        };
        let heads = |of: &Self| (of.artifact.clone(), of.id.clone(), of.status.clone(), of.refs.len());
        heads(self) == heads(other) && self.refs.iter().zip(&other.refs).all(same)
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

#[cfg(test)]
mod tests {
    use super::*;

    fn draft() -> Draft {
        Draft {
            artifact_id: "spec".into(),
            transition_id: "t-1".into(),
            status: "in_review".into(),
            ..Draft::default()
        }
    }

    fn pending(key: &str) -> RefDraft {
        RefDraft { target_repo: "acme/web".into(), idempotency_key: key.into(), resolution: None }
    }

    fn resolved(key: &str, number: u64) -> RefDraft {
        let resolution = Some((number, "https://forge.example/1".into(), "2026-04-22T18:04:11Z".into()));
        RefDraft { resolution, ..pending(key) }
    }

    fn field_of(change: impl FnOnce(&mut Draft)) -> String {
        let mut draft = draft();
        change(&mut draft);
        Submission::parse(draft).expect_err("the draft breaks a rule").field
    }

    #[test]
    fn control_characters_are_refused_in_a_new_status_but_read_from_a_stored_one() {
        for status in ["open\nmerged", "merged\0", "\u{7f}", "\u{85}"] {
            let told = Submission::parse(Draft { status: status.into(), ..draft() }).unwrap_err();
            assert!(told.to_string().starts_with("status must not contain control characters"), "{told}");
            assert!(Transition::parse("spec".into(), "t-1".into(), status.into(), Vec::new()).is_ok());
        }
    }

    #[test]
    fn the_order_of_refs_does_not_affect_equality() {
        let parse = |refs| Submission::parse(Draft { produced_refs: refs, ..draft() }).unwrap().transition;
        assert_eq!(
            parse(vec![pending("b"), resolved("a", 1), pending("a")]),
            parse(vec![pending("a"), pending("b"), resolved("a", 1)]),
        );
    }

    #[test]
    fn one_instant_may_be_written_in_several_ways() {
        let parse = |time: &str| {
            let mut produced = resolved("a", 1);
            produced.resolution.as_mut().unwrap().2 = time.into();
            Submission::parse(Draft { produced_refs: vec![produced], ..draft() })
                .map(|submission| submission.transition)
        };
        let first = parse("2026-04-22T18:04:11Z").unwrap();
        for same in
            ["2026-04-22T18:04:11.000Z", "2026-04-22T20:04:11+02:00", "2026-04-22t18:04:11z", "2026-04-22 18:04:11Z"]
        {
            let same = parse(same).unwrap();
            assert!(same != first && same.means(&first), "{same:?}");
        }
        assert!(!parse("2026-04-22T18:04:11.001Z").unwrap().means(&first));
        for none in ["2026-04-22_18:04:11Z", "2026-04-22", "1776881051"] {
            assert_eq!(parse(none).unwrap_err().rule, Rule::NotATime, "{none}");
        }
    }

    #[test]
    fn a_time_that_was_accepted_before_the_rule_is_read_from_stores() {
        let mut stored = resolved("a", 1);
        stored.resolution.as_mut().unwrap().2 = "2026-04-22_18:04:11Z".into();
        let Draft { artifact_id, transition_id, status, .. } = draft();
        assert!(Transition::parse(artifact_id, transition_id, status, vec![stored]).is_ok());
    }

    #[test]
    fn each_broken_rule_names_its_field() {
        assert_eq!(field_of(|draft| draft.artifact_id.clear()), "artifact_id");
        assert_eq!(field_of(|draft| draft.transition_id = "é".into()), "transition_id");
        assert_eq!(field_of(|draft| draft.status = "x".repeat(65)), "status");
        assert_eq!(field_of(|draft| draft.committed_version = Some("x".into())), "committed_version");
        assert_eq!(field_of(|draft| draft.produced_refs = vec![pending("k"); 257]), "produced_refs");
        let url = |at: usize| {
            let mut draft = resolved(&at.to_string(), 1);
            draft.resolution.as_mut().unwrap().1 = "u".repeat(600);
            draft
        };
        assert_eq!(field_of(|draft| draft.produced_refs = (0..256).map(url).collect()), "produced_refs");
        assert_eq!(
            field_of(|draft| draft.produced_refs = vec![pending("a"), pending("b"), pending("a")]),
            "produced_refs[2]",
        );
        assert_eq!(field_of(|draft| draft.produced_refs = vec![pending("")]), "produced_refs[0].idempotency_key");
        assert_eq!(
            field_of(|draft| draft.produced_refs = vec![pending("a"), resolved("b", 0)]),
            "produced_refs[1].number",
        );
        let with = |change: fn(&mut (u64, String, String))| {
            let mut draft = resolved("a", 1);
            draft.resolution.as_mut().map(change).expect("resolved");
            draft
        };
        assert_eq!(
            field_of(|draft| draft.produced_refs = vec![with(|resolution| resolution.1.clear())]),
            "produced_refs[0].url",
        );
        let long_time = format!("2026-04-22T18:04:11.{}Z", "0".repeat(64));
        assert_eq!(
            field_of(|draft| {
                let mut late = resolved("a", 1);
                late.resolution.as_mut().unwrap().2 = long_time.clone();
                draft.produced_refs = vec![late];
            }),
            "produced_refs[0].created_at",
        );
        assert_eq!(
            field_of(|draft| draft.produced_refs = vec![with(|resolution| resolution.2 = "yesterday".into())]),
            "produced_refs[0].created_at",
        );
    }
}
