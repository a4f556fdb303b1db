//! The payloads of events, as canonical values. Clients read them: a field keeps its name and its meaning, and a changed event has a
//! new type.

mod environments;
mod packages;
mod structs;
mod validation;

use std::collections::BTreeMap;

use plimsoll_domain::digest::Digest;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_domain::directives::{
    self, BranchName, Directive, DirectiveId, PullRequestState, PullRequestUrl, Report, RepositoryId, Title,
};
use plimsoll_ledger_domain::validation::CommitId;
use plimsoll_ledger_domain::{EventBody, RevisionNumber, Sequence, Text, Version};
use serde::{Deserialize, Serialize};
use thiserror::Error;

pub use self::validation::QUEUE_SUBJECT;
use super::event::RecordedEvent;
use super::form::{self, Recorded};
use crate::canonical::{NotCanonical, Value};

const FOUND_DONE: &str = "v1.command.found_done";
const EPOCH_BEGUN: &str = "v1.ledger.epoch_begun";
const WRITTEN: &str = "v1.directive.written";
const RETIRED: &str = "v1.directive.retired";
const REPORTED: &str = "v1.pull_request.reported";
const REPORTED_WITH_TIME: &str = "v2.pull_request.reported";
const SEEN: &str = "v1.pull_request.seen";
const MERGE_REPORTED: &str = "v1.pull_request.merge_reported";
const MERGE_DESCRIBED: &str = "v1.pull_request.merge_described";
const ANNOUNCED: &str = "v1.announcements.advanced";

/// The types of all events but those of packages, queues and environments.
const ALL: [&str; 10] = [
    FOUND_DONE,
    EPOCH_BEGUN,
    WRITTEN,
    RETIRED,
    REPORTED,
    REPORTED_WITH_TIME,
    SEEN,
    MERGE_REPORTED,
    MERGE_DESCRIBED,
    ANNOUNCED,
];

pub const PACKAGE_FINALIZED: &str = "v1.package.finalized";

/// The field that names a long text.
pub(super) const TEXT_APART: &str = "goal_digest";

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct EventKind {
    /// The name of what has happened, with its version.
    pub event_type: String,
    /// The kind of thing it has happened to.
    pub subject_kind: String,
    pub subject_id: String,
}

