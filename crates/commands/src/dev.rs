//! `plimsoll dev`: a cluster on this machine, and the main job shown on a real trace.

mod follow;
mod node_control;
mod nodes;
mod order;
mod partition;
mod repository;
mod run;
mod show;

use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use clap::{Args, Subcommand};
use futures_util::future::join_all;
use plimsoll_node::EngineKind;
use plimsoll_node::config::LogFormat;
use plimsoll_node::node::{RunningNode, StopError};
use tempfile::TempDir;
use tokio::runtime::Runtime;
use tracing_subscriber::EnvFilter;

use crate::failure::Failure;
use crate::options::Global;
use crate::printer::{Format, Printer};
use crate::runtime::block_on;
use crate::serve::{Signals, descriptors, failed, stop, telemetry};

use node_control::NodeControl;
use order::{Done, Order};
use repository::Repository;
use run::{RunArguments, control};
use show::{LEDGER_NODES_MIN, Stage, Tour};

/// That a node is cut off is part of the show, and so is a conflict: neither is worth a warning.
const LOG: &str = "warn,plimsoll_cluster=error,plimsoll_ledger_cluster=error,\
                   plimsoll_cluster::projection::unacknowledged_feed=off,plimsoll_storage::projection::commit::writer=error";

/// What `dev` takes.
#[derive(Debug, Args)]
pub(crate) struct DevArguments {
    #[command(subcommand)]
    command: Option<DevCommand>,
    /// Also show retries, validation, leader failover and packages. JSON output always includes these steps.
    #[arg(long, conflicts_with = "repository")]
    full_tour: bool,
    /// Follow this git repository for `plimsoll where`. This starts one node, skips the tour, and allows reads without a token.
    ///
    /// Give a URL or any folder of a clone. The clone is never modified.
    #[arg(long, value_name = "URL|PATH", conflicts_with = "nodes")]
    repository: Option<String>,
    /// The number of nodes, each in its own region, from 1 to 9.
    #[arg(long, value_name = "COUNT", default_value_t = 3, value_parser = clap::value_parser!(u8).range(1..=9))]
    nodes: u8,
    /// Keep the data in this folder for the next start. Without it, the data is deleted when the nodes stop.
    ///
    /// Each node gets a subfolder. If the folder is a single node's data directory, the first node uses it.
    #[arg(long, value_name = "DIR")]
    data_dir: Option<PathBuf>,
    /// The address of the first node, on this machine only. The default is 127.0.0.1:7171, or any free port if that one is in use.
    ///
    /// The other nodes use the next ports, or any free ones.
    #[arg(long, value_name = "ADDRESS")]
    listen: Option<SocketAddr>,
    /// The storage engine of new data directories: fjall, redb or sled. By default, the third node uses sled and the others use fjall.
    #[arg(long, value_name = "NAME", value_parser = |text: &str| text.parse::<EngineKind>())]
    engine: Option<EngineKind>,
    /// Origins of web pages that may call the nodes from a browser, such as http://localhost:5173, separated by commas; * for all.
    #[arg(long, value_name = "LIST")]
    cors_origins: Option<String>,
}

#[derive(Debug, Subcommand)]
enum DevCommand {
    /// Run your own tests against three empty regions
    ///
    /// Starts the nodes on free ports and runs your command with PLIMSOLL_URL, PLIMSOLL_URL_EU, PLIMSOLL_URL_US, PLIMSOLL_URL_AP,
    /// PLIMSOLL_TOKEN and PLIMSOLL_READ_TOKEN set. The command can call `plimsoll dev cut`, `heal`, `stop`, `hang`, `start`, `delay`,
    /// `refuse`, `reset` and `token`, which act on these nodes regardless of --url. It can also create API tokens with `plimsoll tokens
    /// create --tenant dev`. At the end, the nodes and their data are removed.
    ///
    /// Exits with your command's exit code. As in a shell, the code is 127 if the command is not found, 126 if it cannot be started, and
    /// 128 plus the number of the signal that ended it.
    #[command(after_help = "\
Examples:
  $ plimsoll dev run -- npm test
  $ plimsoll dev run --cors-origins http://localhost:5173 -- npx playwright test")]
    Run(RunArguments),
    #[command(flatten)]
    Order(Order),
}

impl DevArguments {
    fn node_count(&self) -> usize {
        if self.repository.is_some() { 1 } else { usize::from(self.nodes) }
    }
}

pub(crate) fn run(arguments: &DevArguments, global: &Global, printer: &mut Printer) -> Result<(), Failure> {
    match &arguments.command {
        None => dev(arguments, printer),
        Some(DevCommand::Run(arguments)) => std::process::exit(block_on(run::run(arguments, printer))?),
        Some(DevCommand::Order(order)) => block_on(carry_out(order, global))?.print(printer),
    }
}

