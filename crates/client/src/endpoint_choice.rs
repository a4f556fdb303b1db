//! Chooses the endpoint by latency and failures, with failover and failback. The decision is pure.
//!
//! The client uses the first endpoint, in the caller's order, that is up and about as near as the nearest. Failover and failback both
//! follow from this rule. The endpoint in use gets a wider margin, so that one at the limit does not take turns with another. Distance is
//! the smoothed round-trip time; endpoints without a measurement come last.
//!
//! Time is an argument, and so is every measurement: the driver is [`EndpointPool`](crate::endpoint_pool::EndpointPool).

use std::time::Duration;

use tokio::time::Instant;

/// The most endpoints a client takes. They are one store's nodes: one or a few a region.
pub const ENDPOINTS_MAX: usize = 16;

/// How old measurements may be.
pub(crate) const SURVEY_INTERVAL: Duration = Duration::from_secs(30);

/// The same while a better endpoint may be down: how long the client stays at the farther one although the other is back.
pub(crate) const RETURN_INTERVAL: Duration = Duration::from_secs(5);

/// A new round trip counts one fourth: of the last four measurements one that is off does not move the client.
const SMOOTHING: u32 = 4;

/// An endpoint is about as near as the nearest if its round trip is longer by at most a third,
const MARGIN_DIVISOR: u32 = 3;

/// or by at most this much: less is not noticeable, and is noise on a busy machine.
const MARGIN_MIN: Duration = Duration::from_millis(10);

/// A first probe takes this many round trips: TCP, TLS and two requests. So one that is about as near ends within as many margins.
const FIRST_PROBE_ROUND_TRIPS: u32 = 4;

/// Caps an endpoint's `Retry-After`. After it, a probe can bring the endpoint back.
const BACKOFF_MAX: Duration = Duration::from_mins(10);

/// Which endpoint a client prefers. With either order it fails over to the others, and returns when the preferred one is back.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum EndpointOrder {
    /// The nearest. Endpoints whose round trips differ by at most 10 ms, or by a third, keep their given order.
    #[default]
    Nearest,
    /// The first in the given order that is up, however far it is.
    Given,
}

/// One of a client's endpoints, by its place in the list.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct EndpointIndex(u8);

impl EndpointIndex {
    pub(crate) const FIRST: Self = Self(0);

    /// The endpoint at a place in the list.
    pub(crate) fn new(place: usize) -> Self {
        assert!(place < ENDPOINTS_MAX, "a client has at most {ENDPOINTS_MAX} endpoints, {place} is not one of them");
        Self(place as u8)
    }

    pub(crate) fn place(self) -> usize {
        self.0.into()
    }
}

/// Some of a client's endpoints.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct EndpointSet(u16);

impl EndpointSet {
    pub(crate) const fn insert(&mut self, endpoint: EndpointIndex) {
        self.0 |= 1 << endpoint.0;
    }

    pub(crate) const fn contains(self, endpoint: EndpointIndex) -> bool {
        self.0 & 1 << endpoint.0 != 0
    }
}

/// The result of a probe.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Sample {
    /// It takes requests, and answers after this long.
    Ready(Duration),
    /// It does not answer, or asks for no requests.
    NotReady,
}

/// The client talks to another endpoint than before.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Failover {
    pub(crate) from: EndpointIndex,
    pub(crate) to: EndpointIndex,
}

#[derive(Debug, Clone, Default)]
struct EndpointHealth {
    round_trip: Option<Duration>,
    is_away: bool,
    /// The end of its `Retry-After`. Until then it counts as down, even if probes succeed.
    backoff_until: Option<Instant>,
}

#[derive(Debug, Clone, Copy)]
enum Survey {
    Never,
    RunningFirst,
    Running,
    Done(Instant),
}

