//! Decides when the bytes of replaced values are removed from a mirror's file.
//!
//! The change feed does not say why a value is gone, and a value may be erased long after it was replaced. So each replaced value counts as
//! erased. SQLite overwrites most of them at once, but copies can stay in the unused part of a page, and in the write-ahead log.

use std::time::Duration;

use serde_json::json;
use tokio::time::Instant;

use super::database::Database;
use crate::failure::Failure;
use crate::printer::Notices;

/// Each scrub rewrites the whole file. So the pause after it is at least this long, and this many times as long as the scrub.
const PAUSE_MIN: Duration = Duration::from_mins(1);
const PAUSE_FACTOR: u32 = 100;

/// A scrub that has failed has usually only waited for another program, which says nothing about its cost.
const PAUSE_AFTER_FAILURE: Duration = Duration::from_mins(1);

pub(super) struct Scrubber {
    notices: Notices,
    not_before: Instant,
    /// Why the last scrub failed, as the user was told.
    failure: Option<String>,
}

impl Scrubber {
    pub(super) fn new(notices: Notices) -> Self {
        Self { notices, not_before: Instant::now(), failure: None }
    }

    /// A scrub that fails is only a warning, because the rows are up to date.
    pub(super) fn scrub_if_due(&mut self, database: &mut Database) -> Result<(), Failure> {
        let began = Instant::now();
        if began < self.not_before || database.is_scrubbed()? {
            return Ok(());
        }
        let failure = database.scrub().err().map(|failure| failure.summary());
        let pause = if failure.is_some() { PAUSE_AFTER_FAILURE } else { PAUSE_MIN.max(began.elapsed() * PAUSE_FACTOR) };
        self.not_before = Instant::now() + pause;
        if let Some(cause) = failure.as_ref().filter(|_| failure != self.failure) {
            let warning = format!("the file may still have the bytes of erased values, until a later attempt: {cause}");
            self.notices.remark_or(&json!({"warning": warning}), || format!("plimsoll: {warning}"));
        }
        self.failure = failure;
        Ok(())
    }
}
