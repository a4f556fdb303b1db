//! A token at a forge, and the state that all its users share.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use plimsoll_server::http::remote_server::Connection;
use plimsoll_server::http::secret::Secret;
use tokio::sync::Mutex;
use tokio::time::Instant;

use super::address::ApiAddress;
use super::forge::Forge;
use super::rate_limit::RateLimit;

/// The token for an API, as the configuration names it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Account {
    pub forge: Forge,
    pub api: ApiAddress,
    pub token: Token,
}

/// Where a token comes from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Token {
    Anonymous,
    /// An entry of `github_tokens`, which changes only with a restart.
    Fixed(Secret),
    /// The file is read for each request, so the token can be rotated.
    File(PathBuf),
}

/// What all requests with one token share.
#[derive(Default)]
pub(super) struct Session {
    pub(super) token: Option<Secret>,
    /// Locked during a request, because GitHub asks for one request at a time.
    pub(super) line: Mutex<Line>,
    /// When a comment was last written.
    pub(super) commented_at: Mutex<Option<Instant>>,
}

/// The connection and the rate limit of a token.
#[derive(Default)]
pub(super) struct Line {
    pub(super) connection: Option<Connection>,
    pub(super) limit: RateLimit,
}

/// The session that each account of a node has used last. Cheap to clone.
#[derive(Clone, Default)]
pub struct Sessions(Arc<parking_lot::Mutex<Vec<AccountSession>>>);

type AccountSession = (Account, Arc<Session>);

impl Sessions {
    /// Accounts with the same secret get the same session, wherever they read it from. A rotated token gets a new session.
    pub(super) fn of(&self, account: &Account) -> io::Result<Arc<Session>> {
        let token = account.token.read()?;
        let mut all = self.0.lock();
        let known = all.iter().find(|(other, session)| other.api == account.api && session.token == token);
        let session =
            known.map_or_else(|| Arc::new(Session { token, ..Session::default() }), |(_, known)| Arc::clone(known));
        all.retain(|(other, _)| other != account);
        all.push((account.clone(), Arc::clone(&session)));
        Ok(session)
    }
}

impl Token {
    fn read(&self) -> io::Result<Option<Secret>> {
        Ok(match self {
            Self::Anonymous => None,
            Self::Fixed(token) => Some(token.clone()),
            // The file may be `git_token_file`, which may contain `user:token`.
            Self::File(path) => Some(Secret::read(path)?.without_user()),
        })
    }
}
