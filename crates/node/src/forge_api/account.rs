//! A token at a forge, and the state that all its users share.

use std::path::PathBuf;
use std::sync::Arc;
use std::{fmt, io, panic};

use tokio::sync::Mutex;
use tokio::time::Instant;

use super::address::ApiAddress;
use super::forge::Forge;
use super::rate_limit::RateLimit;
use super::response_class::Allowance;
use crate::http::remote_server::Connection;
use crate::http::secret::Secret;

/// A token at one API. Clones share its connection and its rate limit.
#[derive(Clone)]
pub(crate) struct Account {
    pub(crate) forge: Forge,
    pub(crate) api: ApiAddress,
    pub(crate) token: Token,
    /// The public `Config` contains accounts, and has to stay unwind safe. A panic in a request only drops the connection.
    pub(super) shared: Arc<panic::AssertUnwindSafe<Shared>>,
}

/// Where a token comes from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Token {
    Anonymous,
    /// An entry of `github_tokens`, which changes only with a restart.
    Fixed(Secret),
    /// The file is read for each request, so the token can be rotated.
    File(PathBuf),
}

#[derive(Default)]
pub(super) struct Shared {
    /// Locked during a request, because GitHub asks for one request at a time.
    pub(super) session: Mutex<Session>,
    /// When a comment was last written.
    pub(super) commented_at: Mutex<Option<Instant>>,
}

/// The connection and the rate limit of a token. A rotated token gets a new session.
#[derive(Default)]
pub(super) struct Session {
    pub(super) token: Option<Secret>,
    pub(super) connection: Option<Connection>,
    pub(super) limit: RateLimit,
    /// The rest of the rate limit, as GitHub last reported it.
    pub(super) allowance: Option<Allowance>,
}

/// Hands out one account for each token.
#[derive(Default)]
pub(crate) struct Accounts(Vec<Account>);

impl Accounts {
    pub(crate) fn get(&mut self, forge: Forge, api: &ApiAddress, token: Token) -> Account {
        let wanted = Account::new(forge, api.clone(), token);
        if let Some(known) = self.0.iter().find(|known| **known == wanted) {
            return known.clone();
        }
        self.0.push(wanted.clone());
        wanted
    }
}

impl Account {
    /// An account that shares nothing with others of the same token. [`Accounts`] makes those that do.
    pub(crate) fn new(forge: Forge, api: ApiAddress, token: Token) -> Self {
        Self { forge, api, token, shared: Arc::default() }
    }
}

impl PartialEq for Account {
    fn eq(&self, other: &Self) -> bool {
        self.forge == other.forge && self.api == other.api && self.token == other.token
    }
}

impl Eq for Account {}

impl fmt::Debug for Account {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "Account({:?}, {:?}, {:?})", self.forge, self.api, self.token)
    }
}

impl Token {
    pub(super) fn read(&self) -> io::Result<Option<Secret>> {
        Ok(match self {
            Self::Anonymous => None,
            Self::Fixed(token) => Some(token.clone()),
            // The file may be `git_token_file`, which may contain `user:token`.
            Self::File(path) => Some(Secret::read(path)?.without_user()),
        })
    }
}
