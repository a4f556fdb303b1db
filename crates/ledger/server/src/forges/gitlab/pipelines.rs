//! GitLab's pipelines. A push starts one pipeline, so a commit has one check.

use plimsoll_ledger_domain::validation::{CheckResult, Colour, CommitId, Label};
use serde::Deserialize;

use super::time;
use crate::forge_api::poll_error::PollError;
use crate::forges::listing::Listing;
use crate::forges::report::{Check, link};

/// The name of the pipeline in `checks`.
const CHECK: &str = "pipeline";

pub(crate) async fn list(listing: &mut Listing, commit: &CommitId) -> Result<Vec<Check>, PollError> {
    let mut listed: Vec<Pipeline> = listing.all(&format!("/pipelines?sha={commit}&source=push&per_page=100")).await?;
    listed.retain(|pipeline| pipeline.colour().is_some());
    let mut found = Vec::new();
    for Pipeline { id, updated_at, .. } in listed {
        let (name, changed_at) = (format!("pipeline {id}"), updated_at.as_deref().and_then(time::parse));
        // The list has neither `finished_at` nor `tag`.
        let pipeline: Pipeline = match changed_at.and_then(|at| listing.recall(&name, at)) {
            Some(known) => known,
            None => listing.one(&format!("/pipelines/{id}")).await?,
        };
        found.extend(pipeline.report());
        if let Some(changed_at) = changed_at {
            listing.remember(name, changed_at, pipeline);
        }
    }
    Ok(found)
}

#[derive(Clone, Deserialize)]
pub(super) struct Pipeline {
    id: u64,
    sha: String,
    r#ref: String,
    #[serde(default)]
    tag: bool,
    source: Option<String>,
    status: String,
    updated_at: Option<String>,
    finished_at: Option<String>,
    /// The name in listings.
    web_url: Option<String>,
    /// The name in webhooks.
    url: Option<String>,
}

impl Pipeline {
    pub(super) fn report(&self) -> Option<Check> {
        if self.tag || self.source.as_deref() != Some("push") {
            return None;
        }
        let result = CheckResult {
            check: Label::new(CHECK),
            colour: self.colour()?,
            at: time::parse(self.finished_at.as_deref()?)?,
            id: self.id,
            link: link(self.web_url.as_deref().or(self.url.as_deref())),
        };
        Some(Check {
            commit: CommitId::parse(&self.sha).ok()?,
            branch: Some(self.r#ref.clone()),
            result,
            needs_listing: false,
        })
    }

    fn colour(&self) -> Option<Colour> {
        match self.status.as_str() {
            "success" => Some(Colour::Green),
            "failed" => Some(Colour::Red),
            _ => None,
        }
    }
}
