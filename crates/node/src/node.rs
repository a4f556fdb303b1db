//! Starts a node: opens the two planes, builds the kernel over them, and then starts the products and the servers.

use std::mem::take;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::{LocalBoxFuture, OptionFuture, join as join_pair};
use plimsoll_cluster::clock::NodeClock;
use plimsoll_cluster::cluster::{Cluster, ClusterTasks};
use plimsoll_cluster::managed_tokens::TokenStore;
use plimsoll_cluster::net::Network;
use plimsoll_domain::id::NodeId;
use plimsoll_domain::split_mix::SplitMix64;
use plimsoll_ledger_cluster::blobs::Bucket;
use plimsoll_ledger_cluster::consensus::Consensus;
use plimsoll_ledger_cluster::ledger_member::LedgerMember;
use plimsoll_ledger_server::ledger::behind_mark::BehindMark;
use plimsoll_ledger_server::ledger::node_ledger::NodeLedger;
use plimsoll_server::http::access::Access;
use plimsoll_server::http::app::{App, Inner, RequestState};
use plimsoll_server::http::issuers::{self, Issuers};
use plimsoll_server::http::middleware::Api;
use plimsoll_server::http::rate_limits::RateLimits;
use plimsoll_server::http::remote_server::Dialer;
use plimsoll_server::http::server::{self, Server};
use plimsoll_server::metrics::Metrics;
use plimsoll_server::projections::plane::ProjectionSettings;
use plimsoll_server::tasks::connections::ServerTask;
pub use plimsoll_server::tasks::error::StopError;
use plimsoll_server::tasks::supervisor::Supervisor;
use plimsoll_server::tasks::writer::WriterTask;
use plimsoll_storage::StoredIdentity;
use plimsoll_storage::directory::Directory;
use plimsoll_storage::format::{self, FormatError};
use plimsoll_storage::options::Options;
use plimsoll_storage::projection::Projections;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use crate::backup::{self, empty_ledger, restore_marks};
use crate::cluster::ledger_tasks::{self, Peers};
use crate::cluster::state::OverviewSettings;
pub use crate::error::StartError;
pub use crate::node_options::{AccessOptions, HttpOptions, NodeOptions, ProductOptions, ProjectionOptions};
use crate::platform::{Platform, Writing};
use crate::products::{Products, Settings};
use crate::reloading::Reloader;
use crate::routes::{self, ROUTES};
pub use crate::running_node::RunningNode;
use plimsoll_ledger_server::validation::stovepipe::server::GrpcServer;

use crate::setup::cluster_keys;

/// See [`ProjectionOptions::has_small_batches`].
const SMALL_GROUP_WRITES: usize = 8;

/// Starts nodes.
#[derive(Debug, Clone, Copy)]
pub struct Node;

impl Node {
    /// Starts a node on the current runtime, which must drive timers and, for real sockets, I/O. It serves when this returns.
    pub fn start(options: NodeOptions, platform: Platform) -> LocalBoxFuture<'static, Result<RunningNode, StartError>> {
        // Without the box, each program that starts a node would compile all that `start` calls.
        Box::pin(start(options, platform))
    }
}

