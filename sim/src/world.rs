//! A run: hosts, clients and faults in one simulated time, then calm, then judgement.

mod faults_of_run;
mod judge;
mod link_latency;
mod meter;
mod operator;
pub(crate) mod tick;

use std::collections::BTreeSet;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use anyhow::{Context as _, bail};
use futures_util::FutureExt as _;
use futures_util::future::join_all;
use turmoil::{Builder, Sim};

use crate::clock::EPOCH;
use crate::faults::{Event, Fault, spans};
use crate::history::History;
use crate::history::decisions::Record;
use crate::host::Host;
use crate::impact::Impact;
use crate::impact::measure::{Evidence, add_acknowledgements};
use crate::invariants::{
    Run, available, broken, broken_in_edits, broken_in_logs, fenced, green, lost, one_election, ready, refused,
    repaired, reported, revoked, single, sound_clocks, spread, timely, untended,
};
use crate::net::{Weather, clients_of, host_of};
use crate::plan::{Plan, ResolvedPlan};
use crate::scenario::quantity::shown;
use crate::trace::set_now;
use crate::validation::Queues;
use crate::verdict::{Broken, Verdict};
use crate::votes::{Vote, counted, rolled_back_seats};
use crate::workload::Clients;
use faults_of_run::FaultInjector;
use judge::{Found, Judge};
use link_latency::{Distances, LATENCY_MIN};
use meter::Meter;

/// Segments that may wait on a connection.
const TCP_CAPACITY: usize = 4_096;

/// What the judge may take beyond the calm, before the world is ended.
const JUDGEMENT_MAX: Duration = Duration::from_secs(300);

/// The machine of the developers and workers. It is near the first node.
const QUEUE_CLIENTS: &str = "developers";

/// Everything that is known of a run.
pub(crate) struct Findings {
    pub(crate) verdict: Verdict,
    pub(crate) impact: Impact,
    pub(crate) plan: ResolvedPlan,
}

/// Runs a plan.
///
/// # Errors
/// No run could be made of it.
pub fn run(plan: &Plan) -> anyhow::Result<Verdict> {
    Ok(examine(plan)?.verdict)
}

pub(crate) fn examine(plan: &Plan) -> anyhow::Result<Findings> {
    set_now(Duration::ZERO);
    align_task_ids()?;
    let plan = Arc::new(plan.clone());
    let mut sim = Builder::new()
        .epoch(UNIX_EPOCH + EPOCH)
        .rng_seed(plan.seed)
        .tick_duration(tick::of(&plan.scenario))
        .min_message_latency(LATENCY_MIN)
        .max_message_latency(LATENCY_MIN)
        .simulation_duration(plan.scenario.lasting + plan.scenario.calm + JUDGEMENT_MAX)
        .tcp_capacity(TCP_CAPACITY)
        .build();
    let weather = Weather::fair(plan.seed);
    let queues = Queues::of(&plan, &weather);
    let all = hosts(&mut sim, &plan, &weather, queues.as_ref())?;
    let is_apart = |host: &&Host| plan.scenario.region_of(host.number).is_apart;
    let strangers: Vec<Host> = all.iter().filter(is_apart).cloned().collect();
    let hosts: Arc<Vec<Host>> = Arc::new(all.iter().filter(|host| !is_apart(host)).cloned().collect());
    let history = Arc::new(History::default());
    let clients = |nearest| {
        let (plan, hosts, history) = (Arc::clone(&plan), Arc::clone(&hosts), Arc::clone(&history));
        Clients { nearest, plan, hosts, weather: weather.clone(), history }
    };
    let mut names: Vec<(String, u8)> = all.iter().map(|host| (host_of(host.number), host.number)).collect();
    for region in &plan.scenario.regions {
        let name = clients_of(&region.name);
        let near: Vec<Clients> =
            hosts.iter().filter(|host| *host.region == *region.name).map(|host| clients(host.number)).collect();
        names.extend(near.first().map(|first| (name.clone(), first.nearest)));
        sim.client(name.as_str(), async move {
            join_all(near.into_iter().map(Clients::run)).await;
            Ok(())
        });
    }
    if let Some(queues) = queues.clone() {
        names.push((QUEUE_CLIENTS.to_owned(), 1));
        // A host, because the run waits for all clients, and workers never end.
        sim.host(QUEUE_CLIENTS, move || queues.clone().run().map(Ok));
    }
    let judge = Judge::new(&plan, (&hosts, strangers), &weather, &history, queues);
    let (judging, operating) = (
        judge.clone().run(),
        operator::run(Arc::clone(&plan), Arc::clone(&hosts), weather.clone(), Arc::clone(&history)),
    );
    sim.client("operator", async {
        tokio::join!(judging, operating);
        Ok(())
    });
    let distances = Distances { names, regions: plan.scenario.region_of_each(), weather };
    distances.set_all(&sim, &plan.scenario);
    let mut meter = Meter::new(&sim, &plan.scenario, &distances);
    let mut injector = FaultInjector::new(&plan, all, distances);
    // Whatever a run shows that ends in a panic is of no more use.
    let (ended, votes) =
        counted(|| catch_unwind(AssertUnwindSafe(|| live_through(&mut sim, &mut injector, &mut meter))));
    let ended = ended.unwrap_or_else(|panic| Err(format!("the product panicked: {}", text_of(panic.as_ref()))));
    let lasted = sim.elapsed();
    // Drop the remaining nodes, and ignore any panic from them.
    drop(catch_unwind(AssertUnwindSafe(|| drop(sim))));
    let plan = injector.resolved_plan();
    let (verdict, impact) = judged(&plan, &hosts, &history, &judge, (injector, votes), ended, lasted)?;
    let (quiet, traffic) = meter.told();
    Ok(Findings { verdict: Verdict { quiet, traffic, ..verdict }, impact, plan })
}

