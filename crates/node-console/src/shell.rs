//! Commands that people paste into a shell. A value is one word whatever it contains, and is never read as an option.

pub(crate) struct Command(String);

impl Command {
    pub(crate) fn new(subcommand: &str) -> Self {
        Self(format!("plimsoll {subcommand}"))
    }

    /// Without a value, the option is left out.
    pub(crate) fn option(self, name: &str, value: Option<&str>) -> Self {
        match value {
            None => self,
            Some(value) if value.starts_with('-') => Self(format!("{} --{name}={}", self.0, quoted(value))),
            Some(value) if is_plain(value) => Self(format!("{} --{name} {value}", self.0)),
            Some(value) => Self(format!("{} --{name} {}", self.0, quoted(value))),
        }
    }

    /// No option can follow it.
    pub(crate) fn argument(self, value: &str) -> Self {
        if is_plain(value) {
            Self(format!("{} {value}", self.0))
        } else {
            Self(format!("{} -- {}", self.0, quoted(value)))
        }
    }

    pub(crate) fn text(&self) -> &str {
        &self.0
    }
}

fn is_plain(value: &str) -> bool {
    !value.starts_with('-') && value.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"/._-:".contains(&byte))
}

fn quoted(value: &str) -> String {
    format!("'{}'", value.replace('\'', r"'\''"))
}
