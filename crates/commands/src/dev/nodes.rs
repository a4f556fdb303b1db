//! The nodes of `plimsoll dev`: where they keep their data, where they listen, and how they find one another.

use std::net::{SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::time::Duration;

use plimsoll_client::Client;
use plimsoll_node::EngineKind;
use plimsoll_node::access::BearerToken;
use plimsoll_node::config::{Config, Sources};
use plimsoll_node::node::{Node, NodeOptions, RunningNode};
use plimsoll_node::platform::Platform;
use tokio::runtime::Handle;
use tokio::time::{Instant, sleep};

use super::DevArguments;
use super::node_control::{CLOSING_TIME_MAX, Executor, Instance, Link, NodeControl};
use super::repository::Repository;
use crate::failure::Failure;
use crate::own_files;
use crate::serve::failure;

/// The token of every node.
pub(super) const SECRET: &str = "dev-token";

pub(super) const REGIONS: [&str; 3] = ["eu", "us", "ap"];

pub(super) const TENANT: &str = "dev";

/// The cluster's name, by which `dev cut` and `dev heal` recognise a demo.
pub(super) const CLUSTER: &str = "dev";

/// The default address of the first node, as for `plimsoll serve`.
pub(super) const USUAL_ADDRESS: SocketAddr = SocketAddr::new(std::net::IpAddr::V4(std::net::Ipv4Addr::LOCALHOST), 7171);

/// A node listens for peers on any free loopback port.
const PEER_ADDRESS: &str = "127.0.0.1:0";

/// A short heartbeat interval, so that the status of members is up to date quickly.
const PULSE_MS: &str = "500";

/// A short grace period for open requests, so that Ctrl-C stops the nodes quickly.
const SHUTDOWN_GRACE_S: &str = "2";

/// The pause between attempts to restart a killed node.
const RESTART_PAUSE: Duration = Duration::from_millis(100);

/// The maximum of `--nodes`, and so of the nodes whose data a folder can contain.
const NODES_MAX: usize = 9;

/// A node as its clients know it.
pub(super) struct Site {
    pub(super) region: String,
    pub(super) url: String,
    /// The storage engine of its projections.
    pub(super) engine: EngineKind,
    /// A client of this node alone.
    pub(super) client: Client,
}

/// Starts the nodes in turn, each with the earlier ones as its seeds. If one fails to start, the earlier ones remain in `control`.
pub(super) async fn start(
    arguments: &DevArguments,
    data: &Path,
    repository: Option<&Repository>,
    control: &mut NodeControl,
) -> Result<Vec<Site>, Failure> {
    let count = arguments.node_count();
    check_count(data, count)?;
    let mut sites = Vec::with_capacity(count);
    let mut seeds: Vec<String> = Vec::new();
    for place in 0..count {
        let region = region(place);
        let folder = folder(data, place);
        let engine = engine_in(&folder).or(arguments.engine).unwrap_or_else(|| default_engine(place));
        let address = listen(arguments.listen, place).to_string();
        let mut flags = flags_of_node(&folder, &address, arguments.cors_origins.as_deref());
        flags.push(("engine", engine.to_string()));
        if count > 1 {
            flags.extend(flags_of_member(&region, &seeds.join(",")));
        }
        if let Some(location) = &arguments.repository {
            flags.extend([("repository", location.clone()), ("anon_read", TENANT.to_owned())]);
        }
        let file = repository.map(|repository| ("the demo's configuration".into(), repository.configuration()));
        let mut settings = Sources { file, flags, ..Sources::default() };
        let node = start_one(&settings).await?;
        let url = format!("http://{}", node.local_addr());
        // A restart uses the same addresses.
        let listens = [("listen", Some(url.trim_start_matches("http://"))), ("peer_listen", node.peer_address())];
        for (key, address) in listens.into_iter().filter_map(|(key, address)| Some((key, address?.to_owned()))) {
            settings
                .flags
                .iter_mut()
                .filter(|(known, _)| *known == key)
                .for_each(|(_, value)| value.clone_from(&address));
        }
        seeds.extend(node.peer_address().map(str::to_owned));
        let runtime = Handle::current();
        let instance = Instance { node, executor: Executor::Shared(runtime.clone()) };
        control.add(&region, Some(instance), move |link| runtime.block_on(restart(&settings, link)))?;
        sites.push(Site { region, engine, client: Client::builder(&url).token(SECRET).build()?, url });
    }
    Ok(sites)
}

pub(super) fn flags_of_node(folder: &Path, listen: &str, cors_origins: Option<&str>) -> Vec<(&'static str, String)> {
    let mut flags = vec![
        ("data_dir", folder.display().to_string()),
        ("listen", listen.to_owned()),
        ("tokens", format!("{TENANT}:{SECRET}:read+write+admin+backup")),
        ("shutdown_grace_s", SHUTDOWN_GRACE_S.to_owned()),
    ];
    flags.extend(cors_origins.map(|origins| ("cors_origins", origins.to_owned())));
    flags
}

pub(super) fn flags_of_member(region: &str, seeds: &str) -> [(&'static str, String); 5] {
    [
        ("peer_listen", PEER_ADDRESS.to_owned()),
        ("seed", seeds.to_owned()),
        ("region", region.to_owned()),
        ("cluster", CLUSTER.to_owned()),
        ("pulse_ms", PULSE_MS.to_owned()),
    ]
}

pub(super) fn load(settings: &Sources) -> Result<Config, Failure> {
    Config::load(settings).map_err(|error| Failure::Config { detail: error.to_string() })
}

/// Starts a node of the demo. Until the tour has ended, only the tour can cut it off.
async fn start_one(settings: &Sources) -> Result<RunningNode, Failure> {
    let config = load(settings)?;
    own_files::keep(&config.data_dir);
    let platform = Platform::real(&config).await.map_err(|error| failure(&error))?;
    let node = start_on(&config, platform).await?;
    node.begin_tour();
    Ok(node)
}

/// Retries, because a killed node releases its files and ports a moment later.
async fn restart(settings: &Sources, link: Link) -> Result<Instance, Failure> {
    let begun = Instant::now();
    let node = loop {
        match start_one(settings).await {
            Err(Failure::Passing { .. }) if begun.elapsed() < CLOSING_TIME_MAX => sleep(RESTART_PAUSE).await,
            started => break started?,
        }
    };
    node.set_cut(link == Link::Cut);
    Ok(Instance { node, executor: Executor::Shared(Handle::current()) })
}

pub(super) async fn start_on(config: &Config, platform: Platform) -> Result<RunningNode, Failure> {
    let mut options = NodeOptions::real(config).await.map_err(|error| failure(&error))?;
    options.commit = crate::version::COMMIT;
    options.has_test_controls = true;
    options.access.tokens = options.access.tokens.into_iter().map(BearerToken::for_console_guests).collect();
    let node = Node::start(options, platform).await.map_err(|error| failure(&error))?;
    node.refuse_foreign_hosts();
    node.hand_out_program();
    Ok(node)
}

fn region(place: usize) -> String {
    REGIONS.get(place).map_or_else(|| format!("r{}", place + 1), |name| (*name).to_owned())
}

/// The folder of a node's data. Earlier versions started one node, with its store directly in `data`. The first node reuses such a store.
fn folder(data: &Path, place: usize) -> PathBuf {
    match place {
        0 if holds_store(data) => data.to_path_buf(),
        _ => data.join(format!("node-{}", place + 1)),
    }
}

fn holds_store(folder: &Path) -> bool {
    engine_in(folder).is_some()
}

fn engine_in(folder: &Path) -> Option<EngineKind> {
    EngineKind::ALL.into_iter().find(|kind| folder.join(kind.name()).is_dir())
}

/// The third node stores in sled, to show that the nodes of a cluster may have different engines.
fn default_engine(place: usize) -> EngineKind {
    if place == 2 { EngineKind::Sled } else { EngineKind::default() }
}

/// The others would wait for a member whose data is there and which is not started.
fn check_count(data: &Path, count: usize) -> Result<(), Failure> {
    let held = (0..NODES_MAX).rev().find(|place| holds_store(&folder(data, *place))).map_or(0, |place| place + 1);
    if held <= count {
        return Ok(());
    }
    let detail =
        format!("{} has the data of {held} nodes: add --nodes {held}, or choose another --data-dir", data.display());
    Err(Failure::Config { detail })
}

/// Where a node listens. Only an address that was asked for has to be free.
fn listen(wanted: Option<SocketAddr>, place: usize) -> SocketAddr {
    let first = wanted.unwrap_or(USUAL_ADDRESS);
    if first.port() == 0 || (place == 0 && wanted.is_some()) {
        return first;
    }
    let offset = u16::try_from(place).unwrap_or(u16::MAX);
    let address = SocketAddr::new(first.ip(), first.port().saturating_add(offset));
    if TcpListener::bind(address).is_ok() { address } else { SocketAddr::new(first.ip(), 0) }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn each_node_has_a_region_of_its_own() {
        assert_eq!([0, 1, 2, 3, 8].map(region), ["eu", "us", "ap", "r4", "r9"]);
    }

    #[test]
    fn an_existing_single_node_store_is_reused_by_the_first_node() {
        let data = tempfile::tempdir().unwrap();
        assert_eq!(folder(data.path(), 0), data.path().join("node-1"));
        fs::create_dir(data.path().join("redb")).unwrap();
        assert_eq!(folder(data.path(), 0), data.path());
        assert_eq!(folder(data.path(), 1), data.path().join("node-2"));
    }

    #[test]
    fn no_node_that_has_data_is_left_out() {
        let data = tempfile::tempdir().unwrap();
        check_count(data.path(), 1).unwrap();
        fs::create_dir_all(data.path().join("node-3").join("fjall")).unwrap();
        check_count(data.path(), 3).unwrap();
        let refused = check_count(data.path(), 2).unwrap_err();
        assert!(matches!(refused, Failure::Config { detail } if detail.contains("--nodes 3")));
    }

    #[test]
    fn nodes_use_consecutive_ports_and_fall_back_to_any_free_port() {
        let taken = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = taken.local_addr().unwrap();
        assert_eq!(listen(Some(address), 0), address, "the requested address is never silently replaced");
        let before = SocketAddr::new(address.ip(), address.port() - 1);
        assert_eq!(listen(Some(before), 1), "127.0.0.1:0".parse().unwrap());
        for place in 0..9 {
            assert_eq!(listen(Some("[::1]:0".parse().unwrap()), place), "[::1]:0".parse().unwrap());
        }
    }
}
