//! Environments: which package or commit runs where, and what ran before.
//!
//! Plimsoll deploys nothing: a deploy job reports what it has done. An environment keeps its latest packages from expiring, so that a
//! rollback finds them.

mod command;
mod environment;
mod fold;
mod judge;
mod retained_packages;
#[cfg(test)]
mod tests;

pub use command::{Command, Target};
pub use environment::{DeployedPackage, Deployment, Environment, EnvironmentName, EnvironmentUrl};
pub(super) use fold::fold;
pub(super) use judge::judge;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Event {
    /// Something else runs there. The environment is as it is from now on.
    Deployed(Box<Environment>),
    /// It is gone. Its history stays.
    Deleted(EnvironmentName),
}
