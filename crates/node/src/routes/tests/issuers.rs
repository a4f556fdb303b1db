//! A node in memory and its issuer, in simulated time.

mod authors;
mod checks;
mod every_route;
mod kinds;
mod managed_tokens;
mod operators;
mod prefix_rules;
mod prefixes;
mod rotation;
mod rules;

use std::io;
use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use data_encoding::BASE64URL_NOPAD;
use http::{Request, Response};
use http_body_util::BodyExt as _;
use parking_lot::Mutex;
use plimsoll_cluster::net::{Connecting, Connector, Stream};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_server::http::access::Access;
use plimsoll_server::http::app::{App, Inner};
use plimsoll_server::http::cors::CorsOrigins;
use plimsoll_server::http::issuers::options::IssuerOptions;
use plimsoll_server::http::issuers::{Issuers, fetching, options};
use plimsoll_server::http::middleware::Api;
use plimsoll_server::http::remote_server::Dialer;
use plimsoll_server::tasks::supervisor::Supervisor;
use ring::rand::SystemRandom;
use ring::signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, KeyPair as _};
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::time::{Instant, sleep};

use crate::products::Products;
use crate::routes::{ROUTES, api};

const ISSUER: &str = "http://localhost";

/// The time at which each test begins, in seconds.
const NOW: u64 = 1_776_000_000;

const CI_RULE: &str = "[[rules]]\nclaims = { sub = 'ci' }\ntenant = 'acme'\nscopes = ['read', 'write']\n";

fn encoded(bytes: impl AsRef<[u8]>) -> String {
    BASE64URL_NOPAD.encode(bytes.as_ref())
}

/// Valid for ten minutes, with `changes` applied. `null` removes a claim.
fn claims(changes: &Value) -> Value {
    let mut claims = json!({"iss": ISSUER, "aud": "plimsoll", "sub": "ci", "exp": NOW + 600});
    let fields = claims.as_object_mut().unwrap();
    fields.extend(changes.as_object().unwrap().clone());
    fields.retain(|_, value| !value.is_null());
    claims
}

struct Key {
    id: &'static str,
    pair: EcdsaKeyPair,
}

impl Key {
    fn new(id: &'static str) -> Self {
        let (algorithm, random) = (&ECDSA_P256_SHA256_FIXED_SIGNING, SystemRandom::new());
        let document = EcdsaKeyPair::generate_pkcs8(algorithm, &random).unwrap();
        Self { id, pair: EcdsaKeyPair::from_pkcs8(algorithm, document.as_ref(), &random).unwrap() }
    }

    /// It has neither `alg` nor `use`, which are optional.
    fn jwk(&self) -> Value {
        let (x, y) = self.pair.public_key().as_ref()[1..].split_at(32);
        json!({"kty": "EC", "crv": "P-256", "kid": self.id, "x": encoded(x), "y": encoded(y)})
    }

    fn token(&self, changes: &Value) -> String {
        self.sign(&json!({"alg": "ES256", "kid": self.id}), &claims(changes))
    }

    fn sign(&self, header: &Value, claims: &Value) -> String {
        let message = format!("{}.{}", encoded(header.to_string()), encoded(claims.to_string()));
        format!("{message}.{}", encoded(self.pair.sign(&SystemRandom::new(), message.as_bytes()).unwrap()))
    }
}

/// The web server of the issuer.
#[derive(Clone, Default)]
struct Server(Arc<Mutex<Served>>);

#[derive(Default)]
struct Served {
    /// The status and the body of `/keys`. Without them, connections are refused.
    keys: Option<(u16, String)>,
    /// The address and the path of each request.
    requests: Vec<String>,
    /// The same of those that had the header `Authorization`.
    authorized: Vec<String>,
    /// The `jwks_uri`, if it is not at the issuer.
    keys_url: Option<&'static str>,
}

impl Server {
    fn with(keys: &[Value]) -> Self {
        let server = Self::default();
        server.publish(keys);
        server
    }

    fn publish(&self, keys: &[Value]) {
        self.0.lock().keys = Some((200, json!({"keys": keys}).to_string()));
    }

    fn fetches(&self) -> usize {
        self.0.lock().requests.iter().filter(|request| request.ends_with("/keys")).count()
    }
}