async fn start(mut options: NodeOptions, mut platform: Platform) -> Result<RunningNode, StartError> {
    if options.runs_only_projections {
        options.products = ProductOptions::default();
        platform = Platform { ledger: None, blobs: None, bucket: None, grpc_listener: None, ..platform };
    }
    // From here on, only the checks of certificates see the machine's clock.
    let clock = NodeClock::start(platform.wall_clock);
    platform.wall_clock = clock.as_wall_clock();
    let local_addr = platform.listener.local_addr().map_err(StartError::Address)?;
    let random = SplitMix64::new(platform.seed);
    let grpc = platform
        .grpc_listener
        .take()
        .map(|listener| GrpcServer::new(listener, platform.https.clone(), clock.as_wall_clock()));
    let grpc = grpc.transpose().map_err(StartError::Address)?;
    let mut supervisor = Supervisor::default();
    let keys = cluster_keys(options.access.cluster_key_file.as_deref())?;

    let (projections, writer) =
        open_store(&store_options(&options.projections, &platform, &clock), &platform, &random)?;
    if !options.runs_only_projections {
        empty_ledger::remove_note(&projections).await;
    }
    let member = Arc::new(LedgerMember::default());
    let joining = join(&options, platform.peers.take(), &projections, &member, &clock, local_addr, &random);
    let (cluster, cluster_tasks) = joining.await?.unzip();
    begin_run_if_alone(&projections, cluster.as_ref(), random.draw()).await;
    let lacks_peer_port = cluster.is_none() && is_of_cluster(&projections)?;
    begin_upgrade(&projections, cluster.is_none() && !lacks_peer_port).await;

    let alone = Peers::alone(projections.identity().node, &options.region, &clock, lacks_peer_port);
    let peers = cluster.as_ref().map_or(alone, |cluster| Peers::Members(cluster, &member));
    let (ledger, ledger_tasks) =
        ledger_tasks::start(&mut platform, peers, &mut supervisor, random.draw()).await.unzip();

    let (stop, stopping) = watch::channel(false);
    let planes = Planes { projections, clock, cluster, ledger, member, lacks_peer_port };
    let app = kernel(planes, &options, &platform, &supervisor, stopping)?;
    if let Some(keys) = &keys {
        app.access.set_cluster_keys(keys);
    }
    start_kernel_tasks(&app, &mut supervisor, &platform);
    if platform.is_restored {
        supervisor.spawn_essential(backup::tokens::log_after_snapshot(app.clone()));
    }

    let reloader = start_reloader(&app, &mut supervisor, &options);
    let settings = product_settings(&app, &mut options, &mut platform);
    let products = Arc::new(Products::start(&app, &mut supervisor, settings).map_err(FormatError::Read)?);

    let api = routes::api(ROUTES.mount(&app, &products), &app, &products, &options.http.cors_origins, random.draw());
    start_proxy(&app, &api, &mut supervisor);
    let grace = options.http.shutdown_grace;
    let server = Server { api, app: app.clone(), date_header: platform.date_header, grace };
    let http = server::serve(platform.listener, server, options.http.connections_max);
    let grpc_addr = grpc.as_ref().map(|grpc| grpc.local_addr);
    let grpc = OptionFuture::from(grpc.map(|grpc| grpc.serve(Arc::clone(&products.validation), grace)));
    Ok(RunningNode {
        local_addr,
        grpc_addr,
        identity: app.projections.identity(),
        format: app.projections.format(),
        app,
        overview: Arc::clone(&products.overview),
        reloader,
        stop,
        server: ServerTask::spawn(join_pair(http, grpc).map(drop)),
        cluster_tasks,
        ledger_tasks,
        supervisor,
        blobs: products.packages.blobs.clone(),
        writer,
        directory: platform.directory,
    })
}

/// The parts of a node that run before its kernel is built.
struct Planes {
    projections: Projections,
    clock: NodeClock,
    cluster: Option<Cluster>,
    ledger: Option<Consensus>,
    member: Arc<LedgerMember>,
    lacks_peer_port: bool,
}

