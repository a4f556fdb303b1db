//! Commands, as one node hands them to another.

mod packages;
mod validation;

use std::borrow::Cow;

use plimsoll_domain::id::{Actor, TenantId, TextRule};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_domain::announcements::Advance;
use plimsoll_ledger_domain::directives::{
    self, BranchName, Content, DirectiveId, MergeDescription, NotAState, Patch, PullRequestState, PullRequestUrl,
    Report, RepositoryId, Title,
};
use plimsoll_ledger_domain::environments::{self, Objections, Target, Timing};
use plimsoll_ledger_domain::validation::Command as QueueCommand;
use plimsoll_ledger_domain::{Command, CommandBody, CommandId, Expected, Version};
use plimsoll_wire::compact;
use plimsoll_wire::peer::FrameError;
use serde::{Deserialize, Serialize};

use self::packages::PackagesV6;
use self::validation::ActionV9;
use crate::record::CommandIdV1;
use crate::record::form::{Form, Recorded};

type TextV6<'a> = Cow<'a, str>;

#[derive(Serialize, Deserialize)]
pub(super) struct CommandV6<'a> {
    #[serde(with = "compact")]
    tenant: TenantId,
    #[serde(with = "compact")]
    actor: Actor,
    #[serde(with = "CommandIdV1")]
    id: CommandId,
    body: BodyV6<'a>,
}

#[derive(Serialize, Deserialize)]
enum BodyV6<'a> {
    PutDirective { id: TextV6<'a>, content: ContentV6<'a>, expected: ExpectedV6 },
    PatchDirective { id: TextV6<'a>, patch: PatchV6<'a>, expected: ExpectedV6 },
    RetireDirective { id: TextV6<'a>, expected: ExpectedV6 },
    ReportPullRequest { url: TextV6<'a>, state: TextV6<'a> },
    Packages(PackagesV6<'a>),
    RecordPullRequest(ReportV7<'a>),
    Validation(String, ActionV9),
    RecordMerge { url: String, commit: String },
    Deploy(DeployV10),
    DeleteEnvironment(DeleteV10),
    TimedDeploy(DeployV10, Form<Timing>),
    TimedDeleteEnvironment(DeleteV10),
    AdvanceAnnouncements(Form<Advance>),
    DescribeMerge(Form<MergeDescription>),
    Object(Form<Objections>),
}

#[derive(Serialize, Deserialize)]
struct DeployV10 {
    name: String,
    target: TargetV10,
    url: Option<String>,
    expected: ExpectedV6,
}

#[derive(Serialize, Deserialize)]
struct DeleteV10 {
    name: String,
    expected: ExpectedV6,
}

#[derive(Serialize, Deserialize)]
enum TargetV10 {
    Package(String),
    Commit(String),
}

#[derive(Serialize, Deserialize)]
struct ReportV7<'a> {
    url: TextV6<'a>,
    state: TextV6<'a>,
    updated_at: Option<u64>,
    repository: Option<u64>,
}

#[derive(Serialize, Deserialize)]
struct ContentV6<'a> {
    title: Option<TextV6<'a>>,
    goal: TextV6<'a>,
    pull_request: Option<TextV6<'a>>,
    branch: Option<TextV6<'a>>,
}

#[derive(Serialize, Deserialize)]
struct PatchV6<'a> {
    title: Option<Option<TextV6<'a>>>,
    goal: Option<TextV6<'a>>,
    pull_request: Option<Option<TextV6<'a>>>,
    branch: Option<Option<TextV6<'a>>>,
}

#[derive(Serialize, Deserialize)]
enum ExpectedV6 {
    Unsaid,
    Absent,
    Present,
    OneOf(Vec<u64>),
}

const fn text(text: &str) -> TextV6<'_> {
    Cow::Borrowed(text)
}

impl<'a> From<&'a Command> for CommandV6<'a> {
    fn from(command: &'a Command) -> Self {
        Self {
            tenant: command.tenant.clone(),
            actor: command.actor.clone(),
            id: command.id.clone(),
            body: match &command.body {
                CommandBody::Directives(body) => body.into(),
                CommandBody::Packages(body) => BodyV6::Packages(body.into()),
                CommandBody::Validation(body) => BodyV6::Validation(body.queue.write(), body.action.write()),
                CommandBody::Environments(body) => body.into(),
                CommandBody::Announcements(advance) => BodyV6::AdvanceAnnouncements(advance.write()),
            },
        }
    }
}

