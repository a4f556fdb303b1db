//! Lists the refs of a repository at an https URL without git, over connections that stay open.
//!
//! For each listing, git starts three processes, reads the certificate authorities and makes a handshake. This is one request: `ls-refs`
//! in version 2 of git's protocol. It knows nothing else, so git is asked whenever it fails.

use std::env;
use std::error::Error;
use std::fmt::Write as _;
use std::time::Duration;

use http_body_util::{BodyExt as _, Full, Limited};
use hyper::body::Bytes;
use hyper::client::conn::http1::{self, SendRequest};
use hyper::{Request, StatusCode, Uri, header};
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use plimsoll_dial::https::Https;
use plimsoll_ledger_domain::validation::CommitId;
use tokio::sync::OnceCell;
use tokio::time::Instant;

use super::Wanted;
use crate::command::GitCommand;
use crate::token::Token;

/// Some servers speak git's protocol only with clients whose name begins like this.
const USER_AGENT: &str = concat!("git/plimsoll-", env!("CARGO_PKG_VERSION"));

/// About 50,000 refs. Git accepts a longer answer in compressed form.
const ANSWER_BYTES_MAX: usize = 4 << 20;

/// A firewall may have forgotten a connection that was idle for longer.
const IDLE_TIME_MAX: Duration = Duration::from_secs(50);

/// The name of the server may lead to another machine by now, while the old one still answers.
const CONNECTION_AGE_MAX: Duration = Duration::from_secs(300);

/// How often git's settings are read.
const SETTINGS_INTERVAL: Duration = Duration::from_secs(60);

pub(super) type Failure = Box<dyn Error + Send + Sync>;

#[derive(Debug)]
struct Connection {
    requests: SendRequest<Full<Bytes>>,
    opened: Instant,
}

/// The client for one host and port.
#[derive(Debug, Default)]
pub(super) struct HttpsLister {
    /// When git's settings were read, and whether it connects in its usual way.
    settings: tokio::sync::Mutex<Option<(Instant, bool)>>,
    https: OnceCell<Https>,
    /// Each with the time of its last use, the latest at the end.
    idle: Mutex<Vec<(Instant, Connection)>>,
}

impl HttpsLister {
    /// The refs as `git ls-remote` prints them.
    pub(super) async fn list(&self, location: &str, token: Option<&Token>, wanted: Wanted) -> Result<String, Failure> {
        if !self.is_allowed().await {
            return Err("git has settings for its connections".into());
        }
        let url: Uri = format!("{}/git-upload-pack", location.trim_end_matches('/')).parse()?;
        let authority = url.authority().filter(|_| url.query().is_none()).ok_or("the URL is unusual")?;
        let mut request = Request::post(url.path())
            .header(header::HOST, authority.as_str())
            .header(header::USER_AGENT, USER_AGENT)
            .header(header::CONTENT_TYPE, "application/x-git-upload-pack-request")
            .header(header::ACCEPT, "application/x-git-upload-pack-result")
            .header("git-protocol", "version=2");
        if let Some(token) = token {
            request = request.header(header::AUTHORIZATION, token.authorization());
        }
        let mut connection = self.connection((authority.host(), authority.port_u16().unwrap_or(443))).await?;
        connection.requests.ready().await?;
        let answer = connection.requests.send_request(request.body(command(wanted).into())?).await?;
        if answer.status() != StatusCode::OK {
            return Err(format!("the server has answered {}", answer.status()).into());
        }
        let body = Limited::new(answer.into_body(), ANSWER_BYTES_MAX).collect().await?.to_bytes();
        self.idle.lock().push((Instant::now(), connection));
        Ok(printed(&body, wanted).ok_or("the answer is no list of refs")?)
    }

    async fn is_allowed(&self) -> bool {
        let mut settings = self.settings.lock().await;
        match *settings {
            Some((read, is_usual)) if read.elapsed() < SETTINGS_INTERVAL => is_usual,
            _ => settings.insert((Instant::now(), git_connects_as_usual().await)).1,
        }
    }

