//! The arguments of `cargo verify`.

use crate::Depth;
use crate::steps::{BUILD, STEPS, Step};

/// The steps to run, in the order of [`STEPS`], and how thoroughly.
#[derive(Debug)]
pub struct Selection {
    /// At least one.
    pub steps: Vec<&'static Step>,
    /// Whether `--long` was given.
    pub depth: Depth,
}

impl Selection {
    /// Reads the arguments. Without a name, all steps of that depth are selected.
    ///
    /// # Errors
    /// The mistake in them.
    pub fn parse(arguments: &[String]) -> Result<Self, String> {
        let (mut named, mut skipped, mut depth) = (Vec::new(), Vec::new(), Depth::Usual);
        let mut arguments = arguments.iter();
        while let Some(argument) = arguments.next() {
            match argument.as_str() {
                "--long" => depth = Depth::Long,
                "--skip" => skipped.push(known(arguments.next().ok_or("--skip needs the name of a step")?)?),
                name => named.push(known(name)?),
            }
        }
        let is_wanted = |step: &Step| if named.is_empty() { step.depth <= depth } else { named.contains(&step.name) };
        let steps: Vec<_> = STEPS.iter().filter(|step| is_wanted(step) && !skipped.contains(&step.name)).collect();
        if steps.is_empty() {
            return Err("all steps are skipped".to_owned());
        }
        Ok(Self { steps, depth })
    }

    /// Adds the build, if a step runs our programs.
    #[must_use]
    pub fn with_build(self) -> Self {
        let needs_build = self.steps.iter().any(|step| step.runs_programs);
        let is_wanted = |step: &&Step| {
            (needs_build && step.name == BUILD) || self.steps.iter().any(|selected| selected.name == step.name)
        };
        Self { steps: STEPS.iter().filter(is_wanted).collect(), ..self }
    }

    /// The text of `--help`.
    #[must_use]
    pub fn usage() -> String {
        let line = |step: &Step| {
            let long = if step.depth == Depth::Long { " (only with --long, or by name)" } else { "" };
            format!("\n  {:<12} {}{long}", step.name, step.meaning)
        };
        let steps: String = STEPS.iter().map(line).collect();
        format!(
            "Usage: cargo verify [--long] [--skip STEP]... [STEP]...\n\n\
             Runs the named steps, or all. --long adds seeds, rounds and slow steps.\n\nSteps:{steps}"
        )
    }
}

fn known(name: &str) -> Result<&'static str, String> {
    let step = STEPS.iter().find(|step| step.name == name);
    step.map(|step| step.name).ok_or_else(|| format!("{name:?} is neither a step nor an option"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(line: &str) -> Result<Vec<&'static str>, String> {
        let arguments: Vec<String> = line.split_whitespace().map(str::to_owned).collect();
        Ok(Selection::parse(&arguments)?.with_build().steps.iter().map(|step| step.name).collect())
    }

    #[test]
    fn the_tests_come_first_and_ci_runs_all_other_steps() {
        let all = names("").unwrap();
        assert_eq!(all[0], "test");
        assert_eq!(names("--skip test").unwrap(), all[1..]);
        let script = std::fs::read_to_string(crate::root().join(".ci/run")).unwrap();
        let calls: Vec<&str> = script.lines().filter(|line| line.starts_with("cargo ")).collect();
        assert_eq!(
            calls,
            [
                "cargo test --locked --no-fail-fast --config .cargo/verify.toml || failed=1",
                "cargo verify --skip test || failed=1"
            ]
        );
    }

    #[test]
    fn a_named_step_gets_a_build_only_if_it_needs_one() {
        assert_eq!(names("format lints").unwrap(), ["lints", "format"]);
        assert_eq!(names("console").unwrap(), ["build", "console"]);
    }

    #[test]
    fn slow_steps_run_with_long_or_by_name() {
        assert!(!names("").unwrap().contains(&"planted"));
        assert_eq!(names("--long").unwrap().len(), STEPS.len());
        assert_eq!(names("planted").unwrap(), ["planted"]);
    }

    #[test]
    fn a_misspelt_step_is_refused() {
        for line in ["lint", "--skip lint", "--skip", "--fast", "lints --skip lints"] {
            assert!(names(line).is_err(), "{line}");
        }
    }
}
