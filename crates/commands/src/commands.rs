//! Runs the command that the command line names.

use std::fs;
use std::num::NonZeroU32;
use std::path::Path;
use std::time::Duration;

use clap_complete::Shell;
use plimsoll_client::{Client, RetryPolicy};
use serde_json::json;

use crate::arguments::{
    Arguments, ArtifactsCommand, ArtifactsRequest, ClusterCommand, ClusterRequest, Command, DataCommand,
    EnvironmentsCommand, PackagesCommand, RepositoriesCommand, command,
};
use crate::cluster::{compacting, forgetting, forming, ledger, members, tls};
use crate::comparison::CompareArguments;
use crate::failure::Failure;
use crate::options::Global;
use crate::printer::{Notices, Printer};
use crate::projections::{
    conflicts, delete, explain, export, history, import, list, mirror, post, read, set, track, undelete, watch, writes,
};
use crate::runtime::block_on;
use crate::validation::{self, ValidationCommand};
use crate::whereabouts::WhereArguments;
use crate::{
    backup, bench, comparison, dev, directives, environments, local_node, packages, repositories, serve, tokens,
    whereabouts,
};

/// A user waits for the prompt, or a script that reads exit code 3: an address where no server listens is given a few seconds, and any other
/// failure a minute.
const PATIENCE: RetryPolicy = RetryPolicy {
    base: Duration::from_millis(100),
    cap: Duration::from_secs(10),
    budget: Duration::from_mins(1),
    attempts_max: const { NonZeroU32::new(7).expect("seven is not zero") },
};

/// For commands whose node does the waiting itself. The retries only cover a node that is just starting.
const SHORT_PATIENCE: RetryPolicy = RetryPolicy { budget: Duration::from_secs(10), ..PATIENCE };

/// The timeout of one request of `validation wait` and `where`, whose `--timeout` is that of the whole wait.
const WAIT_CHECK_TIMEOUT: Duration = Duration::from_secs(10);

/// Runs a command.
pub(crate) fn run(arguments: &Arguments, printer: &mut Printer) -> Result<(), Failure> {
    let global = &arguments.global;
    match &arguments.command {
        Command::Completions { shell } => completions(*shell, printer),
        Command::Man { folder } => manual_pages(folder, printer),
        Command::Serve(arguments) => serve::serve(arguments, printer),
        Command::Dev(arguments) => dev::run(arguments, global, printer),
        Command::Backup(arguments) => backup::backup(arguments, &global.as_operator()?, printer),
        Command::Restore(arguments) => backup::restore(arguments, global, printer),
        Command::Artifacts(ArtifactsCommand::Export(arguments)) => export::export(arguments, printer),
        Command::Artifacts(ArtifactsCommand::Request(request)) => block_on(async {
            let client = client_for_artifacts(request, global, printer.notices())?;
            ask_artifacts(&client, request, global, printer).await
        }),
        Command::Cluster(ClusterCommand::Key { out }) => forming::key(out.as_deref(), printer),
        Command::Cluster(ClusterCommand::Tls(command)) => tls::tls(command, printer),
        Command::Cluster(ClusterCommand::Bench(bench)) => bench::run(bench, global, printer),
        Command::Cluster(ClusterCommand::Request(request)) => block_on(async {
            let client = client_for_cluster(request, global, printer.notices())?;
            ask_cluster(&client, request, printer).await
        }),
        Command::Data(
            command @ (DataCommand::Where(WhereArguments { local: true, .. })
            | DataCommand::Compare(CompareArguments { local: true, .. })),
        ) => block_on(local_node::with_client(async |client| ask(client, command, printer).await)),
        Command::Data(command) => block_on(async {
            let client = client_for(command, global, printer.notices())?;
            let client = if works_across_nodes(command) { client } else { client.sticky() };
            ask(&client, command, printer).await
        }),
    }
}

fn client_for(command: &DataCommand, global: &Global, notices: Notices) -> Result<Client, Failure> {
    match command {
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
        DataCommand::Tokens(_) => global.as_operator()?.client(SHORT_PATIENCE, notices),
        DataCommand::Status { wait: Some(_), .. } => global.as_operator()?.client(RetryPolicy::never(), notices),
        DataCommand::Status { .. } => global.as_operator()?.client(PATIENCE, notices),
        _ => global.client(PATIENCE, notices),
    }
}

/// Whether each request of a command may go to another node. The other commands build on earlier responses, which a node that lags would
/// contradict, so they stay with one node behind a load balancer.
const fn works_across_nodes(command: &DataCommand) -> bool {
    matches!(
        command,
        DataCommand::Packages { command: Some(PackagesCommand::Push(_)), .. }
            | DataCommand::Validation(ValidationCommand::Worker(_))
    )
}

/// As in [`works_across_nodes`], only the commands that follow changes may go from node to node.
fn client_for_artifacts(request: &ArtifactsRequest, global: &Global, notices: Notices) -> Result<Client, Failure> {
    Ok(match request {
        ArtifactsRequest::Watch(_) | ArtifactsRequest::Mirror(_) => global.client(PATIENCE, notices)?,
        ArtifactsRequest::Import(_) => global.client(import::RETRY, notices)?.sticky(),
        _ => global.client(PATIENCE, notices)?.sticky(),
    })
}

