//! Sign-in, and the cookie of a session.
//!
//! A node stores no sessions. The cookie has a secret that is derived from the API token, so it is valid at every node and over restarts,
//! and for as long as the token is. It opens only the console. For a JWT the cookie has the token itself, as each node has to check it.

use std::sync::Arc;
use std::time::Duration;

use axum::body::{Body, to_bytes};
use axum::extract::State;
use axum::response::{Html, IntoResponse as _, Redirect, Response};
use futures_util::future::OptionFuture;
use http::request::Parts;
use http::{HeaderMap, HeaderValue, StatusCode, header};
use plimsoll_server::http::api_token::session_secret;
use plimsoll_server::http::error::ApiError;
use plimsoll_server::http::issuers::refusal::Refusal;
use plimsoll_server::http::scopes::Need;
use plimsoll_wire::problem::Kind;
use tokio::time::timeout;

use crate::form::Form;
use crate::frame::{Frame, Visitor};
use crate::links;
use crate::page::Page;
use crate::state::Console;
use crate::view::View;

const COOKIE: &str = "plimsoll_session";

/// Browsers drop a cookie of over 4,096 bytes with its name.
const COOKIE_BYTES_MAX: usize = 4_000;

/// A token and the longest address, all of it percent-encoded.
const FORM_BYTES_MAX: usize = 32 << 10;

const FORM_TIME_MAX: Duration = Duration::from_secs(10);

/// The visitor, and the headers with which the API is read for them.
pub(crate) fn identify(console: &Console, headers: &HeaderMap) -> (Visitor, HeaderMap) {
    let cookies = headers.get_all(header::COOKIE).iter().flat_map(|line| line.as_bytes().split(|byte| *byte == b';'));
    let mut secrets =
        cookies.filter_map(|cookie| cookie.trim_ascii().strip_prefix(COOKIE.as_bytes())?.strip_prefix(b"="));
    let credentials = secrets.next().map(bearer);
    let holder = credentials
        .as_ref()
        .and_then(|credentials| console.sessions.identify(credentials, Need::READ_PROJECTIONS).ok());
    match (credentials, holder) {
        (Some(credentials), Some((_, name))) => (Visitor::SignedIn(name.into()), credentials),
        // Cookies ignore the port, so this one may be of another cluster on the same machine.
        _ if console.sessions.admits_guests() => (Visitor::Guest, HeaderMap::new()),
        (Some(credentials), None) => (Visitor::Refused, credentials),
        (None, _) => (Visitor::Anonymous, HeaderMap::new()),
    }
}

pub(crate) async fn sign_in(
    State(console): State<Arc<Console>>,
    head: Parts,
    body: Body,
) -> Result<Response, ApiError> {
    let form = read_form(&head, body).await?;
    let next = form.get("next").filter(|next| is_of_console(next)).unwrap_or(links::HOME);
    let token = form.trimmed("token").unwrap_or_default();
    let refusal = match session_of(&console, token).await {
        Ok(secret) => return Ok(redirect(&head.headers, next, &secret)),
        Err(refusal) => refusal,
    };
    let page = Page::sign_in(StatusCode::FORBIDDEN, next, Some(&refusal));
    let frame =
        Frame { view: View::SignIn, visitor: &Visitor::Anonymous, address: next, context: None, is_live: false };
    Ok((page.status, Html(frame.around(&page.title, &page.main))).into_response())
}

/// Reads a form that a page of this console has sent.
pub(crate) async fn read_form(head: &Parts, body: Body) -> Result<Form, ApiError> {
    check_origin(&head.headers)?;
    let body = timeout(FORM_TIME_MAX, to_bytes(body, FORM_BYTES_MAX)).await.ok().and_then(Result::ok);
    let body =
        body.ok_or_else(|| ApiError::new(Kind::BadRequest, "the form is too long, or did not arrive in time"))?;
    Ok(Form::parse(&String::from_utf8_lossy(&body)))
}