/// Lets time pass until the judge and all clients have ended.
fn live_through(sim: &mut Sim<'_>, injector: &mut FaultInjector, meter: &mut Meter) -> Result<(), String> {
    loop {
        set_now(sim.elapsed());
        injector.happen(sim);
        meter.read(sim.elapsed());
        match sim.step() {
            Ok(true) => return Ok(()),
            Ok(false) => {}
            Err(error) => return Err(error.to_string()),
        }
    }
}

fn text_of(panic: &(dyn std::any::Any + Send)) -> String {
    let text = panic.downcast_ref::<String>().cloned();
    text.or_else(|| panic.downcast_ref::<&str>().map(|text| (*text).to_owned())).unwrap_or_default()
}

/// The runtime counts its tasks in one counter of the process, and drops those of a host that crashes in an order that depends
/// on the lowest bits of it. So each run begins at a multiple of this. Runs beside each other need processes of their own.
const TASK_IDS_ALIGNED: u64 = 1_024;

fn align_task_ids() -> anyhow::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().build()?;
    let next = || runtime.block_on(async { tokio::spawn(async {}).id().to_string().parse::<u64>() });
    while next()? % TASK_IDS_ALIGNED != 0 {}
    Ok(())
}

fn hosts(sim: &mut Sim<'_>, plan: &Plan, weather: &Weather, queues: Option<&Queues>) -> anyhow::Result<Arc<Vec<Host>>> {
    let setups = queues.map(Queues::setups).unwrap_or_default();
    let mut hosts = Vec::new();
    for number in 1..=plan.scenario.nodes() {
        let seed = plan.seed.rotate_left(u32::from(number) * 7) ^ u64::from(number);
        let mut host = Host::new(number, &plan.scenario, seed, weather)?;
        if plan.has_small_batches() {
            host = host.with_small_batches();
        }
        let repository = queues.and_then(|queues| queues.repository_of(number));
        let host = if plan.scenario.region_of(number).is_apart { host } else { host.with_queues(&setups, repository) };
        let started = host.clone();
        sim.host(host_of(number), move || {
            let host = started.clone();
            async move { host.run().await.map_err(Into::into) }
        });
        let address = sim.lookup(host_of(number));
        tracing::info!(name = host_of(number), %address, region = &*host.region, "host");
        hosts.push(host);
    }
    Ok(Arc::new(hosts))
}

