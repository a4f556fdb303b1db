//! Internal crate: the binary `plimsoll`, with the node and the commands that talk to nodes.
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
mod migrate;
mod options;
mod own_files;
mod packages;
mod printer;
mod projections;
mod repositories;
mod runtime;
mod serve;
mod validation;
mod version;
mod whereabouts;

use std::process::ExitCode;

use crate::exit::Exit;
use crate::printer::{Format, Lines, Printer, one_line};

/// Writing to a node's store is measured to be 1.3 times as fast with it as with the system's allocator.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    // In pages of 2 MiB a node takes 30 to 40 MiB more, and is not faster. This covers systems that use them unasked; mimalloc's
    // feature `no_thp` keeps it from asking for them before `main`.
    #[cfg(target_os = "linux")]
    let _ = rustix::thread::disable_transparent_huge_pages(true);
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
    // It repeats what was given.
    if std::env::args_os().all(|argument| argument.to_str().is_none_or(|text| one_line(text) == text)) {
        error.exit();
    }
    Printer::standard(Format::Text).remark(Lines::of(error.to_string().trim_end()));
    std::process::exit(error.exit_code())
}
