//! Decides on the steps of the wall clock, and fences writes while this node's time is wrong: its stamps would win or lose unfairly.
//!
//! `clock_readings` brings the clocks of the others, and [`Comparison`] has the rules. A member accepts no writes after a start until it has
//! compared: clocks are often wrong just after a boot, and peers would refuse a stamp from the future until that time has come.

use std::sync::Arc;
use std::time::Duration;

use plimsoll_domain::checked_clock::{Comparison, Step, Verdict};
use plimsoll_domain::planted::{self, Bug};
use plimsoll_domain::skew::Skew;
use plimsoll_storage::error::Fence;
use tokio::time::{Instant, timeout, timeout_at};

use crate::clock::{Now, POLL_INTERVAL};
use crate::context::Context;
use crate::members::clock_readings::{compare, may_have_slept, reading_of};
use crate::members::roster::Liveness;

/// How often the clocks are compared after a start or a step. Nodes that follow a common step do so within this time of each other.
const CHECKING_INTERVAL: Duration = Duration::from_millis(50);

/// The longest wait of a post after a step.
const POST_WAIT_MAX: Duration = Duration::from_secs(1);

/// How long members may take to answer after a step. The decision then comes before the posts stop waiting.
const ASKING_TIME_MAX: Duration = Duration::from_millis(850);

/// How long a starting node waits for most members to answer.
const START_WAIT_MAX: Duration = Duration::from_secs(3);

/// Waits for the decision on a jump forward: if the machine has slept, the time that the node had would lose to earlier posts. After a
/// jump back that time is as good as it was before.
pub(crate) async fn checked(context: &Context) {
    let check = &context.clock_check;
    let wall_ahead = context.clock.now().wall_ahead;
    if may_have_slept(*check.decided.borrow(), wall_ahead) {
        let mut decided = check.decided.subscribe();
        check.due.notify_one();
        // The wall clock may also have jumped back meanwhile.
        let is_decided = |decided: &Skew| !may_have_slept(*decided, wall_ahead.min(context.clock.now().wall_ahead));
        let _is_in_time = timeout(POST_WAIT_MAX, decided.wait_for(is_decided)).await;
    }
}

/// Compares the clocks, for ever.
pub(crate) async fn watch(context: Arc<Context>) {
    let check = &context.clock_check;
    let mut asking_since = None;
    loop {
        let now = context.clock.read();
        check.step.send_if_modified(|step| std::mem::replace(step, now.step) != now.step);
        let is_new = may_have_slept(*check.decided.borrow(), now.moment.wall_ahead);
        let waits = is_new
            && now.step.is_some()
            && awaits_answers(&context, now)
            && asking_since.get_or_insert_with(Instant::now).elapsed() < ASKING_TIME_MAX;
        if !waits {
            asking_since = None;
            decide(&context, now);
            check.decided.send_replace(now.moment.wall_ahead);
        }
        let is_checking = now.step.is_some() || context.projections.fence() == Some(Fence::Uncompared);
        let interval = if is_checking { CHECKING_INTERVAL } else { POLL_INTERVAL };
        let _is_woken = timeout_at(context.clock.ticker().next_tick(interval), check.due.notified()).await;
    }
}

/// Whether a member has not answered yet that is likely to. After a sleep the connections are gone, but the members still count as alive.
fn awaits_answers(context: &Context, now: Now) -> bool {
    context.roster.view(|peers| {
        let members = peers.values().filter(|peer| !peer.entry.gone);
        let mut alive = members.filter(|peer| peer.link.is_some() || peer.liveness != Liveness::Down);
        alive.any(|peer| reading_of(peer, now).is_none())
    })
}

fn decide(context: &Context, now: Now) {
    let approved_step = judge_step(context, now);
    let time_after_step = match approved_step {
        Some(_) => now.moment.steady.plus(now.moment.wall_ahead),
        None => now.time,
    };
    let before = context.projections.fence();
    let after = next_fence(context, before, Now { time: time_after_step, ..now }, approved_step);
    // A fence goes up before the clock follows the step, and comes down after it. So no write gets a stamp from a wrong time.
    // Both changes replace only `before`: another fence may have been set meanwhile, and must stay.
    if after.is_some() {
        context.projections.replace_fence(before, after);
    }
    if let Some(step) = approved_step {
        context.clock.follow(step);
    }
    if after.is_none() {
        context.projections.replace_fence(before, None);
    }
    if after != before {
        context.roster.notify();
    }
}

