//! Files of text that users name on the command line.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

use encoding_rs_io::DecodeReaderBytesBuilder;

use crate::failure::Failure;

/// Whether a file's name stands for standard input.
pub(crate) fn is_standard_input(file: &Path) -> bool {
    file.as_os_str() == "-"
}

/// Opens a file of text, or standard input. It is read as UTF-8, also where its mark says that it is UTF-16, and without the mark.
pub(crate) fn open(file: &Path) -> Result<Box<dyn Read + Send>, Failure> {
    let decode = |bytes: Box<dyn Read + Send>| {
        let decoder =
            DecodeReaderBytesBuilder::new().bom_override(true).strip_bom(true).utf8_passthru(true).build(bytes);
        Box::new(decoder) as Box<dyn Read + Send>
    };
    if is_standard_input(file) {
        return Ok(decode(Box::new(io::stdin())));
    }
    match File::open(file) {
        Ok(opened) => Ok(decode(Box::new(opened))),
        Err(error) => Err(Failure::Config { detail: format!("cannot open {}: {error}", file.display()) }),
    }
}
