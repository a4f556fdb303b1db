//! The commands.

mod cluster;
pub(crate) mod directive;
pub(crate) mod environment;
mod explain;
mod gate;
pub(crate) mod ledger;
pub(crate) mod mirror;
pub(crate) mod package;
mod pagination;
mod post;
mod read;
mod subject;
#[cfg(test)]
mod tests;
pub(crate) mod validation;
mod watch;
pub(crate) mod whereabouts;

use std::fs::{self, File};
use std::io::{self, Read};
use std::num::NonZeroU32;
use std::path::Path;
use std::time::Duration;

use anyhow::Context as _;
use clap_complete::Shell;
use encoding_rs_io::DecodeReaderBytesBuilder;
use plimsoll_client::{Client, ConfigError, RetryPolicy};
use serde_json::json;

use self::validation::ValidationCommand;
use crate::arguments::{Arguments, Command, DataCommand, Global, command};
use crate::bench;
use crate::dev;
use crate::failure::Failure;
use crate::import;
use crate::printer::{Notices, Printer};
use crate::{backup, export, migrate, serve, tls};

/// A user waits for the prompt, or a script that reads exit code 3: a node that is not there is given a few seconds, one that says when to
/// come back a minute.
const PATIENCE: RetryPolicy = RetryPolicy {
    base: Duration::from_millis(100),
    cap: Duration::from_secs(10),
    budget: Duration::from_mins(1),
    attempts_max: const { NonZeroU32::new(7).expect("seven is not zero") },
};

/// The timeout of one request of `validation wait` and `where`, whose `--timeout` is that of the whole wait.
const WAIT_CHECK_TIMEOUT: Duration = Duration::from_secs(10);

/// Runs a command.
pub(crate) fn run(arguments: &Arguments, printer: &mut Printer) -> Result<(), Failure> {
    let global = &arguments.global;
    match &arguments.command {
        Command::Completions { shell } => completions(*shell, printer),
        Command::Man { folder } => manual_pages(folder, printer),
        Command::Serve(arguments) => serve::serve(arguments, printer),
        Command::Dev(arguments) => dev::dev(arguments, printer),
        Command::Backup(arguments) => backup::backup(arguments, global, printer),
        Command::Restore(arguments) => backup::restore(arguments, global, printer),
        Command::Migrate(arguments) => migrate::migrate(arguments, printer),
        Command::Export(arguments) => export::export(arguments, printer),
        Command::Tls(command) => tls::tls(command, printer),
        Command::Bench(bench) => bench::run(bench, global, printer),
        Command::Data(command) => {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
            runtime.context("cannot start the runtime")?.block_on(async {
                let client = client_for(command, global, printer.notices())?;
                ask(&client, command, global, printer).await
            })
        }
    }
}

fn client_for(command: &DataCommand, global: &Global, notices: Notices) -> Result<Client, ConfigError> {
    match command {
        DataCommand::Import(_) => global.client(import::RETRY, notices),
        // These two outlast an outage with retries of their own.
        DataCommand::Validation(ValidationCommand::Worker(_)) => global.client(RetryPolicy::never(), notices),
        DataCommand::Validation(ValidationCommand::Wait(_)) => {
            Global { timeout: WAIT_CHECK_TIMEOUT, ..global.clone() }.client(RetryPolicy::never(), notices)
        }
        DataCommand::Where(arguments) if arguments.wait.is_some() => {
            Global { timeout: WAIT_CHECK_TIMEOUT, ..global.clone() }.client(RetryPolicy::never(), notices)
        }
        DataCommand::Where(arguments) => {
            let timeout = arguments.timeout.clamp(Duration::from_millis(1), WAIT_CHECK_TIMEOUT);
            Global { timeout, ..global.clone() }.client(PATIENCE, notices)
        }
        _ => global.client(PATIENCE, notices),
    }
}

