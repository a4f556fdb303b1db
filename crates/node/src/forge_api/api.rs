//! Sends requests to a forge's API over one keep-alive connection.
//!
//! The token is sent to the configured host alone: a request has a path, never an address. GitHub asks for one request after another, so
//! there is one connection, and the caller drives it. There is no background task.

use bytes::Bytes;
use http::{HeaderValue, Method, Request, header, request};
use serde::Deserialize;

use super::address::ApiAddress;
use super::forge::Forge;
use crate::http::remote_server::{Answer, Connection, Dialer, Keep, Unanswered};
use crate::http::secret::Secret;

/// A page of 100 pull requests is some 2 MB. With the longest texts that GitHub takes it is 10 MB, and more where they are escaped.
const ANSWER_BYTES_MAX: usize = 32 << 20;

/// The most characters of the forge's own explanation that go into an error.
const MESSAGE_CHARS_MAX: usize = 200;

/// The version of GitHub's API that this was written for. That of 2026-03-10 has no `merge_commit_sha`, so polling would miss merges.
pub(super) const API_VERSION: &str = "2022-11-28";

/// An HTTP client for one token.
pub(crate) struct Api {
    pub(super) forge: Forge,
    address: ApiAddress,
    dialer: Dialer,
    authorization: Option<HeaderValue>,
    kept: Option<Connection>,
}

impl Api {
    /// A client without a token.
    pub(crate) const fn new(forge: Forge, address: ApiAddress, dialer: Dialer) -> Self {
        Self { forge, address, dialer, authorization: None, kept: None }
    }

    pub(crate) fn github(address: ApiAddress, token: &Secret, dialer: Dialer) -> Self {
        let mut api = Self::new(Forge::Github, address, dialer);
        api.set_token(token);
        api
    }

    /// All three forges accept their tokens as bearer tokens.
    pub(super) fn set_token(&mut self, token: &Secret) {
        let mut authorization =
            HeaderValue::try_from(format!("Bearer {}", token.reveal())).expect("a secret is printable ASCII");
        authorization.set_sensitive(true);
        self.authorization = Some(authorization);
    }

    pub(super) const fn address(&self) -> &ApiAddress {
        &self.address
    }

    /// Sends a `GET`, which is conditional if there is an entity tag.
    pub(crate) async fn get(&mut self, path: &str, known: Option<&HeaderValue>) -> Result<Answer, Unanswered> {
        let mut request = self.request(Method::GET, path).body(Bytes::new())?;
        request.headers_mut().extend(known.map(|known| (header::IF_NONE_MATCH, known.clone())));
        if let Some(mut kept) = self.kept.take() {
            let answered = kept.send(request.clone(), Keep::UpTo(ANSWER_BYTES_MAX)).await;
            // Where it broke, the forge has closed it since, most likely.
            if !matches!(answered, Err(Unanswered::Exchange(_))) {
                self.kept = Some(kept).filter(|_| answered.is_ok());
                return answered;
            }
        }
        self.connect_and_send(request).await
    }

    /// Sends a write once. It gets a new connection: if the forge had closed the idle one, the outcome would be unknown.
    pub(crate) async fn write(
        &mut self,
        method: Method,
        path: &str,
        body: &serde_json::Value,
    ) -> Result<Answer, Unanswered> {
        let request = self.request(method, path).header(header::CONTENT_TYPE, "application/json");
        self.connect_and_send(request.body(body.to_string().into())?).await
    }

    fn request(&self, method: Method, path: &str) -> request::Builder {
        let mut request = self.address.origin().request(method).uri(path);
        if let Some(authorization) = &self.authorization {
            request = request.header(header::AUTHORIZATION, authorization);
        }
        match self.forge {
            Forge::Github => request
                .header(header::ACCEPT, "application/vnd.github+json")
                .header("x-github-api-version", API_VERSION),
            Forge::Gitlab | Forge::Gitea => request.header(header::ACCEPT, "application/json"),
        }
    }

    async fn connect_and_send(&mut self, request: Request<Bytes>) -> Result<Answer, Unanswered> {
        let mut fresh = self.dialer.open(&self.address.origin()).await?;
        let answer = fresh.send(request, Keep::UpTo(ANSWER_BYTES_MAX)).await?;
        self.kept = Some(fresh);
        Ok(answer)
    }
}

/// The forge's own explanation of an error; empty if there is none.
pub(crate) fn error_message(answer: &Answer) -> String {
    #[derive(Deserialize)]
    struct Body {
        message: String,
    }
    let message = serde_json::from_slice::<Body>(&answer.body).map(|body| body.message).unwrap_or_default();
    message.chars().take(MESSAGE_CHARS_MAX).collect()
}