    async fn connection(&self, server: (&str, u16)) -> Result<Connection, Failure> {
        if let Some(connection) = self.take_idle() {
            return Ok(connection);
        }
        let https = self.https.get_or_try_init(async || Https::of_the_system()).await?;
        let stream = https.connect(server, |host, port| plimsoll_dial::connect((host.to_owned(), port))).await?;
        let (requests, driver) = http1::handshake(TokioIo::new(stream)).await?;
        // It ends when the connection is dropped, or closed by the server.
        tokio::spawn(driver);
        Ok(Connection { requests, opened: Instant::now() })
    }

    fn take_idle(&self) -> Option<Connection> {
        let mut idle = self.idle.lock();
        idle.retain(|(used, connection)| {
            used.elapsed() < IDLE_TIME_MAX
                && connection.opened.elapsed() < CONNECTION_AGE_MAX
                && !connection.requests.is_closed()
        });
        idle.pop().map(|(_, connection)| connection)
    }
}

/// Whether nothing makes git connect to another server, through another proxy, or with other certificates than the node does.
async fn git_connects_as_usual() -> bool {
    let is_special = |(name, value): (String, _)| match name.as_str() {
        "GIT_SSL_CAINFO" => env::var_os("SSL_CERT_FILE") != Some(value),
        _ => name.starts_with("GIT_SSL_") || name.eq_ignore_ascii_case("all_proxy"),
    };
    if env::vars_os().map(|(name, value)| (name.to_string_lossy().into_owned(), value)).any(is_special) {
        return false;
    }
    let keys = GitCommand::new("config").args(["--list", "--name-only"]).run().await;
    // A conditional include may apply only to the calls that have the URL.
    let is_special = |key: &str| ["http.", "url.", "includeif."].iter().any(|section| key.starts_with(section));
    keys.is_ok_and(|keys| !keys.lines().any(is_special))
}

/// The body of the request. Each line begins with its length, in four hex digits that count themselves.
fn command(wanted: Wanted) -> String {
    let line = |text: &str| format!("{:04x}{text}\n", text.len() + 5);
    let prefixes: String = wanted.prefixes().iter().map(|prefix| line(&format!("ref-prefix {prefix}"))).collect();
    format!("{}0001{}{}{prefixes}0000", line("command=ls-refs"), line("peel"), line("symrefs"))
}

/// `None` for an answer that is cut short, or has anything but refs. Git has to confirm that there is no branch at all.
fn printed(answer: &[u8], wanted: Wanted) -> Option<String> {
    let (mut rest, mut printed) = (answer, String::new());
    while rest != b"0000" {
        let length = usize::from_str_radix(str::from_utf8(rest.get(..4)?).ok()?, 16).ok()?;
        let line = String::from_utf8_lossy(rest.get(4..length)?);
        rest = &rest[length..];
        let mut words = line.trim_end_matches('\n').split(' ');
        let (id, name) = (words.next().filter(|id| CommitId::parse(id).is_ok())?, words.next()?);
        // A server may send more than it was asked for.
        if wanted != Wanted::All && !wanted.prefixes().iter().any(|prefix| name.starts_with(prefix)) {
            continue;
        }
        let attribute = |key| words.clone().find_map(|word| word.strip_prefix(key));
        if let Some(target) = attribute("symref-target:").filter(|_| wanted == Wanted::All) {
            writeln!(printed, "ref: {target}\t{name}").ok()?;
        }
        writeln!(printed, "{id}\t{name}").ok()?;
        if let Some(peeled) = attribute("peeled:") {
            writeln!(printed, "{peeled}\t{name}^{{}}").ok()?;
        }
    }
    (wanted == Wanted::Tags || !printed.is_empty()).then_some(printed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_whole_list_of_refs_is_accepted() {
        let id = "1".repeat(40);
        let answer = format!("003d{id} refs/heads/main\n003a{id} refs/tags/v1\n0000");
        assert_eq!(printed(answer.as_bytes(), Wanted::Branches), Some(format!("{id}\trefs/heads/main\n")));
        for length in 0..answer.len() {
            assert_eq!(printed(&answer.as_bytes()[..length], Wanted::All), None, "{length} bytes");
        }
        for other in ["<html>", "0000", "000fERR denied\n0000", "00010000", "00000000", "000eversion 2\n0000"] {
            assert_eq!(printed(other.as_bytes(), Wanted::All), None, "{other}");
        }
    }
}