/// The health of all endpoints, and the current choice.
#[derive(Debug, Clone)]
pub(crate) struct EndpointChoice {
    health: Vec<EndpointHealth>,
    endpoint_order: EndpointOrder,
    /// Until then, the first choice waits for endpoints that are listed before the first one that has answered.
    first_choice_deadline: Option<Instant>,
    current: Option<EndpointIndex>,
    survey: Survey,
}

impl EndpointChoice {
    pub(crate) fn new(count: usize, endpoint_order: EndpointOrder) -> Self {
        assert!((1..=ENDPOINTS_MAX).contains(&count), "a client has 1 to {ENDPOINTS_MAX} endpoints, not {count}");
        let health = vec![EndpointHealth::default(); count];
        let current = match endpoint_order {
            EndpointOrder::Nearest => None,
            EndpointOrder::Given => Some(EndpointIndex::FIRST),
        };
        Self { health, endpoint_order, first_choice_deadline: None, current, survey: Survey::Never }
    }

    pub(crate) const fn endpoint_order(&self) -> EndpointOrder {
        self.endpoint_order
    }

    pub(crate) fn round_trip(&self, endpoint: EndpointIndex) -> Option<Duration> {
        self.health[endpoint.place()].round_trip
    }

    /// When the driver has to call [`Self::make_first_choice`].
    pub(crate) fn first_choice_deadline(&self) -> Option<Instant> {
        self.first_choice_deadline.filter(|_| !self.has_choice())
    }

    /// Chooses among the endpoints that have answered, unless there is a choice already.
    pub(crate) fn make_first_choice(&mut self) {
        if !self.has_choice() {
            self.current = self.order().first().copied();
        }
    }

    /// The endpoint to talk to.
    pub(crate) fn current(&self) -> EndpointIndex {
        self.current.unwrap_or(EndpointIndex::FIRST)
    }

    /// Whether that is a choice: an endpoint was heard of, or none answers.
    pub(crate) const fn has_choice(&self) -> bool {
        self.current.is_some()
    }

    /// All endpoints, the best to try first: those that are not away, and the nearer ones, before the others.
    pub(crate) fn order(&self) -> Vec<EndpointIndex> {
        let (up, down): (Vec<_>, Vec<_>) = self.endpoints().partition(|endpoint| self.is_up(*endpoint));
        let mut order = Vec::new();
        for mut remaining in [up, down] {
            while let Some(best) = self.best_of(&remaining) {
                order.push(best);
                remaining.retain(|endpoint| *endpoint != best);
            }
        }
        order
    }

    /// Begins a survey if one is due; tells whether it did.
    pub(crate) fn begin_survey(&mut self, now: Instant) -> bool {
        let interval = if self.awaits_failback() { RETURN_INTERVAL } else { SURVEY_INTERVAL };
        let is_due = match self.survey {
            Survey::Never => true,
            Survey::RunningFirst | Survey::Running => false,
            Survey::Done(at) => now.saturating_duration_since(at) >= interval,
        };
        if is_due {
            self.survey = if matches!(self.survey, Survey::Never) { Survey::RunningFirst } else { Survey::Running };
        }
        is_due
    }

    /// Ends a survey, whatever it has found. Where nothing answers, the first endpoint is as good as any.
    pub(crate) fn end_survey(&mut self, now: Instant) {
        self.survey = Survey::Done(now);
        self.make_first_choice();
    }

    /// Takes note of what a survey found at an endpoint.
    pub(crate) fn sampled(&mut self, endpoint: EndpointIndex, sample: Sample, now: Instant) -> Option<Failover> {
        match sample {
            Sample::NotReady => self.health_mut(endpoint).is_away = true,
            Sample::Ready(round_trip) => {
                let health = self.health_mut(endpoint);
                let smoothed = |before| before - before / SMOOTHING + round_trip / SMOOTHING;
                health.round_trip = Some(health.round_trip.map_or(round_trip, smoothed));
                self.first_choice_deadline.get_or_insert(now + margin(round_trip) * FIRST_PROBE_ROUND_TRIPS);
                self.bring_back(endpoint, now);
            }
        }
        self.choose()
    }

