//! A client's post: a transition, and what is said about it.

use std::collections::BTreeMap;

use serde_json::Value;
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

use super::artifact_limits::Limits;
use super::fact::IdScope;
use super::fold::Projection;
use super::invalid::{Invalid, Rule};
use super::metadata::{Metadata, RefMark};
use super::token::Token;
use super::transition::{RefDraft, Transition};
use crate::id::{ArtifactId, check_no_control};
use crate::timestamp::UnixNanos;

/// The digits of a second that a place keeps. With more, two different times could become equal.
const FRACTION_DIGITS_MAX: usize = 9;

/// A valid post. Only the transition is content.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Submission {
    pub transition: Transition,
    /// When it happened, if the emitter says so.
    pub occurred_at: Option<UnixNanos>,
    /// The token its emitter last saw: the new stamp is to be greater.
    pub after: Option<Token>,
    pub limits: Limits,
    pub expectation: Expectation,
    /// `Artifact` for a writer that is limited to prefixes. It then neither takes an id from other artifacts, nor learns that they have it.
    pub id_scope: IdScope,
    /// Whether the post says that a person made it. See [`Submission::is_of_person`].
    pub by_person: bool,
}

/// The emitter's precondition on the artifact's state at this node.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum Expectation {
    /// No precondition.
    #[default]
    Any,
    /// It is projected here (`If-Match: *`).
    Present,
    /// It is not projected here (`If-None-Match: *`).
    Absent,
    /// Its token is one of these (`If-Match`).
    OneOf(Vec<Token>),
}

impl Expectation {
    pub fn holds(&self, projection: &Projection, artifact: &ArtifactId) -> bool {
        match self {
            Self::Any => true,
            Self::Present => projection.is_visible(),
            Self::Absent => !projection.is_visible(),
            Self::OneOf(tokens) => {
                projection.is_visible() && projection.token(artifact).is_some_and(|token| tokens.contains(&token))
            }
        }
    }
}

/// A client's unvalidated input.
#[derive(Debug, Clone, Default)]
pub struct Draft {
    pub artifact_id: String,
    pub transition_id: String,
    pub status: Option<String>,
    pub title: Option<String>,
    pub url: Option<String>,
    /// At most [`PRODUCED_REFS_MAX`](super::PRODUCED_REFS_MAX).
    pub produced_refs: Vec<RefDraft>,
    pub occurred_at: Option<String>,
    pub committed_version: Option<String>,
    pub since: Option<String>,
    pub attributes: BTreeMap<String, Value>,
    /// The repository and the idempotency key of each.
    pub removed_refs: Vec<(String, String)>,
    pub restored_refs: Vec<(String, String)>,
    pub limits: Limits,
    /// Whether other artifacts may have a transition with the same id.
    pub is_id_per_artifact: bool,
    pub by_person: bool,
}

impl Submission {
    /// Checks every rule of a draft. The post has no precondition.
    ///
    /// # Errors
    /// The first field that breaks its rule.
    pub fn parse(draft: Draft) -> Result<Self, Invalid> {
        let Draft {
            artifact_id, transition_id, status, title, url, produced_refs, occurred_at, committed_version, ..
        } = draft;
        let after = committed_version
            .map(|text| Token::parse(&text).map_err(|error| Invalid::new("committed_version", error)))
            .transpose()?;
        let time = |field: &str, text: Option<String>| {
            text.map(|text| instant(&text).ok_or_else(|| Invalid::new(field, Rule::NotAnInstant))).transpose()
        };
        let occurred_at = time("occurred_at", occurred_at)?;
        // Stored facts may have control characters, so this applies only to new input. A line feed would break a row in a listing.
        check_no_control(status.as_deref().unwrap_or_default()).map_err(|rule| Invalid::new("status", rule))?;
        let has_bad_time = |draft: &RefDraft| draft.resolution.as_ref().is_some_and(|(.., at)| has_bad_separator(at));
        let bad_time = produced_refs.iter().position(has_bad_time);
        let metadata = Metadata::parse(title, url)?
            .with_attributes(draft.attributes)?
            .with_marks(RefMark::Removed, draft.removed_refs)?
            .with_marks(RefMark::Restored, draft.restored_refs)?;
        let transition = Transition::parse(&artifact_id, &transition_id, status.as_deref(), produced_refs, metadata)?;
        let transition = transition.with_since(time("since", draft.since)?)?;
        match bad_time {
            Some(index) => Err(Invalid::new(format_args!("produced_refs[{index}].created_at"), Rule::NotATime)),
            None => Ok(Self {
                transition,
                occurred_at,
                after,
                limits: draft.limits,
                expectation: Expectation::Any,
                id_scope: if draft.is_id_per_artifact { IdScope::Artifact } else { IdScope::Tenant },
                by_person: draft.by_person,
            }),
        }
    }

