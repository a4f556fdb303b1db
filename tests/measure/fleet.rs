//! A large cluster on loopback: what it costs to form and to idle, and whether it keeps all acknowledged posts while its nodes are
//! restarted and replaced.

mod machines;
mod meter;
pub(crate) mod turns;
mod writers;

use std::thread::sleep;
use std::time::{Duration, Instant};

use plimsoll_tests::cluster::until_every;

use self::machines::{Fleet, LOOK};
use self::meter::Meter;
use self::writers::Posts;
use crate::median;
use crate::table::{Table, digits};

const REGIONS: usize = 20;

/// The bars are set for this size.
const JUDGED_SIZE: usize = 60;

const INIT_CALLS_MAX: u32 = 10;

/// The first heartbeats and clock samples of a connection come faster than later ones.
const SETTLING: Duration = Duration::from_secs(40);
const IDLING: Duration = Duration::from_secs(20);

pub(crate) fn sixty(table: &mut Table) -> Result<(), String> {
    measure(table, 3)
}

pub(crate) fn hundred(table: &mut Table) -> Result<(), String> {
    measure(table, 5)
}

fn measure(table: &mut Table, nodes_per_region: usize) -> Result<(), String> {
    let mut fleet = Fleet::new(REGIONS, nodes_per_region)?;
    form(&mut fleet, table)?;
    sleep(SETTLING);
    let idle_bytes_per_second = idle(&fleet, table)?;
    restart_one(&mut fleet, table, idle_bytes_per_second)?;
    churn(&mut fleet, table)
}

fn cost(fleet: &Fleet, table: &mut Table, what: &str, bar: f64, found: f64, unit: &str) {
    if fleet.size() == JUDGED_SIZE {
        table.at_most(what, bar, found, unit);
    } else {
        table.row(what, format!("{} {unit}", digits(found)).trim_end());
    }
}

fn form(fleet: &mut Fleet, table: &mut Table) -> Result<(), String> {
    let began = Instant::now();
    fleet.start_all()?;
    let calls = call_init(fleet)?;
    cost(fleet, table, "calls of `init`", 1.0, f64::from(calls), "");
    fleet.until_all_current();
    table.row("all started at once: current after, s", digits(began.elapsed().as_secs_f64()));
    let sent: u64 = meter::sent_by_connection(fleet)?.values().map(|(_, bytes)| bytes).sum();
    cost(fleet, table, "traffic of all nodes until then", 120.0, sent as f64 / 1e6, "MB");
    Ok(())
}

/// Returns the number of calls. One fails if the nodes need over 15 s to connect, as a hundred do on two cores.
fn call_init(fleet: &Fleet) -> Result<u32, String> {
    let mut refusal = String::new();
    for calls in 1..=INIT_CALLS_MAX {
        let init = fleet.run(0, &["cluster", "init"]);
        if init.code == 0 {
            return Ok(calls);
        }
        refusal = init.remarks;
    }
    Err(refusal)
}

/// Returns the traffic of all nodes, in bytes a second.
fn idle(fleet: &Fleet, table: &mut Table) -> Result<f64, String> {
    let leader = fleet.leader()?;
    let meter = Meter::start(fleet)?;
    sleep(IDLING);
    let (mut usage, seconds) = meter.read(fleet)?;
    let total: f64 = usage.iter().map(|usage| usage.bytes).sum();
    let of_leader = usage.remove(leader);
    let processor = median(usage.iter().map(|usage| usage.processor_seconds).collect());
    let bytes = median(usage.iter().map(|usage| usage.bytes).collect());
    cost(fleet, table, "idle: processor of the median node", 1.0, processor / seconds * 100.0, "% of a core");
    let share = of_leader.processor_seconds / seconds * 100.0;
    cost(fleet, table, "idle: processor of the ledger's leader", 8.0, share, "% of a core");
    table.row("idle: sent by the median node, kB/s", digits(bytes / seconds / 1e3));
    cost(fleet, table, "idle: sent by the leader", 60.0, of_leader.bytes / seconds / 1e3, "kB/s");
    let staleness_ms = (0..fleet.size()).filter_map(|number| fleet.staleness_ms(number)).max().unwrap_or_default();
    cost(fleet, table, "idle: the greatest staleness of a read at each node", 6.0, staleness_ms as f64 / 1e3, "s");
    Ok(total / seconds)
}

fn restart_one(fleet: &mut Fleet, table: &mut Table, idle_bytes_per_second: f64) -> Result<(), String> {
    let meter = Meter::start(fleet)?;
    fleet.restart(fleet.size() - 1)?;
    sleep(Duration::from_secs(3));
    let (usage, seconds) = meter.read(fleet)?;
    let bytes = usage.iter().map(|usage| usage.bytes).sum::<f64>() - idle_bytes_per_second * seconds;
    cost(fleet, table, "one restart: traffic of all nodes, on top of idling", 5.0, bytes / 1e6, "MB");
    Ok(())
}

/// The first node of each region is replaced, because the seeds are among those.
fn churn(fleet: &mut Fleet, table: &mut Table) -> Result<(), String> {
    let (restarted, during_restarts) =
        writers::posting(&fleet.urls(), "restarts", || (0..fleet.size()).try_for_each(|number| fleet.restart(number)));
    restarted?;
    table.row("a rolling restart of all nodes", &during_restarts);
    let (replaced, during_replacements) =
        writers::posting(&fleet.urls(), "replacements", || (0..REGIONS).try_for_each(|number| fleet.replace(number)));
    replaced?;
    table.row("a node of each region in turn is killed, and replaced by an empty one", &during_replacements);

    let summary = format!("{} members of the cluster", fleet.size());
    for number in 0..fleet.size() {
        until_every(LOOK, "status says that all are equal", || {
            let status = fleet.run(number, &["status"]).answers;
            status.lines().any(|line| line.starts_with(&summary) && line.ends_with("all equal"))
        });
    }
    table.row("`plimsoll status` at each node", "all equal");
    let lost = count_lost(fleet, &during_restarts) + count_lost(fleet, &during_replacements);
    table.at_most("acknowledged posts that are lost", 0.0, lost as f64, "");
    Ok(())
}

fn count_lost(fleet: &Fleet, posts: &Posts) -> usize {
    let is_lost = |artifact: &&String| fleet.node(0).get(&format!("/projections/{artifact}")).status != 200;
    posts.acknowledged.iter().filter(is_lost).count()
}
