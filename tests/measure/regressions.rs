//! Runs a measure with the previous release too, and prints the [comparison](plimsoll_tests::comparison).

use std::env;
use std::path::Path;
use std::process::{Command, Stdio};

use plimsoll_tests::comparison::{Comparison, Figure, compare};
use plimsoll_tests::node::binary;

use crate::median;
use crate::table::digits;

/// The measures that the previous release cannot complete, because it lacks a feature. Empty this list after each release.
const NEW_MEASURES: [&str; 2] = ["teams", "attributes"];

/// With this argument, `measure` runs one measure and [prints its figures](print_for_parent).
pub(crate) const CHILD_FLAG: &str = "--figures";

const FIGURE_PREFIX: &str = "figure: ";

/// Prints the comparison, and returns whether no figure has regressed. `figures` are from a first run of the current program.
pub(crate) fn check(measure: &str, figures: Vec<Figure>, previous: &Path) -> bool {
    let comparisons = match compare(figures, || values_of(binary(), measure), || values_of(previous, measure)) {
        Ok(comparisons) => comparisons,
        Err(why) => {
            println!("\n{why}");
            return false;
        }
    };
    println!("\n| medians | this build | previous release | |\n|---|--:|--:|---|");
    for comparison in &comparisons {
        println!("{}", row(comparison));
    }
    let is_compared = |comparison: &Comparison| !comparison.previous.is_empty() || NEW_MEASURES.contains(&measure);
    comparisons.iter().all(|comparison| is_compared(comparison) && !comparison.looks_worse())
}

fn row(comparison: &Comparison) -> String {
    let what = &comparison.figure.what;
    let current = digits(median(comparison.current.clone()));
    if comparison.previous.is_empty() {
        return format!("| {what} | {current} | | the previous release has failed before this |");
    }
    let previous = digits(median(comparison.previous.clone()));
    let verdict = if comparison.looks_worse() { "**regression**" } else { "" };
    format!("| {what} | {current} | {previous} | {verdict} |")
}

/// Runs a measure in a child process, because the harness chooses its program once for each process.
fn values_of(program: &Path, measure: &str) -> Vec<f64> {
    let mut child = Command::new(env::current_exe().expect("a process has a path"));
    child.args([CHILD_FLAG, measure]).env("PLIMSOLL_TEST_BINARY", program).stderr(Stdio::inherit());
    let output = child.output().expect("this program can be started again");
    let text = String::from_utf8_lossy(&output.stdout);
    text.lines().filter_map(|line| line.strip_prefix(FIGURE_PREFIX)?.parse().ok()).collect()
}

pub(crate) fn print_for_parent(figures: &[Figure]) {
    for figure in figures {
        println!("{FIGURE_PREFIX}{}", figure.value);
    }
}
