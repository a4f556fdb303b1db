//! Compares the figures of a measure with those of the previous release.
//!
//! One run says little, because some latencies vary fivefold. So the two programs take turns for as long as a figure looks worse. It is a
//! regression only if, after the last round, each of its values is clearly worse than each of the previous release's. For two equal programs,
//! the chance of that is below 1 in 250.

use std::env;
use std::path::Path;
use std::process::{Command, Stdio};

use plimsoll_tests::node::binary;

use crate::median;
use crate::table::{Better, Figure, digits};

const ROUNDS_MAX: usize = 5;

/// A figure is clearly worse if it is off by more than this factor.
const TOLERANCE: f64 = 1.2;

/// The measures that the previous release cannot complete, because it lacks a feature. Empty this list after each release.
const NEW_MEASURES: [&str; 2] = ["teams", "attributes"];

/// With this argument, `measure` runs one measure and [prints its figures](print_for_parent).
pub(crate) const CHILD_FLAG: &str = "--figures";

const FIGURE_PREFIX: &str = "figure: ";

/// The values of one figure in all rounds so far.
struct Comparison {
    figure: Figure,
    current: Vec<f64>,
    /// Empty if the previous release fails before it comes to this figure.
    previous: Vec<f64>,
}

impl Comparison {
    fn looks_worse(&self) -> bool {
        let is_worse = |current: f64, previous: f64| match self.figure.better {
            Better::Lower => current > previous * TOLERANCE,
            Better::Higher => current < previous / TOLERANCE,
        };
        let is_worse_than_all = |current: &f64| self.previous.iter().all(|previous| is_worse(*current, *previous));
        !self.previous.is_empty() && self.current.iter().all(is_worse_than_all)
    }

    fn row(&self) -> String {
        let what = &self.figure.what;
        let current = digits(median(self.current.clone()));
        if self.previous.is_empty() {
            return format!("| {what} | {current} | | the previous release has failed before this |");
        }
        let previous = digits(median(self.previous.clone()));
        let verdict = if self.looks_worse() { "**regression**" } else { "" };
        format!("| {what} | {current} | {previous} | {verdict} |")
    }
}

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
        println!("{}", comparison.row());
    }
    let is_compared = |comparison: &Comparison| !comparison.previous.is_empty() || NEW_MEASURES.contains(&measure);
    comparisons.iter().all(|comparison| is_compared(comparison) && !comparison.looks_worse())
}

/// A run that fails returns only the values that it has found until then.
fn compare(
    figures: Vec<Figure>,
    mut run_current: impl FnMut() -> Vec<f64>,
    mut run_previous: impl FnMut() -> Vec<f64>,
) -> Result<Vec<Comparison>, &'static str> {
    let begin = |figure: Figure| Comparison { current: vec![figure.value], previous: Vec::new(), figure };
    let mut comparisons = Vec::from_iter(figures.into_iter().map(begin));
    for round in 1..=ROUNDS_MAX {
        for (comparison, value) in comparisons.iter_mut().zip(run_previous()) {
            comparison.previous.push(value);
        }
        if round == ROUNDS_MAX || !comparisons.iter().any(Comparison::looks_worse) {
            break;
        }
        let values = run_current();
        if values.len() != comparisons.len() {
            return Err("This build has failed in a later round.");
        }
        for (comparison, value) in comparisons.iter_mut().zip(values) {
            comparison.current.push(value);
        }
    }
    Ok(comparisons)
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

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns whether the figure has regressed, and how many runs that took.
    fn judge(better: Better, current: &[f64], previous: &[f64]) -> (bool, usize) {
        let figure = Figure { what: String::new(), better, value: current[0] };
        let (mut current, mut previous) = (current[1..].iter().copied(), previous.iter().copied());
        let comparisons =
            compare(vec![figure], || Vec::from_iter(current.next()), || Vec::from_iter(previous.next())).unwrap();
        (comparisons[0].looks_worse(), comparisons[0].current.len() + comparisons[0].previous.len())
    }

    #[test]
    fn a_figure_that_is_worse_in_all_rounds_is_a_regression() {
        assert_eq!(judge(Better::Lower, &[13.0; 9], &[10.0; 9]), (true, 10));
        assert_eq!(judge(Better::Higher, &[10.0; 9], &[13.0; 9]), (true, 10));
    }

    #[test]
    fn a_figure_that_is_better_or_within_the_tolerance_needs_one_round() {
        assert_eq!(judge(Better::Lower, &[11.0; 9], &[10.0; 9]), (false, 2));
        assert_eq!(judge(Better::Higher, &[50.0; 9], &[10.0; 9]), (false, 2));
    }

    #[test]
    fn an_outlier_of_either_program_is_no_regression() {
        assert_eq!(judge(Better::Lower, &[50.0, 10.0], &[10.0, 10.0]), (false, 4));
        assert_eq!(judge(Better::Lower, &[10.0, 10.0], &[2.0, 10.0]), (false, 4));
    }

    #[test]
    fn a_failure_of_this_build_in_a_later_round_is_an_error() {
        let figure = Figure { what: String::new(), better: Better::Lower, value: 50.0 };
        assert!(compare(vec![figure], Vec::new, || vec![10.0]).is_err());
    }

    #[test]
    fn a_figure_that_the_previous_release_lacks_is_no_regression() {
        assert_eq!(judge(Better::Lower, &[50.0], &[]), (false, 1));
    }
}