fn kernel(
    planes: Planes,
    options: &NodeOptions,
    platform: &Platform,
    supervisor: &Supervisor,
    stopping: watch::Receiver<bool>,
) -> Result<App, StartError> {
    let Planes { projections, clock, cluster, ledger, member, lacks_peer_port } = planes;
    let runs_only_projections = options.runs_only_projections;
    let directory = platform.directory.as_ref().map(Directory::path);
    let managed_tokens = managed_tokens(&projections, cluster.as_ref())?;
    let access = access(&options.access, &clock, &managed_tokens);
    let ledger = NodeLedger {
        is_lost: ledger.is_none() && directory.is_some() && !runs_only_projections,
        is_closed: runs_only_projections && directory.is_some_and(Directory::has_ledger),
        behind_mark: Arc::new(BehindMark::open(directory, ledger.as_ref())),
        consensus: ledger,
        member,
    };
    Ok(App::new(Inner {
        own_settings: cluster.as_ref().map(Cluster::own_settings).unwrap_or_default(),
        projections,
        region: options.region.clone(),
        clock,
        cluster,
        ledger: Some(Arc::new(ledger)),
        lacks_peer_port,
        is_drill: directory.is_some_and(restore_marks::is_drill),
        access,
        managed_tokens,
        https: platform.https.clone(),
        rate_limits: RateLimits::new(options.http.rate),
        metrics: Metrics::new(ROUTES.measured()),
        health: Arc::clone(&supervisor.health),
        runs_only_projections,
        stopping,
        draining: false.into(),
        log_lines_lost: Arc::clone(&platform.log_lines_lost),
        free_bytes: Arc::clone(&platform.free_bytes),
        reserve_bytes: options.projections.reserve_bytes,
        requests: RequestState::new(options.http.connections_max),
    }))
}

fn access(options: &AccessOptions, clock: &NodeClock, managed: &TokenStore) -> Access {
    let issuers = Issuers::new(options.issuers.clone(), clock.as_latest_clock());
    Access::new(options.tokens.clone(), options.anonymous.clone())
        .with_open_projections(options.anonymous_projections.clone())
        .with_issuers(Arc::new(issuers))
        .with_managed_tokens(managed.watch())
        .with_open_prefixes(options.anonymous_prefixes.clone())
}

fn managed_tokens(projections: &Projections, cluster: Option<&Cluster>) -> Result<TokenStore, FormatError> {
    match cluster {
        Some(cluster) => Ok(cluster.managed_tokens()),
        None => TokenStore::open(projections.clone()).map_err(FormatError::Read),
    }
}

/// Lets the other members compare their settings with this node's, and watches the files that can change.
fn start_reloader(app: &App, supervisor: &mut Supervisor, options: &NodeOptions) -> Reloader {
    options.compared.publish_for_projections(&app.own_settings);
    if !app.runs_only_projections {
        options.compared.publish_for_ledger(&app.own_settings);
    }
    let reloader = Reloader { app: app.clone(), key_file: options.access.cluster_key_file.clone() };
    reloader.publish_tokens();
    if reloader.key_file.is_some() || app.https.is_some() {
        supervisor.spawn("certificates", reloader.clone(), Reloader::watch_files);
    }
    reloader
}

/// Takes the options of the products, and the parts of the platform that only they use.
fn product_settings(app: &App, options: &mut NodeOptions, platform: &mut Platform) -> Settings {
    let products = take(&mut options.products);
    let projections = app.projections.clone();
    let free_bytes = Arc::clone(&app.free_bytes);
    let reserve_bytes = app.reserve_bytes;
    let spare_bytes =
        move || Some(free_bytes()?.saturating_sub(reserve_bytes).saturating_sub(projections.room_needed()));
    products.mirror_room.measure_with(Arc::new(spare_bytes));
    let bucket = |storage| Bucket::new(storage, products.packages.bucket.folder(), platform.seed);
    Settings {
        projections: ProjectionSettings {
            ack_timeout: options.projections.ack_timeout,
            retention: options.projections.retention,
            has_small_batches: options.projections.has_small_batches,
        },
        blobs: platform.blobs.take(),
        bucket: platform.bucket.take().map(bucket),
        entropy: take(&mut platform.entropy),
        overview: OverviewSettings {
            github_tenants: products.github.tokens.iter().map(|(tenant, _)| tenant.to_string()).collect(),
            version: with_commit(env!("CARGO_PKG_VERSION"), options.commit),
            has_test_controls: options.has_test_controls,
        },
        connector: if app.runs_only_projections { None } else { platform.outbound.take() },
        options: products,
    }
}

