//! Deleting artifacts by filter, beside importing them. Both times are those of the whole command.

use std::fs;
use std::time::Instant;

use plimsoll_tests::cli;
use plimsoll_tests::node::Start;
use serde_json::json;

use crate::median;
use crate::table::{Table, digits};

const ROUNDS: usize = 7;
const ARTIFACTS: u32 = 5_000;

/// The most that deleting may take, against importing.
const RATIO_MAX: f64 = 5.0;

pub(crate) fn measure(table: &mut Table) -> Result<(), String> {
    let rounds = (0..ROUNDS).map(|_| seconds()).collect::<Result<Vec<_>, _>>()?;
    let of_rounds = |figure: fn(&[f64; 2]) -> f64| median(rounds.iter().map(figure).collect());
    table.row(&format!("importing {ARTIFACTS} artifacts, ms"), digits(of_rounds(|[import, _]| import * 1e3)));
    table.row("deleting them by filter, ms", digits(of_rounds(|[_, delete]| delete * 1e3)));
    table.at_most("deleting, against importing", RATIO_MAX, of_rounds(|[import, delete]| delete / import), "");
    Ok(())
}

/// The times of the import and of the deletion, at a new node.
fn seconds() -> Result<[f64; 2], String> {
    let folder = tempfile::tempdir().map_err(|error| error.to_string())?;
    let file = folder.path().join("builds.ndjson");
    let lines = (0..ARTIFACTS).map(|number| {
        let id = format!("builds/{number}");
        json!({"artifact_id": id, "transition_id": id, "status": "done", "occurred_at": "2020-01-01T00:00:00Z"})
            .to_string()
    });
    fs::write(&file, Vec::from_iter(lines).join("\n")).map_err(|error| error.to_string())?;
    let node = Start::on(&folder.path().join("data")).start()?;
    let time = |arguments: &[&str], counted: &str| {
        let began = Instant::now();
        let done = cli::run(&node.url, arguments);
        let seconds = began.elapsed().as_secs_f64();
        if done.code == 0 && done.json()[counted] == ARTIFACTS { Ok(seconds) } else { Err(format!("{done:?}")) }
    };
    let delete = ["artifacts", "delete", "--prefix", "builds/", "--group", "done", "--older-than", "90d", "--yes"];
    Ok([time(&["artifacts", "import", cli::text(&file)], "accepted")?, time(&delete, "deleted")?])
}
