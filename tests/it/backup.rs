//! Backups of running nodes, and what is restored from them.

mod attributes;
mod destinations;
mod missing_writes;
mod outside;
pub(crate) mod repairs;
mod retention;
mod withdrawals;

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::{env, fs, thread};

use plimsoll_storage::directory;
use plimsoll_tests::bucket::{Bucket, KEY};
use plimsoll_tests::cli::{Background, Run, command, finish, run, text};
use plimsoll_tests::clock::Clock;
use plimsoll_tests::cluster::until;
use plimsoll_tests::disk::Disk;
use plimsoll_tests::machine::not_run;
use plimsoll_tests::node::{BACKUP_TOKEN, Node, OTHER_TOKEN, Start, TOKEN};
use plimsoll_tests::root;
use plimsoll_tests::trace::{pending, resolved, transition};
use plimsoll_tests::trunk::{Trunk, own_host, send};
use serde_json::{Value, json};
use tempfile::TempDir;

const NOWHERE: &str = "http://127.0.0.1:1";

/// More than two pieces.
const LARGE_BYTES: usize = 9 << 20;

fn operate(url: &str, arguments: &[&str]) -> Run {
    run(url, &[&["--token", BACKUP_TOKEN], arguments].concat())
}

#[track_caller]
fn succeeds(run: &Run) {
    assert_eq!(run.code, 0, "{run:?}");
}

/// Gives a node some of everything, with a file and a text of these sizes.
fn fill(node: &Node, folder: &Path, file_bytes: usize, goal_lines: usize) {
    for (artifact, id, refs) in
        [("spec", "1", vec![pending("k")]), ("spec", "2", vec![resolved("k", 7)]), ("gone", "3", vec![])]
    {
        until("the node takes a post", || node.post(&transition(artifact, id, "in_review", &refs)).status < 300);
    }
    assert!(node.send("DELETE", "/projections/gone", &[], &[]).status < 300);
    let other = format!("Bearer {OTHER_TOKEN}");
    assert_eq!(node.post_with(&transition("theirs", "1", "draft", &[]), &[("authorization", &other)]).status, 201);
    let directive = json!({"goal": "Log in.\n".repeat(goal_lines), "pr_url": "https://github.com/acme/web/pull/7"});
    assert_eq!(send(node, "PUT", "/directives/login", &directive).status, 201);
    let large: Vec<u8> = (0..file_bytes).map(|place| (place % 251) as u8).collect();
    let id = push(node, folder, "site", &[("large", &large), ("empty", b""), ("index.html", b"Hello")]);
    assert!(send(node, "PUT", "/environments/production", &json!({"package_id": id})).status < 300);
}

fn push(node: &Node, folder: &Path, name: &str, files: &[(&str, &[u8])]) -> String {
    let package = folder.join(name);
    fs::create_dir_all(&package).unwrap();
    files.iter().for_each(|(file, content)| fs::write(package.join(file), content).unwrap());
    let arguments = [
        "packages",
        "push",
        text(&package),
        "--producer",
        "ci",
        "--subject",
        "acme/web",
        "--retention-class",
        "permanent-record",
    ];
    run(&node.url, &arguments).json()["id"].as_str().unwrap().to_owned()
}

/// All that clients see of `fill`. The files are read, and checked by the pull.
fn contents(node: &Node) -> Value {
    until("the ledger can be read", || {
        node.send("GET", "/packages", &[("plimsoll-consistency", "latest")], &[]).status == 200
    });
    let paths = [
        "/projections/spec",
        "/projections/spec/transitions",
        "/directives/login/revisions",
        "/packages",
        "/environments",
    ];
    let answers = paths.map(|path| node.get(path).json());
    for package in answers[3]["items"].as_array().unwrap() {
        succeeds(&run(
            &node.url,
            &["packages", "pull", package["id"].as_str().unwrap(), text(tempfile::tempdir().unwrap().path())],
        ));
    }
    let theirs = node.send("GET", "/projections", &[("authorization", &format!("Bearer {OTHER_TOKEN}"))], &[]).json();
    assert_eq!(node.get("/projections/gone").status, 404);
    json!([answers, theirs])
}

