//! Packages: what they cost beside `cp` and nginx, which do the same work without a store.

use std::fs::{self, File};
use std::io::Write as _;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use http_body_util::Full;
use hyper::{Request, StatusCode};
use plimsoll_tests::cli::{self, text};
use plimsoll_tests::cluster::until;
use plimsoll_tests::node::{Answer, Node, Start, TOKEN};
use serde_json::{Value, json};

use crate::ledger::free_ports;
use crate::ledger::load::{Kind, run};
use crate::ledger::nodes::Nodes;
use crate::table::{Table, digits};
use crate::{median, process};

const ROUNDS: u8 = 3;

/// How often a folder is pushed, and copied.
const PUSHES: u8 = 4;

const MIB: usize = 1 << 20;

/// The most files of one request.
const LINES_OF_REQUEST: usize = 10_000;

/// A file that is downloaded, by its URL.
const DOWNLOADS: Kind = Kind {
    is_http2: false,
    request: |url, _| {
        Request::get(url).header("authorization", format!("Bearer {TOKEN}")).body(Full::default()).expect("a request")
    },
    is_done: |status, _| status == StatusCode::OK,
};

pub(crate) fn measure(table: &mut Table) -> Result<(), String> {
    let folder = tempfile::tempdir().map_err(|error| error.to_string())?;
    pushes(folder.path(), table);
    downloads(folder.path(), table)?;
    small_files(folder.path(), table);
    many_files(folder.path(), table);
    Ok(())
}

