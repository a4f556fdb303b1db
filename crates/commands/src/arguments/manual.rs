//! Checks that the manual and the examples of `--help` show only commands and options that exist.

use std::fs;
use std::path::{Path, PathBuf};

use clap::error::{ContextKind, ErrorKind};
use shlex::Shlex;

use super::command;

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");

/// It shows the commands of other releases too.
const UPGRADE_PAGE: &str = "docs/operate/upgrade.md";

/// What stands before the name of the program in a command, unless that begins the line.
const OPENERS: [&str; 8] = ["`", "$", "$(", "|", "&&", ";", "run:", "npx"];

fn pages(path: PathBuf) -> Vec<PathBuf> {
    if path.is_dir() {
        return fs::read_dir(path).unwrap().flat_map(|entry| pages(entry.unwrap().path())).collect();
    }
    Vec::from_iter(path.extension().is_some_and(|extension| extension == "md").then_some(path))
}

/// The words of each command in a text, up to a pipe or a redirection.
fn commands(text: &str) -> Vec<Vec<String>> {
    let mut found = Vec::new();
    for line in text.replace("\\\n", " ").lines() {
        for (start, _) in line.match_indices("plimsoll ") {
            let (before, rest) = line.split_at(start);
            let before = before.trim();
            if before.is_empty() || OPENERS.iter().any(|opener| before.ends_with(opener)) {
                let words = Shlex::new(rest.split(['`', ')', ';']).next().unwrap());
                let is_argument = |word: &String| !word.trim_start_matches('2').starts_with(['|', '&', '<', '>', '…']);
                found.push(words.take_while(is_argument).collect());
            }
        }
    }
    found
}

/// Other errors do not count, because the manual has placeholders for values, and names commands without their arguments.
fn is_unknown(root: &mut clap::Command, words: &[String]) -> bool {
    let Err(error) = root.try_get_matches_from_mut(words) else { return false };
    match error.get(ContextKind::InvalidSubcommand) {
        // A word in capitals is a placeholder, as in `plimsoll help COMMAND`.
        Some(name) if error.kind() == ErrorKind::InvalidSubcommand => name.to_string().contains(char::is_lowercase),
        _ => error.kind() == ErrorKind::UnknownArgument,
    }
}

#[test]
fn an_unknown_command_or_option_is_found() {
    let text = "Run `plimsoll push dist` or `plimsoll packages push`.\n$ plimsoll list \\\n --al | wc -l\nplimsoll set a 'b c' > d";
    let mut root = command();
    let unknown = Vec::from_iter(commands(text).iter().map(|words| is_unknown(&mut root, words)));
    assert_eq!(unknown, [true, false, true, false]);
}

#[test]
fn the_commands_and_options_of_the_manual_exist() {
    let mut root = command();
    let (mut count, mut unknown) = (0, Vec::new());
    let all = ["README.md", "docs"].into_iter().flat_map(|path| pages(Path::new(ROOT).join(path)));
    for page in all.filter(|page| !page.ends_with(UPGRADE_PAGE)) {
        for words in commands(&fs::read_to_string(&page).unwrap()) {
            count += 1;
            if is_unknown(&mut root, &words) {
                unknown.push(format!("{}: {}", page.display(), words.join(" ")));
            }
        }
    }
    assert!(count > 300, "{count}");
    assert!(unknown.is_empty(), "{unknown:#?}");
}

#[test]
fn the_commands_and_options_of_the_examples_exist() {
    let mut root = command();
    let mut pending = vec![command()];
    while let Some(next) = pending.pop() {
        let examples = next.get_after_help().map(ToString::to_string).unwrap_or_default();
        for words in commands(&examples) {
            assert!(!is_unknown(&mut root, &words), "{}", words.join(" "));
        }
        pending.extend(next.get_subcommands().cloned());
    }
}
