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

/// See the module. Its relays end when it is dropped.
#[derive(Debug)]
pub(crate) struct SlowNetwork {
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
}

impl SlowNetwork {
    /// A network with this delay in each direction.
    pub(crate) fn new(delay: Duration) -> Self {
        Self { shared: Arc::new(Shared { delay, state: Mutex::default(), healed: Condvar::new() }), relays: Vec::new() }
    }

    /// Returns the address at which others call a site that listens at `target`.
    pub(crate) fn add_site(&mut self, site: u8, target: &str) -> String {
        let (listener, target, shared) = (own_listener(), target.to_owned(), Arc::clone(&self.shared));
        let address = listener.local_addr().expect("it is bound").to_string();
        shared.state().addresses.insert(site, address.clone());
        thread::spawn(move || {
            for caller in listener.incoming().flatten().take_while(|_| !shared.state().has_ended) {
                let Ok(called) = TcpStream::connect(&target) else { continue };
                let route = Arc::new(Route { called: site, caller: OnceLock::new() });
                relay(&shared, &route, &caller, &called);
                relay(&shared, &route, &called, &caller);
            }
        });
        self.relays.push(address.clone());
        address
    }

    pub(crate) fn cut_off(&self, site: u8) {
        self.shared.state().cut_off.insert(site);
    }

    pub(crate) fn heal(&self) {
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
fn relay(shared: &Arc<Shared>, route: &Arc<Route>, from: &TcpStream, to: &TcpStream) {
    let [mut from, mut to] = [from, to].map(|stream| stream.try_clone().expect("a descriptor is left"));
    let (sender, on_the_way) = channel();
    let (shared, route, delay) = (Arc::clone(shared), Arc::clone(route), shared.delay);
    thread::spawn(move || {
        let mut buffer = vec![0; 64 << 10];
        while let Ok(length @ 1..) = from.read(&mut buffer) {
            if sender.send((Instant::now() + delay, buffer[..length].to_vec())).is_err() {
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
            if route.caller.get().is_none() {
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
