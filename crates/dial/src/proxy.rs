//! Tunnels through the forward proxy that `HTTPS_PROXY` names.

use std::io;
use std::net::IpAddr;

use hyper_util::client::proxy::matcher::{Intercept, Matcher};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};

/// The most bytes of the proxy's answer to `CONNECT`.
const ANSWER_BYTES_MAX: usize = 16 << 10;

/// Which hosts are reached through which proxy.
#[derive(Debug)]
pub(crate) struct Proxies {
    /// `None` if the proxy's URL is invalid.
    matcher: Option<Matcher>,
}

/// A proxy that tunnels a connection.
#[derive(Debug)]
pub(crate) struct Proxy(Intercept);

impl Proxies {
    /// As with curl, a variable in lower case comes first.
    pub(crate) fn of_the_environment() -> Self {
        let variable = |name: &str| {
            let values = [name.to_owned(), name.to_uppercase()].map(|name| std::env::var(name).unwrap_or_default());
            values.into_iter().find(|value| !value.is_empty()).unwrap_or_default()
        };
        Self::new(&variable("https_proxy"), &variable("no_proxy"))
    }

    fn new(proxy: &str, exceptions: &str) -> Self {
        let exceptions: Vec<&str> = exceptions.split([',', ' ']).collect();
        // The library has no wildcard before a domain, and its `*` alone leaves addresses out.
        let proxy = if exceptions.contains(&"*") { "" } else { proxy.trim() };
        let exceptions: Vec<&str> = exceptions.into_iter().map(|name| name.trim_start_matches('*')).collect();
        Self { matcher: Matcher::builder().https(proxy).no(exceptions.join(",")).build_strict().ok() }
    }

    /// The proxy for a host. This machine is always reached directly.
    pub(crate) fn of(&self, host: &str) -> io::Result<Option<Proxy>> {
        if host.eq_ignore_ascii_case("localhost") || host.parse().is_ok_and(|address: IpAddr| address.is_loopback()) {
            return Ok(None);
        }
        let Some(matcher) = &self.matcher else {
            return Err(io::Error::new(
                io::ErrorKind::InvalidInput,
                "HTTPS_PROXY must be a URL such as http://proxy.example:3128",
            ));
        };
        let url = format!("https://{}", authority(host, 443)).parse().map_err(io::Error::other)?;
        Ok(matcher.intercept(&url).map(Proxy))
    }
}

impl Proxy {
    /// Its host and port.
    pub(crate) fn server(&self) -> io::Result<(&str, u16)> {
        let uri = self.0.uri();
        if uri.scheme_str() != Some("http") {
            return Err(io::Error::new(io::ErrorKind::Unsupported, "its URL must begin with http://"));
        }
        Ok((uri.host().unwrap_or_default().trim_matches(['[', ']']), uri.port_u16().unwrap_or(80)))
    }

    /// Asks it to connect a stream to a server.
    pub(crate) async fn tunnel<Stream>(&self, stream: &mut Stream, (host, port): (&str, u16)) -> io::Result<()>
    where
        Stream: AsyncRead + AsyncWrite + Unpin,
    {
        let target = authority(host, port);
        let credentials = self.0.basic_auth().and_then(|value| value.to_str().ok());
        let credentials = credentials.map(|value| format!("Proxy-Authorization: {value}\r\n")).unwrap_or_default();
        stream
            .write_all(format!("CONNECT {target} HTTP/1.1\r\nHost: {target}\r\n{credentials}\r\n").as_bytes())
            .await?;
        // Byte by byte, as what follows the answer belongs to TLS.
        let mut answer = Vec::new();
        while !answer.ends_with(b"\r\n\r\n") && answer.len() < ANSWER_BYTES_MAX {
            answer.push(stream.read_u8().await?);
        }
        // Only the status line matters. The library has read it even if it then fails on the headers, for which it gets no room.
        let mut response = httparse::Response::new(&mut []);
        let _ = response.parse(&answer);
        let status = match (response.version, response.code) {
            (_, Some(200..300)) => return Ok(()),
            (Some(version), Some(code)) => format!("HTTP/1.{version} {code} {}", response.reason.unwrap_or_default()),
            _ => "something other than HTTP".to_owned(),
        };
        Err(io::Error::new(io::ErrorKind::ConnectionRefused, format!("it answers {status:.80} for {target}")))
    }

    /// Says that an error is the proxy's, and not the server's.
    pub(crate) fn blame(&self, error: &io::Error) -> io::Error {
        let name = self.0.uri().host().unwrap_or_default();
        io::Error::new(error.kind(), format!("the proxy {name} of HTTPS_PROXY: {error}"))
    }
}

fn authority(host: &str, port: u16) -> String {
    if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn exceptions_and_this_machine_are_reached_directly() {
        let proxies = Proxies::new("proxy.example:3128", "*.corp.example, 10.0.0.0/8,Forge.example");
        for host in
            ["eu.corp.example", "10.1.2.3", "forge.example", "api.forge.example", "localhost", "127.0.0.1", "::1"]
        {
            assert!(proxies.of(host).unwrap().is_none(), "{host}");
        }
        for host in ["myforge.example", "192.0.2.1", "2001:db8::1"] {
            assert_eq!(proxies.of(host).unwrap().unwrap().server().unwrap(), ("proxy.example", 3128), "{host}");
        }
        assert!(Proxies::new("ftp://proxy.example", "").of("forge.example").is_err());
        assert!(Proxies::new("proxy.example", "*").of("192.0.2.1").unwrap().is_none());
        assert!(Proxies::new("socks5://proxy.example", "").of("forge.example").unwrap().unwrap().server().is_err());
    }

    #[tokio::test]
    async fn a_tunnel_opens_on_success_and_leaves_what_follows_the_answer() {
        let proxy = Proxies::new("proxy.example:3128", "").of("forge.example").unwrap().unwrap();
        for (answer, is_open) in [
            ("HTTP/1.0 200 Connection established\r\nProxy-Agent: a\r\n", true),
            ("HTTP/1.1 200\r\n", true),
            ("SSH-2.0 200\r\n", false),
        ] {
            let (mut ours, mut theirs) = tokio::io::duplex(1_000);
            theirs.write_all(format!("{answer}\r\nx").as_bytes()).await.unwrap();
            assert_eq!(proxy.tunnel(&mut ours, ("forge.example", 443)).await.is_ok(), is_open, "{answer}");
            assert_eq!(ours.read_u8().await.unwrap(), b'x');
        }
    }

    #[tokio::test]
    async fn a_refusal_names_the_proxy_and_not_its_password() {
        let proxy = Proxies::new("http://ci:hush@proxy.example:3128", "").of("forge.example").unwrap().unwrap();
        let (mut ours, mut theirs) = tokio::io::duplex(1_000);
        theirs.write_all(b"HTTP/1.1 407 Proxy Authentication Required\r\n\r\n").await.unwrap();
        let error = proxy.blame(&proxy.tunnel(&mut ours, ("forge.example", 443)).await.unwrap_err()).to_string();
        assert!(error.starts_with("the proxy proxy.example of HTTPS_PROXY: it answers HTTP/1.1 407"), "{error}");
        drop(ours);
        let mut request = String::new();
        theirs.read_to_string(&mut request).await.unwrap();
        assert!(request.starts_with("CONNECT forge.example:443 HTTP/1.1\r\n"), "{request}");
        assert!(request.ends_with("Proxy-Authorization: Basic Y2k6aHVzaA==\r\n\r\n"), "{request}");
    }
}
