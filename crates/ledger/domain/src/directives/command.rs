//! The commands of directives, and their validation.

use std::sync::Arc;

use plimsoll_domain::digester::Digester;
use plimsoll_domain::id::TextRule;
use plimsoll_domain::timestamp::UnixNanos;
use thiserror::Error;

use super::directive::{BranchName, DirectiveId, Title};
use super::pull_request::{MergeDescription, PullRequestState, Report};
use super::pull_request_url::{NotAPullRequest, PullRequestUrl};
use super::repository::RepositoryId;
use crate::numbers::Expected;
use crate::validation::CommitId;

pub const GOAL_BYTES_MAX: usize = 1 << 20;

/// A request to change a directive or a pull request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Command {
    /// Creates or replaces a directive.
    Put { id: DirectiveId, content: Content, expected: Expected },
    /// Changes some fields of a directive.
    Patch { id: DirectiveId, patch: Patch, expected: Expected },
    /// Retires a directive. Its revisions stay.
    Retire { id: DirectiveId, expected: Expected },
    /// Reports the state of a pull request that a directive has named. Older versions know its event.
    ReportPullRequest { url: PullRequestUrl, state: PullRequestState },
    /// Reports the state of any pull request, with the time of the change.
    RecordPullRequest(Report),
    /// Reports the commit that has merged any pull request. A later report corrects an earlier one.
    RecordMerge { url: PullRequestUrl, commit: CommitId },
    /// Records the title and the branches of a merged pull request. The latest description counts.
    DescribeMerge(MergeDescription),
}

/// The editable fields of a directive.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Content {
    pub title: Option<Title>,
    /// The text, with lines that end in LF and no byte order mark.
    pub goal: Arc<str>,
    pub pull_request: Option<PullRequestUrl>,
    pub branch: Option<BranchName>,
}

/// Changes to the editable fields. `Some(None)` clears a field.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Patch {
    pub title: Option<Option<Title>>,
    /// The text, as in [`Content`].
    pub goal: Option<Arc<str>>,
    pub pull_request: Option<Option<PullRequestUrl>>,
    pub branch: Option<Option<BranchName>>,
}

/// A client's unvalidated input. Each field is absent, null, or a text.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct WriteDraft {
    pub title: Option<Option<String>>,
    /// 1 byte to [`GOAL_BYTES_MAX`].
    pub goal: Option<Option<String>>,
    pub pr_url: Option<Option<String>>,
    pub pr_branch: Option<Option<String>>,
}

#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{field} {rule}")]
pub struct Invalid {
    pub field: &'static str,
    pub rule: Rule,
}