fn judged(
    plan: &ResolvedPlan,
    hosts: &[Host],
    history: &History,
    judge: &Judge,
    (injector, votes): (FaultInjector, Vec<Vote>),
    ended: Result<(), String>,
    lasted: Duration,
) -> anyhow::Result<(Verdict, Impact)> {
    if let Some(at) = injector.missing_leader {
        bail!(
            "the fault at {} names the leader, but the ledger has not had one yet: a new cluster needs up to 10 s to form it",
            shown(at)
        );
    }
    let found = judge.found();
    if plan.scenario.needs_init() {
        history.excuse_wait_for_init();
    }
    let first = hosts.first().context("a scenario has nodes")?;
    let drift_max = first.drift_max();
    let mut seen = std::mem::take(&mut *history.seen());
    if rolled_back_seats() > 0 && !plan.has_rollback() {
        seen.ledger.wrong.push("a seat has lost entries of its log, although no disk was put back".to_owned());
    }
    let mut run = Run {
        losses: injector.losses,
        damages: injector.damages,
        right_clocks: right_clocks(plan),
        far_off: far_off(plan, drift_max),
        drift_max: fenced::drift_max_with(tick::of(&plan.scenario), drift_max),
        retention: first.retention(),
        copies: found.copies,
        ledgers: found.ledgers,
        is_ledger_recovered: found.is_recovered || found.may_lack_writes,
        votes,
        seen,
    };
    let requests = &*history.user_requests();
    add_acknowledgements(&mut run, requests, hosts, plan.scenario.workload.acknowledged_disks());
    let live = |what: String| Broken { promise: "live", what };
    let mut verdict = Verdict { lasted, leader_regions: injector.leader_regions, ..Verdict::default() };
    verdict.broken = ended.err().into_iter().chain(found.troubles).map(live).collect();
    verdict.broken.append(&mut broken_in_management(plan, &run, history));
    verdict.broken.append(&mut broken(&run));
    let git_logs = std::mem::take(&mut *history.git_logs());
    verdict.broken.append(&mut broken_in_logs(&run, &git_logs));
    verdict.broken.append(&mut broken_in_edits(&run, &history.edits()));
    verdict.broken.append(&mut repaired::broken(&run, &history.repairs()));
    verdict.broken.append(&mut broken_in_decisions(hosts, &run, history, found.wrongly_filtered));
    verdict.broken.append(&mut broken_in_stamps(plan, hosts, &run));
    let of_fences = sound_clocks::fenced_by_one_peer(plan, &history.readiness().probes);
    verdict.broken.extend(of_fences.map(|what| Broken { promise: "fenced", what }));
    let of_attempts =
        available::broken(plan, &history.attempts()).into_iter().chain(one_election::broken(plan, &run.votes));
    verdict.broken.extend(of_attempts.map(|what| Broken { promise: "available", what }));
    let of_probes = ready::broken(&plan.faults, &history.readiness(), &history.attempts()).into_iter();
    verdict.broken.extend(of_probes.map(|what| Broken { promise: "ready", what }));
    verdict.broken.append(&mut broken_in_membership(plan, hosts, found.false_alarms));
    verdict.broken.append(&mut broken_untended(plan, history, found.files_short_of_copies));
    let of_refusals = refused::broken(&run, &history.refusals()).into_iter();
    verdict.broken.extend(of_refusals.map(|what| Broken { promise: "refused", what }));
    verdict.broken.extend(history.followers().broken().into_iter().map(|what| Broken { promise: "followed", what }));
    let of_queues = found.queues.iter().flat_map(|queue| green::broken(&run, queue));
    verdict.broken.extend(of_queues.map(|what| Broken { promise: "green", what }));
    let of_reports = reported::broken(&run, &found.deployments).into_iter();
    verdict.broken.extend(of_reports.map(|what| Broken { promise: "reported", what }));
    verdict.broken.extend(found.disagreements.into_iter().map(|what| Broken { promise: "converge", what }));
    let commits = git_logs.logs.into_values().flat_map(|log| log.commits).map(|commit| commit.id);
    verdict.ids = run.seen.posted.keys().cloned().chain(commits).chain(history.edits().transition_ids()).collect();
    verdict.ids.append(&mut history.repairs().actions);
    verdict.ids.sort_unstable();

    let lasting = plan.scenario.lasting;
    let faults = &spans::of(&injector.applied, lasting, lasted);
    let Found { unequal_for, lacks_ledger, .. } = found;
    let evidence = Evidence { requests, hosts, run: &run, faults, lasting, unequal_for, lacks_ledger };
    let impact = evidence.impact(injector.named_leaders);
    impact.fill(&mut verdict);
    Ok((verdict, impact))
}

