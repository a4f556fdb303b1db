//! Following the change feed.
//!
//! A follower remembers the last position that the node sent, and resumes from there on a new connection. A node sends
//! its position as soon as the client is connected, so each later change is seen, in order. There are two gaps. If a
//! connection is lost before the first position, the next one begins at the present state of the node, and changes in
//! between are missing. And if the node no longer knows the position (`position-gone`), the follower ends, because only
//! its owner can decide how to catch up. That also happens when the token has got another tenant or other prefixes.
//!
//! A [portable](is_portable) position is valid at every member, so the follower goes on at whichever responds first.
//! That member may repeat changes, or be behind; the follower leaves out versions that are older than one which it has
//! handed out lately.
//!
//! Any other position is valid for one node, so the follower reconnects to the node that it followed. If that node stays
//! unreachable for as long as the retry policy lasts, and there are others, the follower switches to the first one that
//! responds, from its present state on. This is a third gap, and the owner has to close it: [`Cause::FeedMoved`] reports
//! it when the new node is followed, so that reading the list then, and continuing, misses nothing. A position that the
//! owner brings is offered to each endpoint until one takes it.
//!
//! A follower with a portable position returns to the client's preferred endpoint when that is back. It opens the new connection before
//! it closes the old one, so a failed return does not interrupt the feed.

mod delay;
mod status;
mod stream;

use std::sync::Arc;
use std::time::Duration;

use http::header::ACCEPT;
use http::{HeaderMap, HeaderValue, Method};
use plimsoll_domain::back_off::BackOff;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_wire::http::v1::{Change, FeedHeartbeat, FreshnessState};
use plimsoll_wire::problem::Kind;
use tokio::time::Instant;

pub use self::status::FeedStatus;
use self::stream::{HEARTBEAT_MS_USUAL, Stream, silence_max, unexpected};
use crate::attempt_order::{Next, Reach};
use crate::attempts::{Attempts, Repeat};
use crate::call::Client;
use crate::endpoint::push_query;
use crate::endpoint_choice::{EndpointIndex, EndpointSet};
use crate::error::{Cause, Error, Failure, Outcome};
use crate::positions::is_portable;
use crate::sse::Event;
use crate::transport::{empty_body, header_value};
use crate::versions::RecentVersions;

/// Which changes to follow. The default is those of all artifacts, from now on.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ChangesQuery {
    /// Only the artifacts whose ids begin with this text. A position passes the changes of other artifacts too, so resuming with another
    /// prefix fails with `position-gone`.
    pub prefix: String,
    /// The position to resume after. Without one, the feed starts at the present state of the first node that sends its position: see
    /// [`Changes::position`].
    pub position: Option<String>,
}

/// A change, with its position in the feed of the node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ChangeEvent {
    /// The position for [`ChangesQuery::position`], to resume after this change, and for [`Client::at_least`].
    pub position: String,
    /// The change.
    pub change: Change,
}

/// The result of [`Changes::next_update`].
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum FeedUpdate {
    /// An artifact has changed.
    Change(ChangeEvent),
    /// The connection was lost or restored, or the freshness has another state or other missing regions.
    Status(FeedStatus),
}

/// How often a follower checks whether it is at the preferred endpoint, and whether the last heartbeat still holds.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The pause before a return to the preferred endpoint. It doubles until a stream there is steady, because a proxy may pass the probes and
/// still refuse or buffer the feed.
const RETURN_PAUSES: BackOff = BackOff::new(Duration::from_secs(2), Duration::from_mins(1));

/// Changes wait while the follower tries to return, so that attempt gets less time than others.
const RETURN_TIMEOUT: Duration = Duration::from_secs(2);

/// A connection that lived this long, or brought an event, ends an outage: the next one has the whole retry policy.
const STEADY: Duration = Duration::from_secs(15);

/// More than the clocks of members usually differ.
const CLOCK_MARGIN: Duration = Duration::from_secs(1);

