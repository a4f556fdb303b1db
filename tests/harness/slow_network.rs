//! A network between processes on loopback that delays their bytes, and that a test can cut. It needs no root.
//!
//! Each process is called at a relay. A cut holds bytes back until it is healed, as TCP does with a network that drops packets.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{Read as _, Write as _};
use std::net::{Shutdown, TcpStream};
use std::sync::mpsc::channel;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, OnceLock, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use crate::machine::own_listener;

/// The first bytes of a TLS connection, in both directions.
const TLS_HANDSHAKE: [u8; 2] = [0x16, 0x03];

/// See the module. Its relays end when it is dropped.
#[derive(Debug)]
pub struct SlowNetwork {
    shared: Arc<Shared>,
    relays: Vec<String>,
}

#[derive(Debug)]
struct Shared {
    delay: Duration,
    state: Mutex<State>,
    healed: Condvar,
}

#[derive(Debug, Default)]
struct State {
    /// The address at which each site is called.
    addresses: BTreeMap<u8, String>,
    cut_off: BTreeSet<u8>,
    has_ended: bool,
    /// The bandwidth of the link to each site, if it has a limit.
    mbit_per_second: Option<u64>,
    inbound: BTreeMap<u8, Inbound>,
}

/// The link to one site, with a queue that all connections share.
#[derive(Debug)]
struct Inbound {
    bytes: u64,
    free_at: Instant,
}

impl SlowNetwork {
    /// A network with this delay in each direction.
    #[must_use]
    pub fn new(delay: Duration) -> Self {
        Self { shared: Arc::new(Shared { delay, state: Mutex::default(), healed: Condvar::new() }), relays: Vec::new() }
    }

    /// Returns the address at which others call a site that listens at `target`.
    ///
    /// # Panics
    /// If no port is free.
    pub fn add_site(&mut self, site: u8, target: &str) -> String {
        let (listener, target, shared) = (own_listener(), target.to_owned(), Arc::clone(&self.shared));
        let address = listener.local_addr().expect("it is bound").to_string();
        shared.state().addresses.insert(site, address.clone());
        thread::spawn(move || {
            for caller in listener.incoming().flatten().take_while(|_| !shared.state().has_ended) {
                let Ok(called) = TcpStream::connect(&target) else { continue };
                let route = Arc::new(Route { called: site, caller: OnceLock::new() });
                relay(&shared, &route, &caller, &called, |route| Some(route.called));
                relay(&shared, &route, &called, &caller, |route| route.caller.get().copied());
            }
        });
        self.relays.push(address.clone());
        address
    }

    /// Limits the link to each site from now on. Its queue has no limit, as in a router with a very large buffer.
    pub fn limit_bandwidth(&self, mbit_per_second: u64) {
        self.shared.state().mbit_per_second = Some(mbit_per_second);
    }

    /// How many bytes were sent to a site.
    #[must_use]
    pub fn bytes_to(&self, site: u8) -> u64 {
        self.shared.state().inbound.get(&site).map_or(0, |link| link.bytes)
    }

    /// Cuts a site off. TLS hides the caller, so with it only the calls to this site are cut.
    pub fn cut_off(&self, site: u8) {
        self.shared.state().cut_off.insert(site);
    }

    /// Ends all cuts.
    pub fn heal(&self) {
        self.shared.state().cut_off.clear();
        self.shared.healed.notify_all();
    }
}

impl Drop for SlowNetwork {
    fn drop(&mut self) {
        self.shared.state().has_ended = true;
        self.heal();
        for relay in &self.relays {
            // A call wakes its thread.
            let _ = TcpStream::connect(relay);
        }
    }
}

impl Shared {
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Puts bytes into the queue of a site, and returns when they arrive there.
    fn enqueue(&self, site: Option<u8>, bytes: u64) -> Instant {
        let now = Instant::now();
        let Some(site) = site else { return now + self.delay };
        let mut state = self.state();
        let on_the_wire = state.mbit_per_second.map_or(Duration::ZERO, |rate| Duration::from_micros(bytes * 8 / rate));
        let link = state.inbound.entry(site).or_insert(Inbound { bytes: 0, free_at: now });
        link.bytes += bytes;
        link.free_at = link.free_at.max(now) + on_the_wire;
        link.free_at + self.delay
    }

    fn wait_while_cut(&self, route: &Route) {
        let is_cut = |state: &mut State| {
            [Some(&route.called), route.caller.get()].into_iter().flatten().any(|site| state.cut_off.contains(site))
        };
        drop(self.healed.wait_while(self.state(), is_cut));
    }

    /// All calls come from 127.0.0.1. But a caller begins with `hello`, which has its own address before any other.
    fn caller_in(&self, sent: &[u8]) -> Option<u8> {
        let place = |address: &str| sent.windows(address.len()).position(|window| window == address.as_bytes());
        let state = self.state();
        state.addresses.iter().filter_map(|(site, address)| Some((place(address)?, *site))).min().map(|(_, site)| site)
    }
}

/// The two ends of a connection.
struct Route {
    called: u8,
    caller: OnceLock<u8>,
}

/// Passes on one direction of a connection, until it ends.
fn relay(
    shared: &Arc<Shared>,
    route: &Arc<Route>,
    from: &TcpStream,
    to: &TcpStream,
    receiver: fn(&Route) -> Option<u8>,
) {
    let [mut from, mut to] = [from, to].map(|stream| stream.try_clone().expect("a descriptor is left"));
    let (sender, on_the_way) = channel();
    let enqueue = {
        let (shared, route) = (Arc::clone(shared), Arc::clone(route));
        move |bytes: usize| shared.enqueue(receiver(&route), bytes as u64)
    };
    let (shared, route) = (Arc::clone(shared), Arc::clone(route));
    thread::spawn(move || {
        let mut buffer = vec![0; 64 << 10];
        while let Ok(length @ 1..) = from.read(&mut buffer) {
            if sender.send((enqueue(length), buffer[..length].to_vec())).is_err() {
                return;
            }
        }
    });
    thread::spawn(move || {
        // The other end may be gone already, here and below.
        let _ = to.set_nodelay(true);
        let mut beginning = Vec::new();
        for (due, bytes) in on_the_way {
            thread::sleep(due.saturating_duration_since(Instant::now()));
            // No answer names an address before the caller has.
            if route.caller.get().is_none() && !beginning.starts_with(&TLS_HANDSHAKE) {
                beginning.extend_from_slice(&bytes);
                if let Some(site) = shared.caller_in(&beginning) {
                    route.caller.get_or_init(|| site);
                }
            }
            shared.wait_while_cut(&route);
            if to.write_all(&bytes).is_err() {
                break;
            }
        }
        let _ = to.shutdown(Shutdown::Both);
    });
}
