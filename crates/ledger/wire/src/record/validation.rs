//! The forms of queues, requests and commits. Rows, payloads of events and forwarded commands all use them.
//!
//! **The names and the order of the fields below are the format.** A field that is added in `domain` does not compile until it is listed
//! here, where it needs a new version.

use plimsoll_domain::digest::Digest;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_domain::Sequence;
use plimsoll_ledger_domain::packages::PackageId;
use plimsoll_ledger_domain::validation::{
    Attempt, AttemptEnd, AttemptId, AttemptOutcome, BuildId, CheckResult, Checks, Colour, Commit, CommitId,
    CommitRequests, Degree, DegreeLog, Label, Line, LinePosition, LineUpdate, LineVerdict, Location, Mark, NewResults,
    ProjectSet, ProjectTurns, Promotion, Queue, QueueRow, Request, RequestNumber, RequestState, Results, Run, Verdict,
};
use plimsoll_wire::record::RecordError;
use serde::{Deserialize, Serialize};

use super::form::{Form, Recorded, read, structs};

structs! {
    Queue as QueueV1 {
        slots: u32,
        is_paused: bool,
        line: Option<Line>,
        last_green: Option<LineVerdict>,
        last_validated: Option<LineVerdict>,
        announced_colour: Option<Colour>,
        latest_request: RequestNumber,
        waiting: Vec<RequestNumber>,
        processing: Vec<RequestNumber>,
        source_error: Option<Label>,
        promotion: Option<Promotion>,
        changed_by: Sequence
    }
    Line as LineV1 { first: LinePosition, last: LinePosition, head: CommitId, changed_by: Sequence }
    LineUpdate as LineUpdateV1 { keep: Option<LinePosition>, commits: Vec<Commit> }
    Promotion as PromotionV1 { commit: CommitId, error: Option<Label> }
    Commit as CommitV1 { id: CommitId, title: Label, author: Label, committed_at: UnixNanos, merged: Vec<CommitId> }
    Location as LocationV1 { position: LinePosition, is_merged: bool }
    Verdict as VerdictV1 { colour: Colour, request: RequestNumber, at: UnixNanos }
    LineVerdict as LineVerdictV1 { position: LinePosition, commit: CommitId, verdict: Verdict }
    CommitRequests as CommitRequestsV1 { latest: RequestNumber, verdict: Option<Verdict> }
    Request as RequestV1 {
        number: RequestNumber,
        commit: CommitId,
        title: Label,
        previous: Option<RequestNumber>,
        retries: u32,
        is_forced: bool,
        state: RequestState,
        state_since: UnixNanos,
        accepted_by: Sequence,
        accepted_at: UnixNanos,
        admitted_at: Option<UnixNanos>,
        base: Option<CommitId>,
        superseded_by: Option<RequestNumber>,
        retry_at: Option<UnixNanos>,
        attempts: Vec<Attempt>
    }
    Attempt as AttemptV1 {
        mark: Mark,
        runner: Label,
        lease: Option<Digest>,
        taken_at: UnixNanos,
        run: Option<Run>,
        started_at: Option<UnixNanos>,
        ended_at: Option<UnixNanos>,
        end: Option<AttemptEnd>
    }
    AttemptId as AttemptIdV1 { request: RequestNumber, mark: Mark }
    AttemptEnd as AttemptEndV1 { outcome: AttemptOutcome, detail: Label, log: Option<PackageId> }
    Run as RunV1 { id: Label, url: Option<Label> }
    Checks as ChecksV1 { required: Vec<Label>, results: Vec<CheckResult> }
    CheckResult as CheckResultV1 { check: Label, colour: Colour, at: UnixNanos, id: u64, link: Option<Label> }
    NewResults as NewResultsV1 {
        build: BuildId,
        commit: CommitId,
        degrees: Vec<(u32, Degree)>,
        base: Option<CommitId>,
        error: Option<Label>
    }
    Results as ResultsV1 {
        build: BuildId,
        commit: CommitId,
        recorded_by: Sequence,
        recorded_at: UnixNanos,
        listed: ProjectSet,
        broken: u32,
        base: Option<CommitId>,
        error: Option<Label>
    }
    DegreeLog as DegreeLogV1 { earlier_pages: u32, changes: Vec<(Sequence, Degree)> }
    ProjectTurns as ProjectTurnsV1 { request: RequestNumber, red: ProjectSet, green: ProjectSet }
}

