//! `plimsoll validation log`.

use plimsoll_client::wire::http::v1::{ValidationAttempt, ValidationRequest};
use plimsoll_client::{Client, Consistency, PageQuery};
use serde_json::json;

use super::arguments::LogArguments;
use crate::failure::Failure;
use crate::printer::Printer;
use crate::printer::table::short;

pub(super) async fn log(client: &Client, arguments: &LogArguments, printer: &mut Printer) -> Result<(), Failure> {
    let queue = arguments.queue.resolve(client).await?;
    let consistency = arguments.consistency.into();
    let request = match arguments.request {
        Some(number) => {
            let request = client.validation_request(&queue, number, consistency).await;
            request.map_err(Failure::request(format!("read request {number} of {queue:?}")))?
        }
        None => newest_attempted(client, &queue, consistency).await?,
    };
    let attempt = choose_attempt(&request, arguments.attempt)?;
    let name = format!("request {}, attempt {}", request.number, attempt.number);
    let hint = attempt.url.as_ref().map(|url| format!("See the build at {url}"));
    let log = match client.validation_log(&queue, request.number, attempt.number).await {
        Ok(log) => log,
        Err(error) => {
            return Err(Failure::Request {
                tried: format!("read the log of {name}"),
                error: Box::new(error),
                hint: hint.map(Into::into),
            });
        }
    };
    let value = json!({
        "queue": queue, "request": request.number, "attempt": attempt.number, "commit": request.commit, "outcome": attempt.outcome,
        "log": log,
    });
    printer.document(&value, &log)?;
    printer.flush()?;
    let runner = attempt.url.as_ref().unwrap_or(&attempt.runner);
    let outcome = attempt.outcome.as_deref().unwrap_or("still building");
    printer.remark(format!("{} ({name}) on {runner}: {outcome}", short(&request.commit)));
    Ok(())
}

async fn newest_attempted(
    client: &Client,
    queue: &str,
    consistency: Consistency,
) -> Result<ValidationRequest, Failure> {
    let mut query = PageQuery::default();
    loop {
        let page = client.validation_requests(queue, &query, consistency).await;
        let page = page.map_err(Failure::request(format!("list the requests of {queue:?}")))?;
        if let Some(request) = page.items.into_iter().find(|request| !request.attempts.is_empty()) {
            return Ok(request);
        }
        query.page = page.next;
        if query.page.is_none() {
            return Err(Failure::Missing { detail: format!("{queue} has not built anything yet") });
        }
    }
}

fn choose_attempt(request: &ValidationRequest, number: Option<u64>) -> Result<&ValidationAttempt, Failure> {
    let has_log = |attempt: &&ValidationAttempt| attempt.outcome.is_none() || attempt.log_package_id.is_some();
    let attempt = match number {
        Some(number) => request.attempts.iter().find(|attempt| attempt.number == number),
        None => request.attempts.iter().rfind(has_log).or(request.attempts.last()),
    };
    attempt.ok_or_else(|| Failure::Missing {
        detail: format!("request {} ({}) has no attempt {}", request.number, request.state, number.unwrap_or(1)),
    })
}
