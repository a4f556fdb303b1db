//! One visitor's request for one view.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::response::{Html, IntoResponse as _, Redirect, Response};
use futures_util::{StreamExt as _, stream};
use http::request::Parts;
use http::{HeaderValue, StatusCode, header};
use maud::{PreEscaped, html};
use plimsoll_domain::id::{ArtifactId, TenantId};
use plimsoll_domain::projection::Token;
use plimsoll_server::http::access::Caller;
use plimsoll_server::http::error::ApiError;
use plimsoll_server::http::freshness;
use plimsoll_server::http::idle_connections::Activity;
use plimsoll_server::http::response_memory::{Recipient, WhenFull};
use plimsoll_wire::problem::Problem;
use tokio::time::timeout;

use crate::api::{Api, Read};
use crate::context::Context;
use crate::form::Form;
use crate::frame::{Frame, Visitor};
use crate::page::Page;
use crate::state::Console;
use crate::view::View;
use crate::{links, session};

/// If the data takes longer, the frame is sent ahead of it, and says that it is loading.
const LOADING_AFTER: Duration = Duration::from_millis(300);

/// Where the frame is cut for that. No escaped text contains it.
const CUT: &str = "<!--data-->";

pub(crate) struct Visit {
    pub(crate) api: Api,
    pub(crate) view: View,
    pub(crate) query: Form,
    /// Whether its address is also a stream of pages.
    pub(crate) is_live: bool,
    visitor: Visitor,
    /// The path and the query.
    address: String,
}

impl Visit {
    pub(crate) fn new(console: Arc<Console>, view: View, head: &Parts) -> Self {
        let (visitor, headers) = session::identify(&console, &head.headers);
        let query = Form::parse(head.uri.query().unwrap_or_default());
        let address = head.uri.path_and_query().map_or(links::HOME, |address| address.as_str());
        let address = address.split_once("&shown=").map_or(address, |(address, _)| address).to_owned();
        Self { api: Api { console, headers }, view, query, is_live: view != View::SignIn, visitor, address }
    }

    /// Authorizes the visit, and counts it as one request against the rate limit.
    pub(crate) fn admit(&self) -> Result<Caller, ApiError> {
        let caller = self.api.caller()?;
        self.api.console.app.rate_limits.check(&caller)?;
        Ok(caller)
    }

    /// Counts the memory of a response. The middleware knows neither the tenant of a session nor the size of a compressed page.
    pub(crate) fn count(&self, head: &Parts, response: Response) -> Response {
        let connection = || head.extensions.get::<Arc<Activity>>().cloned().unwrap_or_default();
        let recipient = || Recipient::new(self.api.caller().ok(), connection());
        let counted = self.api.console.app.requests.response_memory.count(response, WhenFull::Refuse, recipient);
        counted.unwrap_or_else(|error| {
            let mut refusal = self.refuse(&error.problem);
            refusal.headers_mut().insert(header::RETRY_AFTER, HeaderValue::from_static("1"));
            refusal
        })
    }

    pub(crate) async fn respond(self) -> Response {
        let context = match self.admit() {
            Ok(_) => self.context().await,
            Err(error) => Err(error.problem),
        };
        let (visit, context) = match context {
            Ok(context) => (Arc::new(self), Arc::new(context)),
            Err(problem) => return self.refuse(&problem),
        };
        if let Some(address) = visit.view.lasting_address(&context) {
            return Redirect::to(&address.to_string()).into_response();
        }
        let mut page = Box::pin({
            let (visit, context) = (Arc::clone(&visit), Arc::clone(&context));
            async move { visit.page(&context).await }
        });
        if let Ok(page) = timeout(LOADING_AFTER, &mut page).await {
            return with_status(page.status, visit.document(Some(&context), &page));
        }
        let title = visit.view.section();
        let loading = html! { div.loading role="status" { h1 { (title) } "Loading" } (PreEscaped(CUT)) };
        let frame = visit.frame(Some(&context)).around(title, &loading);
        let (before, after) = frame.split_once(CUT).expect("the frame contains its content");
        let after = after.to_owned();
        let rest = async move { html! { div.data { (page.await.main) } }.into_string() + &after };
        let parts = stream::iter([before.to_owned()]).chain(stream::once(rest));
        Html(Body::from_stream(parts.map(Ok::<_, Infallible>))).into_response()
    }