impl Client {
    /// Follows the change feed.
    #[must_use]
    pub fn changes(&self, query: ChangesQuery) -> Changes {
        let ChangesQuery { prefix, position } = query;
        let mut path = "/projections/changes".to_owned();
        if !prefix.is_empty() {
            push_query(&mut path, "prefix", &prefix);
        }
        Changes {
            client: self.clone(),
            path,
            feed: FeedPosition { position, ..FeedPosition::default() },
            versions: RecentVersions::default(),
            stream: None,
            held: None,
            outage: None,
            resume: None,
            status: FeedStatus::Disconnected,
            reported: FeedStatus::Disconnected,
            heartbeat_ms: HEARTBEAT_MS_USUAL,
            cluster_id: None,
            complete_until: None,
            has_backlog: true,
            check_at: Instant::now(),
            return_at: Instant::now(),
            return_pauses: RETURN_PAUSES,
        }
    }
}

/// A follower of the change feed.
pub struct Changes {
    client: Client,
    path: String,
    feed: FeedPosition,
    versions: RecentVersions,
    stream: Option<Stream>,
    /// A change that was read, but comes after the news that the feed has moved.
    held: Option<ChangeEvent>,
    /// The failures since the feed was last steady.
    outage: Option<Attempts>,
    /// Where the next attempt to connect is made, and when it may begin.
    resume: Option<(EndpointIndex, Instant)>,
    status: FeedStatus,
    /// The last status that [`Changes::next_update`] has returned.
    reported: FeedStatus,
    /// The heartbeat that was last announced. It also applies to a new connection, until that has sent its first position.
    heartbeat_ms: u64,
    cluster_id: Option<String>,
    complete_until: Option<UnixNanos>,
    /// Whether the last heartbeat said that the feed or its node is catching up.
    has_backlog: bool,
    check_at: Instant,
    /// The earliest time for a return to the preferred endpoint.
    return_at: Instant,
    return_pauses: BackOff,
}

/// A position, and the endpoint that it belongs to.
#[derive(Debug, Default)]
struct FeedPosition {
    position: Option<String>,
    /// The endpoint that gave it, or took it. A portable position has none between two connections.
    owner: Option<EndpointIndex>,
    /// Those that said it is not theirs.
    strangers: EndpointSet,
    /// The retries at the owner are exhausted, so the feed may continue at another endpoint.
    is_given_up: bool,
}

impl FeedPosition {
    /// The position to resume after at an endpoint; `None` where its present is what there is to follow.
    fn position_at(&self, at: EndpointIndex) -> Option<&str> {
        let is_others = self.owner.is_some_and(|owner| owner != at) || self.strangers.contains(at);
        self.position.as_deref().filter(|_| !(self.is_given_up && is_others))
    }

    /// How far the next attempt may go.
    fn reach(&self) -> Reach {
        let is_bound = self.position.is_some() && self.owner.is_some() && !self.is_given_up;
        if is_bound { Reach::Here } else { Reach::Anywhere }
    }

    /// The feed is followed at an endpoint from this position on.
    fn found(&mut self, at: EndpointIndex, position: String) {
        *self = Self { position: Some(position), owner: Some(at), ..Self::default() };
    }
}

impl Changes {
    /// The position from which to resume: that of the last event, or a later one that the node sent without an event.
    /// `None` until a node has sent one: only changes after that are certain to be seen.
    #[must_use]
    pub fn position(&self) -> Option<&str> {
        self.feed.position.as_deref()
    }

    /// The URL of the node that is followed; `None` before the first connection, and while another member is sought.
    #[must_use]
    pub fn url(&self) -> Option<&str> {
        self.feed.owner.map(|owner| self.client.shared().pool.url(owner).as_ref())
    }

    /// The id of the cluster that is followed; `None` until a node has sent a position.
    #[must_use]
    pub fn cluster_id(&self) -> Option<&str> {
        self.cluster_id.as_deref()
    }

    /// The reads of [`Changes::reader`] have every change from before this time that any member has. `None` if the node cannot tell.
    #[must_use]
    pub const fn complete_until(&self) -> Option<UnixNanos> {
        self.complete_until
    }

    /// A client whose reads have at least what the followed node had at [`Changes::position`]. What they lack comes as a change.
    #[must_use]
    pub fn reader(&self) -> Client {
        match self.position() {
            Some(position) if is_portable(position) => self.client.at_least(position),
            _ => self.client.narrowed(|url| Some(url) == self.url()).unwrap_or_else(|| self.client.clone()),
        }
    }

