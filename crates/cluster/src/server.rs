//! The peer port: accepts connections, requires the `hello` handshake, and routes requests to their handlers.

use std::convert::Infallible;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use http::{HeaderValue, Method, Request, Response, StatusCode};
use http_body_util::{BodyExt as _, Limited};
use hyper::body::Incoming;
use hyper::server::conn::http2;
use hyper::service::service_fn;
use hyper::upgrade::OnUpgrade;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use plimsoll_domain::id::{ClusterId, NodeId};
use plimsoll_store::error::ReadError;
use plimsoll_wire::peer::v1::{
    Hello, HelloRefusal, Welcome, decode_ask_covered, decode_ask_held, decode_ask_refs, decode_ask_token,
    decode_datagrams, decode_fingerprint, decode_follow, decode_hello, decode_question, decode_roster,
    encode_datagrams, encode_held, encode_no_promise, encode_roster, encode_token, encode_welcome,
};
use plimsoll_wire::peer::{self, FRAME_BYTES_MAX, FrameError, Frames, LENDS};
use tokio::sync::{Semaphore, SetOnce, oneshot};
use tokio::time::{sleep, timeout};

use crate::blobs;
use crate::consensus::WeakConsensus;
use crate::context::{Context, is_set};
use crate::managed_tokens::replication;
use crate::members::cluster_id::{self, Claim};
use crate::members::duplicate_nodes::superseded;
use crate::members::failure_detector::input::Input;
use crate::members::ledger_links::{self, ECHO_BYTES, LEDGER_FROM, LEDGER_TO, NO_LEDGER};
use crate::members::{admission, clock_readings, condition, management_requests, proxy};
use crate::net::link::{Body, FrameReader, HORIZON_HEADER, LinkError, ROOT, RefusedByUs, streamed, whole};
use crate::net::transport::{Listener, Stream, Tunnel};
use crate::projection::earlier_releases::FactForm;
use crate::projection::{anti_entropy, feed_out, horizon, read_repair};

/// Connections at a time; more wait to be accepted.
const CONNECTIONS_MAX: usize = 1_024;

/// The timeout for TLS, for `hello`, and for the first frame of a feed.
const GREETING_TIME_MAX: Duration = Duration::from_secs(10);

/// How often an idle connection is pinged.
const KEEP_ALIVE_INTERVAL: Duration = Duration::from_secs(60);

/// Concurrent requests on one connection.
const REQUESTS_MAX: u32 = 1_024;

/// The back-off after `accept` fails, as when file descriptors have run out.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

pub(crate) async fn serve(context: Arc<Context>, mut listener: Box<dyn Listener>) {
    let room = Arc::new(Semaphore::new(CONNECTIONS_MAX));
    let mut tasks = tokio::task::JoinSet::new();
    loop {
        let permit = Arc::clone(&room).acquire_owned().await.expect("the semaphore is never closed");
        let stream = match listener.accept().await {
            Ok(stream) => stream,
            Err(error) => {
                tracing::warn!(%error, "cannot accept connections on the peer port");
                sleep(ACCEPT_PAUSE).await;
                continue;
            }
        };
        while tasks.try_join_next().is_some() {}
        let context = Arc::clone(&context);
        tasks.spawn(async move {
            let mut cut = context.cut.subscribe();
            tokio::select! {
                biased;
                () = is_set(&mut cut) => {}
                () = connection(Arc::clone(&context), stream) => {}
            }
            drop(permit);
        });
    }
}

/// The state of one incoming connection.
struct Caller {
    context: Arc<Context>,
    /// The caller's id and generation, once it is admitted.
    identity: SetOnce<(NodeId, u64)>,
    /// Whether its hello was answered with a welcome.
    is_welcome: AtomicBool,
}

impl Drop for Caller {
    fn drop(&mut self) {
        if let Some((node, ..)) = self.identity.get() {
            self.context.roster.update_and_notify(*node, |peer| {
                peer.incoming_connections = peer.incoming_connections.saturating_sub(1);
            });
        }
    }
}

async fn connection(context: Arc<Context>, stream: Box<dyn Stream>) {
    let stream = match timeout(GREETING_TIME_MAX, context.dialer.security.accept(stream)).await {
        Ok(Ok(stream)) => stream,
        // A check of whether the port is open, such as that of `reconnecting`.
        Ok(Err(error)) if error.kind() == std::io::ErrorKind::UnexpectedEof => return,
        Ok(Err(error)) => {
            context.counters.callers_refused.add(1);
            return tracing::warn!(%error, "refused a connection to the peer port: it was not authenticated");
        }
        Err(_) => return,
    };
    serve_stream(context, stream).await;
}