/// An event cannot be folded here.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum EventError {
    /// It is of a newer version.
    #[error("events of type {0:?} are not known to this version: it has to be upgraded")]
    UnknownType(String),
    /// The payload is not what its digest names.
    #[error("the payload of event {0} is damaged")]
    Damaged(Sequence),
    /// The payload is no canonical value.
    #[error("the payload cannot be read: {0}")]
    Payload(#[from] NotCanonical),
    /// A field is missing, or breaks its rule.
    #[error("the payload's field {0} is missing or breaks its rule")]
    Field(&'static str),
}

pub(super) fn write(body: &EventBody) -> (EventKind, Value) {
    match body {
        EventBody::FoundDone { by } => (kind(FOUND_DONE, "event", by.to_string()), Value::map([])),
        EventBody::EpochBegun { ledger, floor } => {
            (kind(EPOCH_BEGUN, "ledger", ledger.to_string()), Value::map([("floor", Some(Value::count(*floor)))]))
        }
        EventBody::Directives(event) => match event {
            directives::Event::Written { directive, frozen } => {
                (kind(WRITTEN, "directive", directive.id.to_string()), written(directive, *frozen))
            }
            directives::Event::Retired { directive } => {
                (kind(RETIRED, "directive", directive.id.to_string()), written(directive, None))
            }
            directives::Event::PullRequestReported { url, state } => {
                let payload = Value::map([("pr_state", Some(text(state.name())))]);
                (kind(REPORTED, "pull_request", url.to_string()), payload)
            }
            directives::Event::PullRequestSeen { report, is_other_state, forgets_oldest } => {
                let event_type = if *is_other_state { REPORTED_WITH_TIME } else { SEEN };
                (kind(event_type, "pull_request", report.url.to_string()), seen(report, *forgets_oldest))
            }
            directives::Event::MergeReported { url, commit } => {
                let payload = Value::map([("merge_commit", Some(text(commit.as_str())))]);
                (kind(MERGE_REPORTED, "pull_request", url.to_string()), payload)
            }
            directives::Event::MergeDescribed(merge) => {
                (kind(MERGE_DESCRIBED, "pull_request", merge.url.to_string()), structs::to_payload(merge.write()))
            }
        },
        EventBody::Environments(event) => {
            let (event_type, name, payload) = environments::write(event);
            (kind(event_type, "environment", name.to_string()), payload)
        }
        EventBody::Announcements(advance) => {
            (kind(ANNOUNCED, "consumer", advance.cursor.consumer.to_string()), structs::to_payload(advance.write()))
        }
        EventBody::Packages(event) => packages::write(event),
        EventBody::Validation(event) => {
            let (event_type, payload) = validation::write(event);
            (kind(event_type, QUEUE_SUBJECT, event.name.to_string()), payload)
        }
    }
}

fn kind(event_type: &str, subject_kind: &str, subject_id: String) -> EventKind {
    EventKind { event_type: event_type.to_owned(), subject_kind: subject_kind.to_owned(), subject_id }
}

fn text(text: &str) -> Value {
    Value::Text(text.to_owned())
}

fn seen(report: &Report, forgets_oldest: bool) -> Value {
    Value::map([
        ("pr_state", Some(text(report.state.name()))),
        ("updated_at", report.updated_at.map(|at| text(&at.to_text()))),
        ("repository_id", report.repository.map(|id| Value::count(id.number()))),
        ("forgets_oldest", forgets_oldest.then_some(Value::Boolean(true))),
    ])
}

fn written(directive: &Directive, frozen: Option<RevisionNumber>) -> Value {
    let revision = |number: RevisionNumber| Value::count(number.number());
    let (goal, goal_digest, goal_bytes) = match &directive.goal {
        Text::Within(goal) => (Some(text(goal)), None, None),
        Text::Apart { digest, bytes } => (None, Some(text(&digest.to_string())), Some(Value::count(*bytes))),
    };
    Value::map([
        ("title", directive.title.as_ref().map(|title| text(title.as_str()))),
        ("goal", goal),
        (TEXT_APART, goal_digest),
        ("goal_bytes", goal_bytes),
        ("pr_url", directive.pull_request.as_ref().map(|url| text(url.as_str()))),
        ("pr_branch", directive.branch.as_ref().map(|branch| text(branch.as_str()))),
        ("version", Some(Value::count(directive.version.number()))),
        ("frozen_revision", frozen.map(revision)),
        ("revisions", Some(revision(directive.revisions))),
        ("open_revisions", Some(Value::List(directive.open.iter().copied().map(revision).collect()))),
        ("latest_merged_revision", directive.latest_merged.map(revision)),
        ("created_at", Some(text(&directive.created_at.to_text()))),
    ])
}

pub(super) fn read(event: &RecordedEvent) -> Result<EventBody, EventError> {
    let is_of_packages = packages::is_known(&event.kind.event_type);
    let is_of_validation = validation::ALL.contains(&&*event.kind.event_type);
    let is_of_environments = environments::ALL.contains(&&*event.kind.event_type);
    if !is_of_packages && !is_of_validation && !is_of_environments && !ALL.contains(&&*event.kind.event_type) {
        return Err(EventError::UnknownType(event.kind.event_type.clone()));
    }
    // Kept free for an event whose payload was erased, which a later version may do.
    if event.payload.is_empty() {
        return Err(EventError::UnknownType(format!("{}, erased", event.kind.event_type)));
    }
    if Digest::of(&event.payload) != event.payload_digest {
        return Err(EventError::Damaged(event.sequence));
    }
    let Value::Map(fields) = Value::from_cbor(&event.payload)? else { return Err(EventError::Field("")) };
    let fields = Fields(fields);
    let subject = &event.kind.subject_id;
    Ok(match &*event.kind.event_type {
        WRITTEN => EventBody::Directives(directives::Event::Written {
            frozen: fields.revision("frozen_revision")?,
            directive: Box::new(fields.directive(event)?),
        }),
        EPOCH_BEGUN => EventBody::EpochBegun {
            ledger: subject.parse().map_err(|_| EventError::Field("subject_id"))?,
            floor: fields.count("floor")?.ok_or(EventError::Field("floor"))?,
        },
        RETIRED => {
            let directive = Directive { is_retired: true, ..fields.directive(event)? };
            EventBody::Directives(directives::Event::Retired { directive: Box::new(directive) })
        }
        REPORTED => {
            let Report { url, state, .. } = fields.report(subject)?;
            EventBody::Directives(directives::Event::PullRequestReported { url, state })
        }
        event_type @ (REPORTED_WITH_TIME | SEEN) => EventBody::Directives(directives::Event::PullRequestSeen {
            report: fields.report(subject)?,
            is_other_state: event_type == REPORTED_WITH_TIME,
            forgets_oldest: fields.0.get("forgets_oldest") == Some(&Value::Boolean(true)),
        }),
        MERGE_REPORTED => EventBody::Directives(directives::Event::MergeReported {
            url: PullRequestUrl::parse(subject).map_err(|_| EventError::Field("subject_id"))?,
            commit: fields.parsed("merge_commit", CommitId::parse)?.ok_or(EventError::Field("merge_commit"))?,
        }),
        MERGE_DESCRIBED => EventBody::Directives(directives::Event::MergeDescribed(fields.whole(event)?)),
        ANNOUNCED => EventBody::Announcements(fields.whole(event)?),
        event_type if is_of_environments => {
            let parsed = environments::parse(event_type, subject, &Value::Map(fields.0));
            EventBody::Environments(parsed.ok_or(EventError::Damaged(event.sequence))?)
        }
        event_type if is_of_validation => {
            let parsed = validation::parse(event_type, subject, &Value::Map(fields.0));
            EventBody::Validation(Box::new(parsed.ok_or(EventError::Damaged(event.sequence))?))
        }
        _ if is_of_packages => EventBody::Packages(packages::read(event, &fields)?),
        _ => {
            let by = subject.parse().map_err(|_| EventError::Field("subject_id"))?;
            EventBody::FoundDone { by: Sequence::new(by) }
        }
    })
}

struct Fields(BTreeMap<String, Value>);

impl Fields {
    /// Reads a payload that is the form of one value.
    fn whole<Content: Recorded>(self, event: &RecordedEvent) -> Result<Content, EventError> {
        let parsed = structs::from_payload(&Value::Map(self.0)).and_then(|whole| form::read(whole).ok());
        parsed.ok_or(EventError::Damaged(event.sequence))
    }

    fn text(&self, name: &'static str) -> Result<Option<&str>, EventError> {
        match self.0.get(name) {
            None => Ok(None),
            Some(Value::Text(text)) => Ok(Some(text)),
            Some(_) => Err(EventError::Field(name)),
        }
    }

    fn parsed<Parsed, Broken>(
        &self,
        name: &'static str,
        parse: impl Fn(&str) -> Result<Parsed, Broken>,
    ) -> Result<Option<Parsed>, EventError> {
        self.text(name)?.map(parse).transpose().map_err(|_| EventError::Field(name))
    }

    fn count(&self, name: &'static str) -> Result<Option<u64>, EventError> {
        self.0.get(name).map(|value| count_of(name, value)).transpose()
    }

    fn revision(&self, name: &'static str) -> Result<Option<RevisionNumber>, EventError> {
        Ok(self.count(name)?.map(RevisionNumber::new))
    }

    fn goal(&self) -> Result<Text, EventError> {
        if let Some(goal) = self.text("goal")? {
            return Ok(Text::Within(goal.into()));
        }
        let digest = self.parsed(TEXT_APART, str::parse::<Digest>)?.ok_or(EventError::Field("goal"))?;
        Ok(Text::Apart { digest, bytes: self.count("goal_bytes")?.ok_or(EventError::Field("goal_bytes"))? })
    }

    fn report(&self, url: &str) -> Result<Report, EventError> {
        let state = self.parsed("pr_state", str::parse::<PullRequestState>)?;
        let time = |text: &str| UnixNanos::parse(text).ok_or(());
        Ok(Report {
            url: PullRequestUrl::parse(url).map_err(|_| EventError::Field("subject_id"))?,
            state: state.ok_or(EventError::Field("pr_state"))?,
            updated_at: self.parsed("updated_at", time)?,
            repository: self.count("repository_id")?.map(RepositoryId::new),
        })
    }

    fn directive(&self, event: &RecordedEvent) -> Result<Directive, EventError> {
        let open = match self.0.get("open_revisions") {
            Some(Value::List(open)) => open.iter(),
            _ => return Err(EventError::Field("open_revisions")),
        };
        let open = open.map(|number| Ok(RevisionNumber::new(count_of("open_revisions", number)?)));
        let created_at = self.text("created_at")?.and_then(UnixNanos::parse);
        Ok(Directive {
            id: DirectiveId::parse(&*event.kind.subject_id).map_err(|_| EventError::Field("subject_id"))?,
            title: self.parsed("title", |title| Title::parse(title))?,
            goal: self.goal()?,
            pull_request: self.parsed("pr_url", PullRequestUrl::parse)?,
            branch: self.parsed("pr_branch", |branch| BranchName::parse(branch))?,
            version: Version::new(self.count("version")?.ok_or(EventError::Field("version"))?),
            revisions: self.revision("revisions")?.ok_or(EventError::Field("revisions"))?,
            open: open.collect::<Result<_, EventError>>()?,
            latest_merged: self.revision("latest_merged_revision")?,
            created_at: created_at.ok_or(EventError::Field("created_at"))?,
            written_by: event.sequence,
            written_at: event.origin.created_at,
            is_retired: false,
        })
    }
}

fn count_of(name: &'static str, value: &Value) -> Result<u64, EventError> {
    let Value::Integer(number) = value else { return Err(EventError::Field(name)) };
    u64::try_from(*number).map_err(|_| EventError::Field(name))
}