fn filled_node(file_bytes: usize) -> (Node, TempDir) {
    let folder = tempfile::tempdir().unwrap();
    let node = Start::on(&folder.path().join("data")).start().unwrap();
    fill(&node, folder.path(), file_bytes, 20_000);
    (node, folder)
}

fn restored(source: &Path, data: &Path, options: &[&str]) -> Node {
    succeeds(&operate(NOWHERE, &[&["restore", text(source), "--data-dir", text(data)], options].concat()));
    Start::on(data).start().unwrap()
}

fn objects(backups: &Path) -> Vec<PathBuf> {
    fs::read_dir(backups.join("objects")).unwrap().map(|entry| entry.unwrap().path()).collect()
}

fn backup_age(node: &Node) -> String {
    node.get("/metrics")
        .text
        .lines()
        .find_map(|line| line.strip_prefix("plimsoll_backup_age_seconds "))
        .unwrap()
        .to_owned()
}

#[test]
fn a_node_is_backed_up_to_a_file_under_load_and_restored_with_all_that_it_had_acknowledged() {
    let (node, folder) = filled_node(LARGE_BYTES);
    let lines: String = (0..2_500)
        .map(|number| format!("{}\n", transition(&format!("a{number}"), &format!("b{number}"), "new", &[])))
        .collect();
    assert!(!node.post_batch(&lines).text.contains("problem"));
    let (file, is_done) = (folder.path().join("backup.tar"), AtomicBool::new(false));
    assert_eq!(backup_age(&node), "NaN");
    let backup = thread::scope(|scope| {
        scope.spawn(|| {
            for number in (0..20_000).take_while(|_| !is_done.load(Ordering::Relaxed)) {
                node.post(&transition("busy", &format!("busy-{number}"), "new", &[]));
                send(&node, "PUT", &format!("/directives/busy-{number}"), &json!({"goal": "More."}));
            }
        });
        let backup = operate(&node.url, &["backup", text(&file)]);
        is_done.store(true, Ordering::Relaxed);
        backup.json()
    });
    let copy = restored(&file, &folder.path().join("copy"), &["--engine", "redb"]);
    assert_eq!(contents(&copy), contents(&node));
    assert_eq!(copy.get("/projections/a2499").status, 200);
    let status = copy.get("/cluster").json();
    assert_eq!(status["ledger"]["applied"], backup["events"]);
    assert_ne!(status["node_id"], node.get("/cluster").json()["node_id"]);
    assert_eq!(copy.get("/cluster/ledger/verification").json()["is_sound"], true);
    assert_eq!(send(&copy, "PUT", "/directives/after", &json!({"goal": "Go on."})).status, 201);

    node.kill();
    assert_ne!(backup_age(&Start::on(&folder.path().join("data")).start().unwrap()), "NaN");
}

#[test]
fn later_backups_are_incremental_and_prune_unreferenced_objects() {
    let (node, folder) = filled_node(LARGE_BYTES);
    let backups = folder.path().join("backups");
    let backup = |node: &Node| operate(&node.url, &["backup", text(&backups), "--keep", "2"]).json();
    let has_secret = || objects(&backups).iter().any(|object| fs::read(object).unwrap() == b"a secret");
    let secret = push(&node, folder.path(), "mistake", &[("key", b"a secret")]);
    assert!(backup(&node)["written_bytes"].as_u64() > Some(LARGE_BYTES as u64));
    assert_eq!(backup(&node)["written_bytes"], 0);

    assert_eq!(node.send("DELETE", &format!("/packages/{secret}"), &[], &[]).status, 204);
    let (third, before) = (backup(&node), contents(&node));
    assert!(third["written_bytes"].as_u64() < Some(64 << 10) && has_secret(), "{third}");
    node.post(&transition("spec", "later", "merged", &[]));
    backup(&node);
    assert!(!has_secret());

    // A node that has lost its data replaces no backup.
    let (empty, file) = (Start::on(&folder.path().join("empty")).start().unwrap(), folder.path().join("backup.tar"));
    succeeds(&operate(&node.url, &["backup", text(&file)]));
    for destination in [&backups, &file] {
        let refused = operate(&empty.url, &["backup", text(destination)]);
        assert!(refused.code != 0 && refused.remarks.contains("backup of another cluster"), "{refused:?}");
    }
    assert_eq!(operate(NOWHERE, &["restore", text(&backups), "--list"]).lines().len(), 2);
    let older = restored(&backups, &folder.path().join("copy"), &["--backup", third["name"].as_str().unwrap()]);
    assert_eq!(contents(&older), before);

    // The restored cluster lacks the later post. Once that is accepted, it uses the same place, and leaves the old one's backups alone.
    assert_eq!(operate(&older.url, &["backup", text(&backups)]).code, 5);
    succeeds(&operate(&older.url, &["backup", text(&backups), "--accept-missing-writes"]));
    (0..2).for_each(|_| drop(backup(&older)));
    assert_eq!(operate(NOWHERE, &["restore", text(&backups), "--list"]).lines().len(), 4);
}

