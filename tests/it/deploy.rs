//! What `deploy/` hands to a platform team agrees with the binary and with the documentation.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::net::{Ipv4Addr, TcpListener};
use std::path::{Path, PathBuf};
use std::process::Command;

use plimsoll_node::config::{Config, Sources};
use plimsoll_tests::cli::{finish, text};
use plimsoll_tests::cluster::until;
use plimsoll_tests::issuer::Issuer;
use plimsoll_tests::node::{Node, Start, TOKEN, binary};
use plimsoll_tests::root;
use serde_json::Value;

use plimsoll_tidy::tracked;

const REGIONS: [&str; 3] = ["eu", "us", "ap"];

fn read(path: &str) -> String {
    fs::read_to_string(root().join(path)).unwrap()
}

/// An example as a node reads it. It needs no tokens, because it has a cluster key.
fn example(region: &str) -> Config {
    let path = root().join(format!("deploy/example/{region}.toml"));
    let text = fs::read_to_string(&path).unwrap();
    Config::load(&Sources { file: Some((path, text)), variables: Vec::new(), flags: Vec::new() }).unwrap()
}

#[test]
fn the_examples_are_one_cluster() {
    let seed = REGIONS.map(|region| format!("{region}.plimsoll.example:7172"));
    let first = example(REGIONS[0]);
    for region in REGIONS {
        let mut config = example(region);
        assert_eq!(config.region.as_str(), region);
        assert_eq!(config.advertise, Some(format!("{region}.plimsoll.example:7172")));
        assert_eq!(config.advertise_http, Some(format!("{region}.plimsoll.example:7171")));
        assert_eq!(config.seed, seed);
        assert_eq!(config.peer_listen, Some((Ipv4Addr::UNSPECIFIED, 7172).into()));
        config.region.clone_from(&first.region);
        config.advertise.clone_from(&first.advertise);
        config.advertise_http.clone_from(&first.advertise_http);
        assert_eq!(config, first, "{region}: a node differs from the others in its region and its names alone");
    }
}

/// Of a workspace all members have to be there, also those that the binary does without.
fn builds_with_what_it_copies(file: &str) {
    let copy = tempfile::tempdir().unwrap();
    let copied = file.lines().filter_map(|line| line.strip_prefix("COPY ")).filter(|line| !line.starts_with("--from"));
    for source in copied.flat_map(|line| line.split(' ').rev().skip(1)) {
        let files = Command::new("git").current_dir(root()).args(["ls-files", source]).output().unwrap();
        for file in String::from_utf8(files.stdout).unwrap().lines().filter(|file| root().join(file).is_file()) {
            let to = copy.path().join(file);
            fs::create_dir_all(to.parent().unwrap()).unwrap();
            fs::copy(root().join(file), to).unwrap();
        }
    }
    let mut metadata = Command::new(env!("CARGO"));
    metadata.current_dir(copy.path()).args(["metadata", "--locked", "--offline", "--no-deps", "--format-version", "1"]);
    assert_eq!(finish(metadata, "").code, 0, "the workspace is whole");
}

