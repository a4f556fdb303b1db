//! The URL of a resource at an external server.

use std::fmt;

use http::{Method, Request, Uri, header, request};
use thiserror::Error;

/// GitHub refuses requests without one.
const USER_AGENT: &str = concat!("plimsoll/", env!("CARGO_PKG_VERSION"));

/// An HTTP or HTTPS URL. Its path and query may hold a secret, so `Debug` shows only the server.
#[derive(Clone, PartialEq, Eq)]
pub struct Url(pub(super) Uri);

/// A text that is not a [`Url`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[error("must be an http:// or https:// URL without user and fragment")]
pub struct NotAUrl;

impl Url {
    pub fn parse(text: &str) -> Result<Self, NotAUrl> {
        let uri: Uri = text.parse().map_err(|_| NotAUrl)?;
        let authority = uri.authority().ok_or(NotAUrl)?;
        let is_valid = matches!(uri.scheme_str(), Some("https" | "http"))
            && !authority.as_str().contains('@')
            && !authority.host().is_empty()
            && (authority.port_u16().is_some() || authority.as_str().trim_end_matches(':') == authority.host())
            && !text.contains('#');
        is_valid.then_some(Self(uri)).ok_or(NotAUrl)
    }

    pub fn is_https(&self) -> bool {
        self.0.scheme_str() == Some("https")
    }

    pub fn server(&self) -> (&str, u16) {
        (self.0.host().unwrap_or_default(), self.0.port_u16().unwrap_or(if self.is_https() { 443 } else { 80 }))
    }

    /// Begins a request for this URL.
    pub fn request(&self, method: Method) -> request::Builder {
        let query = self.0.query().map(|query| format!("?{query}")).unwrap_or_default();
        Request::builder()
            .method(method)
            .uri(format!("{}{query}", self.0.path()))
            .header(header::HOST, self.0.authority().map_or("", |authority| authority.as_str()))
            .header(header::USER_AGENT, USER_AGENT)
    }
}

impl fmt::Debug for Url {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (host, port) = self.server();
        write!(formatter, "Url({host}:{port}/..)")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn path_and_query_are_sent_and_not_shown() {
        for (text, target) in [("https://a.example/x?k=hush", "/x?k=hush"), ("https://a.example?k=hush", "/?k=hush")] {
            let url = Url::parse(text).unwrap();
            assert_eq!(url.request(Method::GET).body(()).unwrap().uri(), target);
            assert_eq!(format!("{url:?}"), "Url(a.example:443/..)");
        }
    }

    #[test]
    fn other_texts_are_refused() {
        for text in ["", "/x", "a.example", "ftp://a", "http://u:p@a", "http://a/#x", "http://:80", "http://a:99999"] {
            assert_eq!(Url::parse(text), Err(NotAUrl), "{text}");
        }
    }
}
