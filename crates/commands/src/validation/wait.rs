//! `plimsoll validation wait`: the gate of a deploy script.
//!
//! Every check needs a quorum. A node that is cut off could call a commit green that a force push has since removed from the branch.

use plimsoll_client::wire::http::v1::{CommitState, GreenCommit, RequestState, ValidationRequest, ValidationWhy};
use plimsoll_client::wire::problem::Kind;
use plimsoll_client::{Client, Consistency};

use super::arguments::WaitArguments;
use crate::failure::Failure;
use crate::gate::{self, Gate};
use crate::printer::Printer;
use crate::printer::table::short;

pub(super) async fn wait(client: &Client, arguments: &WaitArguments, printer: &mut Printer) -> Result<(), Failure> {
    let mut queue = None;
    let notices = printer.notices();
    let check = async || check(client, arguments, &mut queue).await;
    match gate::wait(arguments.timeout, &notices, check).await? {
        Gate::Open(green) => printer.answer(&green, || green.commit.as_str()),
        Gate::Closed(reason) => Err(Failure::NotGreen {
            detail: format!("not green after {} s: {reason}", arguments.timeout.as_secs_f64()),
        }),
    }
}

/// `queue` keeps the name once it is resolved, so that a queue that is added meanwhile does not end the wait.
async fn check(
    client: &Client,
    arguments: &WaitArguments,
    queue: &mut Option<String>,
) -> Result<Gate<GreenCommit>, Failure> {
    let queue = match queue {
        Some(queue) => queue,
        None => queue.insert(arguments.queue.resolve(client).await?),
    };
    let commit = &arguments.until_green;
    let failed = Failure::request(format!("check {commit} in {queue:?}"));
    match arguments.project.why(client, queue, Some(commit), Consistency::Latest).await {
        // No results have listed the project. If it is new, its first ones are still to come.
        Ok(ValidationWhy { warning: Some(warning), .. }) => Ok(Gate::Closed(warning)),
        Ok(why) => gate_of(why, arguments),
        // Either the queue is unknown, or no commit begins with these digits yet.
        Err(error) if error.kind() == Some(Kind::NotFound) => {
            let state = client.validation_queue(queue, Consistency::Local).await.map_err(failed)?;
            let cause = state.source_error.map(|error| format!(", which cannot be read: {error}")).unwrap_or_default();
            Ok(Gate::Closed(format!("{commit} has not been seen on the branch{cause}.")))
        }
        Err(error) => Err(failed(error)),
    }
}

fn gate_of(why: ValidationWhy, arguments: &WaitArguments) -> Result<Gate<GreenCommit>, Failure> {
    if let Some(green) = why.green {
        return Ok(Gate::Open(green));
    }
    // Its own build can still make it green, beside a newer red commit or after `ingest --force-full`.
    let state = why.request.as_ref().map(ValidationRequest::state);
    let is_in_progress = matches!(state, Some(RequestState::Accepted | RequestState::Processing));
    let detail = match why.red.as_ref().filter(|_| !is_in_progress) {
        None => return Ok(Gate::Closed(why.message)),
        Some(red) if is_explained(&why, red) => why.message,
        Some(red) => format!("{} {} contains it and is red.", why.message, short(red)),
    };
    if arguments.fail_on_red { Err(Failure::Red { detail }) } else { Ok(Gate::Closed(detail)) }
}

/// Whether an explanation covers a commit. For a commit that has no build of its own, it covers the head.
fn is_explained(why: &ValidationWhy, commit: &str) -> bool {
    let covers_head =
        matches!(why.reason(), CommitState::NeverIngested | CommitState::Superseded | CommitState::WaitingForReport);
    why.request.as_ref().is_some_and(|request| request.commit == commit)
        || (covers_head && why.head.as_deref().is_none_or(|head| head == commit))
}
