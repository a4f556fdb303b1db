//! Every `console` block of the README and of the tutorial, beside the demo.

use std::fs;
use std::os::unix::fs::symlink;

use plimsoll_tests::cli::text;
use plimsoll_tests::machine::command;
use plimsoll_tests::node::binary;
use plimsoll_tests::root;

use super::dev::Dev;

/// The commands in the `console` blocks of a page, each with the output that the page shows.
pub(super) fn examples(page: &str) -> Vec<(String, String)> {
    let page = fs::read_to_string(root().join(page)).unwrap();
    let blocks = page.split("```console").skip(1).map(|rest| rest.split_once("```").unwrap().0);
    let examples = blocks.flat_map(|block| block.split("\n$ ").skip(1)).map(|example| {
        let lines: Vec<&str> = example.lines().collect();
        let last = lines.iter().position(|line| !line.ends_with('\\')).unwrap();
        (lines[..=last].join("\n"), lines[last + 1..].join("\n"))
    });
    // This test is part of the one, and starts the program of the other.
    examples.filter(|(command, _)| command != "cargo test" && !command.starts_with("cargo demo")).collect()
}

/// The words of an output, without the times, ids and hashes that differ from run to run.
pub(super) fn stable_words(output: &str) -> Vec<&str> {
    let words = output.split([' ', '\n', '"', ',']).filter(|word| !word.is_empty());
    let is_hash = |word: &str| word.len() >= 7 && word.bytes().all(|byte| byte.is_ascii_hexdigit());
    let is_time = |word: &str| word.starts_with("20") && word.contains('T');
    let is_id = |word: &str| ["blake3:", "set-", "track-"].iter().any(|prefix| word.starts_with(prefix));
    words.filter(|word| !is_time(word) && !is_id(word) && !is_hash(word)).collect()
}

/// What the pages need of a clone after `cargo demo`. This source need not be a clone itself.
fn clone() -> tempfile::TempDir {
    let clone = tempfile::tempdir().unwrap();
    let (folder, decisions) = (text(clone.path()), root().join("docs/decisions"));
    let commit = "git -c user.name=test -c user.email=test@example.com -c commit.gpgsign=false commit -qm decisions";
    let script = format!(
        "cd '{folder}' && git init -q && mkdir -p docs target/debug && cp -r '{}' docs && git add . && {commit}",
        text(&decisions)
    );
    command("sh", &["-c", &script]).unwrap();
    symlink(binary(), clone.path().join("target/debug/plimsoll")).unwrap();
    clone
}

#[test]
fn the_tour_is_short_and_the_readme_and_the_tutorial_work_beside_it() {
    let dev = Dev::start(&[]);
    let lines: Vec<&str> = dev.printed.lines().collect();
    let tour: Vec<&str> = lines.iter().copied().take_while(|line| !line.starts_with("Serving")).collect();
    assert!(tour[0].contains("/console"), "{}", dev.printed);
    assert!(tour.len() <= 30 && tour.iter().all(|line| line.chars().count() <= 120), "{}", dev.printed);
    assert!(dev.printed.contains("$ plimsoll where acme/web#3") && !dev.printed.contains("\n6. "), "{}", dev.printed);

    let urls = lines.iter().find_map(|line| line.strip_prefix("Serving until Ctrl-C at ")).unwrap();
    let urls: Vec<&str> = urls.split(' ').collect();
    let at_demo = |text: String| {
        (7171..).zip(&urls).fold(text, |text, (port, url)| text.replace(&format!("http://127.0.0.1:{port}"), url))
    };
    let clone = clone();
    let mut session =
        format!("cd '{}'\nunset PLIMSOLL_TOKEN_FILE\nexport PLIMSOLL_URL={}\n", text(clone.path()), urls[0]);
    let examples = [examples("README.md"), examples("docs/start.md")].concat();
    assert!(examples.len() >= 14, "{examples:?}");
    for (line, shown) in examples {
        let (line, shown) = (at_demo(line), at_demo(shown));
        let output = command("sh", &["-c", &format!("{session}{line}")]).unwrap();
        let (mut got, mut expected) = (stable_words(&output), stable_words(&shown));
        if line.contains(" dev run ") {
            // Its nodes listen on free ports.
            got.retain(|word| !word.starts_with("http://"));
            expected.retain(|word| !word.starts_with("http://"));
        }
        assert_eq!(got, expected, "{line}\n{output}");
        if line.starts_with("export ") {
            session.push_str(&format!("{line}\n"));
        }
        // A reader takes longer to type the next command than a write takes to reach the other regions.
        if line.contains(" track ") {
            let digest = |url: &str| dev.status(url)["digest"].clone();
            dev.until("all regions have the documents", || urls.iter().all(|url| digest(url) == digest(urls[0])));
        }
    }
    dev.ends_with("INT");
}
