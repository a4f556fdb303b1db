//! The log of one build, with the way back to its commit and its queue.

use maud::html;
use plimsoll_ledger_wire::http::v1::ValidationRequest;

use super::builds;
use crate::api::Read;
use crate::context::Context;
use crate::links::{self, Url};
use crate::page::Page;
use crate::parts;

pub(crate) async fn page(context: &Context) -> Read<Page> {
    let [queue, number, attempt] =
        ["queue", "request", "attempt"].map(|name| context.query.get(name).unwrap_or_default());
    let url = builds::api_url(queue).path("/requests").id(number);
    let request: ValidationRequest = context.api.get(url.clone()).await?;
    let log = context.api.text(url.path("/attempts").id(attempt).path("/log")).await;
    let build = request.attempts.iter().find(|build| build.number.to_string() == attempt);
    let plain = Url::new(links::LOG).with("queue", queue).with("request", number).with("attempt", attempt);
    let main = html! {
        header.head {
            p.soft { (parts::link(&links::queue(queue), queue)) }
            h1 { bdi { (request.title) } }
            @if let Some(build) = build {
                p.lead {
                    "Build " (build.number) " of " (parts::commit(&request.commit)) " on " bdi { (build.runner) } ": "
                    (build.outcome.as_deref().unwrap_or("running").replace('_', " "))
                    @if let Some(duration) = builds::duration(build) { " after " (duration) } "."
                }
            }
        }
        @match log {
            Ok(log) => { pre.log { (log) } p.after { a href=(plain) { "As plain text" } } },
            Err(problem) => p.nothing { (parts::detail(&problem.detail)) },
        }
    };
    Ok(Page::new(format!("Build of {:.7}", request.commit), main))
}
