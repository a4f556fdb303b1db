//! Internal crate: the commands of the binary `plimsoll`. Some run a node, and the others talk to nodes.
//!
//! The data commands are a thin layer over the client crate: arguments in, one request or a few, text or JSON out, and an exit code that a
//! script can act on.

mod arguments;
mod backup;
mod balancer;
mod bench;
mod checkout;
mod cluster;
mod commands;
mod comparison;
mod dev;
mod directives;
mod environments;
mod exit;
mod failure;
#[cfg(test)]
mod fake_node;
mod gate;
mod input;
mod local_node;
mod options;
mod own_files;
mod packages;
mod printer;
mod processes;
mod projections;
mod repositories;
mod runtime;
mod serve;
mod streams;
mod tokens;
mod validation;
mod version;
mod whereabouts;

use std::io::{self, IsTerminal as _, Write as _};
use std::process::ExitCode;

use crate::exit::Exit;
use crate::printer::{Format, Lines, Printer, one_line};

/// Runs the command that the arguments of this process name.
pub fn run() -> ExitCode {
    let arguments = arguments::parse(std::env::args_os()).unwrap_or_else(|error| refuse(&error));
    let mut printer = Printer::standard(arguments.global.output);
    let result = commands::run(&arguments, &mut printer);
    match result.and_then(|()| printer.flush()) {
        Ok(()) => Exit::Done.into(),
        Err(failure) => {
            printer.failure(&failure);
            failure.exit().into()
        }
    }
}

/// Ends the program with what is wrong about the command line, or with the help that was asked for.
fn refuse(error: &clap::Error) -> ! {
    let is_terminal = if error.use_stderr() { io::stderr().is_terminal() } else { io::stdout().is_terminal() };
    // It repeats what was given.
    if !std::env::args_os().all(|argument| argument.to_str().is_none_or(|text| one_line(text) == text)) {
        Printer::standard(Format::Text).remark(Lines::of(error.to_string().trim_end()));
    } else if is_terminal {
        error.exit();
    } else if error.use_stderr() {
        let _ = write!(streams::stderr(), "{error}");
    } else {
        let _ = write!(streams::stdout(), "{error}").and_then(|()| streams::stdout().flush());
    }
    std::process::exit(error.exit_code())
}
