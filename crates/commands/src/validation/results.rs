//! Reads and sends the results file of a build. A bad file never costs the repository its verdict.

use std::fs::{self, File};
use std::path::Path;

use plimsoll_client::wire::http::v1::BuildResults;
use plimsoll_client::wire::problem::Kind;
use plimsoll_client::{Cause, Error};
use plimsoll_ledger_wire::results_file::{self, ResultsError};

use crate::input::is_standard_input;
use crate::streams;

pub(super) fn read(path: &Path) -> BuildResults {
    let text = if is_standard_input(path) {
        results_file::read_text(streams::stdin())
    } else {
        File::open(path).map_err(ResultsError::from).and_then(results_file::read_text)
    };
    // It is parsed here too, because a text that is not JSON may be too large for a request once it is escaped.
    match text.and_then(|text| results_file::parse(&text).map(|_| text)) {
        Ok(text) => BuildResults::Text(text),
        Err(ResultsError::Unreadable(error)) => BuildResults::Error(format!("{}: {error}", path.display())),
        Err(error) => BuildResults::Error(error.to_string()),
    }
}

/// `None` if a build has left nothing at the path. A pipe is refused, as opening it would block.
pub(super) fn read_if_written(path: &Path) -> Option<BuildResults> {
    let is_file = fs::metadata(path).ok()?.is_file();
    Some(if is_file { read(path) } else { BuildResults::Error("$STOVEPIPE_RESULTS is not a regular file".to_owned()) })
}

/// If the file cannot be uploaded, as when a reverse proxy refuses its size, this sends the cause in its place.
pub(super) async fn send<Answer>(
    results: &BuildResults,
    call: impl AsyncFn(BuildResults) -> Result<Answer, Error>,
) -> Result<Answer, Error> {
    match call(results.clone()).await {
        Err(error) if results.text().is_ok() && may_be_due_to_the_file(error.cause()) => {
            call(BuildResults::Error(format!("the file could not be sent: {error}"))).await
        }
        answer => answer,
    }
}

/// An outage is not: the nodes could be back just in time to record the cause in place of a good file.
fn may_be_due_to_the_file(cause: &Cause) -> bool {
    match cause {
        Cause::Problem(problem) => matches!(problem.known_kind(), Some(Kind::TooLarge | Kind::SlowBody)),
        // A reverse proxy answers these three while the nodes are down.
        Cause::UnexpectedAnswer { status, .. } => !matches!(status.as_u16(), 502..=504),
        // Some proxies close the connection instead of answering 413.
        Cause::Dropped(_) | Cause::Timeout { .. } => true,
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_is_given_up_if_a_proxy_refuses_it_but_not_while_the_nodes_are_down() {
        let of_proxy = |status: u16| Cause::UnexpectedAnswer { status: status.try_into().unwrap(), what: "not JSON" };
        assert_eq!([413, 502, 503].map(|status| may_be_due_to_the_file(&of_proxy(status))), [true, false, false]);
    }
}
