//! `cargo verify`: every check, and nothing written but below `target`.
//!
//! Each step says what it found. A step that cannot run here is listed at the end with its reason; with `CI=true` that
//! is a failure. The last lines are those of the test runner, added up.
//!
//! `cargo verify --long` runs the crash tests with the number of rounds an issue is closed with, and looks whether the simulation finds
//! the bugs that are planted for it.

#![expect(clippy::print_stdout, reason = "this is a program for a terminal")]

use std::collections::BTreeSet;
use std::env;
use std::fs;
use std::hash::{BuildHasher as _, RandomState};
use std::io::{self, BufRead, BufReader};
use std::num::NonZero;
use std::path::PathBuf;
use std::process::{Command, ExitCode, Stdio};
use std::thread;

use plimsoll_tidy::{Trouble, cargo, deployments, npm, root, run, step, tools};

/// Where tests that cannot run here say so, a line each.
const NOT_RUN_FILE: &str = "tests-not-run.txt";

/// How many runs of the simulation are made of each kind.
const SEEDS: &str = "25";

/// How many runs are made of each scenario in `SCENARIOS`.
const SCENARIO_SEEDS: &str = "2";

/// The scenarios that come with the simulation.
const SCENARIOS: &str = "sim/scenarios";

/// A run that takes longer hangs, in seconds.
const PATIENCE_S: &str = "300";

/// How many tests run at a time, at least, where nothing else is said: most wait for a node more than they compute.
const TEST_THREADS_MIN: usize = 4;

/// Tests that passed, failed and were ignored.
#[derive(Default)]
struct TestCounts {
    passed: u64,
    failed: u64,
    ignored: u64,
}

