//! The log of writes, and reading the past.

use std::collections::BTreeSet;
use std::num::NonZeroU32;
use std::time::Duration;

use plimsoll_domain::digest::Digest;
use plimsoll_wire::http::v1::{LoggedWrite, Projection, WriteFeedPage, WritePage, WriteSelection};
use plimsoll_wire::problem::Kind;

use crate::call::{Answer, Call, Client, decode};
use crate::endpoint::push_query;
use crate::error::Error;
use crate::positions::is_portable;
use crate::projections::{PAGE_BYTES_MAX, PageQuery};
use crate::route::Route;

/// The length of one long poll. A connection that dies silently is noticed after this time and the client's timeout.
const FEED_WAIT: Duration = Duration::from_secs(15);

/// The most that a node puts on a page.
const PAGE_ITEMS_MAX: u32 = 1_000;

/// About 50 MB.
const REMEMBERED_MAX: usize = 1_000_000;

/// Ends a series of requests whose nodes keep failing in turn.
pub(crate) const RESTARTS_MAX: u32 = 8;

/// The order of the log. It is that in which the node has stored or last changed the writes, and not that of their times.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum WriteOrder {
    /// The write that was stored first comes first.
    #[default]
    OldestFirst,
    /// The write that was stored last comes first.
    NewestFirst,
}

impl Client {
    /// Reads the selected transitions and deletions, page by page.
    #[must_use]
    pub fn writes(&self, selection: &WriteSelection, order: WriteOrder) -> WriteLog {
        let mut path = with_selection("/writes", selection);
        if order == WriteOrder::NewestFirst {
            push_query(&mut path, "order", "newest");
        }
        let query = Some(PageQuery { limit: Some(PAGE_ITEMS_MAX), page: None });
        WriteLog { client: self.clone(), path, query, route: None, returned: BTreeSet::new() }
    }

    /// Follows the selected writes after `position`. Without one, it starts at the selection's `since`, or else now.
    ///
    /// Unlike the [change feed](Client::changes), it skips no status. Resume with the same selection: a position passes other writes too.
    #[must_use]
    pub fn follow_writes(&self, selection: &WriteSelection, position: Option<String>) -> WriteFeed {
        WriteFeed { client: self.clone(), path: with_selection("/writes/feed", selection), position }
    }

    /// Reads the state that an artifact's transitions up to `time` give, without undone ones. `time` is in RFC 3339.
    ///
    /// # Errors
    /// `not-projected` if the artifact had no status then, `past-unknown` if that state is not stored, or the retries are exhausted.
    pub async fn projection_as_of(&self, artifact_id: &str, time: &str) -> Result<Projection, Error> {
        let mut query = String::new();
        push_query(&mut query, "as_of", time);
        self.call_json(&self.positioned(self.about(artifact_id, &query)?)).await
    }
}

/// A reader of the log. A page is valid at one node only, so the reader stays with that node, even behind a load balancer.
///
/// If the node is lost, it starts again at another, and skips the writes that it has returned. It remembers a million of them.
pub struct WriteLog {
    client: Client,
    path: String,
    /// `None` after the last page.
    query: Option<PageQuery>,
    route: Option<Route>,
    returned: BTreeSet<Digest>,
}

impl WriteLog {
    /// Limits a page to this many writes. The default and the maximum is 1,000.
    #[must_use]
    pub fn with_page_size(mut self, writes: NonZeroU32) -> Self {
        if let Some(query) = &mut self.query {
            query.limit = Some(writes.get().min(PAGE_ITEMS_MAX));
        }
        self
    }

