//! Typed reads of the rows of one queue.

use super::checks::Checks;
use super::commit::{Commit, CommitRequests, LineVerdict, Location};
use super::names::{CommitId, Label, LinePosition, QueueName, RequestNumber};
use super::queue::Queue;
use super::request::Request;
use super::row::{QueueKey, QueueRow};
use crate::ledger::numbers::Sequence;
use crate::ledger::rows::{Key, OTHER_KIND, Row, Rows};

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