fn client_for_cluster(request: &ClusterRequest, global: &Global, notices: Notices) -> Result<Client, Failure> {
    Ok(match request {
        ClusterRequest::Events(_) => global.client(PATIENCE, notices)?,
        ClusterRequest::Init => global.as_operator()?.client(SHORT_PATIENCE, notices)?.sticky(),
        _ => global.as_operator()?.client(PATIENCE, notices)?.sticky(),
    })
}

/// Runs a command that asks a node.
pub(crate) async fn ask(client: &Client, command: &DataCommand, printer: &mut Printer) -> Result<(), Failure> {
    match command {
        DataCommand::Where(arguments) => whereabouts::run(client, arguments, printer).await,
        DataCommand::Compare(arguments) => comparison::run(client, arguments, printer).await,
        DataCommand::Repositories { command: Some(RepositoriesCommand::List { pages }), .. }
        | DataCommand::Repositories { command: None, pages } => repositories::list(client, pages, printer).await,
        DataCommand::Deployed(arguments) => environments::deployed(client, arguments, printer).await,
        DataCommand::Environments { command: Some(command), .. } => ask_environments(client, command, printer).await,
        DataCommand::Environments { command: None, pages, consistency } => {
            environments::list(client, pages, *consistency, printer).await
        }
        DataCommand::Track(arguments) => track::track(client, arguments, printer).await,
        DataCommand::Get { artifact_id, as_of } => read::get(client, artifact_id, *as_of, printer).await,
        DataCommand::History(arguments) => history::history(client, arguments, printer).await,
        DataCommand::List(arguments) => list::list(client, arguments, printer).await,
        DataCommand::Set(arguments) => set::set(client, arguments, printer).await,
        DataCommand::Directives(command) => directives::run(client, command, printer).await,
        DataCommand::Validation(command) => validation::run(client, command, printer).await,
        DataCommand::Packages { command: Some(command), .. } => ask_packages(client, command, printer).await,
        DataCommand::Packages { command: None, list } => packages::list(client, list, printer).await,
        DataCommand::Status { watch, all, wait, members: size } => {
            let listing = if *all { members::Listing::All } else { members::Listing::Short };
            match wait.map(Duration::from_secs) {
                Some(time_max) => {
                    members::wait_until_sound(client, time_max, size.unwrap_or(1), listing, printer).await
                }
                None => members::status(client, *watch, listing, printer).await,
            }
        }
        DataCommand::Tokens(command) => tokens::run(client, command, printer).await,
    }
}

pub(crate) async fn ask_artifacts(
    client: &Client,
    request: &ArtifactsRequest,
    global: &Global,
    printer: &mut Printer,
) -> Result<(), Failure> {
    match request {
        ArtifactsRequest::Post(post) => post::post(client, post, printer).await,
        ArtifactsRequest::Cursor(cursor) => read::cursor(client, cursor, printer).await,
        ArtifactsRequest::Watch(arguments) => watch::watch(client, arguments, printer).await,
        ArtifactsRequest::Explain { artifact_id } => explain::explain(client, artifact_id, printer).await,
        ArtifactsRequest::Conflicts(pages) => conflicts::conflicts(client, pages, printer).await,
        ArtifactsRequest::Delete(arguments) => delete::delete(client, arguments, printer).await,
        ArtifactsRequest::Undelete(arguments) => undelete::undelete(client, arguments, printer).await,
        ArtifactsRequest::Writes(command) => writes::run(client, command, printer).await,
        ArtifactsRequest::Mirror(arguments) => mirror::mirror(client, arguments, &global.token(), printer).await,
        ArtifactsRequest::Import(import) => import::import(client, import, &global.token(), printer).await,
    }
}

pub(crate) async fn ask_cluster(
    client: &Client,
    request: &ClusterRequest,
    printer: &mut Printer,
) -> Result<(), Failure> {
    match request {
        ClusterRequest::Init => forming::init(client, printer).await,
        ClusterRequest::Members => members::members(client, printer).await,
        ClusterRequest::Leave => members::leave(client, printer).await,
        ClusterRequest::Forget(arguments) => forgetting::run(client, arguments, printer).await,
        ClusterRequest::Ledger(command) => ledger::run(client, command, printer).await,
        ClusterRequest::Events(events) => ledger::events(client, events, printer).await,
        ClusterRequest::Compact => compacting::run(client, printer).await,
    }
}

async fn ask_environments(
    client: &Client,
    command: &EnvironmentsCommand,
    printer: &mut Printer,
) -> Result<(), Failure> {
    match command {
        EnvironmentsCommand::List { pages, consistency } => {
            environments::list(client, pages, *consistency, printer).await
        }
        EnvironmentsCommand::Get { name, consistency } => environments::show(client, name, *consistency, printer).await,
        EnvironmentsCommand::History { name, pages, consistency } => {
            environments::history(client, name, pages, *consistency, printer).await
        }
        EnvironmentsCommand::Delete { name } => environments::delete(client, name, printer).await,
    }
}

async fn ask_packages(client: &Client, command: &PackagesCommand, printer: &mut Printer) -> Result<(), Failure> {
    match command {
        PackagesCommand::List(arguments) => packages::list(client, arguments, printer).await,
        PackagesCommand::Get { package } => packages::show(client, package, printer).await,
        PackagesCommand::Delete { package } => packages::delete(client, package, printer).await,
        PackagesCommand::Push(arguments) => packages::push(client, arguments, printer).await,
        PackagesCommand::Pull(arguments) => packages::pull(client, arguments, printer).await,
        PackagesCommand::Manifest(arguments) => packages::manifest(client, arguments, printer).await,
    }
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
