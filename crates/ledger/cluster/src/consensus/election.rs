//! The heartbeat and election timers, with pre-vote. openraft's own timers are off.
//!
//! Without pre-vote (Ongaro's thesis, section 9.6), a partitioned voter would keep raising its term, and depose the leader on its return.
//! A leader that has lost its quorum keeps its role but almost stops sending heartbeats, so that the followers that still hear it can
//! elect a successor.

use std::sync::Arc;
use std::time::Duration;

use plimsoll_domain::back_off::BackOff;
use plimsoll_domain::planted::{self, Bug};
use tokio::time::{Instant, sleep_until, timeout, timeout_at};

use super::learners::LEARNER_HEARTBEAT;
use super::peer_status::{self, PeerStatus, log_rank};
use super::seat::Seat;
use super::shared::Shared;
use super::timing::Timing;

/// The heartbeat interval of a leader without a quorum. These rare heartbeats find followers that have come back.
///
/// It is more than twice the longest wait of any follower before its first pre-vote. Each node picks its timing by itself, so a follower
/// may wait as long as between regions, although this leader has only near members.
const PROBE_INTERVAL: Duration =
    Timing::ACROSS_REGIONS.election.saturating_mul(4).saturating_add(Duration::from_secs(1));

/// How long after its start a sole voter waits for its learners to answer. They may know that its disk was rolled back.
const LEARNER_PATIENCE: Duration = Duration::from_secs(3);

/// The limit of the back-off after failed elections, before jitter.
const BACKOFF_MAX: Duration = Duration::from_secs(5);

/// The most jitter before a first attempt. It can be small, because openraft lets one of two candidates in the same term win.
const FIRST_SPREAD_MAX: Duration = Duration::from_millis(500);

/// A voter with damaged data waits this many times as long. It campaigns only if no other can win, as when it alone has the last entry.
const DAMAGED_WAIT_FACTOR: u32 = 3;

/// How often a leader without any other seat checks that it is still fit. It has no heartbeats to send.
const ALONE_INTERVAL: Duration = Duration::from_secs(1);

pub(super) async fn run(shared: Arc<Shared>) {
    let mut progress = shared.progress.subscribe();
    let mut timer_started = Instant::now();
    let mut last_heartbeat = Instant::now();
    let mut jitter = shared.random.draw();
    let mut logged_leader = None;
    let mut attempts = 0;
    let mut election_due: Option<Instant> = None;
    loop {
        let tick = Instant::now() + shared.timing().heartbeat / 2;
        // An election begins exactly when it is due: on a common tick, two voters would often split the vote.
        sleep_until(election_due.take().map_or(tick, |due| due.min(tick))).await;
        progress.mark_unchanged();
        let seat = shared.seat.get();
        let led_term = if shared.leads() { seat.as_ref().map(|seat| seat.metrics().current_term) } else { None };
        shared.publish_led_term(led_term);
        let Some(seat) = seat else {
            shared.seat.taken().await;
            continue;
        };
        if let Some(leader) = seat.leader().filter(|leader| logged_leader != Some(*leader)) {
            tracing::info!(%leader, "the ledger has a leader");
            logged_leader = Some(leader);
        }
        seat.log_failure_once();
        shared.contact.observe_role(&seat);
        if seat.is_leader() {
            (timer_started, attempts) = (Instant::now(), 0);
            shared.learners.set(seat.learners());
            // A leader steps down by falling almost silent, so that its followers elect another one.
            let interval = if shared.should_step_down(&seat) { PROBE_INTERVAL } else { shared.timing().heartbeat };
            // A leader with a full disk or a wrong clock does not even probe: it must not regain followers.
            if last_heartbeat.elapsed() >= interval && shared.may_lead() {
                drop(seat.raft.trigger().heartbeat().await);
                last_heartbeat = timer_started;
            }
            if led_term.is_some() && seat.seats().len() == 1 {
                // Another seat is added by an entry of the log, which ends this wait.
                let _has_applied = timeout(ALONE_INTERVAL, progress.changed()).await;
            }
            continue;
        }
        if !seat.may_campaign() || !seat.takes_part() {
            // A learner is promoted by an entry of the log, which ends this wait.
            let _has_applied = timeout_at(shared.clock.ticker().next_tick(LEARNER_HEARTBEAT), progress.changed()).await;
            continue;
        }
        if shared.log_writes.voting_for().is_some() {
            timer_started = Instant::now();
            continue;
        }
        // `Some` only if a leader was heard after the timer started.
        let since_contact = shared.contact.silence().filter(|silence| *silence < timer_started.elapsed());
        if since_contact.is_some() {
            attempts = 0;
        }
        let factor = if shared.ledger().is_on_damaged_disk() { DAMAGED_WAIT_FACTOR } else { 1 };
        let wait_max = election_timeout(shared.timing(), attempts, jitter) * factor;
        // A sole voter campaigns at once. It waits before a retry, because a slow disk may still be writing its vote.
        let skips_timeout = attempts == 0 && seat.other_voters().is_empty();
        let waited = since_contact.unwrap_or_else(|| timer_started.elapsed());
        if !skips_timeout && waited < wait_max {
            election_due = Some(Instant::now() + wait_max.saturating_sub(waited));
            continue;
        }
        if !shared.may_lead() {
            continue;
        }
        let asked_at = Instant::now();
        if wins_pre_vote(&shared, &seat).await && !has_met_rival(&shared, asked_at) {
            attempts += 1;
            tracing::info!("the ledger has no leader: this node starts an election");
            drop(seat.raft.trigger().elect(false).await);
        }
        (timer_started, jitter) = (Instant::now(), shared.random.draw());
    }
}

