//! Reads the command line, and arranges the commands in its help.
//!
//! clap has no headings for commands, so their list is part of the template of the help.

use std::ffi::OsString;
use std::fmt::Write as _;

use clap::error::ErrorKind;
use clap::parser::ValueSource;
use clap::{Arg, ArgMatches, CommandFactory as _, FromArgMatches as _};

use super::{Arguments, Command, guesses, secrets};
use crate::options::Global;

/// The names of the commands, under the headings of `--help`.
pub(super) const GROUPS: &[(&str, &[&str])] = &[
    ("Try it", &["dev"]),
    ("Read and write statuses", &["track", "set", "list", "get", "history", "artifacts"]),
    ("Run a cluster", &["serve", "status", "cluster", "tokens", "backup", "restore"]),
    (
        "Follow changes to production",
        &["where", "compare", "deployed", "environments", "repositories", "validation", "packages", "directives"],
    ),
    ("More", &["completions", "man"]),
];

const GLOBAL_OPTIONS: &str = "For --url, --token, --output and the other global options, see `plimsoll --help`.";

/// The whole command line, as completions and manual pages show it.
pub(crate) fn command() -> clap::Command {
    let root = Arguments::command();
    let template = template(&root);
    root.help_template(template)
}

/// The same, but the help of each command only points to the global options.
fn command_with_short_help() -> clap::Command {
    let root = command();
    let is_global = |option: &&Arg| option.is_global_set();
    let hidden: Vec<Arg> = root.get_arguments().filter(is_global).map(|option| option.clone().hide(true)).collect();
    root.mut_subcommands(|command| {
        // clap hands a global option down only to a command that lacks its id, as `where` has its own `timeout`.
        let is_missing = |option: &&Arg| command.get_arguments().all(|own| own.get_id() != option.get_id());
        let missing: Vec<Arg> = hidden.iter().filter(is_missing).cloned().collect();
        point_to_global_options(command.args(missing))
    })
}

fn point_to_global_options(command: clap::Command) -> clap::Command {
    let after_help = match command.get_after_help() {
        Some(examples) => format!("{examples}\n\n{GLOBAL_OPTIONS}"),
        None => GLOBAL_OPTIONS.to_owned(),
    };
    command.after_help(after_help).mut_subcommands(point_to_global_options)
}

/// Reads a command line, which begins with the name of the program.
pub(crate) fn parse(line: impl IntoIterator<Item = impl Into<OsString> + Clone>) -> Result<Arguments, clap::Error> {
    let mut root = command_with_short_help();
    let matches = root.try_get_matches_from_mut(line).map_err(guesses::with_hint).map_err(secrets::hide)?;
    secrets::refuse(&root, &matches)?;
    refuse_options_before_verb(&mut root, &matches)?;
    let mut global = Global::from_arg_matches(&matches).map_err(|error| error.format(&mut root))?;
    let is_option = |name| matches.value_source(name) == Some(ValueSource::CommandLine);
    if is_option("token") && !is_option("token_file") {
        global.token_file = None;
    }
    // An option overrides a variable here, too.
    if is_option("cluster_key_file") && !is_option("token") && !is_option("token_file") {
        global.token = None;
        global.token_file = None;
    }
    let command = Command::from_arg_matches(&matches).map_err(|error| error.format(&mut root))?;
    Ok(Arguments { global, command })
}

/// `packages` alone lists, with options of its own. In `packages --name site list` they would be ignored.
fn refuse_options_before_verb(root: &mut clap::Command, matches: &ArgMatches) -> Result<(), clap::Error> {
    let Some((name, below)) = matches.subcommand() else { return Ok(()) };
    let (Some(verb), Some(noun)) = (below.subcommand_name(), root.find_subcommand_mut(name)) else { return Ok(()) };
    let own = noun.get_arguments().filter(|option| !option.is_global_set() && option.get_id() != "help");
    let mut given = own.filter(|option| below.value_source(option.get_id().as_str()) == Some(ValueSource::CommandLine));
    let Some(option) = given.next().map(ToString::to_string) else { return Ok(()) };
    drop(given);
    Err(noun.error(ErrorKind::ArgumentConflict, format!("'{option}' cannot stand before '{verb}'")))
}

