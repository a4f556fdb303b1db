//! The manual has a complete index, and names real tests for its guarantees.

use std::fs;

use plimsoll_tidy::{root, tracked};

const INDEX: &str = "docs/README.md";

fn read(path: &str) -> String {
    fs::read_to_string(root().join(path)).unwrap_or_else(|error| panic!("{path}: {error}"))
}

fn pages() -> Vec<String> {
    tracked(&["md"]).into_iter().filter(|page| page.starts_with("docs/")).collect()
}

/// The files that a text in this folder links to.
fn linked_files(folder: &str, text: &str) -> Vec<String> {
    let targets = text.split("](").skip(1).filter_map(|rest| rest.split([')', '#']).next());
    targets.map(|target| format!("{folder}/{target}")).collect()
}

/// Whether Rust or JavaScript source has a test of this name.
fn has_test(source: &str, name: &str) -> bool {
    let lines: Vec<&str> = source.lines().map(str::trim).collect();
    let signature = format!("fn {name}(");
    let is_attribute = |line: &str| line == "#[test]" || line.starts_with("#[tokio::test");
    let is_in_rust = lines.windows(2).any(|pair| is_attribute(pair[0]) && pair[1].contains(&signature));
    // A macro makes one test for each engine from the functions that it lists.
    let is_listed = source.contains(&format!("\n{signature}engine: &str)")) && lines.contains(&&*format!("{name},"));
    is_in_rust || is_listed || source.contains(&format!("\ntest(\"{name}\","))
}

#[test]
fn a_helper_or_a_longer_name_is_not_taken_for_a_test() {
    assert!(has_test("#[test]\nfn holds() {}\n", "holds"));
    assert!(has_test("\ntest(\"it holds\", () => {});\n", "it holds"));
    assert!(has_test("\nfn holds(engine: &str) {}\nwith_each_engine!(\n    holds,\n);\n", "holds"));
    assert!(!has_test("\nfn holds(engine: &str) {}\n", "holds"));
    assert!(!has_test("\nfn holds() {}\n", "holds"));
    assert!(!has_test("#[test]\nfn holds_often() {}\n", "holds"));
}

#[test]
fn every_guarantee_names_a_test_that_exists() {
    let page = read("docs/guarantees.md");
    let rows: Vec<&str> = page.lines().filter(|line| line.starts_with("| ") && !line.ends_with("| Test |")).collect();
    assert!(!rows.is_empty());
    let mut missing = Vec::new();
    for row in rows {
        let (_, tests) = row.rsplit_once(" | ").unwrap();
        assert!(tests.starts_with("[`"), "this guarantee names no test: {row}");
        for link in tests.split("[`").skip(1) {
            let (name, rest) = link.split_once("`](../").unwrap();
            let (path, _) = rest.split_once(')').unwrap();
            if !has_test(&read(path), name) {
                missing.push(format!("{path}: {name}"));
            }
        }
    }
    assert_eq!(missing, Vec::<String>::new());
}

/// The decisions have an index of their own.
#[test]
fn every_page_is_in_the_index() {
    let mut listed = linked_files("docs", &read(INDEX));
    listed.extend(linked_files("docs/decisions", &read("docs/decisions/README.md")));
    let missing: Vec<String> = pages().into_iter().filter(|page| page != INDEX && !listed.contains(page)).collect();
    assert_eq!(missing, Vec::<String>::new());
}

/// A pasted comment is passed on as arguments, and in `$token:read`, the `:r` modifies the variable.
fn is_misread_by_zsh(command: &str) -> bool {
    let has_modifier = |variable: &str| {
        let after_name = variable.trim_start_matches(|letter: char| letter.is_alphanumeric() || letter == '_');
        after_name.strip_prefix(':').is_some_and(|rest| rest.starts_with(char::is_alphabetic))
    };
    command.split_whitespace().any(|word| word == "#") || command.split('$').skip(1).any(has_modifier)
}

/// A block that begins with a comment is a script to save, and not to paste.
fn commands_misread_by_zsh(page: &str) -> Vec<&str> {
    let mut commands = Vec::new();
    for block in page.split("```").skip(1).step_by(2) {
        let (language, body) = block.split_once('\n').unwrap_or_default();
        let lines = body.lines().map(str::trim_start);
        match language {
            "sh" if !body.starts_with('#') => commands.extend(lines),
            "console" => commands.extend(lines.filter_map(|line| line.strip_prefix("$ "))),
            _ => {}
        }
    }
    commands.retain(|command| is_misread_by_zsh(command));
    commands
}

#[test]
fn a_comment_is_found_in_a_command_but_not_in_its_output_or_in_a_script() {
    let page = "```console\n$ where web#5 # why\n# 5\n```\n```sh\n#!/bin/sh\ntrue # fine\n```\n```sh\na\n# b\n```";
    assert_eq!(commands_misread_by_zsh(page), ["where web#5 # why", "# b"]);
    assert!(is_misread_by_zsh("echo $token:read") && !is_misread_by_zsh("echo ${token}:read $image:0.1"));
}

/// zsh is the shell of macOS.
#[test]
fn the_commands_of_the_manual_can_be_pasted_into_zsh() {
    let mut found = Vec::new();
    for page in tracked(&["md"]) {
        found.extend(commands_misread_by_zsh(&read(&page)).into_iter().map(|command| format!("{page}: {command}")));
    }
    assert!(found.is_empty(), "{found:#?}");
}