#[test]
fn the_systemd_unit_and_the_container_match_the_node_config() {
    let config = example("eu");
    let unit = read("deploy/systemd/plimsoll.service");
    let of_unit = |key: &str| unit.lines().find_map(|line| line.strip_prefix(key)?.strip_prefix('=')).expect(key);
    assert!(of_unit("TimeoutStopSec").parse::<u64>().unwrap() > config.shutdown_grace.as_secs());
    assert!(of_unit("LimitNOFILE").parse::<usize>().unwrap() > 2 * config.connections_max);
    assert_eq!(config.data_dir.to_str(), Some(format!("/var/lib/{}", of_unit("StateDirectory")).as_str()));
    let start = of_unit("ExecStart").strip_prefix("/usr/local/bin/plimsoll serve --config ").unwrap();
    assert_eq!(start, format!("/etc/plimsoll/plimsoll.toml --tokens-file /run/{}/tokens", of_unit("RuntimeDirectory")));
    assert!(unit.contains(&format!("ExecReload={} --check\n", of_unit("ExecStart"))), "a reload checks the same files");
    assert_eq!(of_unit("TimeoutStartSec"), "infinity", "a recovery may take long");
    assert!(!of_unit("Wants").contains("time-wait-sync"), "it may wait for ever");

    let mut misconfigured = Command::new(binary());
    misconfigured.args(["serve", "--config", "/nowhere/plimsoll.toml"]);
    assert_eq!(finish(misconfigured, "").code.to_string(), of_unit("RestartPreventExitStatus"));

    builds_with_what_it_copies(&read("deploy/container/Containerfile"));
    let toolchain = read("Cargo.toml").lines().find_map(|line| line.strip_prefix("rust-version = ")).map(str::to_owned);
    let from = format!("FROM rust:{}-", toolchain.unwrap().trim_matches('"'));
    assert!(read("deploy/container/Containerfile").contains(&from), "it builds with the toolchain of the workspace");
    assert!(read("deploy/container/Containerfile").contains(" ca-certificates"), "it can call what speaks HTTPS");
    assert!(read("deploy/container/Containerfile").contains(" git openssh-client"), "it can read repositories");
}

/// A rule of `alerts.yml`.
#[derive(Debug, Default)]
struct Alert {
    name: String,
    /// Its other fields by their names, those of its labels and annotations among them.
    fields: BTreeMap<String, String>,
}

impl Alert {
    fn field(&self, name: &str) -> &str {
        self.fields.get(name).unwrap_or_else(|| panic!("{} has no {name}", self.name))
    }

    /// The metrics of its expression, in their order.
    fn metrics(&self) -> Vec<&str> {
        metrics(self.field("expr"))
    }
}

/// The labels an expression asks for, as a node writes them: each of several values by itself.
fn labels(expr: &str) -> Vec<String> {
    let mut parts = expr.split('"');
    let mut labels = Vec::new();
    while let (Some(before), Some(values)) = (parts.next(), parts.next()) {
        let name = before.trim_end_matches(['=', '~']).rsplit(['{', ',', ' ']).next().expect("a name");
        labels.extend(values.split('|').map(|value| format!("{name}=\"{value}\"")));
    }
    labels
}

