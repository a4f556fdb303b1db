//! The two lists below `/rollout`: `environments` with the number of changes that wait for each, and `changes` with where each runs.
//!
//! Open pages read them again and again. So unlike `where` and `compare`, they ask for no fetch if a commit is unknown.

pub(super) mod changes;
pub(super) mod environments;

use std::time::Duration;

use plimsoll_server::http::extract::any_text;
use plimsoll_server::http::page::Limit;
use plimsoll_server::parameters;

/// Each item costs a pass over a part of the history.
const ITEMS_MAX: usize = 100;

/// How long a list waits for the fetch of a new head, or for the first reading.
const WAIT_MAX: Duration = Duration::from_millis(250);

parameters! {
    pub(crate) struct Filter in Query {
        /// Leaves out what belongs to other repositories.
        repository: Option<String> = any_text,
        /// A part of an environment's name, or of a change's title, in any letter case.
        search: Option<String> = any_text,
        /// The maximum number of items. The default is 100.
        #[param(value_type = Option<u32>, minimum = 1, maximum = 100)]
        limit: Option<usize> = limit,
    }
}

fn limit(text: &str) -> Result<usize, String> {
    let limit = Limit::parse(text).ok().map(|limit| Limit::or_default(Some(limit)));
    limit.filter(|limit| *limit <= ITEMS_MAX).ok_or_else(|| format!("must be 1 to {ITEMS_MAX}"))
}

impl Filter {
    fn limit(&self) -> usize {
        self.limit.unwrap_or(ITEMS_MAX)
    }

    /// Tells whether a text matches `search`.
    fn matcher(&self) -> impl Fn(&str) -> bool + use<> {
        let search = self.search.as_deref().unwrap_or_default().to_lowercase();
        move |text| text.to_lowercase().contains(&search)
    }
}