/// Makes a folder of files, none like any other.
pub(crate) fn fill(folder: &Path, files: usize, bytes: usize, seed: u8) {
    fs::create_dir_all(folder).expect("a folder");
    // SplitMix64, as it is quick: a file of zeros would be no work for a disk.
    let mut state = u64::from(seed) << 56;
    for number in 0..files {
        let mut content = Vec::with_capacity(bytes + 8);
        while content.len() < bytes {
            state = state.wrapping_add(0x9e37_79b9_7f4a_7c15);
            let mixed = (state ^ (state >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
            content.extend((mixed ^ (mixed >> 27)).to_le_bytes());
        }
        fs::write(folder.join(format!("{number}.bin")), &content[..bytes]).expect("a file");
    }
}

fn alone(folder: &Path) -> Node {
    let node = Start::on(folder).start().expect("the node comes up");
    until("it has a ledger", || node.get("/packages").status == 200);
    node
}

/// Pushes a folder. Returns the seconds that it took, and the package.
fn push(url: &str, folder: &Path) -> (f64, Value) {
    let begun = Instant::now();
    let pushed = cli::run(url, &["packages", "push", text(folder), "--producer", "measure", "--subject", text(folder)]);
    (begun.elapsed().as_secs_f64(), pushed.json())
}

fn pushes(folder: &Path, table: &mut Table) {
    let node = alone(&folder.join("pushed"));
    let (mut copied, mut pushed) = (0.0, 0.0);
    for round in 0..PUSHES {
        let (from, to) = (folder.join(format!("files-{round}")), folder.join("copy"));
        fill(&from, 200, 1_024 * MIB / 200, round);
        // Neither is to write what the other one has left to write.
        let sync = || assert!(Command::new("sync").status().is_ok_and(|status| status.success()));
        sync();
        let copy = || {
            let begun = Instant::now();
            assert!(Command::new("cp").arg("-r").args([&from, &to]).status().is_ok_and(|status| status.success()));
            sync();
            begun.elapsed().as_secs_f64()
        };
        // A disk that has written much may be slower: each is the first as often as the other.
        if round % 2 == 0 {
            copied += copy();
        }
        pushed += push(&node.url, &from).0;
        if round % 2 == 1 {
            sync();
            copied += copy();
        }
        [from, to].iter().for_each(|folder| fs::remove_dir_all(folder).expect("it is there"));
    }
    table.rate("push of 1 GiB in 200 files, against cp and sync", copied / pushed, "");
    table.at_most("most memory of the node", 100.0, process::resident_max_mib(node.process_id()), "MiB");
}

/// Serves a folder, as it comes from the distribution.
struct Nginx(Child);

impl Nginx {
    fn start(folder: &Path, files: &Path, port: u16) -> Result<Self, String> {
        let configuration = folder.join("nginx.conf");
        let mut file = File::create(&configuration).map_err(|error| error.to_string())?;
        let place = folder.display();
        write!(
            file,
            "user root; daemon off; worker_processes auto; pid {place}/nginx.pid; error_log {place}/nginx.log;\n\
             events {{ worker_connections 1024; }}\n\
             http {{ access_log off; sendfile on; tcp_nopush on; keepalive_requests 1000000;\n\
             server {{ listen 127.0.0.1:{port}; root {}; }} }}\n",
            files.display()
        )
        .map_err(|error| error.to_string())?;
        let started = Command::new("nginx").arg("-c").arg(&configuration).stderr(Stdio::null()).spawn();
        started.map(Self).map_err(|error| format!("nginx cannot be started: {error}"))
    }
}

impl Drop for Nginx {
    fn drop(&mut self) {
        // Its workers end with it, where it is asked to.
        let _ = Command::new("kill").arg(self.0.id().to_string()).status();
        let _ = self.0.wait();
    }
}

fn downloads(folder: &Path, table: &mut Table) -> Result<(), String> {
    const FILES: usize = 64;
    let files = folder.join("served");
    fill(&files, FILES, MIB, ROUNDS);
    let node = alone(&folder.join("downloaded"));
    let (_, package) = push(&node.url, &files);
    let page = node.get(&format!("/packages/{}/files", package["id"].as_str().expect("it has an id"))).json();
    let ids = page["items"].as_array().expect("a page").iter().filter_map(|file| file["id"].as_str());
    let ours: Vec<String> = ids.map(|id| format!("{}/files/{id}/download", node.url)).collect();
    let port = free_ports(1)[0];
    let _nginx = Nginx::start(folder, &files, port)?;
    let theirs: Vec<String> = (0..FILES).map(|number| format!("http://127.0.0.1:{port}/{number}.bin")).collect();
    until("nginx serves", || std::net::TcpStream::connect(("127.0.0.1", port)).is_ok());
    let rate = |urls: &[String]| run(&DOWNLOADS, urls, FILES, Duration::from_secs(4)).per_second;
    let ratio = |_| rate(&ours) / rate(&theirs);
    table.rate("downloads of 1 MiB, 64 clients, against nginx", median((0..ROUNDS).map(ratio).collect()), "");
    Ok(())
}

fn small_files(folder: &Path, table: &mut Table) {
    let files = folder.join("small");
    fill(&files, 5_000, 4 << 10, ROUNDS + 1);
    let nodes = Nodes::start(folder, 3);
    let url = &nodes.get(0).url;
    table.cost("push of 5,000 files of 4 KiB at three nodes", push(url, &files).0, "s");
    fs::write(files.join("7.bin"), "changed").expect("a file");
    table.row("push again with one file changed, s", digits(push(url, &files).0));
}

fn many_files(folder: &Path, table: &mut Table) {
    let node = alone(&folder.join("many"));
    let mut longest = Duration::ZERO;
    let mut ask = |method: &str, path: &str, kind: &str, body: &[u8]| -> Answer {
        let begun = Instant::now();
        let answer = node.send(method, path, &[("content-type", kind)], body);
        longest = longest.max(begun.elapsed());
        assert!(answer.status < 300, "{path}: {answer:?}");
        answer
    };
    let body = json!({"name": "many", "producer": "measure", "subject": "s", "retention_class": "transient"});
    let package = ask("POST", "/packages", "application/json", body.to_string().as_bytes()).json();
    let path = format!("/packages/{}", package["id"].as_str().expect("it has an id"));
    let form = "--x\r\nContent-Disposition: form-data; name=\"relative_path\"\r\n\r\nfirst\r\n\
                --x\r\nContent-Disposition: form-data; name=\"file\"; filename=\"f\"\r\n\r\nsome\r\n--x--\r\n";
    let first = ask("POST", &format!("{path}/files"), "multipart/form-data; boundary=x", form.as_bytes()).json();
    for batch in 0..10 {
        let line = |number: usize| {
            let relative_path = format!("folder-{batch}/file-{number}");
            let file = json!({"relative_path": relative_path, "media_type": "text/plain", "content_address": first["content_address"]});
            file.to_string() + "\n"
        };
        let lines: String = (0..LINES_OF_REQUEST).map(line).collect();
        let answers = ask("POST", &format!("{path}/files/batch"), "application/x-ndjson", lines.as_bytes());
        assert!(answers.text.lines().all(|line| line.starts_with(r#"{"status":201"#)), "all are added");
    }
    let mut page = String::new();
    while let Some(next) = ask("GET", &format!("{path}/files?limit=1000{page}"), "", b"").json()["next"].as_str() {
        page = format!("&page={next}");
    }
    let closed = ask("POST", &format!("{path}/finalize"), "application/json", b"{}").json();
    assert_eq!(closed["file_count"], 100_001);
    ask("GET", &format!("{path}/manifest.json"), "", b"");
    table.cost("longest request for a package of 100,000 files", longest.as_secs_f64(), "s");
    table.at_most("most memory of its node", 200.0, process::resident_max_mib(node.process_id()), "MiB");
}
