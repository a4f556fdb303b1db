//! A crash, backups and a restore of one node with a million transitions and a package of 1 GiB.

use std::time::{Duration, Instant};

use plimsoll_tests::cli::{self, text};
use plimsoll_tests::cluster::until_every;
use plimsoll_tests::machine::command;
use plimsoll_tests::node::{BACKUP_TOKEN, Start};

use crate::footprint::disk_bytes;
use crate::load::prepare;
use crate::packages::fill;
use crate::table::{Table, digits};

const GIB: u32 = 1 << 30;

pub(crate) fn measure(table: &mut Table) -> Result<(), String> {
    let folder = tempfile::tempdir().map_err(|error| error.to_string())?;
    let [data, package, copy, backups, restored] =
        ["data", "package", "copy", "backups", "restored"].map(|name| folder.path().join(name));
    let node = Start::on(&data).start()?;
    prepare(&node, 500_000, 2);
    node.kill();
    let begun = Instant::now();
    let node = Start::on(&data).start()?;
    until_every(Duration::from_millis(10), "the node is ready", || node.get("/readyz").status == 200);
    table.cost("ready after `kill -9`", begun.elapsed().as_secs_f64(), "s");

    let url = node.url.clone();
    let seconds = |arguments: &[&str]| {
        let begun = Instant::now();
        let run = cli::run(&url, arguments);
        if run.code == 0 { Ok(digits(begun.elapsed().as_secs_f64())) } else { Err(run.remarks) }
    };
    fill(&package, 1, GIB as usize, 0);
    command("sync", &["--file-system", text(&package)])?;
    seconds(&["packages", "push", text(&package), "--name", "large", "--producer", "ci", "--subject", "size"])?;
    let backup = ["backup", text(&backups), "--token", BACKUP_TOKEN];
    table.row("the first backup, s", seconds(&backup)?);
    table.row("its size, GiB", digits(disk_bytes(&backups)? / f64::from(GIB)));
    table.row("the next one, without changes, s", seconds(&backup)?);
    node.stop();
    table.row("a restore, s", seconds(&["restore", text(&backups), "--data-dir", text(&restored)])?);

    let begun = Instant::now();
    command("cp", &["-r", text(&data), text(&copy)])?;
    command("sync", &["--file-system", text(&copy)])?;
    table.row("`cp -r` of the data directory, and `sync`, s", digits(begun.elapsed().as_secs_f64()));
    Ok(())
}
