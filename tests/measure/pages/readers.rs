//! Thousands of open connections, which count what arrives and reconnect as a page does.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use plimsoll_domain::split_mix::mix;
use plimsoll_tests::cluster::until;
use plimsoll_tests::node::{Node, TOKEN};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::runtime::{Builder, Runtime};
use tokio::time::sleep;

/// As in the npm client: the pause doubles up to the longest, and each is shortened by up to a half.
const PAUSE_FIRST: Duration = Duration::from_secs(1);
const PAUSE_MAX: Duration = Duration::from_secs(10);

/// The artifact whose events are counted apart.
pub(super) const MARKER: &str = "quiet/marker";

/// Closes its connections when it is dropped.
pub(super) struct Readers {
    tally: Arc<Tally>,
    _runtime: Runtime,
}

#[derive(Default)]
struct Tally {
    /// The connections that have caught up.
    current: AtomicU64,
    changes: AtomicU64,
    markers: AtomicU64,
}

enum Protocol {
    Feed { prefix: String, token: String },
    Redis,
}

impl Readers {
    pub(super) fn of_feed(node: &Node, prefix: &str, count: u64) -> Self {
        Self::of_prefixes(node, |_| prefix.to_owned(), count)
    }

    pub(super) fn of_prefixes(node: &Node, prefix_of: impl Fn(u64) -> String, count: u64) -> Self {
        Self::open(
            &[address_of(node)],
            |number| Protocol::Feed { prefix: prefix_of(number), token: TOKEN.to_owned() },
            count,
        )
    }

    /// Feeds without a prefix, each with its own token.
    pub(super) fn of_tokens(node: &Node, token_of: impl Fn(u64) -> String, count: u64) -> Self {
        Self::open(
            &[address_of(node)],
            |number| Protocol::Feed { prefix: String::new(), token: token_of(number) },
            count,
        )
    }

    /// Feeds that move to the spare node when their connections end.
    pub(super) fn with_spare(node: &Node, spare: &Node, prefix: &str, count: u64) -> Self {
        Self::open(
            &[address_of(node), address_of(spare)],
            |_| Protocol::Feed { prefix: prefix.to_owned(), token: TOKEN.to_owned() },
            count,
        )
    }

    /// Subscribers of the channel `pages`.
    pub(super) fn of_redis(address: &str, count: u64) -> Self {
        Self::open(&[address], |_| Protocol::Redis, count)
    }

    fn open(addresses: &[&str], protocol_of: impl Fn(u64) -> Protocol, count: u64) -> Self {
        let runtime = Builder::new_multi_thread().worker_threads(1).enable_all().build().expect("a runtime starts");
        let tally = Arc::new(Tally::default());
        for number in 0..count {
            let reader = Reader {
                protocol: protocol_of(number),
                tally: Arc::clone(&tally),
                position: None,
                next_id: String::new(),
                is_current: false,
            };
            runtime.spawn(reader.run(addresses.iter().map(ToString::to_string).collect(), number));
        }
        let readers = Self { tally, _runtime: runtime };
        until("all readers are connected", || readers.current() == count);
        readers
    }

    pub(super) fn current(&self) -> u64 {
        self.tally.current.load(Ordering::Relaxed)
    }

    pub(super) fn changes(&self) -> u64 {
        self.tally.changes.load(Ordering::Relaxed)
    }

    pub(super) fn markers(&self) -> u64 {
        self.tally.markers.load(Ordering::Relaxed)
    }
}

fn address_of(node: &Node) -> &str {
    node.url.trim_start_matches("http://")
}

struct Reader {
    protocol: Protocol,
    tally: Arc<Tally>,
    position: Option<String>,
    /// It becomes the position only when its event is counted, because a connection can end between the two lines.
    next_id: String,
    is_current: bool,
}

impl Reader {
    async fn run(mut self, mut addresses: Vec<String>, mut seed: u64) {
        let mut pause = PAUSE_FIRST;
        loop {
            // A page reconnects after any kind of failure.
            drop(self.read(&addresses[0]).await);
            if self.position.is_some() {
                addresses.rotate_left(1);
            }
            if std::mem::take(&mut self.is_current) {
                self.tally.current.fetch_sub(1, Ordering::Relaxed);
                pause = PAUSE_FIRST;
            }
            seed = mix(seed + 1);
            sleep(pause.mul_f64(0.5 + (seed % 1_000) as f64 / 2_000.0)).await;
            pause = PAUSE_MAX.min(pause * 2);
        }
    }

    async fn read(&mut self, address: &str) -> io::Result<()> {
        let mut stream = TcpStream::connect(address).await?;
        stream.write_all(self.request().as_bytes()).await?;
        let mut unread = Vec::new();
        loop {
            unread.reserve(2_048);
            if stream.read_buf(&mut unread).await? == 0 {
                return Ok(());
            }
            let Some(end) = unread.iter().rposition(|byte| *byte == b'\n') else { continue };
            for line in std::str::from_utf8(&unread[..end]).map_err(io::Error::other)?.lines() {
                self.note(line)?;
            }
            unread.drain(..=end);
        }
    }

    fn request(&self) -> String {
        let Protocol::Feed { prefix, token } = &self.protocol else { return "SUBSCRIBE pages\r\n".to_owned() };
        let resumption = self.position.as_ref().map(|id| format!("last-event-id: {id}\r\n")).unwrap_or_default();
        format!(
            "GET /projections/changes?prefix={prefix} HTTP/1.1\r\nhost: localhost\r\nauthorization: Bearer {token}\r\n{resumption}\r\n"
        )
    }

    fn note(&mut self, line: &str) -> io::Result<()> {
        if line.starts_with("event: ") {
            self.next_id.clone_into(self.position.get_or_insert_default());
        }
        if line == "event: change" || line == "message" {
            self.tally.changes.fetch_add(1, Ordering::Relaxed);
        } else if let Some(id) = line.strip_prefix("id: ") {
            id.clone_into(&mut self.next_id);
        } else if line.strip_prefix(r#"data: {"artifact_id":""#).is_some_and(|rest| rest.starts_with(MARKER)) {
            self.tally.markers.fetch_add(1, Ordering::Relaxed);
        } else if line.starts_with("HTTP/1.1 ") && !line.starts_with("HTTP/1.1 200") {
            return Err(io::Error::other(line));
        } else if !self.is_current && (line == "subscribe" || line.contains(r#""state":"current""#)) {
            self.is_current = true;
            self.tally.current.fetch_add(1, Ordering::Relaxed);
        }
        Ok(())
    }
}
