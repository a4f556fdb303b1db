//! Creates, lists and revokes API tokens. These requests need the scope `tokens`, but any token can ask for its own rights.

use std::time::Duration;

use http::Method;
use plimsoll_domain::tokens::TokenId;
use plimsoll_wire::http::v1::{CreatedToken, NewToken, RevokedToken, Rights, TokenPage};

use crate::attempts::Repeat;
use crate::call::{Call, Client};
use crate::error::{Cause, Error};
use crate::projections::PageQuery;

/// A node waits three seconds for the other members, and twice as long if it does not know the token to revoke.
const CONFIRMATION_TIME_MAX: Duration = Duration::from_secs(6);

impl Client {
    /// Creates an API token. The request is retried only if it certainly had no effect.
    ///
    /// # Errors
    /// `invalid-field`, `quota-exceeded`, `forbidden`, or the retries are exhausted.
    pub async fn create_token(&self, token: &NewToken) -> Result<CreatedToken, Error> {
        let call = Call::post_json("/tokens", token, Repeat::IfNotApplied);
        self.call_json(&Call { takes: CONFIRMATION_TIME_MAX, ..call }).await
    }

    /// A page of the API tokens that the node knows, including revoked ones.
    ///
    /// # Errors
    /// `forbidden`, or the retries are exhausted.
    pub async fn tokens(&self, query: &PageQuery) -> Result<TokenPage, Error> {
        let mut path = "/tokens".to_owned();
        query.push_to(&mut path);
        self.call_json(&Call::get(path)).await
    }

    /// The tenant, author, scopes and prefixes of this client's own token.
    ///
    /// # Errors
    /// `unauthenticated`, or the retries are exhausted.
    pub async fn rights(&self) -> Result<Rights, Error> {
        self.call_json(&Call::get("/whoami".to_owned())).await
    }

    /// Revokes a managed token for good. Check [`RevokedToken::unconfirmed`]: those members may still accept it.
    ///
    /// # Errors
    /// `not-found`; `forbidden`; the id is invalid, and nothing was sent; or the retries are exhausted.
    pub async fn revoke_token(&self, id: &str) -> Result<RevokedToken, Error> {
        let invalid =
            |_| Error::unsent(Cause::InvalidArgument { argument: "the token id", rule: "it is 16 hex digits" });
        let id: TokenId = id.parse().map_err(invalid)?;
        let call = Call { method: Method::DELETE, repeat: Repeat::Idempotent, ..Call::get(format!("/tokens/{id}")) };
        self.call_json(&Call { takes: CONFIRMATION_TIME_MAX, ..call }).await
    }
}
