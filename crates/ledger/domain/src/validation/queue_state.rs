//! Typed reads of the rows of one queue.

use super::attempt::AttemptOutcome;
use super::checks::Checks;
use super::commit::{Colour, Commit, CommitRequests, LineVerdict, Location, Verdict};
use super::names::{CommitId, Label, LinePosition, ProjectName, QueueName, RequestNumber};
use super::projects::{BuildId, Degree, DegreeLog, ProjectNumber, ProjectSet, Results};
use super::queue::Queue;
use super::request::Request;
use super::row::{QueueKey, QueueRow};
use crate::numbers::Sequence;
use crate::rows::{Key, OTHER_KIND, Row, Rows};

/// One queue within the state of a tenant.
#[derive(Debug)]
pub struct QueueState<'a, State> {
    pub tenant: &'a State,
    pub name: &'a QueueName,
}

macro_rules! read {
    ($self:ident, $kind:ident $(($key:expr))?) => {
        match $self.tenant.row(&Key::Validation($self.name.clone(), QueueKey::$kind $(($key))?))? {
            None => Ok(None),
            Some(Row::Validation(_, QueueRow::$kind(.., value))) => Ok(Some(value)),
            Some(_) => Err($self.tenant.damaged(OTHER_KIND)),
        }
    };
}

impl<State: Rows> QueueState<'_, State> {
    /// The queue; `None` before its first event.
    pub fn queue(&self) -> Result<Option<Queue>, State::Error> {
        read!(self, Queue)
    }

    pub fn request(&self, number: RequestNumber) -> Result<Option<Request>, State::Error> {
        read!(self, Request(number))
    }

    /// A request that another row refers to.
    pub fn known_request(&self, number: RequestNumber) -> Result<Request, State::Error> {
        self.request(number)?.ok_or_else(|| self.tenant.damaged("a queue refers to a request that does not exist"))
    }

    /// Several requests that other rows refer to.
    pub fn known_requests(&self, numbers: &[RequestNumber]) -> Result<Vec<Request>, State::Error> {
        numbers.iter().map(|number| self.known_request(*number)).collect()
    }

    /// The commit at a position of the line.
    pub fn commit(&self, position: LinePosition) -> Result<Option<Commit>, State::Error> {
        read!(self, Commit(position))
    }

    pub fn location(&self, commit: &CommitId) -> Result<Option<Location>, State::Error> {
        read!(self, Location(commit.clone()))
    }

    /// The position of a commit that is on the line itself.
    pub fn position(&self, commit: &CommitId) -> Result<Option<LinePosition>, State::Error> {
        Ok(self.location(commit)?.filter(|location| !location.is_merged).map(|location| location.position))
    }

    /// The summary of the requests for a commit.
    pub fn commit_requests(&self, commit: &CommitId) -> Result<Option<CommitRequests>, State::Error> {
        read!(self, CommitRequests(commit.clone()))
    }

    /// The newest verdict of a commit, also if it is no longer on the line.
    pub fn verdict_of(&self, commit: &CommitId) -> Result<Option<Verdict>, State::Error> {
        Ok(self.commit_requests(commit)?.and_then(|requests| requests.verdict))
    }

    pub fn latest_request(&self, commit: &CommitId) -> Result<Option<Request>, State::Error> {
        self.commit_requests(commit)?.map(|requests| self.known_request(requests.latest)).transpose()
    }

    /// The verdict of the commit at a position of the line.
    pub fn verdict(&self, position: LinePosition) -> Result<Option<LineVerdict>, State::Error> {
        read!(self, Verdict(position))
    }

    /// The results that were reported for a commit.
    pub fn checks(&self, commit: &CommitId) -> Result<Option<Checks>, State::Error> {
        read!(self, Checks(commit.clone()))
    }

    /// The last event that a webhook is done with.
    pub fn webhook(&self, name: &Label) -> Result<Option<Sequence>, State::Error> {
        read!(self, Webhook(name.clone()))
    }
}

