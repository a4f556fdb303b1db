//! `plimsoll validation wait`: the gate of a deploy script.
//!
//! Every check needs a quorum. A node that is cut off could call a commit green that a force push has since removed from the branch.

use std::time::Duration;

use plimsoll_client::wire::http::v1::{GreenCommit, ValidationWhy};
use plimsoll_client::wire::problem::Kind;
use plimsoll_client::{Client, Consistency};
use tokio::time::{Instant, sleep_until, timeout_at};

use super::arguments::WaitArguments;
use super::short;
use crate::exit::Exit;
use crate::failure::Failure;
use crate::printer::Printer;

/// The pause between two checks doubles from the first value to the second.
const PAUSE_MIN: Duration = Duration::from_millis(100);
const PAUSE_MAX: Duration = Duration::from_secs(1);

/// How long the last check may run past the timeout.
const LAST_CHECK_TIME: Duration = Duration::from_secs(5);

/// The result of one check. The texts are explanations for people.
enum Gate {
    Green(GreenCommit),
    Red(String),
    Pending(String),
}

pub(super) async fn wait(client: &Client, arguments: &WaitArguments, printer: &mut Printer) -> Result<(), Failure> {
    let deadline = Instant::now() + arguments.timeout;
    let (mut queue, mut pause, mut shown) = (None, PAUSE_MIN, String::new());
    loop {
        let reason = match timeout_at(deadline + LAST_CHECK_TIME, check(client, arguments, &mut queue)).await {
            Ok(Ok(Gate::Green(green))) => return printer.answer(&green, || green.commit.as_str()),
            Ok(Ok(Gate::Red(detail))) if arguments.fail_on_red => return Err(Failure::Red { detail }),
            Ok(Ok(Gate::Red(reason) | Gate::Pending(reason))) => reason,
            Ok(Err(failure)) if failure.exit() == Exit::Transient => failure.summary(),
            Ok(Err(failure)) => return Err(failure),
            Err(_) => "no node with a quorum has responded".to_owned(),
        };
        if Instant::now() >= deadline {
            return Err(Failure::NotGreen {
                detail: format!("not green after {} s: {reason}", arguments.timeout.as_secs_f64()),
            });
        }
        if reason != shown {
            printer.remark(format!("waiting: {reason}"));
            shown = reason;
        }
        sleep_until(deadline.min(Instant::now() + pause)).await;
        pause = (pause * 2).min(PAUSE_MAX);
    }
}

/// `queue` keeps the name once it is resolved, so that a queue that is added meanwhile does not end the wait.
async fn check(client: &Client, arguments: &WaitArguments, queue: &mut Option<String>) -> Result<Gate, Failure> {
    let queue = match queue {
        Some(queue) => queue,
        None => queue.insert(arguments.queue.resolve(client).await?),
    };
    let commit = &arguments.until_green;
    let failed = Failure::request(format!("check {commit} in {queue:?}"));
    match client.validation_why(queue, Some(commit), Consistency::Latest).await {
        Ok(why) => Ok(gate(why)),
        // Either the queue is unknown, or no commit begins with these digits yet.
        Err(error) if error.kind() == Some(Kind::NotFound) => {
            let state = client.validation_queue(queue, Consistency::Local).await.map_err(failed)?;
            let cause = state.source_error.map(|error| format!(", which cannot be read: {error}")).unwrap_or_default();
            Ok(Gate::Pending(format!("{commit} has not been seen on the branch{cause}.")))
        }
        Err(error) => Err(failed(error)),
    }
}

fn gate(why: ValidationWhy) -> Gate {
    // Its own build can still make it green, beside a newer red commit or after `ingest --force-full`.
    let is_in_progress = why.request.is_some_and(|request| matches!(request.state.as_str(), "accepted" | "processing"));
    match (why.green, why.red.filter(|_| !is_in_progress)) {
        (Some(green), _) => Gate::Green(green),
        (None, Some(red)) if why.message.contains(short(&red)) => Gate::Red(why.message),
        (None, Some(red)) => Gate::Red(format!("{} {} contains it and is red.", why.message, short(&red))),
        (None, None) => Gate::Pending(why.message),
    }
}
