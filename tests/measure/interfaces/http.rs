//! Requests whose answers may be binary, or streams without an end.

use std::io::Read as _;
use std::time::{Duration, Instant};

use data_encoding::HEXLOWER;
use plimsoll_tests::node::TOKEN;
use ring::hmac;
use serde_json::Value;
use ureq::Agent;
use ureq::http::{Request, header};

use super::site::{Timed, start_of};

/// The secret of the webhooks of all forges.
pub(super) const WEBHOOK_SECRET: &str = "hush";

const PATIENCE: Duration = Duration::from_secs(120);

/// Keeps its connection, and the cookie of its latest sign-in at the console.
pub(super) struct Http {
    url: String,
    agent: Agent,
    cookie: String,
}

impl Http {
    pub(super) fn new(url: &str) -> Self {
        let config = Agent::config_builder().http_status_as_error(false).timeout_global(Some(PATIENCE));
        let agent = config.max_redirects(0).proxy(None).build().into();
        Self { url: url.to_owned(), agent, cookie: String::new() }
    }

    /// Sends `METHOD PATH [HEADER:VALUE]...`, and reads the whole answer, or the first bytes of an event stream.
    pub(super) fn send(&mut self, action: &str, body: &str) -> Result<Timed, String> {
        let request = self.request(action, body)?;
        let begun = Instant::now();
        let (head, answer) = self.agent.run(request).map_err(|error| error.to_string())?.into_parts();
        let media_type = answer.mime_type().unwrap_or_default().to_owned();
        let mut bytes = Vec::new();
        let wanted = if media_type == "text/event-stream" { 1 } else { u64::MAX };
        answer.into_reader().take(wanted).read_to_end(&mut bytes).map_err(|error| error.to_string())?;
        let time = begun.elapsed();

        let answer = String::from_utf8_lossy(&bytes).into_owned();
        if head.status.as_u16() >= 400 {
            return Err(format!("{}: {}", head.status, start_of(&answer)));
        }
        if media_type == "application/x-ndjson"
            && let Some(line) = answer.lines().find(|line| is_refusal(line))
        {
            return Err(line.to_owned());
        }
        let cookie = head.headers.get(header::SET_COOKIE).and_then(|cookie| cookie.to_str().ok()?.split(';').next());
        if let Some(cookie) = cookie {
            cookie.clone_into(&mut self.cookie);
        }
        Ok(Timed { time, answer })
    }

    fn request<'body>(&self, action: &str, body: &'body str) -> Result<Request<&'body str>, String> {
        let words = Vec::from_iter(action.split(' '));
        let [method, path, headers @ ..] = words.as_slice() else { return Err("a request needs a path".to_owned()) };
        // The times in answers have a plus sign, which a query would take for a space.
        let mut request = Request::builder().method(*method).uri(self.url.clone() + &path.replace('+', "%2B"));
        request = if path.starts_with("/console") {
            request.header(header::COOKIE, &self.cookie)
        } else if path.starts_with("/webhooks") {
            let tag = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, WEBHOOK_SECRET.as_bytes()), body.as_bytes());
            let signature = format!("sha256={}", HEXLOWER.encode(tag.as_ref()));
            request.header("x-hub-signature-256", signature).header("x-gitlab-token", WEBHOOK_SECRET)
        } else {
            let accepted = "application/json, */*;q=0.5";
            request.header(header::AUTHORIZATION, format!("Bearer {TOKEN}")).header(header::ACCEPT, accepted)
        };
        if !body.is_empty() && !action.contains(" content-type:") {
            request = request.header(header::CONTENT_TYPE, "application/json");
        }
        // A step is split at spaces, so it writes those of a header's value as `%20`.
        for (name, value) in headers.iter().filter_map(|header| header.split_once(':')) {
            request = request.header(name, value.replace("%20", " "));
        }
        request.body(body).map_err(|error| error.to_string())
    }
}

/// A batch is answered with 200 even if its lines have failed.
fn is_refusal(line: &str) -> bool {
    serde_json::from_str::<Value>(line).is_ok_and(|line| line["status"].as_u64().is_some_and(|status| status >= 400))
}
