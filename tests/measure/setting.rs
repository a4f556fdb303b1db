//! What was measured, and on which machine.

use std::num::NonZero;
use std::{env, fs, thread};

use plimsoll_tests::cli::text;
use plimsoll_tests::machine::command;
use plimsoll_tests::root;

pub(crate) fn describe() -> String {
    let ask = |program, arguments: &[&str]| command(program, arguments).unwrap_or_else(|_| "unknown".to_owned());
    let commit = ask("git", &["-C", text(&root()), "describe", "--always", "--dirty"]);
    let file_system = ask("findmnt", &["--noheadings", "--output", "FSTYPE", "--target", text(&env::temp_dir())]);
    let cores = thread::available_parallelism().map_or(1, NonZero::get);
    let processor = field("/proc/cpuinfo", "model name");
    let memory = field("/proc/meminfo", "MemTotal");
    format!("Commit {commit}, on {cores} cores ({processor}) with {memory} of memory. The data is on {file_system}.")
}

fn field(file: &str, name: &str) -> String {
    let lines = fs::read_to_string(file).unwrap_or_default();
    let value = lines.lines().find_map(|line| line.strip_prefix(name)?.trim().strip_prefix(':'));
    value.unwrap_or("unknown").trim().to_owned()
}