/// Serves an authenticated stream until it closes, or the calling process is superseded.
pub(crate) async fn serve_stream(context: Arc<Context>, stream: Box<dyn Stream>) {
    let caller =
        Arc::new(Caller { context: Arc::clone(&context), identity: SetOnce::new(), is_welcome: AtomicBool::default() });
    let answering = {
        let context = Arc::clone(&context);
        let caller = Arc::clone(&caller);
        service_fn(move |request| {
            let context = Arc::clone(&context);
            let caller = Arc::clone(&caller);
            async move { Ok::<_, Infallible>(answer(context, caller, request).await) }
        })
    };
    let (stream_window, connection_window) = blobs::request_windows(&context);
    let serving = http2::Builder::new(TokioExecutor::new())
        .initial_stream_window_size(stream_window)
        .initial_connection_window_size(connection_window)
        .max_concurrent_streams(REQUESTS_MAX)
        .max_header_list_size(8 << 10)
        // The header would read the system's clock, which makes simulations nondeterministic.
        .auto_date_header(false)
        .timer(TokioTimer::new())
        .keep_alive_interval(KEEP_ALIVE_INTERVAL)
        .serve_connection(TokioIo::new(stream), answering);
    let over = async {
        match timeout(GREETING_TIME_MAX, caller.identity.wait()).await {
            Ok((node, generation)) => superseded(&context, *node, *generation).await,
            Err(_) => context.counters.callers_refused.add(1),
        }
    };
    tokio::select! {
        biased;
        () = over => {}
        served = serving => if let Err(error) = served {
            tracing::debug!(%error, "a connection to the peer port has ended");
        },
    }
}

enum Refused {
    /// The request is malformed.
    Frame(FrameError),
    /// The store cannot be read.
    Store(ReadError),
    Status(StatusCode),
}

impl From<FrameError> for Refused {
    fn from(error: FrameError) -> Self {
        Self::Frame(error)
    }
}

impl From<ReadError> for Refused {
    fn from(error: ReadError) -> Self {
        Self::Store(error)
    }
}

async fn answer(context: Arc<Context>, caller: Arc<Caller>, request: Request<Incoming>) -> Response<Body> {
    if request.method() == Method::CONNECT {
        return accept_tunnel(&context, &caller, request);
    }
    if caller.identity.get().is_some() && proxy::is_proxied(&request) {
        return proxy::answer(&context, request).await;
    }
    let (head, body) = request.into_parts();
    let claim = cluster_id::claim_in(&head.headers);
    let question = head.uri.path().strip_prefix(ROOT).unwrap_or_default();
    let horizon = head.headers.get(HORIZON_HEADER).and_then(|value| value.to_str().ok());
    let answered = match (question, caller.identity.get()) {
        ("hello", None) => hello(&context, &caller, claim, body).await,
        ("hello", Some(_)) => Err(Refused::Status(StatusCode::CONFLICT)),
        (_, None) => Err(Refused::Status(StatusCode::FORBIDDEN)),
        ("feed" | "refs" | "fetch" | "differ", Some((peer, ..))) => {
            if horizon::is_common(&context, horizon) {
                facts(Arc::clone(&context), question, *peer, body).await
            } else {
                Err(Refused::Status(StatusCode::PRECONDITION_FAILED))
            }
        }
        ("swim", Some((peer, ..))) => swim(&context, *peer, body).await,
        ("roster", Some(_)) => roster(&context, claim, body).await,
        ("token", Some(_)) => token(&context, body).await,
        ("horizon", Some((peer, ..))) => horizon::answer(&context, *peer).await.map(whole).map_err(Refused::from),
        ("tip", Some(_)) => feed_out::tip(&context).map(whole).map_err(Refused::from),
        ("time", Some(_)) => Ok(whole(clock_readings::answer(&context))),
        ("condition", Some(_)) => Ok(whole(condition::answer(&context))),
        ("report" | "get-tokens" | "put-tokens" | "init", Some(_)) => management(&context, question, body).await,
        ("held", Some(_)) => held(&context, body).await,
        ("covered", Some(_)) => covered(&context, body).await,
        ("promise", Some(_)) => Ok(whole(encode_no_promise())),
        ("ledger", Some((peer, ..))) => ledger(&context, *peer, body).await,
        (_, Some((peer, ..))) if let Some(target) = node_after(LEDGER_TO, question) => {
            relay_rpc(&context, (*peer, target), body).await
        }
        (_, Some(_)) if let Some(asker) = node_after(LEDGER_FROM, question) => {
            answer_relayed_rpc(&context, asker, body).await
        }
        ("echo", Some(_)) => bytes_of(body).await.map(|_| whole(vec![0; ECHO_BYTES])),
        ("blob" | "hashes" | "has" | "copy" | "keep", Some(_)) => files(&context, question, body).await,
        _ => Err(Refused::Status(StatusCode::NOT_FOUND)),
    };
    match answered {
        Ok(body) => {
            let mut response = Response::new(body);
            // A refused caller must not adopt this cluster's id.
            if cluster_id::is_sent_on(question) && caller.is_welcome.load(Ordering::Relaxed) {
                let claim = HeaderValue::try_from(context.identity.claim().to_string());
                response.headers_mut().insert(cluster_id::HEADER, claim.expect("it is of letters and digits"));
            }
            response
        }
        Err(refused) => refusal(question, refused),
    }
}

