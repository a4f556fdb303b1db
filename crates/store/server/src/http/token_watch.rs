//! Keeps a request from outliving its token, for all routes at once.
//!
//! A handler checks the token when it begins, and may then wait: for a change, for other members, or for its own body. Streams of events
//! end by [`Access::revoked`]. A write that has arrived in full is left alone, because a refusal would say that nothing was stored.

use std::future::poll_fn;
use std::pin::Pin;
use std::task::Poll;

use axum::response::Response;
use http::{HeaderMap, HeaderValue, header};

use super::access::Access;
use super::app::App;
use super::error::ApiError;
use super::scopes::Grant;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum BodyKind {
    /// It includes merge patches.
    Json,
    /// An upload may take longer than a short-lived token lasts, so only a revocation ends it.
    File,
}

impl BodyKind {
    pub(super) fn of(headers: &HeaderMap) -> Self {
        let content_type = headers.get(header::CONTENT_TYPE).map(HeaderValue::as_bytes).unwrap_or_default();
        let media_type = content_type.split(|byte| *byte == b';').next().unwrap_or_default();
        let format = media_type.trim_ascii().rsplit(|byte| b"/+".contains(byte)).next().unwrap_or_default();
        if format.eq_ignore_ascii_case(b"json") { Self::Json } else { Self::File }
    }
}

/// The rights that a token had when its request began.
struct Admission<'a> {
    access: &'a Access,
    credentials: &'a HeaderValue,
    grant: Grant,
}

impl<'a> Admission<'a> {
    /// `None` for a token that is not valid. The handler refuses it, or needs no token.
    fn of(access: &'a Access, credentials: &'a HeaderValue) -> Option<Self> {
        Some(Self { access, credentials, grant: access.grant_of(credentials).ok()? })
    }

    fn check(&self) -> Result<(), ApiError> {
        match self.access.grant_of(self.credentials) {
            Ok(grant) if grant == self.grant => Ok(()),
            Ok(_) => Err(ApiError::not_ready("the rights of the token have changed during the request: send it again")),
            Err(refusal) => Err(refusal),
        }
    }
}

/// Ends a read as soon as its token is revoked or has expired.
pub(super) async fn guard_read(
    app: App,
    credentials: HeaderValue,
    answer: impl Future<Output = Result<Response, ApiError>>,
) -> Result<Response, ApiError> {
    let Some(admission) = Admission::of(&app.access, &credentials) else { return answer.await };
    // The answer comes first, so that a read which does not wait watches nothing.
    tokio::select! {
        biased;
        response = answer => admission.check().and(response),
        refusal = app.access.until_refused(&credentials, || admission.check()) => Err(refusal),
    }
}

/// Refuses a write whose token has ended before the rest of its body arrives. A body that comes with its head costs no second check.
pub(super) async fn guard_body(
    access: &Access,
    credentials: Option<&HeaderValue>,
    body: BodyKind,
    mut is_arriving: impl FnMut() -> bool,
    mut answer: Pin<&mut impl Future<Output = Result<Response, ApiError>>>,
) -> Result<Response, ApiError> {
    let mut admission: Option<Admission<'_>> = None;
    poll_fn(|task| {
        if let Some(admission) = admission.as_ref().filter(|_| is_arriving())
            && let Err(refusal) = admission.check()
            && (body == BodyKind::Json || !refusal.is_for_expired_token())
        {
            return Poll::Ready(Err(refusal));
        }
        let response = answer.as_mut().poll(task);
        if response.is_pending() && admission.is_none() && is_arriving() {
            admission = credentials.and_then(|credentials| Admission::of(access, credentials));
        }
        response
    })
    .await
}
