//! How far deployments have been announced, so that the next leader continues there.

mod rules;

use plimsoll_domain::digester::Digester;
use plimsoll_domain::id::check_plain;
use plimsoll_domain::text_newtype;
use plimsoll_domain::timestamp::UnixNanos;

use super::environments::EnvironmentName;
use super::numbers::Sequence;
use super::packages::Subject;

text_newtype! {
    /// A reader of deployments, such as `comments:acme/web` or `webhook:chat`: 1 to 512 bytes, no control characters.
    Consumer, 512, check_plain
}

/// The position of a consumer in the events of its tenant.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Cursor {
    pub consumer: Consumer,
    /// When the consumer was configured. Earlier deployments are not announced, whenever they are reported.
    pub since: UnixNanos,
    /// The latest event that was handled.
    pub up_to: Sequence,
}

/// The commit that was last announced for an environment. The next deployment is compared with it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Baseline {
    pub environment: EnvironmentName,
    pub subject: Subject,
}

/// Moves a cursor forward. It is both the command and its event.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Advance {
    pub cursor: Cursor,
    pub baseline: Option<Baseline>,
}

impl Advance {
    /// The approximate size of its event: two names and a subject.
    pub(super) const EVENT_BYTES: usize = 2_048;

    pub(super) fn digest(&self) -> u128 {
        let mut digester = Digester::new("plimsoll announcements command 1");
        digester.text(self.cursor.consumer.as_str());
        digester.number(self.cursor.up_to.number());
        digester.finish_128()
    }
}
