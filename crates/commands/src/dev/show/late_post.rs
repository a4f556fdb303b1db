//! A transition that happened earlier arrives later, and the status stays.

use std::time::Duration;

use anyhow::Context as _;
use plimsoll_client::wire::http::v1::NewTransition;
use plimsoll_client::{PostOptions, Posted, UnixNanos};
use serde_json::json;

use super::{ARTIFACT, Stage};
use crate::failure::Failure;

const DELAY: Duration = Duration::from_hours(1);

impl Stage<'_> {
    /// `show` begins the name of the transition.
    pub(super) async fn show_late_post(&mut self, show: &str) -> Result<(), Failure> {
        self.heading("2. Post a transition late. It does not undo newer work.")?;
        let client = self.first().client.clone();
        let read = async || client.projection(ARTIFACT).await.map_err(Failure::request(format!("read {ARTIFACT}")));
        let now = UnixNanos::parse(&read().await?.updated_at).context("the version of the artifact has no time")?;
        let earlier = UnixNanos::new(now.get().saturating_sub(UnixNanos::new(0).after(DELAY).get()));
        let late = NewTransition::new(ARTIFACT, format!("{show}-late"), "draft").occurred_at(earlier.to_text());
        let posted = client.post(&late, &PostOptions::default()).await.map_err(Failure::request("post late"))?;
        let status = if matches!(posted, Posted::Accepted(_)) { 201 } else { 200 };
        let effect = if posted.body().superseded { "superseded" } else { "it gives the status" };
        let title = format!("POST /projections/transitions: draft, with an occurred_at of an hour ago: {effect}");
        self.print_response(&title, status, &json!(posted.body()))?;
        let projection = read().await?;
        let title = format!("GET /projections/{ARTIFACT}: the status is {}", projection.status);
        self.print_response(&title, 200, &json!(projection))
    }
}
