//! The latency between a node and its clients, for `plimsoll dev delay`.
//!
//! Each connection passes a relay, so that a new delay applies to open ones too. The relay is a task of the node's own runtime, and so hangs
//! and stops with the node.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use plimsoll_node::platform::{Connecting, Listener, Stream};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::net::TcpListener;
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep_until};

const CHUNK_BYTES: usize = 16 << 10;

/// The chunks on their way in one direction, which are 4 MiB at most.
const CHUNKS_MAX: usize = 256;

/// Clones share the value.
#[derive(Clone, Default)]
pub(super) struct Distance {
    round_trip_ms: Arc<AtomicU32>,
}

impl Distance {
    pub(super) fn set_round_trip_ms(&self, milliseconds: u32) {
        self.round_trip_ms.store(milliseconds, Ordering::Relaxed);
    }

    pub(super) fn one_way(&self) -> Duration {
        Duration::from_millis(self.round_trip_ms.load(Ordering::Relaxed).into()) / 2
    }

    fn relay(&self, client: Box<dyn Stream>) -> Box<dyn Stream> {
        let (of_node, of_relay) = tokio::io::duplex(4 * CHUNK_BYTES);
        let distance = self.clone();
        tokio::spawn(async move {
            let (from_client, to_client) = tokio::io::split(client);
            let (from_node, to_node) = tokio::io::split(of_relay);
            let requests = async {
                // The node may have closed its end, and its last response is still on the way.
                drop(distance.forward(from_client, to_node).await);
                std::future::pending::<()>().await;
            };
            // The connection is over when the node has closed it, or the client takes nothing any more.
            tokio::select! {
                biased;
                _ = distance.forward(from_node, to_client) => {}
                () = requests => {}
            }
        });
        Box::new(of_node)
    }

    /// Passes on the bytes of one direction, and then their end.
    async fn forward(&self, mut from: impl AsyncRead + Unpin, mut to: impl AsyncWrite + Unpin) -> io::Result<()> {
        let (sender, mut chunks) = mpsc::channel::<(Instant, Vec<u8>)>(CHUNKS_MAX);
        let reading = async move {
            let mut buffer = vec![0; CHUNK_BYTES];
            while let Ok(count @ 1..) = from.read(&mut buffer).await {
                let chunk = (Instant::now() + self.one_way(), buffer[..count].to_vec());
                sender.send(chunk).await.map_err(io::Error::other)?;
            }
            Ok(())
        };
        let writing = async move {
            while let Some((arrival, bytes)) = chunks.recv().await {
                if arrival > Instant::now() {
                    sleep_until(arrival).await;
                }
                to.write_all(&bytes).await?;
            }
            to.shutdown().await
        };
        tokio::try_join!(reading, writing).map(drop)
    }
}

/// The port of the user's clients, and one without a delay for the run itself.
pub(super) struct DistantListener {
    pub(super) public: TcpListener,
    pub(super) direct: TcpListener,
    pub(super) distance: Distance,
}

impl Listener for DistantListener {
    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.public.local_addr()
    }

    fn accept(&mut self) -> Connecting<'_> {
        Box::pin(async {
            // The run opens few connections, so it cannot starve the clients.
            tokio::select! {
                biased;
                accepted = Listener::accept(&mut self.direct) => accepted,
                accepted = Listener::accept(&mut self.public) => Ok(self.distance.relay(accepted?)),
            }
        })
    }
}