#[derive(Serialize, Deserialize)]
pub(crate) enum QueueRowV1 {
    Queue(QueueV1),
    Request(RequestV1),
    Commit(u64, CommitV1),
    Location(String, LocationV1),
    CommitRequests(String, CommitRequestsV1),
    Verdict(LineVerdictV1),
    Webhook(String, u64),
    Checks(String, ChecksV1),
    Project(String, u32),
    ProjectCount(u32),
    Degrees((u32, u32), DegreeLogV1),
    Results(ResultsV1),
    AnnouncedRed(Form<ProjectSet>),
}

impl Recorded for QueueRow {
    type Form = QueueRowV1;

    fn write(&self) -> QueueRowV1 {
        match self {
            Self::Queue(queue) => QueueRowV1::Queue(queue.write()),
            Self::Request(request) => QueueRowV1::Request(request.write()),
            Self::Commit(position, commit) => QueueRowV1::Commit(position.write(), commit.write()),
            Self::Location(commit, location) => QueueRowV1::Location(commit.write(), location.write()),
            Self::CommitRequests(commit, requests) => QueueRowV1::CommitRequests(commit.write(), requests.write()),
            Self::Verdict(verdict) => QueueRowV1::Verdict(verdict.write()),
            Self::Webhook(name, up_to) => QueueRowV1::Webhook(name.write(), up_to.write()),
            Self::Checks(commit, checks) => QueueRowV1::Checks(commit.write(), checks.write()),
            Self::Project(name, number) => QueueRowV1::Project(name.write(), *number),
            Self::ProjectCount(count) => QueueRowV1::ProjectCount(*count),
            Self::Degrees(page, log) => QueueRowV1::Degrees(*page, log.write()),
            Self::Results(results) => QueueRowV1::Results(results.write()),
            Self::AnnouncedRed(projects) => QueueRowV1::AnnouncedRed(projects.write()),
        }
    }

    fn read(row: QueueRowV1) -> Result<Self, RecordError> {
        Ok(match row {
            QueueRowV1::Queue(queue) => Self::Queue(read(queue)?),
            QueueRowV1::Request(request) => Self::Request(read(request)?),
            QueueRowV1::Commit(position, commit) => Self::Commit(read(position)?, read(commit)?),
            QueueRowV1::Location(commit, location) => Self::Location(read(commit)?, read(location)?),
            QueueRowV1::CommitRequests(commit, requests) => Self::CommitRequests(read(commit)?, read(requests)?),
            QueueRowV1::Verdict(verdict) => Self::Verdict(read(verdict)?),
            QueueRowV1::Webhook(name, up_to) => Self::Webhook(read(name)?, read(up_to)?),
            QueueRowV1::Checks(commit, checks) => Self::Checks(read(commit)?, read(checks)?),
            QueueRowV1::Project(name, number) => Self::Project(read(name)?, number),
            QueueRowV1::ProjectCount(count) => Self::ProjectCount(count),
            QueueRowV1::Degrees(page, log) => Self::Degrees(page, read(log)?),
            QueueRowV1::Results(results) => Self::Results(read(results)?),
            QueueRowV1::AnnouncedRed(projects) => Self::AnnouncedRed(read(projects)?),
        })
    }
}

/// The shorter one is written, so no set of 10,000 projects takes more than about 1.6 kB.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum ProjectSetV1 {
    Runs(Vec<u32>),
    Bits(Vec<u32>),
}

impl Recorded for ProjectSet {
    type Form = ProjectSetV1;

    fn write(&self) -> ProjectSetV1 {
        let (runs, bits) = (self.to_runs(), self.to_bits());
        // Most runs take one byte, and most words five.
        if runs.len() <= 5 * bits.len() { ProjectSetV1::Runs(runs) } else { ProjectSetV1::Bits(bits) }
    }

    fn read(set: ProjectSetV1) -> Result<Self, RecordError> {
        match set {
            ProjectSetV1::Runs(runs) => Self::from_runs(&runs).ok_or(RecordError::Name("ProjectSet")),
            ProjectSetV1::Bits(bits) => Self::from_bits(&bits).ok_or(RecordError::Name("ProjectSet")),
        }
    }
}
