//! A network between processes on loopback that delays their bytes, and that a test can cut. It needs no root.
//!
//! Each process is called at a relay. A cut holds bytes back until it is healed, as TCP does with a network that drops packets.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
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
    /// The process of each site.
    processes: BTreeMap<u8, u32>,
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
        thread::spawn(move || {
            for caller in listener.incoming().flatten().take_while(|_| !shared.state().has_ended) {
                let Ok(called) = TcpStream::connect(&target) else { continue };
                let route = Arc::new(Route { called: site, socket: socket_of(&caller), caller: OnceLock::new() });
                relay(&shared, &route, &caller, &called);
                relay(&shared, &route, &called, &caller);
            }
        });
        self.relays.push(address.clone());
        address
    }

    /// Names the process whose calls come from a site.
    pub(crate) fn set_process(&self, site: u8, process: u32) {
        self.shared.state().processes.insert(site, process);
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
            state.cut_off.iter().any(|site| *site == route.called || route.caller(state) == Some(*site))
        };
        drop(self.healed.wait_while(self.state(), is_cut));
    }
}

/// The two ends of a connection. All calls come from 127.0.0.1, so the caller is the site whose process has the socket.
struct Route {
    called: u8,
    socket: Option<String>,
    caller: OnceLock<u8>,
}

impl Route {
    /// Looked up late: a node calls others before its start has returned its process.
    fn caller(&self, state: &State) -> Option<u8> {
        if let Some(site) = self.caller.get() {
            return Some(*site);
        }
        let socket = self.socket.as_deref()?;
        let has_it = |process: u32| {
            let mut descriptors = fs::read_dir(format!("/proc/{process}/fd")).into_iter().flatten().flatten();
            descriptors.any(|entry| fs::read_link(entry.path()).is_ok_and(|target| target.as_os_str() == socket))
        };
        let (site, _) = state.processes.iter().find(|(_, process)| has_it(**process))?;
        Some(*self.caller.get_or_init(|| *site))
    }
}

/// The socket at the other end of a connection, as `/proc` names it among the descriptors of its process.
fn socket_of(caller: &TcpStream) -> Option<String> {
    let ends = [caller.peer_addr().ok()?, caller.local_addr().ok()?];
    let [theirs, ours] = ends.map(|address| format!(":{:04X}", address.port()));
    let look = |_| {
        let table = fs::read_to_string("/proc/net/tcp").ok()?;
        let mut rows = table.lines().map(|line| line.split_whitespace().collect::<Vec<_>>());
        let row = rows.find(|row| row[1].ends_with(&theirs) && row[2].ends_with(&ours) && row[9] != "0")?;
        Some(format!("socket:[{}]", row[9]))
    };
    // The table can leave out a row if other sockets close while it is read.
    (0..3).find_map(look)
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
        for (due, bytes) in on_the_way {
            thread::sleep(due.saturating_duration_since(Instant::now()));
            shared.wait_while_cut(&route);
            if to.write_all(&bytes).is_err() {
                break;
            }
        }
        let _ = to.shutdown(Shutdown::Both);
    });
}
