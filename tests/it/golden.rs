//! Bytes that others hold: what is written today must be what was written before.
//!
//! `PLIMSOLL_GOLDEN=write cargo test --test e2e golden` (or `cargo tidy-up`) writes what is missing or has
//! changed. A new file is a new version; a changed one breaks compatibility.

mod amendments;
mod attributes;
mod compaction;
mod decisions;
mod deletions;
mod descriptions;
mod environments;
mod grpc;
mod ledger;
mod management;
mod membership;
mod packages;
mod places;
mod reports;
mod titles;
mod validation;

use std::env;
use std::fs;
use std::path::PathBuf;

use plimsoll_domain::id::{ArtifactId, ClusterId, ClusterName, NodeId, Region, Status, TenantId, TransitionId};
use plimsoll_domain::projection::reconcile::{Answer, Question, Range};
use plimsoll_domain::projection::{
    Body, Fact, FactHash, FactKey, Fingerprint, Horizon, Metadata, Projection, RefDraft, RefKey, RefState, RefsDigest,
    Resolution, Token, Transition, Winner,
};
use plimsoll_domain::timestamp::{Timestamp, UnixNanos};
use plimsoll_node::config::{Config, SETTING_GROUPS, Sources};
use plimsoll_tests::root;
use plimsoll_wire::peer::v1::{self as peer, Downstream, Kept, Member, Recent, RosterEntry, Versions, Wanted, Welcome};
use plimsoll_wire::peer::{FrameError, Frames};
use plimsoll_wire::problem::Kind;
use plimsoll_wire::record::{v1, v2};

/// Compares with a file of the tree, or writes it.
fn expect(path: &str, actual: &str) {
    let expected = String::from_utf8(kept(path, actual.as_bytes())).unwrap();
    assert!(expected == actual, "{path} differs from what is written now:\n{actual}");
}