/// Opens the store of projections, and starts its writer.
fn open_store(
    options: &Options,
    platform: &Platform,
    random: &SplitMix64,
) -> Result<(Projections, WriterTask), StartError> {
    let fresh = StoredIdentity { node: NodeId::new(random.draw()), incarnation: random.draw() };
    format::prepare_for_writes(&*platform.engine, fresh)?;
    if platform.is_restored {
        Projections::set_restored(&*platform.engine, fresh)?;
    }
    let (projections, writer) = Projections::open(Arc::clone(&platform.engine), fresh, options)?;
    Ok((projections, WriterTask::spawn(writer, platform.writing.clone()).map_err(StartError::Thread)?))
}

/// Upgrades the store if that is due, so that the first reads have the corrected ages. A large store goes on in the background.
async fn begin_upgrade(projections: &Projections, has_no_cluster: bool) {
    const TIME_MAX: Duration = Duration::from_secs(5);
    if has_no_cluster {
        projections.allow_upgrade_if(|| true);
    }
    // The background task tries again, and logs a failure.
    let _ = timeout(TIME_MAX, projections.upgrade()).await;
}

/// Members notice an earlier copy of each other's disks. A node alone leaves that to its readers.
async fn begin_run_if_alone(projections: &Projections, cluster: Option<&Cluster>, id: u64) {
    let is_alone = cluster.is_none_or(|cluster| cluster.size() == 1);
    if is_alone && let Err(error) = projections.begin_run(id).await {
        tracing::warn!(%error, "cannot note this start: readers would not notice a rollback of the disk before it");
    }
}

/// Starts the tasks that fetch the keys of issuers, watch the disk, and follow the clock of a node alone.
fn start_kernel_tasks(app: &App, supervisor: &mut Supervisor, platform: &Platform) {
    let dialer = platform.outbound.clone().map(Dialer::new);
    issuers::fetching::start(app.access.issuers(), supervisor, &app.projections, dialer.as_ref());
    if matches!(platform.writing, Writing::Threads) {
        supervisor.spawn_essential(app.projections.clone().watch_disk());
    }
    // A member without its peer port is cut off: it cannot confirm a step of its clock.
    if app.cluster.is_none() && !app.lacks_peer_port {
        supervisor.spawn_essential(app.clock.clone().follow_alone());
    }
}

/// Starts both ends of the proxy that a member with a full disk uses.
fn start_proxy(app: &App, api: &Api, supervisor: &mut Supervisor) {
    let Some(cluster) = &app.cluster else { return };
    // It catches the panics of handlers, as the server does.
    supervisor.spawn_essential(api.clone().serve_proxied(cluster.take_proxied_requests()));
    let Some(NodeLedger { behind_mark, consensus, .. }) = NodeLedger::of(app) else { return };
    let (behind_mark, consensus) = (Arc::clone(behind_mark), consensus.clone());
    supervisor.spawn_essential(async move { behind_mark.keep_clearing(consensus.as_ref()).await });
}

/// Starts the node's part in its cluster, where it has one.
async fn join(
    options: &NodeOptions,
    network: Option<Network>,
    projections: &Projections,
    ledger: &Arc<LedgerMember>,
    clock: &NodeClock,
    local_addr: SocketAddr,
    random: &SplitMix64,
) -> Result<Option<(Cluster, ClusterTasks)>, StartError> {
    let (Some(mut told), Some(network)) = (options.cluster.clone(), network) else { return Ok(None) };
    told.software = with_commit(&told.software, options.commit);
    if told.http.is_empty() {
        told.http = http_address(local_addr, told.advertise.as_deref());
    }
    let has_seeds = !told.seeds.is_empty();
    let (cluster, tasks) =
        Cluster::start(told, projections.clone(), Arc::clone(ledger) as _, network, clock.clone(), random.draw())
            .await?;
    if options.has_test_controls && has_seeds && cluster.size() == 1 {
        meet_local_seeds(&cluster).await;
    }
    Ok(Some((cluster, tasks)))
}

