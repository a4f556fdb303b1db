//! Internal crate: connects by TCP to whichever address of a name answers first.
//!
//! A name may have an address that drops all packets: an IPv6 route that leads nowhere, a machine that is gone. So the addresses are
//! not tried in turn but race each other, as RFC 8305 says ("happy eyeballs"): each has a head start over the next one.

pub mod https;
mod proxy;

use std::future::Future;
use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use tokio::net::{TcpStream, ToSocketAddrs, lookup_host};
use tokio::sync::watch;
use tokio::time::error::Elapsed;
use tokio::time::timeout;

/// The head start of an address over the next one: the *Connection Attempt Delay* of RFC 8305, section 8.
pub const HEAD_START: Duration = Duration::from_millis(250);

/// The timeout of a name lookup. A resolver waits 5 s for each name server that is down, and does so again for each search domain.
const LOOKUP_TIME_MAX: Duration = Duration::from_secs(30);

tokio::task_local! {
    /// Tells [`within`] whether a name is being looked up.
    static IS_LOOKING_UP: watch::Sender<bool>;
}

/// A timeout for work that makes a connection. It does not run while [`connect`] looks up a name, and begins anew afterwards.
///
/// # Errors
/// The time is over.
pub async fn within<Work: Future>(time_max: Duration, connecting: Work) -> Result<Work::Output, Elapsed> {
    let (tell, mut told) = watch::channel(false);
    let timer = async {
        loop {
            timeout(time_max, told.wait_for(|is_looking_up| *is_looking_up)).await.map(drop)?;
            drop(told.wait_for(|is_looking_up| !is_looking_up).await);
        }
    };
    tokio::select! {
        biased;
        connected = IS_LOOKING_UP.scope(tell, connecting) => Ok(connected),
        elapsed = timer => elapsed,
    }
}

/// Runs a lookup with its own timeout.
async fn look_up<Found>(lookup: impl Future<Output = io::Result<Found>>) -> io::Result<Found> {
    // Outside of `within` there is no timer to tell.
    let tell = |is_looking_up| IS_LOOKING_UP.try_with(|timer| timer.send_replace(is_looking_up)).is_ok();
    tell(true);
    let found = timeout(LOOKUP_TIME_MAX, lookup).await;
    tell(false);
    let too_slow = format!("the name was not found within {} s", LOOKUP_TIME_MAX.as_secs());
    found.map_err(|_| io::Error::new(io::ErrorKind::TimedOut, too_slow))?
}

/// Looks up all addresses of a host and a port, in the order in which [`connect`] would try them.
///
/// # Errors
/// The name cannot be looked up.
pub async fn resolve(address: impl ToSocketAddrs) -> io::Result<Vec<SocketAddr>> {
    Ok(in_turn(look_up(lookup_host(address)).await?))
}

/// Connects to a host and a port, and switches Nagle's delay off: messages are written whole, so there is nothing to wait for.
///
/// Only the lookup has a timeout: see [`within`].
///
/// # Errors
/// The name cannot be looked up, or none of its addresses can be connected to: the error of the first one.
pub async fn connect(address: impl ToSocketAddrs) -> io::Result<TcpStream> {
    let stream = race(resolve(address).await?, TcpStream::connect).await?;
    // It fails where the other side is gone already, which the connection will tell.
    let _ = stream.set_nodelay(true);
    Ok(stream)
}

/// Puts addresses of the two families in turn, and leaves the order of each as it is.
fn in_turn(addresses: impl IntoIterator<Item = SocketAddr>) -> Vec<SocketAddr> {
    let mut addresses = addresses.into_iter().peekable();
    let begins_with_v6 = addresses.peek().is_some_and(SocketAddr::is_ipv6);
    let (first, second): (Vec<_>, Vec<_>) = addresses.partition(|address| address.is_ipv6() == begins_with_v6);
    let length = first.len() + second.len();
    let (mut first, mut second) = (first.into_iter(), second.into_iter());
    let pairs = std::iter::repeat_with(|| [first.next(), second.next()]);
    pairs.flatten().flatten().take(length).collect()
}

