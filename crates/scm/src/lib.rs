//! Internal crate, without a stable API: source control, as validation needs it.
//!
//! Nodes read history and move refs through [`Repository`], which [`Git`] and [`FakeRepository`] implement. Workers build in a
//! [`Checkout`]. Real repositories are reached with git's command line, so the user's settings for ssh, proxies and certificates apply.

mod bare_mirror;
mod checkout;
mod command;
mod fake;
mod files;
mod history;
mod local;
mod location;
mod process;
mod remote;
mod repository;
mod token;

pub use bare_mirror::Git;
pub use checkout::Checkout;
pub use command::REMOVED_VARIABLES;
pub use fake::FakeRepository;
pub use repository::{Repository, ScmError};
