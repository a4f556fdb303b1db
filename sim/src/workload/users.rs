//! The users whose experience a run reports. Near each node, smugglr posts and ctrl reads cursors, both through `plimsoll-client`. Each
//! region also writes to the ledger.
//!
//! Requests begin on schedule, however long earlier ones take. A client that waited for each answer would send few requests during an
//! outage, and the percentiles would hide it (coordinated omission).

use std::cell::Cell;
use std::io;
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::future::join;
use futures_util::stream::FuturesUnordered;
use http::Method;
use plimsoll_client::{Client, Connecting, Connection, CursorQuery, ENDPOINTS_MAX, PostOptions, RetryPolicy};
use plimsoll_wire::http::v1::NewTransition;
use plimsoll_wire::problem::Kind;
use rand::RngExt as _;
use rand::rngs::StdRng;
use serde_json::json;
use tokio::time::{sleep, timeout};

use super::{Clients, Pace, now};
use crate::client::{Asking, TOKEN, ask};
use crate::faults::spans::{self, first_outage};
use crate::history::users::{LEDGER_WRITE_INTERVAL, RegionRequests, UserPost};
use crate::host::USER_PREFIX;
use crate::impact::INFINITE;
use crate::net::{HTTP_PORT, clients_of, connect_user, host_of};

/// New nodes are ready after about 3.5 s.
const FIRST_START_MAX: Duration = Duration::from_secs(5);

/// The open posts of a region, and its open reads. Further ones fail, as its host has only 16,384 ports.
const OPEN_REQUESTS_MAX: usize = 4_000;

/// A node says within 10 s what has become of a write to the ledger.
const LEDGER_TIMEOUT: Duration = Duration::from_secs(12);

pub(super) async fn run(clients: &Clients) {
    let scenario = &clients.plan.scenario;
    wait_for_first_start(clients).await;
    let posting = clients.each("smugglr", scenario.workload.posts, post);
    let reading = clients.each("ctrl", scenario.workload.reads, read);
    join(posting, reading).await;
}

/// The first start of the nodes is no outage. So users wait for it, but not beyond the first fault or the middle of the run.
async fn wait_for_first_start(clients: &Clients) {
    let scenario = &clients.plan.scenario;
    if !scenario.workload.after.is_zero() {
        return;
    }
    let first_fault = first_outage(&spans::of(&clients.plan.faults, scenario.lasting, scenario.lasting));
    let latest = first_fault.unwrap_or(INFINITE).min(scenario.lasting / 2).min(FIRST_START_MAX);
    while now() < latest && !clients.hosts.iter().all(|host| host.observed().has_been_ready()) {
        sleep(Duration::from_millis(10)).await;
    }
}

/// Posts with the client's default retries and choice of node.
async fn post(clients: &Clients, mut rng: StdRng, pace: Pace) {
    let scenario = &clients.plan.scenario;
    let client =
        &client(clients, &endpoints(clients), RetryPolicy::default(), &mut rng).with_ack(scenario.workload.ack);
    on_schedule(clients, pace, rng.random(), |number| {
        let id = format!("{USER_PREFIX}{}-{number}", clients.nearest);
        let transition = NewTransition::new(artifact(clients, &mut rng), &id, format!("s-{id}"));
        if clients.plan.unposted.contains(&id) {
            return None;
        }
        clients.history.begin(&json!(transition), clients.region(), None);
        let index = record(clients, |requests| {
            requests.posts.push(UserPost { id: id.clone(), nearest: clients.nearest, time: now()..INFINITE });
            requests.posts.len() - 1
        });
        Some(async move {
            match client.post(&transition, &PostOptions::default()).await {
                Ok(_) => {
                    tracing::info!(id, "a post was acknowledged");
                    record(clients, |requests| requests.posts[index].time.end = now());
                }
                Err(error) => tracing::info!(id, %error, "a post failed"),
            }
        })
    })
    .await;
}

/// Reads in the own region only. It tries each node there once, because the next poll is the retry.
async fn read(clients: &Clients, mut rng: StdRng, pace: Pace) {
    let client = &client(clients, &local_nodes(clients), RetryPolicy::never(), &mut rng);
    on_schedule(clients, pace, rng.random(), |_| {
        let artifact = artifact(clients, &mut rng);
        let index = record(clients, |requests| {
            requests.reads.push(now()..INFINITE);
            requests.reads.len() - 1
        });
        Some(async move {
            match client.cursor(&artifact, &CursorQuery::default()).await {
                Err(error) if error.kind() != Some(Kind::NotProjected) => {
                    tracing::info!(artifact, %error, "a read failed");
                }
                _ => record(clients, |requests| requests.reads[index].end = now()),
            }
        })
    })
    .await;
}