/// Returns the step of the wall clock, if the node should follow it now.
fn judge_step(context: &Context, now: Now) -> Option<Step> {
    let step = now.step?;
    let comparison = compare(context, now);
    if comparison.contradicts(step) {
        context.clock.note_contradicted();
    }
    let is_approved = comparison.approves(step) || (now.is_being_corrected && comparison.approves_corrections(step));
    is_approved.then_some(step)
}

fn next_fence(context: &Context, before: Option<Fence>, now: Now, followed: Option<Step>) -> Option<Fence> {
    if matches!(before, Some(Fence::Identity | Fence::NoMember)) {
        return before;
    }
    let comparison = compare(context, now);
    let verdict = comparison.verdict();
    note_verdict(context, verdict, now);
    // Twice the drift: a clock may have been a little ahead, and be a little behind now.
    let is_set_back = before == Some(Fence::Ahead) || followed.is_some_and(|step| step.size < Skew(0));
    let ahead_max = context.options.drift_max * if is_set_back { 1 } else { 2 };
    let after = match (verdict, before) {
        (Verdict::Wrong(_), _) | (Verdict::Unknown, Some(Fence::Clock)) => Some(Fence::Clock),
        _ if stamps_ahead(context, &comparison, now) > ahead_max => Some(Fence::Ahead),
        (_, Some(Fence::Uncompared)) if awaits_first_answers(context, &comparison) => before,
        _ => None,
    };
    if after != before {
        report(before, after, verdict);
    }
    after
}

fn note_verdict(context: &Context, verdict: Verdict, now: Now) {
    let mut right_since = context.clock_check.right_since.lock();
    *right_since = match verdict {
        Verdict::Right => right_since.or(Some(now.moment.steady)),
        Verdict::Wrong(_) => None,
        Verdict::Unknown => *right_since,
    };
}

/// How far this node's latest stamp lies in the future of the others: they would refuse the next one. Without an answer it is zero, because
/// this node's clock may be the one that is behind.
fn stamps_ahead(context: &Context, comparison: &Comparison, now: Now) -> Duration {
    let (Some(ahead), Ok(latest)) = (comparison.others_ahead(), context.projections.latest_time()) else {
        return Duration::ZERO;
    };
    // A single member that is behind may have started with a wrong clock.
    let trusts_own_time =
        comparison.readings.len() == 1 && has_kept_confirmed_time(context, now) && !planted::has(Bug::SinglePeerFences);
    let ahead = if trusts_own_time { ahead.max(Skew(0)) } else { ahead };
    latest.since(now.moment.steady.plus(now.time_ahead() + ahead))
}

/// Whether most members have had this node's time since it started, and its wall clock has not been stepped.
fn has_kept_confirmed_time(context: &Context, now: Now) -> bool {
    let has_stepped = now.step.is_some() || context.clock.followed() != Skew(0);
    context.clock_check.right_since.lock().is_some() && !has_stepped
}

fn awaits_first_answers(context: &Context, comparison: &Comparison) -> bool {
    let lacks_readings = comparison.verdict() == Verdict::Unknown && comparison.readings.len() < comparison.others;
    // A missed purge shows when a feed begins.
    let has_feed = context.roster.view(|peers| peers.values().any(|peer| peer.heartbeat.is_some()));
    (lacks_readings || (comparison.others > 0 && !has_feed)) && context.clock.uptime() < START_WAIT_MAX
}

fn report(before: Option<Fence>, after: Option<Fence>, verdict: Verdict) {
    match (after, verdict) {
        (Some(_), Verdict::Wrong(others_ahead)) => tracing::error!(
            ahead_ms = others_ahead.0 / -1_000_000,
            "this node's clock is wrong: it differs too much from those of the other members. Writes are refused"
        ),
        (Some(_), _) => tracing::error!(
            "this node's clock was ahead when it accepted writes: writes are refused until the clock reaches that time"
        ),
        (None, _) if before == Some(Fence::Uncompared) => {
            tracing::debug!("finished comparing this node's clock with those of the other members");
        }
        (None, _) => {
            tracing::info!("this node's clock agrees with those of the other members again: writes are accepted");
        }
    }
}
