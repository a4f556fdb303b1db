//! The console in Chromium, which `tests/console/measure.js` drives.

use std::process::Command;

use plimsoll_tests::node::binary;
use plimsoll_tests::{cli, root};

use crate::table::Table;

pub(crate) fn measure(table: &mut Table) -> Result<(), String> {
    let mut script = Command::new("sh");
    script.args(["-c", "npm ci >&2 && npm run --silent measure"]);
    script.current_dir(root().join("tests/console")).env("PLIMSOLL_TEST_BINARY", binary());
    let run = cli::finish(script, "");
    for (what, found) in run.answers.lines().filter_map(|line| line.rsplit_once(": ")) {
        table.row(what, found);
    }
    if run.code == 0 { Ok(()) } else { Err(run.remarks) }
}