impl<'a> From<&'a directives::Command> for BodyV6<'a> {
    fn from(body: &'a directives::Command) -> Self {
        match body {
            directives::Command::Put { id, content: Content { title, goal, pull_request, branch }, expected } => {
                let content = ContentV6 {
                    title: title.as_ref().map(|title| text(title.as_str())),
                    goal: text(goal),
                    pull_request: pull_request.as_ref().map(|url| text(url.as_str())),
                    branch: branch.as_ref().map(|branch| text(branch.as_str())),
                };
                Self::PutDirective { id: text(id.as_str()), content, expected: expected.into() }
            }
            directives::Command::Patch { id, patch: Patch { title, goal, pull_request, branch }, expected } => {
                let patch = PatchV6 {
                    title: title.as_ref().map(|title| title.as_ref().map(|title| text(title.as_str()))),
                    goal: goal.as_ref().map(|goal| text(goal)),
                    pull_request: pull_request.as_ref().map(|url| url.as_ref().map(|url| text(url.as_str()))),
                    branch: branch.as_ref().map(|branch| branch.as_ref().map(|branch| text(branch.as_str()))),
                };
                Self::PatchDirective { id: text(id.as_str()), patch, expected: expected.into() }
            }
            directives::Command::Retire { id, expected } => {
                Self::RetireDirective { id: text(id.as_str()), expected: expected.into() }
            }
            directives::Command::ReportPullRequest { url, state } => {
                Self::ReportPullRequest { url: text(url.as_str()), state: text(state.name()) }
            }
            directives::Command::RecordMerge { url, commit } => {
                Self::RecordMerge { url: url.write(), commit: commit.write() }
            }
            directives::Command::DescribeMerge(description) => Self::DescribeMerge(description.write()),
            directives::Command::RecordPullRequest(Report { url, state, updated_at, repository }) => {
                Self::RecordPullRequest(ReportV7 {
                    url: text(url.as_str()),
                    state: text(state.name()),
                    updated_at: updated_at.map(UnixNanos::get),
                    repository: repository.map(RepositoryId::number),
                })
            }
        }
    }
}

impl From<&environments::Command> for BodyV6<'_> {
    fn from(body: &environments::Command) -> Self {
        match body {
            environments::Command::Deploy { name, target, url, expected, timing } => {
                let target = match target {
                    Target::Package(id) => TargetV10::Package(id.write()),
                    Target::Commit(commit) => TargetV10::Commit(commit.write()),
                };
                let deploy = DeployV10 { name: name.write(), target, url: url.write(), expected: expected.into() };
                match timing {
                    Some(timing) => Self::TimedDeploy(deploy, timing.write()),
                    None => Self::Deploy(deploy),
                }
            }
            environments::Command::Object(objections) => Self::Object(objections.write()),
            environments::Command::Delete { name, expected, keeps_time } => {
                let delete = DeleteV10 { name: name.write(), expected: expected.into() };
                if *keeps_time { Self::TimedDeleteEnvironment(delete) } else { Self::DeleteEnvironment(delete) }
            }
        }
    }
}

impl DeployV10 {
    fn read(self, timing: Option<Timing>) -> Result<CommandBody, FrameError> {
        let target = match self.target {
            TargetV10::Package(id) => Target::Package(field("package", id)?),
            TargetV10::Commit(commit) => Target::Commit(field("commit", commit)?),
        };
        let (name, url) = (field("environment", self.name)?, field("url", self.url)?);
        Ok(environments::Command::Deploy { name, target, url, expected: self.expected.into(), timing }.into())
    }
}

impl From<&Expected> for ExpectedV6 {
    fn from(expected: &Expected) -> Self {
        match expected {
            Expected::Unsaid => Self::Unsaid,
            Expected::Absent => Self::Absent,
            Expected::Present => Self::Present,
            Expected::OneOf(versions) => Self::OneOf(versions.iter().map(|version| version.number()).collect()),
        }
    }
}

impl From<ExpectedV6> for Expected {
    fn from(expected: ExpectedV6) -> Self {
        match expected {
            ExpectedV6::Unsaid => Self::Unsaid,
            ExpectedV6::Absent => Self::Absent,
            ExpectedV6::Present => Self::Present,
            ExpectedV6::OneOf(versions) => Self::OneOf(versions.into_iter().map(Version::new).collect()),
        }
    }
}

/// Reads a text that may be there.
fn read<Value>(
    field: &'static str,
    told: Option<TextV6<'_>>,
    parse: impl Fn(String) -> Result<Value, TextRule>,
) -> Result<Option<Value>, FrameError> {
    told.map(|told| parse(told.into_owned()).map_err(FrameError::text(field))).transpose()
}

