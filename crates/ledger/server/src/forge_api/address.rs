//! The address of a forge's REST API.

use std::net::IpAddr;

use http::Uri;
use plimsoll_server::http::remote_server::{Url, plain_address};
use thiserror::Error;

/// Where the REST API of a forge is. No request goes to another host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ApiAddress {
    is_https: bool,
    /// A host name or an IP address. An IPv6 address is in brackets.
    host: String,
    /// The port, if the URL has one.
    port: Option<u16>,
    /// The path before `/repos`. It may be empty, and never ends with a slash.
    path: String,
}

/// Why a text is not the address of an API.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum NotAnApi {
    /// The text is not a URL, or has a user, a query or a fragment.
    #[error("must be an address without user, query and fragment, as https://api.github.com")]
    Form,
    /// Tokens would cross a network in the clear.
    #[error("must begin with https://; http:// is for loopback addresses alone")]
    Unprotected,
}

impl ApiAddress {
    /// Reads an address.
    ///
    /// # Errors
    /// [`NotAnApi`].
    pub fn parse(text: &str) -> Result<Self, NotAnApi> {
        let uri = plain_address(text).ok_or(NotAnApi::Form)?;
        let authority = uri.authority().ok_or(NotAnApi::Form)?;
        let is_https = uri.scheme_str() == Some("https");
        let host = authority.host().to_ascii_lowercase();
        if !is_https && !is_loopback(&host) {
            return Err(NotAnApi::Unprotected);
        }
        let path = uri.path().trim_end_matches('/').to_owned();
        Ok(Self { is_https, host, port: authority.port_u16(), path })
    }

    /// Whether the API uses TLS.
    #[must_use]
    pub const fn is_https(&self) -> bool {
        self.is_https
    }

    /// The prefix of all paths of the API.
    pub(crate) fn path(&self) -> &str {
        &self.path
    }

    /// The URL of the API's server.
    pub(super) fn origin(&self) -> Url {
        let origin = format!("{}://{}", self.scheme(), with_port(&self.host, self.port));
        Url::parse(&origin).expect("the parts come from a valid URL")
    }

    /// The prefix of the web URLs of this API's pull requests, if it is GitHub's.
    pub(crate) fn web(&self) -> String {
        // The web host of `api.github.com` and `api.<company>.ghe.com` lacks the `api.`. An Enterprise Server has one host for both.
        let host = self.host.strip_prefix("api.").filter(|_| self.path.is_empty()).unwrap_or(&self.host);
        format!("{}://{}/", self.scheme(), with_port(host, self.port))
    }

    /// The path and query of a URL that the forge has sent; `None` if that URL has another host.
    pub(crate) fn path_here(&self, address: &str) -> Option<String> {
        let uri: Uri = address.parse().ok()?;
        let is_here = match (uri.scheme_str(), uri.authority()) {
            (None, None) => true,
            (Some(scheme), Some(authority)) => {
                scheme == self.scheme()
                    && authority.host().eq_ignore_ascii_case(&self.host)
                    && self.effective_port(authority.port_u16()) == self.effective_port(self.port)
            }
            _ => false,
        };
        uri.path_and_query().filter(|_| is_here).map(|path| path.as_str().to_owned())
    }

    const fn scheme(&self) -> &'static str {
        if self.is_https { "https" } else { "http" }
    }

    fn effective_port(&self, port: Option<u16>) -> u16 {
        port.unwrap_or(if self.is_https { 443 } else { 80 })
    }
}

fn with_port(host: &str, port: Option<u16>) -> String {
    port.map_or_else(|| host.to_owned(), |port| format!("{host}:{port}"))
}

fn is_loopback(host: &str) -> bool {
    let bare = host.strip_prefix('[').and_then(|host| host.strip_suffix(']')).unwrap_or(host);
    host == "localhost" || bare.parse::<IpAddr>().is_ok_and(|address| address.is_loopback())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_api_address_gives_its_server_and_web_url_or_is_refused() {
        for (api, server, web) in [
            ("https://api.github.com", ("api.github.com", 443), "https://github.com/"),
            ("https://API.acme.ghe.com/", ("api.acme.ghe.com", 443), "https://acme.ghe.com/"),
            ("https://git.example:8443/api/v3/", ("git.example", 8443), "https://git.example:8443/"),
            ("http://127.0.0.1:9000", ("127.0.0.1", 9000), "http://127.0.0.1:9000/"),
            ("http://[::1]", ("[::1]", 80), "http://[::1]/"),
        ] {
            let read = ApiAddress::parse(api).unwrap();
            assert_eq!((read.origin().server(), read.web()), (server, web.to_owned()), "{api}");
        }
        for form in [
            "",
            "api.github.com",
            "ftp://a",
            "https://",
            "https://:80",
            "https://u:p@a",
            "https://a?b",
            "https://a#b",
            "/a",
        ] {
            assert_eq!(ApiAddress::parse(form), Err(NotAnApi::Form), "{form}");
        }
        for open in ["http://api.github.com", "http://10.0.0.1", "http://127.0.0.1.example"] {
            assert_eq!(ApiAddress::parse(open), Err(NotAnApi::Unprotected), "{open}");
        }
    }

    #[test]
    fn an_address_of_another_host_is_not_followed() {
        let api = ApiAddress::parse("https://api.github.com").unwrap();
        let here = Some("/repositories/7/pulls?page=2".to_owned());
        assert_eq!(api.path_here("https://api.github.com/repositories/7/pulls?page=2"), here);
        assert_eq!(api.path_here("https://API.github.com:443/repositories/7/pulls?page=2"), here);
        assert_eq!(api.path_here("/repositories/7/pulls?page=2"), here);
        for elsewhere in [
            "http://api.github.com/a",
            "https://github.com/a",
            "https://api.github.com:444/a",
            "https://api.github.com.evil.example/a",
            "https://api.github.com@evil.example/a",
            "evil.example:443",
            "not an address",
        ] {
            assert_eq!(api.path_here(elsewhere), None, "{elsewhere}");
        }
    }
}
