//! Metrics of the repositories that this node follows.

use plimsoll_server::metrics::text_format::{counter, escaped, gauge};

use super::all::Repositories;
use super::followed::Followed;

pub fn render(repositories: &Repositories, text: &mut String) {
    let labels = |followed: &Followed| {
        format!("tenant=\"{}\",repository=\"{}\"", followed.settings.tenant, escaped(&followed.label))
    };
    let all: Vec<_> = repositories.all().map(|followed| (labels(followed), followed)).collect();
    if all.is_empty() {
        return;
    }
    gauge(text, "plimsoll_repository_commits", "Commits in this node's history of the repository.")
        .each(&all, |followed| Some(followed.history().commit_count()));
    gauge(text, "plimsoll_repository_tags", "Tags in this node's history of the repository.")
        .each(&all, |followed| Some(followed.history().tag_count()));
    gauge(text, "plimsoll_repository_unreadable", "1 while this node cannot fetch the repository.")
        .each(&all, |followed| Some(u8::from(followed.status().error.is_some())));
    gauge(text, "plimsoll_repository_missing_diffs", "Reverts whose diffs this node cannot fetch.")
        .each(&all, |followed| Some(followed.missing_diffs().len()));
    gauge(text, "plimsoll_repository_fetch_age_seconds", "Time since the start of the latest fetch that has worked.")
        .each(&all, |followed| Some(followed.status().age?.as_secs_f64()));
    counter(text, "plimsoll_repository_fetches_total", "Fetches that have ended, also with an error.")
        .each(&all, |followed| Some(followed.schedule.borrow().finished));
}
