//! The ledger, on nodes that are killed, lose their power, and are cut off while people write.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread;
use std::time::Duration;

use plimsoll_tests::cluster::{BOUND, Cluster, until};
use plimsoll_tests::disk::Disk;
use plimsoll_tests::machine::{not_run, rounds};
use plimsoll_tests::node::{Answer, Client, OTHER_TOKEN};
use serde_json::{Value, json};

use super::cluster;
use super::load::End;

const REGIONS: [&str; 3] = ["eu", "us", "ap"];

/// The number of concurrent authors, each with its own directive.
const AUTHORS: usize = 4;

/// How long an author waits for an answer before he asks another node.
const PATIENCE: Duration = Duration::from_secs(12);

const LATEST: (&str, &str) = ("plimsoll-consistency", "latest");

pub(super) fn ask(
    cluster: &Cluster,
    number: u8,
    (method, path): (&str, &str),
    headers: &[(&str, &str)],
    body: &Value,
) -> Answer {
    let client = cluster.client(number, BOUND);
    let headers: Vec<_> = headers.iter().copied().chain([("content-type", "application/json")]).collect();
    let body = if body.is_null() { String::new() } else { body.to_string() };
    cluster.network.as_client(|| client.send(method, path, &headers, body.as_bytes())).expect("the node answers")
}

fn get(cluster: &Cluster, number: u8, path: &str) -> Value {
    let answer = ask(cluster, number, ("GET", path), &[LATEST], &Value::Null);
    assert_eq!(answer.status, 200, "{path}: {answer:?}");
    answer.json()
}

/// Forms the ledger, and waits until three vote.
pub(super) fn form(cluster: &Cluster) {
    let formed = || ask(cluster, 1, ("POST", "/cluster/ledger"), &[], &Value::Null).status;
    until("a ledger is formed", || matches!(formed(), 201 | 409));
    all_vote(cluster);
}

pub(super) fn all_vote(cluster: &Cluster) {
    let votes = |number| {
        let ledger = &cluster.status(number)["ledger"];
        ledger["state"] == "ready" && ledger["voters"].as_array().is_some_and(|voters| voters.len() == 3)
    };
    until("three vote", || cluster.running().all(votes));
}

pub(super) fn leader(cluster: &Cluster) -> u8 {
    let id = |number| cluster.status(number)["node_id"].clone();
    let leads = |number: &u8| cluster.status(*number)["ledger"]["leader"] == id(*number);
    let mut found = None;
    until("a node leads", || {
        found = cluster.running().find(leads);
        found.is_some()
    });
    found.expect("it was found")
}

/// Puts each node on a disk of its own; says so where this machine cannot have them.
pub(super) fn disks<'a>(test: &str, cluster: &'a Cluster, mebibytes: u64) -> Option<Vec<&'a Disk>> {
    let put = |number| Ok(cluster.put_on(number, Disk::new(mebibytes)?));
    cluster.numbers().map(put).collect::<Result<_, String>>().map_err(|why| not_run(test, &why)).ok()
}

/// Takes a node down as a power cut does.
pub(super) fn lose_power(cluster: &Cluster, number: u8, disk: &Disk) {
    // A file system that is shut down lets its processes live, and a sync that is under way may return success for what it has dropped.
    // A machine that loses power does not notify its peers.
    cluster.freeze(number);
    disk.cut();
    cluster.kill(number);
    disk.remount();
}

/// What was acknowledged: the version of each directive, and what it says since.
#[derive(Default)]
pub(super) struct Written {
    latest: Mutex<BTreeMap<String, (u64, String)>>,
    /// How many writes of each author.
    counts: [AtomicU64; AUTHORS],
    /// Between two writes of an author.
    pause: Duration,
    is_over: AtomicBool,
}

impl Written {
    /// With so long between two writes of an author.
    pub(super) fn at_intervals(pause: Duration) -> Self {
        Self { pause, ..Self::default() }
    }