fn field<Value: Recorded>(name: &'static str, form: Value::Form) -> Result<Value, FrameError> {
    Value::read(form).map_err(FrameError::text(name))
}

fn address(url: &str) -> Result<PullRequestUrl, FrameError> {
    PullRequestUrl::parse(url).map_err(FrameError::text("pr_url"))
}

fn repository_id(number: u64) -> Result<RepositoryId, FrameError> {
    let rule = || format!("is over {}", RepositoryId::MAX);
    RepositoryId::parse(number).ok_or_else(|| FrameError::Field { field: "repository", rule: rule() })
}

fn pull_request_state(state: &str) -> Result<PullRequestState, FrameError> {
    state.parse().map_err(|rule: NotAState| FrameError::Field { field: "pr_state", rule: rule.to_string() })
}

fn directive(id: TextV6<'_>) -> Result<DirectiveId, FrameError> {
    DirectiveId::parse(id.into_owned()).map_err(FrameError::text("directive"))
}

impl TryFrom<CommandV6<'_>> for Command {
    type Error = FrameError;

    fn try_from(CommandV6 { tenant, actor, id, body }: CommandV6<'_>) -> Result<Self, FrameError> {
        Ok(Self { tenant, actor, id, body: body.try_into()? })
    }
}

impl TryFrom<BodyV6<'_>> for CommandBody {
    type Error = FrameError;

    fn try_from(body: BodyV6<'_>) -> Result<Self, FrameError> {
        let keeps_time = matches!(body, BodyV6::TimedDeleteEnvironment(_));
        Ok(Self::Directives(match body {
            BodyV6::Packages(body) => return Ok(Self::Packages(body.try_into()?)),
            BodyV6::Validation(queue, action) => {
                return Ok(QueueCommand { queue: field("queue", queue)?, action: field("action", action)? }.into());
            }
            BodyV6::AdvanceAnnouncements(advance) => return Ok(Self::Announcements(field("advance", advance)?)),
            BodyV6::Deploy(deploy) => return deploy.read(None),
            BodyV6::TimedDeploy(deploy, timing) => return deploy.read(Some(field("timing", timing)?)),
            BodyV6::DeleteEnvironment(delete) | BodyV6::TimedDeleteEnvironment(delete) => {
                let name = field("environment", delete.name)?;
                return Ok(environments::Command::Delete { name, expected: delete.expected.into(), keeps_time }.into());
            }
            BodyV6::Object(objections) => {
                return Ok(environments::Command::Object(Box::new(field("objections", objections)?)).into());
            }
            BodyV6::DescribeMerge(description) => directives::Command::DescribeMerge(field("merge", description)?),
            BodyV6::RecordMerge { url, commit } => {
                directives::Command::RecordMerge { url: address(&url)?, commit: field("commit", commit)? }
            }
            BodyV6::PutDirective { id, content: ContentV6 { title, goal, pull_request, branch }, expected } => {
                let content = Content {
                    title: read("title", title, Title::parse)?,
                    goal: goal.into(),
                    pull_request: pull_request.map(|url| address(&url)).transpose()?,
                    branch: read("branch", branch, BranchName::parse)?,
                };
                directives::Command::Put { id: directive(id)?, content, expected: expected.into() }
            }
            BodyV6::PatchDirective { id, patch: PatchV6 { title, goal, pull_request, branch }, expected } => {
                let patch = Patch {
                    title: title.map(|title| read("title", title, Title::parse)).transpose()?,
                    goal: goal.map(Into::into),
                    pull_request: pull_request.map(|url| url.map(|url| address(&url)).transpose()).transpose()?,
                    branch: branch.map(|branch| read("branch", branch, BranchName::parse)).transpose()?,
                };
                directives::Command::Patch { id: directive(id)?, patch, expected: expected.into() }
            }
            BodyV6::RetireDirective { id, expected } => {
                directives::Command::Retire { id: directive(id)?, expected: expected.into() }
            }
            BodyV6::ReportPullRequest { url, state } => {
                directives::Command::ReportPullRequest { url: address(&url)?, state: pull_request_state(&state)? }
            }
            BodyV6::RecordPullRequest(ReportV7 { url, state, updated_at, repository }) => {
                directives::Command::RecordPullRequest(Report {
                    url: address(&url)?,
                    state: pull_request_state(&state)?,
                    updated_at: updated_at.map(UnixNanos::new),
                    repository: repository.map(repository_id).transpose()?,
                })
            }
        }))
    }
}