    /// Waits until a node has sent a position. If you read the list after that with [`Changes::reader`], and then follow
    /// the changes, you miss nothing. Cancelling loses nothing.
    ///
    /// # Errors
    /// As of [`Changes::next`].
    pub async fn begin(&mut self) -> Result<(), Error> {
        while self.feed.owner.is_none() {
            self.proceed().await?;
        }
        Ok(())
    }

    /// Waits for the next change, and reconnects if necessary. Cancelling loses nothing.
    ///
    /// # Errors
    /// The feed was refused, or the retries are exhausted. After a temporary failure, call it again: it resumes at the
    /// same position, with a new set of retries. After [`Cause::FeedMoved`], call it again to continue at the other
    /// node; changes in between are in the list.
    pub async fn next(&mut self) -> Result<ChangeEvent, Error> {
        loop {
            if let Some(event) = self.held.take() {
                return Ok(event);
            }
            self.proceed().await?;
        }
    }

    /// Like [`Changes::next`], and also returns when the [status](Changes::status) changes. A silent connection counts as lost after
    /// 10 s. Cancelling loses nothing.
    ///
    /// # Errors
    /// As of [`Changes::next`].
    pub async fn next_update(&mut self) -> Result<FeedUpdate, Error> {
        loop {
            if !self.status.is_same_state(&self.reported) {
                self.reported = self.status.clone();
                return Ok(FeedUpdate::Status(self.status.clone()));
            }
            if let Some(event) = self.held.take() {
                return Ok(FeedUpdate::Change(event));
            }
            self.proceed().await?;
        }
    }

    /// Like [`Changes::next`], and also returns after each heartbeat and each attempt to connect. Use it to store [`Changes::position`]
    /// while nothing changes, or to watch [`Changes::is_catching_up`]. Cancelling loses nothing.
    ///
    /// # Errors
    /// As of [`Changes::next`].
    pub async fn step(&mut self) -> Result<Option<ChangeEvent>, Error> {
        if self.held.is_none() {
            self.proceed().await?;
        }
        Ok(self.held.take())
    }

    /// Whether the feed is disconnected, is still delivering missed changes, or is at a node that is still fetching such changes. A node
    /// that is cut off has nothing to fetch, so it is stale without catching up.
    #[must_use]
    pub fn is_catching_up(&self) -> bool {
        self.has_backlog || self.status == FeedStatus::Disconnected
    }

    /// Whether the feed is connected, and how current the changes so far are. It is updated only while you wait for the feed.
    #[must_use]
    pub const fn status(&self) -> &FeedStatus {
        &self.status
    }

    /// Connects, or reads. A change that comes is held.
    async fn proceed(&mut self) -> Result<(), Error> {
        if self.stream.is_none() {
            self.connect().await?;
        } else if self.check_at <= Instant::now() {
            self.update_status();
            self.check_at = Instant::now() + CHECK_INTERVAL;
            self.return_to_preferred().await;
            return Ok(());
        }
        match self.advance().await {
            Ok(Some(News::Change(event))) => {
                self.outage = None;
                self.held = Some(*event).filter(|event| self.versions.note(&event.change));
                Ok(())
            }
            Ok(Some(News::Moved(cause))) => {
                self.outage = None;
                Err(Error::new(cause.into(), Outcome::NotApplied, 1))
            }
            Ok(None) => Ok(()),
            Err((at, failure)) => {
                if matches!(failure.cause, Cause::Timeout { .. }) {
                    self.client.shared().pool.failed(at, &failure);
                }
                self.fail(at, failure)
            }
        }
    }

    fn update_status(&mut self) {
        if let Some(status) = self.stream.as_ref().and_then(|stream| stream.freshness.status()) {
            self.status = status;
        }
    }

