//! The addresses of the console's pages. Names are in the query, where browsers and proxies leave `..` and `%2F` alone.

use std::fmt::{self, Display, Write as _};

use maud::Render;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_encode_byte, utf8_percent_encode};

pub(crate) const HOME: &str = "/console";
pub(crate) const WHERE: &str = "/console/where";
pub(crate) const ENVIRONMENTS: &str = "/console/environments";
pub(crate) const ENVIRONMENT: &str = "/console/environment";
pub(crate) const COMPARE: &str = "/console/compare";
pub(crate) const ARTIFACTS: &str = "/console/artifacts";
pub(crate) const ARTIFACT: &str = "/console/artifact";
pub(crate) const ACTIVITY: &str = "/console/activity";
pub(crate) const CONFLICTS: &str = "/console/conflicts";
pub(crate) const REPLICAS: &str = "/console/replicas";
pub(crate) const DIRECTIVES: &str = "/console/directives";
pub(crate) const DIRECTIVE: &str = "/console/directive";
pub(crate) const FOLDER: &str = "/console/folder";
pub(crate) const REVISIONS: &str = "/console/revisions";
pub(crate) const REVISION: &str = "/console/revision";
pub(crate) const PACKAGES: &str = "/console/packages";
pub(crate) const PACKAGE: &str = "/console/package";
pub(crate) const DOWNLOAD: &str = "/console/download";
pub(crate) const TRUNK: &str = "/console/trunk";
pub(crate) const BUILD: &str = "/console/build";
pub(crate) const LOG: &str = "/console/log";
pub(crate) const TRIAL: &str = "/console/trial";
pub(crate) const CLUSTER: &str = "/console/cluster";
pub(crate) const SIGN_IN: &str = "/console/sign-in";
pub(crate) const SIGN_OUT: &str = "/console/sign-out";

/// Leaves the usual names readable.
const ENCODED: &AsciiSet =
    &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.').remove(b'/').remove(b':').remove(b'@');
const ENCODED_IN_SEGMENT: &AsciiSet = &ENCODED.add(b'/');
const ENCODED_IN_QUERY: &AsciiSet = &ENCODED.remove(b'=').remove(b',');

/// A path and a query at this node, of the console or of the API.
#[derive(Debug, Clone)]
pub(crate) struct Url(String);

impl Url {
    pub(crate) fn new(path: &str) -> Self {
        Self(path.to_owned())
    }

    /// Appends a name as one segment. All of it is encoded, so that it is never taken for a route.
    pub(crate) fn name(mut self, name: &str) -> Self {
        self.0.push('/');
        self.0.extend(name.bytes().map(percent_encode_byte));
        self
    }

    /// Appends an id or a number as one segment. The API does not decode those.
    pub(crate) fn id(mut self, id: &str) -> Self {
        self.0.push('/');
        self.0.extend(utf8_percent_encode(id, ENCODED_IN_SEGMENT));
        self
    }

    pub(crate) fn path(mut self, rest: &str) -> Self {
        self.0.push_str(rest);
        self
    }

    pub(crate) fn with(mut self, name: &str, value: impl Display) -> Self {
        let separator = if self.0.contains('?') { '&' } else { '?' };
        let _ = write!(self.0, "{separator}{name}={}", utf8_percent_encode(&value.to_string(), ENCODED_IN_QUERY));
        self
    }

    pub(crate) fn with_some(self, name: &str, value: Option<impl Display>) -> Self {
        match value {
            Some(value) => self.with(name, value),
            None => self,
        }
    }
}

impl Display for Url {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.0)
    }
}

impl Render for Url {
    fn render_to(&self, html: &mut String) {
        self.0.render_to(html);
    }
}

pub(crate) fn whereabouts(of: &str) -> Url {
    Url::new(WHERE).with("q", of)
}

pub(crate) fn environments(repository: Option<&str>) -> Url {
    Url::new(ENVIRONMENTS).with_some("repository", repository)
}

pub(crate) fn environment(name: &str) -> Url {
    Url::new(ENVIRONMENT).with("name", name)
}

pub(crate) fn artifact(id: &str) -> Url {
    Url::new(ARTIFACT).with("id", id)
}

pub(crate) fn directive(id: &str) -> Url {
    Url::new(DIRECTIVE).with("id", id)
}

pub(crate) fn revision(id: &str, version: u64) -> Url {
    Url::new(REVISION).with("id", id).with("version", version)
}

pub(crate) fn package(id: &str) -> Url {
    Url::new(PACKAGE).with("id", id)
}

pub(crate) fn queue(name: &str) -> Url {
    Url::new(TRUNK).with("queue", name)
}

/// Whether a user's text may become a link to another site.
pub(crate) fn is_web(url: &str) -> bool {
    url.split_once("://")
        .is_some_and(|(scheme, _)| ["http", "https"].iter().any(|web| scheme.eq_ignore_ascii_case(web)))
}

/// The host that a browser goes to. It reads `\` as `/`, and what stands before `@` as a user's name.
pub(crate) fn host_of(url: &str) -> &str {
    let address = url.split_once("://").map_or(url, |(_, address)| address);
    let authority = address.split(['/', '\\', '?', '#']).next().unwrap_or_default();
    authority.rsplit('@').next().unwrap_or_default()
}
