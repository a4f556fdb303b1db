//! When a deployment has happened, and which report says so.

use std::time::Duration;

use plimsoll_domain::digester::Digester;
use plimsoll_domain::timestamp::UnixNanos;
use thiserror::Error;

/// How far the clock of a sender may be ahead. More than this is a mistake, such as a wrong time zone.
const AHEAD_MAX: Duration = Duration::from_secs(5 * 60);

/// Where a report comes from. Of two with the same time, the later one in this list wins. The numbers are part of stored keys.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Source {
    Github = 1,
    Gitlab = 2,
    /// A URL that shows the version.
    Url = 16,
    /// A client of the API, such as a deploy job.
    Job = 32,
}

/// Identifies a report within its environment, so that it counts once, in whichever way it arrives.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct ReportId {
    pub source: Source,
    pub number: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Timing {
    pub report: ReportId,
    /// From when the report counts.
    pub at: UnixNanos,
    /// The time that its sender has given, if any.
    pub claimed: Option<UnixNanos>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[error("must not be over five minutes ahead of the node's clock: check the time zone")]
pub struct TooFarAhead;

impl Source {
    pub const fn name(self) -> &'static str {
        match self {
            Self::Github => "github",
            Self::Gitlab => "gitlab",
            Self::Url => "url",
            Self::Job => "job",
        }
    }

    pub fn parse(name: &str) -> Option<Self> {
        [Self::Github, Self::Gitlab, Self::Url, Self::Job].into_iter().find(|source| source.name() == name)
    }

    pub const fn is_forge(self) -> bool {
        matches!(self, Self::Github | Self::Gitlab)
    }
}

impl ReportId {
    /// The id for a source that does not number its reports.
    pub(super) fn of_content(source: Source, content_digest: u128, at: UnixNanos) -> Self {
        let mut digester = Digester::new("plimsoll deployment report 1");
        digester.wide_number(content_digest);
        digester.number(at.get());
        Self { source, number: digester.finish_64() }
    }
}

impl Timing {
    /// The timing of a report that has its sender's time, and arrives at its first node `now`.
    pub fn claimed(report: ReportId, claimed: UnixNanos, now: UnixNanos) -> Result<Self, TooFarAhead> {
        Ok(Self { report, at: counts_from(claimed, now)?, claimed: Some(claimed) })
    }
}

/// The earlier of a sender's time and the arrival. Otherwise a clock that is ahead would outdate the reports that follow.
pub fn counts_from(claimed: UnixNanos, arrival: UnixNanos) -> Result<UnixNanos, TooFarAhead> {
    if claimed.since(arrival) > AHEAD_MAX { Err(TooFarAhead) } else { Ok(claimed.min(arrival)) }
}