    /// Moves the feed to the endpoint that the client prefers, if it is elsewhere and no change would be lost.
    async fn return_to_preferred(&mut self) {
        let Some(stream) = self.stream.as_ref().filter(|stream| stream.has_position) else { return };
        if !self.position().is_some_and(is_portable) {
            return;
        }
        let pool = &self.client.shared().pool;
        let preferred = pool.preferred();
        if preferred == stream.at {
            if stream.is_return && stream.connected_at.elapsed() >= STEADY {
                self.return_pauses.reset();
            }
            return;
        }
        if Instant::now() < self.return_at {
            return;
        }
        // If the caller cancels the attempt, the old stream is read again before the next one.
        self.return_at = Instant::now() + RETURN_TIMEOUT + CHECK_INTERVAL;
        match self.open(preferred, RETURN_TIMEOUT).await {
            Ok(next) => {
                self.stream = self.stream.take().map(|previous| next.replacing(&previous));
                self.feed.owner = Some(preferred);
                self.outage = None;
            }
            Err(failure) => pool.failed(preferred, &failure),
        }
        self.return_pauses.failed();
        self.return_at = Instant::now() + self.return_pauses.next_pause();
    }

    /// Connects where and when the last failure has left it to, or once.
    async fn connect(&mut self) -> Result<(), Error> {
        let at = match (self.resume, self.feed.owner) {
            (Some((at, when)), _) => {
                tokio::time::sleep_until(when).await;
                at
            }
            (None, Some(owner)) => owner,
            (None, None) => self.client.shared().pool.pick().await,
        };
        match self.open(at, self.client.shared().timeout).await {
            Ok(stream) => {
                if let Some(position) = self.feed.position_at(at).map(str::to_owned) {
                    self.feed.found(at, position);
                }
                self.resume = None;
                self.stream = Some(stream);
                self.check_at = Instant::now() + CHECK_INTERVAL;
                self.return_at = Instant::now() + self.return_pauses.next_pause();
                self.client.shared().pool.succeeded(at);
                Ok(())
            }
            Err(failure) => {
                // That a stream breaks says little of its node; that none can be opened does.
                self.client.shared().pool.failed(at, &failure);
                self.fail(at, failure)
            }
        }
    }

    /// One step: hands out an event, or reads.
    async fn advance(&mut self) -> Result<Option<News>, (EndpointIndex, Failure)> {
        let Some(stream) = &mut self.stream else { return Ok(None) };
        let at = stream.at;
        if let Some(event) = stream.parser.next_event() {
            return self.handle_event(at, event).map_err(|failure| (at, failure));
        }
        match stream.read(silence_max(self.heartbeat_ms), self.check_at).await {
            Ok(()) => Ok(None),
            Err(cause) => Err((at, cause.into())),
        }
    }

    fn note_heartbeat(&mut self, heartbeat: FeedHeartbeat) {
        let Some(stream) = &mut self.stream else { return };
        self.heartbeat_ms = heartbeat.heartbeat_ms;
        self.cluster_id.clone_from(&heartbeat.cluster_id);
        self.complete_until = complete_until(&heartbeat);
        self.has_backlog = heartbeat.catching_up || heartbeat.freshness.state() == FreshnessState::CatchingUp;
        stream.freshness.note_heartbeat(heartbeat);
        self.update_status();
    }

    fn handle_event(&mut self, at: EndpointIndex, event: Event) -> Result<Option<News>, Failure> {
        if let Some(stream) = &mut self.stream {
            stream.has_position |= event.id.is_some();
        }
        let change = match event.data {
            Some(data) if event.name == "change" => match serde_json::from_str::<Change>(&data) {
                Ok(change) => Some(change),
                Err(_) => return Err(unexpected("an event is not a change").into()),
            },
            Some(data) if event.name == "position" => {
                let heartbeat = serde_json::from_str(&data).map_err(|_| unexpected("an event is not a heartbeat"))?;
                self.note_heartbeat(heartbeat);
                None
            }
            // An id alone, or an event that this client does not know.
            _ => None,
        };
        match (change, event.id.filter(|id| !id.is_empty())) {
            (Some(_), None) => Err(unexpected("a change has no position").into()),
            (None, None) => Ok(None),
            (change, Some(position)) => {
                let moved = self.moved_to(at);
                self.feed.found(at, position.clone());
                let event = change.map(|change| ChangeEvent { position, change });
                if moved.is_none() {
                    return Ok(event.map(Box::new).map(News::Change));
                }
                self.versions = RecentVersions::default();
                self.held = event;
                Ok(moved.map(News::Moved))
            }
        }
    }