#[test]
fn any_flipped_bit_is_found_leaves_no_store_and_is_repaired_by_a_full_backup() {
    let (node, folder) = filled_node(1_000);
    let (backups, data) = (folder.path().join("backups"), folder.path().join("copy"));
    let name = operate(&node.url, &["backup", text(&backups)]).json()["name"].as_str().unwrap().to_owned();
    let flip = |file: &Path| {
        let mut bytes = fs::read(file).unwrap();
        let middle = bytes.len() / 2;
        bytes[middle] ^= 1;
        fs::write(file, bytes).unwrap();
    };
    for file in objects(&backups).into_iter().chain([backups.join(format!("backups/{name}.json"))]) {
        flip(&file);
        for option in [&["--check"][..], &["--data-dir", text(&data)]] {
            let refused = operate(NOWHERE, &[&["restore", text(&backups)], option].concat());
            assert!(refused.code != 0 && refused.remarks.contains("damaged"), "{}: {refused:?}", file.display());
        }
        assert!(!data.join("fjall").exists());
        flip(&file);
    }
    let start = run(NOWHERE, &["serve", "--data-dir", text(&data), "--listen", "127.0.0.1:0", "--anon-read", "acme"]);
    assert!(start.code == 2 && start.remarks.contains("has not finished"), "{start:?}");
    objects(&backups).iter().filter(|object| fs::read(object).unwrap() == b"Hello").for_each(|object| flip(object));
    let partial = restored(&backups, &folder.path().join("partial"), &["--skip-damaged-files"]);
    assert_eq!(partial.get("/directives/login").status, 200);
    succeeds(&operate(&node.url, &["backup", text(&backups), "--full"]));
    succeeds(&operate(NOWHERE, &["restore", text(&backups), "--check", "--backup", &name]));
    assert_eq!(contents(&restored(&backups, &data, &[])), contents(&node));
}

#[test]
fn a_file_that_no_node_has_is_taken_from_an_earlier_backup_or_else_left_out() {
    let (node, folder) = filled_node(1_000);
    let ([file, backups, first], before) =
        (["backup.tar", "backups", "first.tar"].map(|name| folder.path().join(name)), contents(&node));
    [&file, &backups].into_iter().for_each(|destination| succeeds(&operate(&node.url, &["backup", text(destination)])));
    let hash = plimsoll_domain::digest::Digest::of(b"Hello").to_string().replace("blake3:", "");
    fs::remove_file(folder.path().join(format!("data/blobs/tenant-acme/{}/{hash}", &hash[..2]))).unwrap();
    // Side by side, as each run asks for that file for a minute.
    let back_up = |destination| operate(&node.url, &["backup", text(destination), "--full", "--keep", "1"]);
    let [of_file, of_folder, failed] = thread::scope(|scope| {
        [&file, &backups, &first]
            .map(|place| scope.spawn(move || back_up(place.as_path())))
            .map(|run| run.join().unwrap())
    });
    for (saved, destination, copy) in [(of_file, &file, "of-file"), (of_folder, &backups, "of-folder")] {
        succeeds(&saved);
        assert_eq!(contents(&restored(destination, &folder.path().join(copy), &[])), before);
    }
    assert!(failed.code != 0 && failed.remarks.contains(hash.as_str()) && !first.exists(), "{failed:?}");
    let rest = restored(&folder.path().join("first.incomplete.tar"), &folder.path().join("rest"), &[]);
    assert_eq!(rest.get("/directives/login").status, 200);
}