    /// Takes note that a request failed at an endpoint in a way that tells of the endpoint.
    pub(crate) fn failed(&mut self, endpoint: EndpointIndex, rest: Option<Duration>, now: Instant) -> Option<Failover> {
        let health = self.health_mut(endpoint);
        health.is_away = true;
        health.backoff_until = health.backoff_until.max(rest.map(|rest| now + rest.min(BACKOFF_MAX)));
        self.choose()
    }

    /// Takes note that a request succeeded at an endpoint.
    pub(crate) fn succeeded(&mut self, endpoint: EndpointIndex, now: Instant) -> Option<Failover> {
        self.bring_back(endpoint, now);
        self.choose()
    }

    pub(crate) fn is_up(&self, endpoint: EndpointIndex) -> bool {
        !self.health[endpoint.place()].is_away
    }

    fn bring_back(&mut self, endpoint: EndpointIndex, now: Instant) {
        let health = self.health_mut(endpoint);
        if health.backoff_until.is_none_or(|until| until <= now) {
            health.backoff_until = None;
            health.is_away = false;
        }
    }

    fn health_mut(&mut self, endpoint: EndpointIndex) -> &mut EndpointHealth {
        &mut self.health[endpoint.place()]
    }

    fn endpoints(&self) -> impl Iterator<Item = EndpointIndex> {
        (0..self.health.len()).map(EndpointIndex::new)
    }

    fn distance(&self, endpoint: EndpointIndex) -> Duration {
        match self.endpoint_order {
            EndpointOrder::Nearest => self.round_trip(endpoint).unwrap_or(Duration::MAX),
            EndpointOrder::Given => Duration::ZERO,
        }
    }

    fn is_about_as_near(&self, endpoint: EndpointIndex, nearest: Duration) -> bool {
        let margin = if self.current == Some(endpoint) { margin(nearest) / 2 * 3 } else { margin(nearest) };
        self.distance(endpoint) <= nearest.saturating_add(margin)
    }

    /// The first of the candidates that is about as near as the nearest of them.
    fn best_of(&self, candidates: &[EndpointIndex]) -> Option<EndpointIndex> {
        let nearest = candidates.iter().map(|endpoint| self.distance(*endpoint)).min()?;
        candidates.iter().copied().find(|endpoint| self.is_about_as_near(*endpoint, nearest))
    }

    /// Whether an endpoint is down that may be preferred once it is back.
    fn awaits_failback(&self) -> bool {
        let current = self.current();
        self.endpoints().filter(|endpoint| !self.is_up(*endpoint)).any(|down| {
            let both = [down.min(current), down.max(current)];
            self.round_trip(down).is_none() || self.best_of(&both) == Some(down)
        })
    }

    /// Chooses anew.
    fn choose(&mut self) -> Option<Failover> {
        let up: Vec<_> = self.endpoints().filter(|endpoint| self.is_up(*endpoint)).collect();
        let best = self.best_of(&up)?;
        let Some(from) = self.current else {
            let awaits_probe = up.iter().any(|endpoint| *endpoint <= best && self.round_trip(*endpoint).is_none());
            if !awaits_probe {
                self.current = Some(best);
            }
            return None;
        };
        // A late first probe must not move a short program between its write and its read, only for the sake of the order.
        let is_starting = matches!(self.survey, Survey::RunningFirst);
        let is_good_enough = self.is_up(from) && self.is_about_as_near(from, self.distance(best));
        if best == from || (is_starting && is_good_enough) {
            return None;
        }
        self.current = Some(best);
        Some(Failover { from, to: best })
    }
}

