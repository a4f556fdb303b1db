//! Commands: requests to change the ledger, from a client or from a task of a node.

use std::fmt;
use std::sync::Arc;

use plimsoll_domain::digester::Digester;
use plimsoll_domain::id::{Actor, TenantId, check_printable_ascii};
use plimsoll_domain::text_newtype;

use super::text::TEXT_WITHIN_BYTES_MAX;
use super::{announcements, directives, environments, packages, validation};

text_newtype! {
    /// A client's name for one command, for the time of its retries: 1 to 128 bytes of printable ASCII.
    IdempotencyKey, 128, check_printable_ascii
}

/// Identifies a command within its tenant. A second command with the same id is a retry.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum CommandId {
    /// The client's idempotency key.
    Given(IdempotencyKey),
    /// A random id from the node that received the command. Only that node retries with it.
    Drawn(u128),
}

impl CommandId {
    /// The id for a further command of the same request. A retry of the request gets the same one.
    #[must_use]
    pub fn next(&self) -> Self {
        let mut digester = Digester::new("plimsoll next command id 1");
        match self {
            Self::Given(key) => digester.text(key.as_str()),
            Self::Drawn(number) => digester.wide_number(*number),
        }
        Self::Drawn(digester.finish_128())
    }
}

impl fmt::Debug for CommandId {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Given(key) => fmt::Debug::fmt(key, formatter),
            Self::Drawn(number) => write!(formatter, "{number:032x}"),
        }
    }
}

/// A request to change one tenant's ledger.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Command {
    pub tenant: TenantId,
    pub actor: Actor,
    pub id: CommandId,
    pub body: CommandBody,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CommandBody {
    Directives(directives::Command),
    Packages(packages::Command),
    Validation(validation::Command),
    Environments(environments::Command),
    Announcements(announcements::Advance),
}

impl From<environments::Command> for CommandBody {
    fn from(command: environments::Command) -> Self {
        Self::Environments(command)
    }
}

impl From<directives::Command> for CommandBody {
    fn from(command: directives::Command) -> Self {
        Self::Directives(command)
    }
}

impl From<packages::Command> for CommandBody {
    fn from(command: packages::Command) -> Self {
        Self::Packages(command)
    }
}

impl From<validation::Command> for CommandBody {
    fn from(command: validation::Command) -> Self {
        Self::Validation(command)
    }
}

impl CommandBody {
    /// A digest of the content, which detects the reuse of an id for another command. Events store it, so it must never change.
    pub fn digest(&self) -> u128 {
        match self {
            Self::Directives(command) => command.digest(),
            Self::Packages(command) => command.digest(),
            Self::Validation(command) => command.digest(),
            Self::Environments(command) => command.digest(),
            Self::Announcements(advance) => advance.digest(),
        }
    }

    /// The text in the command, if it has one.
    pub const fn text(&self) -> Option<&Arc<str>> {
        match self {
            Self::Directives(command) => command.goal(),
            Self::Packages(_) | Self::Validation(_) | Self::Environments(_) | Self::Announcements(_) => None,
        }
    }

    /// The approximate size of its event, without the fields that all events have.
    pub fn event_bytes(&self) -> usize {
        match self {
            Self::Directives(command) => command.goal().map_or(0, |goal| goal.len().min(TEXT_WITHIN_BYTES_MAX)),
            Self::Packages(command) => command.event_bytes(),
            Self::Validation(command) => command.event_bytes(),
            Self::Environments(command) => command.event_bytes(),
            Self::Announcements(_) => announcements::Advance::EVENT_BYTES,
        }
    }
}