    /// The page as it is now.
    pub(crate) async fn render(&self) -> String {
        match self.context().await {
            Ok(context) => self.document(Some(&context), &self.page(&context).await),
            Err(problem) => self.document(None, &self.page_of(&problem)),
        }
    }

    /// The page for a problem.
    pub(crate) fn refuse(&self, problem: &Problem) -> Response {
        let page = self.page_of(problem);
        with_status(page.status, self.document(None, &page))
    }

    async fn context(&self) -> Read<Context> {
        // The other pages have the regions only in their footer, and must not wait for a region that is far away.
        let probe = if matches!(self.view, View::Cluster | View::Home) { "wait" } else { "start" };
        Context::read(self.api.clone(), self.query.clone(), probe).await
    }

    async fn page(&self, context: &Context) -> Page {
        let version = self.artifact_version().await;
        let render = || Box::pin(self.view.page(context));
        let page = async { self.api.console.turns.run(&self.api.caller()?, render).await };
        let page =
            page.await.unwrap_or_else(|error| Err(error.problem)).unwrap_or_else(|problem| self.page_of(&problem));
        let main = html! { (page.main) @if let Some(version) = version { span hidden data-version=(version) {} } };
        Page { main, ..page }
    }

    /// On the page of an artifact, its version at this node.
    async fn artifact_version(&self) -> Option<Token> {
        let (tenant, id) = self.artifact()?;
        Some(self.api.console.app.projections.version(&tenant, &id).await.ok()??.token)
    }

    /// On the page of an artifact, its tenant and its id, if the visitor may read it.
    fn artifact(&self) -> Option<(TenantId, ArtifactId)> {
        let id = ArtifactId::parse(self.query.get("id").filter(|_| self.view == View::Artifact)?).ok()?;
        let reader = self.api.reader().ok()?;
        reader.check(&id).ok()?;
        Some((reader.caller.tenant, id))
    }

    /// Whether the browser shows a newer version of the artifact than this node has. Behind a load balancer, a page and its stream come
    /// from different nodes.
    pub(crate) async fn is_behind_browser(&self) -> bool {
        let Some(shown) = self.query.get("shown").and_then(|text| Token::parse(text).ok()) else { return false };
        let app = &self.api.console.app;
        let age = app.clock.time().since(shown.updated_at());
        // Such a version will never come: a restore has lost it, or it is from another tenant or cluster.
        if freshness::of_node(app).staleness.is_some_and(|staleness| staleness < age) {
            return false;
        }
        // A visitor who may no longer read the artifact is told so at once.
        self.artifact().is_some() && self.artifact_version().await.is_none_or(|version| version.is_older_than(shown))
    }

    fn page_of(&self, problem: &Problem) -> Page {
        if !matches!(problem.status, 401 | 403) {
            return Page::of_problem(self.view.section(), problem, self.is_live);
        }
        if self.view == View::SignIn {
            return Page::sign_in(StatusCode::OK, self.query.get("next").unwrap_or(links::HOME), None);
        }
        if problem.status == 403 && matches!(self.visitor, Visitor::SignedIn(_)) {
            return Page::forbidden(problem, &self.address);
        }
        let refusal = "Your token is no longer accepted: it has expired, or was removed from the node. Sign in again, and you are back on this page.";
        // A visitor is still signed in if the token has ended while the page was open.
        let had_session = matches!(self.visitor, Visitor::SignedIn(_) | Visitor::Refused);
        Page::sign_in(StatusCode::UNAUTHORIZED, &self.address, had_session.then_some(refusal))
    }

    fn document(&self, context: Option<&Context>, page: &Page) -> String {
        self.frame(context).around(&page.title, &html! { div.data { (page.main) } })
    }

    fn frame<'a>(&'a self, context: Option<&'a Context>) -> Frame<'a> {
        Frame { view: self.view, visitor: &self.visitor, address: &self.address, context, is_live: self.is_live }
    }
}

fn with_status(status: StatusCode, document: String) -> Response {
    let mut response = (status, Html(document)).into_response();
    if status == StatusCode::UNAUTHORIZED {
        // HTTP requires a challenge. Browsers show no dialog for this scheme.
        response.headers_mut().insert(header::WWW_AUTHENTICATE, HeaderValue::from_static("Cookie realm=\"plimsoll\""));
    }
    response
}
