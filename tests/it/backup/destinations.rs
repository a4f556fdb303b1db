//! Failed, stopped and concurrent runs leave earlier backups intact.

use std::process::Command;

use super::*;

pub(super) const IN_BUCKET: &str = "s3://artifacts/backups";

pub(super) fn with_bucket(bucket: &Bucket, url: &str, arguments: &[&str]) -> Command {
    let (mut command, (id, secret)) = (command(url, arguments), KEY.split_once(':').unwrap());
    command.env("PLIMSOLL_TOKEN", BACKUP_TOKEN).env("AWS_ACCESS_KEY_ID", id).env("AWS_SECRET_ACCESS_KEY", secret);
    command.env_remove("AWS_ENDPOINT_URL_S3").env("AWS_ENDPOINT_URL", format!("http://{}", bucket.address()));
    command
}

fn names(folder: &Path) -> Vec<String> {
    let mut names: Vec<_> =
        fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
    names.sort();
    names
}

#[test]
fn runs_at_the_same_time_take_turns_or_are_refused_and_leave_a_whole_backup() {
    let (node, folder) = filled_node(1_000);
    let bucket = Bucket::start(&folder.path().join("bucket"));
    let [backups, file] = ["backups", "backup.tar"].map(|name| folder.path().join(name));
    for destination in [text(&backups), text(&file), IN_BUCKET] {
        let back_up = |number: u8| {
            node.post(&transition("spec", &format!("{}-{number}", destination.len()), "new", &[]));
            finish(with_bucket(&bucket, &node.url, &["backup", destination, "--keep", "1"]), "")
        };
        let runs = thread::scope(|scope| {
            [0, 1, 2].map(|number| scope.spawn(move || back_up(number))).map(|run| run.join().unwrap())
        });
        assert!(runs.iter().all(|run| run.code == 0 || run.remarks.contains("another backup")), "{runs:?}");
        assert!(runs.iter().any(|run| run.code == 0), "{runs:?}");
        succeeds(&finish(with_bucket(&bucket, NOWHERE, &["restore", destination, "--check"]), ""));
    }
}

#[test]
fn a_run_that_only_looks_whether_it_is_its_turn_does_not_fail_the_running_one() {
    let (node, folder) = filled_node(1_000);
    let bucket = Bucket::start(&folder.path().join("bucket"));
    let lease = folder.path().join("bucket/artifacts/backups/leases/of-a-waiting-run");
    let was_listed = std::cell::Cell::new(false);
    // The lease appears with the manifest, and is in one listing.
    bucket.refuse(move |request| {
        if request.method() == "PUT" && request.uri().path().contains(".json") {
            fs::write(&lease, "").unwrap();
        } else if request.uri().query().is_some_and(|query| query.contains("leases"))
            && lease.exists()
            && was_listed.replace(true)
        {
            fs::remove_file(&lease).unwrap();
        }
        None
    });
    succeeds(&finish(with_bucket(&bucket, &node.url, &["backup", IN_BUCKET]), ""));
}

#[test]
fn an_emptied_node_is_refused_also_if_the_newest_backup_cannot_be_read() {
    let (node, folder) = filled_node(1_000);
    let (backups, empty) = (folder.path().join("backups"), Start::on(&folder.path().join("empty")).start().unwrap());
    let saved =
        [(); 2].map(|()| operate(&node.url, &["backup", text(&backups)]).json()["name"].as_str().unwrap().to_owned());
    for (name, cause) in [(&saved[1], "backup of another cluster"), (&saved[0], "add --full")] {
        fs::write(backups.join(format!("backups/{name}.json")), "damaged").unwrap();
        let refused = operate(&empty.url, &["backup", text(&backups)]);
        assert!(refused.code != 0 && refused.remarks.contains(cause), "{refused:?}");
    }
    assert_eq!(names(&backups.join("backups")).len(), 2);
}