#[test]
fn a_backup_needs_its_own_scope_and_a_restore_an_empty_directory() {
    let (node, folder) = filled_node(1_000);
    let (backups, data) = (folder.path().join("backups"), folder.path().join("data"));
    let refused = run(&node.url, &["--token", TOKEN, "backup", text(&backups)]);
    assert!(refused.remarks.contains("lacks the scope `backup`") && !backups.exists(), "{refused:?}");
    for route in ["", "/facts", "/events", "/files", "/piece"] {
        assert_eq!(node.get(&format!("/backup{route}")).status, 403, "{route}");
    }
    assert_eq!(node.send("POST", "/backup/completed", &[], &[]).status, 403);
    assert_eq!(
        node.send("GET", "/projections", &[("authorization", &format!("Bearer {BACKUP_TOKEN}"))], &[]).status,
        403
    );

    succeeds(&operate(&node.url, &["backup", text(&backups)]));
    let restore =
        |option: &[&str]| operate(NOWHERE, &[&["restore", text(&backups), "--data-dir", text(&data)], option].concat());
    assert!(restore(&[]).remarks.contains("already has data"));
    assert_eq!([restore(&[]).code == 0, restore(&["--if-empty"]).code == 0], [false, true]);

    let compare = || {
        operate(NOWHERE, &["restore", text(&backups), "--check", "--compare", &node.url]).lines()[0]["newer"].clone()
    };
    assert_eq!(compare(), json!([]));
    assert_eq!(operate(NOWHERE, &["restore", text(&backups), "--check", "--compare", NOWHERE]).code, 3);
    node.post(&transition("spec", "later", "merged", &[]));
    send(&node, "PUT", "/directives/later", &json!({"goal": "Later."}));
    assert_eq!(compare(), json!(["newer transitions: 1", "newer events of acme: 1"]));
}

#[test]
fn a_full_disk_fails_a_backup_or_a_restore_and_spoils_nothing() {
    let Ok(disk) = Disk::new(400).map_err(|why| not_run("backups to a full disk", &why)) else { return };
    let (node, folder) = filled_node(1_000);
    let [backups, file, data] = ["backups", "backup.tar", "data"].map(|name| disk.mount_point().join(name));
    let back_up = |destination: &PathBuf| operate(&node.url, &["backup", text(destination), "--keep", "1"]);
    let leave_little_room = || {
        let spare = disk.mount_point().join("spare");
        fs::write(&spare, vec![1; 2 << 20]).unwrap();
        disk.take_all();
        fs::remove_file(spare).unwrap();
    };
    let before = contents(&node);
    [&backups, &file].into_iter().for_each(|destination| succeeds(&back_up(destination)));
    let large: Vec<u8> = (0..=250).cycle().take(LARGE_BYTES).collect();
    push(&node, folder.path(), "later", &[("large", &large)]);

    let stored = objects(&backups).len();
    leave_little_room();
    for (destination, copy) in [(&backups, "of-folder"), (&file, "of-file")] {
        let failed = back_up(destination);
        assert!(failed.code != 0 && failed.remarks.contains("No space left"), "{failed:?}");
        assert_eq!(objects(&backups).len(), stored, "what the run has written is removed");
        assert_eq!(contents(&restored(destination, &folder.path().join(copy), &[])), before);
    }
    disk.make_room();
    succeeds(&back_up(&backups));

    leave_little_room();
    let failed = operate(NOWHERE, &["restore", text(&backups), "--data-dir", text(&data)]);
    assert!(failed.code != 0 && !data.join("fjall").exists(), "{failed:?}");
    disk.make_room();
    succeeds(&operate(NOWHERE, &["restore", text(&backups), "--data-dir", text(&data)]));
    assert_eq!(contents(&Start::on(&data).start().unwrap()), contents(&node));
}

