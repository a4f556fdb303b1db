//! `plimsoll serve`: one node, until it is told to stop.
//!
//! This module has the concerns of the process: reading the environment and the file of settings, the log, the runtime, signals. The flags
//! are made from the table of settings, so that each setting has its flag.

pub(crate) mod descriptors;
pub(crate) mod telemetry;
mod watchdog;

use std::ffi::OsString;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context as _, anyhow};
use clap::error::ErrorKind;
use clap::parser::ValueSource;
use clap::{Arg, ArgAction, ArgMatches, Args, Command, FromArgMatches};
use plimsoll_node::config::{self, Config, ConfigError, SETTING_GROUPS, SETTINGS, Setting, Sources};
use plimsoll_node::members_file;
use plimsoll_node::node::{Node, NodeOptions, RunningNode, StartError, StopError};
use plimsoll_node::platform::{LedgerStorage, Platform};
use serde_json::json;
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::time::{sleep, timeout};
use tracing_subscriber::EnvFilter;

use self::telemetry::Telemetry;
use crate::failure::Failure;
use crate::input::read_text;
use crate::printer::Printer;
use crate::{own_files, version};

/// The flag that names the file of settings, and the variable that does.
const FILE: &str = "config";
const FILE_VARIABLE: &str = "PLIMSOLL_CONFIG";

/// The flag for a data directory that was put back.
const RESTORED: &str = "restored";
const RESTORED_VARIABLE: &str = "PLIMSOLL_RESTORED";

/// The flag for a node that has removed members although they were running.
const REUNITE: &str = "reunite";
const REUNITE_VARIABLE: &str = "PLIMSOLL_REUNITE";

/// The flag that only validates the settings.
const CHECK: &str = "check";

/// The flag for a file that takes the place of [`TOKENS_VARIABLE`].
const TOKENS_FILE: &str = "tokens-file";
const TOKENS_FILE_VARIABLE: &str = "PLIMSOLL_TOKENS_FILE";
const TOKENS_VARIABLE: &str = "PLIMSOLL_TOKENS";

/// How often that file is read. Kubernetes changes it without a signal.
const TOKENS_FILE_INTERVAL: Duration = Duration::from_secs(5);

