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
use tokio::time::timeout;

/// The head start of an address over the next one: the *Connection Attempt Delay* of RFC 8305, section 8.
pub const HEAD_START: Duration = Duration::from_millis(250);

/// Connects to a host and a port, and switches Nagle's delay off: messages are written whole, so there is nothing to wait for.
///
/// It has no timeout but the operating system's.
///
/// # Errors
/// The name cannot be looked up, or none of its addresses can be connected to: the error of the first one.
pub async fn connect(address: impl ToSocketAddrs) -> io::Result<TcpStream> {
    let stream = race(in_turn(lookup_host(address).await?), TcpStream::connect).await?;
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
