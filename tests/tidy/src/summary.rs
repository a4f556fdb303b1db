//! The end of the output of `cargo verify`: the times of the steps, the gaps, the failures, and the number of tests.

use std::fmt;
use std::time::Duration;

use crate::Trouble;

/// How a step has ended.
#[derive(Debug)]
pub struct Outcome {
    /// The name of the step.
    pub name: &'static str,
    pub result: Result<(), Trouble>,
    /// Its wall time.
    pub took: Duration,
    /// The closing lines of the Rust tests that it has run, such as `ok. 3 passed; 0 failed; 1 ignored`.
    test_results: Vec<String>,
}

impl Outcome {
    /// The outcome of a step that has printed `log`.
    #[must_use]
    pub fn new(name: &'static str, result: Result<(), Trouble>, took: Duration, log: &str) -> Self {
        let test_results = log.lines().filter_map(|line| line.strip_prefix("test result: ")).map(str::to_owned);
        Self { name, result, took, test_results: test_results.collect() }
    }

    /// The result in a word.
    #[must_use]
    pub const fn word(&self) -> &'static str {
        match self.result {
            Ok(()) => "ok",
            Err(Trouble::Failed(_)) => "FAILED",
            Err(Trouble::NotRun(_)) => "NOT RUN",
        }
    }
}

/// A whole run.
#[derive(Debug)]
pub struct Summary {
    pub outcomes: Vec<Outcome>,
    /// The tests that could not run, each with its reason.
    pub tests_not_run: Vec<String>,
    /// Its wall time. Steps run side by side, so it is less than the sum of theirs.
    pub took: Duration,
}

impl Summary {
    /// Whether a step has failed.
    #[must_use]
    pub fn has_failed(&self) -> bool {
        !self.failures().is_empty()
    }

    /// Whether a step or a test could not run.
    #[must_use]
    pub fn has_gaps(&self) -> bool {
        !self.gaps().is_empty()
    }

    fn failures(&self) -> Vec<String> {
        let failure = |outcome: &Outcome| match &outcome.result {
            Err(Trouble::Failed(reason)) => Some(format!("{}: {reason}", outcome.name)),
            _ => None,
        };
        self.outcomes.iter().filter_map(failure).collect()
    }

    fn gaps(&self) -> Vec<String> {
        let gap = |outcome: &Outcome| match &outcome.result {
            Err(Trouble::NotRun(reason)) => Some(format!("{}: {reason}", outcome.name)),
            _ => None,
        };
        self.outcomes.iter().filter_map(gap).chain(self.tests_not_run.iter().cloned()).collect()
    }

    /// The number of tests that are `passed`, `failed` or `ignored`.
    fn tests(&self, state: &str) -> u64 {
        let parts =
            self.outcomes.iter().flat_map(|outcome| &outcome.test_results).flat_map(|line| line.split([';', '.']));
        parts.filter_map(|part| part.strip_suffix(state)?.trim().parse::<u64>().ok()).sum()
    }
}

impl fmt::Display for Summary {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let time = |took: Duration| format!("{:>3}:{:02}", took.as_secs() / 60, took.as_secs() % 60);
        writeln!(formatter, "{:<12} {:>6}  result", "step", "time")?;
        for outcome in &self.outcomes {
            writeln!(formatter, "{:<12} {}  {}", outcome.name, time(outcome.took), outcome.word())?;
        }
        writeln!(formatter, "{:<12} {}", "in all", time(self.took))?;
        for (heading, lines) in [("Not run here", self.gaps()), ("Failed", self.failures())] {
            if !lines.is_empty() {
                writeln!(formatter, "\n{heading}:\n  {}", lines.join("\n  "))?;
            }
        }
        let [passed, failed, ignored] = ["passed", "failed", "ignored"].map(|state| self.tests(state));
        write!(formatter, "\n{passed} passed, {failed} failed, {ignored} skipped")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_summary_has_times_gaps_failures_and_the_sum_of_the_tests() {
        let seconds = Duration::from_secs;
        let log = "test result: ok. 3 passed; 0 failed; 1 ignored; 0 measured\ntest result: FAILED. 9 passed; 2 failed; 0 ignored";
        let outcomes = vec![
            Outcome::new("format", Ok(()), seconds(4), ""),
            Outcome::new("e2e", Err(Trouble::Failed("exit status: 101".to_owned())), seconds(605), log),
            Outcome::new("console", Err(Trouble::NotRun("no Chromium".to_owned())), seconds(0), ""),
        ];
        let summary = Summary { outcomes, tests_not_run: vec!["power cuts: no root".to_owned()], took: seconds(610) };
        let expected = "\
step           time  result
format         0:04  ok
e2e           10:05  FAILED
console        0:00  NOT RUN
in all        10:10

Not run here:
  console: no Chromium
  power cuts: no root

Failed:
  e2e: exit status: 101

12 passed, 2 failed, 1 skipped";
        assert_eq!(summary.to_string(), expected);
        assert!(summary.has_failed() && summary.has_gaps());
    }
}