/// What `serve` takes.
#[derive(Debug, Clone)]
pub(crate) struct ServeArguments {
    file: Option<PathBuf>,
    tokens_file: Option<PathBuf>,
    flags: Vec<(&'static str, String)>,
    is_restored: bool,
    reunites: bool,
    only_checks: bool,
}

impl Args for ServeArguments {
    fn augment_args(command: Command) -> Command {
        let file = Arg::new(FILE)
            .long(FILE)
            .value_name("FILE")
            .value_parser(clap::value_parser!(PathBuf))
            .env(FILE_VARIABLE)
            .help("Configuration file in TOML. Its keys are the settings, such as data_dir for --data-dir, and secrets such as [[tokens]].");
        let tokens_file = Arg::new(TOKENS_FILE)
            .long(TOKENS_FILE)
            .value_name("FILE")
            .value_parser(clap::value_parser!(PathBuf))
            .env(TOKENS_FILE_VARIABLE)
            .help("File with the API tokens, in place of PLIMSOLL_TOKENS. One token on each line. A change takes effect within 5 seconds.");
        let restored = Arg::new(RESTORED)
            .long(RESTORED)
            .env(RESTORED_VARIABLE)
            .action(ArgAction::SetTrue)
            .help("Start on a data directory that was restored from a disk snapshot. Use it for the first start only.")
            .long_help(
                "Start on a data directory that was restored from a disk snapshot. The votes in a snapshot are outdated, so the \
                 node joins the ledger as a new voter. Use it for the first start only. It is not needed after `plimsoll restore`.",
            );
        let reunite = Arg::new(REUNITE)
            .long(REUNITE)
            .env(REUNITE_VARIABLE)
            .action(ArgAction::SetTrue)
            .help("Take back the members that this node has removed by mistake. Use it for one start only.")
            .long_help(
                "Take back the members that this node has removed while it was cut off from them. `plimsoll status` says when \
                 that is needed. Both sides keep all their writes. Use it for one start only.",
            );
        let check = Arg::new(CHECK)
            .long(CHECK)
            .action(ArgAction::SetTrue)
            .help("Validate the settings and the files that they name, then exit. This opens no data or ports, so it is safe while a node is running.");
        SETTING_GROUPS.iter().fold(command.args([file, tokens_file, restored, reunite, check]), |command, group| {
            let settings = group.settings.iter().filter(|setting| setting.has_flag);
            command.args(settings.map(|setting| flag(setting).help_heading(group.heading)))
        })
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

fn flag(setting: &Setting) -> Arg {
    let mut sources = format!(" [env: {}]", setting.variable());
    if !setting.default.is_empty() {
        sources.push_str(&format!(" [default: {}]", setting.default));
    }
    let action = if setting.is_list() { ArgAction::Append } else { ArgAction::Set };
    Arg::new(setting.key)
        .long(setting.flag())
        .aliases((setting.key == "seed").then_some("join"))
        .value_name(setting.value)
        .action(action)
        .help(format!("{}{sources}", setting.summary()))
        .long_help(format!("{}{sources}", setting.meaning))
}

impl FromArgMatches for ServeArguments {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let flags = SETTINGS.iter().filter(|setting| setting.has_flag);
        // The global option --cluster-key-file brings its variable along.
        let flags = flags.filter(|setting| matches.value_source(setting.key) == Some(ValueSource::CommandLine));
        let given = |setting: &Setting| {
            let values: Vec<&str> = matches.get_many::<String>(setting.key)?.map(String::as_str).collect();
            Some(values.join(","))
        };
        let flags = flags.filter_map(|setting| Some((setting.key, given(setting)?)));
        let is_restored = matches.get_flag(RESTORED);
        let [file, tokens_file] = [FILE, TOKENS_FILE].map(|name| matches.get_one(name).cloned());
        Ok(Self {
            file,
            tokens_file,
            flags: flags.collect(),
            is_restored,
            reunites: matches.get_flag(REUNITE),
            only_checks: matches.get_flag(CHECK),
        })
    }

    fn update_from_arg_matches(&mut self, _: &ArgMatches) -> Result<(), clap::Error> {
        Err(clap::Error::new(ErrorKind::InvalidSubcommand))
    }
}

/// Serves until SIGTERM or SIGINT. The process has no other use meanwhile.
pub(crate) fn serve(arguments: &ServeArguments, printer: &mut Printer) -> Result<(), Failure> {
    let variables = variables(std::env::vars_os())?;
    let names = variables.iter().map(|(name, _)| name.as_str());
    let refused = |error: ConfigError| Failure::Config { detail: error.to_string() };
    config::refuse_misspelt_variables(names).map_err(refused)?;
    let mut config = load(arguments, &variables)?;
    config.refuse_open_keys().map_err(refused)?;
    // The ledger would later open with the votes of the snapshot, and could vote twice in a term.
    if arguments.is_restored && config.runs_only_projections && plimsoll_node::restore::has_ledger(&config.data_dir) {
        let detail = "--restored, --only: the data directory has a ledger, which also has to learn that it was restored. Start the node \
                      once with --restored alone";
        return Err(Failure::Config { detail: detail.to_owned() });
    }
    let filter = EnvFilter::try_new(&config.log)
        .map_err(|error| Failure::Config { detail: format!("log: {:?} is not a valid filter: {error}", config.log) })?;
    if arguments.only_checks {
        return check(&config, &variables, printer);
    }
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build();
    let runtime = runtime.context("cannot start the runtime")?;
    let telemetry = telemetry::begin(filter, config.log_format, runtime.handle())?;
    for name in config::unknown_variables(variables.iter().map(|(name, _)| name.as_str())) {
        tracing::warn!(name, "ignoring an unknown variable, which is not a setting");
    }
    for warning in config.warnings() {
        tracing::warn!("{warning}");
    }
    descriptors::provide(&mut config)?;
    own_files::keep(&config.data_dir);
    runtime.spawn(watchdog::feed());
    let served = runtime.block_on(run(&config, (arguments, &variables), &telemetry, printer));
    telemetry.end(&served);
    served
}

fn check(config: &Config, variables: &[(String, String)], printer: &mut Printer) -> Result<(), Failure> {
    if let Some(detail) = config.wildcard_advertised() {
        return Err(Failure::Config { detail });
    }
    config.check_files().map_err(|error| failure(&error))?;
    let unknown = config::unknown_variables(variables.iter().map(|(name, _)| name.as_str()));
    let mut warnings = config.warnings();
    warnings.extend(unknown.iter().map(|name| format!("the variable {name} is not a setting, and is ignored")));
    for warning in &warnings {
        printer.remark(format!("warning: {warning}"));
    }
    printer.answer(&json!({"valid": true, "warnings": warnings}), || "The settings are valid.".to_owned())
}

fn load(arguments: &ServeArguments, variables: &[(String, String)]) -> Result<Config, Failure> {
    let file = match &arguments.file {
        None => None,
        Some(path) => Some((path.clone(), read(path)?)),
    };
    let mut variables = variables.to_vec();
    if let Some(path) = &arguments.tokens_file {
        let text = read(path)?;
        let lines = text.lines().filter(|line| !line.trim_start().starts_with('#'));
        variables.retain(|(name, _)| name != TOKENS_VARIABLE);
        variables.push((TOKENS_VARIABLE.to_owned(), lines.collect::<Vec<_>>().join(",")));
    }
    let sources = Sources { file, variables, flags: arguments.flags.clone() };
    Config::load(&sources).and_then(|config| config.refuse_guessable_secrets().map(|()| config)).map_err(|error| {
        let detail = match &arguments.tokens_file {
            Some(path) => error.to_string().replace(&format!("{TOKENS_VARIABLE}:"), &format!("{}:", path.display())),
            None => error.to_string(),
        };
        Failure::Config { detail }
    })
}

fn read(path: &Path) -> Result<String, Failure> {
    read_text(path).map_err(|error| Failure::Config { detail: format!("cannot read {}: {error}", path.display()) })
}

/// Gives the node the API tokens that the settings have now.
fn reload_tokens(node: &RunningNode, arguments: &ServeArguments, variables: &[(String, String)]) {
    match load(arguments, variables) {
        Ok(config) => node.set_tokens(config.tokens),
        Err(error) => node.report_failed_reload(&error.summary()),
    }
}

/// Returns when the file differs from what was `seen` of it.
async fn changed(file: Option<&Path>, seen: &mut Option<blake3::Hash>) {
    let Some(file) = file else { return std::future::pending().await };
    loop {
        sleep(TOKENS_FILE_INTERVAL).await;
        let now = fs::read(file).ok().map(|bytes| blake3::hash(&bytes));
        if std::mem::replace(seen, now) != now {
            return;
        }
    }
}

/// The variables of the process. One of ours that is not Unicode is refused: it was meant to say something.
fn variables(all: impl Iterator<Item = (OsString, OsString)>) -> Result<Vec<(String, String)>, Failure> {
    let mut variables = Vec::new();
    for (name, value) in all {
        match (name.into_string(), value.into_string()) {
            (Ok(name), Ok(value)) => variables.push((name, value)),
            (Ok(name), Err(_)) if name.starts_with("PLIMSOLL_") => {
                return Err(Failure::Config { detail: format!("the value of {name} is not Unicode") });
            }
            (Err(name), _) if name.as_encoded_bytes().starts_with(b"PLIMSOLL_") => {
                return Err(Failure::Config { detail: format!("the name of the variable {name:?} is not Unicode") });
            }
            _ => {}
        }
    }
    Ok(variables)
}

async fn run(
    config: &Config,
    (arguments, variables): (&ServeArguments, &[(String, String)]),
    telemetry: &Telemetry,
    printer: &mut Printer,
) -> Result<(), Failure> {
    let mut signals = Signals::new().context("cannot handle signals")?;
    let mut hangup = signal(SignalKind::hangup()).context("cannot handle signals")?;
    let mut node = start(config, arguments, telemetry).await.map_err(|error| failure(&error))?;
    // A program that started the node on port 0 needs the URL; the log is for the operator.
    let url = node.url();
    printer.answer(&json!({"url": url}), || format!("serving at {url}"))?;
    printer.flush()?;
    watchdog::report_start();
    let mut seen = None;
    // What has ended by itself is stopped too, for the rest of it.
    let told = loop {
        tokio::select! {
            biased;
            name = signals.next() => break Some(name),
            _ = hangup.recv() => {
                tracing::info!("SIGHUP: reloading the cluster key, the certificates and the API tokens; other settings need a restart");
                node.reload();
                reload_tokens(&node, arguments, variables);
            }
            () = changed(arguments.tokens_file.as_deref(), &mut seen) => reload_tokens(&node, arguments, variables),
            () = node.ended() => break None,
        }
    };
    if told == Some(TERMINATE) && !config.drain.is_zero() {
        tracing::info!(
            signal = TERMINATE,
            drain_s = config.drain.as_secs(),
            "draining: /readyz reports that the node is stopping, and new requests are still served"
        );
        node.drain();
        // A second signal is meant.
        let _ = timeout(config.drain, signals.next()).await;
    }
    match told {
        Some(signal) => tracing::info!(signal, "stopping"),
        None => tracing::error!("the node has failed; stopping"),
    }
    let stopping = async {
        if let Some(time_max) = config.time_to_leave().filter(|_| told.is_some()) {
            node.leave_before_stop(time_max).await;
        }
        node.stop().await
    };
    stop(stopping, &mut signals).await?;
    match told {
        Some(_) => {
            tracing::info!("stopped");
            Ok(())
        }
        None => Err(failed()),
    }
}

/// Waits for a node, or several, to stop; a signal meanwhile ends the waiting.
pub(crate) async fn stop(
    stopping: impl Future<Output = Result<(), StopError>>,
    signals: &mut Signals,
) -> Result<(), Failure> {
    tokio::select! {
        biased;
        stopped = stopping => stopped.map_err(|error| Failure::Other(error.into())),
        signal = signals.next() => Err(Failure::Other(anyhow!("second {signal}: stopped without waiting for open requests"))),
    }
}

/// A node that ended without being told to.
pub(crate) fn failed() -> Failure {
    Failure::Other(anyhow!("the node has failed; see its log"))
}

async fn start(config: &Config, arguments: &ServeArguments, telemetry: &Telemetry) -> Result<RunningNode, StartError> {
    let is_restored = arguments.is_restored;
    let mut platform = Platform::real(config).await?;
    platform.is_restored = is_restored;
    platform.log_lines_lost = telemetry.lines_lost();
    // The node can run without a ledger that does not open, but then neither plane would learn that it was restored.
    let lacks_ledger = platform.ledger.is_none() && !config.runs_only_projections;
    if is_restored
        && lacks_ledger
        && let Some(directory) = &platform.directory
    {
        platform.ledger = Some(LedgerStorage::over(directory.open_ledger()?));
    }
    let legacy = members_file::read(&config.data_dir)?;
    let engine = platform.directory.as_ref().map_or("none", |directory| directory.kind().name());
    let mut options = NodeOptions::real(config).await?;
    options.commit = version::COMMIT;
    if let Some(cluster) = &mut options.cluster {
        cluster.legacy = legacy;
        cluster.reunites = arguments.reunites;
    }
    if config.runs_only_projections {
        tracing::info!(
            "running only the projection store: the ledger, the packages, the repositories and gRPC stay closed"
        );
    }
    let node = Node::start(options, platform).await?;
    node.hand_out_program();
    if node.peer_address().is_some() {
        members_file::remove(&config.data_dir);
    }
    tracing::info!(
        url = %node.url(),
        node = %node.node_id(),
        engine,
        format = node.format().number(),
        data_dir = %config.data_dir.display(),
        version = env!("CARGO_PKG_VERSION"),
        commit = version::COMMIT,
        "serving"
    );
    if let Some(address) = node.grpc_addr() {
        tracing::info!(%address, "serving gRPC");
    }
    Ok(node)
}

/// What the operator has to correct is a matter of configuration; what passes by itself is not.
pub(crate) fn failure(error: &StartError) -> Failure {
    match error {
        StartError::Listen { source, .. } if source.kind() == io::ErrorKind::AddrInUse => Failure::Passing {
            detail: format!(
                "{error}\n  Stop the program that uses this address, or choose another one with --listen, --peer-listen or --grpc-listen."
            ),
        },
        error if error.may_pass() => Failure::Passing { detail: error.to_string() },
        StartError::Directory(_)
        | StartError::Format(_)
        | StartError::Listen { .. }
        | StartError::Cluster(_)
        | StartError::Members(_)
        | StartError::Bucket(_)
        | StartError::SecretFile { .. }
        | StartError::Https(_)
        | StartError::Tls(_) => Failure::Config { detail: error.to_string() },
        StartError::Address(_) | StartError::Thread(_) | StartError::Entropy => Failure::Other(anyhow!("{error}")),
    }
}

/// The signal by which supervisors stop a node.
const TERMINATE: &str = "SIGTERM";

/// Under npm, one Ctrl-C arrives several times: from the terminal, and from each parent that passes it on.
const INTERRUPT_ECHO_MAX: Duration = Duration::from_millis(250);

/// The signals that stop a node.
pub(crate) struct Signals {
    terminate: Signal,
    interrupt: Signal,
    interrupted_at: Option<Instant>,
}

impl Signals {
    pub(crate) fn new() -> io::Result<Self> {
        Ok(Self {
            terminate: signal(SignalKind::terminate())?,
            interrupt: signal(SignalKind::interrupt())?,
            interrupted_at: None,
        })
    }

