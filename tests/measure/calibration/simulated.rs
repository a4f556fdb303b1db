//! The figures of `plimsoll-sim`, from its JUnit file.

use std::process::Command;
use std::time::Duration;
use std::{env, fs};

use plimsoll_tests::root;

use super::{
    ARTIFACTS, Fault, FaultKind, Figure, Impact, LATENCY, LEAD_TIME, RECOVERY_TIME, REGIONS, REQUESTS_PER_SECOND, RUNS,
    Row,
};

/// Before the clients begin. The real clients also find a cluster that has formed.
const START_TIME: Duration = Duration::from_secs(10);

pub(super) fn runs(fault: Fault) -> Result<Vec<Impact>, String> {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let file = folder.path().join("scenario.toml");
    let junit = folder.path().join("junit.xml");
    fs::write(&file, scenario(fault)).expect("the disk has room");
    let mut simulator = simulator();
    simulator.arg("run").arg(&file).args(["--seeds", &RUNS.to_string(), "--junit"]).arg(&junit);
    let output = simulator.output().map_err(|error| format!("cannot start the simulator: {error}"))?;
    if !output.status.success() {
        let printed = [output.stdout, output.stderr].concat();
        return Err(format!("the simulator has failed:\n{}", String::from_utf8_lossy(&printed)));
    }
    let junit = fs::read_to_string(junit).expect("the simulator has written its results");
    junit.split("<testcase ").skip(1).map(impact).collect()
}

/// The program that `PLIMSOLL_TEST_SIMULATOR` names, or else that of this source.
fn simulator() -> Command {
    if let Some(program) = env::var_os("PLIMSOLL_TEST_SIMULATOR") {
        return Command::new(program);
    }
    let mut cargo = Command::new(env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    cargo.current_dir(root()).args(["run", "--quiet", "--locked", "--bin", "plimsoll-sim", "--"]);
    cargo
}

fn scenario(fault: Fault) -> String {
    let at = START_TIME + LEAD_TIME;
    let until = at + fault.length;
    let lasting = until + RECOVERY_TIME;
    let regions = REGIONS.map(|name| format!(r#"{{ name = "{name}" }}"#)).join(", ");
    let effect = match fault.kind {
        FaultKind::Cut => r#"cut = ["leader", "others"]"#,
        FaultKind::Crash => r#"crash = "leader""#,
    };
    format!(
        r#"name = "calibration"
lasting = "{lasting:?}"
region = [{regions}]
links.between.latency = "{LATENCY:?}"
fault = [{{ at = "{at:?}", until = "{until:?}", {effect} }}]

[workload]
after = "{START_TIME:?}"
artifacts = {ARTIFACTS}
posts = {REQUESTS_PER_SECOND}
reads = {REQUESTS_PER_SECOND}
resolves = 0
retires = 0
doubled = 0
"#
    )
}

fn impact(testcase: &str) -> Result<Impact, String> {
    let mut rows = REGIONS.iter().map(|region| row(testcase, region)).collect::<Result<Vec<_>, _>>()?;
    // As in "the leader at 20s was n2 in us".
    let sentence = testcase.lines().find(|line| line.contains("the leader at ")).unwrap_or_default();
    let leader = REGIONS.iter().position(|region| sentence.ends_with(region));
    let leader = leader.ok_or("the simulator does not name the region of the leader")?;
    Ok(Impact { faulty: rows.remove(leader), others: rows })
}

fn row(testcase: &str, region: &str) -> Result<Row, String> {
    let property = |key: &str| {
        let rest = testcase.split(&format!(r#"<property name="{region}.{key}" value=""#)).nth(1);
        let value = rest.and_then(|rest| rest.split('"').next()?.parse::<f64>().ok());
        value.ok_or_else(|| format!("the simulator reports no number for {region}.{key}"))
    };
    Ok(Row::from([
        (Figure::PostsRefused, property("posts_refused")?),
        (Figure::ReadsFailed, property("reads_failed")?),
        (Figure::Staleness, property("staleness_ms")? / 1_000.0),
        (Figure::LedgerOutage, property("ledger_outage_ms")? / 1_000.0),
        (Figure::WritesLost, property("writes_lost")?),
        (Figure::CatchUp, property("catch_up_ms")? / 1_000.0),
    ]))
}