/// A new node looks for the ledger when it starts, and then once a second. The seeds of a test answer within milliseconds, so waiting for
/// them saves that second.
async fn meet_local_seeds(cluster: &Cluster) {
    const TIME_MAX: Duration = Duration::from_millis(500);
    const POLL_INTERVAL: Duration = Duration::from_millis(5);
    let meeting = async {
        while !cluster.members().iter().any(|member| member.is_connected) {
            sleep(POLL_INTERVAL).await;
        }
    };
    let _ = timeout(TIME_MAX, meeting).await;
}

/// A version with its commit as the build metadata of semantic versioning: `0.1.5+8ca6af44`.
fn with_commit(version: &str, commit: Option<&str>) -> String {
    commit.map_or_else(|| version.to_owned(), |commit| format!("{version}+{commit:.8}"))
}

/// Whether the data directory of a node that runs alone belongs to a cluster.
fn is_of_cluster(projections: &Projections) -> Result<bool, StartError> {
    if !Cluster::has_members(projections)? {
        return Ok(false);
    }
    tracing::warn!(
        "this node is a member of a cluster, but was started without peer_listen: the other members do not receive \
         its writes, and deleted artifacts are not purged"
    );
    Ok(true)
}

/// The default address for clients: that of the listener, with the advertised host if it listens on all addresses.
fn http_address(listens: SocketAddr, advertised: Option<&str>) -> String {
    let host = advertised.and_then(|address| address.rsplit_once(':')).map(|(host, _)| host);
    match host {
        Some(host) if listens.ip().is_unspecified() => format!("{host}:{}", listens.port()),
        _ => listens.to_string(),
    }
}

fn store_options(options: &ProjectionOptions, platform: &Platform, clock: &NodeClock) -> Options {
    let lagging = clock.clone();
    Options {
        drift_max: options.drift_max,
        cursor_cache_bytes: options.cursor_cache_bytes,
        head_cache_bytes: options.head_cache_bytes,
        index_bytes: options.index_bytes,
        tenant_facts_max: options.tenant_transitions_max,
        tenant_bytes_max: options.tenant_bytes_max,
        retention: options.retention,
        reserve_bytes: options.reserve_bytes,
        group_writes_max: if options.has_small_batches { SMALL_GROUP_WRITES } else { Options::GROUP_WRITES_USUAL },
        wall_clock: clock.as_wall_clock(),
        clock_lag: Arc::new(move || lagging.possible_lag()),
        free_bytes: Arc::clone(&platform.free_bytes),
    }
}

#[cfg(test)]
mod tests {
    mod grpc;
    #[cfg(debug_assertions)]
    mod panics;

    use std::collections::BTreeSet;
    use std::time::Duration;

