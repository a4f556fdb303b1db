//! Measures the mirror and the checkout of a repository with 3 GB in 12,000 commits.

#![cfg(test)]

use std::io::{BufWriter, Write as _};
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Instant;

use plimsoll_ledger_domain::validation::{CommitId, LINE_COMMITS_MAX};
use plimsoll_scm::{Checkout, Git, Repository as _};

const MAIN: &str = "refs/heads/main";
const COMMITS: usize = 12_000;
const FILES: usize = 400;
const FILE_BYTES: usize = 256 << 10;

fn run(folder: &Path, line: &str) -> String {
    let output = Command::new("sh").args(["-ec", line]).current_dir(folder).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

fn generate(source: &Path) {
    run(source, "git --git-dir=. init --bare && git --git-dir=. config core.compression 0");
    let mut import = Command::new("git");
    import.args(["--git-dir=.", "fast-import", "--quiet", "--depth=0"]).current_dir(source);
    let mut import = import.stdin(Stdio::piped()).spawn().unwrap();
    let mut stream = BufWriter::new(import.stdin.take().unwrap());
    let (mut random, mut file) = (blake3::Hasher::new().finalize_xof(), vec![0; FILE_BYTES]);
    for number in 0..COMMITS {
        random.fill(&mut file);
        writeln!(stream, "commit {MAIN}\ncommitter Developer <> {} +0000\ndata 6\nChange", 1_700_000_000 + number)
            .unwrap();
        writeln!(stream, "M 644 inline {}\ndata {FILE_BYTES}", number % FILES).unwrap();
        stream.write_all(&file).unwrap();
    }
    drop(stream);
    assert!(import.wait().unwrap().success());
}

async fn timed<T>(name: &str, work: impl Future<Output = T>) -> T {
    let (start, result) = (Instant::now(), work.await);
    println!("{name}: {:.2?}", start.elapsed());
    result
}

#[tokio::test]
async fn the_mirror_of_a_large_repository_is_small() {
    let (source, folder) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let (source, location, folder) = (source.path(), source.path().to_str().unwrap(), folder.path());
    generate(source);
    let resolve = |name| CommitId::parse(run(source, &format!("git --git-dir=. rev-parse {name}")).trim()).unwrap();
    let set_main = |commit| run(source, &format!("git --git-dir=. update-ref {MAIN} {commit}"));
    let (first, next) = (resolve("main~"), resolve("main"));
    let git = Git::new(location, folder.join("mirror"), None);
    let checkout = Checkout::new(location, folder.join("checkout"), None);

    set_main(&first);
    timed("refs", git.refs(&[MAIN])).await.unwrap();
    let line = timed("first fetch", git.first_parents(MAIN, &first, LINE_COMMITS_MAX)).await.unwrap();
    assert_eq!(timed("describe", git.describe(&line)).await.unwrap().len(), LINE_COMMITS_MAX);
    timed("first checkout", checkout.update(MAIN, &first, None)).await.unwrap();
    set_main(&next);
    timed("next fetch", git.first_parents(MAIN, &next, 64)).await.unwrap();
    timed("next checkout", checkout.update(MAIN, &next, Some(&first))).await.unwrap();
    timed("promotion", git.move_ref("refs/heads/green", None, &first, MAIN)).await.unwrap();

    let kib = |folder: &Path| run(folder, "du -sk . | cut -f1").trim().parse::<u64>().unwrap();
    let (mirror, objects) = (kib(&folder.join("mirror")), kib(&folder.join("checkout/.git")));
    println!("source: {} KiB, mirror: {mirror} KiB, objects of the checkout: {objects} KiB", kib(source));
    assert!(mirror < 10 << 10);
    assert!(objects < 150 << 10);
}