fn refusal(question: &str, refused: Refused) -> Response<Body> {
    let status = match refused {
        Refused::Status(status) => status,
        Refused::Frame(error) => {
            tracing::warn!(question, %error, "cannot read a request on the peer port");
            StatusCode::BAD_REQUEST
        }
        Refused::Store(error) => {
            tracing::error!(question, %error, "cannot answer a request of a peer");
            StatusCode::SERVICE_UNAVAILABLE
        }
    };
    let mut response = Response::new(whole(Vec::new()));
    *response.status_mut() = status;
    response
}

/// Handles the requests that transfer facts.
async fn facts(context: Arc<Context>, question: &str, peer: NodeId, body: Incoming) -> Result<Body, Refused> {
    match question {
        "feed" => follow(context, peer, body).await,
        "refs" => refs(&context, peer, body).await,
        "fetch" => fetch(&context, peer, body).await,
        _ => differ(&context, peer, body).await,
    }
}

async fn management(context: &Context, question: &str, body: Incoming) -> Result<Body, Refused> {
    management_requests::answer(context, question, &frame_of(body).await?).await?.map(whole).map_err(Refused::Status)
}

async fn bytes_of(body: Incoming) -> Result<Bytes, Refused> {
    let collected = Limited::new(body, FRAME_BYTES_MAX + 4).collect().await;
    Ok(collected.map_err(|_| Refused::Status(StatusCode::BAD_REQUEST))?.to_bytes())
}

async fn frame_of(body: Incoming) -> Result<Vec<u8>, Refused> {
    Ok(Frames::only(&bytes_of(body).await?)?.to_vec())
}

/// The node id in a path that begins with `prefix`.
fn node_after(prefix: &str, question: &str) -> Option<NodeId> {
    question.strip_prefix(prefix)?.parse().ok()
}

/// Accepts a reverse tunnel, unless this node has a connection to the caller.
fn accept_tunnel(context: &Arc<Context>, caller: &Caller, request: Request<Incoming>) -> Response<Body> {
    let mut response = Response::new(whole(Vec::new()));
    match caller.identity.get() {
        Some((node, ..)) if context.roster.peer(*node, |peer| peer.link.is_none()) == Some(true) => {
            tokio::spawn(take_tunnel(Arc::clone(context), *node, hyper::upgrade::on(request)));
        }
        Some(_) => *response.status_mut() = StatusCode::CONFLICT,
        None => *response.status_mut() = StatusCode::FORBIDDEN,
    }
    response
}

async fn hello(context: &Context, caller: &Caller, claim: Option<Claim>, body: Incoming) -> Result<Body, Refused> {
    let hello = decode_hello(&frame_of(body).await?)?;
    let welcome = match admit(context, &hello, claim).await {
        // Protocol 4 cannot decode this refusal.
        Err(HelloRefusal::Full) if hello.member.versions.newest < LENDS => {
            return Err(Refused::Status(StatusCode::SERVICE_UNAVAILABLE));
        }
        Err(refusal) => {
            if refusal == HelloRefusal::Yourself {
                tracing::debug!("this node has called itself");
            } else {
                context.counters.callers_refused.add(1);
                let peer = hello.member.node;
                let address = &hello.member.peer;
                tracing::warn!(%peer, address, "refused a connection of another node: {}", RefusedByUs(&refusal));
            }
            Welcome::Refused(refusal)
        }
        // The caller may have seeds in two clusters. It is admitted only when it says hello again with this cluster's id.
        Ok((version, id)) if claim.is_some_and(|claim| claim.id != id) => {
            caller.is_welcome.store(true, Ordering::Relaxed);
            Welcome::Welcome { version, hello: Box::new(context.hello()) }
        }
        Ok((version, _)) => {
            caller.is_welcome.store(true, Ordering::Relaxed);
            let node = hello.member.node;
            let generation = hello.member.generation;
            // Of two concurrent handshakes on one connection, the first counts.
            let is_first = caller.identity.set((node, generation)).is_ok();
            admission::record_peer(context, hello);
            if is_first {
                context.roster.update(node, |peer| peer.incoming_connections += 1);
            }
            context.roster.notify();
            Welcome::Welcome { version, hello: Box::new(context.hello()) }
        }
    };
    Ok(whole(encode_welcome(&welcome)))
}