type Step = (&'static str, fn() -> Result<(), Trouble>);

const STEPS: [Step; 13] = [
    ("format", || run(cargo().args(["fmt", "--all", "--check"]))),
    ("lints", lints),
    ("documentation", documentation),
    ("licences and sources of dependencies", dependencies),
    ("fuzz targets build", fuzz_targets),
    ("the program needs no feature that only tests turn on", shipped),
    ("programs and tests build", build),
    ("schema-driven fuzz of the API", schema_fuzz),
    ("manifests by other encoders", manifests),
    ("the client for browsers", || npm::check_client(&built("plimsoll")?)),
    ("the console in a browser", || npm::check_console(&built("plimsoll")?)),
    ("packages, charts and dashboards", || deployments::check(&built("plimsoll")?)),
    ("simulation", simulation),
];

fn main() -> ExitCode {
    let long = env::args().any(|argument| argument == "--long");
    let mut failed = Vec::new();
    let mut not_run = Vec::new();
    for (name, work) in STEPS {
        match step(name, work) {
            Ok(()) => {}
            Err(Trouble::Failed(why)) => failed.push(format!("{name}: {why}")),
            Err(Trouble::NotRun(why)) => not_run.push(format!("{name}: {why}")),
        }
    }
    if long && let Err(Trouble::Failed(why) | Trouble::NotRun(why)) = step("planted bugs", planted_bugs) {
        failed.push(format!("planted bugs: {why}"));
    }
    let mut totals = TestCounts::default();
    if let Err(Trouble::Failed(why) | Trouble::NotRun(why)) = step("tests", || tests(long, &mut totals)) {
        failed.push(format!("tests: {why}"));
    }
    not_run.extend(tests_not_run());
    close(&failed, &not_run, &totals)
}

fn close(failed: &[String], not_run: &[String], totals: &TestCounts) -> ExitCode {
    if !not_run.is_empty() {
        println!("\nNot run here:");
        not_run.iter().for_each(|reason| println!("  {reason}"));
    }
    if !failed.is_empty() {
        println!("\nFailed:");
        failed.iter().for_each(|reason| println!("  {reason}"));
    }
    let in_ci = env::var("CI").is_ok_and(|value| value == "true");
    println!("\n{} passed, {} failed, {} skipped", totals.passed, totals.failed, totals.ignored);
    if failed.is_empty() && (not_run.is_empty() || !in_ci) { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn lints() -> Result<(), Trouble> {
    run(cargo().args(["clippy", "--workspace", "--all-targets", "--locked", "--quiet", "--", "--deny", "warnings"]))
}

fn documentation() -> Result<(), Trouble> {
    let mut doc = cargo();
    doc.env("RUSTDOCFLAGS", "--deny warnings");
    run(doc.args(["doc", "--workspace", "--no-deps", "--locked", "--quiet", "--document-private-items"]))
}

fn dependencies() -> Result<(), Trouble> {
    let mut deny = tools::cargo_deny()?;
    run(deny.args(["--workspace", "--all-features", "check", "--hide-inclusion-graph", "licenses", "bans", "sources"]))
}

/// The targets are run, over their corpora, among the tests; here they only have to build as a fuzzer builds them.
fn fuzz_targets() -> Result<(), Trouble> {
    let target = tools::folder();
    let target = target.parent().expect("tools lie in the target folder");
    // Nothing is linked, so the fuzzer's own C++ need not be compiled: a library is named instead, and never opened.
    run(cargo()
        .env("CUSTOM_LIBFUZZER_PATH", target.join("libfuzzer.a"))
        .args(["check", "--quiet", "--locked", "--manifest-path", "tests/fuzz/Cargo.toml", "--target-dir"])
        .arg(target))
}

/// What the other steps build has the features that tests ask of libraries, too. That the programs compile without these is seen here.
fn shipped() -> Result<(), Trouble> {
    let check = |package| run(cargo().args(["check", "--quiet", "--locked", "--package", package]));
    check("plimsoll-cli").and_then(|()| check("plimsoll-sim"))
}

/// All at once, as the tests need them: each package built for itself would compile its dependencies anew.
fn build() -> Result<(), Trouble> {
    run(cargo().args(["build", "--workspace", "--bins", "--tests", "--locked", "--quiet"]))
}

/// A program of the workspace as its source is now: it lies beside this one.
fn built(program: &str) -> Result<PathBuf, Trouble> {
    build()?;
    let this = env::current_exe().map_err(|error| Trouble::Failed(format!("this program cannot be found: {error}")))?;
    Ok(this.with_file_name(program))
}

fn schema_fuzz() -> Result<(), Trouble> {
    plimsoll_tidy::schema_fuzz::run_against_node(tools::schemathesis()?, &built("plimsoll")?)
}

fn manifests() -> Result<(), Trouble> {
    plimsoll_tidy::manifests::compare(&tools::encoders()?, &built("plimsoll")?)
}

/// Runs fixed seeds, and fresh ones.
fn simulation() -> Result<(), Trouble> {
    let program = built("plimsoll-sim")?;
    // Drawn here, so that the summary at the end of a long log has a command that reproduces the failure.
    let fresh = (RandomState::new().hash_one(0) % 1_000_000_000).to_string();
    let simulate = |what: &[&str], seeds, seed| {
        let mut simulation = Command::new(&program);
        simulation.arg("run").args(what).args(["--seeds", seeds, "--patience", PATIENCE_S, "--seed", seed]);
        run(&mut simulation)
    };
    simulate(&["--seconds", "10"], SEEDS, "1")?;
    simulate(&["--seconds", "10"], SEEDS, &fresh)?;
    for scenario in scenarios()? {
        println!("{scenario}:");
        simulate(&[&scenario], SCENARIO_SEEDS, &fresh)?;
    }
    Ok(())
}

/// The names of the scenarios to run.
fn scenarios() -> Result<BTreeSet<String>, Trouble> {
    let listed = fs::read_dir(root().join(SCENARIOS)).and_then(Iterator::collect::<io::Result<Vec<_>>>);
    let files = listed.map_err(|error| Trouble::Failed(format!("{SCENARIOS} cannot be listed: {error}")))?;
    Ok(files.iter().filter_map(|file| Some(file.path().file_stem()?.to_str()?.to_owned())).collect())
}

/// What the simulation would find, were it in the product.
fn planted_bugs() -> Result<(), Trouble> {
    let package = ["--package", "plimsoll-sim", "--features", "planted"];
    run(cargo()
        .args(["test", "--quiet", "--locked", "--profile", "sim"])
        .args(package)
        .args(["--test", "it", "--", "planted"]))
}

fn tests(long: bool, totals: &mut TestCounts) -> Result<(), Trouble> {
    // What the tests of disks and of networks need. Where it cannot be had, they say so themselves.
    if tools::is_root() {
        let _ = tools::programs(&[("mkfs.ext4", "e2fsprogs"), ("losetup", "mount"), ("xfs_io", "xfsprogs")]);
        let _ = tools::programs(&[("ip", "iproute2"), ("iptables", "iptables")]);
        let _ = tools::programs(&[("chromium", "chromium")]);
        let _ = tools::programs(&[("/usr/sbin/sshd", "openssh-server")]);
    }
    let report = tools::folder().with_file_name(NOT_RUN_FILE);
    let _ = fs::remove_file(&report);
    let mut test = cargo();
    test.args(["test", "--workspace", "--locked", "--no-fail-fast"]);
    test.env("PLIMSOLL_TESTS_NOT_RUN", &report).env("PLIMSOLL_TEST_BINARY", built("plimsoll")?);
    if env::var_os("RUST_TEST_THREADS").is_none() {
        let cores = thread::available_parallelism().map_or(1, NonZero::get);
        test.env("RUST_TEST_THREADS", cores.max(TEST_THREADS_MIN).to_string());
    }
    if long {
        test.env("PLIMSOLL_TEST_ROUNDS", "20");
    }
    count(&mut test, totals)
}

/// Runs the tests, passing their output on, and adds up the runner's closing lines.
fn count(test: &mut Command, totals: &mut TestCounts) -> Result<(), Trouble> {
    let failed = |error: io::Error| Trouble::Failed(format!("cargo test: {error}"));
    let mut child = test.current_dir(root()).stdout(Stdio::piped()).spawn().map_err(failed)?;
    let output = child.stdout.take().into_iter().flat_map(|output| BufReader::new(output).lines());
    for line in output.map_while(Result::ok) {
        println!("{line}");
        if let Some(counts) = line.strip_prefix("test result: ") {
            totals.add(counts);
        }
    }
    match child.wait().map_err(failed)? {
        status if status.success() => Ok(()),
        status => Err(Trouble::Failed(format!("cargo test ended with {status}"))),
    }
}

impl TestCounts {
    /// Adds a closing line: `ok. 3 passed; 0 failed; 1 ignored; …`.
    fn add(&mut self, counts: &str) {
        let number = |word: &str| {
            let part = counts.split([';', '.']).find_map(|part| part.trim().strip_suffix(word))?;
            part.trim().parse::<u64>().ok()
        };
        self.passed += number("passed").unwrap_or(0);
        self.failed += number("failed").unwrap_or(0);
        self.ignored += number("ignored").unwrap_or(0);
    }
}

fn tests_not_run() -> Vec<String> {
    let report = tools::folder().with_file_name(NOT_RUN_FILE);
    let lines = fs::read_to_string(report).unwrap_or_default();
    lines.lines().map(str::to_owned).collect()
}
