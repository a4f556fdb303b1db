//! The network of a simulated host, behind the product's seams.
//!
//! Inside, hosts have names, `n1` and so on, and turmoil carries what they say. Outside, in what nodes tell each other, node
//! `n` is at `127.0.0.n`: without certificates a peer port must be a loopback address.

mod loss_and_bandwidth;
mod lossy_stream;
pub(crate) mod outages;

use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::time::Duration;

use plimsoll_node::platform::{Connecting, Connector, Listener, Stream};
use turmoil::net::{TcpListener, TcpStream};

pub use loss_and_bandwidth::{Traffic, Weather};
pub use lossy_stream::Shaped;
use outages::Presence;

/// Where clients connect.
pub const HTTP_PORT: u16 = 7171;

/// Where peers connect.
pub const PEER_PORT: u16 = 7172;

/// The name of a node's host.
#[must_use]
pub fn host_of(node: u8) -> String {
    format!("n{node}")
}

/// The name of the host of a region's clients.
pub(crate) fn clients_of(region: &str) -> String {
    format!("clients-{region}")
}

/// The address a node tells of itself.
#[must_use]
pub fn address_of(node: u8, port: u16) -> SocketAddr {
    (Ipv4Addr::new(127, 0, 0, node), port).into()
}

/// A port of a node.
pub(crate) struct Port {
    listener: TcpListener,
    address: SocketAddr,
    weather: Weather,
}

impl Port {
    /// Listens on a port of this host, which is a node's.
    pub(crate) async fn open(node: u8, port: u16, weather: &Weather) -> io::Result<Self> {
        let listener = TcpListener::bind((Ipv4Addr::UNSPECIFIED, port)).await?;
        Ok(Self { listener, address: address_of(node, port), weather: weather.clone() })
    }
}

impl Listener for Port {
    fn local_addr(&self) -> io::Result<SocketAddr> {
        Ok(self.address)
    }

    fn accept(&mut self) -> Connecting<'_> {
        Box::pin(async {
            let (stream, _) = self.listener.accept().await?;
            Ok(Box::new(Shaped::new(stream, &self.weather)?) as Box<dyn Stream>)
        })
    }
}

/// Connects to a port of a node. Across a cut it fails without waiting, so that a probe can go on to another node.
///
/// # Errors
/// It is refused, or the link is cut.
pub async fn connect(node: u8, port: u16, weather: &Weather) -> io::Result<Shaped> {
    let stream = Shaped::new(TcpStream::connect((host_of(node), port)).await?, weather)?;
    if stream.is_cut() { Err(io::ErrorKind::HostUnreachable.into()) } else { Ok(stream) }
}

/// Connects to the HTTP port of a node as a real client would.
pub(crate) async fn connect_user(from: IpAddr, to: IpAddr, weather: &Weather) -> io::Result<Shaped> {
    let presence = || weather.outages().presence(to);
    resend_syn_while(|| weather.is_cut(from, to) || presence() == Presence::Silent).await?;
    if presence() == Presence::Refusing {
        return Err(io::ErrorKind::ConnectionRefused.into());
    }
    Shaped::new(TcpStream::connect((to, HTTP_PORT)).await?, weather)
}

/// The seconds that Linux waits for an answer to each SYN, since version 6.5.
const SYN_TIMEOUTS_S: [u64; 11] = [1, 1, 1, 1, 1, 2, 4, 8, 16, 32, 64];

async fn resend_syn_while(is_dropped: impl Fn() -> bool) -> io::Result<()> {
    for seconds in SYN_TIMEOUTS_S {
        if !is_dropped() {
            return Ok(());
        }
        tokio::time::sleep(Duration::from_secs(seconds)).await;
    }
    Err(io::ErrorKind::TimedOut.into())
}

/// The way to the other nodes.
pub(crate) struct Wires {
    here: IpAddr,
    /// How many hosts there are. Dead members have an address beyond them.
    nodes: u8,
    weather: Weather,
}

impl Wires {
    pub(crate) fn new(node: u8, nodes: u8, weather: Weather) -> Self {
        Self { here: turmoil::lookup(host_of(node)), nodes, weather }
    }
}

impl Connector for Wires {
    fn connect<'a>(&'a self, address: &'a str) -> Connecting<'a> {
        Box::pin(async {
            let unknown = || io::Error::new(io::ErrorKind::InvalidInput, "no address of a simulated node");
            let address: SocketAddr = address.parse().map_err(|_| unknown())?;
            let SocketAddr::V4(address) = address else { return Err(unknown()) };
            let node = address.ip().octets()[3];
            if node > self.nodes {
                return Err(unknown());
            }
            let there = turmoil::lookup(host_of(node));
            resend_syn_while(|| self.weather.is_cut(self.here, there)).await?;
            let stream = Shaped::new(TcpStream::connect((there, address.port())).await?, &self.weather)?;
            Ok(Box::new(stream) as Box<dyn Stream>)
        })
    }
}
