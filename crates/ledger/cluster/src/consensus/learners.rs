//! Spares the leader most heartbeats to learners. They take no part in elections or quorums, so they need only know that there is a leader.

use std::collections::BTreeSet;
use std::time::Duration;

use plimsoll_cluster::ticker::Ticker;
use plimsoll_domain::id::SeatId;
use tokio::sync::watch;
use tokio::time::timeout_at;

/// The interval of a learner's heartbeats.
pub(super) const LEARNER_HEARTBEAT: Duration = Duration::from_secs(1);

/// The seats that get rare heartbeats.
pub(super) struct Learners {
    seats: watch::Sender<BTreeSet<SeatId>>,
    ticker: Ticker,
}

impl Learners {
    pub(super) fn new(ticker: Ticker) -> Self {
        Self { seats: watch::Sender::default(), ticker }
    }

    pub(super) fn set(&self, learners: BTreeSet<SeatId>) {
        if *self.seats.borrow() != learners {
            self.seats.send_replace(learners);
        }
    }

    pub(super) fn contains(&self, seat: SeatId) -> bool {
        self.seats.borrow().contains(&seat)
    }

    /// Waits until the next heartbeat for a seat is due. That is at once for a voter, and for a learner that is promoted meanwhile.
    pub(super) async fn heartbeat_due(&self, seat: SeatId) {
        if self.contains(seat) {
            let mut seats = self.seats.subscribe();
            let promoted = seats.wait_for(|learners| !learners.contains(&seat));
            drop(timeout_at(self.ticker.next_tick(LEARNER_HEARTBEAT), promoted).await);
        }
    }
}
