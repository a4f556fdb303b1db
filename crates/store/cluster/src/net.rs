//! Connections between nodes.
//!
//! `link` is the client side of a connection, `tls` secures it, and the simulation replaces `transport`.

pub(crate) mod certificate_reload;
pub mod cluster_key;
pub mod endpoint;
pub mod link;
pub mod request;
pub(crate) mod security;
pub mod tls;
pub(crate) mod told;
pub(crate) mod transport;

pub use security::{Network, Security};
pub use transport::{Connecting, Connector, Listener, Stream, Tcp};
