//! Asks each member for its time, over the connection to it, and answers that question.
//!
//! Feeds measure offsets too, but a node follows few members outside its region, and its neighbours often share its time server.

use std::convert::Infallible;
use std::time::Duration;

use plimsoll_domain::checked_clock::{Comparison, Reading, STEP_MIN, Step};
use plimsoll_domain::id::NodeId;
use plimsoll_domain::skew::{ClockFilter, Offset, RoundTrip, Skew, SteadyNanos};
use plimsoll_wire::peer::v1::{Time, decode_time, encode_time};
use tokio::time::timeout;

use crate::clock::Now;
use crate::context::Context;
use crate::members::roster::{Peer, Sample};
use crate::net::endpoint::Endpoint;
use crate::net::link::Link;

/// The interval while a clock is stepped or differs. Otherwise it is this much for each member, and at least [`IDLE_INTERVAL_MIN`], so that an idle
/// node sends two questions a second at most.
const INTERVAL: Duration = Duration::from_millis(500);
const IDLE_INTERVAL_MIN: Duration = Duration::from_secs(5);

const ANSWER_TIME_MAX: Duration = Duration::from_secs(10);

/// Answers the question `time`.
pub(crate) fn answer(context: &Context) -> Vec<u8> {
    let Now { moment, time, step, .. } = context.clock.read();
    let step = step.map(|step| (step.size, moment.steady.since(step.seen_at)));
    let right_for = context.clock_check.right_since.lock().map(|since| moment.steady.since(since));
    encode_time(Time { now: time, step, right_for })
}

/// Keeps the sample of a member current, for as long as the connection lasts.
pub(crate) async fn keep_sampling(context: &Context, link: &Link, node: NodeId) -> Infallible {
    let mut stepped = context.clock_check.step.subscribe();
    let mut filter = ClockFilter::default();
    loop {
        stepped.mark_unchanged();
        let sample = ask(context, link, &mut filter).await;
        context.roster.update(node, |peer| peer.time = sample);
        context.clock_check.due.notify_one();
        let _is_due = timeout(interval(context, sample), stepped.changed()).await;
    }
}

async fn ask(context: &Context, link: &Link, filter: &mut ClockFilter) -> Option<Sample> {
    let sent = context.clock.now();
    let time = link.ask_for(Endpoint::Time, Vec::new(), ANSWER_TIME_MAX, decode_time).await.ok()?;
    let returned = context.clock.now();
    if may_have_slept(sent.wall_ahead, returned.wall_ahead) {
        return None;
    }
    let trip = RoundTrip { sent: sent.steady, received: time.now, answered: time.now, returned: returned.steady };
    let offset = trip.offset()?;
    filter.add(offset);
    let ago = |age: Duration| {
        let nanos = u64::try_from(age.saturating_add(offset.error).as_nanos()).unwrap_or(u64::MAX);
        SteadyNanos(returned.steady.0.saturating_sub(nanos))
    };
    let step = time.step.map(|(size, age)| Step { size, seen_at: ago(age) });
    let right_since = time.right_for.map(ago);
    let reading = Reading { time: filter.best()?, step, right_since, taken_at: returned.steady };
    Some(Sample { reading, wall_ahead: returned.wall_ahead })
}

fn interval(context: &Context, sample: Option<Sample>) -> Duration {
    let now = context.clock.read();
    let agrees = |reading: Reading| reading.step.is_none() && reading.time.least().abs() <= context.options.drift_max;
    let clocks_agree = now.step.is_none() && sample.and_then(|sample| current(sample, now)).is_some_and(agrees);
    if clocks_agree { IDLE_INTERVAL_MIN.max(INTERVAL * context.count_living()) } else { INTERVAL }
}

/// The clocks of the members that are connected.
pub(crate) fn compare(context: &Context, now: Now) -> Comparison {
    context.roster.view(|peers| {
        let members = || peers.values().filter(|peer| !peer.entry.gone);
        let readings = members().filter_map(|peer| reading_of(peer, now)).collect();
        let drift_max = context.options.drift_max;
        Comparison { now: now.moment.steady, readings, others: members().count(), drift_max }
    })
}

/// The latest reading of a connected member's clock.
pub(crate) fn reading_of(peer: &Peer, now: Now) -> Option<Reading> {
    current(peer.time.filter(|_| peer.link.is_some())?, now)
}

/// The reading against this node's time, unless the steady clock may have stood still since it was taken.
fn current(Sample { reading, wall_ahead }: Sample, now: Now) -> Option<Reading> {
    let time = Offset { skew: reading.time.skew - now.time_ahead(), ..reading.time };
    (!may_have_slept(wall_ahead, now.moment.wall_ahead)).then_some(Reading { time, ..reading })
}

/// Whether the wall clock has jumped forward, given how far it was ahead of the steady clock before and after.
pub(crate) fn may_have_slept(before: Skew, after: Skew) -> bool {
    after > before && (after - before).abs() > STEP_MIN
}