#[test]
fn a_restore_does_not_look_at_a_directory_before_it_has_the_lock() {
    let (folder, golden) = (tempfile::tempdir().unwrap(), root().join("tests/golden/backup/format-1"));
    let _lock = directory::lock(folder.path()).unwrap();
    fs::create_dir(folder.path().join("ledger")).unwrap();
    let refused = operate(NOWHERE, &["restore", text(&golden), "--data-dir", text(folder.path())]);
    assert!(refused.code != 0 && refused.remarks.contains("in use"), "{refused:?}");
    assert!(folder.path().join("ledger").exists());
}

#[test]
fn a_bucket_that_refuses_is_reported_once_and_without_xml() {
    let folder = tempfile::tempdir().unwrap();
    let bucket = Bucket::start(folder.path());
    let mut list = command(NOWHERE, &["restore", "s3://backups/plimsoll", "--list"]);
    list.env("AWS_ACCESS_KEY_ID", KEY.split_once(':').unwrap().0).env("AWS_SECRET_ACCESS_KEY", "wrong");
    list.env_remove("AWS_ENDPOINT_URL_S3").env("AWS_ENDPOINT_URL", format!("http://{}", bucket.address()));
    let Run { code, remarks, .. } = finish(list, "");
    assert!(code != 0 && remarks.len() < 1_000, "{remarks}");
    assert!(remarks.matches("SignatureDoesNotMatch").count() == 1 && !remarks.contains('<'), "{remarks}");
}

#[test]
fn a_cluster_of_three_is_destroyed_and_restored_from_a_bucket_under_a_watching_client() {
    let mut trunk = Trunk::empty();
    trunk.serve(3, "");
    let bucket = Bucket::start(&trunk.path("bucket"));
    let with_bucket = |url: &str, arguments: &[&str]| {
        let (mut command, (id, secret)) = (command(url, arguments), KEY.split_once(':').unwrap());
        command.env("PLIMSOLL_TOKEN", BACKUP_TOKEN).env("AWS_ACCESS_KEY_ID", id).env("AWS_SECRET_ACCESS_KEY", secret);
        command.env_remove("AWS_ENDPOINT_URL_S3").env("AWS_ENDPOINT_URL", format!("http://{}", bucket.address()));
        finish(command, "").json()
    };
    fill(trunk.node(), &trunk.path("work"), LARGE_BYTES, 20_000);
    let urls: Vec<String> = trunk.running().map(|node| node.url.clone()).collect();
    let is_equal = |trunk: &Trunk| {
        trunk.running().all(|node| node.get("/cluster").json()["facts"] == trunk.node().get("/cluster").json()["facts"])
    };
    until("the nodes are equal", || is_equal(&trunk));
    let before = contents(trunk.node());
    with_bucket(&urls[2], &["backup", "s3://artifacts/backups"]);

    let mut watch = Background::start(command(&urls.join(","), &["artifacts", "watch"]));
    let streams = |node: &Node| node.get("/metrics").text.contains("\nplimsoll_event_streams 1\n");
    until("the client watches", || trunk.running().any(streams));
    trunk.node().post(&transition("lost", "lost", "draft", &[]));
    assert!(watch.line().unwrap().contains("lost"));
    for number in 0..3 {
        trunk.kill_node(number);
        fs::remove_dir_all(trunk.path(&format!("node-{number}"))).unwrap();
    }

    with_bucket(NOWHERE, &["restore", "s3://artifacts/backups", "--data-dir", text(&trunk.path("node-1"))]);
    // The empty ones first: the order does not matter.
    [0, 2, 1].into_iter().for_each(|number| trunk.start_node(number));
    let voters = |node: &Node| node.get("/cluster").json()["ledger"]["voters"].as_array().map(Vec::len);
    until("three nodes vote", || trunk.running().all(|node| voters(node) == Some(3)) && is_equal(&trunk));
    trunk.running().for_each(|node| assert_eq!(contents(node), before));
    assert_eq!(trunk.node().get("/projections/lost").status, 404);

    // The client is told of the gap: by the node that it followed, or as it fails over to another one. While the nodes were killed
    // one by one, the next one may have repeated the last change, and the artifact whose age it corrected when its store was upgraded.
    let is_repeat = |line: &str| ["lost", "spec"].iter().any(|id| line.contains(&format!("\"artifact_id\":\"{id}\"")));
    match std::iter::from_fn(|| watch.line()).find(|line| !is_repeat(line)) {
        Some(line) => assert!(line.contains("moved"), "{line}"),
        None => assert!(!watch.wait().success()),
    }
    drop(watch);
    until("its stream has ended", || !trunk.running().any(streams));
    let mut watch = Background::start(command(&urls.join(","), &["artifacts", "watch"]));
    until("the client watches again", || trunk.running().any(streams));
    until("a node takes a post", || trunk.node().post(&transition("after", "after", "draft", &[])).status < 300);
    while !watch.line().unwrap().contains("after") {}
}

