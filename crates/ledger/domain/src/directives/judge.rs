//! Judges the commands of directives.

use std::sync::Arc;

use plimsoll_domain::planted::{self, Bug};
use plimsoll_domain::timestamp::UnixNanos;

use super::Event;
use super::command::{Command, Content, Patch};
use super::directive::{Directive, DirectiveId};
use super::pull_request::{
    News, PULL_REQUEST_REVISIONS_MAX, PullRequest, PullRequestState, Report, UNNAMED_PULL_REQUESTS_MAX,
};
use super::pull_request_url::PullRequestUrl;
use crate::event::EventBody;
use crate::numbers::{Expected, RevisionNumber, Sequence, Version};
use crate::rows::{self, Rows};
use crate::ruling::{Refusal, Ruling};
use crate::text::Text;

/// Judges a command. Its event would have the number `event` and the time `now`.
pub(crate) fn judge<State: Rows>(
    state: &State,
    command: &Command,
    event: Sequence,
    now: UnixNanos,
) -> Result<Ruling, State::Error> {
    match command {
        Command::Put { id, content, expected } => {
            let before = rows::directive(state, id)?;
            let Content { title, goal, pull_request, branch } = content.clone();
            let wanted = NewContent { title, goal: Text::of(&goal), pull_request, branch };
            write(state, id, before.as_ref(), wanted, (expected, WriteKind::Put), (event, now))
        }
        Command::Patch { id, patch, expected } => {
            let before = rows::directive(state, id)?;
            let Some(present) = before.as_ref().filter(|directive| !directive.is_retired) else {
                return Ok(Ruling::Refused(absent(before.as_ref())));
            };
            let wanted = NewContent::of(present).patched(patch);
            if matches!(patch.branch, Some(Some(_))) && wanted.pull_request.is_none() {
                return Ok(Ruling::Refused(Refusal::BranchAlone));
            }
            write(state, id, before.as_ref(), wanted, (expected, WriteKind::Patch), (event, now))
        }
        Command::Retire { id, expected } => {
            let before = rows::directive(state, id)?;
            let Some(present) = before.as_ref().filter(|directive| !directive.is_retired) else {
                return Ok(match before {
                    // Already retired: a retry without an idempotency key.
                    Some(retired) => Ruling::AlreadyDone(retired.written_by),
                    None => Ruling::Refused(Refusal::NotThere),
                });
            };
            if let Some(refusal) = Refusal::of_precondition(expected, Some(present.version)) {
                return Ok(Ruling::Refused(refusal));
            }
            let (version, is_retired) = (present.version.next_above(rows::epochs(state)?.floor()), true);
            let directive = Directive { version, is_retired, written_by: event, written_at: now, ..present.clone() };
            Ok(happened(Event::Retired { directive: Box::new(directive) }))
        }
        Command::ReportPullRequest { url, state: reported } => Ok(match named_pull_request(state, url)? {
            None => Ruling::Refused(Refusal::NotThere),
            Some(PullRequest { state, since, .. }) if state == *reported => Ruling::AlreadyDone(since),
            Some(PullRequest { state: PullRequestState::Merged, .. }) => Ruling::Refused(Refusal::Merged),
            Some(_) => happened(Event::PullRequestReported { url: url.clone(), state: *reported }),
        }),
        Command::RecordPullRequest(report) => record(state, report),
        Command::RecordMerge { url, commit } => Ok(match rows::merge(state, url)? {
            Some(known) if known.commit == *commit => Ruling::AlreadyDone(known.reported_by),
            _ => happened(Event::MergeReported { url: url.clone(), commit: commit.clone() }),
        }),
        Command::DescribeMerge(description) => Ok(match rows::merge_description(state, &description.url)? {
            Some(known) if known == *description => Ruling::AlreadyDone(rows::stream_head(state)?.last),
            _ => happened(Event::MergeDescribed(description.clone())),
        }),
    }
}

fn named_pull_request<State: Rows>(state: &State, url: &PullRequestUrl) -> Result<Option<PullRequest>, State::Error> {
    Ok(rows::pull_request(state, url)?.filter(PullRequest::is_named))
}