fn broken_in_decisions(hosts: &[Host], run: &Run, history: &History, mut found: Vec<String>) -> Vec<Broken> {
    let record = Record::from_iter(hosts.iter().map(|host| host.observed().decisions.take_record()));
    found.extend(lost::broken(run, &record, &history.edits()));
    found.extend(lost::unrecorded(&record));
    found.into_iter().map(|what| Broken { promise: "lost", what }).collect()
}

fn broken_in_stamps(plan: &ResolvedPlan, hosts: &[Host], run: &Run) -> Vec<Broken> {
    let first_wrong_start = hosts.iter().filter_map(Host::first_wrong_start).min().unwrap_or(Duration::MAX);
    let mut found = timely::broken(run, first_wrong_start);
    found.extend(sound_clocks::stamps_off_wall_clock(plan, run, EPOCH));
    found.into_iter().map(|what| Broken { promise: "timely", what }).collect()
}

/// The invariants of members that come and go.
fn broken_in_membership(plan: &ResolvedPlan, hosts: &[Host], false_alarms: Vec<String>) -> Vec<Broken> {
    let vote_moves = Vec::from_iter(hosts.iter().flat_map(|host| host.observed().vote_moves.clone()));
    let of_votes = spread::broken(plan, &vote_moves).into_iter().map(|what| Broken { promise: "spread", what });
    of_votes.chain(false_alarms.into_iter().map(|what| Broken { promise: "quiet", what })).collect()
}

fn broken_untended(plan: &ResolvedPlan, history: &History, mut found: Vec<String>) -> Vec<Broken> {
    if plan.is_untended() {
        found.extend(untended::broken(&plan.faults, &history.readiness().refused_leaves));
    }
    found.into_iter().map(|what| Broken { promise: "untended", what }).collect()
}

/// The invariants of `cluster init` and of managed API tokens.
fn broken_in_management(plan: &ResolvedPlan, run: &Run, history: &History) -> Vec<Broken> {
    let first_fault = match plan.has_sound_links() {
        true => plan.faults.first().map_or(Duration::MAX, |event| event.at),
        false => Duration::ZERO,
    };
    let of_init = single::broken(&history.forming(), &run.losses, first_fault);
    let of_tokens = revoked::broken(&history.tokens());
    let named = |promise, all: Vec<String>| all.into_iter().map(move |what| Broken { promise, what });
    named("single", of_init).chain(named("revoked", of_tokens)).collect()
}

/// Nodes whose clocks nothing happens to.
fn right_clocks(plan: &ResolvedPlan) -> BTreeSet<u8> {
    let is_touched = |node: &u8| plan.faults.iter().any(|event| event.fault.touches_clock_of(*node));
    (1..=plan.scenario.nodes()).filter(|node| !is_touched(node)).collect()
}

/// Nodes that start with a clock that is off by more than twice the bound, and run with it from when to when, if nothing else happens in the
/// run, and only to one of three nodes or more: then the others can tell. A node whose clock is stepped while it runs keeps its time.
fn far_off(plan: &ResolvedPlan, drift_max: Duration) -> Vec<(u8, Duration, Duration)> {
    let host_of_event = |event: &Event| match event.fault {
        Fault::Clock { host, .. } | Fault::Crash { host, .. } | Fault::Restart(host) => Some(host),
        _ => None,
    };
    let hosts = plan.faults.iter().map(host_of_event).collect::<Option<BTreeSet<u8>>>();
    if plan.scenario.nodes() < 3 || hosts.is_none_or(|hosts| hosts.len() != 1) {
        return Vec::new();
    }
    let (mut off, mut is_down, mut far) = (Duration::ZERO, false, Vec::new());
    let ends = plan.faults.iter().skip(1).map(|event| event.at).chain([plan.scenario.lasting]);
    for (event, until) in plan.faults.iter().zip(ends) {
        match event.fault {
            Fault::Clock { ahead_ms, .. } => off = Duration::from_millis(ahead_ms.unsigned_abs()),
            Fault::Restart(host) if is_down && off > 2 * drift_max => far.push((host, event.at, until)),
            _ => {}
        }
        is_down = matches!(event.fault, Fault::Crash { .. }) || (is_down && !matches!(event.fault, Fault::Restart(_)));
    }
    far
}
