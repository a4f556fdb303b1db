//! Notices a report that would displace another service, as when two repositories both deploy to `production`.
//!
//! The node that takes a report decides this from its own copy of the ledger, so it is a guard against slips, and no lock.

use std::fmt;
use std::sync::Arc;

use plimsoll_domain::id::TenantId;
use plimsoll_ledger_domain::packages::Subject;
use plimsoll_ledger_domain::whereabouts::{CommitRef, ImageRef, RepositoryName, TagRef};

use super::reported_image::is_same_name;
use crate::repositories::all::{Repositories, only};
use crate::repositories::followed::Followed;

/// What a deployment was built from.
pub(super) enum Service {
    Repository(RepositoryName),
    /// An image that is linked to no commit.
    Image(String),
}

/// What runs, or what a report names.
#[derive(Clone, Copy)]
pub(super) struct Build<'a> {
    pub(super) subject: &'a Subject,
    pub(super) is_package: bool,
}

impl<'a> Build<'a> {
    /// The subject of a package is free text, such as `build:17`.
    fn image(self) -> Option<ImageRef<'a>> {
        let text = self.subject.as_str();
        ImageRef::parse(text).filter(|_| !self.is_package && text.contains(':'))
    }
}

pub(super) struct Services<'a> {
    pub(super) repositories: &'a Repositories,
    pub(super) tenant: &'a TenantId,
    /// The `repository` of the environment. Its reports are always taken.
    pub(super) configured: Option<&'a RepositoryName>,
}

impl Services<'_> {
    /// The services of both builds, if they are known to differ.
    pub(super) fn conflict(&self, running: Build<'_>, reported: Build<'_>) -> Option<[Service; 2]> {
        let [old, new] = [self.of(running)?, self.of(reported)?];
        let is_allowed = match (&old, &new) {
            (Service::Repository(old), Service::Repository(new)) => {
                let is_renamed =
                    self.followed(old).is_none() && self.followed(new).is_some_and(|new| has(new, running.subject));
                let is_configured = self.configured.is_some_and(|name| self.full_name(name) == *new);
                old.may_mean(new) || new.may_mean(old) || is_renamed || is_configured
            }
            (Service::Repository(old), Service::Image(new)) => {
                self.configured.is_some() || is_same_name(old.as_str(), new)
            }
            (Service::Image(old), Service::Image(new)) => self.configured.is_some() || is_same_image(old, new),
            (Service::Image(old), Service::Repository(new)) => {
                let is_linked_now = reported.image().is_some_and(|image| is_same_image(old, image.name));
                self.configured.is_some() || is_same_name(old, new.as_str()) || is_linked_now
            }
        };
        (!is_allowed).then_some([old, new])
    }

    fn of(&self, build: Build<'_>) -> Option<Service> {
        let (subject, image) = (build.subject, build.image());
        let text = subject.as_str();
        let named = match CommitRef::at_end_of(text) {
            Some(commit) => commit.named().cloned(),
            None => TagRef::parse(text).filter(|_| image.is_none()).map(|tag| tag.repository),
        };
        // A single word may be the name of anything.
        let named = named
            .map(|name| self.full_name(&name))
            .filter(|name| name.as_str().contains('/') || self.followed(name).is_some());
        let by_commit = || only(self.repositories.of(self.tenant).iter().filter(|one| has(one, subject)))?.name.clone();
        named.or_else(by_commit).map(Service::Repository).or_else(|| Some(Service::Image(image?.name.to_owned())))
    }

    fn followed(&self, name: &RepositoryName) -> Option<&Arc<Followed>> {
        self.repositories.named(self.tenant, name)
    }

    fn full_name(&self, name: &RepositoryName) -> RepositoryName {
        self.followed(name).and_then(|followed| followed.name.as_ref()).unwrap_or(name).clone()
    }
}

/// One name may lack folders of the other, because a registry or its mirror puts its own in front.
fn is_same_image(one: &str, other: &str) -> bool {
    let is_folder = |part: &&str| !part.contains(['.', ':']);
    let [one, other] = [one, other].map(|name| name.rsplit_once('/').unwrap_or(("", name)));
    let [of_one, of_other] = [one.0, other.0].map(|path| path.rsplit_terminator('/').take_while(is_folder));
    one.1 == other.1 && of_one.zip(of_other).all(|(one, other)| one == other)
}

fn has(followed: &Followed, subject: &Subject) -> bool {
    CommitRef::at_end_of(subject.as_str()).is_some_and(|commit| followed.history().find(commit.digits()).is_some())
}

impl fmt::Display for Service {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Repository(name) => write!(formatter, "{name}"),
            Self::Image(name) => write!(formatter, "the image {name}"),
        }
    }
}
