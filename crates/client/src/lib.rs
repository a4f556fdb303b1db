//! A typed HTTP client for Plimsoll.
//!
//! The client retries requests. *Whether a request may be sent again depends on what is known about its first attempt*,
//! so each attempt ends in an [`Outcome`]:
//!
//! - **Reads** are retried after any temporary failure.
//! - **Posts of transitions** are retried, too: a node recognises a repetition by its `transition_id`, before it checks
//!   a [`Precondition`]. Only `under-replicated` is not retried: the transition is accepted, and asking again does not
//!   bring it to the other members any sooner.
//! - **Deletes** are retried only if the earlier attempt certainly did nothing, or with a version: a delete that is
//!   applied twice would also retire transitions that were posted in between.
//!
//! With the URLs of several nodes of a cluster, the client uses the nearest one, by measured round trips, and retries
//! at the next nearest one if it fails, with the same body and the same `transition_id`. It returns when the nearest
//! node is ready again; [`Builder::on_switch`] reports both. A request with a version or another precondition moves to
//! another node only if it was certainly not applied.
//!
//! Endpoints that are about equally near keep their given order, and [`Builder::endpoint_order`] can keep it always. A read or a post
//! leaves a hung node after about a second, and fails over after a response that is not from a node, such as the 404 of a proxy.
//!
//! A node that is cut off from other regions still responds, and the client stays with it. A [`FreshnessTracker`] tells whether reads
//! were current, and [`Changes::next_update`] tells the same of the change feed.
//!
//! Another node may not have the latest changes yet. A client can [read its own writes](Builder::read_your_writes) on
//! every node; apart from that, a read can return an older state than the one before: [`is_older`] tells. A follower of
//! the change feed misses nothing when it changes nodes, also behind one URL, and [`Client::at_least`] reads what an
//! event has told.
//!
//! A URL may be that of a load balancer. A retry that has to stay with its node, and a read that includes the client's own
//! writes, find their node behind it. A [sticky](Client::sticky) client does that for all its requests.
//!
//! [`Client::with_ack`] makes writes wait for the disks of other members or regions. [`Builder::token_source`] is for tokens that expire.
//!
//! Requests about the cluster go to the node that the client uses at the moment: see [`Client::cluster`].
//!
//! For simulations, time comes from tokio, jitter from a seed, and connections from a [`Connect`]. Idempotency keys are
//! UUIDs of version 7 from the clock and the randomness of the system; no decision of the client depends on them.
//!
//! The client does not follow redirects, does not store cookies, and does not discover nodes by itself.
//!
//! ```no_run
//! # async fn example() -> Result<(), Box<dyn std::error::Error>> {
//! use plimsoll_client::{Client, CursorQuery, CursorState};
//!
//! let client = Client::builder("http://127.0.0.1:7171").token("secret").build()?;
//! match client.cursor("spec-login-flow", &CursorQuery::default()).await? {
//!     CursorState::Current(cursor) => println!("{}", cursor.committed_version),
//!     CursorState::Unchanged => {}
//! }
//! # Ok(())
//! # }
//! ```

#![deny(missing_docs)]

mod ack;
mod attempt_order;
mod attempts;
mod backup;
mod batch;
mod builder;
mod call;
mod changes;
mod cluster;
mod connect;
mod credential;
mod directives;
mod endpoint;
mod endpoint_choice;
mod endpoint_pool;
mod environments;
mod error;
mod events;
mod freshness;
mod hang_detector;
mod lines;
mod listing;
mod packages;
mod positions;
mod post;
mod projections;
mod recent_writes;
mod repair;
mod repositories;
mod retry;
mod route;
pub mod sse;
#[cfg(test)]
mod tests;
mod tokens;
mod transport;
mod unique_id;
mod uploads;
mod validation;
mod versions;
mod whereabouts;
mod writes;

pub use ack::{Ack, InvalidAck};
pub use backup::BackupPage;
pub use batch::{BATCH_LINES_MAX, BatchFailure};
pub use builder::Builder;
pub use call::Client;
pub use changes::{ChangeEvent, Changes, ChangesQuery, FeedStatus, FeedUpdate};
pub use connect::{Connect, Connecting, Connection, Tcp};
pub use directives::{Consistency, VersionPrecondition};
pub use endpoint_choice::{ENDPOINTS_MAX, EndpointOrder};
pub use endpoint_pool::{Switch, SwitchReason};
pub use environments::Recording;
pub use error::{Cause, ConfigError, Error, Outcome, TransportError};
pub use events::EventQuery;
pub use freshness::FreshnessTracker;
pub use listing::{AttributeOrder, ListCondition, ListOrder, ListQuery};
pub use packages::{Download, ManifestFile, PackageQuery, manifest_files};
// For the waits of the command line; not part of the API.
#[doc(hidden)]
pub use plimsoll_domain::back_off::BackOff;
pub use plimsoll_domain::digest::Digest;
pub use plimsoll_domain::projection::{PRODUCED_REFS_MAX, REFS_TEXT_BYTES_MAX};
pub use plimsoll_ledger_domain::packages::{
    LINK_TARGET_BYTES_MAX, PathRule, RelativePath, SYMBOLIC_LINK, Texts, TextsRule, link_target,
};
pub use plimsoll_ledger_domain::validation::{AttemptOutcome, CommitId};
// For the load generator of the command line; not part of the API.
#[doc(hidden)]
pub use plimsoll_domain::split_mix::SplitMix64;
pub use plimsoll_domain::timestamp::UnixNanos;
pub use plimsoll_ledger_domain::whereabouts::{CommitRef, ImageRef, PullRequestName, RepositoryName, markdown_text};
pub use positions::is_portable;
pub use post::{PostOptions, Posted, Precondition};
pub use projections::{CursorQuery, CursorState, HistoryQuery, PageQuery};
pub use recent_writes::Written;
pub use repair::{Repair, RepairRequest};
pub use retry::{Retry, RetryPolicy};
pub use validation::draw_lease_secret;
pub use versions::is_older;
pub use whereabouts::{CompareQuery, WhereQuery};
pub use writes::{WriteFeed, WriteLog, WriteOrder};

/// The JSON of all routes, problem documents, and the store's formats for backups.
pub mod wire {
    pub use plimsoll_wire::{backup, problem, record};

    /// The JSON of the HTTP API, by version.
    pub mod http {
        /// Version 1.
        pub mod v1 {
            pub use plimsoll_ledger_wire::http::v1::*;
            pub use plimsoll_wire::http::v1::*;
        }
    }
}