/// Judges a report of any pull request, also of one that no directive has named.
fn record<State: Rows>(state: &State, report: &Report) -> Result<Ruling, State::Error> {
    let seen = |is_other_state, forgets_oldest| {
        happened(Event::PullRequestSeen { report: report.clone(), is_other_state, forgets_oldest })
    };
    let Some(known) = rows::pull_request(state, &report.url)? else {
        let unnamed = rows::unnamed(state)?;
        return Ok(seen(true, unnamed.next - unnamed.first >= UNNAMED_PULL_REQUESTS_MAX));
    };
    // After a merge no order of reports matters, so the event that older versions know is enough.
    let says_more = report.state != PullRequestState::Merged && (report.updated_at, report.repository) != (None, None);
    Ok(match known.news(report) {
        News::Nothing => Ruling::AlreadyDone(known.since),
        News::Merged => Ruling::Refused(Refusal::Merged),
        News::OtherRepository => Ruling::Refused(Refusal::NotThere),
        News::State if known.is_named() && !says_more => {
            happened(Event::PullRequestReported { url: report.url.clone(), state: report.state })
        }
        News::State => seen(true, false),
        News::Seen => seen(false, false),
    })
}

const fn happened(event: Event) -> Ruling {
    Ruling::Event(EventBody::Directives(event))
}

const fn absent(before: Option<&Directive>) -> Refusal {
    if before.is_some() { Refusal::Retired } else { Refusal::NotThere }
}

/// The editable fields of a directive after a write.
#[derive(PartialEq, Eq)]
struct NewContent {
    title: Option<super::Title>,
    goal: Text,
    pull_request: Option<PullRequestUrl>,
    branch: Option<super::BranchName>,
}

impl NewContent {
    fn of(directive: &Directive) -> Self {
        let Directive { title, goal, pull_request, branch, .. } = directive.clone();
        Self { title, goal, pull_request, branch }
    }

    fn patched(self, patch: &Patch) -> Self {
        let pull_request = patch.pull_request.clone().unwrap_or_else(|| self.pull_request.clone());
        // A branch is that of the pull request.
        let kept = self.branch.filter(|_| pull_request == self.pull_request);
        Self {
            title: patch.title.clone().unwrap_or(self.title),
            goal: patch.goal.as_ref().map_or(self.goal, |goal: &Arc<str>| Text::of(goal)),
            branch: patch.branch.clone().unwrap_or(kept),
            pull_request,
        }
    }
}

/// How much of a directive the client sends.
#[derive(Clone, Copy)]
enum WriteKind {
    Put,
    Patch,
}

/// Writes a directive, and freezes a revision where another pull request is named.
fn write<State: Rows>(
    state: &State,
    id: &DirectiveId,
    before: Option<&Directive>,
    wanted: NewContent,
    (expected, kind): (&Expected, WriteKind),
    (event, now): (Sequence, UnixNanos),
) -> Result<Ruling, State::Error> {
    let present = before.filter(|directive| !directive.is_retired);
    if let Some(refusal) = Refusal::of_precondition(expected, present.map(|present| present.version)) {
        return Ok(Ruling::Refused(refusal));
    }
    if let Some(present) = present {
        if NewContent::of(present) == wanted {
            return Ok(Ruling::AlreadyDone(present.written_by));
        }
        let overwrites = match kind {
            WriteKind::Put => true,
            WriteKind::Patch => present.goal != wanted.goal,
        };
        if overwrites && *expected == Expected::Unsaid {
            return Ok(Ruling::Refused(Refusal::Unconditional { present: present.version }));
        }
    }
    let raised = wanted.pull_request.as_ref();
    let is_raised = raised.is_some() && raised != present.and_then(|directive| directive.pull_request.as_ref());
    let NewContent { title, goal, pull_request, branch } = wanted;
    let floor = rows::epochs(state)?.floor();
    let mut directive = Directive {
        id: id.clone(),
        title,
        goal,
        pull_request,
        branch,
        version: before.map_or(Version::default(), |before| before.version).next_above(floor),
        revisions: before.map_or(RevisionNumber::default(), |before| before.revisions),
        open: before.map(|before| before.open.clone()).unwrap_or_default(),
        latest_merged: before.and_then(|before| before.latest_merged),
        created_at: before.map_or(now, |before| before.created_at),
        written_by: event,
        written_at: now,
        is_retired: false,
    };
    let mut frozen = None;
    if let Some(url) = directive.pull_request.clone().filter(|_| is_raised) {
        let known = rows::pull_request(state, &url)?;
        let revisions = known.as_ref().map_or(&[][..], |known| &known.revisions);
        let is_frozen = revisions.iter().any(|(frozen, _)| frozen == id);
        if !is_frozen || planted::has(Bug::ClaimedTwice) {
            if revisions.len() == PULL_REQUEST_REVISIONS_MAX {
                return Ok(Ruling::Refused(Refusal::PullRequestFull));
            }
            directive.revisions = directive.revisions.next_above(floor);
            directive
                .set_revision_state(directive.revisions, known.map_or(PullRequestState::Open, |known| known.state));
            frozen = Some(directive.revisions);
        }
    }
    Ok(happened(Event::Written { directive: Box::new(directive), frozen }))
}