    /// Whether it counts as a person's decision. A precondition shows that its writer cares about concurrent ones.
    pub fn is_of_person(&self) -> bool {
        self.by_person || self.expectation != Expectation::Any
    }
}

/// Reads an `occurred_at`. A time after the year 2554 becomes the last one that can be represented, which every clock refuses.
fn instant(text: &str) -> Option<UnixNanos> {
    let fraction = text.split_once('.').map_or(0, |(_, rest)| rest.bytes().take_while(u8::is_ascii_digit).count());
    if has_bad_separator(text) || fraction > FRACTION_DIGITS_MAX {
        return None;
    }
    let nanos = OffsetDateTime::parse(text, &Rfc3339).ok()?.unix_timestamp_nanos();
    (nanos >= 0).then(|| UnixNanos::new(u64::try_from(nanos).unwrap_or(u64::MAX)))
}

/// Whether date and time are separated by anything but a T or a space. The time parser allows that, and stored facts may have it, so
/// only new input is refused for it.
fn has_bad_separator(time: &str) -> bool {
    time.as_bytes().get(10).is_some_and(|between| !b"Tt ".contains(between))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn draft() -> Draft {
        Draft {
            artifact_id: "spec".into(),
            transition_id: "t-1".into(),
            status: Some("in_review".into()),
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
            let told = Submission::parse(Draft { status: Some(status.into()), ..draft() }).unwrap_err();
            assert!(told.to_string().starts_with("status must not contain control characters"), "{told}");
            assert!(Transition::parse("spec", "t-1", Some(status), Vec::new(), Metadata::default()).is_ok());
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
        let means = |one: &Transition, other: &Transition| {
            one.resolutions().zip(other.resolutions()).all(|((_, one), (_, other))| one.means(other))
        };
        let first = parse("2026-04-22T18:04:11Z").unwrap();
        for same in
            ["2026-04-22T18:04:11.000Z", "2026-04-22T20:04:11+02:00", "2026-04-22t18:04:11z", "2026-04-22 18:04:11Z"]
        {
            let same = parse(same).unwrap();
            assert!(same != first && means(&same, &first), "{same:?}");
        }
        assert!(!means(&parse("2026-04-22T18:04:11.001Z").unwrap(), &first));
        for none in ["2026-04-22_18:04:11Z", "2026-04-22", "1776881051"] {
            assert_eq!(parse(none).unwrap_err().rule, Rule::NotATime, "{none}");
        }
    }

    #[test]
    fn a_time_that_was_accepted_before_the_rule_is_read_from_stores() {
        let mut stored = resolved("a", 1);
        stored.resolution.as_mut().unwrap().2 = "2026-04-22_18:04:11Z".into();
        let Draft { artifact_id, transition_id, status, .. } = draft();
        assert!(
            Transition::parse(&artifact_id, &transition_id, status.as_deref(), vec![stored], Metadata::default())
                .is_ok()
        );
    }

    #[test]
    fn a_post_with_refs_needs_no_status() {
        let parse = |produced_refs| Submission::parse(Draft { status: None, produced_refs, ..draft() });
        for refs in [vec![resolved("a", 1), resolved("b", 2)], vec![pending("a")], vec![pending("a"), resolved("a", 1)]]
        {
            assert_eq!(parse(refs).unwrap().transition.status, None);
        }
        assert_eq!(parse(Vec::new()).unwrap_err(), Invalid::new("status", Rule::NoStatus));
    }

    #[test]
    fn a_title_or_a_url_needs_no_status() {
        let titled = Draft { status: None, title: Some("Queues".into()), ..draft() };
        assert!(Submission::parse(titled).unwrap().transition.has_only_metadata());
        assert!(Submission::parse(Draft { status: None, url: Some("HTTP://a".into()), ..draft() }).is_ok());
    }

    #[test]
    fn a_title_is_one_line_and_a_url_is_on_the_web() {
        for title in [String::new(), "a\nb".into(), "\u{1b}[2J".into(), "é".repeat(129)] {
            assert_eq!(field_of(|draft| draft.title = Some(title)), "title");
        }
        let long = format!("https://a/{}", "b".repeat(2_039));
        for url in
            ["", "javascript:alert(1)", "javascript://%0aalert(1)", "//a", "https://", "http:///a", "http://a b", &long]
        {
            assert_eq!(field_of(|draft| draft.url = Some(url.into())), "url", "{url}");
        }
    }

    #[test]
    fn occurred_at_has_any_offset_and_up_to_nine_digits() {
        let parse = |time: &str| Submission::parse(Draft { occurred_at: Some(time.into()), ..draft() });
        for (time, nanos) in [
            ("1970-01-01T00:00:00Z", 0),
            ("1970-01-01t05:30:01.5+05:30", 1_500_000_000),
            ("1969-12-31 23:00:00.000000007-01:00", 7),
            ("9999-12-31T23:59:59Z", u64::MAX),
        ] {
            assert_eq!(parse(time).unwrap().occurred_at, Some(UnixNanos::new(nanos)), "{time}");
        }
        for none in [
            "",
            "1969-12-31T23:59:59Z",
            "2026-04-22T18:04:11",
            "2026-04-22_18:04:11Z",
            "2026-04-22T18:04:11.0000000001Z",
            "2026-02-30T18:04:11Z",
            "1776881051",
        ] {
            assert_eq!(parse(none).unwrap_err(), Invalid::new("occurred_at", Rule::NotAnInstant), "{none}");
        }
    }

    #[test]
    fn each_broken_rule_names_its_field() {
        assert_eq!(field_of(|draft| draft.artifact_id.clear()), "artifact_id");
        assert_eq!(field_of(|draft| draft.transition_id = "é".into()), "transition_id");
        assert_eq!(field_of(|draft| draft.status = Some("x".repeat(65))), "status");
        assert_eq!(field_of(|draft| draft.committed_version = Some("x".into())), "committed_version");
        assert_eq!(field_of(|draft| draft.produced_refs = vec![pending("k"); 257]), "produced_refs");
        let url = |at: usize| {
            let mut draft = resolved(&at.to_string(), 1);
            draft.resolution.as_mut().unwrap().1 = "u".repeat(600).into();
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
        let with = |change: fn(&mut (u64, crate::SmolStr, crate::SmolStr))| {
            let mut draft = resolved("a", 1);
            draft.resolution.as_mut().map(change).expect("resolved");
            draft
        };
        assert_eq!(
            field_of(|draft| draft.produced_refs = vec![with(|resolution| resolution.1 = "".into())]),
            "produced_refs[0].url",
        );
        let long_time = format!("2026-04-22T18:04:11.{}Z", "0".repeat(64));
        assert_eq!(
            field_of(|draft| {
                let mut late = resolved("a", 1);
                late.resolution.as_mut().unwrap().2 = long_time.clone().into();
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
