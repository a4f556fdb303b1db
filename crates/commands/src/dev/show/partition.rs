//! A node is cut off from the others: both sides go on, and afterwards they are equal and report the decision that was lost.

use plimsoll_client::PostOptions;
use plimsoll_client::wire::http::v1::NewTransition;

use super::super::nodes::Site;
use super::{ARTIFACT, Row, Stage, Tour, row, together};
use crate::failure::Failure;

impl Stage<'_> {
    /// Cuts the last node off, heals the cut, and settles the conflict. `show` begins the names of the transitions.
    pub(super) async fn show_partition(&mut self, show: &str) -> Result<(), Failure> {
        let region = self.last().region.clone();
        self.control.cut(self.sites.len() - 1).await?;
        together::parted(&self.sites).await?;
        self.heading(&format!("3. Cut {region} off, and post on each side. Both sides accept the write."))?;
        let sides = [(format!("{show}-here"), "approved"), (format!("{show}-there"), "changes_requested")];
        post(self.first(), &sides[0]).await?;
        post(self.last(), &sides[1]).await?;
        let rows = self.rows(|is_last| &sides[usize::from(is_last)].0).await?;
        self.say_rows("two versions during a partition", &rows, None)?;
        self.control.heal().await?;
        let equal = together::equal(&self.sites).await?;
        let after = equal.after.as_millis();
        self.heading(&format!(
            "4. Reconnect it. {after} ms later the last writer has won, and every region reports the lost decision."
        ))?;
        let rows = self.rows(|_| &sides[0].0).await?;
        self.say_rows("one version after the partition", &rows, Some(&equal))?;
        let settling = (format!("{show}-settled"), "approved");
        post(self.first(), &settling).await?;
        self.heading("   Approve it again. That decision knows both, so it settles the conflict.")?;
        let rows = self.rows(|_| &settling.0).await?;
        match self.tour {
            Tour::Short => Ok(()),
            Tour::Full => self.say_rows("no conflict after the next decision", &rows, None),
        }
    }

    pub(super) fn last(&self) -> &Site {
        &self.sites[self.sites.len() - 1]
    }

    /// What each node says once it has the transition that `of` names for the last node and for the others.
    async fn rows<'a>(&self, of: impl Fn(bool) -> &'a String) -> Result<Vec<Row>, Failure> {
        let mut rows = Vec::with_capacity(self.sites.len());
        for (place, site) in self.sites.iter().enumerate() {
            rows.push(row(site, of(place + 1 == self.sites.len())).await?);
        }
        Ok(rows)
    }
}

/// The demo has only one API token, so it says that people decide.
async fn post(site: &Site, (transition_id, status): &(String, &str)) -> Result<(), Failure> {
    let transition = NewTransition::new(ARTIFACT, transition_id, *status).by_person();
    let posted = site.client.post(&transition, &PostOptions::default()).await;
    posted.map(drop).map_err(Failure::request(format!("post {transition_id:?}")))
}
