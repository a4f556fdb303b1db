//! `cargo verify`: every check, and nothing written but below `target`.
//!
//! The first steps run alone. Then the lanes run side by side, so that steps that wait leave no core idle. Each of their steps is a
//! process of this program, with a log that is printed when it ends.
//!
//! A check that cannot run here is listed at the end with its reason; with `CI=true` that is a failure.

use std::fs::{self, File};
use std::io::{self, BufRead as _, BufReader, Write as _};
use std::path::Path;
use std::process::{Command, ExitCode};
use std::time::Instant;
use std::{env, thread};

use plimsoll_tidy::selection::Selection;
use plimsoll_tidy::steps::{self, Lane, Step};
use plimsoll_tidy::summary::{Outcome, Summary};
use plimsoll_tidy::{Depth, Trouble, not_run_file, tools};

/// Runs one step in this process. It is how the program calls itself.
const WORK: &str = "--work";

/// The exit code of a step that could not run.
const NOT_RUN: u8 = 3;

fn main() -> ExitCode {
    let arguments: Vec<String> = env::args().skip(1).collect();
    if arguments.iter().any(|argument| ["--help", "-h"].contains(&argument.as_str())) {
        println!("{}", Selection::usage());
        return ExitCode::SUCCESS;
    }
    let is_worker = arguments.first().is_some_and(|first| first == WORK);
    match Selection::parse(&arguments[usize::from(is_worker)..]) {
        Ok(selection) if is_worker => work(selection.steps[0], selection.depth),
        Ok(selection) => verify(&selection.with_build()).unwrap_or_else(|error| {
            eprintln!("cargo verify: {error}");
            ExitCode::FAILURE
        }),
        Err(mistake) => {
            eprintln!("cargo verify: {mistake}\n\n{}", Selection::usage());
            ExitCode::from(2)
        }
    }
}

/// The last line that it prints is the reason, unless the step has passed.
fn work(step: &Step, depth: Depth) -> ExitCode {
    let (reason, code) = match (step.work)(depth) {
        Ok(()) => return ExitCode::SUCCESS,
        Err(Trouble::Failed(reason)) => (reason, ExitCode::FAILURE),
        Err(Trouble::NotRun(reason)) => (reason, ExitCode::from(NOT_RUN)),
    };
    println!("\n{reason}");
    code
}

fn verify(Selection { steps, depth }: &Selection) -> io::Result<ExitCode> {
    let begun = Instant::now();
    fs::create_dir_all(tools::target().join("verify"))?;
    File::create(not_run_file())?;
    // The step `build` replaces this program, and the system then reports its path as deleted.
    let worker = env::current_exe()?;
    let run_lane = |lane: Lane, output: Output| -> io::Result<Vec<Outcome>> {
        steps.iter().filter(|step| step.lane == lane).map(|step| run_step(&worker, step, *depth, output)).collect()
    };
    let mut outcomes = run_lane(Lane::First, Output::Live)?;
    let is_built = outcomes.iter().all(|outcome| outcome.name != steps::BUILD || outcome.result.is_ok());
    if is_built {
        let busy_lanes = Lane::PARALLEL.iter().filter(|lane| steps.iter().any(|step| step.lane == **lane)).count();
        let output = if busy_lanes > 1 { Output::AtTheEnd } else { Output::Live };
        thread::scope(|scope| {
            for lane in Lane::PARALLEL.map(|lane| scope.spawn(move || run_lane(lane, output))) {
                outcomes.extend(lane.join().expect("a lane does not panic")?);
            }
            io::Result::Ok(())
        })?;
    }
    let tests_not_run = fs::read_to_string(not_run_file())?.lines().map(str::to_owned).collect();
    let summary = Summary { outcomes, tests_not_run, took: begun.elapsed() };
    println!("\n{summary}");
    let is_ci = env::var("CI").is_ok_and(|value| value == "true");
    Ok(if summary.has_failed() || (is_ci && summary.has_gaps()) { ExitCode::FAILURE } else { ExitCode::SUCCESS })
}

/// When the output of a step is printed.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Output {
    Live,
    /// In one piece, as other steps print too.
    AtTheEnd,
}

fn run_step(worker: &Path, step: &Step, depth: Depth, output: Output) -> io::Result<Outcome> {
    let (begun, name) = (Instant::now(), step.name);
    let log_path = tools::target().join(format!("verify/{name}.log"));
    println!("── {name}: {}", step.meaning);
    // The end-to-end tests have short timeouts, so they get a core first. Simulations have a timeout too, and must not starve.
    let niceness = if step.lane == Lane::Computing { "2" } else { "0" };
    let (reader, writer) = io::pipe()?;
    let mut child = Command::new("nice")
        .args(["-n", niceness])
        .arg(worker)
        .arg(WORK)
        .args(depth.flag())
        .arg(name)
        .stdout(writer.try_clone()?)
        .stderr(writer)
        .spawn()?;
    let mut log_file = File::create(&log_path)?;
    for line in BufReader::new(reader).split(b'\n') {
        let line = String::from_utf8_lossy(&line?).into_owned();
        writeln!(log_file, "{line}")?;
        if output == Output::Live {
            println!("{line}");
        }
    }
    let (status, log) = (child.wait()?, fs::read_to_string(&log_path)?);
    let reason = || log.lines().next_back().map_or_else(|| status.to_string(), str::to_owned);
    let result = match status.code() {
        Some(0) => Ok(()),
        Some(code) if code == i32::from(NOT_RUN) => Err(Trouble::NotRun(reason())),
        _ => Err(Trouble::Failed(reason())),
    };
    let outcome = Outcome::new(name, result, begun.elapsed(), &log);
    let unseen = if output == Output::Live { "" } else { &log };
    println!("{unseen}── {name}: {} after {} s\n", outcome.word(), outcome.took.as_secs());
    Ok(outcome)
}