/// Runs a command that asks a node.
pub(crate) async fn ask(
    client: &Client,
    command: &DataCommand,
    global: &Global,
    printer: &mut Printer,
) -> Result<(), Failure> {
    match command {
        DataCommand::Where(arguments) => whereabouts::run(client, arguments, printer).await,
        DataCommand::Deployed(arguments) => environment::deployed(client, arguments, printer).await,
        DataCommand::Environments { pages, consistency } => {
            environment::list(client, pages, *consistency, printer).await
        }
        DataCommand::Environment(arguments) => environment::run(client, arguments, printer).await,
        DataCommand::Post(post) => post::post(client, post, printer).await,
        DataCommand::Import(import) => import::import(client, import, global.token(), printer).await,
        DataCommand::Get { artifact_id } => read::get(client, artifact_id, printer).await,
        DataCommand::Cursor(cursor) => read::cursor(client, cursor, printer).await,
        DataCommand::History { artifact_id, pages } => read::history(client, artifact_id, pages, printer).await,
        DataCommand::Explain { artifact_id } => explain::explain(client, artifact_id, printer).await,
        DataCommand::List { status, pages } => read::list(client, status.as_deref(), pages, printer).await,
        DataCommand::Watch { from } => watch::watch(client, from.clone(), printer).await,
        DataCommand::Mirror(arguments) => mirror::mirror(client, arguments, global.token(), printer).await,
        DataCommand::Delete { artifact_id, if_match } => {
            delete(client, artifact_id, if_match.as_deref(), printer).await
        }
        DataCommand::Directive(command) => directive::run(client, command, printer).await,
        DataCommand::Validation(command) => validation::run(client, command, printer).await,
        DataCommand::Push(arguments) => package::push(client, arguments, printer).await,
        DataCommand::Pull { package, folder } => package::pull(client, package, folder, printer).await,
        DataCommand::Packages(arguments) => package::list(client, arguments, printer).await,
        DataCommand::Package { package, delete: true } => package::delete(client, package, printer).await,
        DataCommand::Package { package, delete: false } => package::show(client, package, printer).await,
        DataCommand::Manifest(arguments) => package::manifest(client, arguments, printer).await,
        DataCommand::Events(events) => ledger::events(client, events, printer).await,
        DataCommand::Ledger(command) => ledger::run(client, command, printer).await,
        DataCommand::Status { watch } => cluster::status(client, *watch, printer).await,
        DataCommand::Members => cluster::members(client, printer).await,
        DataCommand::Leave => cluster::leave(client, printer).await,
        DataCommand::Forget { node_id } => cluster::forget(client, node_id, printer).await,
    }
}

async fn delete(
    client: &Client,
    artifact_id: &str,
    if_match: Option<&str>,
    printer: &mut Printer,
) -> Result<(), Failure> {
    client.delete(artifact_id, if_match).await.map_err(Failure::request(format!("retire {artifact_id:?}")))?;
    printer.answer(&json!({"artifact_id": artifact_id, "retired": true}), || format!("retired {artifact_id}"))
}

fn completions(shell: Shell, printer: &mut Printer) -> Result<(), Failure> {
    let mut script = Vec::new();
    clap_complete::generate(shell, &mut command(), "plimsoll", &mut script);
    printer.raw(&script)
}

fn manual_pages(folder: &Path, printer: &mut Printer) -> Result<(), Failure> {
    let write = || {
        fs::create_dir_all(folder)?;
        clap_mangen::generate_to(command(), folder)?;
        fs::read_dir(folder).map(Iterator::count)
    };
    let cannot = |error| Failure::Config { detail: format!("cannot write to {}: {error}", folder.display()) };
    let pages = write().map_err(cannot)?;
    printer.answer(&json!({"pages": pages}), || format!("wrote {pages} pages to {}", folder.display()))
}

/// Whether a file's name stands for standard input.
pub(crate) fn is_standard_input(file: &Path) -> bool {
    file.as_os_str() == "-"
}

/// Opens a file of text, or standard input. It is read as UTF-8, also where its mark says that it is UTF-16, and without the mark.
pub(crate) fn open(file: &Path) -> Result<Box<dyn Read>, Failure> {
    let decode = |bytes: Box<dyn Read>| {
        let decoder =
            DecodeReaderBytesBuilder::new().bom_override(true).strip_bom(true).utf8_passthru(true).build(bytes);
        Box::new(decoder) as Box<dyn Read>
    };
    if is_standard_input(file) {
        return Ok(decode(Box::new(io::stdin().lock())));
    }
    match File::open(file) {
        Ok(opened) => Ok(decode(Box::new(opened))),
        Err(error) => Err(Failure::Config { detail: format!("cannot open {}: {error}", file.display()) }),
    }
}
