//! The one place that writes to standard output and standard error.
//!
//! A pipe whose reader has left ends a command quietly: `plimsoll list --all | head` is not an error. Text from users is shown with escapes
//! for control characters, so that it cannot steer a terminal: see [`lines`].

pub(crate) mod age;
mod lines;
pub(crate) mod pagination;
pub(crate) mod table;

use std::collections::BTreeSet;
use std::io::{self, BufWriter, IsTerminal as _, Write};
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use clap::ValueEnum;
use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use parking_lot::Mutex;
use plimsoll_client::{Retry, Switch, SwitchReason};
pub(crate) use plimsoll_domain::shell::{shell_argument, shell_option, shell_word};
use serde::Serialize;

pub(crate) use self::lines::{Lines, one_line};
use self::lines::{plain, plain_json};
use crate::failure::Failure;
use crate::streams;

/// How answers and errors are written.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Format {
    /// Text for people.
    Text,
    /// JSON for programs: results as the API returns them, errors as problem documents.
    Json,
}

/// Writes answers to one stream and everything else to another.
pub(crate) struct Printer {
    /// Whether people see the answers as they are written.
    is_terminal: bool,
    answers: Box<dyn Write>,
    notices: Notices,
}

/// Clears a terminal, and goes to its first line (ECMA-48, ED and CUP).
const CLEAR: &[u8] = b"\x1b[2J\x1b[H";

/// A command that takes longer because of a failure says so.
const SILENCE_MAX: Duration = Duration::from_secs(2);

/// Writes to the error output, also while a command waits for an answer.
#[derive(Clone)]
pub(crate) struct Notices {
    format: Format,
    is_terminal: bool,
    stream: Arc<Mutex<Remarks>>,
}

struct Remarks {
    stream: Box<dyn Write + Send>,
    /// What is drawn on the same terminal.
    bar: Option<ProgressBar>,
    /// Why the command waits, as far as it has said so.
    waits: BTreeSet<String>,
}

impl Notices {
    /// Tells that the client goes on at another node, where one has failed.
    pub(crate) fn switched(&self, switch: &Switch) {
        let Switch { from, to, reason } = switch;
        if *reason != SwitchReason::Nearer {
            self.remark(format!("plimsoll: {from}: {reason}; switching to {to}"));
        }
    }

    /// Tells what the command waits for. Each reason is told once.
    pub(crate) fn retries(&self, retry: &Retry) {
        let reason = format!("{}: {}", retry.url, retry.detail);
        let is_new = || self.remarks(|remarks| remarks.waits.insert(reason.clone()));
        if self.format == Format::Text && retry.elapsed >= SILENCE_MAX && is_new() {
            self.remark(format!("plimsoll: {reason}; trying again"));
        }
    }

    /// Passes on a piece of another program's output: as it is for files, and without control characters for a terminal.
    pub(crate) fn echo(&self, output: &str) {
        let text = match self.format {
            Format::Json => plain_json(&format!("{}\n", serde_json::json!({"output": output}))),
            Format::Text if self.is_terminal => plain(output),
            Format::Text => output.to_owned(),
        };
        self.remarks(|remarks| drop(remarks.stream.write_all(text.as_bytes())));
    }

    fn remarks<Told>(&self, tell: impl FnOnce(&mut Remarks) -> Told) -> Told {
        tell(&mut self.stream.lock())
    }

    /// Writes a remark for people; programs get none.
    pub(crate) fn remark(&self, text: impl Into<Lines>) {
        if self.format == Format::Text {
            self.write(&text.into().to_string());
        }
    }

    /// Writes a remark for people, or its value for programs.
    pub(crate) fn remark_or<Text: Into<Lines>>(&self, value: &impl Serialize, text: impl FnOnce() -> Text) {
        match (self.format, serde_json::to_string(value)) {
            (Format::Json, Ok(line)) => self.write(&plain_json(&line)),
            _ => self.remark(text()),
        }
    }

    /// Errors are ignored: there is no other stream to report them on.
    fn write(&self, line: &str) {
        self.remarks(|Remarks { stream, bar, .. }| {
            let mut write = || drop(writeln!(stream, "{line}"));
            match bar {
                Some(bar) => bar.suspend(write),
                None => write(),
            }
        });
    }
}

impl Printer {
    /// A printer to the process's standard streams.
    pub(crate) fn standard(format: Format) -> Self {
        let mut printer = Self::new(format, BufWriter::new(streams::stdout()), streams::stderr());
        printer.is_terminal = io::stdout().is_terminal();
        printer.notices.is_terminal = io::stderr().is_terminal();
        printer
    }

