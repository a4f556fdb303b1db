//! Lists and counts, beside a PostgreSQL table with the same rows. A post comes before each read, and both answers must be equal.
//!
//! `PLIMSOLL_TEST_ARTIFACTS` has the numbers of artifacts, separated by commas.

mod data;
pub(crate) mod posts;
mod reads;

use std::env;
use std::process::Stdio;
use std::thread;
use std::time::{Duration, Instant};

use plimsoll_tests::cli;
use plimsoll_tests::machine::memory_mib;
use plimsoll_tests::node::{Node, binary};
use serde_json::json;

use self::data::{Data, Shape};
use self::reads::{Kind, Read, tenant_condition};
use crate::postgres::{Connection, Server};
use crate::table::{Table, digits};
use crate::{median, process, rotating_rounds};

const ROUNDS: u32 = 15;
const WHOLE_LIST_ROUNDS: usize = 3;

/// The limits against PostgreSQL hold for a tenant with so many artifacts. In a smaller one, both systems need little more than a request.
const JUDGED_ARTIFACTS_MIN: u32 = 200_000;

pub(crate) fn measure(table: &mut Table) -> Result<(), String> {
    for size in sizes()? {
        Shape::ALL.into_iter().try_for_each(|shape| measure_data(Data { shape, size }, table))?;
    }
    Ok(())
}

fn sizes() -> Result<Vec<u32>, String> {
    let sizes = env::var("PLIMSOLL_TEST_ARTIFACTS").unwrap_or_else(|_| "200000,1000000".to_owned());
    let sizes = sizes.split(',').map(|size| size.parse().ok().filter(|size| *size >= 1_000)).collect::<Option<_>>();
    sizes.ok_or_else(|| "PLIMSOLL_TEST_ARTIFACTS must be numbers of at least 1000, separated by commas".to_owned())
}

fn measure_data(data: Data, table: &mut Table) -> Result<(), String> {
    table.row(&format!("**{} artifacts: {}**", data.size, data.shape.name()), "");
    let folder = tempfile::tempdir().map_err(|error| error.to_string())?;
    let start = || data::node(binary(), folder.path());
    let server = Server::start()?;
    data.fill_table(&server)?;
    let node = start().start()?;
    let authorizations = data.fill_node(&node);
    until_idle([&node]);
    node.stop();

    let node = start().variable("PLIMSOLL_INDEX_MIB", "0").start()?;
    let (scan_seconds, memory_of_scans) = first_reads(data, &node, &authorizations);
    node.stop();
    let node = start().start()?;
    let (first_seconds, memory) = first_reads(data, &node, &authorizations);
    table.row(
        "the first ten reads after a start, in s, and without an index",
        [first_seconds, scan_seconds].map(digits).join(", "),
    );
    table.row("the index by its own count, MiB", digits(node.metric("plimsoll_list_index_bytes") / 1_048_576.0));
    let what = "the node's memory, more than without an index";
    if data.shape == Shape::Ordinary {
        table.at_most(what, 200.0, memory - memory_of_scans, "MiB");
    } else {
        table.row(&format!("{what}, MiB"), digits(memory - memory_of_scans));
    }

    until_idle([&node]);
    let connection = server.connect().map_err(|error| error.to_string())?;
    Pair { data, node: &node, authorizations, connection, posts: 0 }.compare(table)?;
    if data.shape == Shape::Ordinary { whole_lists(&node, table) } else { Ok(()) }
}

/// Sends each read for each tenant. Returns the seconds for that, and the node's memory afterwards in MiB.
fn first_reads(data: Data, node: &Node, authorizations: &[String]) -> (f64, f64) {
    let began = Instant::now();
    for read in reads::of(data.shape) {
        for authorization in authorizations {
            read.send(node, authorization);
        }
    }
    (began.elapsed().as_secs_f64(), memory_mib(node.process_id(), "VmRSS"))
}

/// Waits until the engines have merged what was written, for a minute at most.
fn until_idle<'a>(nodes: impl IntoIterator<Item = &'a Node> + Copy) {
    const PAUSE: Duration = Duration::from_millis(500);
    let used = || nodes.into_iter().map(|node| process::processor(node.process_id())).sum::<Duration>();
    for _ in 0..120 {
        let before = used();
        thread::sleep(PAUSE);
        if used().saturating_sub(before) < PAUSE / 10 {
            return;
        }
    }
}

/// The two systems, with the same data.
struct Pair<'a> {
    data: Data,
    node: &'a Node,
    /// By tenant.
    authorizations: Vec<String>,
    connection: Connection,
    posts: u32,
}