    /// The next writes, of which there may be none, or `None` at the end. Cancelling loses nothing.
    ///
    /// # Errors
    /// The request was rejected, or the retries are exhausted. After a temporary failure, call it again.
    pub async fn next_page(&mut self) -> Result<Option<Vec<LoggedWrite>>, Error> {
        let Some(query) = &mut self.query else { return Ok(None) };
        let mut restarts = 0;
        let WritePage { mut items, next } = loop {
            let mut path = self.path.clone();
            query.push_to(&mut path);
            let call = Call { answer_bytes_max: PAGE_BYTES_MAX, ..Call::get(path) };
            match self.client.call_continuing(&mut self.route, &call).await {
                Err(error) if error.kind() == Some(Kind::PositionGone) && restarts < RESTARTS_MAX => {
                    restarts += 1;
                    query.page = None;
                }
                answer => break decode(&answer?, call.repeat)?,
            }
        };
        match next {
            Some(page) => query.page = Some(page),
            None => self.query = None,
        }
        items.retain(|write| self.is_new(write));
        Ok(Some(items))
    }

    fn is_new(&mut self, write: &LoggedWrite) -> bool {
        // Ids have no line feeds, and the stamp tells two deletions of an artifact apart.
        let name = format!("{}\n{}", write.artifact_id, write.transition_id.as_ref().unwrap_or(&write.stamp));
        let digest = Digest::of(name.as_bytes());
        if self.returned.len() < REMEMBERED_MAX {
            self.returned.insert(digest)
        } else {
            !self.returned.contains(&digest)
        }
    }
}

/// A follower of the log. It delivers every write at least once, and again when it is undone, redone or erased.
pub struct WriteFeed {
    client: Client,
    path: String,
    position: Option<String>,
}

impl WriteFeed {
    /// The position after the writes that [`Self::next_page`] has returned. Store it once they are handled, to resume there at any member.
    /// `None` until a node has responded.
    #[must_use]
    pub fn position(&self) -> Option<&str> {
        self.position.as_deref()
    }

    /// Waits up to 15 s for more writes, at another member if the node fails. There may be none. Cancelling loses nothing.
    ///
    /// Without a position it does not wait, so that the start is fixed before the node can fail.
    ///
    /// # Errors
    /// `position-gone` if no node knows the position, or the retries are exhausted. After a temporary failure, call it again.
    pub async fn next_page(&mut self) -> Result<Vec<LoggedWrite>, Error> {
        let mut call = Call { answer_bytes_max: PAGE_BYTES_MAX, awaits_position: true, ..Call::get(self.path.clone()) };
        if let Some(position) = &self.position {
            push_query(&mut call.path, "position", position);
            call.wait_of_each_attempt = FEED_WAIT;
            call.wait = FEED_WAIT;
        }
        let answer = match self.client.call(&call).await {
            Err(error) if error.kind() == Some(Kind::PositionGone) => self.poll_node_of_position(&call, error).await?,
            answer => answer?,
        };
        let page: WriteFeedPage = decode(&answer, call.repeat)?;
        self.position = Some(page.position);
        Ok(page.items)
    }

    /// A position that is not [portable](is_portable) begins with the id of the only node that knows it. That node may be at any URL.
    async fn poll_node_of_position(&self, call: &Call, mut refusal: Error) -> Result<Answer, Error> {
        let position = self.position().filter(|position| !is_portable(position));
        let Some((node, _)) = position.and_then(|position| position.split_once('-')) else { return Err(refusal) };
        let client = self.client.at_node(node)?;
        for at in client.shared().pool.endpoints() {
            match client.call_once(at, call).await {
                Ok(answer) => return Ok(answer),
                // The node may be there, and come back.
                Err(error) if error.is_transient() && error.kind() != Some(Kind::OtherNode) => refusal = error,
                Err(_) => {}
            }
        }
        Err(refusal)
    }
}

fn with_selection(path: &str, selection: &WriteSelection) -> String {
    let WriteSelection { author, since, until, except_after, prefix, artifact_id, transition_id, deletions, .. } =
        selection;
    let mut path = path.to_owned();
    for (name, value) in [
        ("author", author.as_deref()),
        ("since", since.as_deref()),
        ("until", until.as_deref()),
        ("except_after", except_after.as_deref()),
        ("prefix", prefix.as_deref()),
        ("artifact_id", artifact_id.as_deref()),
        ("transition_id", transition_id.as_deref()),
        ("deletions", deletions.then_some("true")),
    ] {
        if let Some(value) = value {
            push_query(&mut path, name, value);
        }
    }
    path
}
