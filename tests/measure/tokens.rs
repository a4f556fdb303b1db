//! What a JWT costs a reader of cursors.

use std::fs;

use plimsoll_tests::cli::{self, text};
use plimsoll_tests::issuer::Issuer;
use plimsoll_tests::node::{Start, TOKEN};

use crate::load::{Found, prepare};
use crate::median;
use crate::table::{Table, digits};

const ROUNDS: usize = 15;

pub(crate) fn measure(table: &mut Table) -> Result<(), String> {
    let issuer = Issuer::start();
    let jwt = issuer.token(3_600);
    let folder = tempfile::tempdir().map_err(|error| error.to_string())?;
    let config = folder.path().join("plimsoll.toml");
    fs::write(&config, issuer.settings(&["read", "write"])).map_err(|error| error.to_string())?;
    let node = Start::on(&folder.path().join("node")).arguments(&["--config", text(&config)]).start()?;
    prepare(&node, 1_000, 1);
    let rate = |token: &str| {
        let bench = format!("--token {token} cluster bench cursor --max --seconds 1 --warmup 0.2 --artifacts 1000");
        Found::in_report(&cli::run(&node.url, &Vec::from_iter(bench.split(' '))).json(), "cursor").per_second
    };
    let rounds: Vec<_> = (0..ROUNDS).map(|_| (rate(TOKEN), rate(&jwt))).collect();
    table.row("cursors a second with an API token", digits(median(rounds.iter().map(|round| round.0).collect())));
    let ratio = median(rounds.iter().map(|(with_token, with_jwt)| with_jwt / with_token).collect());
    table.row(&format!("with a JWT of {} bytes, against that", jwt.len()), digits(ratio));
    table.rate("cursors with that JWT", median(rounds.iter().map(|round| round.1).collect()), "a second");
    Ok(())
}
