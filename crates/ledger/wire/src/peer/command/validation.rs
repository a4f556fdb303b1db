//! The commands of validation queues.

use plimsoll_ledger_domain::validation::{
    Action, AttemptEnd, AttemptId, CheckResult, LineUpdate, NewResults, ProjectTurns, Promotion, Run,
};
use plimsoll_wire::record::RecordError;
use serde::{Deserialize, Serialize};

use crate::record::form::{Form, Recorded, read};

#[derive(Serialize, Deserialize)]
pub(crate) enum ActionV9 {
    Configure(u32),
    Pause(bool),
    UpdateLine(Option<u64>, Form<LineUpdate>),
    Ingest(String, bool),
    Take(Form<AttemptId>, String, Option<String>),
    Progress(Form<AttemptId>, Option<Form<Run>>, bool),
    Finish(Form<AttemptId>, Form<AttemptEnd>),
    ReportSource(Option<String>),
    ReportPromotion(Form<Promotion>),
    AdvanceWebhook(String, u64),
    // Since version 12.
    Report(String, Form<CheckResult>, Vec<String>),
    CancelBuilds,
    // Since version 13.
    AddProjects(Vec<String>),
    RecordResults(Form<NewResults>),
    AnnounceProjects(Form<ProjectTurns>),
    // Since version 18.
    Require(String, String),
}

impl Recorded for Action {
    type Form = ActionV9;

    fn write(&self) -> ActionV9 {
        match self {
            Self::Configure { slots } => ActionV9::Configure(*slots),
            Self::Pause(is_paused) => ActionV9::Pause(*is_paused),
            Self::UpdateLine { expected, update } => ActionV9::UpdateLine(expected.write(), update.write()),
            Self::Ingest { head, force_full } => ActionV9::Ingest(head.write(), *force_full),
            Self::Take { attempt, runner, lease } => ActionV9::Take(attempt.write(), runner.write(), lease.write()),
            Self::Progress { attempt, run, has_started } => {
                ActionV9::Progress(attempt.write(), run.write(), *has_started)
            }
            Self::Finish { attempt, end } => ActionV9::Finish(attempt.write(), end.write()),
            Self::Report { commit, result, required } => {
                ActionV9::Report(commit.write(), result.write(), required.write())
            }
            Self::Require { commit, check } => ActionV9::Require(commit.write(), check.write()),
            Self::CancelBuilds => ActionV9::CancelBuilds,
            Self::AddProjects(names) => ActionV9::AddProjects(names.write()),
            Self::RecordResults(results) => ActionV9::RecordResults(results.write()),
            Self::AnnounceProjects(turns) => ActionV9::AnnounceProjects(turns.write()),
            Self::ReportSource(error) => ActionV9::ReportSource(error.write()),
            Self::ReportPromotion(promotion) => ActionV9::ReportPromotion(promotion.write()),
            Self::AdvanceWebhook { webhook, up_to } => ActionV9::AdvanceWebhook(webhook.write(), up_to.write()),
        }
    }

    fn read(action: ActionV9) -> Result<Self, RecordError> {
        Ok(match action {
            ActionV9::Configure(slots) => Self::Configure { slots },
            ActionV9::Pause(is_paused) => Self::Pause(is_paused),
            ActionV9::UpdateLine(expected, update) => {
                Self::UpdateLine { expected: read(expected)?, update: read(update)? }
            }
            ActionV9::Ingest(head, force_full) => Self::Ingest { head: read(head)?, force_full },
            ActionV9::Take(attempt, runner, lease) => {
                Self::Take { attempt: read(attempt)?, runner: read(runner)?, lease: read(lease)? }
            }
            ActionV9::Progress(attempt, run, has_started) => {
                Self::Progress { attempt: read(attempt)?, run: read(run)?, has_started }
            }
            ActionV9::Finish(attempt, end) => Self::Finish { attempt: read(attempt)?, end: read(end)? },
            ActionV9::Report(commit, result, required) => {
                Self::Report { commit: read(commit)?, result: read(result)?, required: read(required)? }
            }
            ActionV9::Require(commit, check) => Self::Require { commit: read(commit)?, check: read(check)? },
            ActionV9::CancelBuilds => Self::CancelBuilds,
            ActionV9::AddProjects(names) => Self::AddProjects(read(names)?),
            ActionV9::RecordResults(results) => Self::RecordResults(read(results)?),
            ActionV9::AnnounceProjects(turns) => Self::AnnounceProjects(read(turns)?),
            ActionV9::ReportSource(error) => Self::ReportSource(read(error)?),
            ActionV9::ReportPromotion(promotion) => Self::ReportPromotion(read(promotion)?),
            ActionV9::AdvanceWebhook(webhook, up_to) => {
                Self::AdvanceWebhook { webhook: read(webhook)?, up_to: read(up_to)? }
            }
        })
    }
}
