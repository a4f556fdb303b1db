//! The simulation reaches each rare branch that has a coverage mark (see [`Mark`]).

use std::sync::Arc;

use plimsoll_domain::coverage::{self, Mark};
use plimsoll_sim::job::Source;
use plimsoll_sim::plan::Plan;
use plimsoll_sim::world;

/// The counters belong to the process, so these runs are made in the test itself.
#[test]
fn each_coverage_mark_is_reached() {
    let ready = |name: &str| Source::Ready { name: name.to_owned() };
    let runs = [
        (Source::Standard { nodes: 3, seconds: 20 }, 12),
        (ready("flapping-link"), 2),
        (ready("unnoticed-clock"), 2),
        (ready("repairs"), 2),
    ];
    for (source, seeds) in runs {
        let scenario = Arc::new(source.scenario().unwrap());
        for seed in 1..=seeds {
            let verdict = world::run(&Plan::drawn(seed, &scenario)).unwrap();
            assert_eq!(verdict.broken, [], "plimsoll-sim run {} --seed {seed}", source.arguments());
        }
    }
    for mark in Mark::ALL {
        println!("{mark:?}: {}", coverage::count(mark));
    }
    let missed: Vec<Mark> = Mark::ALL.into_iter().filter(|mark| coverage::count(*mark) == 0).collect();
    assert!(missed.is_empty(), "no run has reached {missed:?}: add a scenario that has their conditions");
}
