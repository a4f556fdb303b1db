//! Answers the requests of [`plimsoll_wire::peer::management`].

use http::StatusCode;
use plimsoll_wire::peer::FrameError;
use plimsoll_wire::peer::management::{AskReport, AskTokens, Frame as _, InitRequest, Tokens};

use crate::context::Context;
use crate::managed_tokens::replication;
use crate::members::condition;
use crate::members::init::promise;

/// The outer error is a malformed request. The inner one is the status with which a sound request is refused.
pub(crate) async fn answer(
    context: &Context,
    request: &str,
    frame: &[u8],
) -> Result<Result<Vec<u8>, StatusCode>, FrameError> {
    let answer = match request {
        "report" => Ok(condition::report(context, AskReport::decode(frame)?).encode()),
        "get-tokens" => Ok(replication::page(context, AskTokens::decode(frame)?).encode()),
        "put-tokens" => context.tokens.merge(Tokens::decode(frame)?.0).await.map(|()| Vec::new()),
        "init" => promise::give(context, InitRequest::decode(frame)?).await.map(|promise| promise.encode()),
        _ => return Ok(Err(StatusCode::NOT_FOUND)),
    };
    Ok(answer.map_err(|error| {
        tracing::warn!(request, %error, "cannot store what a member has asked for");
        StatusCode::INSUFFICIENT_STORAGE
    }))
}
