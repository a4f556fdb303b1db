//! A node with a thread and a runtime of its own, which makes its faults real for clients and peers alike.
//!
//! It hangs while its thread does not drive the runtime: the kernel accepts connections, and no task runs. It stops when its runtime is
//! dropped, which closes all its sockets at once.

use std::future::ready;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use std::{io, thread};

use anyhow::{Context as _, anyhow};
use plimsoll_node::config::Config;
use plimsoll_node::node::RunningNode;
use plimsoll_node::platform::{Connecting, Connector, Engine, Listener, Network, Platform, Security, Tcp};
use tokio::net::{TcpListener, TcpSocket};
use tokio::runtime::{Builder, Runtime};
use tokio::sync::{mpsc, oneshot};

use super::distance::{Distance, DistantListener};
use crate::dev::nodes;
use crate::dev::order::Condition;
use crate::failure::Failure;
use crate::serve::failure;

/// The stack of a main thread, on which `serve` starts its node.
const STACK_BYTES: usize = 8 * 1024 * 1024;

/// The connections that a hung node accepts. It is the default maximum of Linux.
const BACKLOG: u32 = 4_096;

/// How long the writers of a stopped node may take for their last sync.
const CLOSING_TIME_MAX: Duration = Duration::from_secs(20);

const POLL_INTERVAL: Duration = Duration::from_millis(5);

pub(super) struct NodeThread(mpsc::Sender<Request>);

pub(super) struct Setup {
    pub(super) config: Config,
    pub(super) client_port: Port,
    /// For the run's own requests, which have no delay.
    pub(super) direct_port: Port,
    pub(super) peer_port: Port,
    pub(super) distance: Distance,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Link {
    Connected,
    Cut,
}

#[derive(Clone, Copy)]
enum Change {
    Condition(Condition),
    Link(Link),
}

struct Request {
    change: Change,
    done: oneshot::Sender<Result<(), Failure>>,
}

impl NodeThread {
    /// The node is stopped at first.
    pub(super) fn spawn(region: &str, setup: Setup) -> io::Result<Self> {
        let (sender, requests) = mpsc::channel(1);
        let serve = move || {
            Host { setup, condition: Condition::Stopped, link: Link::Connected, instance: None }.serve(requests);
        };
        thread::Builder::new().name(format!("plimsoll-{region}")).stack_size(STACK_BYTES).spawn(serve)?;
        Ok(Self(sender))
    }

    pub(super) async fn set_condition(&self, condition: Condition) -> Result<(), Failure> {
        self.request(Change::Condition(condition)).await
    }

    /// It works in any condition, and lasts over restarts.
    pub(super) async fn set_link(&self, link: Link) -> Result<(), Failure> {
        self.request(Change::Link(link)).await
    }

    async fn request(&self, change: Change) -> Result<(), Failure> {
        let (done, outcome) = oneshot::channel();
        // If this fails, `done` is dropped, and the next line reports it.
        let _ = self.0.send(Request { change, done }).await;
        outcome.await.context("the thread of a node has panicked")?
    }
}

/// The state of the thread.
struct Host {
    setup: Setup,
    condition: Condition,
    link: Link,
    instance: Option<Instance>,
}

impl Host {
    fn serve(mut self, mut requests: mpsc::Receiver<Request>) {
        loop {
            let request = match (&self.instance, self.condition) {
                (Some(instance), Condition::Running) => instance.runtime.block_on(requests.recv()),
                _ => requests.blocking_recv(),
            };
            let Some(Request { change, done }) = request else { return };
            let _ = done.send(self.apply(change));
        }
    }

    fn apply(&mut self, change: Change) -> Result<(), Failure> {
        match change {
            Change::Link(link) => {
                self.link = link;
                if let Some(instance) = &self.instance {
                    instance.node.set_cut(link == Link::Cut);
                }
            }
            Change::Condition(condition) => {
                if condition == Condition::Stopped {
                    self.instance.take().map_or(Ok(()), Instance::kill)?;
                } else if self.instance.is_none() {
                    self.instance = Some(Instance::start(&self.setup, self.link)?);
                }
                self.condition = condition;
            }
        }
        Ok(())
    }
}

/// A node from its start to its stop.
struct Instance {
    node: RunningNode,
    runtime: Runtime,
    engines: Vec<Arc<dyn Engine>>,
}

impl Instance {
    fn start(setup: &Setup, link: Link) -> Result<Self, Failure> {
        let runtime = Builder::new_current_thread().enable_all().build().context("cannot start the runtime")?;
        let mut engines = Vec::new();
        let gate = Gate::default();
        if link == Link::Connected {
            gate.open();
        }
        let node = runtime.block_on(async {
            let mut platform = Platform::real(&setup.config).await.map_err(|error| failure(&error))?;
            platform.listener = Box::new(DistantListener {
                public: setup.client_port.listen()?,
                direct: setup.direct_port.listen()?,
                distance: setup.distance.clone(),
            });
            platform.peers = Some(Network {
                listener: Box::new(GatedListener { listener: setup.peer_port.listen()?, gate: gate.clone() }),
                connector: Arc::new(gate.clone()),
                security: Security::Plain,
            });
            engines.push(Arc::clone(&platform.engine));
            engines.extend(platform.ledger.as_ref().map(|ledger| Arc::clone(&ledger.engine)));
            nodes::start_on(&setup.config, platform).await
        })?;
        node.set_cut(link == Link::Cut);
        gate.open();
        Ok(Self { node, runtime, engines })
    }

    /// Returns when the engines are closed, so that the data can be opened again, or deleted.
    fn kill(self) -> Result<(), Failure> {
        let Self { node, runtime, engines } = self;
        let context = runtime.enter();
        drop(node);
        drop(context);
        runtime.shutdown_timeout(CLOSING_TIME_MAX);
        let begun = Instant::now();
        while engines.iter().any(|engine| Arc::strong_count(engine) > 1) {
            if begun.elapsed() > CLOSING_TIME_MAX {
                return Err(anyhow!("the node has not closed its data after {} s", CLOSING_TIME_MAX.as_secs()).into());
            }
            thread::sleep(POLL_INTERVAL);
        }
        Ok(())
    }
}

/// A loopback port that belongs to a node, also while that is stopped.
pub(super) struct Port {
    pub(super) address: SocketAddr,
    /// A socket that is bound and does not listen. Linux refuses its connections, and does not hand its port out as a free one.
    /// BSD and macOS would let the connections time out.
    _reservation: Option<TcpSocket>,
}

impl Port {
    pub(super) fn reserve() -> io::Result<Self> {
        let socket = bind((Ipv4Addr::LOCALHOST, 0).into())?;
        Ok(Self { address: socket.local_addr()?, _reservation: cfg!(target_os = "linux").then_some(socket) })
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
