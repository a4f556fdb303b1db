//! Reads the lists of one repository at its forge: page by page, and with conditional requests.
//!
//! An unchanged page comes from a cache, so callers always see whole lists and need not remember what they have recorded. The cache has
//! only the parsed fields, never a body.

use std::any::Any;
use std::collections::BTreeMap;
use std::convert::identity;
use std::sync::Arc;
use std::time::Duration;

use http::{HeaderValue, StatusCode, header};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_server::http::remote_server::Answer;
use serde::de::DeserializeOwned;
use tokio::time::Instant;

use crate::forge_api::client::{Call, Client};
use crate::forge_api::link_header::{next_page, without_query};
use crate::forge_api::poll_error::PollError;

/// The most pages of one list. Lists begin with their newest items.
const PAGES_MAX: usize = 30;

/// How long a page stays in the cache after its last use.
const CACHED_FOR: Duration = Duration::from_secs(3_600);

/// A forge's times have whole seconds, its replicas lag, and clocks differ. What was read this long after its last change is final.
const SETTLED_AFTER: Duration = Duration::from_secs(60);

/// How long a list that the token may not read is left alone.
const DENIED_FOR: Duration = Duration::from_secs(600);

/// The fields that an adapter needs of an answer.
pub(super) trait Resource: DeserializeOwned + Clone + Send + Sync + 'static {}

impl<Fields: DeserializeOwned + Clone + Send + Sync + 'static> Resource for Fields {}

/// Paths are relative to the repository, such as `/pulls?state=all`.
#[derive(Clone)]
pub(crate) struct Listing {
    pub(super) client: Client,
    /// The path of the repository under its configured name.
    configured_root: String,
    /// The path of the repository, which a redirect may have changed.
    root: String,
    cache: BTreeMap<String, Cached>,
    /// The kinds of lists that were answered with 403: when, and why.
    denied: BTreeMap<&'static str, (Instant, String)>,
    /// Whether its reads leave half of the rate limit to the token's owner.
    is_of_poller: bool,
    /// The number of requests so far.
    pub(super) sent: u32,
}

#[derive(Clone)]
struct Cached {
    /// A `Page` of the resource at this path, or a value that was remembered with the time of its last change.
    page: Arc<dyn Any + Send + Sync>,
    used_at: Instant,
}

#[derive(Clone)]
pub(super) struct Page<Content> {
    pub(super) content: Content,
    pub(super) tag: Option<HeaderValue>,
    /// The path of the next page.
    pub(super) next: Option<String>,
}

impl Listing {
    pub(super) fn new(client: &Client, repository: &str) -> Self {
        let root = format!("{}{}", client.account.api.path(), client.account.forge.path_of(repository));
        let (cache, denied) = Default::default();
        Self {
            client: client.clone(),
            configured_root: root.clone(),
            root,
            cache,
            denied,
            is_of_poller: false,
            sent: 0,
        }
    }

    pub(super) fn of_poller(client: &Client, repository: &str) -> Self {
        Self { is_of_poller: true, ..Self::new(client, repository) }
    }

