//! `dev cut`, `heal` and the other orders. No test waits after an order: it must have taken effect.

use std::io::{self, ErrorKind, Read as _, Write as _};
use std::net::TcpStream;
use std::thread;
use std::time::{Duration, Instant};

use plimsoll_tests::cli::{command, finish, run};
use serde_json::{Value, json};

use super::{DEV_TOKEN, Regions};
use crate::cli::NOWHERE;

const PATIENCE: Duration = Duration::from_mins(1);

struct Connection(TcpStream);

impl Connection {
    fn open(url: &str) -> io::Result<Self> {
        TcpStream::connect(url.trim_start_matches("http://")).map(Self)
    }

    /// A connection that stays open after its response has begun.
    fn after_get(url: &str, path: &str) -> Self {
        let mut connection = Self::open(url).unwrap();
        connection.get(path);
        connection.read_until("200 OK", PATIENCE).unwrap();
        connection
    }

    fn get(&mut self, path: &str) {
        write!(self.0, "GET {path} HTTP/1.1\r\nhost: localhost\r\nauthorization: Bearer {DEV_TOKEN}\r\n\r\n").unwrap();
    }

    fn read_until(&mut self, text: &str, silence_max: Duration) -> Result<(), ErrorKind> {
        self.0.set_read_timeout(Some(silence_max)).unwrap();
        let mut seen = Vec::new();
        while !seen.ends_with(text.as_bytes()) {
            assert!(seen.len() < 4_096, "no {text:?} in {}", String::from_utf8_lossy(&seen));
            let mut byte = [0];
            self.0.read_exact(&mut byte).map_err(|error| error.kind())?;
            seen.extend(byte);
        }
        Ok(())
    }
}

impl Regions {
    fn set(&self, url: &str, status: &str) {
        assert_eq!(self.run(url, &["set", "spec", status]).json()["posted"], 1);
    }

    fn get(&self, url: &str) -> Value {
        self.run(url, &["get", "spec"]).json()["status"].clone()
    }

    fn peers_of(&self, url: &str) -> Vec<Value> {
        let status = self.status(url);
        let connected = status["members"].as_array().unwrap().iter().filter(|member| member["connected"] == true);
        connected.map(|member| member["region"].clone()).collect()
    }
}

