//! The map of `docs/internals/architecture.md`: the allowed dependencies, and the names that only one place may use.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use plimsoll_tidy::{cargo, root, tracked};
use serde_json::Value;

/// For each crate, the crates of the workspace it may depend on. The names are without `plimsoll-`.
const MAP: &[(&str, &str)] = &[
    ("domain", ""),
    ("wire", "domain"),
    ("storage", "domain wire"),
    ("cluster", "dial domain wire storage"),
    ("server", "dial domain wire storage cluster"),
    ("ledger-domain", "domain"),
    ("ledger-wire", "domain wire ledger-domain"),
    ("ledger-storage", "domain wire storage ledger-domain ledger-wire"),
    ("ledger-cluster", "domain wire storage cluster ledger-domain ledger-wire ledger-storage"),
    (
        "ledger-server",
        "conventions dial scm domain wire storage cluster server ledger-domain ledger-wire ledger-storage ledger-cluster",
    ),
    ("dial", ""),
    ("conventions", "domain ledger-domain"),
    ("scm", "conventions dial domain ledger-domain"),
    ("console", "domain wire storage cluster server ledger-domain ledger-wire ledger-cluster"),
    (
        "node",
        "console domain wire storage cluster server ledger-domain ledger-wire ledger-storage ledger-cluster ledger-server",
    ),
    ("client", "dial domain wire ledger-domain ledger-wire"),
    ("commands", "client conventions dial scm node domain ledger-domain ledger-wire"),
    ("cli", "commands"),
    ("sim", "client conventions scm node domain wire ledger-domain ledger-wire"),
    ("tests", "client node tidy domain wire storage ledger-domain ledger-wire"),
    ("test-clock", ""),
    ("test-size", ""),
    ("tidy", ""),
];

/// What may be named below one place only: a word, and the path its uses must begin with.
const ONLY_HERE: &[(&str, &[&str])] = &[
    ("sled::", &["crates/store/storage/src/engine/sled"]),
    ("redb::", &["crates/store/storage/src/engine/redb"]),
    ("fjall::", &["crates/store/storage/src/engine/fjall"]),
    ("bincode::", &["crates/store/wire/src/record", "crates/store/wire/src/peer.rs"]),
    (
        "SystemTime",
        &["crates/store/server/src/system_clock.rs", "crates/client/src/unique_id.rs", "crates/commands/src/bench"],
    ),
    (
        "axum::",
        &[
            "crates/store/server",
            "crates/ledger/server",
            "crates/console",
            "crates/node",
            "crates/commands/src/bench",
            "crates/commands/src/dev/run/issuer.rs",
        ],
    ),
    ("openraft::", &["crates/ledger/cluster/src/consensus"]),
    ("foca::", &["crates/store/cluster/src/members/failure_detector"]),
    (
        "rustls::",
        &[
            "crates/store/cluster/src/net/tls",
            "crates/scm/tests",
            "crates/dial/src/https.rs",
            "crates/store/server/src/http/https.rs",
        ],
    ),
    ("rcgen::", &["crates/store/cluster/src/net/tls", "crates/scm/tests"]),
    ("anyhow::", &["crates/commands/src"]),
];

#[test]
fn crates_have_only_the_dependencies_in_the_architecture_map() {
    let arguments = ["metadata", "--format-version", "1", "--no-deps", "--offline"];
    let output = cargo().args(arguments).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let metadata: Value = serde_json::from_slice(&output.stdout).unwrap();
    let mut edges = BTreeMap::new();
    for package in metadata["packages"].as_array().unwrap() {
        let dependencies = package["dependencies"].as_array().unwrap().iter();
        let seen: BTreeSet<String> = dependencies
            .filter(|dependency| !dependency["path"].is_null() && dependency["kind"] != "dev")
            .map(|dependency| dependency["name"].as_str().unwrap().to_owned())
            .collect();
        edges.insert(package["name"].as_str().unwrap().to_owned(), seen);
    }
    let full = |name: &str| format!("plimsoll-{name}");
    let map: BTreeMap<String, BTreeSet<String>> =
        MAP.iter().map(|(name, sees)| (full(name), sees.split_whitespace().map(full).collect())).collect();
    assert_eq!(edges.keys().collect::<Vec<_>>(), map.keys().collect::<Vec<_>>());
    for (name, sees) in &edges {
        let strange: Vec<_> = sees.difference(&map[name]).collect();
        assert!(strange.is_empty(), "{name} sees {strange:?}, which the map does not list");
    }
}

