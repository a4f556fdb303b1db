//! Clients that contend for a few directives and environments, each of which is a register. Porcupine checks what they were told.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use plimsoll_domain::split_mix::SplitMix64;
use plimsoll_tests::cluster::Cluster;
use plimsoll_tests::node::{Answer, Client};
use plimsoll_tests::registers::{Condition, Outcome, Registers, Request};
use serde_json::json;

use super::load::{End, PAUSE, paced};

const CLIENTS: u8 = 6;

/// Each write without an answer doubles the checker's search, so the clients move on to other registers this often.
const REGISTER_LIFE: Duration = Duration::from_secs(12);

/// A node says within 10 s what has become of a write.
const PATIENCE: Duration = Duration::from_secs(14);

/// The problems after which nothing is stored, by the manual.
const NOTHING_STORED: [&str; 4] = ["no-majority", "ledger-not-formed", "product-unavailable", "overloaded"];

#[derive(Default)]
pub(super) struct Contention {
    registers: Registers,
    /// The last value that a client has seen in each register, and its version.
    seen: Mutex<BTreeMap<String, (u64, u64)>>,
    values: AtomicU64,
    is_over: AtomicBool,
}

impl Contention {
    pub(super) fn meanwhile(&self, cluster: &Cluster, happens: impl FnOnce()) {
        let begun = Instant::now();
        thread::scope(|scope| {
            for (number, node) in (0..CLIENTS).zip(cluster.numbers().cycle()) {
                let node = cluster.client(node, PATIENCE);
                scope.spawn(move || cluster.network.as_client(|| self.contend(&node, number, begun)));
            }
            let _end = End(&self.is_over);
            happens();
        });
    }

    /// Returns how many requests were checked.
    pub(super) fn check(&self) -> usize {
        self.registers.check().unwrap_or_else(|history| panic!("{history}"))
    }

    fn contend(&self, node: &Client, number: u8, begun: Instant) {
        let random = SplitMix64::new(number.into());
        while !self.is_over.load(Ordering::SeqCst) {
            let generation = begun.elapsed().as_secs() / REGISTER_LIFE.as_secs();
            let is_directive = !random.draw().is_multiple_of(3);
            let kind = if is_directive { "directives" } else { "environments" };
            let path = format!("/{kind}/register-{generation}-{}", random.draw() % 2);
            let value = Some(self.values.fetch_add(1, Ordering::SeqCst));
            let seen = self.seen.lock().unwrap().get(&path).map(|(value, _)| *value);
            let unchanged = seen.map_or(Condition::Absent, Condition::Holds);
            let has_key = random.draw().is_multiple_of(2);
            match random.draw() % 20 {
                0..9 => self.read(node, &path),
                9..14 => self.write(node, &path, value, unchanged, has_key),
                14..16 => self.write(node, &path, value, Condition::Absent, has_key),
                16 if is_directive => self.write(node, &path, value, Condition::Present, has_key),
                16 => self.write(node, &path, value, Condition::Always, has_key),
                17 if seen.is_some() => self.write(node, &path, None, unchanged, has_key),
                _ => self.write(node, &path, None, Condition::Present, has_key),
            }
            thread::sleep(paced(PAUSE) * 8);
        }
    }

    fn read(&self, node: &Client, path: &str) {
        let sent = Instant::now();
        match node.send("GET", path, &[("plimsoll-consistency", "latest")], &[]) {
            Ok(answer) if answer.status == 200 => {
                self.registers.record(path, sent, Request::Read(Some(self.note_seen(path, &answer))));
            }
            Ok(answer) if answer.status == 404 => self.registers.record(path, sent, Request::Read(None)),
            _ => {}
        }
    }

    /// Writes a value or deletes it, in one attempt.
    fn write(&self, node: &Client, path: &str, value: Option<u64>, mut condition: Condition, has_key: bool) {
        let mut tag = String::new();
        // Another client may have seen a newer value since.
        if let (Condition::Holds(_), Some((value, version))) = (condition, self.seen.lock().unwrap().get(path)) {
            (condition, tag) = (Condition::Holds(*value), format!("\"{version}\""));
        }
        let precondition = match condition {
            Condition::Holds(_) => ("if-match", tag.as_str()),
            Condition::Absent => ("if-none-match", "*"),
            Condition::Present if value.is_some() => ("if-match", "*"),
            Condition::Present | Condition::Always => ("if-match", ""),
        };
        let key =
            if has_key { format!("register-{}", self.values.fetch_add(1, Ordering::SeqCst)) } else { String::new() };
        let headers = [precondition, ("idempotency-key", &key), ("content-type", "application/json")];
        let body = value.map(|value| match path.starts_with("/directives") {
            true => json!({"title": format!("{value:040}"), "goal": "text"}).to_string(),
            false => json!({"commit": format!("acme/registers@{value:040}")}).to_string(),
        });
        let (method, sent) = (if value.is_some() { "PUT" } else { "DELETE" }, Instant::now());
        let outcome = match node.send(method, path, &headers, body.unwrap_or_default().as_bytes()) {
            Ok(answer) if matches!(answer.status, 200 | 201) => {
                self.note_seen(path, &answer);
                Outcome::Done
            }
            // A directive that is retired already gets 204 too.
            Ok(answer) if answer.status == 204 && path.starts_with("/directives") => Outcome::Gone,
            Ok(answer) if answer.status == 204 => Outcome::Done,
            Ok(answer) if matches!(answer.status, 404 | 412) => Outcome::Refused,
            Ok(answer) if answer.status < 500 => panic!("{method} {path}: {answer:?}"),
            Ok(answer) if NOTHING_STORED.contains(&answer.problem().as_str()) => return,
            Err(ureq::Error::Io(error)) if error.kind() == std::io::ErrorKind::ConnectionRefused => return,
            Ok(_) | Err(_) => Outcome::Unknown,
        };
        self.registers.record(path, sent, Request::Write { value, condition, outcome });
    }

    /// Returns the value in an answer.
    fn note_seen(&self, path: &str, answer: &Answer) -> u64 {
        let body = answer.json();
        let text = body["title"].as_str().or_else(|| body["commit"].as_str()?.rsplit('@').next());
        let value = text.and_then(|text| text.parse().ok()).unwrap_or_else(|| panic!("{path}: {body}"));
        self.seen.lock().unwrap().insert(path.to_owned(), (value, body["version"].as_u64().unwrap()));
        value
    }
}

#[test]
fn the_checker_finds_a_refused_write_that_takes_effect_later() {
    let history = |outcome| {
        let registers = Registers::default();
        let write = |value, condition, outcome| Request::Write { value, condition, outcome };
        let requests = [
            write(Some(1), Condition::Absent, Outcome::Done),
            write(Some(2), Condition::Absent, outcome),
            write(None, Condition::Present, Outcome::Done),
            Request::Read(Some(2)),
        ];
        requests.into_iter().for_each(|request| registers.record("spec", Instant::now(), request));
        registers.check()
    };
    assert!(history(Outcome::Refused).is_err());
    assert_eq!(history(Outcome::Unknown), Ok(4));
}
