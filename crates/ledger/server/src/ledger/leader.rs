//! Runs a task only while this node leads the ledger.
//!
//! Such a task keeps nothing that the next leader needs, so it is simply dropped when the term ends. A deposed leader learns of that late,
//! so two nodes may run the task for a moment: each of its effects must be guarded by the ledger, or be safe to repeat.

use std::future::pending;
use std::time::Duration;

use futures_util::FutureExt as _;
use plimsoll_ledger_cluster::consensus::Consensus;
use tokio::time::sleep;

/// The pause after a leader could not confirm its lead.
const RETRY_PAUSE: Duration = Duration::from_millis(200);

/// Starts the task when this node leads, and has applied everything that earlier leaders committed. A leader that loses its quorum for a
/// moment drops the task, and starts it again within the same term.
pub(crate) async fn while_leading<Task: Future<Output = ()>>(ledger: &Consensus, mut start: impl FnMut() -> Task) {
    let mut led_term = ledger.watch_led_term();
    // `ledger` holds the sender, so the channel cannot close.
    while led_term.wait_for(Option::is_some).await.is_ok() {
        if ledger.catch_up_with_latest().await.is_err() {
            sleep(RETRY_PAUSE).await;
            continue;
        }
        tokio::select! {
            biased;
            _ended = led_term.changed() => {}
            () = async { start().await }.then(|()| pending()) => {}
        }
    }
}
