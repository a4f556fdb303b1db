//! The memory and disk that each engine needs.

use std::path::Path;

use plimsoll_tests::cli::text;
use plimsoll_tests::machine::command;
use plimsoll_tests::node::Start;

use crate::load::prepare;
use crate::table::{Table, digits};
use crate::{ENGINES, process};

const ARTIFACTS: u32 = 100_000;
const TRANSITIONS_EACH: u32 = 3;

pub(crate) fn measure(table: &mut Table) -> Result<(), String> {
    for engine in ENGINES {
        let folder = tempfile::tempdir().map_err(|error| error.to_string())?;
        let node = Start::on(folder.path()).arguments(&["--engine", engine]).start()?;
        let empty = disk_bytes(folder.path())?;
        prepare(&node, ARTIFACTS, TRANSITIONS_EACH);
        let what = format!("{engine}: peak memory with 100,000 artifacts and 300,000 transitions");
        table.at_most(&what, 200.0, process::resident_max_mib(node.process_id()), "MiB");
        node.stop();
        let bytes = (disk_bytes(folder.path())? - empty) / f64::from(ARTIFACTS * TRANSITIONS_EACH);
        table.row(&format!("{engine}: growth of the data directory per transition, bytes"), digits(bytes));
    }
    Ok(())
}

/// Allocated bytes: the files of some engines are sparse.
pub(crate) fn disk_bytes(folder: &Path) -> Result<f64, String> {
    let line = command("du", &["--summarize", "--block-size=1", text(folder)])?;
    line.split_whitespace().next().and_then(|bytes| bytes.parse().ok()).ok_or_else(|| format!("du says {line:?}"))
}
