//! The heartbeat and election timers, with pre-vote. openraft's own timers are off.
//!
//! Without pre-vote (Ongaro's thesis, section 9.6), a partitioned voter would keep raising its term, and depose the leader on its return.
//! A leader that has lost its quorum keeps its role but almost stops sending heartbeats, so that the followers that still hear it can
//! elect a successor.

use std::sync::Arc;
use std::time::Duration;

use plimsoll_domain::back_off::BackOff;
use tokio::time::{Instant, sleep};

use super::peer_status::{self, PeerStatus, log_rank};
use super::seat::Seat;
use super::shared::Shared;
use super::timing::Timing;

/// The heartbeat interval of a leader without a quorum, in minimum election timeouts: twice the longest wait before a first pre-vote.
/// These rare heartbeats find followers that have come back.
const PROBE_INTERVAL: u32 = 4;

/// The limit of the back-off after failed elections, before jitter.
const BACKOFF_MAX: Duration = Duration::from_secs(5);

pub(super) async fn run(shared: Arc<Shared>) {
    let (mut timer_started, mut last_heartbeat) = (Instant::now(), Instant::now());
    let mut timeout = election_timeout(&shared, 0);
    let (mut logged_leader, mut attempts) = (None, 0);
    loop {
        sleep(shared.timing().heartbeat / 2).await;
        let Some(seat) = shared.seat.get() else { continue };
        if let Some(leader) = seat.leader().filter(|leader| logged_leader != Some(*leader)) {
            tracing::info!(%leader, "the ledger has a leader");
            logged_leader = Some(leader);
        }
        shared.contact.observe_role(&seat);
        if seat.is_leader() {
            (timer_started, attempts) = (Instant::now(), 0);
            let Timing { heartbeat, election, .. } = shared.timing();
            // A leader steps down by falling almost silent, so that its followers elect another one.
            let interval = if shared.should_step_down(&seat) { election * PROBE_INTERVAL } else { heartbeat };
            // A leader with a full disk or a wrong clock does not even probe: it must not regain followers.
            if last_heartbeat.elapsed() >= interval && shared.may_lead() {
                drop(seat.raft.trigger().heartbeat().await);
                last_heartbeat = timer_started;
            }
            continue;
        }
        if !seat.is_voter() {
            continue;
        }
        if shared.log_writes.voting_for().is_some() {
            timer_started = Instant::now();
            continue;
        }
        // `Some` only if a leader was heard after the timer started.
        let since_contact = shared.contact.silence().filter(|silence| *silence < timer_started.elapsed());
        if since_contact.is_some() && attempts > 0 {
            (attempts, timeout) = (0, election_timeout(&shared, 0));
        }
        // A sole voter campaigns at once. It waits before a retry, because a slow disk may still be writing its vote.
        let skips_timeout = attempts == 0 && seat.voters().all().len() == 1;
        let is_due = skips_timeout || since_contact.unwrap_or_else(|| timer_started.elapsed()) >= timeout;
        if !is_due || !shared.may_lead() {
            continue;
        }
        if wins_pre_vote(&shared, &seat).await {
            attempts += 1;
            tracing::info!("the ledger has no leader: this node starts an election");
            drop(seat.raft.trigger().elect().await);
        }
        (timer_started, timeout) = (Instant::now(), election_timeout(&shared, attempts));
    }
}

/// Draws a randomized election timeout. It backs off exponentially after failed attempts: two candidates with slow disks would otherwise
/// keep overtaking each other's term.
fn election_timeout(shared: &Shared, attempts: u32) -> Duration {
    let base = shared.timing().election;
    let minimum = BackOff::new(base, base.max(BACKOFF_MAX)).after(attempts.clamp(1, 4));
    let jitter_ms = shared.random.draw() % u64::try_from(minimum.as_millis()).unwrap_or(u64::MAX).max(1);
    minimum + Duration::from_millis(jitter_ms)
}

/// Whether a quorum hears no leader and has no log that is more up to date. Otherwise this candidate would only delay a better one.
async fn wins_pre_vote(shared: &Shared, seat: &Seat) -> bool {
    let statuses = peer_status::poll(shared, seat.other_voters(), shared.timing().election / 2).await;
    let statuses = || statuses.iter().filter(|peer| peer.is_in(seat.id.ledger));
    if statuses().any(|peer| peer.leader == Some(peer.node)) {
        shared.contact.record_poll();
        // The leader lives, and probably waits for its disk. A successor helps only if its disk is faster.
        if shared.log_writes.latest_sync() > shared.timing().election {
            return false;
        }
    }
    let Ok(log) = shared.ledger().log_ends() else { return false };
    let grants = |peer: &&PeerStatus| peer.leader.is_none() && log_rank(peer.last) <= log_rank(log.last);
    seat.has_quorum_with(&statuses().filter(grants).map(|peer| peer.node).collect())
}