fn template(command: &clap::Command) -> String {
    let header = command.get_styles().get_header();
    let literal = command.get_styles().get_literal();
    let mut template = "{about-with-newline}\n{usage-heading} {usage}\n".to_owned();
    for (heading, names) in GROUPS {
        template.push_str(&format!("\n{header}{heading}:{header:#}\n"));
        for name in *names {
            let about = command.find_subcommand(name).and_then(clap::Command::get_about);
            let about = about.map(ToString::to_string).unwrap_or_default();
            // Writing to a string cannot fail.
            let _ = writeln!(template, "  {literal}{name:<12}{literal:#}  {about}");
        }
    }
    template.push_str("\nFor the options and examples of a command, run `plimsoll help COMMAND`.\n");
    template + &format!("\n{header}Options:{header:#}\n{{options}}{{after-help}}")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parsed(line: &str) -> Result<String, clap::Error> {
        parse(format!("plimsoll {line}").split(' ')).map(|arguments| format!("{arguments:?}"))
    }

    #[test]
    fn the_help_lists_23_commands_or_fewer_and_each_is_in_one_group() {
        let command = command();
        let mut shown: Vec<&str> = command.get_subcommands().map(clap::Command::get_name).collect();
        let mut listed: Vec<&str> = GROUPS.iter().flat_map(|(_, names)| *names).copied().collect();
        shown.sort_unstable();
        listed.sort_unstable();
        assert_eq!(listed, shown);
        assert!(listed.len() <= 23);
    }

    #[test]
    fn the_help_has_a_line_for_each_command() {
        // Otherwise clap wraps at the width of the terminal that runs the test.
        let mut command = command().term_width(100);
        let (short, long) = (command.render_help().to_string(), command.render_long_help().to_string());
        for help in [short, long] {
            assert!(help.starts_with("A multi-region store"), "{help}");
            assert!(help.contains("\nRun a cluster:\n  serve         Run a node"), "{help}");
            assert!(help.contains("--url <URL>") && help.contains("Exit codes:"), "{help}");
            assert!(help.lines().all(|line| line.chars().count() <= 100), "{help}");
        }
    }

    #[test]
    fn the_help_of_a_command_only_points_to_the_global_options() {
        command_with_short_help().debug_assert();
        for line in ["list --help", "cluster ledger init --help", "help artifacts post"] {
            let help = parsed(line).unwrap_err().to_string();
            assert!(help.contains(GLOBAL_OPTIONS) && !help.contains("--token-file"), "{help}");
        }
    }

    #[test]
    fn global_options_may_stand_anywhere_around_a_noun() {
        let expected = parsed("--url http://a cluster members").unwrap();
        assert!(expected.contains("http://a"));
        for line in ["cluster --url http://a members", "cluster members --url http://a"] {
            assert_eq!(parsed(line).unwrap(), expected, "{line}");
        }
    }

    #[test]
    fn an_option_of_a_bare_noun_is_refused_before_a_verb() {
        assert!(parsed("packages --url http://a list --name site").is_ok());
        for line in ["packages --name site list", "environments --all get staging", "dev --nodes 2 heal"] {
            assert!(parsed(line).unwrap_err().to_string().contains("cannot stand before"), "{line}");
        }
    }

    #[test]
    fn each_command_has_an_example() {
        fn check(command: &clap::Command) {
            let is_group = command.has_subcommands();
            let example = command.get_after_help().map(ToString::to_string).unwrap_or_default();
            assert!(is_group || example.contains("plimsoll "), "{}", command.get_name());
            command.get_subcommands().for_each(check);
        }
        check(&command());
    }
}
