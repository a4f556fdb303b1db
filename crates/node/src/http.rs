//! What the routes of all products share. It names no product: [`crate::routes`] mounts them.
//!
//! - [`app`] is the state that they share, and [`mounted`] pairs it with the state of a product.
//! - [`server`] accepts and serves connections, with [`https`] if that is configured. [`idle_connections`] closes silent ones.
//! - [`middleware`], [`cors`], [`unread_body`]: steps around every handler. [`read_ahead`]: one before a handler that streams.
//! - [`access`]: who may send a request, by an [`api_token`] or a JWT of one of the [`issuers`], and with which [`scopes`].
//! - [`rate_limits`], [`body_memory`], [`concurrency_limits`]: how much a request may take.
//! - [`extract`], [`page`], [`ledger`]: the parts of a request. [`response`], [`error`], [`documented_problems`]: those of a response.
//! - [`turns`], [`response_memory`]: how much responses may hold while they are built, and while they are sent.
//! - [`probes`]: health checks. [`metrics`]: those of the kernel.
//! - [`remote_server`]: requests that the node itself sends. [`proxy`]: those that it proxies to another member.
//! - [`secret`], [`signature`]: the tokens that the node sends, and the signatures of webhooks.

pub mod access;
pub(crate) mod api_token;
pub(crate) mod app;
pub(crate) mod behind_mark;
pub(crate) mod body_memory;
pub(crate) mod concurrency_limits;
pub(crate) mod cors;
pub(crate) mod documented_problems;
pub(crate) mod error;
pub(crate) mod extract;
pub(crate) mod freshness;
pub mod https;
pub(crate) mod idle_connections;
pub(crate) mod issuers;
pub(crate) mod ledger;
pub(crate) mod metrics;
pub(crate) mod middleware;
pub(crate) mod mounted;
pub(crate) mod page;
pub(crate) mod probes;
pub(crate) mod proxy;
pub(crate) mod rate_limits;
pub(crate) mod read_ahead;
pub(crate) mod remote_server;
pub(crate) mod response;
pub(crate) mod response_memory;
pub(crate) mod scopes;
pub(crate) mod search_text;
pub(crate) mod secret;
pub(crate) mod server;
pub(crate) mod signature;
pub(crate) mod tagged_reads;
mod tally;
#[cfg(test)]
mod tests;
pub mod trial;
pub(crate) mod turns;
pub(crate) mod unread_body;
