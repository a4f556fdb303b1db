//! Files of text that users name on the command line, and their answers to questions.

use std::fs::{self, File};
use std::io::{self, BufRead as _, BufReader, IsTerminal as _, Read};
use std::path::Path;

use anyhow::Context as _;
use encoding_rs_io::DecodeReaderBytesBuilder;
use plimsoll_domain::text::decode;

use crate::failure::Failure;
use crate::printer::{Format, Printer};
use crate::streams;

/// Whether a file's name stands for standard input.
pub(crate) fn is_standard_input(file: &Path) -> bool {
    file.as_os_str() == "-"
}

/// Reads a whole file of text.
pub(crate) fn read_text(file: &Path) -> io::Result<String> {
    Ok(decode(&fs::read(file)?)?.into_owned())
}

/// Opens a file of text that may be large, or standard input. It is read as UTF-8, also where its mark says that it is UTF-16, and without
/// the mark.
pub(crate) fn open(file: &Path) -> Result<Box<dyn Read + Send>, Failure> {
    let bytes = open_bytes(file)?;
    Ok(Box::new(DecodeReaderBytesBuilder::new().bom_override(true).strip_bom(true).utf8_passthru(true).build(bytes)))
}

/// Opens a file, or standard input.
pub(crate) fn open_bytes(file: &Path) -> Result<Box<dyn Read + Send>, Failure> {
    if is_standard_input(file) {
        return Ok(Box::new(streams::stdin()));
    }
    match File::open(file) {
        Ok(opened) => Ok(Box::new(opened)),
        Err(error) => Err(Failure::Config { detail: format!("cannot open {}: {error}", file.display()) }),
    }
}

/// Whether a person is there to answer a question.
pub(crate) fn can_ask(printer: &Printer) -> bool {
    io::stdin().is_terminal() && printer.format() == Format::Text
}

/// Asks a question. Any answer but yes means no.
pub(crate) fn is_confirmed(question: &str, printer: &mut Printer) -> Result<bool, Failure> {
    printer.remark(format!("{question} [y/N]"));
    let mut answer = String::new();
    BufReader::new(streams::stdin()).read_line(&mut answer).context("cannot read the answer")?;
    Ok(matches!(answer.trim().to_lowercase().as_str(), "y" | "yes"))
}