/// Writes at the node that has answered last, and at all nodes of the region while none answers. It continues past the end of the
/// workload until an outage has ended, or the run.
pub(super) async fn write_to_ledger(clients: &Clients) {
    wait_for_first_start(clients).await;
    let scenario = &clients.plan.scenario;
    let nodes = local_nodes(clients);
    let is_first_of_region = nodes.iter().all(|node| *node >= clients.nearest);
    let is_wanted = scenario.needs_ledger() && !clients.plan.unposted.contains("ledger-users");
    if !is_wanted || !is_first_of_region || now() >= scenario.lasting {
        return;
    }
    record(clients, |requests| requests.ledger_writes_since = Some(now()));
    let answering_node = &Cell::new(None);
    let write = |node: u8| async move {
        let id = format!("users-{node}-{}", now().as_millis());
        let path = &format!("/directives/{id}");
        let body = json!({"goal": id}).to_string();
        let asking = Asking { body, patience: LEDGER_TIMEOUT, ..Asking::of(node, Method::PUT, path) };
        if ask(&clients.weather, asking).await.is_ok_and(|answer| answer.status < 300) {
            answering_node.set(Some(node));
            record(clients, |requests| requests.ledger_acks.push(now()));
        }
    };
    let mut open = FuturesUnordered::new();
    let judged_at = || clients.history.user_requests().judged_at;
    while judged_at().is_none_or(|at| now() < at + LEDGER_WRITE_INTERVAL) {
        match answering_node.take() {
            Some(_) if now() >= scenario.lasting => break,
            Some(node) => open.push(write(node)),
            None => {
                let is_up = |node: &u8| clients.weather.is_answering(turmoil::lookup(host_of(*node)));
                open.extend(nodes.iter().copied().filter(is_up).map(write));
            }
        }
        drive_until(now() + LEDGER_WRITE_INTERVAL, &mut open).await;
    }
    open.count().await;
}

/// Begins requests at even intervals, the first after the fraction `phase` of an interval. Returns when all have ended.
async fn on_schedule<Request: Future<Output = ()>>(
    clients: &Clients,
    pace: Pace,
    phase: f64,
    mut begin: impl FnMut(u32) -> Option<Request>,
) {
    let start = now();
    let open_max = OPEN_REQUESTS_MAX / local_nodes(clients).len();
    let mut open = FuturesUnordered::new();
    for index in 0_u32.. {
        let offset = Duration::try_from_secs_f64((f64::from(index) + phase) / pace.rate).unwrap_or(INFINITE);
        let due = start.saturating_add(offset);
        if due >= pace.until {
            break;
        }
        drive_until(due, &mut open).await;
        if let Some(request) = begin(index + 1)
            && open.len() < open_max
        {
            open.push(request);
        }
    }
    open.count().await;
}

/// Lets the open requests proceed until a time of the run.
async fn drive_until(time: Duration, open: &mut FuturesUnordered<impl Future<Output = ()>>) {
    let driving = async {
        while open.next().await.is_some() {}
        std::future::pending::<()>().await;
    };
    let _elapsed = timeout(time.saturating_sub(now()), driving).await;
}

fn record<T>(clients: &Clients, change: impl FnOnce(&mut RegionRequests) -> T) -> T {
    change(clients.history.user_requests().regions.entry(clients.region().to_owned()).or_default())
}

/// No probe posts to these artifacts.
fn artifact(clients: &Clients, rng: &mut StdRng) -> String {
    format!("spec-{}", rng.random_range(0..clients.plan.scenario.workload.artifacts))
}

/// The nodes of the region, beginning with the nearest.
fn local_nodes(clients: &Clients) -> Vec<u8> {
    let all = (clients.nearest..=clients.nodes()).chain(1..clients.nearest);
    all.filter(|node| *clients.host(*node).region == *clients.region()).collect()
}

/// The nodes that smugglr knows. A client takes only 16, so they come from as many regions as possible.
fn endpoints(clients: &Clients) -> Vec<u8> {
    let mut nodes = local_nodes(clients);
    nodes.truncate(ENDPOINTS_MAX / 2);
    let regions = clients.hosts.chunk_by(|one, other| one.region == other.region);
    let others = regions.filter(|hosts| *hosts[0].region != *clients.region());
    let mut remote: Vec<(usize, u8)> =
        others.flat_map(|hosts| hosts.iter().map(|host| host.number).enumerate()).collect();
    remote.sort_unstable();
    nodes.extend(remote.into_iter().map(|(_, node)| node));
    nodes
}

fn client(clients: &Clients, nodes: &[u8], retry: RetryPolicy, rng: &mut StdRng) -> Client {
    let urls = nodes.iter().take(ENDPOINTS_MAX).map(|node| format!("http://{}:{HTTP_PORT}", host_of(*node)));
    let here = turmoil::lookup(clients_of(clients.region()));
    let weather = clients.weather.clone();
    let connect = move |host: &str, _port: u16| -> Connecting {
        let node = turmoil::lookup(host);
        let weather = weather.clone();
        Box::pin(
            async move { io::Result::Ok(Box::new(connect_user(here, node, &weather).await?) as Box<dyn Connection>) },
        )
    };
    let builder = Client::builder_of(urls).token(TOKEN).retry(retry).seed(rng.random()).connect(connect);
    builder.build().expect("there are 1 to 16 different URLs")
}
