//! Commands that people paste into a shell. A value is one word whatever it contains, and is never read as an option.

use plimsoll_domain::shell::{shell_arguments, shell_option};

pub(crate) struct Command(String);

impl Command {
    pub(crate) fn new(subcommand: &str) -> Self {
        Self(format!("plimsoll {subcommand}"))
    }

    /// Without a value, the option is left out.
    pub(crate) fn option(self, name: &str, value: Option<&str>) -> Self {
        match value {
            None => self,
            Some(value) => Self(format!("{} {}", self.0, shell_option(name, value))),
        }
    }

    /// No option can follow them.
    pub(crate) fn arguments(self, values: &[&str]) -> Self {
        Self(format!("{} {}", self.0, shell_arguments(values)))
    }

    pub(crate) fn text(&self) -> &str {
        &self.0
    }
}
