//! The token of a client: a fixed one, or the current one of a function.
//!
//! The client caches no token and reads no expiry from it. The function knows best when to fetch a new one.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use http::HeaderValue;

use crate::error::{Cause, ConfigError, TransportError};

/// Returns the current token, or the reason why there is none.
pub(crate) type TokenSource = Arc<dyn Fn() -> BoxFuture<'static, Result<String, String>> + Send + Sync>;

/// A token as the builder was given it.
pub(crate) enum Token {
    Fixed(String),
    Source(TokenSource),
}

/// What requests are authorized with.
#[derive(Clone)]
pub(crate) enum Credential {
    Anonymous,
    Fixed(HeaderValue),
    Renewable { source: TokenSource, timeout: Duration },
}

impl Credential {
    pub(crate) fn new(token: Option<Token>, attempt_timeout: Duration) -> Result<Self, ConfigError> {
        Ok(match token {
            None => Self::Anonymous,
            Some(Token::Fixed(secret)) => Self::Fixed(bearer(&secret)?),
            // A function that hangs must fail before the attempt does, or the node would get the blame.
            Some(Token::Source(source)) => Self::Renewable { source, timeout: attempt_timeout / 2 },
        })
    }

    /// The value of `Authorization` for a request that is sent now.
    pub(crate) async fn authorization(&self) -> Result<Option<HeaderValue>, Cause> {
        match self {
            Self::Anonymous => Ok(None),
            Self::Fixed(value) => Ok(Some(value.clone())),
            Self::Renewable { source, timeout } => match current(source, *timeout).await {
                Ok(value) => Ok(Some(value)),
                Err(reason) => Err(Cause::Connect(TransportError::no_token(reason))),
            },
        }
    }
}

async fn current(source: &TokenSource, timeout: Duration) -> Result<HeaderValue, String> {
    let late = |_| format!("the token source did not return within {timeout:?}");
    let secret = tokio::time::timeout(timeout, source()).await.map_err(late)??;
    // A file, or the output of a command, often ends with a line break.
    bearer(secret.trim()).map_err(|error| error.to_string())
}

fn bearer(secret: &str) -> Result<HeaderValue, ConfigError> {
    // RFC 6750, section 2.1: a token is visible ASCII without spaces.
    if secret.is_empty() || !secret.bytes().all(|byte| byte.is_ascii_graphic()) {
        return Err(ConfigError::InvalidToken);
    }
    let mut value = HeaderValue::try_from(format!("Bearer {secret}")).map_err(|_| ConfigError::InvalidToken)?;
    value.set_sensitive(true);
    Ok(value)
}
