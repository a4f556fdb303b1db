//! Lets a worker outlast an outage of the nodes.

use std::time::Duration;

use plimsoll_client::{BackOff, Error};
use tokio::time::{Instant, sleep};

use crate::exit::Exit;
use crate::failure::Failure;
use crate::printer::Printer;

/// Its limit is the longest time for which a worker stays away from nodes that are back.
const BACK_OFF: BackOff = BackOff::new(Duration::from_millis(100), Duration::from_secs(2));

/// Repeats a call while it fails temporarily, for up to `budget`. `tried` stands after "cannot" in the notice.
pub(super) async fn outlast<Answer>(
    tried: &str,
    budget: Duration,
    printer: &mut Printer,
    call: impl AsyncFn() -> Result<Answer, Error>,
) -> Result<Answer, Error> {
    let began = Instant::now();
    let mut back_off = BACK_OFF;
    loop {
        let error = match call().await {
            Err(error) if Exit::of_error(&error) == Exit::Transient && began.elapsed() < budget => error,
            result => return result,
        };
        if back_off.failures() == 0 {
            printer.remark(format!("plimsoll: {}; trying again", Failure::request(tried)(error).summary()));
        }
        sleep(back_off.failed()).await;
    }
}