/// Whether this node has voted for another candidate, or has heard a leader, since a time. A pre-vote waits for silent voters, so the
/// answers of the others can be out of date when it ends.
fn has_met_rival(shared: &Shared, since: Instant) -> bool {
    if planted::has(Bug::LatePreVote) {
        return false;
    }
    let has_had_contact = shared.contact.silence().is_some_and(|silence| silence < since.elapsed());
    has_had_contact || shared.log_writes.voting_for().is_some()
}

/// The randomized election timeout, which follows the current timing. It backs off exponentially after failed attempts: two candidates
/// with slow disks would otherwise keep overtaking each other's term.
fn election_timeout(timing: Timing, attempts: u32, jitter: u64) -> Duration {
    let minimum = BackOff::new(timing.election, timing.election.max(BACKOFF_MAX)).after(attempts.clamp(1, 4));
    let per_mille = u32::try_from(jitter % 1_000).unwrap_or_default();
    let spread = if attempts == 0 { minimum.min(FIRST_SPREAD_MAX) } else { minimum };
    minimum + spread * per_mille / 1_000
}

/// Whether a quorum hears no leader and has no log that is more up to date. Otherwise this candidate would only delay a better one.
async fn wins_pre_vote(shared: &Shared, seat: &Seat) -> bool {
    let mut asked = seat.other_voters();
    let is_sole_voter = asked.is_empty();
    if is_sole_voter {
        asked.extend(shared.other_members().into_iter().filter(|node| shared.peers.runs_ledger(*node)));
    }
    // The leader may have died without closing its connections, and writes wait meanwhile.
    let are_enough = |statuses: &[PeerStatus]| {
        let leaderless = statuses.iter().filter(|peer| peer.is_in(seat.id.ledger) && peer.leader.is_none());
        let is_quorum = seat.has_quorum_with(&leaderless.map(|peer| peer.node).collect());
        is_quorum && !is_sole_voter && !planted::has(Bug::LatePreVote)
    };
    let limit = shared.timing().election / 2;
    let statuses = peer_status::poll_until(shared, asked.iter().copied(), limit, are_enough).await;
    let has_silent_learner = is_sole_voter && seat.seats().len() > 1 && statuses.len() < asked.len();
    if has_silent_learner && seat.started.elapsed() < LEARNER_PATIENCE {
        return false;
    }
    let statuses = || statuses.iter().filter(|peer| peer.is_in(seat.id.ledger));
    if statuses().any(|peer| peer.leader == Some(peer.node)) {
        shared.contact.record_poll();
        // The leader lives, and probably waits for its disk. A successor helps only if its disk is faster.
        if shared.log_writes.latest_sync() > shared.timing().election {
            return false;
        }
    }
    let Ok(log) = shared.ledger().log_ends() else { return false };
    let is_ahead = |peer: &PeerStatus| log_rank(peer.last) > log_rank(log.last);
    // A candidate without a committed entry can win only if a disk was rolled back, and the entry would be lost.
    let has_more_committed = |peer: &PeerStatus| is_ahead(peer) && Some(peer.applied) > log.last.map(|last| last.index);
    if statuses().any(has_more_committed) && !planted::has(Bug::RollbackUnnoticed) {
        if is_sole_voter {
            // Nothing commits without it, so the disk was its own.
            seat.mark_rolled_back();
        }
        return false;
    }
    let grants = |peer: &&PeerStatus| peer.leader.is_none() && !is_ahead(peer);
    seat.has_quorum_with(&statuses().filter(grants).map(|peer| peer.node).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_leader_that_steps_down_stays_silent_for_longer_than_any_follower_waits() {
        let longest = election_timeout(Timing::ACROSS_REGIONS, 0, 999);
        assert!(PROBE_INTERVAL > longest * 2);
    }

    #[test]
    fn a_drawn_timeout_shrinks_when_the_members_turn_out_to_be_near() {
        assert_eq!(election_timeout(Timing::ACROSS_REGIONS, 0, 500), Duration::from_millis(2_250));
        assert_eq!(election_timeout(Timing::WITHIN_REGION, 0, 500), Duration::from_millis(750));
    }
}