    use plimsoll_domain::timestamp::UnixNanos;
    use plimsoll_ledger_server::forges::github::Secret;
    use plimsoll_server::fixture::Handed;
    use plimsoll_server::http::signature;
    use plimsoll_storage::engine::memory::Memory;
    use plimsoll_storage::options::{FreeBytes, WallClock};
    use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream};
    use tokio::sync::mpsc;

    use super::*;
    use crate::config::{Config, Sources};
    use crate::platform::fixture::in_memory;

    const NOW: UnixNanos = UnixNanos::new(1_776_000_000_000_000_000);

    async fn start(engine: Memory, seed: u64) -> (RunningNode, mpsc::Sender<DuplexStream>) {
        start_on(engine, seed, Arc::new(|| None), Arc::new(|| NOW)).await
    }

    async fn start_on(
        engine: Memory,
        seed: u64,
        free_bytes: FreeBytes,
        wall_clock: WallClock,
    ) -> (RunningNode, mpsc::Sender<DuplexStream>) {
        let (connect, handed) = Handed::new();
        let platform = Platform { seed, engine: Arc::new(engine), free_bytes, ..in_memory(handed, wall_clock) };
        let file = "region = 'eu'\ntokens = 'default:secret'\ngithub_secrets = 'default:hush'\n";
        let sources = Sources { file: Some(("plimsoll.toml".into(), file.to_owned())), ..Sources::default() };
        let mut options = Config::load(&sources).unwrap().node_options();
        options.projections.reserve_bytes = 0;
        options.http.connections_max = 8;
        options.http.shutdown_grace = Duration::from_secs(1);
        (Node::start(options, platform).await.unwrap(), connect)
    }

    async fn ask(connect: &mpsc::Sender<DuplexStream>, head: &str, body: &str) -> String {
        ask_with(connect, head, "", body).await
    }

    /// The same, with more headers, each with its end of line.
    async fn ask_with(connect: &mpsc::Sender<DuplexStream>, head: &str, headers: &str, body: &str) -> String {
        let (mut client, server) = tokio::io::duplex(64 * 1024);
        connect.send(server).await.unwrap();
        let length = body.len();
        let request = format!(
            "{head} HTTP/1.1\r\nhost: a\r\nauthorization: Bearer secret\r\ncontent-type: application/json\r\n\
             content-length: {length}\r\nconnection: close\r\n{headers}\r\n{body}"
        );
        client.write_all(request.as_bytes()).await.unwrap();
        let mut answer = String::new();
        client.read_to_string(&mut answer).await.unwrap();
        answer
    }

    const POST: &str = r#"{"artifact_id": "a", "transition_id": "t", "status": "new", "produced_refs": []}"#;

    #[tokio::test]
    async fn an_accepted_write_and_the_node_id_survive_a_restart() {
        let engine = Memory::new();
        let (node, connect) = start(engine.clone(), 1).await;
        let name = node.node_id();
        let answer = ask(&connect, "POST /projections/transitions", POST).await;
        assert!(answer.starts_with("HTTP/1.1 201 "), "{answer}");
        node.stop().await.unwrap();
        engine.crash();
        let (node, connect) = start(engine, 2).await;
        assert_eq!(node.node_id(), name);
        let answer = ask(&connect, "GET /projections/a/cursor", "").await;
        assert!(answer.starts_with("HTTP/1.1 200 "), "{answer}");
        node.stop().await.unwrap();
    }

    #[tokio::test]
    async fn a_node_whose_writer_panicked_has_ended() {
        let (mut node, connect) = start_on(Memory::new(), 1, Arc::new(|| panic!("on purpose")), Arc::new(|| NOW)).await;
        let answer = ask(&connect, "POST /projections/transitions", POST).await;
        assert!(answer.starts_with("HTTP/1.1 503 ") && answer.contains(":storage-failed\""), "{answer}");
        node.ended().await;
        node.ended().await;
        assert_eq!(node.stop().await, Err(StopError::Writer));
    }

    #[tokio::test]
    async fn a_github_webhook_updates_a_pull_request_only_with_a_valid_signature() {
        let (node, connect) = start(Memory::new(), 1).await;
        let put = r#"{"goal": "Log in.", "pr_url": "https://github.com/acme/web/pull/7"}"#;
        let answer = ask(&connect, "PUT /directives/login", put).await;
        assert!(answer.starts_with("HTTP/1.1 201 "), "{answer}");
        let delivery = |number: u64, action: &str, is_merged: bool| {
            let url = format!("https://github.com/Acme/Web/pull/{number}");
            format!(r#"{{"action":"{action}","pull_request":{{"html_url":"{url}","merged":{is_merged}}}}}"#)
        };
        let [secret, wrong] = ["hush", "hushed"].map(|text| Secret::parse(text).unwrap());
        let merged = delivery(7, "closed", true);
        for (tenant, secret, event, body, status) in [
            ("default", &secret, "ping", "{}".to_owned(), 204),
            ("default", &wrong, "pull_request", merged.clone(), 401),
            ("other", &secret, "pull_request", merged.clone(), 404),
            ("default", &secret, "pull_request", r#"{"action":"closed"}"#.to_owned(), 422),
            ("default", &secret, "pull_request", "{".to_owned(), 400),
            ("default", &secret, "pull_request", delivery(8, "closed", true), 204),
            ("default", &secret, "pull_request", delivery(7, "labeled", true), 204),
            ("default", &secret, "pull_request", merged.clone(), 204),
            ("default", &secret, "pull_request", delivery(7, "reopened", false), 204),
        ] {
            let signature = signature::sign(secret, body.as_bytes());
            let headers = format!("x-github-event: {event}\r\nx-hub-signature-256: {signature}\r\n");
            let head = format!("POST /webhooks/github/{tenant}");
            let answer = ask_with(&connect, &head, &headers, &body).await;
            assert!(answer.starts_with(&format!("HTTP/1.1 {status} ")), "{event} {body}: {answer}");
        }
        let answer = ask(&connect, "POST /webhooks/github/default", &merged).await;
        assert!(answer.starts_with("HTTP/1.1 401 "), "{answer}");
        let answer = ask(&connect, "GET /directives/login/revisions", "").await;
        assert!(answer.contains(r#""pr_state":"merged""#), "{answer}");
        let answer = ask_with(&connect, "GET /events", "accept: application/json\r\n", "").await;
        assert!(answer.contains("\"github\""), "the actor: {answer}");
        node.stop().await.unwrap();
    }

    /// Deliveries as GitHub makes them: in any order, early, and under a new name.
    #[tokio::test]
    async fn github_webhooks_work_out_of_order_and_across_repository_renames() {
        let (node, connect) = start(Memory::new(), 1).await;
        let deliver = async |id: u64, repository: &str, number: u64, action: &str, second: u64, is_merged: bool| {
            let url = format!("https://github.com/acme/{repository}/pull/{number}");
            let state = if action == "closed" { "closed" } else { "open" };
            let time = format!("2026-12-01T12:00:{second:02}Z");
            let body = format!(
                r#"{{"action":"{action}","pull_request":{{"html_url":"{url}","merged":{is_merged},"state":"{state}","updated_at":"{time}"}},"repository":{{"id":{id}}}}}"#
            );
            let signature = signature::sign(&Secret::parse("hush").unwrap(), body.as_bytes());
            let headers = format!("x-github-event: pull_request\r\nx-hub-signature-256: {signature}\r\n");
            let answer = ask_with(&connect, "POST /webhooks/github/default", &headers, &body).await;
            assert!(answer.starts_with("HTTP/1.1 204 "), "{body}: {answer}");
        };
        let name = async |repository: &str, number: u64| {
            let put =
                format!(r#"{{"goal": "Log in.", "pr_url": "https://github.com/acme/{repository}/pull/{number}"}}"#);
            let answer = ask(&connect, &format!("PUT /directives/{repository}-{number}"), &put).await;
            assert!(answer.starts_with("HTTP/1.1 201 "), "{answer}");
        };
        let is = async |repository: &str, number: u64, state: &str| {
            let answer = ask(&connect, &format!("GET /directives/{repository}-{number}/revisions"), "").await;
            assert!(
                answer.contains(&format!(r#""pr_state":"{state}""#)),
                "{repository} {number} is not {state}: {answer}"
            );
        };
        name("web", 1).await;
        deliver(7, "web", 1, "reopened", 5, false).await;
        deliver(7, "web", 1, "closed", 4, false).await;
        is("web", 1, "open").await;
        deliver(7, "web", 2, "opened", 5, false).await;
        deliver(7, "web", 2, "closed", 6, true).await;
        name("web", 2).await;
        is("web", 2, "merged").await;

        // The repository is renamed, and another one takes its name.
        deliver(7, "site", 1, "closed", 8, false).await;
        is("web", 1, "closed").await;
        deliver(7, "site", 1, "reopened", 9, false).await;
        deliver(8, "web", 1, "closed", 10, true).await;
        is("web", 1, "open").await;
        name("site", 1).await;
        deliver(7, "site", 1, "closed", 11, true).await;
        is("web", 1, "merged").await;
        is("site", 1, "merged").await;
        node.stop().await.unwrap();
    }

    /// Most requests for a directive are answered without the router; one that tells its consistency is not.
    #[tokio::test]
    async fn the_fast_path_and_the_router_return_the_same_directive_response() {
        let (node, connect) = start(Memory::new(), 1).await;
        for (id, goal) in [("login", "Log in."), ("a%2Fb", "Leave."), ("gone", "Go.")] {
            let answer = ask(&connect, &format!("PUT /directives/{id}"), &format!(r#"{{"goal": "{goal}"}}"#)).await;
            assert!(answer.starts_with("HTTP/1.1 201 "), "{answer}");
        }
        ask(&connect, "DELETE /directives/gone", "").await;
        for (path, expected) in [
            ("login", "200 OK"),
            ("a%2Fb", "200 OK"),
            ("gone", "404 Not Found"),
            ("nowhere", "404 Not Found"),
            ("login?x=1", "400 Bad Request"),
            ("login/revisions", "200 OK"),
            ("%ff", "400 Bad Request"),
        ] {
            let head = format!("GET /directives/{path}");
            let plain = ask_with(&connect, &head, "x-request-id: same\r\n", "").await;
            assert!(plain.starts_with(&format!("HTTP/1.1 {expected}\r\n")), "{path}: {plain}");
            let routed = ask_with(&connect, &head, "x-request-id: same\r\nplimsoll-consistency: local\r\n", "").await;
            // The router tells the length before the rest, the connection after it.
            let [plain, routed] = [&plain, &routed].map(|answer| answer.split("\r\n").collect::<BTreeSet<_>>());
            assert_eq!(plain, routed, "{path}");
        }
        node.stop().await.unwrap();
    }

    /// Frequently read directives are cached, and a write invalidates the cached copy.
    #[tokio::test]
    async fn a_directive_that_was_just_read_is_read_as_it_was_written_last() {
        let (node, connect) = start(Memory::new(), 1).await;
        for version in 1..=20 {
            let put =
                format!(r#"{{"goal": "Log in {version} times.", "pr_url": "https://github.com/acme/web/pull/7"}}"#);
            let answer = ask_with(&connect, "PUT /directives/login", "if-match: *\r\n", &put).await;
            let answer = if version == 1 { ask(&connect, "PUT /directives/login", &put).await } else { answer };
            assert!(answer.starts_with("HTTP/1.1 20"), "{answer}");
            for _ in 0..2 {
                let answer = ask(&connect, "GET /directives/login", "").await;
                assert!(answer.contains(&format!("Log in {version} times.")), "{answer}");
                assert!(answer.contains(&format!("\r\netag: \"{version}\"\r\n")), "{answer}");
            }
        }
        ask(&connect, "DELETE /directives/login", "").await;
        let answer = ask(&connect, "GET /directives/login", "").await;
        assert!(answer.starts_with("HTTP/1.1 404 "), "{answer}");
        node.stop().await.unwrap();
    }

    #[tokio::test]
    async fn nodes_in_one_process_share_no_state() {
        let (one, to_one) = start(Memory::new(), 1).await;
        let (other, to_other) = start(Memory::new(), 2).await;
        assert_ne!(one.node_id(), other.node_id());
        ask(&to_one, "POST /projections/transitions", POST).await;
        let answer = ask(&to_other, "GET /projections/a/cursor", "").await;
        assert!(answer.starts_with("HTTP/1.1 404 "), "{answer}");
        one.stop().await.unwrap();
        let answer = ask(&to_other, "GET /healthz", "").await;
        assert!(answer.starts_with("HTTP/1.1 200 "), "{answer}");
        other.stop().await.unwrap();
    }
}
