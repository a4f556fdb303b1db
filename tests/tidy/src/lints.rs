//! Clippy, within the build of the tests.
//!
//! `cargo clippy` would check the dependencies and the workspace a second time. So clippy compiles the workspace for the tests, and the
//! step `lints` reads its warnings: cargo repeats them, also for a crate that it does not compile again.
//!
//! Clippy's compiler is rustc without the optimisations of MIR, and without the checks of raw pointers that a debug build has.

use std::process::Command;

use crate::{Depth, Trouble, cargo, root, rust_tests};

/// The variable that names the compiler for the crates of the workspace.
pub(crate) const WRAPPER: &str = "RUSTC_WORKSPACE_WRAPPER";

const CLIPPY: &str = "clippy-driver";

const CONFIG: &str = ".cargo/verify.toml";

/// A cargo that lints the crates of the workspace while it compiles them, with the settings for the full tests.
#[must_use]
pub fn cargo_with_clippy() -> Command {
    let mut cargo = cargo();
    cargo.env(WRAPPER, CLIPPY);
    cargo.args(["--config", CONFIG]);
    cargo
}

pub(crate) fn check(_: Depth) -> Result<(), Trouble> {
    let mut unit_tests = cargo_with_clippy();
    unit_tests.args(["test", "--locked", "--quiet", "--no-run"]);
    deny_warnings(&mut unit_tests).and(deny_warnings(&mut rust_tests::build_command()))
}

/// A quiet build prints nothing but warnings and errors.
fn deny_warnings(build: &mut Command) -> Result<(), Trouble> {
    let output = build.current_dir(root()).output();
    let output = output.map_err(|error| Trouble::Failed(format!("cargo could not be started: {error}")))?;
    print!("{}", String::from_utf8_lossy(&output.stderr));
    if output.status.success() && output.stderr.is_empty() {
        Ok(())
    } else {
        Err(Trouble::Failed("the build has printed the warnings or errors above".to_owned()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ci_builds_the_tests_with_the_compiler_of_the_later_steps() {
        let script = std::fs::read_to_string(root().join(".ci/run")).unwrap();
        assert!(script.contains(&format!("export {WRAPPER}={CLIPPY}\n")));
        assert!(script.contains(&format!(" --config {CONFIG} ")));
    }
}