/// The value of the cookie for a token, or the sentence with which the form refuses it.
async fn session_of(console: &Console, token: &str) -> Result<String, String> {
    OptionFuture::from(console.sessions.awaited_keys(&bearer(token.as_bytes()))).await;
    let check =
        |secret: String| console.sessions.identify(&bearer(secret.as_bytes()), Need::READ_PROJECTIONS).map(|_| secret);
    let secret = match console.sessions.issuers().verify(token.as_bytes()) {
        Err(Refusal::Unknown) => session_secret(token),
        // An API token may have the form of a JWT.
        Err(refusal) => {
            return check(session_secret(token)).map_err(|_| {
                console.sessions.issuers().record(&refusal);
                format!("This token is not accepted: {refusal}.")
            });
        }
        Ok(_) if token.len() > COOKIE_BYTES_MAX => {
            return Err(format!(
                "This token is too long for the cookie of a browser: it may have {COOKIE_BYTES_MAX} bytes. Use an API token."
            ));
        }
        Ok(_) => token.to_owned(),
    };
    let refusal = |error: ApiError| match error.problem.known_kind() {
        Some(Kind::Forbidden) => {
            "This token may not read. The console needs a token with the scope read or projections:read."
        }
        _ if token.contains(':') => {
            "This token is not known here. Enter only the secret, without the tenant and the scopes."
        }
        _ => "This token is not known here. Check that you copied all of it.",
    };
    check(secret).map_err(|error| refusal(error).to_owned())
}

pub(crate) async fn sign_out(head: Parts) -> Result<Response, ApiError> {
    check_origin(&head.headers)?;
    Ok(redirect(&head.headers, links::HOME, "; Max-Age=0"))
}

fn bearer(secret: &[u8]) -> HeaderMap {
    let value = HeaderValue::from_bytes(&[b"Bearer ", secret].concat());
    HeaderMap::from_iter([(header::AUTHORIZATION, value.unwrap_or(HeaderValue::from_static("Bearer")))])
}

/// Another site must not send forms for a visitor, such as one that signs in with its own token.
fn check_origin(headers: &HeaderMap) -> Result<(), ApiError> {
    // Browsers send `Sec-Fetch-Site` only over TLS and to their own machine. It comes first, as a proxy may rewrite `Host`.
    let is_own = match (headers.get("sec-fetch-site"), headers.get(header::ORIGIN)) {
        (Some(site), _) => site == "same-origin",
        (None, Some(origin)) => {
            let host = origin.to_str().ok().and_then(|origin| origin.split_once("://")).map(|(_, host)| host);
            let mut own = [header::HOST.as_str(), "x-forwarded-host"].into_iter().filter_map(|name| headers.get(name));
            host.is_some_and(|host| own.any(|own| own == host))
        }
        (None, None) => true,
    };
    let detail = "the form was sent from another site; a reverse proxy has to pass the header Host on";
    if is_own { Ok(()) } else { Err(ApiError::new(Kind::Forbidden, detail)) }
}

/// Whether an address stays within the console of this node.
fn is_of_console(address: &str) -> bool {
    let rest = address.strip_prefix(links::HOME);
    rest.is_some_and(|rest| rest.is_empty() || rest.starts_with(['/', '?']))
        && address.bytes().all(|byte| byte.is_ascii_graphic())
}

/// Sets the cookie, which ends with the browser's session.
fn redirect(headers: &HeaderMap, next: &str, value: &str) -> Response {
    // The origin is as the browser sees it, also if a reverse proxy terminates TLS.
    let is_tls = headers.get(header::ORIGIN).is_some_and(|origin| origin.as_bytes().starts_with(b"https://"));
    let secure = if is_tls { "; Secure" } else { "" };
    let cookie = format!("{COOKIE}={value}; Path={}; HttpOnly; SameSite=Strict{secure}", links::HOME);
    ([(header::SET_COOKIE, cookie)], Redirect::to(next)).into_response()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sign_in_leads_only_to_the_console() {
        assert!(["/console", "/console?a=b", "/console/where?q=acme/web%237"].into_iter().all(is_of_console));
        let others =
            ["", "/consoles", "//forge.example/console", "https://forge.example", "/console/\r\nx: y", "/console/é"];
        assert!(!others.into_iter().any(is_of_console));
    }
}