/// Tries one address after another, each with a head start over the next one. The first connection wins.
async fn race<Connection, Attempt>(
    addresses: Vec<SocketAddr>,
    connect: impl Fn(SocketAddr) -> Attempt,
) -> io::Result<Connection>
where
    Attempt: Future<Output = io::Result<Connection>>,
{
    let mut waiting = addresses.into_iter();
    let mut running = FuturesUnordered::new();
    let mut failure = None;
    loop {
        running.extend(waiting.next().map(&connect));
        let head_start = if waiting.len() > 0 { HEAD_START } else { Duration::MAX };
        match timeout(head_start, running.next()).await {
            Ok(Some(Ok(connection))) => return Ok(connection),
            Ok(Some(Err(error))) => {
                failure.get_or_insert(error);
            }
            Ok(None) => {
                let nowhere = || io::Error::new(io::ErrorKind::NotFound, "the name has no address");
                return Err(failure.unwrap_or_else(nowhere));
            }
            Err(_) => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::{Instant, sleep};

    use super::*;

    fn address(text: &str) -> SocketAddr {
        text.parse().unwrap()
    }

    /// An address that ends in 1 accepts after 10 ms, one in 2 refuses at once, and one in 3 never responds.
    async fn simulated(address: SocketAddr) -> io::Result<SocketAddr> {
        match address.ip().to_string().chars().next_back() {
            Some('1') => sleep(Duration::from_millis(10)).await,
            Some('2') => return Err(io::Error::new(io::ErrorKind::ConnectionRefused, address.to_string())),
            _ => std::future::pending().await,
        }
        Ok(address)
    }

    async fn won(addresses: &[&str]) -> (Result<SocketAddr, String>, Duration) {
        let begun = Instant::now();
        let addresses = addresses.iter().map(|text| address(text)).collect();
        (race(addresses, simulated).await.map_err(|error| error.to_string()), begun.elapsed())
    }

    #[tokio::test(start_paused = true)]
    async fn an_unresponsive_address_delays_the_next_attempt_by_its_head_start() {
        let (winner, took) = won(&["[2001:db8::3]:1", "10.0.0.3:1", "10.0.0.1:1"]).await;
        assert_eq!(winner, Ok(address("10.0.0.1:1")));
        assert_eq!(took.as_millis(), 510);
    }

    #[tokio::test(start_paused = true)]
    async fn a_refused_connection_adds_no_delay_and_the_first_error_is_reported() {
        let (winner, took) = won(&["10.0.0.2:1", "10.0.0.1:1"]).await;
        assert_eq!((winner, took.as_millis()), (Ok(address("10.0.0.1:1")), 10));
        assert_eq!(won(&["10.0.0.2:1", "10.1.0.2:1"]).await.0, Err("10.0.0.2:1".to_owned()));
        assert_eq!(won(&[]).await.0, Err("the name has no address".to_owned()));
    }

    /// Connects with a timeout of one second. Returns the outcome, and the seconds that it took.
    async fn connect_after(lookup: Duration, connection: Duration) -> (&'static str, u64) {
        let begun = Instant::now();
        let connecting = async {
            look_up(async {
                sleep(lookup).await;
                Ok(())
            })
            .await?;
            sleep(connection).await;
            io::Result::Ok(())
        };
        let outcome = match within(Duration::from_secs(1), connecting).await {
            Ok(Ok(())) => "connected",
            Ok(Err(_)) => "no lookup",
            Err(_) => "no connection",
        };
        (outcome, begun.elapsed().as_secs())
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_lookup_does_not_count_as_a_slow_connection() {
        let [five_seconds, minute] = [5, 60].map(Duration::from_secs);
        assert_eq!(connect_after(five_seconds, Duration::from_millis(900)).await, ("connected", 5));
        assert_eq!(connect_after(five_seconds, minute).await, ("no connection", 6));
        assert_eq!(connect_after(minute, Duration::ZERO).await, ("no lookup", 30));
    }

    #[test]
    fn ipv6_and_ipv4_addresses_alternate() {
        let addresses = ["[::1]:1", "[::2]:1", "[::3]:1", "10.0.0.1:1"].map(address);
        let expected = ["[::1]:1", "10.0.0.1:1", "[::2]:1", "[::3]:1"].map(address);
        assert_eq!(in_turn(addresses), expected);
        assert_eq!(in_turn([]), []);
    }

    #[tokio::test]
    async fn a_real_listener_is_reached_by_name() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let (connected, accepted) = tokio::join!(connect(("localhost", port)), listener.accept());
        assert_eq!(connected.unwrap().local_addr().unwrap(), accepted.unwrap().1);
    }
}