/// The rows of projects.
impl<State: Rows> QueueState<'_, State> {
    /// `None` if no results have listed the name.
    pub fn project(&self, name: &ProjectName) -> Result<Option<ProjectNumber>, State::Error> {
        read!(self, Project(name.clone()))
    }

    pub fn project_count(&self) -> Result<u32, State::Error> {
        read!(self, ProjectCount).map(Option::unwrap_or_default)
    }

    pub fn announced_red(&self) -> Result<ProjectSet, State::Error> {
        read!(self, AnnouncedRed).map(Option::unwrap_or_default)
    }

    pub fn results(&self, build: BuildId) -> Result<Option<Results>, State::Error> {
        read!(self, Results(build))
    }

    /// The results of the build that gave a request its verdict. Where jobs report, only the commit's newest report is known.
    pub fn results_of(&self, request: &Request) -> Result<Option<Results>, State::Error> {
        let Some((verdict, last)) = request.verdict().zip(request.attempts.last()) else { return Ok(None) };
        // Only a reported verdict has had no slot.
        if request.admitted_at.is_some() {
            return self.results(BuildId::of_attempt(last.mark));
        }
        if self.verdict_of(&request.commit)? != Some(verdict) {
            return Ok(None);
        }
        let checks = self.checks(&request.commit)?.unwrap_or_default();
        let report = checks.results.iter().find(|result| result.is_whole_verdict() && result.colour == verdict.colour);
        report.map_or(Ok(None), |report| self.results(BuildId::of_report(&request.commit, report)))
    }

    /// The results behind a verdict, unless they only confirm that a green verdict holds for every project.
    pub(super) fn decisive_results(&self, verdict: Verdict) -> Result<Option<Results>, State::Error> {
        let results = self.results_of(&self.known_request(verdict.request)?)?;
        Ok(results.filter(|Results { broken, base, error, .. }| {
            verdict.colour == Colour::Red || *broken > 0 || base.is_some() || error.is_some()
        }))
    }

    /// How broken the repository is.
    pub fn degree(&self, verdict: Verdict) -> Result<f64, State::Error> {
        let results = if verdict.colour == Colour::Red { self.decisive_results(verdict)? } else { None };
        Ok(verdict.degree(results.as_ref()))
    }

    /// Whether a red build of a request that was repeated has listed a project as broken.
    pub fn was_broken_at_first(&self, request: &Request, project: ProjectNumber) -> Result<bool, State::Error> {
        let mut repeated = request.attempts.iter().rev().skip(1);
        let first = repeated.find(|attempt| attempt.outcome().and_then(AttemptOutcome::colour).is_some());
        let results = first.map_or(Ok(None), |first| self.results(BuildId::of_attempt(first.mark)))?;
        let Some(results) = results.filter(|results| results.listed.contains(project)) else { return Ok(false) };
        Ok(self.listed_degree(project, results.recorded_by)? != Degree::GREEN)
    }

    /// The degree with which a project was last listed, as of an event.
    pub(super) fn listed_degree(&self, project: ProjectNumber, as_of: Sequence) -> Result<Degree, State::Error> {
        Ok(self.degree_log(project, as_of)?.as_of(as_of))
    }

    /// The latest pages of a project's log as one, back to an event.
    pub(super) fn degree_log(&self, project: ProjectNumber, since: Sequence) -> Result<DegreeLog, State::Error> {
        let mut log = read!(self, Degrees((project, 0)))?.unwrap_or_default();
        let mut later = Vec::new();
        while !log.covers(since) {
            later.push(log.changes);
            let earlier = read!(self, Degrees((project, log.earlier_pages)))?;
            let earlier = earlier.filter(|earlier| earlier.earlier_pages < log.earlier_pages);
            log = earlier.ok_or_else(|| self.tenant.damaged("a page of a project's degrees is missing"))?;
        }
        log.changes.extend(later.into_iter().rev().flatten());
        Ok(log)
    }
}
