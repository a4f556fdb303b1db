//! `plimsoll repositories`.

use plimsoll_client::Client;
use plimsoll_client::wire::http::v1::Repository;

use crate::failure::Failure;
use crate::options::PageArguments;
use crate::printer::Printer;
use crate::printer::pagination::{Layout, print_pages};
use crate::printer::table::{NOTHING, to_the_second};

pub(crate) async fn list(client: &Client, pages: &PageArguments, printer: &mut Printer) -> Result<(), Failure> {
    let fetch = async |query: &_| client.repositories(query).await.map_err(Failure::request("list the repositories"));
    let layout = Layout::Table(["repository", "state", "commits", "tags", "fetched", "error"], row);
    print_pages(pages, fetch, |page| (&mut page.items, &page.next), layout, printer).await
}

fn row(Repository { name, state, error, commits, tags, fetched_at, missing_diffs }: &Repository) -> [String; 6] {
    let missing = missing_diffs.first().map(|newest| {
        let others = if missing_diffs.len() > 1 { " and of older ones" } else { "" };
        format!("cannot fetch the diff of the revert {:.7}{others}: {}", newest.commit, newest.error)
    });
    let or_nothing = |text: Option<String>| text.unwrap_or_else(|| NOTHING.to_owned());
    [
        or_nothing(name.clone()),
        state.clone(),
        commits.to_string(),
        tags.to_string(),
        or_nothing(fetched_at.as_deref().map(to_the_second)),
        or_nothing(error.clone().or(missing)),
    ]
}
