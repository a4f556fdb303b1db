//! The lines of the tables of jobs.
//!
//! A line is `GROWTH BASELINE STEP`, and may end with ` # ` and a note for its row. `GROWTH` is `constant` or `linear`, and
//! `BASELINE` is a name in `baselines.txt`. A line `prepare STEP` is not timed. The lines of a paragraph run in order, once in
//! each round, so a line can use what an earlier one has made.
//!
//! | step | what it does |
//! |---|---|
//! | `METHOD PATH [HEADER:VALUE]...` | sends a request, whose status must be below 400 |
//! | `PROGRAM [ARGUMENT]...` | runs a program in the folder of the node's data set, without a shell. It must exit with 0 |
//! | `plimsoll serve` | restarts the node, and takes the time from its start until it is ready |
//! | `rust CALL`, `npm EXPRESSION` | calls a client |
//! | `files FOLDER` | writes as many files as the data set's largest package has, with new contents |
//!
//! These may follow a step, in this order:
//!
//! | part | meaning |
//! |---|---|
//! | `< TEXT` | the body, or the standard input |
//! | `~ TEXT` | the answer must contain this text |
//! | `=> NAME=POINTER...` | sets variables to parts of the answer's JSON |
//!
//! `$name` is a variable, and `data.rs` sets the first ones. In each round, `$n` is a new number, `$lease` is a new
//! secret, and the folder `out` begins empty.

use std::fs;

use plimsoll_tests::root;

use super::SCALE;

#[derive(Clone, Copy)]
pub(super) struct Line {
    /// `None` if the line only prepares others.
    pub(super) job: Option<Job>,
    pub(super) step: &'static str,
    pub(super) note: Option<&'static str>,
}

#[derive(Clone, Copy)]
pub(super) struct Job {
    pub(super) growth: Growth,
    pub(super) baseline: &'static str,
}

/// How the cost of a job may grow with the data.
#[derive(Clone, Copy)]
pub(super) enum Growth {
    Constant,
    Linear,
}

impl Growth {
    /// The highest accepted ratio of the large time to the small one. It leaves room for deeper trees, colder caches and noise.
    pub(super) fn limit(self) -> f64 {
        match self {
            Self::Constant => 3.0,
            Self::Linear => 2.0 * f64::from(SCALE),
        }
    }

    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::Constant => "constant",
            Self::Linear => "linear",
        }
    }
}

/// The parts of a step. Those that it lacks are empty.
pub(super) struct Step<'text> {
    pub(super) action: &'text str,
    pub(super) input: &'text str,
    pub(super) expected: &'text str,
    pub(super) captures: &'text str,
}

impl<'text> Step<'text> {
    pub(super) fn parse(text: &'text str) -> Self {
        let split = |text: &'text str, mark| text.split_once(mark).unwrap_or((text, ""));
        let (rest, captures) = split(text, " => ");
        let (rest, expected) = split(rest, " ~ ");
        let (action, input) = split(rest, " < ");
        Self { action, input, expected, captures }
    }
}

impl Line {
    fn parse(text: &'static str) -> Self {
        let (text, note) = text.split_once(" # ").map_or((text, None), |(text, note)| (text, Some(note)));
        let (growth, rest) = match first_word(text) {
            ("prepare", step) => return Self { job: None, step, note },
            ("constant", rest) => (Growth::Constant, rest),
            ("linear", rest) => (Growth::Linear, rest),
            _ => panic!("a line must begin with `constant`, `linear` or `prepare`: {text}"),
        };
        let (baseline, step) = first_word(rest);
        Self { job: Some(Job { growth, baseline }), step, note }
    }

    /// The request, the command or the call.
    pub(super) fn action(&self) -> &'static str {
        Step::parse(self.step).action
    }
}

/// Reads a file of this folder. It is not compiled in, so a changed job needs no build.
pub(super) fn read_table(name: &str) -> Result<&'static str, String> {
    let text = fs::read_to_string(root().join("tests/measure/interfaces").join(name));
    Ok(text.map_err(|error| format!("{name}: {error}"))?.leak())
}

/// The lines of a table, without comments and empty lines.
pub(super) fn lines(table: &str) -> impl Iterator<Item = &str> {
    table.lines().filter(|line| !line.is_empty() && !line.starts_with('#'))
}

pub(super) fn paragraphs(table: &'static str) -> impl Iterator<Item = Vec<Line>> {
    table.split("\n\n").map(|text| Vec::from_iter(lines(text).map(Line::parse))).filter(|lines| !lines.is_empty())
}

/// The first word, and the rest.
pub(super) fn first_word(text: &str) -> (&str, &str) {
    text.split_once(' ').map_or((text, ""), |(word, rest)| (word, rest.trim_start()))
}
