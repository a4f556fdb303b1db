//! An operator who creates and revokes API tokens at the nearest node, and a client that tries the tokens of all operators there.

use futures_util::future::join;
use http::Method;
use rand::RngExt as _;
use rand::rngs::StdRng;
use serde_json::{Value, json};

use super::{Clients, Pace, now};
use crate::client::{Asking, ask};
use crate::history::Store;
use crate::history::tokens::{Reception, Token};

/// Requests with a token for each creation or revocation.
const USES_PER_CHANGE: f64 = 10.0;

/// Half of the choices are among this many of the newest tokens, which may not have reached all nodes yet.
const NEWEST: usize = 3;

pub(super) async fn run(clients: &Clients) {
    let rate = clients.plan.scenario.workload.tokens;
    join(clients.each("token manager", rate, manage), clients.each("bearer", rate * USES_PER_CHANGE, keep_trying))
        .await;
}

async fn manage(clients: &Clients, mut rng: StdRng, pace: Pace) {
    while pace.next(&mut rng).await {
        match choose(clients, &mut rng) {
            Some(index) if rng.random_bool(0.5) => revoke(clients, index).await,
            _ => create(clients).await,
        }
    }
}

async fn keep_trying(clients: &Clients, mut rng: StdRng, pace: Pace) {
    while pace.next(&mut rng).await {
        if let Some(index) = choose(clients, &mut rng) {
            try_token(clients, index).await;
        }
    }
}

/// The index of a token in the history.
fn choose(clients: &Clients, rng: &mut StdRng) -> Option<usize> {
    let count = clients.history.tokens().len();
    let first = if rng.random_bool(0.5) { count.saturating_sub(NEWEST) } else { 0 };
    (count > 0).then(|| rng.random_range(first..count))
}

async fn create(clients: &Clients) {
    let body = json!({"name": "simulated", "tenant": "acme", "scopes": ["read", "admin"]}).to_string();
    let asking = Asking { body, ..Asking::of(clients.nearest, Method::POST, "/tokens") };
    let Some((created, stores)) = change(clients, asking).await else { return };
    let [id, secret] =
        [&created["token"]["id"], &created["secret"]].map(|text| text.as_str().unwrap_or_default().to_owned());
    tracing::info!(id, ?stores, "has created a token");
    clients.history.tokens().push(Token { id, secret, created_in: stores.into_iter().collect(), ..Token::default() });
}

async fn revoke(clients: &Clients, index: usize) {
    clients.history.tokens()[index].may_be_revoked = true;
    let id = clients.history.tokens()[index].id.clone();
    let path = format!("/tokens/{id}");
    let Some((_, stores)) = change(clients, Asking::of(clients.nearest, Method::DELETE, &path)).await else { return };
    tracing::info!(id, ?stores, "has revoked a token");
    for store in stores {
        clients.history.tokens()[index].revoked_since.entry(store).or_insert(now());
    }
}

/// Returns the body of a successful answer, and the stores that have confirmed the change.
async fn change(clients: &Clients, asking: Asking<'_>) -> Option<(Value, Vec<Store>)> {
    let here = clients.host(clients.nearest);
    let starts = here.starts();
    let mut stores = clients.stores();
    let before = clients.status().await;
    let answer = ask(&clients.weather, asking).await.ok().filter(|answer| answer.status < 300)?;
    let after = clients.status().await;
    // The answer names only the members that have not confirmed, so the node must have known the others all the time.
    let has_confirmed = |store| {
        let is_member = |status: &Value| {
            clients.entry_of(store, &status["members"]).is_some_and(|member| member["state"] != "gone")
        };
        let was_asked = here.starts() == starts && is_member(&before) && is_member(&after);
        was_asked && clients.entry_of(store, &answer.body["unconfirmed"]).is_none()
    };
    stores.retain(|store| clients.is_current(*store) && (store.0 == here.number || has_confirmed(*store)));
    Some((answer.body, stores))
}

/// Sends a request with a token to the nearest node, and records the answer.
pub(crate) async fn try_token(clients: &Clients, index: usize) -> Reception {
    let secret = clients.history.tokens()[index].secret.clone();
    let store = clients.store(clients.nearest);
    let asked = now();
    // This route also answers while a node starts, before a peer can remind it of a revocation.
    let asking = Asking { token: Some(&secret), ..Asking::of(clients.nearest, Method::GET, "/cluster") };
    let answer = ask(&clients.weather, asking).await;
    let Some(answer) = answer.ok().filter(|_| clients.is_current(store)) else { return Reception::Unavailable };
    let token = &mut clients.history.tokens()[index];
    tracing::info!(host = clients.nearest, id = token.id, status = answer.status, "has tried a token");
    match answer.status {
        200 => {
            token.last_accepted.insert(store, asked);
            Reception::Accepted
        }
        401 if answer.text.contains("was revoked") => {
            token.revoked_since.entry(store).or_insert(now());
            Reception::Revoked
        }
        401 => Reception::Unknown,
        _ => Reception::Unavailable,
    }
}