    /// What to tell when an endpoint tells its position: nothing, unless there is one of another endpoint.
    fn moved_to(&self, at: EndpointIndex) -> Option<Cause> {
        let FeedPosition { position, owner, .. } = &self.feed;
        let is_moved = position.is_some() && *owner != Some(at);
        let pool = &self.client.shared().pool;
        let url = |at: EndpointIndex| Arc::clone(pool.url(at));
        is_moved.then(|| Cause::FeedMoved { from: owner.map(url), to: url(at) })
    }

    async fn open(&self, at: EndpointIndex, after: Duration) -> Result<Stream, Failure> {
        let opening = async {
            let mut headers = HeaderMap::new();
            headers.insert(ACCEPT, HeaderValue::from_static("text/event-stream"));
            if let Some(position) = self.feed.position_at(at) {
                headers.insert("last-event-id", header_value("the position", position)?);
            }
            let shared = self.client.shared();
            let sending = shared.pool.transport(at).send(Method::GET, &self.path, headers, empty_body());
            let answer = match self.feed.reach() {
                Reach::Here => sending.await?,
                _ => shared.hang_detector.unless_hung(&shared.pool, at, sending).await?,
            };
            Stream::accept(at, answer).await
        };
        tokio::time::timeout(after, opening).await.unwrap_or_else(|_| Err(Cause::Timeout { after }.into()))
    }

    /// Takes note of a failure: the next attempt waits, or the error is the caller's.
    fn fail(&mut self, at: EndpointIndex, failure: Failure) -> Result<(), Error> {
        self.status = FeedStatus::Disconnected;
        let was_steady = self.stream.take().is_some_and(|stream| stream.connected_at.elapsed() >= STEADY);
        if was_steady {
            self.outage = None;
        }
        self.resume = None;
        if self.position().is_some_and(is_portable) {
            self.feed.owner = None;
        }
        let reach = self.reach_after(at, &failure.cause);
        let shared = self.client.shared();
        let outage = self.outage.get_or_insert_with(Attempts::begin);
        match outage.decide_next(at, &failure, reach, shared) {
            Next::Attempt { at: next, after } => {
                self.resume = Some((next, Instant::now() + after));
                Ok(())
            }
            Next::GiveUp => {
                let error = outage.error(at, failure, Repeat::Read, shared);
                self.outage = None;
                let may_another_do = reach.is_some() && self.feed.position.is_some();
                if !may_another_do || self.feed.is_given_up || shared.pool.len() == 1 {
                    return Err(error);
                }
                self.feed.is_given_up = true;
                let other = shared.pool.order().into_iter().find(|endpoint| *endpoint != at).unwrap_or(at);
                self.resume = Some((other, Instant::now()));
                Ok(())
            }
        }
    }

    /// How far the next attempt may go after a failure; `None` where it is the last.
    fn reach_after(&mut self, at: EndpointIndex, cause: &Cause) -> Option<Reach> {
        let is_gone = matches!(cause, Cause::Problem(problem) if problem.known_kind() == Some(Kind::PositionGone));
        if cause.is_transient() {
            return Some(self.feed.reach());
        }
        if cause.is_foreign() && self.client.shared().pool.len() > 1 {
            return Some(if self.feed.reach() == Reach::Here { Reach::Here } else { Reach::Elsewhere });
        }
        if !is_gone {
            return None;
        }
        if self.feed.owner.is_some() {
            return None;
        }
        self.feed.strangers.insert(at);
        let mut endpoints = self.client.shared().pool.endpoints();
        let is_nobodys = endpoints.all(|endpoint| self.feed.strangers.contains(endpoint));
        (!is_nobodys).then_some(Reach::Anywhere)
    }
}

fn complete_until(heartbeat: &FeedHeartbeat) -> Option<UnixNanos> {
    let staleness = Duration::from_millis(heartbeat.freshness.staleness_ms?);
    Some(UnixNanos::parse(&heartbeat.time)?.before(staleness + CLOCK_MARGIN))
}

/// What a step brings.
enum News {
    Change(Box<ChangeEvent>),
    /// The feed is followed at another node than before.
    Moved(Cause),
}
