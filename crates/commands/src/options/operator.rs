//! The operator token, which the commands of operators derive from the cluster key.

use std::net::IpAddr;
use std::path::Path;

use http::Uri;
use plimsoll_node::cluster_key::ClusterKeys;

use crate::failure::Failure;

/// Refuses if any of the URLs would send the token over a network in plain text.
pub(super) fn token<'a>(key_file: &Path, mut urls: impl Iterator<Item = &'a str>) -> Result<String, Failure> {
    let keys = ClusterKeys::read(key_file).map_err(|error| Failure::Config { detail: error.to_string() })?;
    match urls.find(|url| !is_private(url)) {
        None => Ok(keys.first().operator_token()),
        Some(url) => Err(Failure::Config {
            detail: format!(
                "the operator token is sent only over https or to a loopback address, and {url} is neither. Run the command on that \
                 node with --url http://127.0.0.1:7171, use https, or set PLIMSOLL_TOKEN"
            ),
        }),
    }
}

fn is_private(url: &str) -> bool {
    let Ok(url) = url.parse::<Uri>() else { return false };
    let host = url.host().unwrap_or_default().trim_matches(['[', ']']);
    let is_loopback = host.parse::<IpAddr>().is_ok_and(|address| address.to_canonical().is_loopback());
    url.scheme_str() == Some("https") || is_loopback || host.eq_ignore_ascii_case("localhost")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_https_and_loopback_are_private() {
        for url in ["https://tokyo.example", "http://127.0.0.2:7171", "http://[::1]:7171", "http://LOCALHOST"] {
            assert!(is_private(url), "{url}");
        }
        for url in [
            "http://tokyo.example",
            "http://192.0.2.1",
            "http://localhost.example",
            "http://127.0.0.1@tokyo.example",
            "",
        ] {
            assert!(!is_private(url), "{url}");
        }
    }
}
