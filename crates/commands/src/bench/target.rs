//! The target of requests: the host, the shared headers, and the API token.

use anyhow::{Context as _, Result, anyhow, bail};
use axum::http::Uri;
use plimsoll_dial::https::Https;

/// A server to load.
#[derive(Debug, Clone)]
pub(crate) struct Target {
    /// The URL as it was given.
    pub(crate) url: String,
    /// The host to connect to.
    pub(crate) host: String,
    /// The port to connect to.
    pub(crate) port: u16,
    /// `None` for plain HTTP.
    pub(crate) https: Option<Https>,
    /// What stands before `/projections` in a path: empty, or begins with a slash and does not end with one.
    pub(crate) prefix: String,
    /// The headers of every request, such as `Host` and `Authorization`, as whole lines.
    pub(crate) header_lines: String,
}

impl Target {
    /// Parses an `http://` or `https://` URL. `token` becomes a bearer token.
    pub(crate) fn parse(url: &str, token: Option<&str>) -> Result<Self> {
        let uri: Uri = url.parse().with_context(|| format!("{url} is not a URL"))?;
        let no_authorities = |why: String| anyhow!("{url} needs trusted CA certificates ({why}): set SSL_CERT_FILE");
        let https = match uri.scheme_str() {
            Some("http") => None,
            Some("https") => Some(Https::of_the_system().map_err(no_authorities)?),
            _ => bail!("{url} must begin with http:// or https://"),
        };
        let default_port = if https.is_some() { 443 } else { 80 };
        let authority = uri.authority().with_context(|| format!("{url} names no host"))?;
        let mut header_lines = format!("Host: {authority}\r\n");
        if let Some(token) = token {
            if !token.bytes().all(|byte| byte.is_ascii_graphic()) {
                bail!("an API token can have printable ASCII characters only");
            }
            header_lines.push_str("Authorization: Bearer ");
            header_lines.push_str(token);
            header_lines.push_str("\r\n");
        }
        Ok(Self {
            url: url.to_owned(),
            host: authority.host().trim_start_matches('[').trim_end_matches(']').to_owned(),
            port: authority.port_u16().unwrap_or(default_port),
            https,
            prefix: uri.path().trim_end_matches('/').to_owned(),
            header_lines,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_url_gives_host_port_prefix_and_header_lines() {
        let target = Target::parse("http://[::1]:7171/tenant/", Some("abc")).unwrap();
        assert_eq!((target.host.as_str(), target.port, target.prefix.as_str()), ("::1", 7171, "/tenant"));
        assert_eq!(target.header_lines, "Host: [::1]:7171\r\nAuthorization: Bearer abc\r\n");
        let target = Target::parse("http://node.example", None).unwrap();
        assert_eq!((target.host.as_str(), target.port, target.prefix.as_str()), ("node.example", 80, ""));
    }

    #[test]
    fn an_unsupported_url_or_a_token_with_line_breaks_is_refused() {
        for url in ["node.example:80", "ftp://node.example", "http://"] {
            assert!(Target::parse(url, None).is_err(), "{url}");
        }
        assert!(Target::parse("http://node.example", Some("a\r\nb")).is_err());
    }
}
