//! Reads the HTTP API within the process, as one visitor.

use std::sync::Arc;

use axum::body::{Body, to_bytes};
use axum::response::Response;
use http::{HeaderMap, Request};
use plimsoll_ledger_wire::http::v1::{
    DirectiveComparison, DirectiveRevision, PullRequestState, StepKind, StepState, Whereabouts,
};
use plimsoll_server::http::access::Caller;
use plimsoll_server::http::brief_reads::briefly;
use plimsoll_server::http::error::ApiError;
use plimsoll_server::http::passive_reads::passively;
use plimsoll_server::http::prefix_access::Reader;
use plimsoll_wire::problem::{Kind, Problem};
use serde::de::DeserializeOwned;
use tower::ServiceExt as _;

use crate::links::Url;
use crate::state::Console;

/// A read, or the problem that the API answered with.
pub(crate) type Read<Answer> = Result<Answer, Box<Problem>>;

#[derive(Clone)]
pub(crate) struct Api {
    pub(crate) console: Arc<Console>,
    /// The headers of each request, with the visitor's credentials.
    pub(crate) headers: HeaderMap,
}

impl Api {
    pub(crate) fn caller(&self) -> Result<Caller, ApiError> {
        self.reader().map(|reader| reader.caller)
    }

    pub(crate) fn reader(&self) -> Result<Reader, ApiError> {
        self.console.sessions.authorize_projections(&self.headers)
    }

    pub(crate) async fn get<Answer: DeserializeOwned>(&self, url: Url) -> Read<Answer> {
        json(self.send(url).await?).await
    }

    /// `None` if the thing does not exist, or no longer.
    pub(crate) async fn find<Answer: DeserializeOwned>(&self, url: Url) -> Read<Option<Answer>> {
        match self.get(url).await {
            Err(problem) if matches!(problem.status, 404 | 410) => Ok(None),
            answer => answer.map(Some),
        }
    }

    /// What has changed in a text of a directive since the last merged revision before it, if there is one.
    pub(crate) async fn changes(&self, directive: &str, text: &str) -> Read<Option<DirectiveComparison>> {
        self.find(Url::new("/directives").name(directive).path(&format!("/compare/previous-merged...{text}"))).await
    }

    /// Gives an open revision the state that `where` shows: a merge that is on the branch may never have been reported.
    pub(crate) async fn settle(&self, revision: &mut DirectiveRevision) {
        if revision.pr_state == PullRequestState::Open.name()
            && let Ok(found) =
                passively(briefly(self.get::<Whereabouts>(Url::new("/where").with("of", &revision.pr_url)))).await
            && found.steps.iter().any(|step| step.kind() == StepKind::Merged && step.state() == StepState::Merged)
        {
            revision.pr_state = PullRequestState::Merged.to_string();
        }
    }

    pub(crate) async fn text(&self, url: Url) -> Read<String> {
        let body = to_bytes(self.send(url).await?.into_body(), usize::MAX).await.map_err(|error| unreadable(&error))?;
        Ok(String::from_utf8_lossy(&body).into_owned())
    }

    /// The response as it is, unless it is a problem.
    pub(crate) async fn send(&self, url: Url) -> Read<Response> {
        let request = Request::get(url.to_string()).body(Body::empty());
        let mut request = request.map_err(|_| Problem::new(Kind::UriTooLong, "the address is too long"))?;
        request.headers_mut().clone_from(&self.headers);
        let Ok(response) = self.console.api.clone().oneshot(request).await;
        if response.status().as_u16() < 400 { Ok(response) } else { Err(json(response).await?) }
    }
}

async fn json<Answer: DeserializeOwned>(response: Response) -> Read<Answer> {
    let body = to_bytes(response.into_body(), usize::MAX).await.map_err(|error| unreadable(&error))?;
    serde_json::from_slice(&body).map_err(|error| unreadable(&error))
}

fn unreadable(error: &dyn std::error::Error) -> Box<Problem> {
    tracing::error!(%error, "the console cannot read an answer of the API");
    Problem::new(Kind::Internal, "the node cannot read its own answer; see its log").into()
}