/// The server's side of admission. Returns the protocol version and the cluster id.
async fn admit(context: &Context, hello: &Hello, claim: Option<Claim>) -> Result<(u16, ClusterId), HelloRefusal> {
    let version = admission::admit(context, hello).await?;
    let id = admission::agree_on_cluster(context, hello, claim)?;
    admission::make_room(context, hello.member.node)?;
    Ok((version, id))
}

/// Starts an outgoing feed.
async fn follow(context: Arc<Context>, peer: NodeId, body: Incoming) -> Result<Body, Refused> {
    let mut reader = FrameReader::new(body);
    let frame = match timeout(GREETING_TIME_MAX, reader.next()).await {
        Ok(Ok(Some(frame))) => frame,
        Ok(Err(LinkError::Frame(error))) => return Err(error.into()),
        _ => return Err(Refused::Status(StatusCode::BAD_REQUEST)),
    };
    let follow = decode_follow(&frame)?;
    let (sender, body) = streamed();
    let mut cut = context.cut.subscribe();
    let mut horizon = context.projections.watch_horizon();
    tokio::spawn(async move {
        let ended = tokio::select! {
            biased;
            () = is_set(&mut cut) => Ok(()),
            // The peer must adopt the new horizon before it gets more facts.
            _changed = horizon.changed() => Ok(()),
            ended = feed_out::send_feed(&context, peer, follow, reader, sender) => ended,
        };
        tracing::debug!(%peer, ended = ?ended.err(), "a reader of the change feed has disconnected");
    });
    Ok(body)
}

/// Answers which of some facts are stored here.
async fn held(context: &Context, body: Incoming) -> Result<Body, Refused> {
    let keys = decode_ask_held(&frame_of(body).await?)?;
    Ok(whole(encode_held(&context.projections.held(&keys).await?)))
}

/// Answers which of some facts are stored here with their times and resolved refs.
async fn covered(context: &Context, body: Incoming) -> Result<Body, Refused> {
    let facts = decode_ask_covered(&frame_of(body).await?)?;
    Ok(whole(encode_held(&context.projections.covered(&facts).await?)))
}

async fn roster(context: &Context, claim: Option<Claim>, body: Incoming) -> Result<Body, Refused> {
    if let Some(claim) = claim {
        context.identity.merge(claim);
    }
    let entries = decode_roster(&frame_of(body).await?)?;
    context.merge_roster(entries);
    Ok(whole(encode_roster(&context.roster.entries())))
}

async fn refs(context: &Context, peer: NodeId, body: Incoming) -> Result<Body, Refused> {
    let ask = decode_ask_refs(&frame_of(body).await?)?;
    Ok(whole(read_repair::answer(context, ask, FactForm::for_peer(context, peer)).await?))
}

async fn token(context: &Context, body: Incoming) -> Result<Body, Refused> {
    let (tenant, artifact) = decode_ask_token(&frame_of(body).await?)?;
    let cursor = context.projections.cursor(&tenant, &artifact).await?;
    Ok(whole(encode_token(cursor.as_ref().map(|cursor| &*cursor.text))))
}

async fn differ(context: &Context, peer: NodeId, body: Incoming) -> Result<Body, Refused> {
    let question = decode_question(&frame_of(body).await?)?;
    let answer = anti_entropy::answer(context, question, FactForm::for_peer(context, peer)).await?;
    answer.map(whole).ok_or(Refused::Status(StatusCode::SERVICE_UNAVAILABLE))
}

