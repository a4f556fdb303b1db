//! The access token for an https URL.

use std::io;
use std::path::Path;

use data_encoding::BASE64;
use plimsoll_domain::text::decode;
use tokio::fs::File;
use tokio::io::AsyncReadExt as _;

use crate::repository::ScmError;

/// The user for a bare token. GitHub's apps need this name, and the access tokens of GitHub and GitLab accept any.
const DEFAULT_USER: &str = "x-access-token";

/// Servers refuse longer headers.
const FILE_BYTES_MAX: u64 = 16 << 10;

/// Credentials for HTTP's basic authentication.
pub(crate) struct Token {
    user: String,
    secret: String,
    encoded: String,
}

impl Token {
    /// Reads a file that contains `token` or `user:token`.
    pub(crate) async fn read(path: &Path) -> Result<Self, ScmError> {
        let (mut bytes, name) = (Vec::new(), path.display());
        let unreadable = |error: io::Error| ScmError::failed(format!("cannot read the token file {name}: {error}"));
        let reading = async { File::open(path).await?.take(FILE_BYTES_MAX).read_to_end(&mut bytes).await };
        reading.await.map_err(unreadable)?;
        Self::parse(&decode(&bytes).map_err(|error| unreadable(error.into()))?)
            .ok_or_else(|| ScmError::failed(format!("the token file {name} must have one line: TOKEN or USER:TOKEN")))
    }

    fn parse(text: &str) -> Option<Self> {
        let line = text.trim();
        let (user, secret) = line.split_once(':').unwrap_or((DEFAULT_USER, line));
        let is_valid = !secret.is_empty() && !line.contains(char::is_control);
        is_valid.then(|| Self {
            user: user.to_owned(),
            secret: secret.to_owned(),
            encoded: BASE64.encode(format!("{user}:{secret}").as_bytes()),
        })
    }

    /// The value of the header `Authorization`.
    pub(crate) fn authorization(&self) -> String {
        format!("Basic {}", self.encoded)
    }

    /// As a credential helper prints it.
    pub(crate) fn credential(&self) -> String {
        format!("username={}\npassword={}\n", self.user, self.secret)
    }

    /// Hides the token in a message, because a server may echo it.
    pub(crate) fn redact(&self, message: &str) -> String {
        message.replace(&self.encoded, "***").replace(&self.secret, "***")
    }
}