    /// Writes one version after the other. Where an answer is lost, the next node is asked, under the same key.
    fn write(&self, clients: &[Client], author: usize) {
        let (id, mut at) = (format!("spec-{author}"), author);
        let path = format!("/directives/{id}");
        for version in 0.. {
            let text = format!("{id}, {version}");
            let (over, body) = (format!("\"{version}\""), json!({"goal": text}).to_string());
            let condition = if version == 0 { ("if-none-match", "*") } else { ("if-match", over.as_str()) };
            let headers = [condition, ("idempotency-key", text.as_str()), ("content-type", "application/json")];
            loop {
                let answer = clients[at % clients.len()].send("PUT", &path, &headers, body.as_bytes());
                match answer {
                    Ok(answer) if matches!(answer.status, 200 | 201) => {
                        assert_eq!(answer.json()["version"], version + 1, "{text}");
                        break;
                    }
                    Ok(answer) if answer.status < 500 => panic!("{text} was refused: {answer:?}"),
                    _ if self.is_over.load(Ordering::SeqCst) => return,
                    _ => at += 1,
                }
            }
            self.latest.lock().unwrap().insert(id.clone(), (version + 1, text));
            self.counts[author].fetch_add(1, Ordering::SeqCst);
            if self.is_over.load(Ordering::SeqCst) {
                return;
            }
            thread::sleep(self.pause);
        }
    }

    /// Waits until `count` more writes of each author are acknowledged.
    #[track_caller]
    pub(super) fn more(&self, count: u64) {
        let counts = || self.counts.each_ref().map(|count| count.load(Ordering::SeqCst));
        let before = counts();
        until("writes go on", || counts().iter().zip(before).all(|(now, before)| *now >= before + count));
    }

    /// Has people write while something happens.
    pub(super) fn meanwhile(&self, cluster: &Cluster, happens: impl FnOnce()) {
        thread::scope(|scope| {
            for author in 0..AUTHORS {
                let clients: Vec<Client> = cluster.numbers().map(|number| cluster.client(number, PATIENCE)).collect();
                scope.spawn(move || {
                    cluster.network.as_client(|| self.write(&clients, author));
                });
            }
            let _end = End(&self.is_over);
            happens();
        });
    }

    /// Has people write while one node after another goes down, the one that leads among them, and looks for all of it.
    fn outlives(&self, cluster: &Cluster, goes_down: impl Fn(u8)) {
        self.meanwhile(cluster, || {
            for round in 0..rounds().max(2) {
                self.more(5);
                let leader = leader(cluster);
                let struck = if round % 2 == 0 { leader } else { leader % 3 + 1 };
                goes_down(struck);
                self.more(5);
                cluster.start(struck);
                all_vote(cluster);
            }
        });
        self.check(cluster);
    }

    /// Looks for all of it at every node, and whether all nodes have one ledger.
    pub(super) fn check(&self, cluster: &Cluster) {
        let latest = self.latest.lock().unwrap().clone();
        cluster.at_each(|number| {
            for (id, (version, text)) in &latest {
                let directive = get(cluster, number, &format!("/directives/{id}"));
                // The last write of each may have been carried out without an answer.
                assert!(directive["version"].as_u64() >= Some(*version), "{text} is lost at {number}: {directive}");
                let is_acknowledged = directive["version"] == *version;
                assert!(!is_acknowledged || directive["goal"] == **text, "{directive}");
            }
            let verified = get(cluster, number, "/cluster/ledger/verification");
            assert_eq!(verified["is_sound"], true, "{verified}");
        });
        let written: u64 = self.counts.iter().map(|count| count.load(Ordering::SeqCst)).sum();
        assert!(all_have_the_same_events(cluster) >= written);
    }
}

