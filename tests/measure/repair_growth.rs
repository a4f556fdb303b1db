//! How the cost of a repair grows with its writes, at the node that does it and at a member that receives it.
//!
//! Each run has a new cluster of two nodes. Costs are processor time, so that the disk and other programs matter little.

use std::time::Duration;

use plimsoll_tests::cli;
use plimsoll_tests::cluster::Cluster;
use serde_json::json;

use crate::table::{Table, digits};
use crate::{process, started};

/// The writes of the small run, unless [`WRITES_VARIABLE`] gives another number.
const WRITES: u32 = 3_000;
const WRITES_VARIABLE: &str = "PLIMSOLL_MEASURE_WRITES";

/// The most that ten times the writes may cost.
const GROWTH_MAX: f64 = 15.0;

/// The refs that the writes to one artifact name in turn.
const REFS: u32 = 500;

/// The command, and its arguments besides the selection. Each begins with a dry run of its own.
const REPAIRS: [(&str, &[&str]); 3] = [("undo", &[]), ("redo", &[]), ("erase", &["--field", "title"])];

const MEMBERS: [(u8, &str); 2] = [(1, "at its node"), (2, "at the other member")];

/// What a faulty job has posted.
#[derive(Clone, Copy)]
struct Job {
    /// `None` if each write has an artifact of its own.
    artifacts: Option<u32>,
    has_refs: bool,
}

/// The processor seconds of each repair at each member.
type Costs = [[f64; MEMBERS.len()]; REPAIRS.len()];

pub(crate) fn measure(table: &mut Table) -> Result<(), String> {
    let writes = match std::env::var(WRITES_VARIABLE) {
        Ok(text) => text.parse().map_err(|_| format!("{WRITES_VARIABLE} must be a whole number"))?,
        Err(_) => WRITES,
    };
    for artifacts in [Some(1), Some(300), None] {
        for has_refs in [false, true] {
            let job = Job { artifacts, has_refs };
            let (small, large, control) = (job.costs(writes)?, job.costs(10 * writes)?, job.costs(writes)?);
            let total = |costs: &Costs| costs.as_flattened().iter().sum::<f64>();
            table.row(&format!("{}: all repairs of {writes} writes, s", job.name()), digits(total(&small)));
            table.row("control: the same again, against that", digits(total(&control) / total(&small)));
            for (repair, (command, _)) in REPAIRS.iter().enumerate() {
                for (member, (_, place)) in MEMBERS.iter().enumerate() {
                    let baseline = f64::midpoint(small[repair][member], control[repair][member]);
                    let name = format!("ten times the writes: `{command}` {place}");
                    table.at_most(&name, GROWTH_MAX, large[repair][member] / baseline, "");
                }
            }
        }
    }
    Ok(())
}

impl Job {
    fn name(self) -> String {
        let artifacts = match self.artifacts {
            Some(1) => "one artifact".to_owned(),
            Some(count) => format!("{count} artifacts"),
            None => "an artifact for each write".to_owned(),
        };
        format!("{artifacts}, {} refs", if self.has_refs { "with" } else { "without" })
    }

    fn line(self, number: u32) -> String {
        let (artifact, round) = self.artifacts.map_or((number, 0), |count| (number % count, number / count));
        let key = format!("k-{}", round % REFS);
        let produced = json!({"kind": "pending", "target_repo": "acme/web", "idempotency_key": key});
        let transition = json!({
            "artifact_id": format!("job/{artifact}"),
            "transition_id": format!("t-{number}"),
            "status": if round % 4 < 2 { "rejected" } else { "blocked" },
            "title": format!("Title {number}"),
            "produced_refs": Vec::from_iter(self.has_refs.then_some(produced)),
        });
        transition.to_string()
    }

    fn costs(self, writes: u32) -> Result<Costs, String> {
        let cluster = started(&["eu", "us"])?;
        let lines = Vec::from_iter((0..writes).map(|number| self.line(number))).join("\n");
        run(&cluster, &["artifacts", "import", "-"], &lines);
        let processor = || MEMBERS.map(|(number, _)| process::processor_of_threads(cluster.process_id(number)));
        Ok(REPAIRS.map(|(command, options)| {
            let before: [Duration; MEMBERS.len()] = processor();
            let output = run(&cluster, &[&["artifacts", command, "--prefix", "job/", "--yes"], options].concat(), "");
            assert!(output.contains(&format!(r#""changed":{writes}"#)), "{output}");
            let after = processor();
            std::array::from_fn(|member| after[member].saturating_sub(before[member]).as_secs_f64())
        }))
    }
}

/// Runs a command at the first node, and waits until the other has its writes. Returns its output.
fn run(cluster: &Cluster, arguments: &[&str], input: &str) -> String {
    let run = cluster.network.as_client(|| cli::run_with(&cluster.url(1), arguments, input));
    assert_eq!(run.code, 0, "{arguments:?}: {}", run.remarks);
    cluster.converged();
    run.answers
}
