//! Three members of etcd on this machine, as it comes from the distribution.

use std::fs::File;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use http_body_util::Full;
use hyper::body::Bytes;
use hyper::{Request, StatusCode};
use plimsoll_tests::cluster::{BOUND, until};
use plimsoll_tests::node::Client;
use plimsoll_tests::slow_network::SlowNetwork;

use super::load::{self, Kind};
use super::{PAYLOAD_BYTES, free_ports};

pub(crate) struct Etcd {
    members: Vec<Child>,
    pub(crate) urls: Vec<String>,
}

/// Removes the API token that our client sends: etcd would refuse it.
pub(crate) const NO_TOKEN: (&str, &str) = ("authorization", "");

/// A put of a new key, in the protocol of etcd's own clients.
pub(crate) const PUTS: Kind = Kind {
    is_http2: true,
    request: put,
    is_done: |status, trailers| {
        status == StatusCode::OK
            && trailers.and_then(|trailers| trailers.get("grpc-status")).is_some_and(|is| is == "0")
    },
};

fn put(member: &str, number: u64) -> Request<Full<Bytes>> {
    let (key, value) = (format!("key-{number}"), "x".repeat(PAYLOAD_BYTES));
    let mut message = Vec::new();
    // Field 1 is the key, field 2 the value.
    for (tag, text) in [(0x0a, key), (0x12, value)] {
        message.push(tag);
        message.extend(varint(text.len()));
        message.extend(text.into_bytes());
    }
    let length = u32::try_from(message.len()).expect("a short message");
    let body = [&[0][..], &length.to_be_bytes(), &message].concat();
    Request::post(format!("{member}/etcdserverpb.KV/Put"))
        .header("content-type", "application/grpc")
        .header("te", "trailers")
        .body(Full::from(body))
        .expect("a request")
}

fn varint(mut number: usize) -> Vec<u8> {
    let mut bytes = Vec::new();
    while number >= 0x80 {
        bytes.push((number & 0x7f) as u8 | 0x80);
        number >>= 7;
    }
    bytes.push(number as u8);
    bytes
}

impl Etcd {
    pub(crate) fn start(folder: &Path) -> Result<Self, String> {
        Self::start_with(folder, &[], |_, address| address.to_owned())
    }

    /// Members that call each other over a slow network, with the timeouts that etcd recommends for a round trip of 200 ms.
    pub(crate) fn start_apart(folder: &Path, network: &mut SlowNetwork) -> Result<Self, String> {
        let timeouts = ["--heartbeat-interval", "200", "--election-timeout", "2000"];
        Self::start_with(folder, &timeouts, |site, address| network.add_site(site, address))
    }

    /// The URLs of the members, beginning with that of the leader.
    pub(crate) fn leader_first(&self) -> Vec<String> {
        let mut urls = self.urls.clone();
        urls.sort_by_cached_key(|url| {
            let status = Client::new(url, BOUND).send("POST", "/v3/maintenance/status", &[NO_TOKEN], b"{}");
            let status = status.expect("the member answers").json();
            status["leader"] != status["header"]["member_id"]
        });
        urls
    }

    /// `advertise` gives the address at which the others call a member.
    fn start_with(
        folder: &Path,
        arguments: &[&str],
        mut advertise: impl FnMut(u8, &str) -> String,
    ) -> Result<Self, String> {
        let ports = free_ports(6);
        let (clients, peers) = ports.split_at(3);
        let url = |port: &u16| format!("http://127.0.0.1:{port}");
        let advertised_url = |(port, site)| format!("http://{}", advertise(site, &format!("127.0.0.1:{port}")));
        let advertised: Vec<String> = peers.iter().zip(1..).map(advertised_url).collect();
        let cluster: Vec<String> = advertised.iter().zip(1..).map(|(url, n)| format!("m{n}={url}")).collect();
        let mut etcd = Self { members: Vec::new(), urls: clients.iter().map(url).collect() };
        for (number, (client, peer)) in clients.iter().zip(peers).enumerate() {
            let name = format!("m{}", number + 1);
            let log = File::create(folder.join(format!("{name}.log"))).map_err(|error| error.to_string())?;
            let member = Command::new("etcd")
                .args(["--name", &name, "--data-dir"])
                .arg(folder.join(&name))
                .args(["--listen-client-urls", &url(client), "--advertise-client-urls", &url(client)])
                .args(["--listen-peer-urls", &url(peer), "--initial-advertise-peer-urls", &advertised[number]])
                .args(arguments)
                .args(["--initial-cluster", &cluster.join(",")])
                .stdout(Stdio::null())
                .stderr(log)
                .spawn()
                .map_err(|error| format!("etcd 3.4 or newer cannot be started: {error}"))?;
            etcd.members.push(member);
        }
        let client = Client::new(&etcd.urls[0], BOUND);
        until("etcd is healthy", || client.get("/health").is_ok_and(|answer| answer.text.contains("true")));
        load::run(&PUTS, &etcd.urls, 3, std::time::Duration::from_secs(1));
        Ok(etcd)
    }
}

impl Drop for Etcd {
    fn drop(&mut self) {
        for member in &mut self.members {
            // It may have ended already.
            let _ = member.kill();
            let _ = member.wait();
        }
    }
}
