//! One node beside `plimsoll cluster bench floor`, the server that does the least possible work.

use plimsoll_tests::cli::{self, Background, text};
use plimsoll_tests::node::Start;

use crate::ledger::free_ports;
use crate::table::Table;

pub(crate) fn measure(table: &mut Table) -> Result<(), String> {
    let folder = tempfile::tempdir().map_err(|error| error.to_string())?;
    let node = Start::on(&folder.path().join("node")).start()?;
    let address = format!("127.0.0.1:{}", free_ports(1)[0]);
    let serve = ["bench", "floor", "--listen", &address, "--data-dir", text(folder.path())];
    let mut floor = Background::start(cli::command(&node.url, &serve));
    floor.line().ok_or("the floor has not started")?;

    let compare = format!("bench compare --output text --floor http://{address} --rounds 3 --seconds 3 --warmup 0.5");
    let run = cli::run(&node.url, &Vec::from_iter(compare.split(' ')));
    if run.answers.is_empty() {
        return Err(run.remarks);
    }
    table.quote(&run.answers, run.code == 0);
    if run.code != 0 {
        println!("\n{}", run.remarks);
    }
    Ok(())
}
