//! Hints for commands that users know from other programs, and that have another name here.

use clap::builder::StyledStr;
use clap::error::{ContextKind, ContextValue, ErrorKind};

/// If the error is about a commonly guessed command, names the right one instead of those with a similar spelling.
pub(super) fn with_hint(mut error: clap::Error) -> clap::Error {
    let hint = match (error.kind(), error.get(ContextKind::InvalidSubcommand)) {
        (ErrorKind::InvalidSubcommand, Some(ContextValue::String(guess))) => hint_for(guess),
        _ => None,
    };
    if let Some(hint) = hint {
        error.remove(ContextKind::SuggestedSubcommand);
        error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![StyledStr::from(hint)]));
    }
    error
}

fn hint_for(guess: &str) -> Option<&'static str> {
    Some(match guess {
        "cert" | "certs" | "certificate" | "certificates" => {
            "`plimsoll cluster key` secures the traffic between nodes, and `plimsoll cluster tls` creates certificates"
        }
        "config" => "`plimsoll serve --check` validates the configuration of a node",
        "sim" | "simulate" => "the simulator is a separate program, plimsoll-sim",
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn message(guess: &str) -> String {
        let command = clap::Command::new("plimsoll").subcommand(clap::Command::new("set"));
        with_hint(command.try_get_matches_from(["plimsoll", guess, "check"]).unwrap_err()).to_string()
    }

    #[test]
    fn a_guessed_command_is_pointed_to_the_right_one() {
        for (guess, hint) in [("cert", "cluster key"), ("config", "serve --check"), ("sim", "plimsoll-sim")] {
            let message = message(guess);
            assert!(message.contains(hint) && !message.contains("similar"), "{message}");
        }
    }

    #[test]
    fn a_typo_keeps_its_suggestion() {
        assert!(message("sett").contains("'set'"));
    }
}
