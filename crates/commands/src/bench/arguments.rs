//! The flags of `plimsoll cluster bench`.

use std::net::SocketAddr;
use std::num::NonZeroU64;
use std::path::PathBuf;
use std::time::Duration;

use clap::{ArgGroup, Args, Subcommand};
use plimsoll_client::Ack;

use super::schedule::Load;

/// `plimsoll cluster bench`.
#[derive(Debug, Args)]
pub(crate) struct BenchArguments {
    /// What to do.
    #[command(subcommand)]
    pub(crate) command: BenchCommand,
}

/// What `plimsoll cluster bench` can do.
#[derive(Debug, Subcommand)]
pub(crate) enum BenchCommand {
    /// Read the versions of random artifacts
    #[command(after_help = "\
Example:
  $ plimsoll cluster bench cursor --max")]
    Cursor(LoadArguments),
    /// Post transitions, one in each request
    ///
    /// The first transition of an artifact opens a ref, the second resolves it, and so on.
    #[command(after_help = "\
Example:
  $ plimsoll cluster bench post --rate 1000 --seconds 60")]
    Post(LoadArguments),
    /// Read versions and post transitions
    #[command(after_help = "\
Example:
  $ plimsoll cluster bench mixed --max --reads 0.99")]
    Mixed(MixedArguments),
    /// Post transitions in batches
    #[command(after_help = "\
Example:
  $ plimsoll cluster bench batch --max --lines 10000")]
    Batch(BatchArguments),
    /// Run a minimal server as a baseline for comparisons
    ///
    /// The server provides the same routes as a node, so the other commands can measure both. It returns a constant for every cursor. It
    /// parses a post, appends it to a file, and answers after an fdatasync, which is shared by all requests that wait for it.
    #[command(after_help = "\
Example:
  $ plimsoll cluster bench floor --data-dir /var/tmp/floor")]
    Floor(FloorArguments),
    /// Compare a node with the minimal server, and check its performance targets
    ///
    /// Rounds alternate between the two servers, and medians are compared. The result is a Markdown table. The command fails if the node
    /// misses a target.
    #[command(after_help = "\
Example:
  $ plimsoll cluster bench floor --data-dir /var/tmp/floor &
  $ plimsoll cluster bench compare --url http://127.0.0.1:7171 --floor http://127.0.0.1:7272")]
    Compare(CompareArguments),
}

/// The flags of one run.
#[derive(Debug, Clone, Args)]
#[command(group(ArgGroup::new("load").required(true).args(["rate", "max", "prepare_only"])))]
pub(crate) struct LoadArguments {
    /// Send this number of requests a second, even if responses are late (open loop). Latency is measured from the scheduled time.
    #[arg(long, value_name = "PER_SECOND")]
    pub(crate) rate: Option<NonZeroU64>,
    /// Send the next request after each response (closed loop). Latency is the service time.
    #[arg(long)]
    pub(crate) max: bool,
    /// The number of connections, each with one request at a time.
    #[arg(long, default_value_t = 64, value_parser = clap::value_parser!(u32).range(1..=10_000))]
    pub(crate) connections: u32,
    /// What the requests are about.
    #[command(flatten)]
    pub(crate) artifacts: ArtifactArguments,
    /// The duration of the measurement.
    #[arg(long, default_value = "10", value_name = "SECONDS", value_parser = seconds)]
    pub(crate) seconds: f64,
    /// How the generator works.
    #[command(flatten)]
    pub(crate) generator: GeneratorArguments,
    /// Send this `Plimsoll-Ack` with each write. With 1, the node does not wait for a second copy.
    #[arg(long, value_name = "N|regions=N")]
    pub(crate) ack: Option<Ack>,
    /// Import the artifacts if they are missing, and exit.
    #[arg(long)]
    pub(crate) prepare_only: bool,
}

/// What the requests are about.
#[derive(Debug, Clone, Args)]
pub(crate) struct ArtifactArguments {
    /// The number of artifacts to choose from. If they are missing, they are imported before the measurement of reads.
    #[arg(long, default_value_t = 100_000, value_parser = clap::value_parser!(u32).range(1..=100_000_000))]
    pub(crate) artifacts: u32,
    /// The number of transitions for each imported artifact.
    #[arg(long, default_value_t = 2, value_parser = clap::value_parser!(u32).range(1..=1_000))]
    pub(crate) transitions: u32,
    /// The namespace of the artifacts, which have the ids `bench/<NAMESPACE>/<number>`.
    #[arg(long, default_value = "load", value_parser = namespace)]
    pub(crate) namespace: String,
}

