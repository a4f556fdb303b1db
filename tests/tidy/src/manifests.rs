//! Manifests of packages, against encoders of CBOR, JSON and BLAKE3 that are not the product's.

use std::path::Path;
use std::process::Command;

use crate::node::{Node, TOKEN};
use crate::tools::Python;
use crate::{Trouble, run};

const SCRIPT: &str = "tests/tidy/manifests.py";

/// Checks the script, and has it make a package at a node and encode its manifest anew.
///
/// # Errors
/// [`Trouble::Failed`], with what was found above it.
pub(crate) fn compare(python: &Python, program: &Path) -> Result<(), Trouble> {
    let rules = ["check", "--quiet", "--no-cache", "--line-length=140", "--select=ANN,B,E,F,I,UP,W"];
    run(python.program("ruff").args(rules).arg(SCRIPT))?;
    run(python.program("mypy").args(["--strict", "--no-error-summary", "--cache-dir=/dev/null", SCRIPT]))?;
    let mut node = Node::start(program, "manifests-data")?;
    let mut compare: Command = python.program("python");
    run(compare.args([SCRIPT, &node.url()?, TOKEN]))
}