impl Connector for Server {
    fn connect<'a>(&'a self, address: &'a str) -> Connecting<'a> {
        Box::pin(async move {
            let keys = self.0.lock().keys.clone().ok_or(io::ErrorKind::ConnectionRefused)?;
            let (near, far) = tokio::io::duplex(64 << 10);
            let (served, address) = (Arc::clone(&self.0), address.to_owned());
            tokio::spawn(async move {
                let (mut far, mut line) = (BufReader::new(far), String::new());
                far.read_line(&mut line).await.unwrap();
                let path = line.split(' ').nth(1).unwrap();
                served.lock().requests.push(format!("{address}{path}"));
                let mut head = String::new();
                while far.read_line(&mut head).await.unwrap() > 2 {}
                if head.contains("authorization:") {
                    served.lock().authorized.push(format!("{address}{path}"));
                }
                let keys_url = served.lock().keys_url.unwrap_or("http://localhost/keys");
                let discovery = json!({"issuer": ISSUER, "jwks_uri": keys_url});
                let (status, body) = if path == "/keys" { keys } else { (200, discovery.to_string()) };
                sleep(Duration::from_millis(100)).await;
                let response = format!("HTTP/1.1 {status} \r\ncontent-length: {}\r\n\r\n{body}", body.len());
                far.write_all(response.as_bytes()).await.unwrap();
            });
            Ok(Box::new(near) as Box<dyn Stream>)
        })
    }
}

/// Reads the text of one `[[issuers]]`.
fn parse(text: &str) -> Result<Vec<IssuerOptions>, String> {
    options::parse(&toml::Value::Array(vec![toml::Value::Table(text.parse().unwrap())])).map_err(String::from)
}

struct Node {
    app: App,
    api: Api,
    /// How long its machine has slept. Timers do not count that.
    slept: Arc<Mutex<Duration>>,
    _supervisor: Supervisor,
}

impl Node {
    fn start(server: &Server) -> Self {
        Self::with(server, CI_RULE, &[])
    }

    fn with(server: &Server, rules: &str, api_tokens: &[String]) -> Self {
        let (app, writer) = App::in_memory();
        tokio::spawn(writer.run_as_tasks(|| sleep(Duration::from_millis(1))));
        let started = Instant::now();
        let slept = Arc::new(Mutex::new(Duration::ZERO));
        let of_clock = Arc::clone(&slept);
        let clock = Arc::new(move || UnixNanos::new(NOW * 1_000_000_000).after(started.elapsed() + *of_clock.lock()));
        let issuers = Issuers::new(parse(&format!("url = '{ISSUER}'\naudience = 'plimsoll'\n{rules}")).unwrap(), clock);
        let access = Access::new(api_tokens.iter().map(|text| text.parse().unwrap()).collect(), None);
        let access = access.with_managed_tokens(app.managed_tokens.watch());
        let app = App::new(Inner { access: access.with_issuers(Arc::new(issuers)), ..app.into_inner() });
        let mut supervisor = Supervisor::default();
        let dialer = Dialer::new(Arc::new(server.clone()));
        fetching::start(app.access.issuers(), &mut supervisor, &app.projections, Some(&dialer));
        let mut settings = crate::products::Settings::default();
        settings.projections.retention = Duration::from_hours(24);
        let products = Arc::new(Products::start(&app, &mut supervisor, settings).unwrap());
        let api = api(ROUTES.mount(&app, &products), &app, &products, &CorsOrigins::None, 0);
        Self { app, api, slept, _supervisor: supervisor }
    }

    async fn begin(&self, request: http::request::Builder, token: &str, body: Body) -> Response<Body> {
        self.api.call(request.header("authorization", format!("Bearer {token}")).body(body).unwrap()).await.unwrap()
    }

    /// The status of a read, and the detail of its problem.
    async fn read(&self, token: &str) -> (u16, String) {
        let response = self.begin(Request::get("/projections"), token, Body::empty()).await;
        let status = response.status().as_u16();
        let body: Value = serde_json::from_str(&text_of(response).await).unwrap();
        (status, body["detail"].as_str().unwrap_or_default().to_owned())
    }

    async fn status(&self, token: &str) -> u16 {
        self.read(token).await.0
    }
}

async fn text_of(response: Response<Body>) -> String {
    String::from_utf8(response.into_body().collect().await.unwrap().to_bytes().to_vec()).unwrap()
}
