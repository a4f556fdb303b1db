//! Packages of any size, pushed at one node and pulled at each other one.

use std::fs::{self, File};
use std::io::Write as _;
use std::path::Path;

use plimsoll_tests::cli::{self, text};
use plimsoll_tests::machine::{command, takes_long};

use super::cluster;
use super::ledger::form;

/// Names as people give them, in several scripts, and with characters that a shell, a URL or a form treats in a special way.
const NAMES: [&str; 12] = [
    "документы/отчёт 2026.txt",
    "資料/報告書.md",
    "الملفات/تقرير.txt",
    "דוחות/סיכום.txt",
    "रिपोर्ट/सारांश.txt",
    "เอกสาร/สรุป.txt",
    "한국어/보고서.txt",
    "Ελληνικά/Ωμέγα.txt",
    "🚢/⚓.txt",
    "a b/100%/c&d=e;f.txt",
    "quotes/\"double\" 'single'.txt",
    "-dash/#hash?.txt",
];

/// Writes a file of `mebibytes` MiB in which no two pieces are equal.
fn write_large(path: &Path, mebibytes: u64) {
    let mut file = File::create(path).unwrap();
    let mut piece = vec![7; 1 << 20];
    for number in 0..mebibytes {
        piece[..8].copy_from_slice(&number.to_le_bytes());
        file.write_all(&piece).unwrap();
    }
}

/// Makes a folder for each package.
fn make(folder: &Path, mebibytes: u64, files: u32) {
    fs::create_dir_all(folder.join("nothing")).unwrap();
    fs::create_dir_all(folder.join("no bytes")).unwrap();
    fs::write(folder.join("no bytes/empty"), "").unwrap();
    for name in NAMES {
        let path = folder.join("names").join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, name).unwrap();
    }
    fs::create_dir_all(folder.join("large")).unwrap();
    write_large(&folder.join("large/image"), mebibytes);
    for number in 0..files {
        let within = folder.join("many").join((number / 1_000).to_string());
        if number % 1_000 == 0 {
            fs::create_dir_all(&within).unwrap();
        }
        fs::write(within.join(number.to_string()), number.to_string()).unwrap();
    }
}

#[test]
fn packages_of_any_size_are_pulled_at_each_other_node() {
    let Some(cluster) = cluster("packages of any size", &["eu", "us", "ap"], &[]) else { return };
    cluster.start_all();
    form(&cluster);
    let (mebibytes, files) = if takes_long() { (5 << 10, 100_000) } else { (40, 1_000) };
    let (folder, copy) = (cluster.folder().join("packages"), cluster.folder().join("copy"));
    make(&folder, mebibytes, files);
    for (name, count) in
        [("nothing", 0), ("no bytes", 1), ("names", NAMES.len()), ("large", 1), ("many", files as usize)]
    {
        let package = folder.join(name);
        let run =
            |number, arguments: &[&str]| cluster.network.as_client(|| cli::run(&cluster.url(number), arguments)).json();
        let pushed = run(1, &["packages", "push", text(&package), "--producer", "ci", "--subject", "commit-1"]);
        assert_eq!(pushed["file_count"], count, "{name}: {pushed}");
        for number in [2, 3] {
            fs::create_dir(&copy).unwrap();
            run(number, &["packages", "pull", pushed["manifest_digest"].as_str().unwrap(), text(&copy)]);
            command("diff", &["-r", text(&package), text(&copy)]).unwrap();
            fs::remove_dir_all(&copy).unwrap();
        }
    }
}
