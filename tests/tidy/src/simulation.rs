//! The steps that run simulated clusters.

use std::collections::BTreeSet;
use std::hash::{BuildHasher as _, RandomState};
use std::process::Command;
use std::{fs, io};

use crate::{Depth, Trouble, cargo, root, run, tools};

/// The scenarios that come with the simulation.
const SCENARIOS: &str = "sim/scenarios";

/// A run that takes longer hangs, in seconds. It may have a small share of a core.
const PATIENCE_S: &str = "900";

/// A usual run takes a sixth of the ready scenarios, and the new seed says which. The long run takes all.
const SCENARIO_GROUPS: u64 = 6;

/// Each run takes this scenario, as nodes of released protocols must work beside new nodes.
const ALWAYS: &str = "rolling-upgrade";

/// Runs new seeds of the standard scenario, and of ready ones. The tests have the first fixed seeds.
pub(crate) fn seeds(depth: Depth) -> Result<(), Trouble> {
    // Drawn here, so that the summary at the end of a long log has a command that reproduces the failure.
    let drawn = RandomState::new().hash_one(0) % 1_000_000_000;
    let fresh = drawn.to_string();
    let simulate = |what: &[&str], seeds, seed| {
        let mut simulation = Command::new(tools::built("plimsoll-sim"));
        simulation.arg("run").args(what).args(["--seeds", seeds, "--patience", PATIENCE_S, "--seed", seed]);
        run(&mut simulation)
    };
    let (standard_seeds, scenario_seeds) = match depth {
        Depth::Usual => ("6", "1"),
        Depth::Long => ("25", "2"),
    };
    if depth == Depth::Long {
        simulate(&["--seconds", "10"], standard_seeds, "1")?;
        simulate(&["--seconds", "8"], "12", "1")?;
        simulate(&["--seconds", "5", "--twice"], "4", "1")?;
    }
    simulate(&["--seconds", "10"], standard_seeds, &fresh)?;
    let has_its_turn = |turn: u64| depth == Depth::Long || turn.is_multiple_of(SCENARIO_GROUPS);
    for (_, scenario) in (drawn..).zip(scenarios()?).filter(|(turn, name)| has_its_turn(*turn) || name == ALWAYS) {
        println!("{scenario}:");
        simulate(&[&scenario], scenario_seeds, &fresh)?;
    }
    Ok(())
}

fn scenarios() -> Result<BTreeSet<String>, Trouble> {
    let listed = fs::read_dir(root().join(SCENARIOS)).and_then(Iterator::collect::<io::Result<Vec<_>>>);
    let files = listed.map_err(|error| Trouble::Failed(format!("{SCENARIOS} cannot be listed: {error}")))?;
    Ok(files.iter().filter_map(|file| Some(file.path().file_stem()?.to_str()?.to_owned())).collect())
}

/// Compares the figures of the simulator with those of real nodes in network namespaces.
pub(crate) fn calibration(_: Depth) -> Result<(), Trouble> {
    if !tools::is_root() {
        return Err(Trouble::NotRun("network namespaces need root".to_owned()));
    }
    tools::programs(&[("ip", "iproute2"), ("iptables", "iptables")])?;
    // The simulator counts no processor time, so the real nodes must be fast.
    let mut measure = cargo();
    measure.args(["run", "--quiet", "--locked", "--release", "--package", "plimsoll-tests", "--bin", "measure", "--"]);
    measure.env("PLIMSOLL_TEST_SIMULATOR", tools::built("plimsoll-sim"));
    run(measure.arg("calibration"))
}

/// Checks that the simulation finds each planted bug, and reaches each coverage mark. Both need the feature `planted`.
pub(crate) fn planted_bugs(_: Depth) -> Result<(), Trouble> {
    let package = ["--package", "plimsoll-sim", "--features", "planted"];
    run(cargo().args(["test", "--quiet", "--locked", "--profile", "sim"]).args(package).args([
        "--test",
        "simulator",
        "--",
        "planted",
        "coverage",
    ]))
}
