//! Reads and advances the stored cursors.

use super::{Advance, Consumer, Cursor};
use crate::environments::EnvironmentName;
use crate::event::EventBody;
use crate::packages::Subject;
use crate::rows::{self, Row, RowChange, Rows};
use crate::ruling::Ruling;

impl Consumer {
    pub fn cursor<State: Rows>(&self, state: &State) -> Result<Option<Cursor>, State::Error> {
        rows::announcement_cursor(state, self)
    }

    pub fn baseline<State: Rows>(
        &self,
        state: &State,
        name: &EnvironmentName,
    ) -> Result<Option<Subject>, State::Error> {
        Ok(rows::baseline(state, self, name)?.map(|baseline| baseline.subject))
    }
}

impl Advance {
    /// A former leader cannot move a cursor back.
    pub(crate) fn judge<State: Rows>(&self, state: &State) -> Result<Ruling, State::Error> {
        Ok(match self.cursor.consumer.cursor(state)? {
            Some(stored) if stored.up_to >= self.cursor.up_to => Ruling::AlreadyDone(rows::stream_head(state)?.last),
            _ => Ruling::Event(EventBody::Announcements(self.clone())),
        })
    }

    pub(crate) fn fold(&self) -> Vec<RowChange> {
        let baseline = self.baseline.clone().map(|baseline| Row::Baseline(self.cursor.consumer.clone(), baseline));
        baseline.into_iter().chain([Row::AnnouncementCursor(self.cursor.clone())]).map(RowChange::Put).collect()
    }
}
