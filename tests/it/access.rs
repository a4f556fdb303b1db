//! What others get to see: users of the machine, and clients without a token.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use plimsoll_tests::cli::{Background, command, finish, run, text};
use plimsoll_tests::cluster::until;
use plimsoll_tests::node::{OTHER_TOKEN, Start, TOKEN, binary};
use plimsoll_tests::trace::transition;

use crate::packages::{create, node, upload};

fn mode(path: &Path) -> u32 {
    fs::metadata(path).unwrap().permissions().mode() & 0o777
}

/// The files and folders below a folder.
fn below(folder: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    entries
        .flat_map(|path| if path.is_dir() { [vec![path.clone()], below(&path)].concat() } else { vec![path] })
        .collect()
}

#[test]
fn data_is_for_the_user_of_the_node_alone() {
    let folder = tempfile::tempdir().unwrap();
    let [data, exported] = ["data", "exported"].map(|name| folder.path().join(name));
    fs::create_dir(&data).unwrap();
    fs::set_permissions(&data, Permissions::from_mode(0o755)).unwrap();
    let running = node(folder.path());
    assert_eq!(upload(&running, &create(&running), "f", b"secret").status, 201);
    assert_eq!(running.post(&transition("a", "t", "open", &[])).status, 201);
    assert!(running.stop().success());
    let mut export = Command::new(binary());
    export.args(["artifacts", "export", "--data-dir", text(&data), text(&exported)]);
    assert_eq!(finish(export, "").code, 0);
    for path in [data.clone(), exported.clone()].into_iter().chain(below(&data)).chain(below(&exported)) {
        let expected = if path.is_dir() { 0o700 } else { 0o600 };
        assert_eq!(mode(&path), expected, "{}", path.display());
    }
}

#[test]
fn projections_can_be_open_and_nothing_else() {
    let folder = tempfile::tempdir().unwrap();
    let ledger = ["/directives", "/directives/a", "/packages", "/events", "/uploads/0123456789abcdef"];
    for (setting, is_all_open) in [("--anon-projections", false), ("--anon-read", true)] {
        let node = Start::on(&folder.path().join("data")).arguments(&[setting, "acme"]).start().unwrap();
        node.post(&transition("a", "t", "open", &[]));
        let status = |path: &str| {
            node.send("GET", path, &[("authorization", ""), ("accept", "application/json"), ("prefer", "wait=0")], b"")
                .status
        };
        for path in ["/projections/a", "/projections/a/cursor", "/projections"] {
            assert_eq!(status(path), 200, "{setting}: {path}");
        }
        for path in ledger {
            assert_eq!(status(path) != 401, is_all_open, "{setting}: {path}");
        }
        assert!(node.stop().success());
    }
}

#[test]
fn a_reload_revokes_a_token_with_its_streams_and_can_close_the_metrics() {
    let folder = tempfile::tempdir().unwrap();
    let (file, log) = (folder.path().join("tokens"), folder.path().join("log"));
    fs::write(&file, format!("\u{feff}# For the tests.\r\nacme:{TOKEN}\r\nacme:leaked\r\n")).unwrap();
    let node =
        Start::on(&folder.path().join("data")).arguments(&["--tokens-file", text(&file)]).log_to(&log).start().unwrap();
    let status = |path: &str, secret: &str| {
        node.send("GET", path, &[("authorization", &format!("Bearer {secret}"))], b"").status
    };
    let mut watch = Background::start(command(&node.url, &["--token", "leaked", "artifacts", "watch"]));
    until("the client watches", || node.get("/metrics").text.contains("\nplimsoll_event_streams 1\n"));

    fs::write(&file, "acme:not a secret").unwrap();
    node.signal("HUP");
    until("the mistake is logged", || fs::read_to_string(&log).unwrap().contains("a reload has failed"));
    assert_eq!(status("/projections", "leaked"), 200);

    // Without a signal, as Kubernetes does it.
    fs::write(&file, format!("acme:{TOKEN},new:fresh,operators:scraper:metrics")).unwrap();
    until("the token is revoked", || status("/projections", "leaked") == 401);
    assert_eq!(watch.wait().code(), Some(2));
    assert_eq!(status("/projections", "fresh"), 200);
    assert_eq!(["leaked", TOKEN, "scraper"].map(|secret| status("/metrics", secret)), [401, 403, 200]);
    assert_eq!(status("/projections", "scraper"), 403);
    let all = node.send("GET", "/metrics", &[("authorization", "Bearer scraper")], b"").text;
    assert!(all.contains("{tenant=\"new\"}") && all.contains("\nplimsoll_hidden_series 0\n"), "{all}");
}

#[test]
fn the_metrics_name_a_tenant_only_to_its_own_readers() {
    let folder = tempfile::tempdir().unwrap();
    let node = Start::on(folder.path()).start().unwrap();
    assert_eq!(node.post(&transition("a", "t", "open", &[])).status, 201);
    let page = |authorization: &str| node.send("GET", "/metrics", &[("authorization", authorization)], b"").text;
    for authorization in [String::new(), "Bearer wrong".to_owned(), format!("Bearer {OTHER_TOKEN}")] {
        let page = page(&authorization);
        assert!(page.contains("\nplimsoll_build_info{") && !page.contains("acme"), "{page}");
        assert!(!page.contains("\nplimsoll_hidden_series 0\n"), "{page}");
    }
    let own = page(&format!("Bearer {TOKEN}"));
    assert!(own.contains("{tenant=\"acme\"}") && !own.contains("tenant=\"other\""), "{own}");
}

#[test]
fn a_token_for_a_misspelt_tenant_is_refused() {
    let folder = tempfile::tempdir().unwrap();
    let node = Start::on(folder.path()).variable("PLIMSOLL_TOKENS", &format!("acme:{TOKEN}:tokens")).start().unwrap();
    let create = |tenant: &str| {
        let line = format!("tokens create ci --token {TOKEN} --scope read --tenant {tenant}");
        run(&node.url, &Vec::from_iter(line.split(' ')))
    };
    assert_eq!(create("initech").code, 0);
    for (written, meant) in [("intech", "initech"), ("amce", "acme")] {
        let refused = create(written);
        assert!(refused.code == 5 && refused.remarks.contains(meant), "{refused:?}");
        assert!(refused.remarks.contains("--new-tenant"), "{refused:?}");
    }
    for tenant in ["intech --new-tenant", "intech", "initech", "globex"] {
        assert_eq!(create(tenant).code, 0, "{tenant}");
    }
}
