//! Limits the bytes of files that are on their way to one member.
//!
//! A fixed window is either too small for a fast link between continents, or it fills the queue of a slow link, where statuses and
//! heartbeats then wait behind files. So this one grows while acknowledgements come promptly, and shrinks when they come late.

use std::time::Duration;

use parking_lot::Mutex;
use plimsoll_cluster::net::link::REQUEST_WINDOW;
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::Instant;

/// Three pieces of a file: enough for 20 Mbit/s at a distance of 200 ms.
const BYTES_MIN: usize = 768 << 10;

/// Bounds the memory of the receiver. At a distance of 200 ms it allows 670 Mbit/s.
pub(super) const BYTES_MAX: usize = REQUEST_WINDOW as usize / 2;

/// An answer is late if it has waited for more than a round trip, and more than this. Disks and busy threads cause shorter delays.
const DELAY_TOLERATED_MIN: Duration = Duration::from_millis(50);

pub(super) struct SendWindow {
    /// The round-trip time of the link without files on it.
    round_trip: Duration,
    /// One permit for each byte that may be sent now.
    room: Semaphore,
    state: Mutex<State>,
}

struct State {
    size: usize,
    used_at: Instant,
}

/// Bytes that are on their way. Dropping this frees their room, and leaves the size of the window as it is.
pub(super) struct InFlight<'a> {
    window: &'a SendWindow,
    permit: SemaphorePermit<'a>,
    sent_at: Instant,
    /// Whether half of the window was in use. A prompt answer on an idle link does not show that the link can carry more.
    was_busy: bool,
}

impl SendWindow {
    pub(super) fn new(round_trip: Duration) -> Self {
        let state = Mutex::new(State { size: BYTES_MIN, used_at: Instant::now() });
        Self { round_trip, room: Semaphore::new(BYTES_MIN), state }
    }

    pub(super) fn idle_for(&self) -> Duration {
        self.state.lock().used_at.elapsed()
    }

    /// Waits until one piece of a file may be sent. Callers get their turns in order.
    pub(super) async fn reserve(&self, bytes: u64) -> InFlight<'_> {
        assert!(bytes <= BYTES_MIN as u64, "a piece of {bytes} bytes fits into the smallest window");
        let permits = u32::try_from(bytes).expect("the window is far below 4 GiB");
        let permit = self.room.acquire_many(permits).await.expect("the semaphore is never closed");
        let mut state = self.state.lock();
        state.used_at = Instant::now();
        let was_busy = self.room.available_permits() <= state.size / 2;
        InFlight { window: self, permit, sent_at: state.used_at, was_busy }
    }
}

impl InFlight<'_> {
    /// The member has the bytes. A whole window of prompt answers doubles the window, and one of late answers halves it.
    pub(super) fn acknowledge(mut self) {
        let SendWindow { round_trip, room, state } = self.window;
        let bytes = self.permit.num_permits();
        let queueing_delay = self.sent_at.elapsed().saturating_sub(*round_trip);
        let tolerated = DELAY_TOLERATED_MIN.max(*round_trip);
        let mut state = state.lock();
        if queueing_delay > tolerated {
            let less = (bytes / 2).min(state.size - BYTES_MIN);
            self.permit.split(less).expect("it is at most half of the permit").forget();
            state.size -= less;
        } else if self.was_busy && queueing_delay < tolerated / 2 {
            let more = bytes.min(BYTES_MAX - state.size);
            room.add_permits(more);
            state.size += more;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use futures_util::future::join_all;
    use plimsoll_ledger_storage::blobs::pieces::PIECE_BYTES;
    use tokio::time::sleep_until;

    use super::*;

    const ROUND_TRIP: Duration = Duration::from_millis(200);

    /// Sends pieces over a link with an endless queue. Returns how long that took, and the longest wait in the queue.
    async fn send(window: &SendWindow, pieces: usize, mbit_per_second: u64) -> (Duration, Duration) {
        let began = Instant::now();
        let free_at = Cell::new(began);
        let send_piece = async |_| {
            let piece = window.reserve(PIECE_BYTES).await;
            let waited = free_at.get().saturating_duration_since(Instant::now());
            free_at.set(Instant::now() + waited + Duration::from_micros(PIECE_BYTES * 8 / mbit_per_second));
            sleep_until(free_at.get() + ROUND_TRIP).await;
            piece.acknowledge();
            waited
        };
        let waits = join_all((0..pieces).map(send_piece)).await;
        assert_eq!(window.room.available_permits(), size(window), "all room is free again");
        (began.elapsed(), waits.into_iter().max().unwrap())
    }

    fn size(window: &SendWindow) -> usize {
        window.state.lock().size
    }

    #[tokio::test(start_paused = true)]
    async fn a_fast_link_carries_64_mib_in_ten_round_trips() {
        let window = SendWindow::new(ROUND_TRIP);
        let (took, _) = send(&window, 256, 10_000).await;
        assert!(took < ROUND_TRIP * 10, "{took:?}");
        assert_eq!(size(&window), BYTES_MAX);
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_link_is_full_and_its_queue_stays_short() {
        for mbit_per_second in [20, 50, 100, 200] {
            let (took, waited) = send(&SendWindow::new(ROUND_TRIP), 1_024, mbit_per_second).await;
            let least = Duration::from_micros(1_024 * PIECE_BYTES * 8 / mbit_per_second);
            assert!(took < least * 11 / 10, "{mbit_per_second} Mbit/s: {took:?}");
            assert!(waited < ROUND_TRIP * 2, "{mbit_per_second} Mbit/s: {waited:?}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn the_window_shrinks_when_the_link_slows_down() {
        let window = SendWindow::new(ROUND_TRIP);
        send(&window, 256, 10_000).await;
        send(&window, 256, 20).await;
        assert!(size(&window) <= 1 << 20, "{}", size(&window));
    }

    #[tokio::test(start_paused = true)]
    async fn single_pieces_on_an_idle_link_do_not_grow_the_window() {
        let window = SendWindow::new(ROUND_TRIP);
        for _ in 0..100 {
            send(&window, 1, 100).await;
        }
        assert_eq!(size(&window), BYTES_MIN);
    }
}
