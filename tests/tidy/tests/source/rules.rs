//! Rules of the tree that no compiler holds.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use plimsoll_tidy::{root, tracked};

#[test]
fn nothing_is_left_unfinished() {
    let unfinished = ["TODO", "FIXME", "XXX", "todo!(", "unimplemented!(", "#[ignore", "allow(dead_code"];
    let mut found = Vec::new();
    for path in tracked(&["rs", "toml", "md", "yaml"]) {
        if path == file!() || path == "Cargo.toml" {
            continue;
        }
        let text = fs::read_to_string(root().join(&path)).unwrap();
        found.extend(unfinished.iter().filter(|word| text.contains(**word)).map(|word| format!("{path}: {word}")));
    }
    assert_eq!(found, Vec::<String>::new());
}

#[test]
fn no_file_names_the_machine_it_was_written_on() {
    let paths = ["/home/", "/root/", "/Users/"];
    let mut found = Vec::new();
    for path in tracked(&["rs", "toml", "md", "yaml", "json", "ndjson", "service", "yml"]) {
        if path == file!() {
            continue;
        }
        let text = fs::read_to_string(root().join(&path)).unwrap();
        found.extend(paths.iter().filter(|place| text.contains(**place)).map(|place| format!("{path}: {place}")));
    }
    assert_eq!(found, Vec::<String>::new());
}

/// Which branch of a `select!` that is not biased is looked at first is drawn by the runtime: a run of the simulation could
/// not be repeated.
#[test]
fn every_select_is_biased() {
    let mut found = Vec::new();
    for path in tracked(&["rs"]) {
        let text = fs::read_to_string(root().join(&path)).unwrap();
        let lines: Vec<&str> = text.lines().map(str::trim).collect();
        let is_drawn = |pair: &[&str]| pair[0].ends_with("select! {") && pair[1] != "biased;";
        let drawn = lines.windows(2).enumerate().filter(|(_, pair)| is_drawn(pair));
        found.extend(drawn.map(|(line, _)| format!("{path}:{}", line + 1)));
    }
    assert_eq!(found, Vec::<String>::new());
}

#[test]
fn the_top_level_has_only_the_allowed_entries() {
    let allowed = [
        "crates",
        "sim",
        "tests",
        "deploy",
        "docs",
        ".cargo",
        ".ci",
        ".github",
        ".gitignore",
        "CHANGELOG.md",
        "Cargo.lock",
        "Cargo.toml",
        "LICENSE",
        "README.md",
        "clippy.toml",
        "deny.toml",
        "rustfmt.toml",
    ];
    let mut tops: Vec<String> =
        tracked(&[]).iter().map(|path| path.split('/').next().unwrap_or_default().to_owned()).collect();
    tops.dedup();
    let strange: Vec<String> = tops.into_iter().filter(|top| !allowed.contains(&top.as_str())).collect();
    assert_eq!(strange, Vec::<String>::new());
}

/// The lines of a page that are not in a block of code.
fn prose(page: &Path) -> Vec<String> {
    let text = fs::read_to_string(page).unwrap_or_else(|error| panic!("{}: {error}", page.display()));
    let outside = text.split("\n```").step_by(2);
    outside.flat_map(str::lines).map(str::to_owned).collect()
}

/// The headings of a page, as a link names them.
fn anchors(page: &Path) -> BTreeSet<String> {
    let is_kept = |letter: &char| letter.is_alphanumeric() || [' ', '-', '_'].contains(letter);
    let anchor = |heading: &str| {
        let words = heading.trim_start_matches('#').trim().to_lowercase();
        words.chars().filter(is_kept).collect::<String>().replace(' ', "-")
    };
    prose(page).iter().filter(|line| line.starts_with('#')).map(|line| anchor(line)).collect()
}

#[test]
fn every_link_leads_to_a_file_and_a_heading() {
    let mut broken = Vec::new();
    for page in tracked(&["md"]) {
        let file = root().join(&page);
        let text = prose(&file).join("\n");
        for link in text.split("](").skip(1).filter_map(|rest| rest.split(')').next()) {
            let (path, anchor) = link.split_once('#').unwrap_or((link, ""));
            let target = if path.is_empty() { file.clone() } else { file.with_file_name("").join(path) };
            let is_elsewhere = link.contains("://");
            if !is_elsewhere && (!target.exists() || !anchor.is_empty() && !anchors(&target).contains(anchor)) {
                broken.push(format!("{page}: {link}"));
            }
        }
    }
    assert_eq!(broken, Vec::<String>::new());
}

/// Messages, `--help`, alerts and comments name pages by their path from the root.
#[test]
fn every_page_that_the_source_names_exists_with_its_heading() {
    let folders = ["guides", "operate", "reference", "internals", "decisions"];
    let is_in_path = |letter: char| letter.is_ascii_alphanumeric() || "/._-#".contains(letter);
    let mut broken = Vec::new();
    for path in tracked(&["rs", "yml", "yaml", "json", "toml", "sh", "py", "ts", "js", "service", "txt"]) {
        let text = fs::read_to_string(root().join(&path)).unwrap();
        // Tests of packages make up files in a folder `docs`.
        let is_test = path.starts_with("tests/") || path.contains("/tests");
        for (at, _) in text.match_indices("docs/") {
            let link = text[at..].split(|letter| !is_in_path(letter)).next().unwrap().trim_end_matches('.');
            let (page, anchor) = link.split_once('#').unwrap_or((link, ""));
            let is_of_manual = !is_test || folders.iter().any(|folder| page.starts_with(&format!("docs/{folder}/")));
            if !page.ends_with(".md") || !is_of_manual {
                continue;
            }
            let page = root().join(page);
            if !page.exists() || !anchor.is_empty() && !anchors(&page).contains(anchor) {
                broken.push(format!("{path}: {link}"));
            }
        }
    }
    assert_eq!(broken, Vec::<String>::new());
}
