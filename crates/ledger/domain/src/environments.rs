//! Environments: which package or commit runs where, and what ran before.
//!
//! Plimsoll deploys nothing: a deploy job reports what it has done. An environment keeps its latest packages from expiring, so that a
//! rollback finds them.
//!
//! A report without a time replaces what ran. One with a [`Timing`] takes its place in the [`Timeline`], whenever it arrives.

mod command;
mod environment;
mod fold;
mod judge;
mod objections;
mod retained_packages;
#[cfg(test)]
mod tests;
mod timeline;
mod timing;

pub use command::{Command, Target};
pub use environment::{DeployedPackage, Deployment, Environment, EnvironmentName, EnvironmentUrl, Place, TieBreak};
pub(super) use fold::fold;
pub(super) use judge::judge;
pub use objections::{Objection, Objections};
pub use timeline::{Deletion, Effect, Timeline};
pub use timing::{ReportId, Source, Timing, TooFarAhead, counts_from};

use plimsoll_domain::timestamp::UnixNanos;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Event {
    /// Something else runs there. The environment is as it is from now on.
    Deployed(Box<Environment>),
    /// A report with a time has arrived.
    Reported(Effect, Box<Reported>),
    /// It is gone. Its history stays. With a time, no report from before it brings the environment back.
    Deleted(EnvironmentName, Option<UnixNanos>),
    /// A forge has a new objection. These are all objections from now on.
    Objected(Box<Objections>),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Reported {
    pub name: EnvironmentName,
    pub deployment: Deployment,
    /// The environment afterwards; `None` if it stays deleted.
    pub environment: Option<Environment>,
}

impl Event {
    /// The environment, if this event has changed what runs there.
    pub fn deployed(&self) -> Option<&Environment> {
        match self {
            Self::Deployed(environment) => Some(environment),
            Self::Reported(Effect::Replaced, reported) => reported.environment.as_ref(),
            Self::Reported(..) | Self::Deleted(..) | Self::Objected(_) => None,
        }
    }

    /// The deployment that was reported, whether or not it runs.
    pub fn deployment(&self) -> Option<&Deployment> {
        match self {
            Self::Deployed(environment) => Some(&environment.current),
            Self::Reported(_, reported) => Some(&reported.deployment),
            Self::Deleted(..) | Self::Objected(_) => None,
        }
    }
}
