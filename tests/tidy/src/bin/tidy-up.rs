//! `cargo tidy-up`: writes what can be written by a machine, and checks nothing.

use std::process::ExitCode;

use plimsoll_tidy::lints::cargo_with_clippy;
use plimsoll_tidy::{Trouble, cargo, run, tools};

fn main() -> ExitCode {
    match tidy_up() {
        Ok(()) => ExitCode::SUCCESS,
        Err(_) => ExitCode::FAILURE,
    }
}

fn tidy_up() -> Result<(), Trouble> {
    run(cargo().args(["fmt", "--all"]))?;
    // The unit tests of the commands have their reference.
    let golden_tests = ["test", "--quiet", "--test", "e2e", "--lib", "golden"];
    // `cargo verify` usually follows, and reuses this build.
    run(cargo_with_clippy().args(["build", "--quiet", "--bin", "plimsoll"]))?;
    let mut tests = cargo_with_clippy();
    tests.env("PLIMSOLL_TEST_BINARY", tools::built("plimsoll"));
    run(tests.env("PLIMSOLL_GOLDEN", "write").args(golden_tests))
}
