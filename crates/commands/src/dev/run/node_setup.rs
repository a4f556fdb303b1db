//! Starts a node with its own runtime and on reserved ports, which makes its faults real for clients and peers alike.

use std::future::ready;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use anyhow::Context as _;
use plimsoll_node::config::Config;
use plimsoll_node::platform::{Connecting, Connector, Listener, Network, Platform, Security, Tcp};
use tokio::net::{TcpListener, TcpSocket};
use tokio::runtime::Builder;

use super::distance::{Distance, DistantListener};
use super::refusals::Refusals;
use crate::dev::node_control::{Executor, Instance, Link};
use crate::dev::nodes;
use crate::failure::Failure;
use crate::serve::failure;

/// The connections that a hung node accepts. It is the default maximum of Linux.
const BACKLOG: u32 = 4_096;

pub(super) struct Setup {
    pub(super) config: Config,
    pub(super) client_port: Port,
    /// For the run's own requests, which have no delay.
    pub(super) direct_port: Port,
    pub(super) peer_port: Port,
    pub(super) distance: Distance,
    pub(super) refusals: Refusals,
}

impl Setup {
    pub(super) fn start(&self, link: Link) -> Result<Instance, Failure> {
        let runtime = Builder::new_current_thread().enable_all().build().context("cannot start the runtime")?;
        let mut engines = Vec::new();
        let gate = Gate::default();
        if link == Link::Connected {
            gate.open();
        }
        let node = runtime.block_on(async {
            // Writing and syncing the ballast would take most of a node's start.
            let mut platform = Platform::real_without_ballast(&self.config).await.map_err(|error| failure(&error))?;
            platform.listener = Box::new(DistantListener {
                public: self.client_port.listen()?,
                direct: self.direct_port.listen()?,
                distance: self.distance.clone(),
            });
            platform.peers = Some(Network {
                listener: Box::new(GatedListener { listener: self.peer_port.listen()?, gate: gate.clone() }),
                connector: Arc::new(gate.clone()),
                security: Security::Plain,
            });
            self.refusals.attach_to_disk(&mut platform);
            engines.push(Arc::clone(&platform.engine));
            engines.extend(platform.ledger.as_ref().map(|ledger| Arc::clone(&ledger.engine)));
            nodes::start_on(&self.config, platform).await
        })?;
        self.refusals.attach_to_api(&node);
        node.set_cut(link == Link::Cut);
        gate.open();
        Ok(Instance { node, executor: Executor::Own { runtime, engines } })
    }
}

/// A loopback port that belongs to a node, even while the node is stopped.
pub(super) struct Port {
    pub(super) address: SocketAddr,
    /// Both ends of an idle connection to the port. While it exists, the system does not hand the port out as a free one, and refuses
    /// new connections unless the node listens. With a socket that is only bound, macOS would let them time out.
    _reservation: [std::net::TcpStream; 2],
}

impl Port {
    pub(super) fn reserve() -> io::Result<Self> {
        let listener = std::net::TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        let address = listener.local_addr()?;
        let caller = std::net::TcpStream::connect(address)?;
        let (accepted, _) = listener.accept()?;
        Ok(Self { address, _reservation: [caller, accepted] })
    }

    fn listen(&self) -> anyhow::Result<TcpListener> {
        let listener = bind(self.address).and_then(|socket| socket.listen(BACKLOG));
        listener.with_context(|| format!("cannot listen on {}", self.address))
    }
}

fn bind(address: SocketAddr) -> io::Result<TcpSocket> {
    let socket = TcpSocket::new_v4()?;
    socket.set_reuseaddr(true)?;
    socket.bind(address)?;
    Ok(socket)
}

/// Keeps a node from its peers during its start, before it can be told that its region is cut off.
#[derive(Clone, Default)]
struct Gate(Arc<AtomicBool>);

impl Gate {
    fn open(&self) {
        self.0.store(true, Ordering::Relaxed);
    }

    fn is_open(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }
}

impl Connector for Gate {
    fn connect<'a>(&'a self, address: &'a str) -> Connecting<'a> {
        if self.is_open() { Tcp.connect(address) } else { Box::pin(ready(Err(io::ErrorKind::NetworkDown.into()))) }
    }
}

struct GatedListener {
    listener: TcpListener,
    gate: Gate,
}

impl Listener for GatedListener {
    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.listener.local_addr()
    }

    fn accept(&mut self) -> Connecting<'_> {
        Box::pin(async {
            loop {
                let stream = Listener::accept(&mut self.listener).await?;
                if self.gate.is_open() {
                    return Ok(stream);
                }
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn the_port_of_a_stopped_node_is_taken_and_refuses_connections() {
        let port = Port::reserve().unwrap();
        let taken = TcpSocket::new_v4().unwrap().bind(port.address).unwrap_err();
        assert_eq!(taken.kind(), io::ErrorKind::AddrInUse);
        // A process that another test is starting may hold the first listener for a moment.
        let is_refused = || {
            std::thread::sleep(std::time::Duration::from_millis(10));
            std::net::TcpStream::connect(port.address)
                .is_err_and(|error| error.kind() == io::ErrorKind::ConnectionRefused)
        };
        assert!((0..500).any(|_| is_refused()));
        let _listener = port.listen().unwrap();
        assert!(!is_refused());
    }
}
