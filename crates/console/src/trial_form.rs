//! Takes the forms of the panel *Try a partition*.

use std::sync::Arc;

use axum::body::Body;
use axum::extract::State;
use axum::response::Redirect;
use http::request::Parts;
use plimsoll_server::http::access::Scope;
use plimsoll_server::http::error::ApiError;
use plimsoll_server::http::trial::{Action, Choice, ChosenStatus, STATUSES, Side};
use plimsoll_wire::problem::Kind;

use crate::form::Form;
use crate::state::Console;
use crate::{links, session};

pub(crate) async fn post(State(console): State<Arc<Console>>, head: Parts, body: Body) -> Result<Redirect, ApiError> {
    let Some(trial) = console.app.requests.trial.get() else {
        return Err(ApiError::new(Kind::NoSuchRoute, "only the nodes of `plimsoll dev` let you try a partition"));
    };
    let (_, credentials) = session::identify(&console, &head.headers);
    console.sessions.authorize(&credentials, Scope::Admin)?;
    let form = session::read_form(&head, body).await?;
    let sides = trial.sides().await.map_err(|failed| ApiError::not_ready(failed.reason))?;
    let acting = if let Some(action) = action(&form, &sides) {
        trial.act(action)
    } else if let Some((region, (name, value))) =
        region_in(&form, "region", &sides).zip(attribute(&form, trial.attributes()))
    {
        trial.set_attribute(region, name, value)
    } else {
        let rule = "the form must name a region of this cluster, and a status or an attribute that the page offers";
        return Err(ApiError::new(Kind::BadRequest, rule));
    };
    acting.await.map_err(|failed| ApiError::not_ready(failed.reason))?;
    Ok(Redirect::to(&format!("{}#trial", links::CLUSTER)))
}

fn action(form: &Form, sides: &[Side]) -> Option<Action> {
    if form.get("reconnect").is_some() {
        return Some(Action::Reconnect);
    }
    if form.get("cut").is_some() {
        return region_in(form, "cut", sides).map(|region| Action::Cut(region.to_owned()));
    }
    let status = STATUSES.into_iter().find(|status| form.get("status") == Some(status))?;
    Some(Action::Set { region: region_in(form, "region", sides)?.to_owned(), status: ChosenStatus(status) })
}

/// The name and the value, if the panel offers them.
fn attribute<'a>(form: &'a Form, choices: &[Choice]) -> Option<(&'a str, &'a str)> {
    let (name, value) = form.get("attribute")?.split_once('=')?;
    choices.iter().any(|choice| choice.name == name && choice.values.contains(&value)).then_some((name, value))
}

fn region_in<'a>(form: &'a Form, field: &str, sides: &[Side]) -> Option<&'a str> {
    form.get(field).filter(|region| sides.iter().any(|side| side.region == *region))
}
