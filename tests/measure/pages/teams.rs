//! What tokens that are limited to prefixes cost: for cursors, and for the feeds of many teams.

use std::fmt::Write as _;
use std::fs;
use std::thread::sleep;
use std::time::{Duration, Instant};

use plimsoll_tests::cli::{self, text};
use plimsoll_tests::cluster::until;
use plimsoll_tests::node::{Node, Start, TOKEN};
use plimsoll_tests::trace::transition;

use super::readers::Readers;
use super::{MANY, raise_limit_of_files};
use crate::load::{Found, prepare};
use crate::median;
use crate::process::processor_of_threads;
use crate::table::{Table, digits};

const TEAMS: u64 = 100;
const CURSOR_ROUNDS: usize = 21;
const POSTING_SECONDS: u64 = 5;

/// Posts a second to each team.
const RATES: [u64; 2] = [2, 10];

pub(crate) fn measure(table: &mut Table) -> Result<(), String> {
    raise_limit_of_files()?;
    let folder = tempfile::tempdir().map_err(|error| error.to_string())?;
    let config = folder.path().join("plimsoll.toml");
    fs::write(&config, settings()).map_err(|error| error.to_string())?;
    let node =
        Start::on(&folder.path().join("node")).without_tokens().arguments(&["--config", text(&config)]).start()?;
    cursors(table, &node);
    for rate in RATES {
        let [one, control, all] = [1, 1, TEAMS].map(|teams| cost_of_a_delivery(&node, teams, rate));
        table.row(&format!("10,000 feeds of one team, {rate} posts a second: a delivery, µs"), digits(one * 1e6));
        table.row("control: the same again, against that", digits(control / one));
        table.row("100 teams with that rate each, against that", digits(all / one));
        table.cost(&format!("100 teams, {rate} posts a second each: a delivery"), all * 1e6, "µs");
    }
    Ok(())
}

/// As long as [`TOKEN`], so that both cost the same to hash.
const LIMITED: &str = "limited-to-ten-folders";

/// A token for each team, and one with ten prefixes for the artifacts of `bench`.
fn settings() -> String {
    let token = |secret: &str, prefixes: &str| {
        format!(
            "[[tokens]]\ntenant = 'acme'\nsecret = '{secret}'\nscopes = ['projections:read']\nprefixes = [{prefixes}]\n\
             literal_prefixes = true\n"
        )
    };
    let mut text = format!("[[tokens]]\ntenant = 'acme'\nsecret = '{TOKEN}'\n");
    let others = (1..10).fold(String::new(), |list, number| list + &format!(", '{number}/'"));
    text.push_str(&token(LIMITED, &format!("'bench'{others}")));
    for team in 0..TEAMS {
        write!(text, "{}", token(&format!("team-{team}"), &format!("'teams/{team}/'"))).expect("a text takes all");
    }
    text
}

fn cursors(table: &mut Table, node: &Node) {
    prepare(node, 1_000, 1);
    let rate = |token: &str| {
        let bench = format!("--token {token} cluster bench cursor --max --seconds 1 --warmup 0.2 --artifacts 1000");
        Found::in_report(&cli::run(&node.url, &Vec::from_iter(bench.split(' '))).json(), "cursor").per_second
    };
    let rounds = Vec::from_iter((0..CURSOR_ROUNDS).map(|_| [TOKEN, LIMITED, TOKEN].map(rate)));
    let ratio = |column: usize| median(rounds.iter().map(|round| round[column] / round[0]).collect());
    table.row("cursors a second without limits", digits(median(rounds.iter().map(|round| round[0]).collect())));
    table.row("control: the same again, against that", digits(ratio(2)));
    table.at_least("with a token for ten prefixes, against that", 0.95, ratio(1), "");
}

/// The node's processor seconds. Each feed gets as many changes, whatever the number of teams, so more teams need more posts.
/// What the same posts cost without feeds is subtracted.
fn cost_of_a_delivery(node: &Node, teams: u64, rate: u64) -> f64 {
    let without_feeds = cost_of(node, || post_for_teams(node, teams, rate));
    let readers = Readers::of_tokens(node, |number| format!("team-{}", number % teams), MANY);
    let deliveries = MANY * rate * POSTING_SECONDS;
    let with_feeds = cost_of(node, || {
        post_for_teams(node, teams, rate);
        until("all is delivered", || readers.changes() == deliveries);
    });
    drop(readers);
    until("the feeds are closed", || node.get("/metrics").text.contains("\nplimsoll_change_feeds 0\n"));
    with_feeds.saturating_sub(without_feeds).as_secs_f64() / deliveries as f64
}

fn cost_of(node: &Node, work: impl FnOnce()) -> Duration {
    let before = processor_of_threads(node.process_id());
    work();
    processor_of_threads(node.process_id()).saturating_sub(before)
}

fn post_for_teams(node: &Node, teams: u64, rate: u64) {
    let run = node.metric("plimsoll_tenant_transitions{tenant=\"acme\"}");
    let began = Instant::now();
    for number in 0..rate * POSTING_SECONDS * teams {
        sleep(Duration::from_micros(1_000_000 * number / (rate * teams)).saturating_sub(began.elapsed()));
        let id = format!("teams/{}/{run}-{number}", number % teams);
        assert_eq!(node.post(&transition(&id, &id, "open", &[])).status, 201);
    }
}