    pub(crate) fn new(format: Format, answers: impl Write + 'static, remarks: impl Write + Send + 'static) -> Self {
        let remarks = Remarks { stream: Box::new(remarks), bar: None, waits: BTreeSet::new() };
        let notices = Notices { format, is_terminal: false, stream: Arc::new(Mutex::new(remarks)) };
        Self { is_terminal: false, answers: Box::new(answers), notices }
    }

    /// What writes notices while the command waits.
    pub(crate) fn notices(&self) -> Notices {
        self.notices.clone()
    }

    /// Shows a progress bar on a terminal, and nothing elsewhere. `template` is in the syntax of `indicatif`.
    pub(crate) fn progress_bar(&self, length: Option<u64>, template: &str) -> ProgressBar {
        let bar = ProgressBar::with_draw_target(length, ProgressDrawTarget::stderr());
        if let Ok(style) = ProgressStyle::with_template(template) {
            bar.set_style(style);
        }
        // Remarks are written above it.
        self.notices.remarks(|remarks| remarks.bar = Some(bar.clone()));
        bar
    }

    /// Whether people see the answers as they are written.
    pub(crate) const fn is_terminal(&self) -> bool {
        self.is_terminal
    }

    pub(crate) const fn format(&self) -> Format {
        self.notices.format
    }

    /// Writes an answer: `text` for people, `value` for programs. A text is one line, unless it is made of [`Lines`].
    pub(crate) fn answer<Text: Into<Lines>>(
        &mut self,
        value: &impl Serialize,
        text: impl FnOnce() -> Text,
    ) -> Result<(), Failure> {
        let line = match self.format() {
            Format::Text => text().into().to_string(),
            Format::Json => plain_json(&serde_json::to_string(value).context(NO_JSON)?),
        };
        check_write(writeln!(self.answers, "{line}"))
    }

    /// Writes a user's text: as it is for files and programs, without control characters for a terminal. Programs that ask for JSON get
    /// `value`.
    pub(crate) fn document(&mut self, value: &impl Serialize, text: &str) -> Result<(), Failure> {
        if self.format() == Format::Json {
            return self.answer(value, String::new);
        }
        if !self.is_terminal {
            return self.raw(text.as_bytes());
        }
        let plain = plain(text);
        let end = if plain.ends_with('\n') { "" } else { "\n" };
        self.raw(format!("{plain}{end}").as_bytes())
    }

    /// Writes JSON whose bytes count: as it is for files and programs, in lines for a terminal.
    pub(crate) fn canonical_json(&mut self, json: &str) -> Result<(), Failure> {
        if !self.is_terminal {
            return self.raw(format!("{json}\n").as_bytes());
        }
        let value: serde_json::Value = serde_json::from_str(json).context(NO_JSON)?;
        let pretty = serde_json::to_string_pretty(&value).context(NO_JSON)?;
        self.raw(format!("{}\n", plain_json(&pretty)).as_bytes())
    }

    /// Writes bytes as they are.
    pub(crate) fn raw(&mut self, bytes: &[u8]) -> Result<(), Failure> {
        check_write(self.answers.write_all(bytes))
    }

    /// Begins an answer that takes the place of the one before: on a terminal the screen is cleared, elsewhere the two
    /// stand one after the other.
    pub(crate) fn begin_screen(&mut self) -> Result<(), Failure> {
        match (self.format(), self.is_terminal) {
            (Format::Text, true) => self.raw(CLEAR),
            _ => Ok(()),
        }
    }

    /// Hands on what was written.
    pub(crate) fn flush(&mut self) -> Result<(), Failure> {
        check_write(self.answers.flush())
    }

    /// Writes a remark for people; programs get none.
    pub(crate) fn remark(&mut self, text: impl Into<Lines>) {
        self.notices.remark(text);
    }

    /// Writes a remark for people, or its value for programs.
    pub(crate) fn remark_or<Text: Into<Lines>>(&mut self, value: &impl Serialize, text: impl FnOnce() -> Text) {
        self.notices.remark_or(value, text);
    }

    /// Tells why a command failed.
    pub(crate) fn failure(&mut self, failure: &Failure) {
        // What was answered before comes first on a shared terminal.
        let _ = self.answers.flush();
        let bar = self.notices.remarks(|remarks| remarks.bar.take());
        if let Some(bar) = bar.filter(|bar| !bar.is_finished()) {
            bar.finish_and_clear();
        }
        if let (Some(document), Some(text)) = (failure.document(), failure.text()) {
            self.remark_or(&document, || Lines::of(&format!("plimsoll: {text}")));
        }
    }
}

