//! `docs/reference/commands.md`: written from the commands themselves, by `cargo tidy-up`.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::{env, fs};

use clap::{Arg, Command};

use super::command;
use super::groups::GROUPS;
use crate::options::GLOBAL;

const PAGE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference/commands.md");

const INTRODUCTION: &str = "# Commands\n\nWritten from the source by `cargo tidy-up`. \
    This page lists the commands and their arguments.\n\
    `plimsoll help COMMAND` also explains what a command does and how it exits, and has examples.\n";

/// The commands whose subcommands the page leaves out, and what it says instead. `dev run` stays.
const ABRIDGED: [(&str, &str); 2] = [
    (
        "dev",
        "Apart from `run`, its subcommands are for tests, and [inject faults](../guides/simulation.md#inject-faults).",
    ),
    ("bench", "`plimsoll help cluster bench` lists its subcommands."),
];

#[test]
fn golden_command_reference() {
    let page = reference();
    if env::var("PLIMSOLL_GOLDEN").is_ok_and(|mode| mode == "write") {
        fs::write(PAGE, &page).unwrap();
    }
    let expected = fs::read_to_string(PAGE).unwrap();
    assert!(expected == page, "docs/reference/commands.md is out of date: run `cargo tidy-up`");
}

fn reference() -> String {
    let mut root = command();
    // Gives each command its full name.
    root.build();
    let shared = shared_options(&root);
    let mut page = INTRODUCTION.to_owned();
    for (heading, names) in GROUPS {
        write!(page, "\n## {heading}\n").unwrap();
        for name in *names {
            describe("###", root.find_subcommand(name).unwrap(), &shared, &mut page);
        }
    }
    write!(page, "\n## Shared options\n\nThe commands above say which of these they have.\n\n").unwrap();
    page.push_str(&table(&Vec::from_iter(shared.into_values())));
    let global: Vec<Arg> = root.get_arguments().filter(|arg| arg.get_help_heading() == Some(GLOBAL)).cloned().collect();
    write!(page, "\n## {GLOBAL}\n\nEvery command has these options.\n\n").unwrap();
    page.push_str(&table(&global));
    let after = root.get_after_help().unwrap().to_string();
    let codes = after.lines().skip(1).map(|line| line.trim().split_once("  ").unwrap());
    page.push_str("\n## Exit codes\n\n| Code | Meaning |\n|---|---|\n");
    codes.for_each(|(code, meaning)| writeln!(page, "| {code} | {meaning} |").unwrap());
    page
}

/// An option is listed as shared if at least this many commands have the same description for it.
const SHARED_MIN: usize = 3;

/// By their long names.
type SharedOptions = BTreeMap<String, Arg>;

/// If one name has several meanings, only the most common one is shared.
fn shared_options(root: &Command) -> SharedOptions {
    let mut commands = Vec::from_iter(subcommands(root));
    let mut uses: BTreeMap<String, (usize, Arg)> = BTreeMap::new();
    while let Some(command) = commands.pop() {
        commands.extend(subcommands(command));
        for arg in arguments(command) {
            uses.entry(row(&arg)).or_insert((0, arg)).0 += 1;
        }
    }
    let mut common = Vec::from_iter(uses.into_values().filter(|(count, _)| *count >= SHARED_MIN));
    common.sort_by_key(|(count, _)| *count);
    common.into_iter().filter_map(|(_, arg)| Some((arg.get_long()?.to_owned(), arg))).collect()
}

fn subcommands(command: &Command) -> impl Iterator<Item = &Command> {
    let is_whole = abridgement(command).is_none();
    command.get_subcommands().filter(move |own| own.get_name() != "help" && (is_whole || own.get_name() == "run"))
}

fn abridgement(command: &Command) -> Option<&'static str> {
    ABRIDGED.into_iter().find(|(name, _)| *name == command.get_name()).map(|(_, text)| text)
}

fn arguments(command: &Command) -> impl Iterator<Item = Arg> {
    command.get_arguments().filter(|arg| !is_setting(arg) && !is_built_in(arg)).cloned()
}

/// A command, and each of its subcommands.
fn describe(level: &str, command: &Command, shared: &SharedOptions, page: &mut String) {
    title(level, command, page);
    if command.get_after_help().is_some() {
        usage(command, shared, page);
    }
    if let Some(text) = abridgement(command) {
        writeln!(page, "\n{text}").unwrap();
    }
    for subcommand in subcommands(command) {
        describe("####", subcommand, shared, page);
    }
}

fn title(level: &str, command: &Command, page: &mut String) {
    let summary = escaped(&sentence(&command.get_about().unwrap().to_string()));
    write!(page, "\n{level} `{}`\n\n{summary}\n", command.get_bin_name().unwrap()).unwrap();
}

/// The arguments of a command.
fn usage(command: &Command, shared: &SharedOptions, page: &mut String) {
    let is_shared =
        |arg: &Arg| arg.get_long().and_then(|name| shared.get(name)).is_some_and(|known| row(known) == row(arg));
    let (named, own): (Vec<Arg>, Vec<Arg>) = arguments(command).partition(is_shared);
    if !own.is_empty() {
        write!(page, "\n{}", table(&own)).unwrap();
    }
    if !named.is_empty() {
        let names = Vec::from_iter(named.iter().map(|arg| format!("`--{}`", arg.get_long().unwrap())));
        writeln!(page, "\n[Shared options](#shared-options): {}.", names.join(", ")).unwrap();
    }
    if command.get_arguments().any(|arg| is_setting(arg) && !arg.is_global_set()) {
        page.push_str("\nAll other options are settings: see [Settings](settings.md).\n");
    }
}

/// The page of the configuration has the settings.
fn is_setting(arg: &Arg) -> bool {
    arg.get_help_heading().is_some()
}

fn is_built_in(arg: &Arg) -> bool {
    matches!(arg.get_id().as_str(), "help" | "version")
}

fn table(arguments: &[Arg]) -> String {
    "| Argument | Meaning |\n|---|---|\n".to_owned() + &arguments.iter().map(row).collect::<String>()
}

fn row(arg: &Arg) -> String {
    let help = arg.get_long_help().or(arg.get_help()).unwrap().to_string();
    let mut meaning = escaped(&sentence(&help.split_whitespace().collect::<Vec<_>>().join(" ")));
    if arg.get_action().takes_values() {
        let values = arg.get_possible_values();
        let values: Vec<String> =
            values.iter().filter(|value| !value.is_hide_set()).map(|value| format!("`{}`", value.get_name())).collect();
        if !values.is_empty() {
            write!(meaning, " Values: {}.", values.join(", ")).unwrap();
        }
        let defaults: Vec<&str> = arg.get_default_values().iter().map(|value| value.to_str().unwrap()).collect();
        if !defaults.is_empty() {
            write!(meaning, " Default: `{}`.", defaults.join(",")).unwrap();
        }
    }
    if let Some(variable) = arg.get_env() {
        write!(meaning, " Variable: `{}`.", variable.to_str().unwrap()).unwrap();
    }
    format!("| `{}` | {meaning} |\n", arg.to_string().replace('|', "\\|"))
}

/// clap takes the last full stop away.
fn sentence(text: &str) -> String {
    format!("{}.", text.trim_end_matches('.'))
}

/// A text in which Markdown would take signs for its own.
fn escaped(text: &str) -> String {
    let outside = |part: &str| part.replace('<', "&lt;").replace('*', "\\*").replace('|', "\\|");
    text.split('`')
        .enumerate()
        .map(|(at, part)| if at % 2 == 0 { outside(part) } else { format!("`{part}`") })
        .collect()
}
