//! One node beside `plimsoll cluster bench floor`, the server that does the least possible work.

use plimsoll_tests::cli::{self, Background, text};
use plimsoll_tests::node::Start;
use serde_json::Value;

use crate::ledger::free_ports;
use crate::table::{Table, digits};

pub(crate) fn measure(table: &mut Table) -> Result<(), String> {
    let folder = tempfile::tempdir().map_err(|error| error.to_string())?;
    let node = Start::on(&folder.path().join("node")).start()?;
    let address = format!("127.0.0.1:{}", free_ports(1)[0]);
    let serve = ["cluster", "bench", "floor", "--listen", &address, "--data-dir", text(folder.path())];
    let mut floor = Background::start(cli::command(&node.url, &serve));
    floor.line().ok_or("the floor has not started")?;

    let compare = format!("cluster bench compare --floor http://{address} --rounds 3 --seconds 3 --warmup 0.5");
    let run = cli::run(&node.url, &Vec::from_iter(compare.split(' ')));
    if run.answers.is_empty() {
        return Err(run.remarks);
    }
    // The exit code also says whether the command's own targets are met, which is not judged here.
    let report: Value = serde_json::from_str(&run.answers).map_err(|error| error.to_string())?;
    table.at_most("requests that were rejected or lost", 0.0, number(&report["errors"]), "");
    for row in report["rows"].as_array().expect("the report has rows") {
        let [case, metric, reference] =
            ["case", "metric", "against"].map(|name| row[name].as_str().unwrap_or_default());
        table.row(&format!("{case}: {metric}"), digits(number(&row["measured"])));
        let what = format!("{case}: {metric}, against {reference}");
        let ratio = number(&row["ratio"]);
        match (reference, metric) {
            ("floor", "items_per_second") => table.rate(&what, ratio, ""),
            ("floor", _) => table.cost(&what, ratio, ""),
            // Faster single posts would look like slower batches.
            _ => table.row(&what, digits(ratio)),
        }
    }
    Ok(())
}

fn number(value: &Value) -> f64 {
    value.as_f64().expect("a number")
}