#[test]
fn a_stopped_run_leaves_no_files_and_those_of_a_killed_one_are_removed_by_the_next() {
    let (node, folder) = filled_node(1_000);
    let place = folder.path().join("place");
    fs::create_dir(&place).unwrap();
    let file = place.join("backup.tar");
    // The run begins its file, and then waits for a file of a package that is a pipe without a writer.
    let hash = plimsoll_domain::digest::Digest::of(b"Hello").to_string().replace("blake3:", "");
    let blob = folder.path().join(format!("data/blobs/tenant-acme/{}/{hash}", &hash[..2]));
    fs::remove_file(&blob).unwrap();
    plimsoll_tests::machine::command("mkfifo", &[text(&blob)]).unwrap();
    for (signal, left) in [("TERM", 0), ("KILL", 1)] {
        let mut run = Background::start(command(&node.url, &["--token", BACKUP_TOKEN, "backup", text(&file)]));
        until("the run has written", || {
            names(&place).iter().any(|name| fs::metadata(place.join(name)).is_ok_and(|file| file.len() > 0))
        });
        run.signal(signal);
        assert!(!run.wait().success());
        assert_eq!(names(&place).len(), left, "{signal}");
    }
    node.kill();
    fs::remove_file(&blob).and_then(|()| fs::write(&blob, "Hello")).unwrap();
    let node = Start::on(&folder.path().join("data")).start().unwrap();
    succeeds(&operate(&node.url, &["backup", text(&file)]));
    assert_eq!(names(&place), ["backup.tar"]);
}

#[test]
fn a_restore_removes_neither_its_source_nor_other_files_of_the_user() {
    let (node, folder) = filled_node(1_000);
    for name in ["restoring", "blobs", "ledger"] {
        let data = folder.path().join(format!("with-{name}"));
        let (source, elsewhere) = (data.join(name), folder.path().join("backup.tar"));
        [&source, &elsewhere].into_iter().for_each(|place| succeeds(&operate(&node.url, &["backup", text(place)])));
        for source in [&source, &elsewhere] {
            assert_ne!(operate(NOWHERE, &["restore", text(source), "--data-dir", text(&data)]).code, 0, "{name}");
        }
        succeeds(&operate(NOWHERE, &["restore", text(&source), "--check"]));
    }
}

#[test]
fn a_bucket_may_have_object_lock_and_neither_an_outage_nor_a_lifecycle_rule_goes_unnoticed() {
    let (node, folder) = filled_node(1_000);
    let bucket = Bucket::start(&folder.path().join("bucket"));
    let run =
        |arguments: &[&str]| finish(with_bucket(&bucket, &node.url, &[arguments, &["--output", "text"]].concat()), "");
    bucket.refuse(|request| {
        let lacks_checksum = request.method() == "PUT" && !request.headers().contains_key("x-amz-checksum-sha256");
        lacks_checksum.then_some((400, "InvalidRequest: Content-MD5 or x-amz-checksum- is required with Object Lock"))
    });
    succeeds(&run(&["backup", IN_BUCKET]));

    let stored = objects(&folder.path().join("bucket/artifacts/backups"));
    let piece = stored.iter().find(|object| fs::read(object).unwrap() == b"Hello").unwrap();
    let name = piece.file_name().unwrap().to_str().unwrap().to_owned();
    bucket.refuse(move |request| request.uri().path().ends_with(&name).then_some((403, "ExpiredToken")));
    let data = folder.path().join("copy");
    let failed = run(&["restore", IN_BUCKET, "--data-dir", text(&data), "--skip-damaged-files"]);
    assert!(failed.code != 0 && failed.remarks.contains("ExpiredToken") && !data.join("fjall").exists(), "{failed:?}");

    bucket.refuse(|_| None);
    fs::remove_file(piece).unwrap();
    let again = run(&["backup", IN_BUCKET]);
    assert!(again.code == 0 && again.remarks.contains("lifecycle rule"), "{again:?}");
    succeeds(&run(&["restore", IN_BUCKET, "--data-dir", text(&data)]));
    assert_eq!(contents(&Start::on(&data).start().unwrap()), contents(&node));
}