#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum Rule {
    #[error(transparent)]
    Text(#[from] TextRule),
    /// A rule of addresses.
    #[error(transparent)]
    PullRequest(#[from] NotAPullRequest),
    /// There is no directive without a text.
    #[error("is missing")]
    Missing,
    /// A branch was given without a pull request.
    #[error("is of a pull request: pr_url is missing")]
    BranchAlone,
}

impl WriteDraft {
    /// Checks all rules of a whole directive.
    ///
    /// # Errors
    /// The first field that breaks its rule.
    pub fn into_content(self) -> Result<Content, Invalid> {
        let Patch { title, goal, pull_request, branch } = self.into_patch()?;
        let goal = goal.ok_or(Invalid { field: "goal", rule: Rule::Missing })?;
        let (title, pull_request, branch) = (title.flatten(), pull_request.flatten(), branch.flatten());
        if branch.is_some() && pull_request.is_none() {
            return Err(Invalid { field: "pr_branch", rule: Rule::BranchAlone });
        }
        Ok(Content { title, goal, pull_request, branch })
    }

    /// Checks all rules of a part of a directive.
    ///
    /// # Errors
    /// The first field that breaks its rule.
    pub fn into_patch(self) -> Result<Patch, Invalid> {
        let goal = match self.goal {
            None => None,
            Some(None) => return Err(Invalid { field: "goal", rule: Rule::Missing }),
            Some(Some(goal)) => Some(goal_of(&goal).map_err(|rule| Invalid { field: "goal", rule: rule.into() })?),
        };
        Ok(Patch {
            title: parsed("title", self.title, Title::parse)?,
            goal,
            pull_request: parsed("pr_url", self.pr_url, |url| PullRequestUrl::parse_typed(&url))?,
            branch: parsed("pr_branch", self.pr_branch, BranchName::parse)?,
        })
    }
}

fn parsed<Value, Broken: Into<Rule>>(
    field: &'static str,
    input: Option<Option<String>>,
    parse: impl Fn(String) -> Result<Value, Broken>,
) -> Result<Option<Option<Value>>, Invalid> {
    let parse = |text| parse(text).map_err(|rule| Invalid { field, rule: rule.into() });
    input.map(|input| input.map(parse).transpose()).transpose()
}

/// Normalizes a text: editors differ in line endings and byte order marks.
fn goal_of(text: &str) -> Result<Arc<str>, TextRule> {
    let text = text.strip_prefix('\u{feff}').unwrap_or(text);
    if text.is_empty() || text.len() > GOAL_BYTES_MAX {
        return Err(TextRule::Length { max: GOAL_BYTES_MAX, actual: text.len() });
    }
    Ok(if text.contains('\r') { text.replace("\r\n", "\n").replace('\r', "\n").into() } else { text.into() })
}

impl Command {
    /// The text in the command, if it has one.
    pub const fn goal(&self) -> Option<&Arc<str>> {
        match self {
            Self::Put { content, .. } => Some(&content.goal),
            Self::Patch { patch, .. } => patch.goal.as_ref(),
            Self::Retire { .. }
            | Self::ReportPullRequest { .. }
            | Self::RecordPullRequest(_)
            | Self::RecordMerge { .. }
            | Self::DescribeMerge(_) => None,
        }
    }

    pub(crate) fn digest(&self) -> u128 {
        let mut digester = Digester::new("plimsoll directives command 1");
        match self {
            Self::Put { id, content: Content { title, goal, pull_request, branch }, expected } => {
                digester.text("put");
                digester.text(id.as_str());
                add(&mut digester, title.as_ref().map(Title::as_str));
                digester.text(goal);
                add(&mut digester, pull_request.as_ref().map(PullRequestUrl::as_str));
                add(&mut digester, branch.as_ref().map(BranchName::as_str));
                expected.add_to(&mut digester);
            }
            Self::Patch { id, patch: Patch { title, goal, pull_request, branch }, expected } => {
                digester.text("patch");
                digester.text(id.as_str());
                add_part(&mut digester, title.as_ref().map(|title| title.as_ref().map(Title::as_str)));
                add(&mut digester, goal.as_deref());
                add_part(&mut digester, pull_request.as_ref().map(|url| url.as_ref().map(PullRequestUrl::as_str)));
                add_part(&mut digester, branch.as_ref().map(|branch| branch.as_ref().map(BranchName::as_str)));
                expected.add_to(&mut digester);
            }
            Self::Retire { id, expected } => {
                digester.text("retire");
                digester.text(id.as_str());
                expected.add_to(&mut digester);
            }
            Self::ReportPullRequest { url, state } => add_report(&mut digester, url, *state),
            Self::RecordMerge { url, commit } => {
                ["merge", url.as_str(), commit.as_str()].iter().for_each(|text| digester.text(text));
            }
            // Only forges describe merges, and each of their commands has a random id.
            Self::DescribeMerge(description) => {
                ["describe", description.url.as_str()].iter().for_each(|text| digester.text(text));
            }
            Self::RecordPullRequest(Report { url, state, updated_at, repository }) => {
                // A client may retry a `ReportPullRequest` after an upgrade, so the digests have to match.
                add_report(&mut digester, url, *state);
                if updated_at.is_some() || repository.is_some() {
                    add_number(&mut digester, updated_at.map(UnixNanos::get));
                    add_number(&mut digester, repository.map(RepositoryId::number));
                }
            }
        }
        digester.finish_128()
    }
}

fn add_report(digester: &mut Digester, url: &PullRequestUrl, state: PullRequestState) {
    digester.text("report");
    digester.text(url.as_str());
    digester.text(state.name());
}

fn add_number(digester: &mut Digester, number: Option<u64>) {
    digester.number(u64::from(number.is_some()));
    number.into_iter().for_each(|number| digester.number(number));
}

fn add(digester: &mut Digester, text: Option<&str>) {
    digester.number(u64::from(text.is_some()));
    text.into_iter().for_each(|text| digester.text(text));
}

fn add_part(digester: &mut Digester, text: Option<Option<&str>>) {
    digester.number(u64::from(text.is_some()));
    text.into_iter().for_each(|text| add(digester, text));
}