/// The names of metrics in a text. That of a histogram is without what its series add to it.
fn metrics(text: &str) -> Vec<&str> {
    let words = text.split(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_');
    words
        .filter(|word| word.starts_with("plimsoll_"))
        .map(|word| word.strip_suffix("_bucket").unwrap_or(word))
        .collect()
}

/// The rules of `alerts.yml`. It is read as what it is made of, and not as any YAML: a line for each field, and those of
/// a long text beneath.
fn alerts() -> Vec<Alert> {
    let mut alerts: Vec<Alert> = Vec::new();
    let mut last = String::new();
    for line in read("deploy/prometheus/alerts.yml").lines() {
        let line = line.trim_start();
        if let Some(name) = line.strip_prefix("- alert: ") {
            alerts.push(Alert { name: name.to_owned(), ..Alert::default() });
            continue;
        }
        let Some(alert) = alerts.last_mut() else { continue };
        let is_key = |key: &str| key.bytes().all(|letter| letter.is_ascii_lowercase());
        match line.split_once(':').filter(|(key, _)| is_key(key)) {
            Some((key, value)) => {
                key.clone_into(&mut last);
                alert.fields.insert(last.clone(), value.trim().trim_start_matches(">-").to_owned());
            }
            None if line.is_empty() || line.starts_with('#') || line.starts_with("- name: ") => {}
            None => {
                let text = alert.fields.get_mut(&last).expect("a field before its text");
                text.push_str(&format!(" {line}"));
            }
        }
    }
    alerts
}

const TROUBLESHOOTING: &str = "docs/operate/troubleshooting.md";

#[test]
fn every_alert_has_a_duration_a_severity_and_advice() {
    let alerts = alerts();
    let names: BTreeSet<_> = alerts.iter().map(|alert| alert.name.clone()).collect();
    assert_eq!(names.len(), alerts.len(), "each has a name of its own");
    for alert in &alerts {
        assert!(alert.field("for").ends_with(['m', 'h', 'd']), "{alert:?}");
        assert!(["warning", "critical"].contains(&alert.field("severity")), "{alert:?}");
        assert!(!alert.field("summary").is_empty(), "{alert:?}");
        // The checks of the source find a section that does not exist. The Debian package has only this folder.
        let section = alert.field("section");
        assert!(section.starts_with("docs/operate/") && section.contains(".md#"), "{alert:?}");
        let is_general = section == format!("{TROUBLESHOOTING}#alerts");
        assert!(!is_general || alert.fields.contains_key("description"), "{alert:?}");
    }
}

/// The texts of the program's source: a text over several lines is one.
fn source() -> String {
    let mut source = String::new();
    for path in tracked(&["rs"]).into_iter().filter(|path| path.starts_with("crates/")) {
        for line in read(&path).lines().map(str::trim_start) {
            match line.strip_suffix('\\') {
                Some(part) => source.push_str(part),
                None => source.extend([line, "\n"]),
            }
        }
    }
    source
}

#[test]
fn the_messages_of_the_manual_are_those_of_the_program() {
    let (manual, source) = (read(TROUBLESHOOTING), source());
    let tables = manual.split("\n| Message | Action |\n").skip(1);
    let rows = tables.flat_map(|table| table.lines().skip(1).take_while(|line| line.starts_with('|')));
    let messages: Vec<&str> =
        rows.flat_map(|row| row.split('|').nth(1).unwrap().split('`').skip(1).step_by(2)).collect();
    assert!(messages.len() > 20, "{messages:?}");
    let unknown: Vec<&str> = messages.into_iter().filter(|message| !source.contains(message)).collect();
    assert_eq!(unknown, Vec::<&str>::new());
}

#[test]
fn numbers_of_the_alerts_are_those_of_the_examples() {
    let config = example("eu");
    let mib = |bytes: u64| format!("{} * 1048576", bytes / 1_048_576);
    let expected = [
        ("PlimsollConnectionsNearBound", format!("0.8 * {}", config.connections_max)),
        ("PlimsollTenantTransitionsNearQuota", format!("0.8 * {}", config.tenant_transitions_max)),
        ("PlimsollTenantBytesNearQuota", format!("0.8 * {}", mib(config.tenant_bytes_max))),
        ("PlimsollDiskNearlyFull", mib(config.reserve_bytes)),
        ("PlimsollMemberClockOff", format!("0.5 * {}", config.drift_max.as_secs_f64())),
    ];
    let alerts = alerts();
    for (name, number) in expected {
        let alert = alerts.iter().find(|alert| alert.name == name).expect(name);
        let expr = alert.field("expr");
        assert!(format!("{expr} ").contains(&format!(" {number} ")), "{name}: {expr} has no {number}");
    }
}

/// Writes an example with a queue, a webhook and an issuer, which have metrics of their own. Nothing is polled, and the issuer is down.
fn with_validation(region: &str, folder: &Path) -> PathBuf {
    let (config, secret) = (folder.join(format!("{region}.toml")), folder.join("secret"));
    let example = read(&format!("deploy/example/{region}.toml"));
    let queue = format!("name = 'web'\ntenant = 'acme'\ngit = '{}'\npoll_s = 0", text(folder));
    let webhook = format!("name = 'chat'\nurl = 'https://chat.example'\nsecret_file = '{}'", text(&secret));
    fs::write(&secret, "secret").unwrap();
    let issuer = Issuer::start().settings(&["read"]);
    fs::write(
        &config,
        format!("{example}\n{issuer}[[validation.queues]]\n{queue}\n[[validation.webhooks]]\n{webhook}"),
    )
    .unwrap();
    config
}

/// A member made of an example, with its addresses and paths on this machine.
///
/// It also has a certificate that expires, and a setting that differs from the others, because both have metrics.
fn member(region: &str, host: Ipv4Addr, seed: &str, folder: &Path) -> Node {
    let config = with_validation(region, folder);
    let key = folder.join("cluster.key");
    let tls = folder.join(region).join("tls");
    succeed(&[
        "cluster",
        "tls",
        "node",
        "--ca",
        text(&folder.join("ca")),
        "--out",
        text(&tls),
        "--host",
        &host.to_string(),
    ]);
    let peer = format!("{host}:{}", port(host));
    let seed = if seed.is_empty() { &peer } else { seed };
    let arguments = ["--config", text(&config), "--cluster-key-file", text(&key), "--tls", text(&tls)];
    let addresses = ["--advertise", &peer, "--seed", seed, "--pulse-ms", "400", "--default-tenant", region];
    let start = Start::on(&folder.join(region).join("data")).at(&format!("{host}:0"));
    let start = start.variable("PLIMSOLL_TOKENS", &format!("acme:{TOKEN}:read+write+admin+metrics"));
    start.variable("PLIMSOLL_GITHUB_SECRETS", "acme:hush").arguments(&arguments).arguments(&addresses).start().unwrap()
}

fn succeed(arguments: &[&str]) {
    let mut command = Command::new(binary());
    command.args(arguments).env_clear();
    let run = finish(command, "");
    assert_eq!(run.code, 0, "{run:?}");
}

/// A free port at an address that no other test uses.
pub(crate) fn port(host: Ipv4Addr) -> u16 {
    TcpListener::bind((host, 0)).unwrap().local_addr().unwrap().port()
}

#[test]
fn nodes_of_the_examples_are_ready_and_expose_what_the_alerts_ask_for() {
    let folder = tempfile::tempdir().unwrap();
    let key = folder.path().join("cluster.key");
    succeed(&["cluster", "key", "--out", text(&key)]);
    succeed(&["cluster", "tls", "ca", "--out", text(&folder.path().join("ca"))]);
    let [_, _, high, low] = std::process::id().to_be_bytes();
    let mut seed = String::new();
    let mut nodes = Vec::new();
    for (number, region) in (1..).zip(REGIONS) {
        let node = member(region, Ipv4Addr::new(127, high | 64, low, number), &seed, folder.path());
        node.get("/cluster").json()["peer"].as_str().unwrap().clone_into(&mut seed);
        nodes.push(node);
    }
    succeed(&["cluster", "init", "--url", &nodes[2].url, "--cluster-key-file", text(&key)]);
    fs::write(&key, "no key").unwrap();
    for node in &nodes {
        until("the cluster is ready", || {
            let status = node.get("/cluster").json();
            let members = status["members"].as_array().unwrap();
            let is_there = |member: &Value| member["state"] == "alive" && member["connected"] == true;
            status["state"] == "ready" && members.len() == 2 && members.iter().all(is_there)
        });
        until("the node has noticed the broken key file and the different setting", || {
            let text = node.get("/metrics").text;
            text.contains("setting=\"cluster_key_file\"") && text.contains("setting=\"default_tenant\"")
        });
        // A histogram is not there before something was measured.
        assert_eq!(node.get("/projections/none/cursor").status, 404);
        let text = node.get("/metrics").text;
        // Without a deployment, the metrics of environments are only declared.
        let counts = |line: &&str| !line.starts_with('#') || line.starts_with("# TYPE plimsoll_environment_");
        let exposed: BTreeSet<&str> = text.lines().filter(counts).flat_map(metrics).collect();
        for alert in alerts() {
            let missing: Vec<_> = alert.metrics().into_iter().filter(|metric| !exposed.contains(metric)).collect();
            assert!(missing.is_empty(), "{}: no node exposes {missing:?}", alert.name);
            let missing: Vec<_> = labels(alert.field("expr"))
                .into_iter()
                .filter(|label| !text.contains(&label.replace("!=", "=")))
                .collect();
            assert!(missing.is_empty(), "{}: nothing has the labels {missing:?}", alert.name);
        }
    }
    assert!(nodes.into_iter().all(|node| node.stop().success()));
}
