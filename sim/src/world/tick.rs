//! How far one step of turmoil advances the time. Messages arrive and faults begin only between steps; timers are exact.
//!
//! Each step visits every host and every link, even if all are idle. At the shortest tick that is about half of a run.

use std::time::Duration;

use crate::scenario::{Assertion, Links, Scenario};

const TICK_MIN: Duration = Duration::from_millis(2);

/// Well below the heartbeats and timeouts of a node.
const TICK_MAX: Duration = Duration::from_millis(10);

/// The latency of the fastest link at the start, so that no latency is off by more than itself.
pub(crate) fn of(scenario: &Scenario) -> Duration {
    // Arrivals are rounded up to a step, which would add to the latencies that are asserted.
    if scenario.assertions.iter().any(|assertion| matches!(assertion, Assertion::Percentile { .. })) {
        return TICK_MIN;
    }
    let Links { within, between, pairs } = &scenario.links;
    pairs.values().chain([within, between]).map(|link| link.latency).fold(TICK_MAX, Duration::min).max(TICK_MIN)
}

#[cfg(test)]
mod tests {
    use crate::scenario::file::read;

    fn tick_ms(keys: &str) -> u128 {
        let text = format!("name = 'a'\n{keys}\n[[region]]\nname = 'eu'\nnodes = 2");
        super::of(&read("a.toml", &text).unwrap()).as_millis()
    }

    #[test]
    fn a_step_is_as_long_as_the_fastest_link_within_bounds() {
        assert_eq!([1, 5, 30].map(|within| tick_ms(&format!("links.within.latency = '{within}ms'"))), [2, 5, 10]);
        assert_eq!(tick_ms("links.within.latency = '30ms'\nlinks.between.latency = '4ms'"), 4);
    }

    #[test]
    fn a_scenario_that_asserts_a_latency_takes_the_shortest_steps() {
        assert_eq!(tick_ms("links.within.latency = '10ms'\nassert = ['cursor_lag p99 below 1s']"), 2);
    }
}
