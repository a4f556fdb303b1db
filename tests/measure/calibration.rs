//! The table of the simulator, beside the same figures from real nodes under the same faults.
//!
//! The real side shares no code with the simulator, so that a wrong definition in one of them shows as a difference.

mod clients;
mod real;
mod router;
mod simulated;

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::time::Duration;

use crate::median;
use crate::table::Table;

const REGIONS: [&str; 3] = ["eu", "us", "ap"];

/// Between two regions, one way.
const LATENCY: Duration = Duration::from_millis(40);

/// Of posts, and also of reads, in each region.
const REQUESTS_PER_SECOND: u32 = 5;

const ARTIFACTS: u32 = 12;

/// How long the clients run before the fault.
const LEAD_TIME: Duration = Duration::from_secs(10);

/// How long the clients run after the repair.
const RECOVERY_TIME: Duration = Duration::from_secs(20);

/// Figures depend on the phases of timers and back-offs, so each side gives the median of this many runs.
const RUNS: u64 = 5;

/// Two figures agree if they differ by at most this fraction of the real one, or by [`TOLERANCE_S`].
const TOLERANCE_FRACTION: f64 = 0.2;

const TOLERANCE_S: f64 = 2.0;

const FAULTS: [Fault; 3] = [
    Fault { kind: FaultKind::Cut, length: Duration::from_secs(1) },
    Fault { kind: FaultKind::Cut, length: Duration::from_secs(40) },
    Fault { kind: FaultKind::Crash, length: Duration::from_secs(40) },
];

/// A fault in the region of the ledger's leader.
#[derive(Clone, Copy)]
struct Fault {
    kind: FaultKind,
    length: Duration,
}

#[derive(Clone, Copy)]
enum FaultKind {
    Cut,
    Crash,
}

impl FaultKind {
    const fn name(self) -> &'static str {
        match self {
            Self::Cut => "cut",
            Self::Crash => "dead node",
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Figure {
    PostsRefused,
    ReadsFailed,
    Staleness,
    LedgerOutage,
    WritesLost,
    CatchUp,
}

impl Figure {
    const ALL: [Self; 6] =
        [Self::PostsRefused, Self::ReadsFailed, Self::Staleness, Self::LedgerOutage, Self::WritesLost, Self::CatchUp];

    const fn name(self) -> &'static str {
        match self {
            Self::PostsRefused => "posts refused",
            Self::ReadsFailed => "reads failed",
            Self::Staleness => "greatest staleness, s",
            Self::LedgerOutage => "without ledger, s",
            Self::WritesLost => "writes lost",
            Self::CatchUp => "catch-up, s",
        }
    }

    fn agrees(self, real: f64, simulated: f64) -> bool {
        let tolerance = match self {
            Self::PostsRefused | Self::ReadsFailed => TOLERANCE_S * f64::from(REQUESTS_PER_SECOND),
            Self::Staleness | Self::LedgerOutage | Self::CatchUp => TOLERANCE_S,
            Self::WritesLost => 0.0,
        };
        (real - simulated).abs() <= tolerance.max(real * TOLERANCE_FRACTION)
    }
}

/// The figures of one region in one run. Times are in seconds.
type Row = BTreeMap<Figure, f64>;

/// The rows of one run.
struct Impact {
    faulty: Row,
    others: Vec<Row>,
}

/// Any node may lead, before the fault and after it. So regions are compared by their role, and not by their name.
#[derive(Clone, Copy)]
enum Role {
    Faulty,
    WorseOfOthers,
}

impl Impact {
    fn of(&self, role: Role, figure: Figure) -> f64 {
        match role {
            Role::Faulty => self.faulty[&figure],
            Role::WorseOfOthers => self.others.iter().map(|row| row[&figure]).fold(0.0, f64::max),
        }
    }
}

pub(crate) fn measure(table: &mut Table) -> Result<(), String> {
    for fault in FAULTS {
        // One after the other, as the simulator would take the processors from the real nodes.
        let simulated = simulated::runs(fault)?;
        let real = real::runs(fault)?;
        compare(fault, &real, &simulated, table);
    }
    Ok(())
}

fn compare(fault: Fault, real: &[Impact], simulated: &[Impact], table: &mut Table) {
    let mut text = format!("{}, {:?}: median (range) of {RUNS} runs\n\n", fault.kind.name(), fault.length);
    text.push_str("| region | figure | real | simulated | |\n|---|---|--:|--:|---|\n");
    let mut all_agree = true;
    for (role, region) in [(Role::Faulty, "the leader's"), (Role::WorseOfOthers, "the others")] {
        for figure in Figure::ALL {
            let [real, simulated] =
                [real, simulated].map(|runs| runs.iter().map(|run| run.of(role, figure)).collect::<Vec<_>>());
            let cells = format!("{} | {} | {}", figure.name(), summary(&real), summary(&simulated));
            let agrees = figure.agrees(median(real), median(simulated));
            let verdict = if agrees { "agrees" } else { "**differs**" };
            writeln!(text, "| {region} | {cells} | {verdict} |").expect("a string takes any text");
            all_agree &= agrees;
        }
    }
    text.push('\n');
    table.quote(&text, all_agree);
}

fn summary(values: &[f64]) -> String {
    let least = values.iter().copied().fold(f64::INFINITY, f64::min);
    let greatest = values.iter().copied().fold(0.0, f64::max);
    let rounded = |value: f64| (value * 10.0).round() / 10.0;
    format!("{} ({} to {})", rounded(median(values.to_vec())), rounded(least), rounded(greatest))
}
