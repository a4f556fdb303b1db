//! Parts of commands that people copy into a shell. A value is one word whatever it contains.

/// A text as one word.
pub fn shell_word(text: &str) -> String {
    shlex::Quoter::new().allow_nul(true).quote(text).expect("only a NUL could be refused").into_owned()
}

/// An option with its value, which is never read as another option.
pub fn shell_option(name: &str, value: &str) -> String {
    let separator = if value.starts_with('-') { '=' } else { ' ' };
    format!("--{name}{separator}{}", shell_word(value))
}

/// The last argument of a command, which is never read as an option.
pub fn shell_argument(value: &str) -> String {
    shell_arguments(&[value])
}

/// The same for several arguments.
pub fn shell_arguments(values: &[&str]) -> String {
    let end_of_options = if values.iter().any(|value| value.starts_with('-')) { "-- " } else { "" };
    format!("{end_of_options}{}", Vec::from_iter(values.iter().map(|value| shell_word(value))).join(" "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_is_one_word_and_never_an_option() {
        let words = ["specs/a-1.md", "", "#7", "it's  $HOME/"].map(shell_word);
        assert_eq!(words, ["specs/a-1.md", "''", "'#7'", r#""it's  "'$HOME/'"#]);
        assert_eq!(["a b", "-a"].map(|value| shell_option("prefix", value)), ["--prefix 'a b'", "--prefix=-a"]);
        assert_eq!(["a b", "-a"].map(shell_argument), ["'a b'", "-- -a"]);
    }
}