    /// What was remembered of a resource, if a list still shows the same time of its last change. That needs no request.
    pub(super) fn recall<Value: Clone + 'static>(&mut self, name: &str, changed_at: UnixNanos) -> Option<Value> {
        let cached = self.cache.get_mut(name)?;
        cached.used_at = Instant::now();
        let (known_at, value) = cached.page.downcast_ref::<(UnixNanos, Value)>()?;
        (*known_at == changed_at).then(|| value.clone())
    }

    /// Remembers what was just read of a resource, unless it has changed a moment ago. `name` must be no path.
    pub(super) fn remember<Value: Send + Sync + 'static>(&mut self, name: String, changed_at: UnixNanos, value: Value) {
        if self.client.now().since(changed_at) >= SETTLED_AFTER {
            self.cache.insert(name, Cached { page: Arc::new((changed_at, value)), used_at: Instant::now() });
        }
    }

    /// Fails like the latest request for a kind of list, if that was denied lately.
    pub(super) fn check_permission(&self, kind: &str) -> Result<(), PollError> {
        let denied = self.denied.get(kind).filter(|(at, _)| at.elapsed() < DENIED_FOR);
        denied.map_or(Ok(()), |(_, reason)| Err(PollError::Absent(Some(reason.clone()))))
    }

    /// Notes whether the token may read a kind of list.
    pub(super) fn note_permission<Items>(
        &mut self,
        kind: &'static str,
        read: Result<Items, PollError>,
    ) -> Result<Items, PollError> {
        if let Err(PollError::Absent(Some(reason))) = &read {
            self.denied.insert(kind, (Instant::now(), reason.clone()));
        }
        read
    }

    pub(super) async fn one<Content: Resource>(&mut self, path: &str) -> Result<Content, PollError> {
        Ok(self.page(path).await?.content)
    }

    /// The items of all pages.
    pub(super) async fn all<Item: Resource>(&mut self, path: &str) -> Result<Vec<Item>, PollError> {
        self.until(path, identity, |_| false).await
    }

    /// The reports of a list that has its newest items first, up to the first page that ends with an old one.
    pub(super) async fn recent<Item: Resource, Report>(
        &mut self,
        path: &str,
        report: fn(&Item) -> Option<Report>,
        is_old: impl Fn(&Report) -> bool,
    ) -> Result<Vec<Report>, PollError> {
        self.until(path, |page: Vec<Item>| page.iter().filter_map(report).collect(), is_old).await
    }

    /// The items up to the first page that ends with an old one.
    pub(super) async fn until<Content: Resource, Item>(
        &mut self,
        path: &str,
        items_of: impl Fn(Content) -> Vec<Item>,
        is_old: impl Fn(&Item) -> bool,
    ) -> Result<Vec<Item>, PollError> {
        let mut next = path.to_owned();
        let mut items = Vec::new();
        for _ in 0..PAGES_MAX {
            let page = self.page(&next).await?;
            items.extend(items_of(page.content));
            let Some(following) = page.next.filter(|_| !items.last().is_some_and(&is_old)) else { break };
            next = following;
        }
        Ok(items)
    }

    /// Reads a page without the cache. Returns `None` if it still has the entity tag.
    pub(super) async fn fetch<Content: Resource>(
        &mut self,
        path: &str,
        tag: Option<&HeaderValue>,
    ) -> Result<Option<Page<Content>>, PollError> {
        let answer = self.send(path, Call::Get(tag)).await?;
        if answer.status == StatusCode::NOT_MODIFIED {
            return Ok(None);
        }
        // The parser's own message may quote the body.
        let content = serde_json::from_slice(&answer.body).map_err(|_| {
            PollError::Failed(
                "the answer is not the expected JSON: check forge and forge_api, or github_api".to_owned(),
            )
        })?;
        // A clone of the header would keep the connection's buffer alive.
        let tag = answer.headers.get(header::ETAG).and_then(|tag| HeaderValue::from_bytes(tag.as_bytes()).ok());
        Ok(Some(Page { content, tag, next: next_page(path, &answer.headers) }))
    }

    /// After a redirect to a renamed repository, later requests go there at once.
    pub(super) async fn send(&mut self, path: &str, call: Call<'_>) -> Result<Answer, PollError> {
        if self.is_of_poller
            && let Some(wait) = self.client.reserved_for().await
        {
            return Err(PollError::Reserved(wait));
        }
        self.sent = self.sent.wrapping_add(1);
        let response = self.client.ask(&format!("{}{path}", self.root), call).await?;
        if let Some(root) = without_query(&response.path).strip_suffix(without_query(path)) {
            root.clone_into(&mut self.root);
        }
        Ok(response.answer)
    }

    pub(super) fn forget_rename(&mut self) {
        self.root.clone_from(&self.configured_root);
    }

    pub(super) fn evict_unused_pages(&mut self) {
        self.cache.retain(|_, cached| cached.used_at.elapsed() < CACHED_FOR);
    }

    async fn page<Content: Resource>(&mut self, path: &str) -> Result<Page<Content>, PollError> {
        let cached = self.cache.get(path).and_then(|cached| cached.page.downcast_ref::<Page<Content>>()).cloned();
        let fetched = self.fetch(path, cached.as_ref().and_then(|page| page.tag.as_ref())).await?;
        let page = fetched.or(cached);
        let page = page.ok_or_else(|| PollError::Failed("an unconditional request got status 304".to_owned()))?;
        if page.tag.is_some() {
            self.cache.insert(path.to_owned(), Cached { page: Arc::new(page.clone()), used_at: Instant::now() });
        }
        Ok(page)
    }
}

/// `&name=value` for a query, or nothing without a value.
pub(super) fn filter(name: &str, value: Option<&str>) -> String {
    value.map(|value| format!("&{name}={}", utf8_percent_encode(value, NON_ALPHANUMERIC))).unwrap_or_default()
}