/// How the generator works.
#[derive(Debug, Clone, Args)]
pub(crate) struct GeneratorArguments {
    /// The time under load before the measurement begins.
    #[arg(long, default_value = "2", value_name = "SECONDS", value_parser = seconds_or_none)]
    pub(crate) warmup: f64,
    /// The number of threads that send requests.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=256))]
    pub(crate) threads: u32,
    /// The seed for the choice of artifacts. Transition ids are new in every run.
    #[arg(long, default_value_t = 1)]
    pub(crate) seed: u64,
}

/// The flags of a mixed run.
#[derive(Debug, Clone, Args)]
pub(crate) struct MixedArguments {
    /// Those of every run.
    #[command(flatten)]
    pub(crate) load: LoadArguments,
    /// The share of reads, from 0 to 1.
    #[arg(long, default_value_t = 0.9, value_parser = share)]
    pub(crate) reads: f64,
}

/// The flags of a run of batches.
#[derive(Debug, Clone, Args)]
pub(crate) struct BatchArguments {
    /// Those of every run.
    #[command(flatten)]
    pub(crate) load: LoadArguments,
    /// The number of transitions in a batch.
    #[arg(long, default_value_t = 1_000, value_parser = clap::value_parser!(u32).range(1..=100_000))]
    pub(crate) lines: u32,
}

/// The flags of a floor.
#[derive(Debug, Clone, Args)]
pub(crate) struct FloorArguments {
    /// The address to listen on.
    #[arg(long, default_value = "127.0.0.1:7272")]
    pub(crate) listen: SocketAddr,
    /// The folder for the file of posts. Use the same disk as the node that you compare.
    #[arg(long, value_name = "DIRECTORY", required_unless_present = "parse_only")]
    pub(crate) data_dir: Option<PathBuf>,
    /// Answer a post as soon as it is parsed, without writing it to a disk.
    #[arg(long, conflicts_with = "data_dir")]
    pub(crate) parse_only: bool,
}

/// The flags of a comparison.
#[derive(Debug, Clone, Args)]
pub(crate) struct CompareArguments {
    /// The URL of `plimsoll cluster bench floor`.
    #[arg(long, default_value = "http://127.0.0.1:7272", value_name = "URL")]
    pub(crate) floor: String,
    /// The number of rounds. Each one measures everything once on both servers.
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u32).range(1..=100))]
    pub(crate) rounds: u32,
    /// The duration of each run. A round has ten runs.
    #[arg(long, default_value = "10", value_name = "SECONDS", value_parser = seconds)]
    pub(crate) seconds: f64,
    /// What the requests are about.
    #[command(flatten)]
    pub(crate) artifacts: ArtifactArguments,
    /// The number of transitions in a batch. The default is that of `plimsoll artifacts import`.
    #[arg(long, default_value_t = 10_000, value_parser = clap::value_parser!(u32).range(1..=100_000))]
    pub(crate) lines: u32,
    /// The number of connections that post batches. An import uses one.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=64))]
    pub(crate) batch_connections: u32,
    /// How the generator works.
    #[command(flatten)]
    pub(crate) generator: GeneratorArguments,
}

impl LoadArguments {
    /// How requests are offered.
    pub(crate) fn offered(&self) -> Load {
        self.rate.map_or(Load::Closed, |rate| Load::Open { rate })
    }
}

impl GeneratorArguments {
    /// The part that is not recorded.
    pub(crate) fn warmup(&self) -> Duration {
        Duration::from_secs_f64(self.warmup)
    }
}

fn seconds(text: &str) -> Result<f64, String> {
    match text.parse::<f64>() {
        Ok(seconds) if (0.01..=86_400.0).contains(&seconds) => Ok(seconds),
        _ => Err("a number of seconds from 0.01 to 86400".to_owned()),
    }
}

fn seconds_or_none(text: &str) -> Result<f64, String> {
    if text == "0" { Ok(0.0) } else { seconds(text) }
}

fn share(text: &str) -> Result<f64, String> {
    match text.parse::<f64>() {
        Ok(share) if (0.0..=1.0).contains(&share) => Ok(share),
        _ => Err("a number from 0 to 1".to_owned()),
    }
}

fn namespace(text: &str) -> Result<String, String> {
    let fits = (1..=32).contains(&text.len());
    if fits && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-' || byte == b'_') {
        Ok(text.to_owned())
    } else {
        Err("1 to 32 letters, digits, - and _".to_owned())
    }
}