#[test]
fn a_restored_node_does_not_join_a_survivor_of_the_old_cluster() {
    let mut trunk = Trunk::empty();
    trunk.serve(2, "");
    let (backups, data) = (trunk.path("backups"), trunk.path("node-1"));
    succeeds(&operate(&trunk.node().url, &["backup", text(&backups)]));
    trunk.kill_node(1);
    fs::remove_dir_all(&data).unwrap();
    succeeds(&operate(NOWHERE, &["restore", text(&backups), "--data-dir", text(&data)]));
    trunk.start_node(1);
    let [old, new] = trunk.running().collect::<Vec<_>>()[..] else { panic!("two nodes run") };
    until("the restored node is ready", || new.get("/cluster").json()["state"] == "ready");
    assert_ne!(new.get("/cluster").json()["cluster_id"], old.get("/cluster").json()["cluster_id"]);
    assert_eq!(new.get("/cluster").json()["members"], json!([]));
}

#[test]
fn a_member_without_the_ledger_gives_no_backup() {
    let folder = tempfile::tempdir().unwrap();
    let peer = format!("{}:17172", own_host());
    let node = Start::on(folder.path()).arguments(&["--peer-listen", &peer, "--seed", &peer]).start().unwrap();
    until("the node is ready", || node.get("/cluster").json()["state"] == "ready");
    let refused = node.send("GET", "/backup", &[("authorization", &format!("Bearer {BACKUP_TOKEN}"))], &[]);
    assert!(refused.status == 503 && refused.text.contains("ledger-not-formed"), "{}", refused.text);
}

#[test]
fn a_backup_is_restored_although_the_clock_of_its_node_was_ahead() {
    let folder = tempfile::tempdir().unwrap();
    let (clock, backups) = (Clock::new(&folder.path().join("clock")), folder.path().join("backups"));
    clock.set(86_400_000);
    let node = clock.given_to(Start::on(&folder.path().join("data"))).start().unwrap();
    for id in ["first", "second"] {
        until("the node takes a post", || node.post(&transition("spec", id, id, &[])).status < 300);
    }
    succeeds(&operate(&node.url, &["backup", text(&backups)]));
    let copy = restored(&backups, &folder.path().join("copy"), &[]);
    assert_eq!(copy.get("/projections/spec").json(), node.get("/projections/spec").json());
}

#[test]
fn golden_backup_of_format_1_is_restored() {
    restore_golden_backup("format-1");
}

#[test]
fn golden_backup_of_format_2_is_restored() {
    restore_golden_backup("format-2");
}

/// A later version has to restore what this one has written. `PLIMSOLL_GOLDEN=write` writes the backup only if it is missing.
fn restore_golden_backup(format: &str) {
    let (golden, folder) = (root().join("tests/golden/backup").join(format), tempfile::tempdir().unwrap());
    if !golden.exists() && env::var("PLIMSOLL_GOLDEN").is_ok_and(|mode| mode == "write") {
        let node = Start::on(&folder.path().join("data")).start().unwrap();
        fill(&node, folder.path(), 1_000, 4_200);
        succeeds(&operate(&node.url, &["backup", text(&golden)]));
    }
    let found = contents(&restored(&golden, &folder.path().join("copy"), &[]));
    let [spec, _, revisions, packages, environments] = &found[0].as_array().unwrap()[..] else { panic!("{found}") };
    assert_eq!(spec["produced_refs"][0]["number"], 7);
    assert_eq!(revisions["revisions"][0]["content"], "Log in.\n".repeat(4_200));
    assert_eq!(environments["items"][0]["package_id"], packages["items"][0]["id"]);
    assert_eq!(found[1]["items"][0]["artifact_id"], "theirs");
}
