//! Lets a worker outlast an outage of the nodes.

use std::time::Duration;

use plimsoll_client::Error;
use tokio::time::{Instant, sleep};

use crate::exit::Exit;
use crate::failure::Failure;
use crate::printer::Printer;

const PAUSE_MIN: Duration = Duration::from_millis(100);

/// The longest back-off, and so the longest time for which a worker stays away from nodes that are back.
const PAUSE_MAX: Duration = Duration::from_secs(2);

/// Repeats a call while it fails temporarily, for up to `budget`. `tried` stands after "cannot" in the notice.
pub(super) async fn outlast<Answer>(
    tried: &str,
    budget: Duration,
    printer: &mut Printer,
    call: impl AsyncFn() -> Result<Answer, Error>,
) -> Result<Answer, Error> {
    let began = Instant::now();
    let mut pause = PAUSE_MIN;
    loop {
        let error = match call().await {
            Err(error) if Exit::of_error(&error) == Exit::Transient && began.elapsed() < budget => error,
            result => return result,
        };
        if pause == PAUSE_MIN {
            printer.remark(format!("plimsoll: {}; trying again", Failure::request(tried)(error).summary()));
        }
        sleep(pause).await;
        pause = (pause * 2).min(PAUSE_MAX);
    }
}
