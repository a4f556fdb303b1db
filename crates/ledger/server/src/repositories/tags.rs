//! Finds the commits of tags for validation queues.

use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use plimsoll_ledger_domain::validation::CommitId;
use plimsoll_ledger_domain::whereabouts::TagRef;
use plimsoll_ledger_wire::http::v1;
use plimsoll_server::http::error::ApiError;
use plimsoll_wire::problem::Kind;
use tokio::time::Instant;

use super::all::Repositories;
use super::followed::{Followed, WAIT_MAX};
use crate::validation::queue_handle::QueueHandle;
use crate::validation::state::{FoundCommit, Tags};

/// How long a client should wait for the first reading of a repository.
const SOURCE_RETRY: Duration = Duration::from_secs(2);

impl Tags for Repositories {
    fn fetch<'a>(&'a self, queue: &'a QueueHandle, text: &'a str) -> FoundCommit<'a> {
        let commit = async {
            let Some(followed) = self.of_queue(queue) else { return Ok(None) };
            let Some(tag) = self.tag_in(followed, text.trim()) else { return Ok(None) };
            tagged(followed, &tag).await
        };
        commit.boxed()
    }

    fn find<'a>(&'a self, queue: &'a QueueHandle, text: &'a str, digits: &'a str) -> FoundCommit<'a> {
        let commit = async {
            let Some(followed) = self.of_queue(queue) else { return Ok(None) };
            let history = followed.view(Instant::now()).await?.history;
            let tag = self.tag_in(followed, text.trim());
            Ok(tag.and_then(|tag| history.tagged(&tag)).or_else(|| history.annotated(digits)))
        };
        commit.boxed()
    }
}

impl Repositories {
    fn of_queue(&self, queue: &QueueHandle) -> Option<&Arc<Followed>> {
        let has_queue =
            |followed: &&Arc<Followed>| followed.queues.iter().any(|own| own.settings.name == queue.settings.name);
        self.of(&queue.settings.tenant).iter().find(has_queue)
    }

    /// The name of the tag that a text would be in this repository.
    fn tag_in(&self, followed: &Arc<Followed>, text: &str) -> Option<String> {
        let is_own = |named: &TagRef| match self.named(&followed.settings.tenant, &named.repository) {
            Some(other) => Arc::ptr_eq(other, followed),
            None => followed.name.is_none() && named.repository.as_str().contains('/'),
        };
        let tag = TagRef::parse(text)
            .filter(is_own)
            .map_or_else(|| text.trim_start_matches("refs/tags/").to_owned(), |named| named.tag);
        (!tag.is_empty() && !tag.contains([':', ' '])).then_some(tag)
    }
}

/// The commit of a tag, which may have been pushed a moment ago.
async fn tagged(followed: &Followed, tag: &str) -> Result<Option<CommitId>, ApiError> {
    let deadline = Instant::now() + WAIT_MAX;
    let mut commit = followed.view(deadline).await?.history.tagged(tag);
    if commit.is_some() || followed.upstream.is_none() {
        return Ok(commit);
    }
    followed.fetch_missing(deadline).await;
    // Read before the history, as the first reading may end in between.
    let is_reading = followed.status().state == v1::RepositoryState::Reading;
    commit = followed.view(deadline).await?.history.tagged(tag);
    if commit.is_none() && is_reading {
        let detail = "this node is still reading the repository, and does not know its tags yet";
        return Err(ApiError::new(Kind::NotReady, detail).retry_after(SOURCE_RETRY));
    }
    Ok(commit)
}
