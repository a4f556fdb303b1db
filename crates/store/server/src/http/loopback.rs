//! Keeps a node that serves only its own machine from answering requests for other hosts.

use std::net::{Ipv4Addr, Ipv6Addr};

use http::{Request, header};
use plimsoll_wire::problem::Kind;

use super::error::ApiError;

/// Whether a request names a host that is not loopback, in a header or in its URI. A browser always names one.
pub(super) fn is_foreign<B>(request: &Request<B>) -> bool {
    let in_headers = request.headers().get_all(header::HOST).iter().map(|host| host.to_str().unwrap_or_default());
    !in_headers.chain(request.uri().authority().map(http::uri::Authority::as_str)).all(is_loopback)
}

/// Takes a host, with or without a port.
fn is_loopback(authority: &str) -> bool {
    let with_port = authority.rsplit_once(':').filter(|(_, port)| port.bytes().all(|byte| byte.is_ascii_digit()));
    let host = with_port.map_or(authority, |(host, _)| host);
    if let Some(address) = host.strip_prefix('[').and_then(|host| host.strip_suffix(']')) {
        return address.parse::<Ipv6Addr>().is_ok_and(|address| address.to_canonical().is_loopback());
    }
    let last_label = host.strip_suffix('.').unwrap_or(host).rsplit('.').next().unwrap_or_default();
    last_label.eq_ignore_ascii_case("localhost") || host.parse::<Ipv4Addr>().is_ok_and(|address| address.is_loopback())
}

pub(super) fn foreign_host() -> ApiError {
    let detail = "this node serves its own machine only: the host of a request must be localhost or a loopback address";
    ApiError::new(Kind::Forbidden, detail)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_localhost_and_loopback_addresses_are_loopback_hosts() {
        for host in ["localhost", "LocalHost.:7171", "a.b.localhost:1", "127.8.9.10", "[::1]", "[::1]:7171"] {
            assert!(is_loopback(host), "{host}");
        }
        for host in ["", "a.example", "localhost.example", "notlocalhost", "127.0.0.1.example", "0.0.0.0:1", "[::]:1"] {
            assert!(!is_loopback(host), "{host}");
        }
    }

    #[test]
    fn both_the_header_and_the_uri_must_be_loopback() {
        let is_refused = |uri, host| is_foreign(&Request::get(uri).header(header::HOST, host).body(()).unwrap());
        assert!(!is_refused("/", "localhost") && !is_refused("http://127.0.0.1:1/", "localhost"));
        assert!(is_refused("http://localhost/", "a.example") && is_refused("http://a.example/", "localhost"));
    }
}
