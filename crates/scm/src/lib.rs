//! Internal crate, without a stable API: source control, as validation and `where` need it.
//!
//! Queues read a branch and move refs through [`Repository`]. Nodes follow a whole repository through [`Upstream`]. [`Git`] implements
//! both on one mirror, and so does [`FakeRepository`] in memory. Workers build in a [`Checkout`].
//! `plimsoll track` reads the [`FileLog`] of a clone.
//!
//! Real repositories are reached with git's command line, so the user's settings for ssh, proxies and certificates apply. Only
//! refs, which are polled, are listed without it where git would give the same answer.

mod checkout;
mod command;
mod commit_stream;
mod fake;
mod file_log;
mod files;
mod history;
mod listing;
mod local;
mod local_clone;
mod location;
mod mirror;
mod process;
mod remote;
mod replaced_bytes;
mod repository;
mod room;
mod token;
mod upstream;

pub use checkout::Checkout;
pub use command::REMOVED_VARIABLES;
pub use fake::FakeRepository;
pub use file_log::{CiJob, FileLog, Origin, Standing};
pub use local_clone::{LocalClone, clone_at, commit_at};
pub use location::{check_location, host_of};
pub use mirror::Git;
pub use remote::Host;
pub use repository::{Repository, ScmError};
pub use room::SpareBytes;
pub use upstream::{DiffSource, Upstream};
