//! Reads the lists of one repository at its forge: page by page, and with conditional requests.
//!
//! An unchanged page comes from a cache, so callers always see whole lists and need not remember what they have recorded. The cache has
//! only the parsed fields, never a body.

use std::any::Any;
use std::collections::BTreeMap;
use std::time::Duration;

use http::{HeaderValue, Method, header};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde::de::DeserializeOwned;
use serde_json::Value;
use tokio::time::Instant;

use crate::forge_api::link_header;
use crate::forge_api::options::ForgeOptions;
use crate::forge_api::rate_limited::{Found, PollError, RateLimitedClient};
use crate::http::remote_server::Answer;

/// The most pages of one list. Lists begin with their newest items.
const PAGES_MAX: usize = 30;

/// A repository that was renamed three times is still found.
const REDIRECTS_MAX: usize = 3;

/// How long a page stays in the cache after its last use.
const CACHED_FOR: Duration = Duration::from_secs(3_600);

/// The fields that an adapter needs of an answer.
pub(super) trait Resource: DeserializeOwned + Clone + Send + Sync + 'static {}

impl<Fields: DeserializeOwned + Clone + Send + Sync + 'static> Resource for Fields {}

/// Paths are relative to the repository, such as `/pulls?state=all`.
pub(crate) struct Listing<'a> {
    pub(super) options: &'a ForgeOptions,
    pub(super) client: &'a mut RateLimitedClient,
    pub(super) cache: &'a mut PageCache,
}

#[derive(Default)]
pub(super) struct PageCache(BTreeMap<String, Cached>);

struct Cached {
    tag: HeaderValue,
    /// A `Page` of the resource at this path.
    page: Box<dyn Any + Send + Sync>,
    used_at: Instant,
}

#[derive(Clone)]
struct Page<Content> {
    content: Content,
    next_query: Option<String>,
}

enum Request<'a> {
    /// It is conditional if there is an entity tag.
    Get(Option<&'a HeaderValue>),
    Write(Method, &'a Value),
}

impl Listing<'_> {
    pub(super) async fn one<Content: Resource>(&mut self, path: &str) -> Result<Content, PollError> {
        Ok(self.page(path).await?.content)
    }

    /// The items of all pages.
    pub(super) async fn all<Content: Resource, Item>(
        &mut self,
        path: &str,
        items_of: fn(Content) -> Vec<Item>,
    ) -> Result<Vec<Item>, PollError> {
        self.until(path, items_of, |_| false).await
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
        let list = path.split_once('?').map_or(path, |(list, _)| list);
        let mut next = path.to_owned();
        let mut items = Vec::new();
        for _ in 0..PAGES_MAX {
            let page = self.page(&next).await?;
            items.extend(items_of(page.content));
            let Some(query) = page.next_query.filter(|_| !items.last().is_some_and(&is_old)) else { break };
            next = format!("{list}?{query}");
        }
        Ok(items)
    }

    pub(super) async fn write(&mut self, method: Method, path: &str, body: &Value) -> Result<(), PollError> {
        self.send(path, Request::Write(method, body)).await.map(drop)
    }

    async fn page<Content: Resource>(&mut self, path: &str) -> Result<Page<Content>, PollError> {
        let (tag, cached) = self.cache.get(path).unzip();
        let Some(answer) = self.send(path, Request::Get(tag.as_ref())).await? else {
            return cached.ok_or_else(|| PollError::Failed("an unconditional request got status 304".to_owned()));
        };
        // The parser's own message may quote the body.
        let content = serde_json::from_slice(&answer.body).map_err(|_| {
            PollError::Failed("the answer is not the expected JSON: check forge and forge_api".to_owned())
        })?;
        let page = Page { content, next_query: link_header::next_query(&answer.headers).map(str::to_owned) };
        // A clone of the header would keep the connection's buffer alive.
        if let Some(Ok(tag)) = answer.headers.get(header::ETAG).map(|tag| HeaderValue::from_bytes(tag.as_bytes())) {
            self.cache.0.insert(path.to_owned(), Cached { tag, page: Box::new(page.clone()), used_at: Instant::now() });
        }
        Ok(page)
    }

    /// `None` if the page still has the request's entity tag.
    async fn send(&mut self, path: &str, request: Request<'_>) -> Result<Option<Answer>, PollError> {
        let root = self.options.api.path();
        let mut path = format!("{root}{}{path}", self.options.forge.path_of(&self.options.path));
        for _ in 0..=REDIRECTS_MAX {
            let found = match &request {
                Request::Get(tag) => self.client.get(&path, *tag).await?,
                Request::Write(method, body) => self.client.write(method.clone(), &path, body).await?,
            };
            match found {
                Found::Content(answer) => return Ok(Some(answer)),
                Found::Unchanged => return Ok(None),
                Found::Moved(to) if to.starts_with(&format!("{root}/")) => path = to,
                Found::Moved(_) => break,
            }
        }
        Err(PollError::Rejected("the forge redirects in a circle, or out of forge_api".to_owned()))
    }
}

impl PageCache {
    pub(super) fn evict_unused(&mut self) {
        self.0.retain(|_, cached| cached.used_at.elapsed() < CACHED_FOR);
    }

    fn get<Content: Resource>(&mut self, path: &str) -> Option<(HeaderValue, Page<Content>)> {
        let cached = self.0.get_mut(path)?;
        cached.used_at = Instant::now();
        Some((cached.tag.clone(), cached.page.downcast_ref::<Page<Content>>()?.clone()))
    }
}

/// `&name=value` for a query, or nothing without a value.
pub(super) fn filter(name: &str, value: Option<&str>) -> String {
    value.map(|value| format!("&{name}={}", utf8_percent_encode(value, NON_ALPHANUMERIC))).unwrap_or_default()
}