/// Writes to the ledger, without retries.
fn put_directive(url: &str, id: &str) {
    let request = ureq::put(format!("{url}/directives/{id}")).header("authorization", format!("Bearer {DEV_TOKEN}"));
    assert_eq!(request.content_type("application/json").send(r#"{"goal": "Log in."}"#).unwrap().status(), 201);
}

#[test]
fn a_stopped_node_refuses_connections_and_keeps_its_data_and_its_port() {
    let regions = Regions::start();
    let [eu, us, _] = &regions.urls;
    put_directive(eu, "before");
    regions.set(eu, "draft");
    let open = ["/healthz", "/projections/changes"].map(|path| Connection::after_get(eu, path));

    assert_eq!(regions.order("stop EU"), json!({"region": "eu", "url": eu, "state": "stopped"}));
    assert_eq!(Connection::open(eu).err().map(|error| error.kind()), Some(ErrorKind::ConnectionRefused));
    for mut connection in open {
        assert_eq!(connection.read_until("never sent", PATIENCE), Err(ErrorKind::UnexpectedEof));
    }
    assert_eq!(regions.peers_of(us), ["ap"]);
    put_directive(us, "meanwhile");

    // Alone, it can have its data only from its own disk.
    for order in ["stop us", "stop ap", "start eu"] {
        regions.order(order);
    }
    assert_eq!(regions.get(eu), "draft");
    regions.order("start us");
    for id in ["before", "meanwhile"] {
        assert_eq!(regions.run(eu, &["directives", "get", id]).code, 0, "{id}");
    }
}

#[test]
fn a_hung_node_accepts_connections_and_answers_only_after_its_start() {
    let regions = Regions::start();
    let [eu, us, _] = &regions.urls;
    let mut kept_alive = Connection::after_get(eu, "/healthz");
    let feed = Connection::after_get(eu, "/projections/changes");

    assert_eq!(regions.order("hang eu")["state"], "hung");
    let mut new = Connection::open(eu).unwrap();
    new.get("/healthz");
    kept_alive.get("/healthz");
    assert_eq!(regions.peers_of(us), ["ap"]);
    regions.set(us, "approved");
    put_directive(us, "meanwhile");
    let mut waiting = [(new, "200 OK"), (kept_alive, "200 OK"), (feed, "approved")];
    for (connection, text) in &mut waiting {
        assert_eq!(connection.read_until(text, Duration::from_millis(200)), Err(ErrorKind::WouldBlock));
    }

    assert_eq!(regions.order("start eu")["state"], "running");
    assert_eq!(regions.get(eu), "approved");
    for (connection, text) in &mut waiting {
        assert_eq!(connection.read_until(text, PATIENCE), Ok(()));
    }
}

#[test]
fn a_cut_lasts_until_the_heal_whatever_happens_to_its_node() {
    let regions = Regions::start();
    let [eu, us, _] = &regions.urls;
    regions.set(eu, "first");
    let mut before = "first";
    for orders in ["cut eu,cut eu,stop eu,stop eu", "hang eu,hang eu,cut eu", "stop eu,cut eu,hang eu,stop eu"] {
        for order in orders.split(',') {
            regions.order(order);
        }
        regions.set(us, orders);
        regions.order("start eu");
        regions.order("start eu");
        assert_eq!(regions.get(eu), before);
        assert_eq!(regions.peers_of(us), ["ap"]);
        assert_eq!(regions.order("heal"), json!({"cut": false, "equal": true}));
        assert_eq!(regions.get(eu), orders);
        before = orders;
    }
}

#[test]
fn reads_and_open_feeds_know_of_a_fault_when_its_order_returns() {
    let regions = Regions::start();
    let [eu, _, ap] = &regions.urls;
    for (order, url, state) in [
        ("cut ap", ap, "cut_off"),
        ("heal", ap, "current"),
        ("stop ap", eu, "stale"),
        ("start ap", eu, "current"),
        ("hang ap", eu, "stale"),
    ] {
        let mut feed = Connection::after_get(url, "/projections/changes");
        feed.read_until("staleness_max_ms", PATIENCE).unwrap();
        regions.order(order);
        assert_eq!(feed.read_until(&format!("\"state\":\"{state}\""), Duration::from_millis(1)), Ok(()), "{order}");
        let read = ureq::get(format!("{url}/projections")).header("authorization", "Bearer dev-read-token");
        let headers = read.call().unwrap().headers().clone();
        assert_eq!(headers["plimsoll-freshness"], state, "{order}");
        assert_eq!(headers["cache-control"] == "no-store", state != "current", "no browser may store a warning");
    }
}

#[test]
fn a_delay_applies_to_open_connections_and_a_reset_ends_all_faults_and_deletes_all_data() {
    let regions = Regions::start();
    let [eu, us, ap] = &regions.urls;
    regions.set(eu, "draft");
    put_directive(eu, "login");
    let round_trip = |connection: &mut Connection| {
        let began = Instant::now();
        connection.get("/healthz");
        connection.read_until("200 OK", PATIENCE).unwrap();
        began.elapsed()
    };
    let mut open = Connection::after_get(ap, "/healthz");
    assert_eq!(regions.order("delay ap 3000"), json!({"region": "ap", "url": ap, "delay_ms": 3_000}));
    assert!(round_trip(&mut open) >= Duration::from_secs(3));
    assert!(round_trip(&mut Connection::open(us).unwrap()) < Duration::from_secs(3));
    regions.order("cut us");
    regions.order("hang eu");

    assert_eq!(regions.order("reset"), json!({"reset": true}));
    assert!(round_trip(&mut Connection::open(ap).unwrap()) < Duration::from_secs(3));
    for url in &regions.urls {
        let status = regions.status(url);
        assert!(status["facts"] == 0 && status["ledger"]["applied"] == 0, "{status}");
        assert_eq!(regions.peers_of(url).len(), 2);
    }
    put_directive(us, "login");
}

#[test]
fn the_read_token_cannot_write() {
    let script = r#"export PLIMSOLL_TOKEN="$PLIMSOLL_READ_TOKEN"; plimsoll list && ! plimsoll set spec draft"#;
    let ran = finish(super::dev_run(&std::env::temp_dir(), &["sh", "-c", script]), "");
    assert!(ran.code == 0 && ran.remarks.contains("scope"), "{ran:?}");
}

#[test]
fn orders_work_concurrently_and_while_the_test_keeps_writing() {
    let regions = Regions::start();
    let [eu, us, _] = &regions.urls;
    let _silent_client = Connection::open(&format!("127.0.0.1:{}", regions.name.split_once('-').unwrap().0)).unwrap();
    thread::scope(|scope| {
        let cutting = scope.spawn(|| ["cut ap", "heal"].map(|order| regions.order(order)));
        let stopping = scope.spawn(|| ["stop eu", "start eu"].map(|order| regions.order(order)));
        for number in (0..10_000).take_while(|_| !cutting.is_finished() || !stopping.is_finished()) {
            regions.set(us, &format!("status-{number}"));
        }
    });
    assert_eq!(regions.order("heal")["equal"], true);
    assert_eq!(regions.get(eu), regions.get(us));
}

#[test]
fn runs_share_neither_data_nor_faults_nor_ports() {
    let one = Regions::start();
    one.set(&one.urls[0], "draft");
    one.order("stop ap");
    assert_eq!(one.order("heal")["equal"], false, "ap is still stopped");
    let address = one.urls[2].trim_start_matches("http://").parse().unwrap();
    assert_eq!(tokio::net::TcpSocket::new_v4().unwrap().bind(address).unwrap_err().kind(), ErrorKind::AddrInUse);

    let mut other = Regions::start();
    for url in &other.urls {
        let status = other.status(url);
        assert!(status["facts"] == 0 && status["ledger"]["applied"] == 0, "{status}");
    }
    let unknown = other.run(NOWHERE, &["dev", "hang", "mars"]);
    assert!(unknown.code == 5 && unknown.remarks.contains("one of eu, us, ap"), "{unknown:?}");
    other.name.push_str("-of-an-earlier-run");
    assert_eq!(other.run(NOWHERE, &["dev", "stop", "us"]).code, 2);
    assert_eq!(other.peers_of(&other.urls[0]).len(), 2);
}

#[test]
fn outside_a_run_the_orders_point_to_it_and_leave_a_real_node_alone() {
    let (node, _data) = crate::cli::node();
    for verb in ["cut", "stop", "hang", "start"] {
        let refused = run(&node.url, &["dev", verb, "eu"]);
        assert!(refused.code == 2 && refused.remarks.contains("plimsoll dev run -- COMMAND"), "{refused:?}");
    }
    for (name, message) in [("1-0", "has ended"), ("yes", "PLIMSOLL_DEV_RUN must")] {
        let mut heal = command(&node.url, &["dev", "heal"]);
        heal.env("PLIMSOLL_DEV_RUN", name);
        let refused = finish(heal, "");
        assert!(refused.code == 2 && refused.remarks.contains(message), "{refused:?}");
    }
    assert_eq!(node.send("PUT", "/cluster/cut", &[], b"").problem(), "no-such-route");
}
