//! Each kind of assertion fails where a real region would, with a figure that can be worked out by hand.
//!
//! Unless a test says otherwise, each of three regions posts and reads twice a second from 4 s on, and a link takes 40 ms one way.

use std::ops::RangeInclusive;

use tempfile::TempDir;

use super::{simulate, text};

const REGIONS: &str = r#"
name = "figures"
region = [{ name = "eu" }, { name = "us" }, { name = "ap" }]
links.within.latency = "10ms"
"#;

const WORKLOAD: [&str; 8] = [
    "after = '4s'",
    "posts = 2",
    "reads = 2",
    "watches = 0",
    "directives = 0",
    "resolves = 0",
    "retires = 0",
    "doubled = 0",
];

struct Report {
    output: String,
    junit: String,
}

fn scenario(keys: &str, workload: &[&str]) -> String {
    let is_default = |line: &&str| workload.iter().all(|other| other.split(' ').next() != line.split(' ').next());
    let lines: Vec<&str> = WORKLOAD.into_iter().filter(is_default).chain(workload.iter().copied()).collect();
    format!("{REGIONS}{keys}\n[workload]\n{}", lines.join("\n"))
}

fn command(name: &str, scenario: &str, options: &[&str]) -> String {
    let file = tempfile::NamedTempFile::with_suffix(".toml").expect("a file can be made");
    std::fs::write(&file, scenario).expect("the file can be written");
    text(&simulate(&[&[name, &file.path().display().to_string()], options].concat()))
}

fn run(keys: &str, workload: &[&str], options: &[&str]) -> Report {
    let folder = TempDir::new().expect("a folder can be made");
    let junit = folder.path().join("junit.xml").display().to_string();
    let output = command("run", &scenario(keys, workload), &[&["--junit", &junit], options].concat());
    assert!(!output.contains("  promise: ") && !output.contains("  died: "), "{output}");
    Report { junit: std::fs::read_to_string(junit).expect(&output), output }
}

impl Report {
    #[track_caller]
    fn says(&self, part: &str) {
        assert!(self.output.contains(part), "{part:?} is not in\n{}", self.output);
    }

    #[track_caller]
    fn has(&self, property: &str, expected: RangeInclusive<u64>) {
        let (_, rest) = self.junit.split_once(&format!("name=\"{property}\" value=\"")).expect(&self.junit);
        let value = rest.split('"').next().and_then(|value| value.parse().ok());
        assert!(
            value.is_some_and(|value| expected.contains(&value)),
            "{property} is not in {expected:?}\n{}",
            self.output
        );
    }
}

/// The others post 2 × 2 × 16 times. The first post of the cut waits for nearly all of its 15 s.
#[test]
fn cursor_lag_counts_every_post_however_long_it_waits() {
    let keys = r#"lasting = "20s"
        assert = ["cursor_lag p99 below 14s in ap", "post_latency p100 below 100ms in ap"]
        fault = [{ at = "5s", cut = ["ap", "others"] }]"#;
    let report = run(keys, &[], &[]);
    report.says("assertion: cursor_lag p99 below 14s in ap: is 1");
    report.says("of 64 measured");
    report.has("ap.staleness_ms", 14_500..=19_000);
    // A region that is cut off posts as often and as fast as ever. Only its probes wait for a second disk.
    report.has("ap.posts", 32..=32);
    assert!(!report.output.contains("assertion: post_latency"), "{}", report.output);
}

/// Half of the 20 posts are due while ap reaches no node, and the first two of them wait for over 4 s.
#[test]
fn post_latency_counts_each_post_that_is_due_while_the_clients_are_cut_off() {
    let keys = r#"lasting = "14s"
        assert = ["post_latency p95 below 4s in ap"]
        fault = [{ at = "6s", until = "11s", cut = ["ap", "others"] }, { at = "6s", until = "11s", crash = "ap" }]"#;
    let report = run(keys, &[], &["--twice"]);
    report.says("assertion: post_latency p95 below 4s in ap: is ");
    report.says("of 20 measured");
    report.has("ap.posts_refused", 0..=0);
}

