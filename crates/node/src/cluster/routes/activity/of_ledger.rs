//! The events of the ledger that people want to hear of.

use std::collections::BTreeSet;

use plimsoll_domain::id::TenantId;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_domain::directives::PullRequestState;
use plimsoll_ledger_domain::validation::{Cause, Notice};
use plimsoll_ledger_domain::{EventBody, RevisionNumber, directives, packages, validation};
use plimsoll_ledger_storage::{Ledger, LedgerError, unfoldable};
use plimsoll_ledger_wire::http::v1::LOG_PRODUCER;
use plimsoll_ledger_wire::record::{PACKAGE_FINALIZED, RecordedEvent};
use plimsoll_wire::http::v1::{Activity, ActivityKind, ActivityState};

/// How many events are read: some milliseconds of work. A package has an event for each file.
const EVENTS_MAX: usize = 2_000;

/// Up to `limit` changes that were not recorded before `since`. The one that happened last comes first.
pub(super) fn latest(
    ledger: &Ledger,
    tenant: &TenantId,
    since: Option<UnixNanos>,
    limit: usize,
) -> Result<Vec<Activity>, LedgerError> {
    let mut items = Vec::<Activity>::new();
    let mut seen = BTreeSet::new();
    for event in ledger.recent_events(tenant).take(EVENTS_MAX) {
        let event = event?;
        // A change can be recorded long after it happened, but never before.
        let is_full =
            items.len() == limit && items.last().is_some_and(|last| last.at >= event.origin.created_at.to_text());
        if is_full || Some(event.origin.created_at) < since {
            break;
        }
        if may_add(&event, &seen)
            && let Some(item) = activity(ledger, tenant, &event)?
            && seen.insert((item.kind.clone(), item.name.clone(), item.commit.clone(), item.package_id.clone()))
        {
            items.insert(items.partition_point(|other| other.at >= item.at), item);
            items.truncate(limit);
        }
    }
    Ok(items)
}

/// What tells items apart: kind, name, commit and package.
type Identity = (String, String, Option<String>, Option<String>);

/// Whether an event's payload is worth decoding, which costs more than reading the event.
fn may_add(event: &RecordedEvent, seen: &BTreeSet<Identity>) -> bool {
    let kind = &event.kind;
    match &*kind.subject_kind {
        "directive" | "pull_request" => {
            !seen.contains(&(kind.subject_kind.clone(), kind.subject_id.clone(), None, None))
        }
        "package" => kind.event_type == PACKAGE_FINALIZED,
        other => matches!(other, "queue" | "environment"),
    }
}

fn activity(ledger: &Ledger, tenant: &TenantId, event: &RecordedEvent) -> Result<Option<Activity>, LedgerError> {
    let mut region = event.region();
    let body = event.event().map_err(unfoldable)?.body;
    let recorded_at = event.origin.created_at;
    let at = reported_time(&body).map_or(recorded_at, |time| time.min(recorded_at));
    let item = match body {
        EventBody::Directives(event) => of_directive(event),
        EventBody::Validation(event) => of_queue(&event),
        EventBody::Packages(packages::Event::Finalized { package, .. }) => {
            // The log of a build is no news beside its verdict.
            let package = ledger.package(tenant, package)?.filter(|package| package.producer.as_str() != LOG_PRODUCER);
            let Some(package) = package else { return Ok(None) };
            region = ledger.event(tenant, package.created_by)?.and_then(|created| created.region());
            let title = Some(package.subject.into());
            let package_id = Some(package.id.to_string());
            Some(Activity {
                title,
                package_id,
                ..new(ActivityKind::Package, package.name.as_str(), ActivityState::Finalized)
            })
        }
        EventBody::Environments(event) => event.deployed().map(|environment| Activity {
            title: Some(environment.current.subject.to_string()),
            package_id: environment.current.package.as_ref().map(|package| package.id.to_string()),
            ..new(ActivityKind::Environment, environment.name.as_str(), ActivityState::Deployed)
        }),
        EventBody::Packages(_)
        | EventBody::Announcements(_)
        | EventBody::EpochBegun { .. }
        | EventBody::FoundDone { .. } => None,
    };
    Ok(item.map(|item| Activity { at: at.to_text(), region: region.map(String::from), ..item }))
}

/// When a change happened, according to the forge or the deployment tool.
fn reported_time(body: &EventBody) -> Option<UnixNanos> {
    match body {
        EventBody::Directives(directives::Event::PullRequestSeen { report, .. }) => report.updated_at,
        EventBody::Directives(directives::Event::MergeDescribed(merge)) => Some(merge.merged_at),
        EventBody::Environments(event) => event.deployed().map(|environment| environment.current.deployed_at),
        _ => None,
    }
}

fn of_directive(event: directives::Event) -> Option<Activity> {
    let (url, state) = match event {
        directives::Event::Written { directive, frozen } => {
            let state = if frozen.is_some() { ActivityState::Frozen } else { ActivityState::Written };
            let title = directive.title.map(String::from);
            let revision = frozen.map(RevisionNumber::number);
            return Some(Activity { title, revision, ..new(ActivityKind::Directive, directive.id.as_str(), state) });
        }
        directives::Event::Retired { directive } => {
            return Some(new(ActivityKind::Directive, directive.id.as_str(), ActivityState::Retired));
        }
        directives::Event::PullRequestReported { url, state } => (url, state),
        directives::Event::PullRequestSeen { report, is_other_state: true, .. } => (report.url, report.state),
        directives::Event::PullRequestSeen { .. } => return None,
        directives::Event::MergeDescribed(merge) => (merge.url, PullRequestState::Merged),
        directives::Event::MergeReported { url, .. } => (url, PullRequestState::Merged),
    };
    Some(new(ActivityKind::PullRequest, url.as_str(), ActivityState::of(state.name())))
}

fn of_queue(event: &validation::Event) -> Option<Activity> {
    let (kind, state, commit, title) = if let Cause::LineUpdated(update) = &event.cause {
        let head = update.commits.last()?;
        (ActivityKind::Commit, ActivityState::Pushed, &head.id, &head.title)
    } else {
        let number = event.notices.iter().find_map(|notice| match notice {
            Notice::Recorded { request, .. } => Some(*request),
            Notice::Started(_) | Notice::Cancelled(_) => None,
        })?;
        let request = event.requests.iter().find(|request| request.number == number)?;
        (ActivityKind::Validation, ActivityState::of(request.verdict()?.colour.name()), &request.commit, &request.title)
    };
    Some(Activity {
        commit: Some(commit.to_string()),
        title: Some(title.to_string()),
        ..new(kind, event.name.as_str(), state)
    })
}

fn new(kind: ActivityKind, name: &str, state: ActivityState) -> Activity {
    Activity { kind: kind.to_string(), name: name.to_owned(), state: state.to_string(), ..Activity::default() }
}
