//! The calls of the Rust client that steps can name.

use std::time::Instant;

use hyper::body::Bytes;
use plimsoll_client::Consistency::Local;
use plimsoll_client::wire::http::v1::WriteSelection;
use plimsoll_client::{
    ChangesQuery, Client, CompareQuery, CursorQuery, EventQuery, HistoryQuery, ListQuery, PackageQuery, PageQuery,
    PostOptions, Recording, VersionPrecondition, WhereQuery, WriteOrder,
};
use plimsoll_tests::node::TOKEN;
use serde_json::from_str;
use tokio::runtime::{Builder, Runtime};

use super::job::first_word;
use super::site::Timed;

pub(super) struct RustClient {
    client: Client,
    runtime: Runtime,
}

impl RustClient {
    pub(super) fn new(url: &str) -> Result<Self, String> {
        let runtime = Builder::new_current_thread().enable_all().build().map_err(|error| error.to_string())?;
        let client = runtime.block_on(async { Client::builder(url).token(TOKEN).build() });
        Ok(Self { client: client.map_err(|error| error.to_string())?, runtime })
    }

    /// Makes the call `METHOD [ARGUMENT]`. The input is the JSON of a write.
    pub(super) fn call(&self, call: &str, input: &str) -> Result<Timed, String> {
        let (method, argument) = first_word(call);
        let begun = Instant::now();
        self.runtime.block_on(dispatch(&self.client, method, argument, input)).map_err(|error| error.to_string())?;
        Ok(Timed { time: begun.elapsed(), answer: String::new() })
    }
}

async fn dispatch(client: &Client, method: &str, id: &str, input: &str) -> Result<(), Box<dyn std::error::Error>> {
    let (all, page) = (&ListQuery::default(), &PageQuery::default());
    match method {
        "cursor" => drop(client.cursor(id, &CursorQuery::default()).await?),
        "cursors" => drop(client.cursors(from_str(input)?).await?),
        "projection" => drop(client.projection(id).await?),
        "history" => drop(client.history(id, &HistoryQuery::default(), page).await?),
        "explanation" => drop(client.explanation(id).await?),
        "list" => drop(client.list(all, page).await?),
        "status_groups" => drop(client.status_groups(all).await?),
        "attribute_values" => drop(client.attribute_values(id, all).await?),
        "changes" => client.changes(ChangesQuery::default()).begin().await?,
        "writes" => drop(client.writes(&WriteSelection::default(), WriteOrder::NewestFirst).next_page().await?),
        "events" => drop(client.events(&EventQuery { since: id.parse()?, ..EventQuery::default() }).await?),
        "whereabouts" => drop(client.whereabouts(&WhereQuery::new(id), Local).await?),
        "compare" => drop(client.compare(&CompareQuery::new(id), page, Local).await?),
        "directive" => drop(client.directive(id, Local).await?),
        "environments" => drop(client.environments(page, Local).await?),
        "packages" => drop(client.packages(&PackageQuery::default(), page, Local).await?),
        "package_files" => drop(client.package_files(id, page, Local).await?),
        "validation_why" => drop(client.validation_why(id, None, Local).await?),
        "post" => drop(client.post(&from_str(input)?, &PostOptions::default()).await?),
        "delete" => client.delete(id, None).await?,
        "put_directive" => drop(client.put_directive(id, &from_str(input)?, VersionPrecondition::Absent).await?),
        "report_deployment" => drop(client.report_deployment(id, &from_str(input)?, Recording::Now).await?),
        "post_batch" => {
            let lines = Vec::from_iter(input.lines().map(|line| Bytes::from(line.to_owned())));
            if let Some(refused) = client.post_batch(&lines).await?.iter().find(|line| line.status >= 400) {
                return Err(format!("{refused:?}").into());
            }
        }
        _ => return Err("there is no such call".into()),
    }
    Ok(())
}
