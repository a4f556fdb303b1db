//! What the routes of all products share. The crate `node` mounts them.
//!
//! - [`app`] is the state that they share, and [`mounted`] pairs it with the state of a product.
//! - [`server`] accepts and serves connections, with [`https`] if that is configured. [`idle_connections`] closes silent ones,
//!   `crowding` idle ones when few are free, and `event_writer` takes over those that carry an event stream.
//! - [`middleware`], [`cors`], `unread_body`: steps around every handler. `read_ahead`: one before a handler that streams.
//! - [`access`]: who may send a request, by an [`api_token`], a [`managed_token`] or a JWT of one of the [`issuers`], and with which [`scopes`].
//! - [`rate_limits`], `body_memory`, [`concurrency_limits`]: how much a request may take.
//! - [`extract`], [`page`], [`passive_reads`], [`brief_reads`]: the parts of a request.
//!   [`response`], [`error`], [`documented_problems`]: those of a response.
//! - [`turns`], [`response_memory`]: how much responses may hold while they are built, and while they are sent.
//! - [`probes`]: health checks. [`metrics`]: those of the kernel.
//! - [`remote_server`]: requests that the node itself sends.
//! - [`ledger`]: what the server asks of the ledger.
//! - [`secret`], [`signature`]: the tokens that the node sends, and the signatures of webhooks.

pub mod access;
pub mod api_token;
pub mod app;
pub(crate) mod body_memory;
pub mod brief_reads;
mod caller;
pub mod concurrency_limits;
mod configured_tokens;
pub mod cors;
mod crowding;
pub mod documented_problems;
pub mod error;
mod event_writer;
pub mod extract;
pub mod freshness;
pub mod https;
pub mod idle_connections;
pub mod issuers;
pub mod ledger;
pub(crate) mod limited_writer;
mod loopback;
pub mod managed_token;
pub mod metrics;
pub mod middleware;
pub mod mounted;
pub mod namesakes;
pub mod page;
pub mod passive_reads;
pub mod prefix_access;
pub mod probes;
pub mod rate_limits;
pub(crate) mod read_ahead;
pub mod remote_server;
pub mod response;
pub mod response_memory;
pub mod scopes;
pub mod secret;
pub mod secret_forms;
pub mod server;
pub mod signature;
mod tally;
#[cfg(test)]
mod tests;
mod token_watch;
pub mod trial;
pub mod turns;
pub(crate) mod unread_body;
