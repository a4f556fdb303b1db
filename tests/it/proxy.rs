//! Clients and nodes behind a forward proxy.

use std::io::{self, BufRead as _, BufReader, Write as _};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::mpsc::{Receiver, channel};
use std::thread;
use std::time::Duration;

use plimsoll_tests::cli::{command, finish, run, text};
use plimsoll_tests::node::Start;

/// A proxy that connects every tunnel to one port of loopback. Returns its URL, and the first lines of its requests.
fn proxy_to(port: u16) -> (String, Receiver<String>) {
    let (listener, (sender, requests)) = (TcpListener::bind("127.0.0.1:0").unwrap(), channel());
    let url = format!("http://{}", listener.local_addr().unwrap());
    thread::spawn(move || {
        for mut client in listener.incoming().flatten() {
            let head: Vec<_> =
                BufReader::new(&client).lines().map_while(Result::ok).take_while(|line| !line.is_empty()).collect();
            let _ = sender.send(head[0].clone());
            let server = TcpStream::connect(("127.0.0.1", port)).unwrap();
            client.write_all(b"HTTP/1.1 200 Connection established\r\n\r\n").unwrap();
            for (mut from, mut to) in [(client.try_clone().unwrap(), server.try_clone().unwrap()), (server, client)] {
                thread::spawn(move || io::copy(&mut from, &mut to).and_then(|_| to.shutdown(Shutdown::Write)));
            }
        }
    });
    (url, requests)
}

#[test]
fn a_client_and_a_node_reach_names_that_only_the_proxy_knows() {
    let folder = tempfile::tempdir().unwrap();
    let path = |name: &str| text(&folder.path().join(name)).to_owned();
    assert_eq!(run("", &["cluster", "tls", "ca", "--out", &path("ca")]).code, 0);
    assert_eq!(
        run("", &["cluster", "tls", "node", "--ca", &path("ca"), "--out", &path("tls"), "--host", "eu.invalid"]).code,
        0
    );
    let https = ["--https-cert", &path("tls/node.pem"), "--https-key", &path("tls/node.key")];
    let node = Start::on(&folder.path().join("data")).arguments(&https).start().unwrap();
    let (proxy, requests) = proxy_to(node.url.rsplit(':').next().unwrap().parse().unwrap());
    let next_request = || requests.recv_timeout(Duration::from_secs(120)).unwrap();

    let mut client = command("https://eu.invalid:7171", &["list"]);
    client.env("https_proxy", &proxy).env("no_proxy", "other.invalid").env("SSL_CERT_FILE", path("tls/ca.pem"));
    assert_eq!(finish(client, "").code, 0);
    assert_eq!(next_request(), "CONNECT eu.invalid:7171 HTTP/1.1");

    let variables = [("https_proxy", &*proxy), ("no_proxy", "other.invalid"), ("PLIMSOLL_BUCKET_KEY", "id:secret")];
    let start =
        Start::on(&folder.path().join("behind")).arguments(&["--bucket", "https://bucket.invalid/files/plimsoll"]);
    let _behind =
        variables.into_iter().fold(start, |start, (name, value)| start.variable(name, value)).start().unwrap();
    while next_request() != "CONNECT bucket.invalid:443 HTTP/1.1" {}
}
