//! Refuses a key or a token in an argument that does not take one, before anything can print it, log it or look it up as a name.

use clap::error::{ContextKind, ErrorKind};
use clap::parser::ValueSource;
use clap::{Arg, ArgMatches, Command, Error};
use plimsoll_node::secret_forms::misplaced;

/// `--token`, the argument of `tokens revoke`, and the command lines of other programs.
const TAKE_SECRETS: [&str; 4] = ["token", "name_or_id", "command", "analyze"];

pub(super) fn refuse(command: &Command, matches: &ArgMatches) -> Result<(), Error> {
    for argument in command.get_arguments().filter(|argument| !takes_secret(argument)) {
        let id = argument.get_id().as_str();
        let mut values = matches.try_get_raw(id).ok().flatten().into_iter().flatten();
        if let Some(rule) = values.find_map(|value| misplaced(&value.to_string_lossy())) {
            let variable = argument.get_env().filter(|_| matches.value_source(id) == Some(ValueSource::EnvVariable));
            let name = variable.map_or_else(|| argument.to_string(), |name| name.display().to_string());
            return Err(refusal(&name, rule));
        }
    }
    let below = matches.subcommand().and_then(|(name, matches)| Some((command.find_subcommand(name)?, matches)));
    below.map_or(Ok(()), |(command, matches)| refuse(command, matches))
}

/// Replaces an error of the parser that repeats a secret. So does the help, which shows the values of variables.
pub(super) fn hide(error: Error) -> Error {
    let Some(rule) = misplaced(&error.to_string()) else { return error };
    let name = error.get(ContextKind::InvalidArg).map(ToString::to_string).filter(|name| misplaced(name).is_none());
    refusal(name.as_deref().unwrap_or("an argument or a PLIMSOLL_ variable"), rule)
}

fn takes_secret(argument: &Arg) -> bool {
    TAKE_SECRETS.contains(&argument.get_id().as_str())
}

fn refusal(name: &str, rule: &str) -> Error {
    Error::raw(ErrorKind::ValueValidation, format!("{name} {rule}\n"))
}

#[cfg(test)]
mod tests {
    use plimsoll_test_size::small_or_full;

    use super::*;
    use crate::arguments::{command, parse};

    const DIGITS: &str = "0123456789abcdef0123456789abcdef0123456789abcdef";

    /// A command line for each argument of each command, with a secret in that argument.
    fn lines(command: &Command, start: &str, secret: &str) -> Vec<String> {
        let start = format!("{start} {}", command.get_name());
        let word = |argument: &Arg, value: &str| {
            argument.get_long().map_or_else(|| value.to_owned(), |long| format!("--{long}={value}"))
        };
        let mut found = Vec::new();
        for wrong in command.get_arguments().filter(|argument| !takes_secret(argument)) {
            let given = command.get_arguments().filter(|argument| *argument == wrong || argument.is_required_set());
            let words =
                Vec::from_iter(given.map(|argument| word(argument, if argument == wrong { secret } else { "a" })));
            found.push(format!("{start} {}", words.join(" ")));
        }
        found.extend(command.get_subcommands().flat_map(|below| lines(below, &start, secret)));
        found
    }

    #[test]
    fn no_argument_of_any_command_accepts_or_repeats_a_secret() {
        let lines = lines(&command(), "", &format!("plimsoll_key_{DIGITS}"));
        assert!(lines.len() > 300, "{}", lines.len());
        for line in lines.iter().step_by(small_or_full(10, 1)) {
            let error =
                parse(line.split_whitespace()).err().unwrap_or_else(|| panic!("{line} is accepted")).to_string();
            assert!(!error.contains(&DIGITS[..12]), "{line}: {error}");
        }
    }

    #[test]
    fn a_token_is_accepted_where_it_belongs() {
        for start in ["list --token", "tokens revoke", "dev run -- curl --oauth2-bearer"] {
            let line = format!("plimsoll {start} plimsoll_0123456789abcdef_{DIGITS}");
            assert!(parse(line.split_whitespace()).is_ok(), "{line}");
        }
    }
}