impl Pair<'_> {
    fn compare(&mut self, table: &mut Table) -> Result<(), String> {
        let is_judged = self.data.size / self.data.tenants() >= JUDGED_ARTIFACTS_MIN;
        let mut report = |what: &str, limit: f64, ratio: f64| {
            if is_judged { table.at_most(what, limit, ratio, "") } else { table.row(what, digits(ratio)) }
        };
        let mut logarithms = Vec::new();
        for read in reads::of(self.data.shape) {
            let rounds = (0..ROUNDS).map(|round| self.round(&read, round)).collect::<Result<Vec<_>, _>>()?;
            let [node, control, postgres] =
                [0, 1, 2].map(|column| median(rounds.iter().map(|times| times[column]).collect()));
            let [node_ms, postgres_ms, control] = [1e3 * node, 1e3 * postgres, control / node].map(digits);
            let limit = match read.kind {
                Kind::Page => 1.5,
                Kind::Search => 10.0,
                Kind::Count => 0.2,
            };
            report(
                &format!("{}: {node_ms} ms against {postgres_ms} ms, control {control}", read.name),
                limit,
                node / postgres,
            );
            logarithms.push((node / postgres).ln());
        }
        report("the geometric mean", 0.5, (logarithms.iter().sum::<f64>() / logarithms.len() as f64).exp());
        Ok(())
    }

    /// The seconds of the node, of the node again, and of PostgreSQL.
    fn round(&mut self, read: &Read, round: u32) -> Result<[f64; 3], String> {
        let (node, postgres) = self.turn(read, round)?;
        Ok([node, self.turn(read, round)?.0, postgres])
    }

    /// The seconds of the node and of PostgreSQL. Each of them comes first in every other round.
    fn turn(&mut self, read: &Read, round: u32) -> Result<(f64, f64), String> {
        let tenant = self.posts * 7 % self.data.tenants();
        self.change(tenant)?;
        let sql = read.sql(self.data, tenant);
        let ask_node = || timed(|| read.send(self.node, &self.authorizations[tenant as usize]));
        let early = round.is_multiple_of(2).then(ask_node);
        let (postgres, column) = timed(|| self.connection.query(&sql));
        let (node, answer) = early.unwrap_or_else(ask_node);
        let column = column.map_err(|error| format!("{sql}: {error}"))?;
        if read.column(&answer) != column {
            return Err(format!("{}: the node has {:?}, and PostgreSQL {column:?}", read.name, read.column(&answer)));
        }
        Ok((node, postgres))
    }

    /// Changes a status in both systems, so that neither can repeat an earlier answer.
    fn change(&mut self, tenant: u32) -> Result<(), String> {
        self.posts += 1;
        let (id, status) = (self.data.id(tenant), ["open", "done"][self.posts as usize % 2]);
        let condition = tenant_condition(self.data, tenant);
        let update = format!("UPDATE artifacts SET status = '{status}', since = now() WHERE {condition}id = '{id}'");
        self.connection.query(&update).map_err(|error| error.to_string())?;
        let transition =
            json!({"artifact_id": id, "transition_id": self.posts.to_string(), "status": status, "produced_refs": []});
        let answer = self.node.post_with(&transition, &[("authorization", &self.authorizations[tenant as usize])]);
        if answer.status == 201 { Ok(()) } else { Err(answer.text) }
    }
}

fn timed<Found>(run: impl FnOnce() -> Found) -> (f64, Found) {
    let began = Instant::now();
    let found = run();
    (began.elapsed().as_secs_f64(), found)
}

/// `plimsoll list --all` in each order.
fn whole_lists(node: &Node, table: &mut Table) -> Result<(), String> {
    let orders = ["id", "id", "-id", "since", "title", "status", "attribute:owner"];
    let rounds = rotating_rounds(WHOLE_LIST_ROUNDS, &orders, |order| {
        let mut command = cli::command(&node.url, &["list", "--all", "--sort", order]);
        match timed(|| command.stdout(Stdio::null()).status()) {
            (seconds, Ok(status)) if status.success() => Ok(seconds),
            (_, ended) => Err(format!("list --all --sort {order}: {ended:?}")),
        }
    })?;
    let ratio = |column: usize| median(rounds.iter().map(|times| times[column] / times[0]).collect());
    let seconds = [median(rounds.iter().map(|times| times[0]).collect()), timed(|| read_pages(node)).0];
    table.row("`list --all` in s, and its pages without decoding them", seconds.map(digits).join(", "));
    table.row("control: the same again, against that", digits(ratio(1)));
    for (column, order) in orders.iter().enumerate().skip(2) {
        table.at_most(&format!("with `--sort {order}`, against that"), 2.0, ratio(column), "");
    }
    Ok(())
}

fn read_pages(node: &Node) {
    let mut page = node.get("/projections?limit=1000");
    while let Some((_, rest)) = page.text.rsplit_once(r#""next":""#) {
        page = node.get(&format!("/projections?limit=1000&page={}", rest.split('"').next().unwrap_or_default()));
    }
}
