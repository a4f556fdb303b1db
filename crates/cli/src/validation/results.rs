//! Reads and sends the results file of a build. Whatever is wrong with it, the verdict of the repository is reported.

use std::fs::{self, File};
use std::path::Path;

use plimsoll_client::Error;
use plimsoll_client::wire::http::v1::BuildResults;
use plimsoll_client::wire::problem::Kind;
use plimsoll_client::wire::results_file::{self, ResultsError};

use crate::input::is_standard_input;

pub(super) fn read(path: &Path) -> BuildResults {
    let text = if is_standard_input(path) {
        results_file::read_text(std::io::stdin().lock())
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

/// `None` if a build has left nothing at the path. A pipe is not opened: nobody would write to it.
pub(super) fn read_if_written(path: &Path) -> Option<BuildResults> {
    let is_file = fs::metadata(path).ok()?.is_file();
    Some(if is_file { read(path) } else { BuildResults::Error("$STOVEPIPE_RESULTS is not a regular file".to_owned()) })
}

/// Sends the cause instead if the file does not reach a node, as when a reverse proxy refuses its size.
pub(super) async fn send<Answer>(
    results: &BuildResults,
    call: impl AsyncFn(BuildResults) -> Result<Answer, Error>,
) -> Result<Answer, Error> {
    match call(results.clone()).await {
        Err(error)
            if results.text().is_ok() && matches!(error.kind(), None | Some(Kind::TooLarge | Kind::SlowBody)) =>
        {
            call(BuildResults::Error(format!("the file could not be sent: {error}"))).await
        }
        answer => answer,
    }
}