/// Ten reads are due in the five seconds without a node. Posts fail over to another region.
#[test]
fn read_latency_counts_failed_reads_as_infinite() {
    let keys = r#"lasting = "14s"
        assert = ["read_latency p75 below 1h in ap", "post_latency p100 below 1s"]
        fault = [{ at = "6s", until = "11s", stop = "ap" }]"#;
    let report = run(keys, &[], &[]);
    report.says("assertion: read_latency p75 below 60m in ap: is infinite, of 20 measured; 1");
    report.has("ap.reads_failed", 10..=11);
    report.has("eu.reads_failed", 0..=0);
    assert!(!report.output.contains("assertion: post_latency"), "{}", report.output);
}

/// The four posts before the cut reach a second region within 200 ms, and the twelve in it do not.
#[test]
fn acknowledged_counts_the_posts_that_the_client_gives_up() {
    let keys = r#"lasting = "12s"
        node.ack_timeout_ms = 200
        assert = ["acknowledged at least 50% in ap"]
        fault = [{ at = "6s", cut = ["ap", "others"] }]"#;
    let report = run(keys, &["ack = 'regions=2'"], &[]);
    report.says("assertion: acknowledged at least 50% in ap: ");
    report.has("ap.posts_refused", 12..=13);
    report.has("eu.posts_refused", 0..=0);
}

/// Runs a region of two nodes beside one of a single node, in which every post must be acknowledged and kept.
fn run_with_neighbours(assertion: &str, faults: &str) {
    let scenario = format!(
        r#"name = "neighbours"
        lasting = "14s"
        region = [{{ name = "eu", nodes = 2 }}, {{ name = "us" }}]
        workload = {{ after = "5s", posts = 10, directives = 0 }}
        assert = ["no_lost_acks", "acknowledged at least 100%", "post_latency p100 below 20ms in us", "{assertion}"]
        fault = [{faults}]"#
    );
    let output = command("run", &scenario, &[]);
    assert!(output.contains(": sound;"), "{faults}: {output}");
}