/// What a file of the tree holds, or, where it is to be written, holds now.
fn kept(path: &str, actual: &[u8]) -> Vec<u8> {
    let path: PathBuf = root().join(path);
    if env::var("PLIMSOLL_GOLDEN").is_ok_and(|mode| mode == "write") {
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(&path, actual).unwrap();
    }
    fs::read(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

fn hex(bytes: &[u8]) -> String {
    let lines = bytes.chunks(32).map(|line| line.iter().map(|byte| format!("{byte:02x}")).collect::<String>() + "\n");
    lines.collect()
}

fn unhex(text: &str) -> Vec<u8> {
    let digits: String = text.split_whitespace().collect();
    (0..digits.len()).step_by(2).map(|at| u8::from_str_radix(&digits[at..at + 2], 16).unwrap()).collect()
}

/// The records of version 1 are read for ever, and later versions are written where they are needed.
fn expect_record<Value: PartialEq + std::fmt::Debug>(
    name: &str,
    value: &Value,
    encoded: &[u8],
    decode: impl Fn(&[u8]) -> Value,
) {
    let version = encoded[1];
    expect(&format!("tests/golden/record/v{version}/{name}.hex"), &hex(encoded));
    assert_eq!(decode(encoded), *value);
}

/// A frame as it is written in a conversation of `version`, and read from the file. It is a seed of the fuzzer too.
fn expect_frame<Frame: PartialEq + std::fmt::Debug>(
    version: u16,
    name: &str,
    frame: &Frame,
    encoded: &[u8],
    decode: impl Fn(&[u8]) -> Result<Frame, FrameError>,
) {
    expect(&format!("tests/golden/peer/v{version}/{name}.hex"), &hex(encoded));
    expect_readable(version, name, frame, decode);
    let seed = format!("tests/fuzz/corpus/frame/v{version}-{name}");
    assert!(kept(&seed, encoded) == encoded, "{seed} is not the golden frame");
}

fn expect_readable<Frame: PartialEq + std::fmt::Debug>(
    version: u16,
    name: &str,
    frame: &Frame,
    decode: impl Fn(&[u8]) -> Result<Frame, FrameError>,
) {
    let path = format!("tests/golden/peer/v{version}/{name}.hex");
    let read = unhex(&fs::read_to_string(root().join(&path)).unwrap());
    assert_eq!(decode(Frames::only(&read).unwrap()).unwrap(), *frame, "{path}");
}

fn stamp(time: u64) -> Timestamp {
    Timestamp { time: UnixNanos::new(1_776_881_051_000_000_000 + time), node: NodeId::new(0x00c0_ffee_00c0_ffee) }
}

fn resolution() -> Resolution {
    Resolution {
        number: 96,
        url: "https://forge.example/acme/api/pull/96".into(),
        created_at: "2026-04-22T18:04:11Z".into(),
    }
}

#[test]
fn golden_facts() {
    let refs = vec![
        RefDraft { target_repo: "acme/web".into(), idempotency_key: "k-1".into(), resolution: None },
        RefDraft {
            target_repo: "acme/api".into(),
            idempotency_key: "k-0".into(),
            resolution: Some((96, resolution().url, resolution().created_at)),
        },
    ];
    let transition = Transition::parse("spec-login-flow", "t-1", Some("in_review"), refs, Metadata::default()).unwrap();
    let tombstone = Body::Tombstone(ArtifactId::parse("spec-login-flow").unwrap());
    for (name, body) in [("transition", Body::Transition(transition)), ("tombstone", tombstone)] {
        let tenant = TenantId::parse("acme").unwrap();
        let fact = Fact { last: stamp(2), ..Fact::new(body, stamp(1)) };
        let stored = v1::StoredFact { tenant, fact };
        let bytes = v1::encode_fact(&stored.tenant, &stored.fact);
        expect_record(name, &stored, &bytes, |bytes| v1::decode_fact(bytes).unwrap());
    }
}

#[test]
fn golden_heads_and_refs() {
    let winner = Winner {
        place: stamp(1).into(),
        transition: TransitionId::parse("t-1").unwrap(),
        status: Status::parse("in_review").unwrap(),
        posted_since: None,
        run_start: None,
    };
    let projection = Projection {
        seen: Some(stamp(2)),
        tombstone: Some(stamp(0)),
        winner: Some(winner),
        refs: RefsDigest { sum: u128::MAX / 3, count: 2 },
        ..Projection::default()
    };
    let head = v1::StoredHead { projection, sequence: 70_000 };
    let bytes = v1::encode_head(&head.projection, head.sequence);
    expect_record("head", &head, &bytes, |bytes| v1::decode_head(bytes).unwrap());
    let resolved = RefState::Resolved { resolution: resolution(), stamp: stamp(1) };
    for (name, state) in [("ref-pending", RefState::Pending), ("ref-resolved", resolved)] {
        let key = RefKey { target_repo: "acme/api".into(), idempotency_key: "k-0".into() };
        let bytes = v1::encode_ref(&key, &state);
        expect_record(name, &(key, state), &bytes, |bytes| v1::decode_ref(bytes).unwrap());
    }
}

#[test]
fn golden_heads_places_and_packs() {
    let bytes = fs::read_to_string(root().join("tests/golden/record/v1/head.hex")).unwrap();
    let old = v2::decode_head(&unhex(&bytes)).unwrap();
    assert_eq!(old.refs, v2::StoredRefs::Apart);
    let place = v2::FactLocation { sequence: 70_000, offset: 3 };
    expect_record("place", &place, &v2::encode_location(place), |bytes| v2::decode_location(bytes).unwrap());
    let history = v2::StoredHistory { apart: Some(stamp(0).into()), recent: vec![(stamp(1).into(), place)] };
    let key = |key: &str| RefKey { target_repo: "acme/api".into(), idempotency_key: key.into() };
    let resolved = RefState::Resolved { resolution: resolution(), stamp: stamp(1) };
    let here = v2::StoredRefs::Here(vec![(key("k-0"), resolved), (key("k-1"), RefState::Pending)]);
    for (name, refs) in [("head", here), ("head-refs-apart", v2::StoredRefs::Apart)] {
        let head = v2::StoredHead { refs, history: history.clone(), ..old.clone() };
        expect_record(name, &head, &v2::encode_head(&head), |bytes| v2::decode_head(bytes).unwrap());
    }
    let tombstone = Fact::new(Body::Tombstone(ArtifactId::parse("spec").unwrap()), stamp(1));
    let fact = v1::encode_fact(&TenantId::parse("acme").unwrap(), &tombstone);
    let pack = v2::encode_pack(&[fact.as_slice(), &[], &fact]);
    expect_record("pack", &vec![Some(fact.clone()), None, Some(fact)], &pack, |bytes| {
        v2::decode_pack(bytes).unwrap().into_iter().map(|fact| fact.map(<[u8]>::to_vec)).collect()
    });
}

#[test]
fn golden_labels() {
    let identity = v1::StoredIdentity { node: NodeId::new(0x00c0_ffee_00c0_ffee), incarnation: 7 };
    let bytes = v1::encode_identity(identity);
    expect_record("identity", &identity, &bytes, |bytes| v1::decode_identity(bytes).unwrap());
    let usage = v1::StoredUsage { facts: 848, bytes: 257_862 };
    expect_record("usage", &usage, &v1::encode_usage(usage), |bytes| v1::decode_usage(bytes).unwrap());
    let fingerprint = Fingerprint { sum: u128::MAX / 3, count: 848 };
    let bytes = v1::encode_fingerprint(fingerprint);
    expect_record("fingerprint", &fingerprint, &bytes, |bytes| v1::decode_fingerprint(bytes).unwrap());
    let leaves = vec![(0, fingerprint), (255, Fingerprint { sum: 7, count: 1 })];
    expect_record("leaves", &leaves, &v1::encode_leaves(&leaves), |bytes| v1::decode_leaves(bytes).unwrap());
    let (key, hash) = (FactKey::new(*b"sixteen bytes 16"), FactHash::new(u128::MAX / 3));
    let removal = v1::StoredRemoval { key, hash };
    expect_record("removal", &removal, &v1::encode_removal(removal), |bytes| v1::decode_removal(bytes).unwrap());
    let horizon = Horizon { until: stamp(5).time, facts: Fingerprint { sum: u128::MAX / 3, count: 7 } };
    let stored = v1::StoredHorizon { reached: horizon, is_forgetting: true, promised: Some(Horizon::default()) };
    expect_record("horizon", &stored, &v1::encode_horizon(stored), |bytes| v1::decode_horizon(bytes).unwrap());
    let closed = (stamp(4).time, vec![2, u16::MAX]);
    let bytes = v1::encode_closed_time(closed.0, &closed.1);
    expect_record("closed-time", &closed, &bytes, |bytes| v1::decode_closed_time(bytes).unwrap());
    let runs = vec![v1::StoredRun { id: u64::MAX, after: 0 }, v1::StoredRun { id: 7, after: 70_000 }];
    expect_record("runs", &runs, &v1::encode_runs(&runs), |bytes| v1::decode_runs(bytes).unwrap());
    let watermark = v1::StoredWatermark { incarnation: 7, sequence: 70_000 };
    let bytes = v1::encode_watermark(watermark);
    expect_record("watermark", &watermark, &bytes, |bytes| v1::decode_watermark(bytes).unwrap());
    expect_record("number", &70_000, &v1::encode_number(70_000), |bytes| v1::decode_number(bytes).unwrap());
}

fn member(node: u64) -> Member {
    Member {
        node: NodeId::new(node),
        incarnation: 7,
        generation: 3,
        region: Region::parse("eu-west").unwrap(),
        peer: format!("node-{node}.example:7172"),
        http: format!("node-{node}.example:7171"),
        software: "0.1.0".to_owned(),
        versions: Versions { oldest: 1, newest: 2 },
    }
}

fn roster() -> Vec<RosterEntry> {
    [(2, false), (3, true)].map(|(node, gone)| RosterEntry { member: member(node), gone }).into()
}

#[test]
fn golden_frames_of_the_first_exchange() {
    let cluster = ClusterName::parse("plimsoll").unwrap();
    let hello = peer::Hello { cluster: cluster.clone(), instance: 70_000, member: member(1), roster: roster() };
    expect_frame(1, "hello", &hello, &peer::encode_hello(&hello), peer::decode_hello);
    let welcome = Welcome::Welcome { version: 2, hello: Box::new(hello) };
    expect_frame(1, "welcome", &welcome, &peer::encode_welcome(&welcome), peer::decode_welcome);
    for (name, refusal) in [
        ("refused-other-cluster", peer::HelloRefusal::OtherCluster { cluster: "other".to_owned() }),
        ("refused-no-common-version", peer::HelloRefusal::NoCommonVersion { oldest: 3, newest: 4 }),
        ("refused-yourself", peer::HelloRefusal::Yourself),
        ("refused-same-node", peer::HelloRefusal::SameNode),
        ("refused-gone", peer::HelloRefusal::Gone),
    ] {
        let refused = Welcome::Refused(refusal);
        expect_frame(1, name, &refused, &peer::encode_welcome(&refused), peer::decode_welcome);
    }
    let full = Welcome::Refused(peer::HelloRefusal::Full);
    expect_frame(5, "refused-full", &full, &peer::encode_welcome(&full), peer::decode_welcome);
    let id = ClusterId::new(0x00c0_ffee_00c0_ffee);
    expect_frame(5, "cluster-id", &id, &peer::encode_cluster_id(id), peer::decode_cluster_id);
    expect_frame(1, "roster", &roster(), &peer::encode_roster(&roster()), peer::decode_roster);
    let kept = Kept { cluster, generation: 3, joined: true, has_left: false, roster: roster() };
    expect_frame(1, "kept", &kept, &peer::encode_kept(&kept), peer::decode_kept);
}

/// Two facts of a feed, as they are stored.
fn records() -> Vec<Vec<u8>> {
    let tenant = TenantId::parse("acme").unwrap();
    let tombstone = Fact::new(Body::Tombstone(ArtifactId::parse("spec-login-flow").unwrap()), stamp(3));
    [transition(), tombstone].iter().map(|fact| v1::encode_fact(&tenant, fact)).collect()
}

fn transition() -> Fact {
    let refs = vec![RefDraft { target_repo: "acme/web".into(), idempotency_key: "k-1".into(), resolution: None }];
    let transition = Transition::parse("spec-login-flow", "t-1", Some("in_review"), refs, Metadata::default()).unwrap();
    Fact { last: stamp(2), ..Fact::new(Body::Transition(transition), stamp(1)) }
}

#[test]
fn golden_frames_of_a_feed() {
    for (name, wanted) in
        [("follow-own", Wanted::Own), ("follow-all-but", Wanted::AllBut(vec![NodeId::new(2), NodeId::new(u64::MAX)]))]
    {
        let follow = peer::Follow { incarnation: 7, after: 70_000, wanted };
        expect_frame(1, name, &follow, &peer::encode_follow(&follow), peer::decode_follow);
    }
    let expect_downstream = |version, name: &str, frame: &Downstream| {
        expect_frame(version, name, frame, &peer::encode_downstream(&mut Recent::default(), frame), |frame| {
            peer::decode_downstream(&mut Recent::default(), frame)
        });
    };
    expect_downstream(1, "begins", &Downstream::Begins { incarnation: 7, after: 70_000 });
    let facts = [records(), records()].concat();
    let facts: Vec<_> = [70_001, 70_002, 70_100, 70_356].into_iter().zip(facts).collect();
    let page =
        Downstream::Page(peer::Page { after: 70_000, up_to: 70_400, clock: stamp(4).time.get(), awaited: true, facts });
    // LZ4 leaves its writer a choice: where another one chooses otherwise these bytes stay, as what is read, and new ones
    // stand beside them.
    expect_readable(4, "page-first", &page, |frame| peer::decode_downstream(&mut Recent::default(), frame));
    expect_downstream(4, "page-first-lz4-flex-1", &page);
    let mut told = Recent::default();
    drop(peer::encode_downstream(&mut told, &page));
    let heard = told.clone();
    let facts = vec![(70_401, records()[0].clone()), (70_402, records()[1].clone())];
    let next = peer::Page { after: 70_400, up_to: 70_402, clock: stamp(5).time.get(), awaited: false, facts };
    let next = Downstream::Page(next);
    let written = peer::encode_downstream(&mut told, &next);
    assert!(written.len() < 60, "{} bytes", written.len());
    expect_frame(4, "page-after-it", &next, &written, |frame| peer::decode_downstream(&mut heard.clone(), frame));
    let pulse = peer::Pulse {
        told: 70_000,
        durable: 70_003,
        clock: stamp(4).time.get(),
        echo: Some(peer::Echo { sent: stamp(2).time.get(), received: stamp(3).time.get() }),
        facts: Some((848, u128::MAX / 3)),
        ready: true,
        relayed: vec![peer::Relayed {
            node: NodeId::new(2),
            incarnation: 7,
            sequence: 300,
            clock: stamp(1).time.get(),
        }],
    };
    let idle = peer::Pulse { durable: 70_000, echo: None, facts: None, ready: false, relayed: Vec::new(), ..pulse };
    expect_downstream(1, "pulse", &Downstream::Pulse(pulse));
    expect_downstream(1, "pulse-idle", &Downstream::Pulse(idle));
    let promises = [2, u64::MAX].map(|node| peer::Promise { node: NodeId::new(node), time: stamp(4).time });
    expect_downstream(15, "promises", &Downstream::Promises(promises.into()));
    let tip = peer::Tip { incarnation: 7, sequence: 70_003, facts: Fingerprint { sum: u128::MAX / 3, count: 848 } };
    expect_frame(15, "tip", &tip, &peer::encode_tip(tip), peer::decode_tip);
    let step = (plimsoll_domain::skew::Skew(-7_200_000_000_000), std::time::Duration::from_millis(1_500));
    let time = peer::Time { now: stamp(4).time, step: Some(step), right_for: Some(std::time::Duration::from_secs(90)) };
    expect_frame(16, "time", &time, &peer::encode_time(time), peer::decode_time);
    let nodes = vec![NodeId::new(7), NodeId::new(u64::MAX)];
    expect_frame(21, "nodes", &nodes, &peer::encode_nodes(&nodes), peer::decode_nodes);
    let upstream = peer::Upstream { sequence: 70_000, clock: stamp(4).time.get() };
    expect_frame(1, "upstream", &upstream, &peer::encode_upstream(&upstream), peer::decode_upstream);
}

#[test]
fn golden_frames_of_peer_requests_and_responses() {
    let (tenant, artifact) = (TenantId::parse("acme").unwrap(), ArtifactId::parse("spec-login-flow").unwrap());
    let refs = vec![("acme/web".to_owned(), "k-1".to_owned()), ("acme/api".to_owned(), "k-0".to_owned())];
    let ask = peer::AskRefs { tenant: tenant.clone(), artifact: artifact.clone(), refs };
    expect_frame(1, "ask-refs", &ask, &peer::encode_ask_refs(&ask), peer::decode_ask_refs);
    expect_frame(1, "facts", &records(), &peer::encode_facts(&records()), peer::decode_facts);
    let encoded = peer::encode_ask_token(&tenant, &artifact);
    expect_frame(1, "ask-token", &(tenant.clone(), artifact), &encoded, peer::decode_ask_token);
    let text = "2026-04-22T18:04:11.000000001+00:00/00c0ffee00c0ffee/9f86d081884c7d65";
    for (name, text) in [("token", Some(text)), ("token-none", None)] {
        let token = text.map(|text| Token::parse(text).unwrap());
        expect_frame(1, name, &token, &peer::encode_token(text), peer::decode_token);
    }
    let datagrams = vec![b"one".to_vec(), Vec::new()];
    expect_frame(1, "datagrams", &datagrams, &peer::encode_datagrams(&datagrams), peer::decode_datagrams);
    let compare = Question::Compare(vec![Range::WHOLE, Range::new(1, 15).unwrap()]);
    let after = Some(FactKey::new(*b"sixteen bytes 16"));
    let leaf = Range::new(Range::DEPTH_MAX, u16::MAX).unwrap();
    let facts = Question::Facts { ranges: vec![Range::new(2, 7).unwrap(), leaf], after, have: vec![1, u64::MAX] };
    for (name, question) in [("question-compare", compare), ("question-facts", facts)] {
        expect_frame(1, name, &question, &peer::encode_question(&question), peer::decode_question);
    }
    let fingerprint = |count| Fingerprint { sum: u128::MAX / 3 * u128::from(count & 1), count };
    let children = Answer::Children(vec![std::array::from_fn(|child| fingerprint(child as u64))]);
    let facts = Answer::Facts { facts: vec![(tenant, transition())], next: after };
    expect_readable(1, "answer-facts", &facts, peer::decode_answer);
    for (name, answer) in [("answer-children", children), ("answer-facts-lz4-flex-1", facts)] {
        expect_frame(1, name, &answer, &peer::encode_answer(&answer), peer::decode_answer);
    }
}

#[test]
fn golden_frames_about_held_facts() {
    let keys = vec![FactKey::new([7; FactKey::BYTES]), FactKey::new([0xff; FactKey::BYTES])];
    expect_frame(3, "ask-held", &keys, &peer::encode_ask_held(&keys), peer::decode_ask_held);
    let held = vec![true, false];
    expect_frame(3, "held", &held, &peer::encode_held(&held), peer::decode_held);
}

/// The reference of the configuration is written from the settings themselves. Its example is a file that a node can load.
#[test]
fn golden_configuration_reference() {
    let example = include_str!("golden/plimsoll.toml");
    let file = Some((PathBuf::from("plimsoll.toml"), example.to_owned()));
    let config = Config::load(&Sources { file, ..Sources::default() }).unwrap();
    assert!(config.refuse_guessable_secrets().is_err(), "the secrets of the example must be replaced");
    assert!(config.warnings().iter().all(|warning| warning.contains("can be guessed")));
    let mut page = format!(
        "# Settings\n\nWritten from the source by `cargo tidy-up`. `plimsoll serve --config FILE` reads settings from a TOML file. \
         This one is for\na node in a cluster:\n\n```toml\n{example}```\n\n\
         Every setting also has an environment variable, and a flag of `plimsoll serve` unless it is a secret. A flag overrides the\n\
         variable, and the variable overrides the file. Unknown keys are an error, and so is a variable that is almost that of a setting.\n\
         `PLIMSOLL_CONFIG` can name the file, too.\n\n\
         A node on its own needs only one API token, for example `PLIMSOLL_TOKENS=default:<secret>`.\n\
         [Short-lived tokens](../operate/short-lived-tokens.md#settings) has the keys of `[[issuers]]`.\n"
    );
    for group in SETTING_GROUPS {
        page.push_str(&format!("\n## {}\n", group.heading));
        for setting in group.settings {
            let default = match setting.default {
                "" => String::new(),
                default => format!(", default `{default}`"),
            };
            let flag = if setting.has_flag { format!("`--{}`", setting.flag()) } else { "no flag".to_owned() };
            let (key, variable, meaning) = (setting.key, setting.variable(), setting.meaning);
            page.push_str(&format!("\n### `{key}`\n\n{meaning}\n\n`{variable}`, {flag}{default}\n"));
        }
    }
    page.push_str(include_str!("golden/validation-settings.txt"));
    expect("docs/reference/settings.md", &page);
}

/// The reference of the problems is written from the kinds themselves.
#[test]
fn golden_problem_reference() {
    let mut page = String::from(
        "# Errors\n\nWritten from the source by `cargo tidy-up`. Every error of the HTTP API is a problem document (RFC 9457) whose `type`\n\
         is `urn:plimsoll:problem:` and one of these names. A name is never given another meaning.\n\n\
         | name | status | meaning |\n|---|---|---|\n",
    );
    for kind in Kind::ALL {
        page.push_str(&format!("| `{}` | {} | {} |\n", kind.name(), kind.status(), kind.description()));
    }
    expect("docs/reference/errors.md", &page);
}

#[test]
fn golden_openapi_document() {
    expect("docs/openapi.json", &plimsoll_node::openapi::openapi_json());
}
