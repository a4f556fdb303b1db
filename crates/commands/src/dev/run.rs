//! `plimsoll dev run`: runs the user's command against three empty regions, into which the command can inject faults.
//!
//! The nodes are threads of this process, so they cannot outlive it. `cluster` owns them, and `control` brings it the orders of
//! `plimsoll dev cut`, `heal` and the other faults.

mod cluster;
mod command;
pub(super) mod control;
mod distance;
mod environment;
mod issuer;
mod node_setup;
mod refusals;
mod settling;

use std::ffi::OsString;
use std::fs::Permissions;
use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use clap::Args;
use tokio::process::Command;
use tracing_subscriber::EnvFilter;

use self::cluster::Cluster;
use self::command::{Interrupts, UserCommand, Watchdog, code_of_signal};
use self::control::Control;
use self::issuer::Issuer;
use crate::failure::Failure;
use crate::printer::Printer;
use crate::serve::descriptors;

/// The warnings of the nodes would only describe the faults that the test has asked for.
const LOG: &str = "error,openraft=off,plimsoll_cluster::projection::unacknowledged_feed=off";

/// The exit codes of a shell for a command that it cannot start.
const NOT_EXECUTABLE: i32 = 126;
const NOT_FOUND: i32 = 127;

#[derive(Debug, Args)]
pub(super) struct RunArguments {
    /// Origins of web pages that may call the nodes from a browser, such as http://localhost:5173, separated by commas; * for all.
    #[arg(long, value_name = "LIST")]
    cors_origins: Option<String>,
    /// A TOML file with your own [[issuers.rules]], which give the users of `plimsoll dev token` their rights in the tenant dev.
    /// It can begin with `combine_rules = true`.
    #[arg(long, value_name = "FILE")]
    rules: Option<PathBuf>,
    /// The program and its arguments. They are not interpreted by a shell.
    #[arg(required = true, trailing_var_arg = true, value_name = "COMMAND")]
    command: Vec<OsString>,
}

/// Returns the exit code of the command, once everything is cleaned up.
pub(super) async fn run(arguments: &RunArguments, printer: &mut Printer) -> Result<i32, Failure> {
    tracing_subscriber::fmt()
        .with_env_filter(EnvFilter::new(LOG))
        .with_writer(crate::streams::stderr)
        .with_ansi(false)
        .init();
    let mut interrupts = Interrupts::listen().context("cannot handle signals")?;
    let control = Control::open().await?;
    let folder = tempfile::Builder::new().prefix("plimsoll-dev-").permissions(Permissions::from_mode(0o700)).tempdir();
    let folder = folder.context("cannot create a temporary folder")?;
    let mut watchdog = Watchdog::start(control.name(), folder.path());
    let issuer = Issuer::start().await?;
    let settings = issuer.settings(arguments.rules.as_deref())?;
    let mut cluster = Cluster::prepare(folder.path(), arguments.cors_origins.as_deref(), issuer, &settings)?;

    let running = async {
        tokio::select! {
            biased;
            // After a signal, the command must not start.
            signal = interrupts.next() => return Ok(code_of_signal(signal.as_raw())),
            formed = cluster.form() => formed?,
        }
        let (program, rest) = arguments.command.split_first().context("there is no command")?;
        let mut command = Command::new(program);
        environment::set(command.args(rest), &cluster, &control, folder.path())?;
        let command = match UserCommand::spawn(command, control.name(), &mut watchdog).await {
            Ok(command) => command,
            Err(error) => return Ok(report_failed_start(program.as_ref(), &error, printer)),
        };
        // Only now, so that the command inherits the user's own limit.
        descriptors::raise_limit();
        tokio::select! {
            biased;
            // Once the command has ended, no process waits for an order that is under way.
            code = command.finish(&mut interrupts) => Ok(code.context("cannot wait for the command")?),
            never = control.serve(&mut cluster) => match never {},
        }
    };
    let outcome = running.await;

    cluster.end().await;
    if let Err(error) = folder.close() {
        printer.remark(format!("warning: cannot delete the data of the nodes: {error}"));
    }
    watchdog.dismiss().await;
    outcome
}

/// Returns the exit code.
fn report_failed_start(program: &Path, error: &io::Error, printer: &mut Printer) -> i32 {
    let mut detail = format!("cannot run {program:?}: {error}");
    if program.to_string_lossy().contains(' ') {
        detail.push_str(". Give each argument separately, or use sh -c");
    }
    printer.failure(&Failure::Missing { detail });
    if error.kind() == io::ErrorKind::NotFound { NOT_FOUND } else { NOT_EXECUTABLE }
}