/// The node is cut off for half a second before it is wiped, so no write can leave it by chance.
#[test]
fn a_post_with_two_copies_survives_the_loss_of_either_disk() {
    for node in ["n1", "n2"] {
        let cut = format!(r#"{{ at = "8s", until = "8.6s", cut = ["{node}", "others"] }}"#);
        let wipe = format!(r#"{{ at = "8.5s", until = "10s", wipe = "{node}" }}"#);
        run_with_neighbours("post_latency p50 below 20ms", &format!("{cut}, {wipe}"));
    }
}

/// Each fault hits either node, because the users of a region choose one of them. A hung node delays its own clients, of course.
#[test]
fn a_region_with_a_dead_hung_or_slow_node_keeps_answering() {
    for node in ["n1", "n2"] {
        run_with_neighbours("post_latency p75 below 20ms in eu", &format!(r#"{{ at = "7s", crash = "{node}" }}"#));
        run_with_neighbours("post_latency p40 below 20ms in eu", &format!(r#"{{ at = "7s", stall = "{node}" }}"#));
        let slow = format!(r#"{{ at = "7s", slow_disk = "{node}", sync = "300ms" }}"#);
        run_with_neighbours("post_latency p40 below 20ms in eu", &slow);
    }
}

/// ap takes six posts between the cut and the loss of its disk. What its kernel had yet to retransmit is lost with them.
#[test]
fn no_lost_acks_counts_the_posts_that_only_a_wiped_disk_had() {
    let keys = r#"lasting = "11s"
        assert = ["no_lost_acks", "cursor_lag p100 below 1h in eu"]
        fault = [{ at = "6s", until = "9.1s", cut = ["ap", "others"] }, { at = "9s", until = "10s", wipe = "ap" }]"#;
    let report = run(keys, &[], &[]);
    report.says("acknowledged are not at every node: u3-");
    report.says("assertion: cursor_lag p100 below 60m in eu: is infinite");
    report.has("ap.writes_lost", 6..=7);
    report.has("eu.writes_lost", 0..=0);
}

/// TCP retransmits 0.28, 0.84, 1.96 and 4.2 s after a loss. Each connection loses its first segment in the first 0.5 s of the cut, so it
/// resumes 1.2 to 1.7 s after a cut of 3 s. The nodes are long equal when the run ends.
#[test]
fn converges_is_timed_from_a_repair_in_the_middle_of_the_run() {
    let keys = r#"lasting = "14s"
        assert = ["converges within 1s"]
        fault = [{ at = "6s", until = "9s", cut = ["ap", "others"] }]"#;
    let report = run(keys, &[], &[]);
    report.says("assertion: converges within 1s: took 1.");
    report.has("ap.catch_up_ms", 1_200..=1_900);
}

/// The leader's region has no quorum for 10 s. The others elect a new leader.
#[test]
fn ledger_outage_is_longest_in_the_region_of_a_leader_that_is_cut_off() {
    let keys = r#"lasting = "24s"
        assert = ["ledger_outage below 9s", "ledger_outage below 9s in others"]
        fault = [{ at = "12s", until = "22s", cut = ["leader", "others"] }]"#;
    let report = run(keys, &["directives = 0.1"], &[]);
    report.says("assertion: ledger_outage below 9s: is ");
    assert!(!report.output.contains("in others"), "{}", report.output);
    report.says("the leader at 12s was n");
    for region in ["eu", "us", "ap"] {
        let was_leader = report.output.lines().any(|line| line.starts_with("the leader") && line.ends_with(region));
        report.has(&format!("{region}.ledger_outage_ms"), if was_leader { 9_000..=20_000 } else { 1_000..=8_000 });
    }
}

#[test]
fn no_assertion_holds_without_samples() {
    let keys = r#"lasting = "1s"
        assert = ["converges within 1m", "no_lost_acks", "acknowledged at least 0%", "ledger_outage below 1h",
            "cursor_lag p50 below 1h", "post_latency p50 below 1h", "read_latency p50 below 1h"]"#;
    let report = run(keys, &[], &[]);
    assert_eq!(report.output.matches("nothing was ").count(), 7, "{}", report.output);
}

#[test]
fn a_run_without_faults_raises_no_false_alarm() {
    let keys = r#"lasting = "12s"
        assert = ["converges within 300ms", "no_lost_acks", "acknowledged at least 100%", "ledger_outage below 1ms",
            "cursor_lag p100 below 200ms", "post_latency p100 below 200ms", "read_latency p100 below 100ms"]"#;
    let report = run(keys, &["after = '0s'", "directives = 1"], &["--seeds", "2"]);
    report.says("2 sound");
    report.says("the worst values of 2 runs:\nregion ");
    assert_eq!(report.junit.matches("greatest staleness").count(), 3, "in each case, and in the suite");
}

#[test]
fn connections_survive_a_short_cut_but_not_a_sever() {
    let keys = |kind| format!("lasting = '8s'\nfault = [{{ at = '6s', until = '7s', {kind} = ['ap', 'others'] }}]");
    run(&keys("cut"), &[], &[]).has("ap.staleness_ms", 500..=2_200);
    run(&keys("sever"), &[], &[]).has("ap.staleness_ms", 5_000..=20_000);
}

/// The first repair must not reconnect ap to eu.
#[test]
fn overlapping_cuts_each_last_their_whole_time() {
    let keys = r#"lasting = "10s"
        fault = [{ at = "5s", until = "6s", cut = ["eu", "others"] }, { at = "5.5s", cut = ["ap", "others"] }]"#;
    let plan = command("plan", &scenario(keys, &[]), &["--seed", "1"]);
    assert!(plan.contains(r#"mend = ["n1", "n2"]"#) && plan.matches("mend = ").count() == 1, "{plan}");
}

#[test]
fn the_plan_of_a_scenario_that_names_the_leader_gives_the_same_run() {
    let keys = r#"lasting = "14s"
        assert = ["ledger_outage below 1ms in eu"]
        fault = [{ at = "10s", until = "13s", crash = "leader" }]"#;
    let original = scenario(keys, &["directives = 0.1", "ack = 2"]);
    let plan = command("plan", &original, &["--seed", "1"]);
    assert!(plan.contains(r#"restart = "leader@10s""#), "{plan}");
    let [one, other] = [original, plan].map(|scenario| command("run", &scenario, &[]));
    assert!(one.contains("10.000 crash leader"), "{one}");
    let table = |output: &str| output.split("\n\n").nth(1).unwrap().to_owned();
    assert!(table(&one).contains("the leader at 10s"), "{one}");
    assert_eq!(table(&one), table(&other));
}

#[test]
fn a_fault_that_cannot_find_its_leader_is_an_error() {
    for (fault, directives, error) in [
        ("at = '0s', crash = 'leader'", "directives = 1", "the ledger has not had one yet"),
        ("at = '1s', crash = 'leader'", "directives = 0", "there is no ledger"),
        ("at = '1s', leave = 'leader'", "directives = 1", "cannot name the leader"),
        ("at = '1s', restart = 'leader@500ms'", "directives = 1", "the `at` of an earlier fault"),
    ] {
        let output = command("run", &scenario(&format!("lasting = '2s'\nfault = [{{ {fault} }}]"), &[directives]), &[]);
        assert!(output.contains(error) && !output.contains(": sound;"), "{output}");
    }
}

#[test]
fn the_report_says_if_a_fault_has_hit_the_cluster_while_it_formed() {
    let report = |at| run(&format!("lasting = '6s'\nfault = [{{ at = '{at}', stop = 'ap' }}]"), &[], &[]).output;
    assert!(report("1s").contains("before the new cluster had formed"));
    assert!(!report("5s").contains("before the new cluster had formed"));
}

#[test]
fn other_cuts_do_not_end_a_cut_of_the_leader_or_a_scheduled_one() {
    for side in ["leader", "ap"] {
        let keys = format!(
            "lasting = '15s'\nfault = [{{ at = '10s', cut = ['{side}', 'others'] }}]\n\
             swarm = {{ at_most = 100, after = '10s', longest = '100ms', kinds = ['region_cut'] }}"
        );
        let folder = TempDir::new().unwrap();
        let trace = folder.path().join("trace").display().to_string();
        let report = run(&keys, &["directives = 0.1"], &["--trace", &trace]);
        let isolated = report.output.split_once("10s was ").map_or("n3", |(_, rest)| &rest[..2]);
        let trace = std::fs::read_to_string(trace).unwrap();
        let repairs: Vec<&str> = trace.lines().filter(|line| line.contains("fault=mend")).collect();
        assert!(!repairs.is_empty() && repairs.iter().all(|line| !line.contains(isolated)), "{repairs:#?}");
    }
}

/// Eight reads are due before the nodes start, and at least two of them run into the timeout of 3 s for a connection.
#[test]
fn users_do_not_wait_out_a_fault_at_the_start() {
    let report = run("lasting = '8s'\nfault = [{ at = '0s', until = '4s', crash = 'all' }]", &["after = '0s'"], &[]);
    report.has("eu.reads", 16..=16);
    report.has("eu.reads_failed", 2..=8);
    report.has("eu.slowest_post_ms", 3_500..=20_000);
}

#[test]
fn a_report_that_cannot_be_written_is_refused_before_the_runs() {
    let output = text(&simulate(&["run", "--seconds", "1", "--junit", "no/such/junit.xml"]));
    assert!(output.contains("cannot write no/such/junit.xml") && !output.contains("seed 1"), "{output}");
}