fn margin(nearest: Duration) -> Duration {
    (nearest / MARGIN_DIVISOR).max(MARGIN_MIN)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const A: EndpointIndex = EndpointIndex(0);
    const B: EndpointIndex = EndpointIndex(1);
    const C: EndpointIndex = EndpointIndex(2);

    fn ready(milliseconds: u64) -> Sample {
        Sample::Ready(Duration::from_millis(milliseconds))
    }

    /// A at 10 ms, B at 50 ms, C at 100 ms.
    fn surveyed(now: Instant) -> EndpointChoice {
        let mut choice = EndpointChoice::new(3, EndpointOrder::Nearest);
        for (endpoint, milliseconds) in [(B, 50), (A, 10), (C, 100)] {
            choice.sampled(endpoint, ready(milliseconds), now);
        }
        choice.end_survey(now);
        choice
    }

    #[test]
    fn the_first_endpoint_to_respond_is_chosen_until_a_clearly_nearer_one_responds() {
        let now = Instant::now();
        let mut choice = EndpointChoice::new(3, EndpointOrder::Nearest);
        assert!(!choice.has_choice());
        assert_eq!(choice.sampled(B, ready(50), now), None, "there was no other before");
        assert!(!choice.has_choice(), "A may be about as near");
        choice.make_first_choice();
        assert!(choice.has_choice());
        assert_eq!(choice.sampled(A, ready(10), now), Some(Failover { from: B, to: A }));
        assert_eq!(choice.sampled(C, ready(100), now), None);
        assert_eq!(choice.order(), [A, B, C]);
    }

    #[test]
    fn the_first_endpoint_is_chosen_when_none_is_ready() {
        let now = Instant::now();
        let mut choice = EndpointChoice::new(2, EndpointOrder::Nearest);
        choice.sampled(A, Sample::NotReady, now);
        choice.sampled(B, Sample::NotReady, now);
        assert!(!choice.has_choice());
        choice.end_survey(now);
        assert_eq!((choice.has_choice(), choice.current()), (true, A));
        assert_eq!(choice.succeeded(B, now), Some(Failover { from: A, to: B }));
    }

    #[test]
    fn the_endpoint_changes_only_when_another_is_clearly_nearer() {
        let now = Instant::now();
        let mut choice = surveyed(now);
        for _ in 0..20 {
            assert_eq!(choice.sampled(A, ready(70), now), None, "the endpoint in use may be half as far again as B");
        }
        let mut turns = (0..20).filter_map(|_| choice.sampled(B, ready(1), now));
        assert_eq!(turns.next(), Some(Failover { from: A, to: B }));
        assert_eq!(turns.next(), None);
    }

    #[test]
    fn one_latency_outlier_does_not_cause_a_failover() {
        let now = Instant::now();
        let mut choice = surveyed(now);
        assert_eq!(choice.sampled(A, ready(120), now), None, "10 ms become 37.5 ms, and 50 ms are B's");
        let turn = (0..5).find_map(|_| choice.sampled(A, ready(120), now));
        assert_eq!(turn, Some(Failover { from: A, to: B }));
    }

    #[test]
    fn failover_picks_the_next_nearest_endpoint_and_fails_back_on_recovery() {
        let now = Instant::now();
        let mut choice = surveyed(now);
        assert_eq!(choice.failed(A, None, now), Some(Failover { from: A, to: B }));
        assert_eq!(choice.order(), [B, C, A]);
        assert_eq!(choice.sampled(B, ready(60), now), None);
        assert_eq!(choice.sampled(A, Sample::NotReady, now), None);
        assert_eq!(choice.failed(B, None, now), Some(Failover { from: B, to: C }));
        assert_eq!(choice.sampled(B, ready(40), now), Some(Failover { from: C, to: B }), "it is clearly nearer than C");
        assert_eq!(choice.sampled(A, ready(10), now), Some(Failover { from: B, to: A }));
    }

    #[test]
    fn failback_happens_even_if_the_other_endpoint_is_equally_near() {
        let now = Instant::now();
        let mut choice = EndpointChoice::new(2, EndpointOrder::Nearest);
        choice.sampled(B, ready(10), now);
        choice.sampled(A, ready(10), now);
        choice.end_survey(now);
        assert_eq!(choice.failed(A, None, now), Some(Failover { from: A, to: B }));
        assert_eq!(choice.sampled(A, ready(11), now), Some(Failover { from: B, to: A }));
    }

    #[test]
    fn failback_waits_until_retry_after_has_passed() {
        let now = Instant::now();
        let mut choice = surveyed(now);
        choice.failed(A, Some(Duration::from_secs(7)), now);
        let soon = now + Duration::from_secs(6);
        assert_eq!((choice.sampled(A, ready(10), soon), choice.succeeded(A, soon)), (None, None));
        let later = now + Duration::from_secs(7);
        assert_eq!(choice.sampled(A, ready(10), later), Some(Failover { from: B, to: A }));
    }

    #[test]
    fn surveys_run_at_the_start_and_more_often_after_a_failover() {
        let began = Instant::now();
        let mut choice = EndpointChoice::new(2, EndpointOrder::Nearest);
        assert!(choice.begin_survey(began));
        assert!(!choice.begin_survey(began + SURVEY_INTERVAL), "one at a time");
        choice.sampled(A, ready(10), began);
        choice.sampled(B, ready(50), began);
        choice.end_survey(began);
        assert!(!choice.clone().begin_survey(began + SURVEY_INTERVAL - Duration::from_millis(1)));
        assert!(choice.clone().begin_survey(began + SURVEY_INTERVAL));
        choice.failed(A, None, began);
        assert!(!choice.clone().begin_survey(began + RETURN_INTERVAL - Duration::from_millis(1)));
        assert!(choice.begin_survey(began + RETURN_INTERVAL));
    }

    #[derive(Debug, Clone)]
    enum Event {
        Sampled(usize, Option<u64>),
        Failed(usize, Option<u64>),
        Succeeded(usize),
    }

    fn events() -> impl Strategy<Value = Vec<(u64, Event)>> {
        let event = prop_oneof![
            (0..3_usize, proptest::option::weighted(0.8, 1..200_u64)).prop_map(|(at, ms)| Event::Sampled(at, ms)),
            (0..3_usize, proptest::option::weighted(0.2, 0..20_u64)).prop_map(|(at, rest)| Event::Failed(at, rest)),
            (0..3_usize).prop_map(Event::Succeeded),
        ];
        proptest::collection::vec((0..10_u64, event), 1..60)
    }

    proptest! {
        #[test]
        fn the_chosen_endpoint_is_up_and_changes_only_on_failure_failback_or_latency(events in events()) {
            let mut choice = EndpointChoice::new(3, EndpointOrder::Nearest);
            let mut now = Instant::now();
            for (pause, event) in events {
                now += Duration::from_secs(pause);
                let before = choice.clone();
                let turn = match event {
                    Event::Sampled(at, Some(ms)) => choice.sampled(EndpointIndex::new(at), ready(ms), now),
                    Event::Sampled(at, None) => choice.sampled(EndpointIndex::new(at), Sample::NotReady, now),
                    Event::Failed(at, rest) => choice.failed(EndpointIndex::new(at), rest.map(Duration::from_secs), now),
                    Event::Succeeded(at) => choice.succeeded(EndpointIndex::new(at), now),
                };
                let is_any_up = choice.order().iter().any(|endpoint| choice.is_up(*endpoint));
                prop_assert!(!is_any_up || !choice.has_choice() || choice.is_up(choice.current()));
                prop_assert_eq!(before.has_choice() && before.current() != choice.current(), turn.is_some());
                if let Some(Failover { from, to }) = turn {
                    prop_assert_eq!((from, to), (before.current(), choice.current()));
                    prop_assert!(!choice.is_up(from) || to < from || choice.distance(to) < choice.distance(from));
                }
                prop_assert_eq!(choice.clone().choose(), None, "the choice is stable");
            }
        }
    }
}
