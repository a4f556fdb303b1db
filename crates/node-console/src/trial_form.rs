//! Takes the forms of the panel *Try a partition*.

use std::sync::Arc;

use axum::body::Body;
use axum::extract::State;
use axum::response::Redirect;
use http::request::Parts;
use plimsoll_node_kernel::http::error::ApiError;
use plimsoll_node_kernel::http::trial::{Action, STATUSES, Side};
use plimsoll_wire::problem::Kind;

use crate::form::Form;
use crate::state::Console;
use crate::{links, session};

pub(crate) async fn post(State(console): State<Arc<Console>>, head: Parts, body: Body) -> Result<Redirect, ApiError> {
    let Some(trial) = console.app.requests.trial.get() else {
        return Err(ApiError::new(Kind::NoSuchRoute, "only the nodes of `plimsoll dev` let you try a partition"));
    };
    let form = session::read_form(&head, body).await?;
    let sides = trial.sides().await.map_err(|failed| ApiError::not_ready(failed.reason))?;
    let action = action(&form, &sides).ok_or_else(|| {
        ApiError::new(
            Kind::BadRequest,
            "the form must name a region of this cluster, and a status that the page offers",
        )
    })?;
    trial.act(action).await.map_err(|failed| ApiError::not_ready(failed.reason))?;
    Ok(Redirect::to(&format!("{}#trial", links::CLUSTER)))
}

fn action(form: &Form, sides: &[Side]) -> Option<Action> {
    let region_in = |field: &str| {
        let side = sides.iter().find(|side| form.get(field) == Some(&side.region))?;
        Some(side.region.clone())
    };
    if form.get("reconnect").is_some() {
        return Some(Action::Reconnect);
    }
    if form.get("cut").is_some() {
        return region_in("cut").map(Action::Cut);
    }
    let status = STATUSES.into_iter().find(|status| form.get("status") == Some(status))?;
    Some(Action::Set { region: region_in("region")?, status })
}
