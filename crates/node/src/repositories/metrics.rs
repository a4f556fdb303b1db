//! Metrics of the repositories that this node follows.

use super::all::Repositories;
use super::followed::Followed;
use crate::metrics::text_format::{Family, counter, escaped, gauge};

pub(crate) fn render(repositories: &Repositories, text: &mut String) {
    if repositories.all().next().is_none() {
        return;
    }
    let fill = |mut family: Family<'_>, value: fn(&Followed) -> Option<String>| {
        for followed in repositories.all() {
            if let Some(value) = value(followed) {
                let (tenant, label) = (&followed.settings.tenant, escaped(&followed.label));
                family.sample(format_args!("tenant=\"{tenant}\",repository=\"{label}\""), value);
            }
        }
    };
    let family = gauge(text, "plimsoll_repository_commits", "Commits in this node's history of the repository.");
    fill(family, |followed| Some(followed.history().commit_count().to_string()));
    let family = gauge(text, "plimsoll_repository_tags", "Tags in this node's history of the repository.");
    fill(family, |followed| Some(followed.history().tag_count().to_string()));
    let family = gauge(text, "plimsoll_repository_unreadable", "1 while this node cannot fetch the repository.");
    fill(family, |followed| Some(u8::from(followed.status().error.is_some()).to_string()));
    let help = "Time since the start of the latest fetch that has worked.";
    let family = gauge(text, "plimsoll_repository_fetch_age_seconds", help);
    fill(family, |followed| Some(followed.status().age?.as_secs_f64().to_string()));
    let family = counter(text, "plimsoll_repository_fetches_total", "Fetches that have ended, also with an error.");
    fill(family, |followed| Some(followed.schedule.borrow().finished.to_string()));
}