async fn carry_out(order: &Order, global: &Global) -> Result<Done, Failure> {
    if let Some(run) = control::enclosing_run() {
        return control::send(run, order.clone()).await;
    }
    match order {
        Order::Cut { region } => partition::cut(global, region).await,
        Order::Heal => partition::heal(global).await,
        Order::Stop { .. } | Order::Hang { .. } | Order::Start { .. } | Order::Delay { .. } | Order::Refuse { .. } | Order::Reset | Order::Token { .. } => Err(Failure::Config {
            detail: "`dev stop`, `hang`, `start`, `delay`, `refuse`, `reset` and `token` work only inside `plimsoll dev run -- COMMAND`, which sets PLIMSOLL_DEV_RUN. \
                     To try them, run: plimsoll dev run -- bash"
                .to_owned(),
        }),
    }
}

/// Starts the nodes, shows the main job, and stays up until it is told to stop.
fn dev(arguments: &DevArguments, printer: &mut Printer) -> Result<(), Failure> {
    let tour = if arguments.full_tour || printer.format() == Format::Json { Tour::Full } else { Tour::Short };
    check_listen(arguments.listen)?;
    descriptors::raise_limit();
    let runtime = Runtime::new().context("cannot start the runtime")?;
    let telemetry = telemetry::begin(EnvFilter::new(LOG), LogFormat::Text, runtime.handle())?;
    let shown = runtime.block_on(async {
        let mut signals = Signals::new().context("cannot take signals")?;
        if let Some(location) = &arguments.repository {
            follow::check(location).await?;
        }
        let data = Data::of(arguments)?;
        let repository = match arguments.node_count() {
            ..LEDGER_NODES_MIN => None,
            _ => Repository::open(data.folder()).await.map_err(|error| Failure::Config {
                detail: format!("cannot create a repository in {}: {error:#}", data.name()),
            })?,
        };
        let mut control = NodeControl::default();
        let result = match nodes::start(arguments, data.folder(), repository.as_ref(), &mut control).await {
            Ok(sites) => {
                let show = async {
                    match arguments.repository {
                        Some(_) => follow::introduce(&sites[0], &data.name(), printer).await,
                        None => Stage::new(sites, &control, repository, tour, printer).play(&data.name()).await,
                    }
                };
                watch(&control, &mut signals, show_and_stay(show)).await
            }
            Err(failure) => Err(failure),
        };
        let running = control.into_running().await;
        stop(stop_all(running), &mut signals).await.and(result)
    });
    telemetry.end(&shown);
    shown
}

/// Runs the show until a signal arrives, or until a node or the show fails.
async fn watch(
    control: &NodeControl,
    signals: &mut Signals,
    show: impl Future<Output = Failure>,
) -> Result<(), Failure> {
    tokio::select! {
        biased;
        // A signal ends the demo successfully, even in the middle of the show.
        _ = signals.next() => Ok(()),
        () = control.failed() => Err(failed()),
        failure = show => Err(failure),
    }
}

/// The secret is printed in every copy of the program, so no other machine may reach the nodes.
fn check_listen(listen: Option<SocketAddr>) -> Result<(), Failure> {
    match listen {
        Some(address) if !address.ip().to_canonical().is_loopback() => Err(Failure::Config {
            detail: format!(
                "cannot listen on {address}: `plimsoll dev` serves this machine only, because its API token is public\n  \
                 For a node that others can reach, use `plimsoll serve` with your own API tokens."
            ),
        }),
        _ => Ok(()),
    }
}

/// The folder for the data of the nodes.
enum Data {
    /// A folder of the user's.
    Kept(PathBuf),
    /// A folder that is deleted on drop.
    Temporary(TempDir),
}

impl Data {
    fn of(arguments: &DevArguments) -> Result<Self, Failure> {
        Ok(match &arguments.data_dir {
            Some(folder) => Self::Kept(folder.clone()),
            None => Self::Temporary(TempDir::with_prefix("plimsoll-dev-").context("cannot create a temporary folder")?),
        })
    }

    fn folder(&self) -> &Path {
        match self {
            Self::Kept(folder) => folder,
            Self::Temporary(folder) => folder.path(),
        }
    }

    /// Its name in messages.
    fn name(&self) -> String {
        match self {
            Self::Kept(folder) => folder.display().to_string(),
            Self::Temporary(_) => "a temporary folder".to_owned(),
        }
    }
}

async fn stop_all(running: Vec<RunningNode>) -> Result<(), StopError> {
    join_all(running.into_iter().map(RunningNode::stop)).await.into_iter().collect()
}

/// Runs the show, and returns only if it fails.
async fn show_and_stay(show: impl Future<Output = Result<(), Failure>>) -> Failure {
    match show.await {
        Ok(()) => std::future::pending().await,
        Err(failure) => failure,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dev_listens_only_on_loopback_addresses() {
        for address in ["0.0.0.0:7171", "[::]:0", "192.0.2.7:7171", "[::ffff:192.0.2.7]:1"] {
            let refused = check_listen(Some(address.parse().unwrap())).unwrap_err();
            assert!(matches!(refused, Failure::Config { detail } if detail.contains("plimsoll serve")), "{address}");
        }
        for address in ["127.0.0.1:0", "127.8.9.10:7171", "[::1]:7171", "[::ffff:127.0.0.1]:1"] {
            assert!(check_listen(Some(address.parse().unwrap())).is_ok(), "{address}");
        }
    }
}
