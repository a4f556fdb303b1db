//! `plimsoll-sim`: runs clusters in simulated time, each from a seed.

mod cli;

use std::io::{self, Write as _};
use std::process::ExitCode;

use anyhow::anyhow;
use clap::{Parser, Subcommand};

/// The allocator of real nodes.
#[cfg(target_os = "linux")]
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// The exit code if a run violated an invariant or an assertion.
const BROKEN: u8 = 1;

/// The exit code where something could not be done: a scenario that is wrong, a run that could not be made.
const FAILED: u8 = 2;

/// Without this flag tokio seeds its scheduler from the system, and turmoil misses the panics of tasks. `cargo install --git` does not
/// read the `.cargo/config.toml` that sets it.
const NOT_REPLAYABLE: &str = "\
this build cannot replay a seed, because it was compiled without `--cfg tokio_unstable`. Install it again, with the URL of \
Plimsoll's repository and the commit of your nodes:
  RUSTFLAGS='--cfg tokio_unstable' cargo install --force --locked --profile sim --git URL --rev COMMIT plimsoll-sim";

#[derive(Parser)]
#[command(name = "plimsoll-sim", version, about = "Simulate Plimsoll clusters under faults, reproducibly from a seed.")]
struct Line {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Simulate clusters under faults. Exits with 1 if an invariant or an assertion is violated.
    Run(cli::run::Run),
    /// List the built-in scenarios.
    Scenarios,
    /// Print a built-in scenario as a starting point for your own.
    Show(cli::scenarios::Show),
    /// Validate a scenario file and report all errors.
    Check(cli::scenarios::Check),
    /// Print a scenario with a seed's random choices filled in, for editing. With the same seed, it reproduces the run.
    Plan(cli::scenarios::Plan),
    /// Generate a scenario from your nodes' configuration files.
    #[command(visible_alias = "from-config")]
    Model(cli::model::Model),
    /// Measure time, traffic and memory for different cluster sizes.
    Scale(cli::scale::Scale),
    /// One run, for the parent of this process.
    #[command(hide = true, name = plimsoll_sim::child_processes::CHILD)]
    Child {
        /// Seek the smallest run that fails as it does, with at most this many runs.
        #[arg(long)]
        seek: Option<u32>,
    },
}

impl Command {
    fn execute(&self, is_replayable: bool) -> anyhow::Result<ExitCode> {
        match self {
            Self::Run(_) | Self::Scale(_) | Self::Child { .. } if !is_replayable => Err(anyhow!(NOT_REPLAYABLE)),
            Self::Run(arguments) => cli::run::run(arguments),
            Self::Scenarios => cli::scenarios::list(),
            Self::Show(arguments) => cli::scenarios::show(arguments),
            Self::Check(arguments) => cli::scenarios::check(arguments),
            Self::Plan(arguments) => cli::scenarios::plan(arguments),
            Self::Model(arguments) => cli::model::model(arguments),
            Self::Scale(arguments) => cli::scale::scale(arguments),
            Self::Child { seek } => plimsoll_sim::child_processes::be_child(*seek).map(|()| ExitCode::SUCCESS),
        }
    }
}

fn is_closed_pipe(error: &(dyn std::error::Error + 'static)) -> bool {
    error.downcast_ref::<io::Error>().is_some_and(|error| error.kind() == io::ErrorKind::BrokenPipe)
}

fn main() -> ExitCode {
    let Line { command } = Line::parse();
    command.execute(cfg!(tokio_unstable)).unwrap_or_else(|error| {
        // The reader has closed the pipe, as `head` does.
        if error.chain().any(is_closed_pipe) {
            return ExitCode::from(FAILED);
        }
        // There is nowhere else to say it.
        let _ = writeln!(io::stderr(), "plimsoll-sim: {error:#}");
        ExitCode::from(FAILED)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_build_that_cannot_replay_a_seed_simulates_nothing() {
        let execute =
            |arguments: &[&str]| Line::parse_from([&["plimsoll-sim"], arguments].concat()).command.execute(false);
        for command in ["run", "scale"] {
            assert_eq!(execute(&[command]).unwrap_err().to_string(), NOT_REPLAYABLE);
        }
        assert_eq!(execute(&["check", "region-loss"]).unwrap(), ExitCode::SUCCESS);
    }

    #[test]
    fn the_refusal_and_the_manual_give_the_flag_that_the_workspace_sets() {
        let install = "RUSTFLAGS='--cfg tokio_unstable' cargo install ";
        assert!(include_str!("../../.cargo/config.toml").contains(r#"rustflags = ["--cfg", "tokio_unstable"]"#));
        assert!(NOT_REPLAYABLE.contains(install));
        assert!(include_str!("../SCENARIOS.md").contains(install));
    }
}
