//! The steps of `cargo verify`.

use std::path::PathBuf;

use crate::{
    Depth, Trouble, cargo, cross, deployments, lints, macos, manifests, npm, run, rust_tests, schema_fuzz, simulation,
    tools,
};

/// The step that builds the programs and tests that later steps run.
pub const BUILD: &str = "build";

/// One check.
#[derive(Debug)]
pub struct Step {
    /// Its name on the command line.
    pub name: &'static str,
    /// What it checks.
    pub meaning: &'static str,
    /// Where it runs.
    pub lane: Lane,
    /// The least depth at which it runs without being named.
    pub depth: Depth,
    /// Whether it needs [`BUILD`].
    pub runs_programs: bool,
    /// The check itself.
    pub work: fn(Depth) -> Result<(), Trouble>,
}

/// Steps of one lane run one after the other.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Lane {
    /// Before all others.
    First,
    /// Has a lower priority. Of the parallel lanes only this one compiles, as cargo locks the target folder.
    Computing,
    /// Runs the slow suites.
    EndToEnd,
    /// Waits for downloads, browsers and other tools.
    Tools,
}

impl Lane {
    /// The lanes that run side by side.
    pub const PARALLEL: [Self; 3] = [Self::Computing, Self::EndToEnd, Self::Tools];
}

impl Step {
    const fn new(
        lane: Lane,
        name: &'static str,
        meaning: &'static str,
        work: fn(Depth) -> Result<(), Trouble>,
    ) -> Self {
        Self { name, meaning, lane, depth: Depth::Usual, runs_programs: false, work }
    }

    const fn after_build(self) -> Self {
        Self { runs_programs: true, ..self }
    }

    const fn long(self) -> Self {
        Self { depth: Depth::Long, ..self }
    }
}

/// All steps, in their order within each lane. The simulations follow the long steps that wait, so that no core is idle near the end.
pub static STEPS: [Step; 23] = [
    Step::new(Lane::First, "test", "`cargo test`, with larger sizes", rust_tests::quick),
    // It replaces the programs in the target folder, so it comes before the build.
    Step::new(Lane::First, "plain-test", "`cargo test` as the README runs it", rust_tests::plain).long(),
    Step::new(Lane::First, BUILD, "the programs and the slower tests compile", rust_tests::build),
    Step::new(Lane::First, "lints", "clippy", lints::check),
    // It compares times, so no other step runs beside it.
    Step::new(Lane::First, "calibration", "the simulator agrees with real nodes", simulation::calibration)
        .after_build()
        .long(),
    Step::new(Lane::Computing, "format", "rustfmt", format),
    Step::new(Lane::Computing, "npm", "the client for browsers", |_| npm::check_client(&program())).after_build(),
    Step::new(Lane::Computing, "simulation", "new seeds of the standard scenario and of ready ones", simulation::seeds)
        .after_build(),
    Step::new(Lane::Computing, "shipped", "the programs compile without the features of tests", shipped).long(),
    Step::new(Lane::Computing, "docs", "rustdoc", documentation).long(),
    Step::new(Lane::Computing, "fuzz-targets", "the fuzzer's lock file, and with --long its programs", fuzz_targets),
    Step::new(Lane::Computing, "macos", "the workspace and its tests compile for macOS", macos::check).long(),
    Step::new(Lane::Computing, "cross", "the static programs for x86-64 and ARM work", |_| cross::check(&program()))
        .after_build()
        .long(),
    Step::new(
        Lane::Computing,
        "planted",
        "the simulation finds planted bugs and reaches rare branches",
        simulation::planted_bugs,
    )
    .long(),
    Step::new(Lane::EndToEnd, "e2e", "real nodes, disks and networks", rust_tests::end_to_end).after_build(),
    Step::new(Lane::EndToEnd, "simulator", "the commands of the simulator, and its regressions", rust_tests::simulator)
        .after_build(),
    Step::new(Lane::EndToEnd, "kubernetes", "the chart under three real kubelets", kubernetes).after_build().long(),
    Step::new(Lane::EndToEnd, "regions", "the chart in three regions, with real API servers", regions)
        .after_build()
        .long(),
    Step::new(Lane::Tools, "deploy", "packages, charts and dashboards", |depth| deployments::check(&program(), depth))
        .after_build(),
    Step::new(Lane::Tools, "console", "the console in Chromium", |_| npm::check_console(&program())).after_build(),
    Step::new(Lane::Tools, "api-fuzz", "requests that are drawn from the OpenAPI document", api_fuzz).after_build(),
    Step::new(Lane::Tools, "manifests", "other encoders write the same manifests", other_encoders).after_build(),
    Step::new(Lane::Tools, "licences", "licences and sources of the dependencies", licences),
];

fn program() -> PathBuf {
    tools::built("plimsoll")
}

fn format(_: Depth) -> Result<(), Trouble> {
    run(cargo().args(["fmt", "--all", "--check"]))
}

fn documentation(_: Depth) -> Result<(), Trouble> {
    let mut doc = cargo();
    doc.env("RUSTDOCFLAGS", "--deny warnings");
    doc.args(["doc", "--workspace", "--no-deps", "--locked", "--quiet", "--document-private-items"]);
    run(&mut doc)
}

/// The other steps compile the whole workspace, with each feature that any of its packages asks of a library.
fn shipped(_: Depth) -> Result<(), Trouble> {
    let check = |selection: &[&str]| run(cargo().args(["check", "--quiet", "--locked"]).args(selection));
    check(&["--package", "plimsoll-cli"])?;
    check(&["--package", "plimsoll-sim"])?;
    check(&["--package", "plimsoll-commands", "--features", "otlp", "--all-targets"])
}

/// The tests compile and run the targets. Only the long run checks the fuzzer's programs, which are one line each.
fn fuzz_targets(depth: Depth) -> Result<(), Trouble> {
    let package = ["--quiet", "--locked", "--manifest-path", "tests/fuzz/Cargo.toml"];
    if depth == Depth::Usual {
        return run(cargo().arg("fetch").args(package));
    }
    // Nothing is linked, so the fuzzer's own C++ need not be compiled: a library is named instead, and never opened.
    run(cargo()
        .env("CUSTOM_LIBFUZZER_PATH", tools::target().join("libfuzzer.a"))
        .arg("check")
        .args(package)
        .arg("--target-dir")
        .arg(tools::target()))
}

fn kubernetes(_: Depth) -> Result<(), Trouble> {
    deployments::check_kubernetes(&program())
}

fn regions(_: Depth) -> Result<(), Trouble> {
    deployments::check_regions(&program())
}

fn api_fuzz(depth: Depth) -> Result<(), Trouble> {
    schema_fuzz::run_against_node(tools::schemathesis()?, &program(), depth)
}

fn other_encoders(_: Depth) -> Result<(), Trouble> {
    manifests::compare(&tools::encoders()?, &program())
}

fn licences(_: Depth) -> Result<(), Trouble> {
    let mut deny = tools::cargo_deny()?;
    run(deny.args(["--workspace", "--all-features", "check", "--hide-inclusion-graph", "licenses", "bans", "sources"]))
}
