//! Simulates a cluster. Written for `57c3043`: if it no longer compiles, mend the crate, not this program.

use std::error::Error;
use std::sync::Arc;
use std::time::Duration;

use plimsoll_sim::plan::Plan;
use plimsoll_sim::scenario::{Region, Scenario, file};
use plimsoll_sim::verdict::Broken;
use plimsoll_sim::world;

fn main() -> Result<(), Box<dyn Error>> {
    let mut scenario = Scenario::standard(3, Duration::from_secs(5));
    scenario.regions = vec![
        Region::new("eu", 2),
        Region { name: "us".to_owned(), nodes: 1, is_unreachable: false, is_apart: false, dead: 0 },
    ];
    let scenario = file::read("mine.toml", &file::write(&scenario, &[])).map_err(|problems| problems.to_string())?;
    let drawn = Plan::drawn(7, &Arc::new(scenario));
    let plan = Plan { seed: drawn.seed, scenario: drawn.scenario, faults: drawn.faults, unposted: drawn.unposted };

    let verdict = world::run(&plan)?;
    println!("{} acknowledged, equal after {:?}", verdict.all_posts().acknowledged, verdict.converged);
    for Broken { promise, what } in &verdict.broken {
        println!("{promise}: {what}");
    }
    Ok(())
}
