//! `plimsoll dev --repository`: one node that follows a repository of the user's, in place of the tour.

use std::path::Path;
use std::time::Duration;

use plimsoll_client::PageQuery;
use plimsoll_client::wire::http::v1::{Repository, RepositoryState};
use serde_json::json;
use tokio::time::{Instant, sleep};

use super::nodes::{SECRET, Site, USUAL_ADDRESS};
use crate::failure::Failure;
use crate::printer::{Lines, Printer, counted, shell_word};

/// How often the node is asked whether it has read the repository.
const LOOK_INTERVAL: Duration = Duration::from_millis(50);

/// Refuses a path that is no repository, before a node starts. Only git can tell about a URL.
pub(super) async fn check(location: &str) -> Result<(), Failure> {
    let is_url = location.split_once(':').is_some_and(|(before, _)| !before.contains('/'));
    let rule = if location.contains(',') {
        "takes one URL or path, without a comma: for several, use `plimsoll serve`".to_owned()
    } else if is_url || plimsoll_scm::clone_at(location).await.is_some() {
        return Ok(());
    } else if !Path::new(location).exists() {
        format!("{location:?} does not exist: give the path of a clone, or a URL that begins with https:// or ssh://")
    } else {
        format!(
            "git finds no repository at {location:?}: give the path of a clone, or a URL, and check that git is installed"
        )
    };
    Err(Failure::Config { detail: format!("--repository: {rule}") })
}

/// Tells where the node is, waits until it has read the repository, and tells what to try. `place` tells where the data is.
pub(super) async fn introduce(site: &Site, place: &str, printer: &mut Printer) -> Result<(), Failure> {
    let (url, began) = (&site.url, Instant::now());
    printer.answer(&json!({"url": url, "token": SECRET, "data": place}), || {
        Lines::of(&format!("A node is running at {url}, with its data in {place}.\nReading the repository."))
    })?;
    printer.flush()?;
    let repository = first_reading(site).await?;
    let (took, command) = (began.elapsed(), command_to_try(url));
    let value = json!({"url": url, "repository": repository, "took_ms": took.as_millis(), "try": command});
    printer.answer(&value, || {
        Lines::of(&format!(
            "Read {}: {} and {} in {:.1} s.\n\nIn another terminal, try this with the number of a pull request:\n  {command}\n\n\
             Reads need no API token; for writes it is {SECRET}. Ctrl-C stops the node.",
            repository.name.as_deref().unwrap_or("the repository"),
            counted(repository.commits, "commit"),
            counted(repository.tags, "tag"),
            took.as_secs_f64(),
        ))
    })?;
    printer.flush()
}

/// It has no deadline: a large repository takes long, and the node gives up on a fetch that hangs.
async fn first_reading(site: &Site) -> Result<Repository, Failure> {
    loop {
        let page = site.client.repositories(&PageQuery::default()).await;
        let repository = page.map_err(Failure::request("ask for the state of the repository"))?.items.pop();
        let repository =
            repository.ok_or_else(|| Failure::Config { detail: "the node follows no repository".to_owned() })?;
        match RepositoryState::of(&repository.state) {
            RepositoryState::Ready => return Ok(repository),
            RepositoryState::Failing => {
                let error = repository.error.as_deref().unwrap_or("git gave no reason");
                return Err(Failure::Config { detail: format!("cannot read the repository: {error}") });
            }
            _ => sleep(LOOK_INTERVAL).await,
        }
    }
}

fn command_to_try(url: &str) -> String {
    let is_usual = url == format!("http://{USUAL_ADDRESS}");
    let flag = if is_usual { String::new() } else { format!(" --url {}", shell_word(url)) };
    format!("plimsoll where '#123'{flag}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_to_try_has_the_url_unless_that_is_the_default() {
        assert_eq!(command_to_try("http://127.0.0.1:7171"), "plimsoll where '#123'");
        let elsewhere = command_to_try("http://127.0.0.1:4000");
        assert!(elsewhere.contains(" --url ") && elsewhere.contains("127.0.0.1:4000"), "{elsewhere}");
    }
}