/// This includes indirect dependencies and those of tests, so the store can be built and tested without the ledger.
#[test]
fn the_store_depends_on_nothing_of_the_ledger() {
    for folder in fs::read_dir(root().join("crates/store")).unwrap() {
        let manifest = folder.unwrap().path().join("Cargo.toml");
        let arguments = ["tree", "--locked", "--prefix", "none", "--format", "{p}"];
        let output = cargo().args(arguments).arg("--manifest-path").arg(&manifest).output().unwrap();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        let tree = String::from_utf8_lossy(&output.stdout);
        assert!(tree.contains("plimsoll-domain "), "the tree lists the crates of the workspace");
        for name in ["plimsoll-ledger", "openraft", "tonic", "object_store"] {
            assert!(!tree.lines().any(|line| line.starts_with(name)), "{} depends on {name}", manifest.display());
        }
    }
}

/// Otherwise `cargo test` compiles that library again after `cargo demo`, and every crate above it.
#[test]
fn no_dev_dependency_adds_a_feature_to_a_library() {
    let libraries = |edges: &str| -> BTreeSet<String> {
        let arguments = ["tree", "--locked", "--workspace", "--prefix", "none", "--format", "{p} [{f}]"];
        let output = cargo().args(arguments).args(["--color", "never", "--edges", edges]).output().unwrap();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8_lossy(&output.stdout).lines().map(|line| line.trim_end_matches(" (*)").to_owned()).collect()
    };
    let differing = &libraries("normal,build") - &libraries("normal,build,dev");
    assert!(differing.is_empty(), "add the dev-dependency that changes these to tests/Cargo.toml: {differing:?}");
}

/// The rules may not wait, do IO, know the time or draw lots: no dependency that could bring that in.
#[test]
fn the_crates_with_rules_have_only_pure_dependencies() {
    for (folder, pure) in [
        (
            "store/domain",
            "blake3 encoding_rs humantime percent-encoding serde_json shlex smallvec smol_str thiserror time unicode-normalization",
        ),
        ("ledger/domain", "plimsoll-domain thiserror time unicode-normalization uuid"),
        (
            "conventions",
            "blake3 percent-encoding plimsoll-domain plimsoll-ledger-domain quick-xml saphyr-parser serde_json thiserror toml",
        ),
    ] {
        let manifest = fs::read_to_string(root().join("crates").join(folder).join("Cargo.toml")).unwrap();
        let section = manifest.split("[dependencies]").nth(1).and_then(|rest| rest.split("\n[").next()).unwrap();
        let names: Vec<&str> = section
            .lines()
            .filter_map(|line| line.split(['.', ' ', '=']).next())
            .filter(|name| !name.is_empty())
            .collect();
        assert_eq!(names.join(" "), pure);
    }
}

#[test]
fn each_borrowed_type_stays_behind_one_module() {
    let mut found = Vec::new();
    for path in tracked(&["rs"]) {
        let text = fs::read_to_string(root().join(&path)).unwrap();
        for (word, places) in ONLY_HERE {
            let allowed = places.iter().any(|place| path.starts_with(place)) || !path.starts_with("crates/");
            let names = text.lines().any(|line| !line.trim_start().starts_with("//") && names_path(line, word));
            if names && !allowed {
                found.push(format!("{path} names {word}"));
            }
        }
    }
    assert_eq!(found, Vec::<String>::new());
}

/// Each product declares its own lists, so the compiler cannot check this.
#[test]
fn no_two_lists_begin_their_pages_with_the_same_letter() {
    let mut letters = BTreeMap::new();
    for path in tracked(&["rs"]).into_iter().filter(|path| path.starts_with("crates/")) {
        let text = fs::read_to_string(root().join(&path)).unwrap();
        for declaration in text.split("List::with_letter(b'").skip(1) {
            let letter = declaration.chars().next().unwrap();
            assert_eq!(letters.insert(letter, path.clone()), None, "{path} uses the letter {letter} too");
        }
    }
    assert!(letters.contains_key(&'p'), "the list of projections is found");
}

/// Whether a line names a crate's path, and not a module of ours with the same last name.
fn names_path(line: &str, word: &str) -> bool {
    line.match_indices(word).any(|(at, _)| {
        // `::sled::` is the crate; `engine::sled::` is our module.
        let path = line[..at].strip_suffix("::").unwrap_or(&line[..at]);
        let within = path.chars().next_back();
        within.is_none_or(|within| !(within.is_alphanumeric() || within == '_'))
    })
}
