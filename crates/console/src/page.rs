//! The content of a page, and the pages that stand in for one that cannot be shown.

use http::StatusCode;
use maud::{Markup, html};
use plimsoll_wire::problem::{Kind, Problem};

use crate::links::{self, Url};
use crate::parts;

pub(crate) struct Page {
    pub(crate) status: StatusCode,
    pub(crate) title: String,
    pub(crate) main: Markup,
}

impl Page {
    pub(crate) fn new(title: impl Into<String>, main: Markup) -> Self {
        Self { status: StatusCode::OK, title: title.into(), main }
    }

    /// Says what is the case, and then what helps.
    pub(crate) fn state(status: StatusCode, title: &str, lead: &Markup, help: &Markup) -> Self {
        let main = html! { div.state { h1 { bdi { (title) } } p.lead { (lead) } (help) } };
        Self { status, title: title.to_owned(), main }
    }

    pub(crate) fn not_found(title: &str, lead: &str, help: &Markup) -> Self {
        Self::state(StatusCode::NOT_FOUND, title, &html! { (lead) }, &html! { p { (help) } })
    }

    /// The page for a problem that the API answered with.
    pub(crate) fn of_problem(title: &str, problem: &Problem, is_live: bool) -> Self {
        let status = StatusCode::from_u16(problem.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
        let lead = match problem.known_kind() {
            Some(Kind::LedgerNotFormed) => "This cluster has no ledger yet.",
            Some(Kind::NoMajority) => "This node cannot reach a quorum of the ledger.",
            Some(Kind::RateLimited | Kind::Overloaded) => "This node is too busy to show the page now.",
            Some(Kind::NotFound) => "Nothing was found at this address.",
            _ if status.is_client_error() => "This address cannot be shown.",
            _ => "This node cannot show the page now.",
        };
        let help = html! {
            p { (parts::detail(&problem.detail)) }
            @if status.is_server_error() {
                p.soft { @if is_live { "The page appears here as soon as it can be shown." } @else { "Reload this page to try again." } }
            }
        };
        Self::state(status, title, &html! { (lead) }, &help)
    }

    /// The page for a visitor who is signed in, but whose token does not open `address`.
    pub(crate) fn forbidden(problem: &Problem, address: &str) -> Self {
        let help = html! {
            p { (parts::detail(&problem.detail)) }
            p {
                a href=(links::HOME) { "Go to the first page" } ", or "
                a href=(Url::new(links::SIGN_IN).with("next", address)) { "sign in with another token" } "."
            }
        };
        Self::state(StatusCode::FORBIDDEN, "No access", &html! { "Your token cannot open this page." }, &help)
    }

    /// The form for a token, which leads on to `next`. `refusal` says what was wrong with the last one.
    pub(crate) fn sign_in(status: StatusCode, next: &str, refusal: Option<&str>) -> Self {
        let main = html! {
            form.sign method="post" action=(links::SIGN_IN) {
                h1 { "Sign in" }
                @if let Some(refusal) = refusal { p.bad role="alert" { (refusal) } }
                input type="hidden" name="next" value=(next);
                label for="token" { "Token" }
                input #token type="password" name="token" required autofocus autocomplete="current-password" spellcheck="false"
                    aria-describedby="token-help";
                p #token-help .soft {
                    "The secret that you also give to " code { "plimsoll --token" } ". Sign out before you leave a shared computer."
                }
                button.button { "Sign in" }
            }
        };
        Self { status, title: "Sign in".to_owned(), main }
    }
}
