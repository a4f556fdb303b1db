//! Carries an order from `plimsoll dev cut` and its siblings to the `dev run` that they run in.
//!
//! It has a loopback port of its own, because any node may be stopped. Request and answer are one line of JSON each.

use std::convert::Infallible;
use std::net::Ipv4Addr;
use std::time::Duration;
use std::{env, io};

use anyhow::Context as _;
use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{sleep, timeout};

use super::cluster::Cluster;
use crate::dev::order::{Done, Order};
use crate::failure::Failure;

/// Names a run as `PORT-SECRET`. The secret keeps other users out, and the processes of an earlier run that had the same port.
pub(super) const VARIABLE: &str = "PLIMSOLL_DEV_RUN";

/// A line has a region or a message.
const LINE_BYTES_MAX: u64 = 64 * 1024;

/// A client sends its request as soon as it has connected.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// Enough for several earlier orders that each run into their own timeout.
const ANSWER_TIMEOUT: Duration = Duration::from_mins(5);

/// Further connections wait in the backlog of the port.
const CONNECTIONS_MAX: usize = 64;

/// The pause after `accept` fails, as when file descriptors have run out.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

#[derive(Serialize, Deserialize)]
struct Request {
    run: String,
    order: Order,
}

#[derive(Serialize, Deserialize)]
enum Answer {
    Done(Done),
    NoSuchRegion(String),
    Failed(String),
}

pub(super) struct Control {
    listener: TcpListener,
    name: String,
}

impl Control {
    pub(super) async fn open() -> anyhow::Result<Self> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.context("cannot listen on 127.0.0.1")?;
        let secret = getrandom::u64().ok().context("the system has no random numbers")?;
        let name = format!("{}-{secret:016x}", listener.local_addr()?.port());
        Ok(Self { listener, name })
    }

    /// The value of [`VARIABLE`].
    pub(super) fn name(&self) -> &str {
        &self.name
    }

    /// Carries out one order at a time, also if its client has disconnected.
    pub(super) async fn serve(&self, cluster: &mut Cluster) -> Infallible {
        let mut requests = FuturesUnordered::new();
        loop {
            tokio::select! {
                biased;
                // Earlier clients come first.
                Some(request) = requests.next() => {
                    let Some((mut stream, order)) = request else { continue };
                    let answer = match cluster.carry_out(&order).await {
                        Ok(done) => Answer::Done(done),
                        Err(Failure::Missing { detail }) => Answer::NoSuchRegion(detail),
                        Err(failure) => Answer::Failed(failure.summary()),
                    };
                    let _ = write_line(&mut stream, &answer).await;
                }
                accepted = self.listener.accept(), if requests.len() < CONNECTIONS_MAX => match accepted {
                    Ok((stream, _)) => requests.push(self.read_order(stream)),
                    Err(_) => sleep(ACCEPT_PAUSE).await,
                },
            }
        }
    }

    async fn read_order(&self, mut stream: TcpStream) -> Option<(TcpStream, Order)> {
        let request: Request = read_line(&mut stream, REQUEST_TIMEOUT).await.ok()?;
        (request.run == self.name).then_some((stream, request.order))
    }
}

/// The name of the run that has started this process, if there is one.
pub(in crate::dev) fn enclosing_run() -> Option<String> {
    env::var(VARIABLE).ok().filter(|name| !name.is_empty())
}

/// Returns when the order has taken effect.
pub(in crate::dev) async fn send(run: String, order: Order) -> Result<Done, Failure> {
    let Some(port) = run.split_once('-').and_then(|(port, _)| port.parse::<u16>().ok()) else {
        return Err(Failure::Config { detail: format!("{VARIABLE} must have the value that `plimsoll dev run` sets") });
    };
    let exchange = async {
        let mut stream = TcpStream::connect((Ipv4Addr::LOCALHOST, port)).await?;
        write_line(&mut stream, &Request { run, order }).await?;
        read_line(&mut stream, ANSWER_TIMEOUT).await
    };
    match exchange.await {
        Ok(Answer::Done(done)) => Ok(done),
        Ok(Answer::NoSuchRegion(detail)) => Err(Failure::Missing { detail }),
        Ok(Answer::Failed(detail)) => Err(Failure::Passing { detail }),
        Err(error) => Err(Failure::Config {
            detail: format!("the `plimsoll dev run` that {VARIABLE} names has ended, or does not answer: {error}"),
        }),
    }
}

async fn write_line(stream: &mut TcpStream, message: &impl Serialize) -> io::Result<()> {
    let mut line = serde_json::to_vec(message)?;
    line.push(b'\n');
    stream.write_all(&line).await
}

async fn read_line<Message: DeserializeOwned>(stream: &mut TcpStream, time_max: Duration) -> io::Result<Message> {
    let mut line = String::new();
    timeout(time_max, BufReader::new(stream.take(LINE_BYTES_MAX)).read_line(&mut line)).await??;
    if line.is_empty() {
        return Err(io::Error::other("the connection was closed"));
    }
    Ok(serde_json::from_str(&line)?)
}