/// Fetches all that the caller has: it is about to leave.
async fn fetch(context: &Context, peer: NodeId, body: Incoming) -> Result<Body, Refused> {
    let theirs = decode_fingerprint(&frame_of(body).await?)?;
    let unavailable = Refused::Status(StatusCode::SERVICE_UNAVAILABLE);
    let leaves_too = || {
        let leaves_too = !context.lifecycle.is_staying();
        if leaves_too {
            tracing::info!(%peer, "refused the data of a leaving member: this node is leaving, too");
        }
        leaves_too
    };
    if leaves_too() {
        return Err(unavailable);
    }
    let Some(link) = context.roster.link(peer) else { return Err(unavailable) };
    if replication::fetch(context, &link).await.is_err() {
        return Err(unavailable);
    }
    match anti_entropy::run_with(context, &link, theirs).await {
        // If this node began to leave meanwhile, its own handover may have missed these facts.
        Ok(_) if leaves_too() => Err(unavailable),
        Ok(run) => {
            tracing::info!(%peer, facts = run.facts, "has all data of a leaving member");
            Ok(whole(Vec::new()))
        }
        Err(error) => {
            tracing::warn!(%peer, %error, "cannot compare the data with a leaving member");
            Err(unavailable)
        }
    }
}

/// Statuses 503 and 404 tell the caller that the request had no effect.
async fn ledger(context: &Context, peer: NodeId, body: Incoming) -> Result<Body, Refused> {
    if context.runs_without_ledger.load(Ordering::Relaxed) {
        return Err(Refused::Status(NO_LEDGER));
    }
    let unavailable = Refused::Status(StatusCode::SERVICE_UNAVAILABLE);
    if context.is_out_of_ledger() {
        return Err(unavailable);
    }
    let Some(ledger) = context.ledger.get().and_then(WeakConsensus::upgrade) else { return Err(unavailable) };
    let question = peer::ledger::decode_question(&frame_of(body).await?)?;
    match ledger.answer(peer, question).await {
        Ok(answer) => Ok(whole(peer::ledger::encode_answer(&answer))),
        Err(error) => {
            tracing::warn!(%peer, %error, "cannot answer a request about the ledger");
            Err(Refused::Status(StatusCode::INTERNAL_SERVER_ERROR))
        }
    }
}

async fn relay_rpc(context: &Context, ends: (NodeId, NodeId), body: Incoming) -> Result<Body, Refused> {
    ledger_links::relay_rpc(context, ends, bytes_of(body).await?.into()).await.map(whole).map_err(Refused::Status)
}

/// Answers a request that came by a detour, if its asker could have connected.
async fn answer_relayed_rpc(context: &Context, asker: NodeId, body: Incoming) -> Result<Body, Refused> {
    if context.roster.peer(asker, |peer| !peer.entry.gone) != Some(true) {
        return Err(Refused::Status(StatusCode::SERVICE_UNAVAILABLE));
    }
    ledger(context, asker, body).await
}

/// Handles the requests about the files of packages.
async fn files(context: &Context, question: &str, body: Incoming) -> Result<Body, Refused> {
    let reply = match question {
        "blob" => blobs::send(context, &frame_of(body).await?).await?,
        "hashes" => blobs::hashes(context, &frame_of(body).await?).await?,
        "has" => blobs::has(context, &frame_of(body).await?).await?,
        "copy" => blobs::copy(context, body).await?,
        _ => blobs::store(context, body).await?,
    };
    reply.map_err(Refused::Status)
}

async fn swim(context: &Context, peer: NodeId, body: Incoming) -> Result<Body, Refused> {
    let datagrams = decode_datagrams(&frame_of(body).await?)?;
    let (reply, answer) = oneshot::channel();
    let input = Input::Received(datagrams, Some((peer, reply)));
    let overloaded = |_| Refused::Status(StatusCode::SERVICE_UNAVAILABLE);
    context.failure_detector.try_send(input).map_err(overloaded)?;
    let datagrams = answer.await.map_err(|_| Refused::Status(StatusCode::SERVICE_UNAVAILABLE))?;
    Ok(whole(encode_datagrams(&datagrams)))
}

/// Hands a tunnel to `reconnecting` once it is established.
async fn take_tunnel(context: Arc<Context>, node: NodeId, stream: OnUpgrade) {
    match stream.await {
        Ok(stream) => {
            context.roster.update_and_notify(node, |peer| peer.tunnel = Some(Tunnel(Box::new(TokioIo::new(stream)))));
        }
        Err(error) => tracing::debug!(peer = %node, %error, "a member has closed a shared connection"),
    }
}