const NO_JSON: &str = "cannot write the result as JSON";

fn check_write(result: io::Result<()>) -> Result<(), Failure> {
    result.map_err(|error| match error.kind() {
        io::ErrorKind::BrokenPipe => Failure::ClosedPipe,
        _ => Failure::Other(anyhow::Error::new(error).context("cannot write the result")),
    })
}

/// `1 node`, `2 nodes`.
pub(crate) fn counted(count: u64, noun: &str) -> String {
    if count == 1 { format!("1 {noun}") } else { format!("{count} {noun}s") }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fake_node::Buffer;

    struct Closed;

    impl Write for Closed {
        fn write(&mut self, _: &[u8]) -> io::Result<usize> {
            Err(io::ErrorKind::BrokenPipe.into())
        }

        fn flush(&mut self) -> io::Result<()> {
            Err(io::ErrorKind::BrokenPipe.into())
        }
    }

    #[test]
    fn a_reader_that_has_left_is_not_an_error() {
        let mut printer = Printer::new(Format::Text, Closed, Closed);
        assert!(matches!(printer.answer(&1, || "1".to_owned()), Err(Failure::ClosedPipe)));
        assert!(matches!(printer.flush(), Err(Failure::ClosedPipe)));
        printer.remark("nobody listens");
        printer.failure(&Failure::Config { detail: "nobody listens".to_owned() });
    }

    #[test]
    fn failover_notices_are_printed_at_once_and_only_in_text_format() {
        let switch = |reason| Switch { from: "http://a".to_owned(), to: "http://b".to_owned(), reason };
        let notice = "plimsoll: http://a: the node is not ready; switching to http://b\n";
        for (format, expected) in [(Format::Text, notice), (Format::Json, "")] {
            let written = Buffer::default();
            let notices = Printer::new(format, io::sink(), written.clone()).notices();
            notices.switched(&switch(SwitchReason::Nearer));
            notices.switched(&switch(SwitchReason::NotReady));
            assert_eq!(written.text(), expected);
        }
    }

    #[test]
    fn the_screen_is_cleared_only_on_a_terminal_and_in_text_format() {
        for (format, is_terminal, expected) in
            [(Format::Text, true, "\u{1b}[2J\u{1b}[H"), (Format::Text, false, ""), (Format::Json, true, "")]
        {
            let written = Buffer::default();
            let mut printer = Printer { is_terminal, ..Printer::new(format, written.clone(), io::sink()) };
            printer.begin_screen().unwrap();
            assert_eq!(written.text(), expected, "{format:?} {is_terminal}");
        }
    }

    #[test]
    fn a_document_is_escaped_on_a_terminal_and_unchanged_elsewhere() {
        let text = "a\u{1b}[2J\r\n\tb\u{202e}";
        for (is_terminal, expected) in [(true, "a\\u{1b}[2J\n\tb\\u{202e}\n"), (false, text)] {
            let written = Buffer::default();
            let mut printer = Printer { is_terminal, ..Printer::new(Format::Text, written.clone(), io::sink()) };
            printer.document(&(), text).unwrap();
            assert_eq!(written.text(), expected);
        }
    }

    #[test]
    fn answers_and_remarks_are_escaped() {
        let text = "a\u{9b}\nb";
        for (format, expected) in [(Format::Text, "a\\u{9b}\\nb\n"), (Format::Json, "\"a\\u009b\\nb\"\n")] {
            let (answers, remarks) = (Buffer::default(), Buffer::default());
            let mut printer = Printer::new(format, answers.clone(), remarks.clone());
            printer.answer(&text, || text).unwrap();
            printer.remark_or(&text, || text);
            assert_eq!([answers.text(), remarks.text()], [expected; 2]);
        }
    }

    #[test]
    fn a_manifest_is_pretty_printed_on_a_terminal_and_unchanged_elsewhere() {
        let json = "{\"a\":[1,\"\u{85}\"]}";
        for (is_terminal, expected) in
            [(true, "{\n  \"a\": [\n    1,\n    \"\\u0085\"\n  ]\n}\n"), (false, "{\"a\":[1,\"\u{85}\"]}\n")]
        {
            let written = Buffer::default();
            let mut printer = Printer { is_terminal, ..Printer::new(Format::Text, written.clone(), io::sink()) };
            printer.canonical_json(json).unwrap();
            assert_eq!(written.text(), expected);
        }
    }
}
