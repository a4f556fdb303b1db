//! Uploads that go on at any node, over connections that break, while nodes die.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::time::Duration;

use plimsoll_domain::digest::Digest;
use plimsoll_tests::cluster::{BOUND, Cluster, until};
use plimsoll_tests::node::{Answer, TOKEN};
use serde_json::{Value, json};

use super::cluster;
use super::ledger::form;
use crate::fuzz::Random;

/// What is sent, in all: more than is kept at once.
const BYTES: usize = 40 << 20;

/// How many requests send some of it.
const REQUESTS: usize = 60;

struct Client<'a> {
    cluster: &'a Cluster,
    url: String,
    bytes: Vec<u8>,
}

impl Client<'_> {
    fn ask(&self, number: u8, (method, path): (&str, &str), headers: &[(&str, &str)], body: &[u8]) -> Answer {
        let client = self.cluster.client(number, BOUND);
        self.cluster.network.as_client(|| client.send(method, path, headers, body)).expect("the node answers")
    }

    fn post(&self, number: u8, path: &str, body: &Value) -> Answer {
        self.ask(number, ("POST", path), &[("content-type", "application/json")], body.to_string().as_bytes())
    }

    /// How much has come, as a node tells.
    fn offset(&self, number: u8) -> usize {
        let mut offset = None;
        until("the upload can be reached", || {
            let told = self.ask(number, ("HEAD", &self.url), &[], b"");
            assert!(matches!(told.status, 200 | 423 | 503), "an upload that is there is not denied: {told:?}");
            offset = told.header("upload-offset").parse().ok();
            offset.is_some()
        });
        offset.unwrap()
    }

    fn range(&self, from: usize, to: usize) -> String {
        format!("bytes {from}-{}/{}", to - 1, self.bytes.len())
    }

    fn send(&self, number: u8, from: usize, to: usize) -> Answer {
        let range = self.range(from, to);
        self.ask(number, ("PATCH", &self.url), &[("content-range", &range)], &self.bytes[from..to])
    }

    /// The same. Returns how much has come then: of a request that broke at another node, some may have been on its way.
    fn send_up_to(&self, number: u8, from: usize, to: usize) -> usize {
        let sent = self.send(number, from, to);
        let offset = sent.header("upload-offset").parse().unwrap();
        match sent.status {
            200 => assert_eq!(offset, to, "{sent:?}"),
            409 => assert!(offset > from, "{sent:?}"),
            _ => panic!("{sent:?}"),
        }
        offset
    }

    /// Sends some of what it says to send, and goes away.
    fn break_off(&self, number: u8, from: usize, to: usize, sent: usize) {
        let url = self.cluster.url(number);
        let address = url.split_once("//").unwrap().1;
        let head = format!(
            "PATCH {} HTTP/1.1\r\nhost: {address}\r\nauthorization: Bearer {TOKEN}\r\ncontent-length: {}\r\ncontent-range: {}\r\n\r\n",
            self.url,
            to - from,
            self.range(from, to),
        );
        self.cluster.network.as_client(|| {
            let mut stream = TcpStream::connect(address).unwrap();
            stream.write_all(head.as_bytes()).unwrap();
            // A node that refuses the request may have gone away.
            let _ = stream.write_all(&self.bytes[from..from + sent]);
            stream.set_read_timeout(Some(Duration::from_millis(50))).unwrap();
            let _ = stream.read(&mut [0]);
        });
    }
}

/// Whatever is sent wherever, and however often: what is kept is the beginning of the file, and none of it is lost again.
#[test]
fn an_upload_goes_on_at_any_node() {
    let Some(cluster) = cluster("an upload at many nodes", &["eu", "us", "ap"], &[]) else { return };
    cluster.start_all();
    form(&cluster);
    let mut random = Random(7);
    let bytes: Vec<u8> = (0..BYTES).map(|_| random.below(256) as u8).collect();
    let mut client = Client { cluster: &cluster, url: String::new(), bytes };
    client.url =
        client.post(1, "/uploads", &json!({"length": BYTES})).json()["upload_url"].as_str().unwrap().to_owned();
    let mut least = 0;
    for request in 0..REQUESTS {
        let number = u8::try_from(random.below(3)).unwrap() + 1;
        let offset = client.offset(number);
        assert!(offset >= least, "{least} bytes were acknowledged, and there are {offset}");
        least = offset;
        let most = if request % 20 == 0 { 20 << 20 } else { 1 << 20 };
        let to = (offset + 1 + random.below(most)).min(BYTES);
        if offset == to {
            break;
        }
        match random.below(6) {
            0 => client.break_off(number, offset, to, random.below(to - offset)),
            1 if offset > 0 => {
                let refused = client.send(number, offset - 1, to);
                let told: usize = refused.header("upload-offset").parse().unwrap();
                assert!(refused.status == 409 && told >= offset, "{refused:?}");
            }
            2 => {
                // Its answer is lost with it, and the client goes on elsewhere.
                client.break_off(number, offset, to, to - offset);
                cluster.kill(number);
                let other = number % 3 + 1;
                assert!(client.offset(other) >= least);
                cluster.start(number);
                cluster.met();
            }
            _ => {
                least = client.send_up_to(number, offset, to);
            }
        }
    }
    while least < BYTES {
        least = client.send_up_to(2, client.offset(2), BYTES);
    }
    let package = json!({"name": "disk", "producer": "ci", "subject": "s", "retention_class": "transient"});
    let package = client.post(1, "/packages", &package).json()["id"].clone();
    let file = json!({"package_id": package, "relative_path": "disk.img", "media_type": "application/octet-stream",
        "content_address": Digest::of(&client.bytes).to_string()});
    let made = client.post(3, &format!("{}/complete", client.url), &file);
    assert_eq!((made.status, &made.json()["size"]), (201, &json!(BYTES)), "{made:?}");
    assert_eq!(client.post(2, &format!("{}/complete", client.url), &file).json(), made.json());
}