/// Looks through the events. Returns how many there are.
fn all_have_the_same_events(cluster: &Cluster) -> u64 {
    let count = cluster.status(1)["ledger"]["applied"].as_u64().unwrap();
    // All of these are everywhere after this, and what comes later is not looked at.
    cluster.numbers().for_each(|number| drop(get(cluster, number, "/directives")));
    let mut known = 0;
    while known < count {
        let limit = (count - known).min(1_000);
        let path = format!("/events?limit={limit}&since={known}");
        let headers = [("accept", "application/json"), ("prefer", "wait=0")];
        let pages = cluster.at_each(|number| ask(cluster, number, ("GET", &path), &headers, &Value::Null));
        let first = pages[0].json()["events"].take();
        for (number, page) in cluster.numbers().zip(&pages) {
            // Parsing takes most of the time.
            let is_same = page.text == pages[0].text || page.json()["events"] == first;
            assert!(is_same, "{number} has other events after {known}");
        }
        let first = first.as_array().unwrap();
        assert!(!first.is_empty(), "there is a gap after {known}");
        for event in first {
            known += 1;
            assert_eq!(event["sequence"], known, "{event}");
        }
    }
    count
}

#[test]
fn writes_go_on_when_nodes_are_killed_and_none_is_lost() {
    let Some(cluster) = cluster("a ledger whose nodes are killed", &REGIONS, &[]) else { return };
    cluster.start_all();
    form(&cluster);
    let written = Written::default();
    written.outlives(&cluster, |killed| cluster.kill(killed));
}

#[test]
fn acknowledged_ledger_writes_survive_a_power_cut() {
    let Some(cluster) = cluster("a ledger whose nodes lose their power", &REGIONS, &[]) else { return };
    let Some(disks) = disks("a ledger whose nodes lose their power", &cluster, 1_024) else { return };
    cluster.start_all();
    form(&cluster);
    let written = Written::default();
    written.outlives(&cluster, |dark| lose_power(&cluster, dark, disks[usize::from(dark) - 1]));
}

#[test]
fn a_leader_that_is_cut_off_says_so_and_the_others_go_on() {
    let Some(cluster) = cluster("a leader that is cut off", &REGIONS, &[]) else { return };
    cluster.start_all();
    form(&cluster);
    let put =
        |number, id: &str| ask(&cluster, number, ("PUT", &format!("/directives/{id}")), &[], &json!({"goal": "text"}));
    assert_eq!(put(1, "before").status, 201);
    let alone = leader(&cluster);
    let other = alone % 3 + 1;
    cluster.network.cut_off(&[alone]);
    until("the others write", || put(other, "meanwhile").status < 300);
    until("the isolated node reports no quorum", || cluster.status(alone)["ledger"]["state"] == "no_majority");
    let refused = put(alone, "alone");
    assert_eq!((refused.status, refused.problem()), (503, "no-majority".to_owned()));
    let read = ask(&cluster, alone, ("GET", "/directives/before"), &[], &Value::Null);
    assert_eq!(read.status, 200, "reads go on");
    assert!(read.header("plimsoll-staleness-ms").parse::<u64>().unwrap() > 0);
    let refused = ask(&cluster, alone, ("GET", "/directives/before"), &[LATEST], &Value::Null);
    assert_eq!((refused.status, refused.problem()), (503, "no-majority".to_owned()));
    cluster.network.mend();
    until("it is back", || cluster.status(alone)["ledger"]["state"] == "ready");
    assert_eq!(get(&cluster, alone, "/directives/meanwhile")["goal"], "text");
    assert_eq!(ask(&cluster, alone, ("GET", "/directives/alone"), &[LATEST], &Value::Null).status, 404);
}

/// A position in the old ledger is not valid in the new one, although both have an event with its number.
#[test]
fn a_ledger_that_lost_its_quorum_is_recovered_at_the_surviving_node() {
    let Some(cluster) = cluster("a ledger that is recovered", &REGIONS, &[]) else { return };
    cluster.start_all();
    form(&cluster);
    let put = |id: &str| ask(&cluster, 1, ("PUT", &format!("/directives/{id}")), &[], &json!({"goal": "text"}));
    assert_eq!(put("before").status, 201);
    let events = |query: &str| {
        let headers = [("accept", "application/json"), ("prefer", "wait=0")];
        ask(&cluster, 1, ("GET", &format!("/events?{query}")), &headers, &Value::Null)
    };
    let former = events("since=0").json()["ledger"].clone();
    let of_former = format!("since=1&ledger={}", former.as_str().unwrap());
    assert_eq!(events(&of_former).status, 200);
    let recover = || ask(&cluster, 1, ("POST", "/cluster/ledger/recovery"), &[], &Value::Null);
    assert_eq!(recover().problem(), "ledger-formed", "there is a majority");

    cluster.kill(2);
    cluster.kill(3);
    until("it is recovered", || recover().status == 201);
    until("it takes writes", || put("after").status == 201);
    assert_eq!(get(&cluster, 1, "/directives/before")["goal"], "text");
    assert_eq!(events(&of_former).problem(), "position-gone");
    let page = events("since=1").json();
    assert_eq!(page["events"][0]["subject_id"], page["ledger"], "an epoch begins");
    assert_eq!(page["events"][1]["subject_id"], "after");
    assert_ne!(page["ledger"], former);
}