    /// The name of the next one.
    pub(crate) async fn next(&mut self) -> &'static str {
        loop {
            tokio::select! {
                biased;
                _ = self.terminate.recv() => return TERMINATE,
                _ = self.interrupt.recv() => {}
            }
            if self.interrupted_at.is_none_or(|at| at.elapsed() > INTERRUPT_ECHO_MAX) {
                self.interrupted_at = Some(Instant::now());
                return "SIGINT";
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::ffi::OsStringExt as _;

    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        serve: ServeArguments,
    }

    #[test]
    fn every_setting_but_secrets_has_its_flag() {
        for setting in SETTINGS {
            let flag = format!("--{}", setting.flag());
            let parsed = Line::try_parse_from(["serve", &flag, "x"]);
            assert_eq!(parsed.is_ok(), setting.has_flag, "{flag}");
            if let Ok(line) = parsed {
                assert_eq!(line.serve.flags, [(setting.key, "x".to_owned())]);
            }
        }
    }

    #[test]
    fn the_help_names_each_variable_and_default() {
        // However wide the terminal is, lines break between words.
        let help = <Line as clap::CommandFactory>::command().render_long_help().to_string();
        let help = help.split_whitespace().collect::<Vec<_>>().join(" ");
        for part in ["--data-dir <PATH>", "PLIMSOLL_MAX_DRIFT_MS", "[default: 127.0.0.1:7171]", "PLIMSOLL_CONFIG"] {
            assert!(help.contains(part), "{part} is not in {help}");
        }
    }

    #[test]
    fn a_missing_config_file_is_a_configuration_error() {
        let parent = tempfile::tempdir().unwrap();
        let arguments = ServeArguments {
            file: Some(parent.path().join("none.toml")),
            tokens_file: None,
            flags: Vec::new(),
            is_restored: false,
            reunites: false,
            only_checks: false,
        };
        let failure = load(&arguments, &[]).unwrap_err();
        assert!(matches!(&failure, Failure::Config { detail } if detail.contains("none.toml")), "{failure:?}");
    }

    #[test]
    fn a_non_unicode_variable_is_refused_only_if_it_has_the_plimsoll_prefix() {
        let not_unicode = || OsString::from_vec(vec![0xff]);
        let others =
            [("LANG".into(), not_unicode()), (not_unicode(), "x".into()), ("PLIMSOLL_LISTEN".into(), "x".into())];
        let expected = vec![("PLIMSOLL_LISTEN".to_owned(), "x".to_owned())];
        assert_eq!(variables(others.into_iter()).unwrap(), expected);
        let value = variables([("PLIMSOLL_TOKENS".into(), not_unicode())].into_iter()).unwrap_err();
        assert!(matches!(value, Failure::Config { detail } if detail.contains("PLIMSOLL_TOKENS")));
        let name = OsString::from_vec(b"PLIMSOLL_\xff".to_vec());
        assert!(matches!(variables([(name, "x".into())].into_iter()), Err(Failure::Config { .. })));
    }
}
