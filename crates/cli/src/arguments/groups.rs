//! The commands in groups, as `--help` and the manual list them.
//!
//! clap has no headings for commands, so the list is part of the template of the help. It is made of the commands themselves; a test has
//! each of them in one group.

use std::fmt::Write as _;

use clap::parser::ValueSource;
use clap::{CommandFactory as _, FromArgMatches as _};

use super::Arguments;

/// The names of the commands, under the headings of `--help`.
pub(super) const GROUPS: &[(&str, &[&str])] = &[
    ("Try it", &["dev"]),
    ("Changes and environments", &["where", "compare", "repositories", "deployed", "environments", "environment"]),
    (
        "Statuses",
        &[
            "track", "set", "post", "get", "list", "cursor", "watch", "history", "explain", "delete", "undelete",
            "import", "mirror",
        ],
    ),
    ("Directives", &["directive"]),
    ("Packages", &["push", "pull", "packages", "package", "manifest"]),
    ("Validation", &["validation"]),
    ("Run a node", &["serve", "tls", "backup", "restore", "migrate", "export"]),
    ("Cluster", &["status", "members", "leave", "forget", "ledger", "events"]),
    ("More", &["bench", "completions", "man"]),
];

/// The whole command line, with its commands in groups.
pub(crate) fn command() -> clap::Command {
    let command = Arguments::command();
    let template = template(&command);
    command.help_template(template)
}

/// Reads the arguments of the process.
pub(crate) fn parse() -> Result<Arguments, clap::Error> {
    let matches = command().try_get_matches()?;
    let mut arguments = Arguments::from_arg_matches(&matches).map_err(|error| error.format(&mut command()))?;
    let is_option = |name| matches.value_source(name) == Some(ValueSource::CommandLine);
    if is_option("token") && !is_option("token_file") {
        arguments.global.token_file = None;
    }
    Ok(arguments)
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

    #[test]
    fn each_command_is_in_one_group() {
        let command = command();
        let mut commands: Vec<&str> = command.get_subcommands().map(clap::Command::get_name).collect();
        let mut listed: Vec<&str> = GROUPS.iter().flat_map(|(_, names)| *names).copied().collect();
        commands.sort_unstable();
        listed.sort_unstable();
        assert_eq!(listed, commands);
    }

    #[test]
    fn the_help_has_a_line_for_each_command() {
        let (short, long) = (command().render_help().to_string(), command().render_long_help().to_string());
        for help in [short, long] {
            assert!(help.starts_with("Plimsoll stores"), "{help}");
            assert!(help.contains("\nCluster:\n  status        Show a node"), "{help}");
            assert!(help.contains("--url <URL>") && help.contains("Exit codes:"), "{help}");
            assert!(help.lines().all(|line| line.chars().count() <= 100), "{help}");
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