/// Each request goes to another node than the one before it.
#[test]
fn a_directive_is_frozen_once_per_pull_request_through_any_node() {
    let Some(cluster) = cluster("frozen directives", &REGIONS, &[]) else { return };
    cluster.start_all();
    form(&cluster);
    let next = AtomicU64::new(0);
    let at = || u8::try_from(next.fetch_add(1, Ordering::SeqCst) % 3 + 1).unwrap();
    let put = |goal: &str, pull: Option<u32>| {
        let url = pull.map(|pull| format!("https://github.com/acme/web/pull/{pull}"));
        let answer = ask(
            &cluster,
            at(),
            ("PUT", "/directives/login"),
            &[("if-match", "*")],
            &json!({"goal": goal, "pr_url": url}),
        );
        assert_eq!(answer.status, 200, "{answer:?}");
        answer.json()["frozen_revision"].clone()
    };
    let revisions = || {
        let page = get(&cluster, at(), "/api/v1/directives/login/revisions");
        let of = |revision: &Value| {
            let number = |field: &str| revision[field].clone();
            (number("version"), number("content"), number("pr_state"))
        };
        page["revisions"].as_array().unwrap().iter().rev().map(of).collect::<Vec<_>>()
    };
    let report = |pull: u32, state: &str| {
        let url = format!("https://GitHub.com/Acme/Web/pull/{pull}/files");
        ask(&cluster, at(), ("PUT", "/pull-requests/state"), &[], &json!({"pr_url": url, "pr_state": state})).status
    };
    let first = ask(&cluster, at(), ("PUT", "/directives/login"), &[], &json!({"goal": "zero"}));
    assert_eq!(first.status, 201);
    assert_eq!(revisions(), []);

    assert_eq!(put("one", Some(7)), 1);
    assert_eq!(put("one", Some(7)), Value::Null);
    assert_eq!(put("two", Some(8)), 2);
    assert_eq!(put("three", Some(8)), Value::Null);
    assert_eq!(revisions(), [(json!(1), json!("one"), json!("open")), (json!(2), json!("two"), json!("open"))]);

    let client = cluster.client(at(), BOUND);
    let token = format!("Bearer {OTHER_TOKEN}");
    let headers = [("authorization", token.as_str())];
    let foreign = cluster.network.as_client(|| client.send("GET", "/directives/login", &headers, &[])).unwrap();
    assert_eq!(foreign.status, 404, "{foreign:?}");

    assert_eq!([report(8, "closed"), report(8, "open"), report(7, "merged")], [200; 3]);
    assert_eq!(report(7, "open"), 409, "merged is final");
    assert_eq!(get(&cluster, at(), "/directives/login")["latest_merged_revision"], 1);
    assert_eq!(report(8, "merged"), 200);
    assert_eq!(get(&cluster, at(), "/directives/login")["latest_merged_revision"], 2);

    let retired = ask(&cluster, at(), ("DELETE", "/directives/login"), &[("if-match", "*")], &Value::Null);
    assert_eq!(retired.status, 204, "{retired:?}");
    assert_eq!(ask(&cluster, at(), ("GET", "/directives/login"), &[LATEST], &Value::Null).status, 404);
    assert_eq!(revisions().len(), 2);
}
