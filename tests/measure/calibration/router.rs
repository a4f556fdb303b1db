//! A router between the hosts of a [`Network`] that delays IP packets, and drops those of a host that is cut off.
//!
//! TCP runs from end to end, so the kernels retransmit as they do between regions. A relay of bytes would acknowledge them
//! itself, and the kernels of many virtual machines lack `netem`.

use std::io::{self, Read as _};
use std::net::{Ipv4Addr, SocketAddrV4};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Arc, Mutex, Weak};
use std::time::{Duration, Instant};
use std::{fs, thread};

use plimsoll_tests::hosts::{Host, Network};
use plimsoll_tests::machine::command;
use socket2::{Domain, Protocol, Socket, Type};

use super::LATENCY;

/// An address in the hosts' subnet that no host has.
const GATEWAY: &str = "10.77.0.254";

// The numbers of Linux. Their names in libraries do not compile on other systems.
const AF_PACKET: i32 = 17;
const ETH_P_IP: u16 = 0x0800;
const IPPROTO_RAW: i32 = 255;
const IPPROTO_TCP: u8 = 6;

/// Without options, which these hosts do not send.
const IP_HEADER_BYTES: usize = 20;

const TCP_CHECKSUM_OFFSET: usize = 16;

const MTU: usize = 1_500;

/// How soon an idle router notices that it was dropped.
const STOP_INTERVAL: Duration = Duration::from_secs(1);

type CutOff = Mutex<Option<Ipv4Addr>>;

/// See the module. Its threads end when it is dropped.
pub(super) struct Router {
    cut_off: Arc<CutOff>,
}

struct Packet {
    due: Instant,
    destination: Ipv4Addr,
    bytes: Vec<u8>,
}

impl Router {
    /// Routes the traffic between hosts. Traffic between the bridge and a host stays direct.
    pub(super) fn between(network: &Network) -> Result<Self, String> {
        network.as_client(|| command("ip", &["address", "add", GATEWAY, "dev", "bridge"]))?;
        let hosts: Vec<Ipv4Addr> = network.hosts().iter().map(address).collect();
        for host in network.hosts() {
            // Linux would hand over many segments as one packet, which is too large to be sent on.
            host.inside(|| command("ip", &["link", "set", "eth0", "gso_max_segs", "1"]))?;
            for other in hosts.iter().filter(|other| **other != address(host)) {
                host.inside(|| command("ip", &["route", "add", &other.to_string(), "via", GATEWAY]))?;
            }
        }
        network.as_client(|| Self::start(hosts)).map_err(|error| format!("cannot start the router: {error}"))
    }

    /// Runs in the namespace of the bridge.
    fn start(hosts: Vec<Ipv4Addr>) -> io::Result<Self> {
        // A new namespace inherits this setting, and the kernel would then pass the packets on at once.
        fs::write("/proc/sys/net/ipv4/ip_forward", "0")?;
        let ip_packets = Protocol::from(i32::from(ETH_P_IP.to_be()));
        let inbound = Socket::new(Domain::from(AF_PACKET), Type::DGRAM, Some(ip_packets))?;
        inbound.set_read_timeout(Some(STOP_INTERVAL))?;
        let outbound = Socket::new(Domain::IPV4, Type::RAW, Some(Protocol::from(IPPROTO_RAW)))?;
        let router = Self { cut_off: Arc::default() };
        let cut_off = Arc::downgrade(&router.cut_off);
        let (queue, queued) = channel();
        thread::spawn(move || receive(inbound, &hosts, &cut_off, &queue));
        thread::spawn(move || deliver(&outbound, queued));
        Ok(router)
    }

    pub(super) fn cut_off(&self, host: &Host) {
        *self.cut_off.lock().expect("the lock is not poisoned") = Some(address(host));
    }

    pub(super) fn heal(&self) {
        *self.cut_off.lock().expect("the lock is not poisoned") = None;
    }
}

fn address(host: &Host) -> Ipv4Addr {
    host.address().parse().expect("a host has an IPv4 address")
}

fn receive(mut socket: Socket, hosts: &[Ipv4Addr], cut_off: &Weak<CutOff>, queue: &Sender<Packet>) {
    let mut buffer = [0; MTU];
    while let Some(cut_off) = cut_off.upgrade() {
        let Ok(length) = socket.read(&mut buffer) else { continue };
        let protocol = buffer[9];
        let source = Ipv4Addr::new(buffer[12], buffer[13], buffer[14], buffer[15]);
        let destination = Ipv4Addr::new(buffer[16], buffer[17], buffer[18], buffer[19]);
        let cut_off = *cut_off.lock().expect("the lock is not poisoned");
        let is_reachable = |host| hosts.contains(&host) && cut_off != Some(host);
        if protocol == IPPROTO_TCP && is_reachable(source) && is_reachable(destination) {
            let packet = Packet { due: Instant::now() + LATENCY, destination, bytes: buffer[..length].to_vec() };
            queue.send(packet).expect("the router delivers packets");
        }
    }
}

fn deliver(socket: &Socket, queued: Receiver<Packet>) {
    for mut packet in queued {
        write_tcp_checksum(&mut packet.bytes);
        thread::sleep(packet.due.saturating_duration_since(Instant::now()));
        // The host may be gone already.
        let _ = socket.send_to(&packet.bytes, &SocketAddrV4::new(packet.destination, 0).into());
    }
}

/// The sender leaves the checksum to its network card, and a virtual one never computes it.
fn write_tcp_checksum(packet: &mut [u8]) {
    let (ip_header, segment) = packet.split_at_mut(IP_HEADER_BYTES);
    segment[TCP_CHECKSUM_OFFSET..][..2].fill(0);
    let addresses = &ip_header[12..];
    let mut sum = usize::from(IPPROTO_TCP) + segment.len();
    for word in addresses.chunks(2).chain(segment.chunks(2)) {
        sum += usize::from(u16::from_be_bytes([word[0], word.get(1).copied().unwrap_or(0)]));
    }
    while sum > 0xffff {
        sum = (sum & 0xffff) + (sum >> 16);
    }
    let checksum = !u16::try_from(sum).expect("the carries were folded in");
    segment[TCP_CHECKSUM_OFFSET..][..2].copy_from_slice(&checksum.to_be_bytes());
}
