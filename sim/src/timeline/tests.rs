use std::sync::Arc;
use std::time::Duration;

use super::spans::Span;
use super::*;
use crate::faults::{Event, Fault};
use crate::plan::Plan;
use crate::record::{Fate, Happening, Host, Line, Message, Weight, Word};
use crate::scenario::Scenario;
use crate::verdict::Broken;

fn plan() -> ResolvedPlan {
    let plan = Plan::drawn(u64::MAX, &Arc::new(Scenario::standard(3, Duration::from_secs(10))));
    let faults =
        [Fault::Cut(1, 2), Fault::Crash { host: 3, kept: 2 }, Fault::Drift { host: 1, ppm: 9 }, Fault::Leave(2)];
    plan.with_faults(faults.map(|fault| Event { at: Duration::from_secs(1), fault }).into())
}

fn caption() -> Caption {
    Caption { build: "0.1.0".into(), replay: "plimsoll-sim run --seed 1".into() }
}

const NASTY: &str = "</script><script>alert(1)</script><!--\u{2028}]]>&lt;@@script@@";

fn nasty() -> (Verdict, Recording) {
    let broken = vec![Broken { promise: "keep", what: format!("n2 does not show e1-1 {NASTY}") }];
    let verdict = Verdict { broken, lasted: Duration::from_secs(12), ..Verdict::default() };
    let host = |name: &str| Host { name: name.into(), region: None };
    let word = Word {
        at: Duration::from_secs(1),
        host: Some(2),
        name: "posts".into(),
        id: Some(0),
        artifact: Some(1),
        node: None,
        outcome: None,
        text: NASTY.into(),
    };
    let line = Line {
        at: Duration::from_secs(2),
        host: Some(0),
        weight: Weight::Error,
        text: NASTY.into(),
        concerns: vec![0],
    };
    let recording = Recording {
        hosts: vec![host("n1"), host("n2"), host("emitter1")],
        ids: vec!["e1-1".into(), NASTY.into()],
        words: vec![word],
        lines: vec![line],
        ..Recording::default()
    };
    (verdict, recording)
}

/// The elements of scripts in a page, as a browser cuts them: a script ends at the first end tag, whatever is around it.
fn scripts(page: &str) -> Vec<&str> {
    page.split("<script").skip(1).map(|rest| rest.split_once("</script").unwrap().0).collect()
}

#[test]
fn run_data_cannot_escape_its_script_element() {
    let (verdict, recording) = nasty();
    let mut plan = plan();
    Arc::make_mut(&mut plan.scenario).name = NASTY.into();
    let page =
        page(&Caption { replay: NASTY.into(), build: NASTY.into() }, &plan, &verdict, &recording, &Impact::default());
    assert_eq!(page.matches("<script").count(), 2, "the data and the script");
    assert!(!page.contains("<!--"), "nothing begins a comment, in which a script would not end");
    let data = scripts(&page)[0].split_once('>').unwrap().1;
    let data: Value = serde_json::from_str(data).unwrap();
    assert_eq!(data["lines"][0][3], NASTY);
    assert_eq!(data["caption"]["replay"], NASTY);
    assert_eq!(data["broken"][0]["ids"], serde_json::json!([0]));
    assert_eq!(data["broken"][0]["hosts"], serde_json::json!([1]));
}

#[test]
fn a_page_is_self_contained_and_has_a_content_security_policy() {
    let (verdict, recording) = nasty();
    let page = page(&caption(), &plan(), &verdict, &recording, &Impact::default());
    for outside in ["http://", "https://", "src=", "href=", "@import", "url("] {
        assert!(!page.contains(outside), "{outside}");
    }
    for unsafe_in_script in ["innerHTML", "outerHTML", "insertAdjacentHTML", "document.write", "eval(", "new Function"]
    {
        assert!(!page.contains(unsafe_in_script), "{unsafe_in_script}");
    }
    let policy = page.split_once("script-src 'nonce-").unwrap().1;
    let nonce = &policy[..32];
    assert!(
        page.contains(&format!("<script nonce=\"{nonce}\">")) && page.contains(&format!("<style nonce=\"{nonce}\">"))
    );
    assert_eq!(page, super::page(&caption(), &plan(), &verdict, &recording, &Impact::default()), "one run, one page");
}

#[test]
fn a_seed_is_shown_to_its_last_digit() {
    let page = page(&caption(), &plan(), &Verdict::default(), &Recording::default(), &Impact::default());
    assert!(page.contains("<title>standard, seed 18446744073709551615</title>"));
    let data: Value = serde_json::from_str(scripts(&page)[0].split_once('>').unwrap().1).unwrap();
    assert_eq!(data["caption"]["seed"], u64::MAX.to_string());
}

fn spans(said: &[(u64, &str)]) -> Vec<(u64, u64, &'static str, Vec<u8>)> {
    let happenings: Vec<Happening> =
        said.iter().map(|(at, text)| Happening { at: Duration::from_secs(*at), text: (*text).to_owned() }).collect();
    let told = |span: Span| (span.from.as_secs(), span.until.as_secs(), span.kind, span.hosts);
    spans::of(&plan(), &happenings, Duration::from_secs(14)).into_iter().map(told).collect()
}

#[test]
fn a_fault_span_lasts_until_the_fault_is_healed() {
    assert_eq!(spans(&[(1, "cut n1 n2"), (3, "mend n2 n1")]), [(1, 3, "cut", vec![1, 2])]);
    assert_eq!(
        spans(&[(1, "crash n3, 2 unsynced writes kept"), (2, "clock of n1 gains 9 ppm"), (4, "restart n3")]),
        [(1, 4, "down", vec![3]), (2, 10, "clock", vec![1])],
        "what nobody mended was mended when the clients had ended"
    );
    assert_eq!(spans(&[(1, "n2 leaves")]), [(1, 14, "left", vec![2])]);
}

#[test]
fn a_repeated_fault_starts_a_new_span_and_an_unknown_one_is_a_point() {
    assert_eq!(
        spans(&[(1, "cut n1 n2"), (2, "cut n1 n2"), (3, "the moon fell")]),
        [(1, 2, "cut", vec![1, 2]), (2, 10, "cut", vec![1, 2]), (3, 3, "point", vec![])]
    );
    assert_eq!(spans(&[(1, "mend n1 n2")]), [], "nothing was cut");
}

/// The region of each of five nodes.
fn regions() -> [String; 5] {
    ["eu", "eu", "us", "us", "ap"].map(str::to_owned)
}

fn span(kind: &'static str, hosts: &[u8], from: u64, until: u64) -> Span {
    let text = format!("{kind} {hosts:?}");
    Span { from: Duration::from_secs(from), until: Duration::from_secs(until), kind, hosts: hosts.to_vec(), text }
}

fn between(kind: &'static str, side: &[u8], others: &[u8], from: u64, until: u64) -> Vec<Span> {
    side.iter().flat_map(|one| others.iter().map(move |other| span(kind, &[*one, *other], from, until))).collect()
}

fn rows(spans: &[Span]) -> Vec<String> {
    let text = |row: &fault_rows::FaultRow| {
        let seconds = row.periods.iter().map(|[from, until]| from / 1_000_000..until / 1_000_000);
        format!("{} {:?}", row.label, Vec::from_iter(seconds))
    };
    fault_rows::of(spans, &regions()).iter().map(text).collect()
}

#[test]
fn the_cuts_of_a_partition_are_one_row() {
    let cut = |side: &[u8], others: &[u8]| rows(&between("cut", side, others, 1, 5));
    assert_eq!(cut(&[5], &[1, 2, 3, 4]), ["ap is cut off [1..5]"]);
    assert_eq!(cut(&[1, 2], &[3, 4, 5]), ["eu is cut off [1..5]"]);
    assert_eq!(cut(&[3], &[1, 2, 4, 5]), ["n3 (us) is cut off [1..5]"]);
    assert_eq!(cut(&[1, 2], &[3, 4]), ["cut between eu and us [1..5]"]);
    assert_eq!(cut(&[1, 2, 3], &[4, 5]), ["cut between eu + n3 (us) and ap + n4 (us) [1..5]"]);
}

#[test]
fn a_region_is_cut_off_only_while_all_its_links_are_cut() {
    let spans = [
        between("cut", &[5], &[1, 2], 1, 6),
        between("cut", &[5], &[3, 4], 3, 6),
        between("cut", &[1], &[3], 4, 5),
        between("cut", &[5], &[1, 2, 3, 4], 8, 9),
    ];
    let expected =
        ["cut between eu and ap [1..3]", "ap is cut off [3..6, 8..9]", "cut between n1 (eu) and n3 (us) [4..5]"];
    assert_eq!(rows(&spans.concat()), expected);
}

#[test]
fn a_one_way_cut_differs_from_a_severed_link() {
    let rows_of = |fault: fn(u8, u8) -> Fault| {
        let events = [1, 2, 3, 4].map(|other| Event { at: Duration::from_secs(1), fault: fault(5, other) });
        rows(&crate::faults::spans::of(&events, Duration::from_secs(5), Duration::from_secs(9)))
    };
    assert_eq!(rows_of(Fault::CutOneWay), ["ap is cut off one way [1..5]"]);
    assert_eq!(rows_of(Fault::Sever), ["ap is severed [1..5]"]);
}

#[test]
fn faults_of_nodes_are_named_by_region_and_one_without_duration_is_kept() {
    let wipe = Span { text: Fault::Wipe(5).to_string(), ..span("down", &[5], 7, 8) };
    let spans = [span("down", &[1], 1, 4), span("down", &[2], 1, 6), wipe, span("down", &[3], 9, 9)];
    assert_eq!(rows(&spans), ["eu is down [1..4]", "n2 (eu) is down [4..6]", "ap is wiped [7..8]", "down [3] [9..9]"]);
}

#[test]
fn a_cut_drops_the_messages_of_nodes_and_of_clients_that_have_no_other_way() {
    let hosts = ["n1", "n2", "n5", "clients-eu", "judge"].map(|name| Host { name: name.into(), region: None });
    let spans = [span("cut", &[1, 5], 2, 8), span("cut", &[2, 5], 4, 8), span("hold", &[1, 2], 2, 8)];
    let cuts = cuts::Cuts::new(&spans, &hosts, &regions());
    let dropped_at = |from: &str, to: &str| {
        let place = |name: &str| hosts.iter().position(|host| host.name == name).unwrap();
        let message = |second: u64| Message {
            sent: Duration::ZERO,
            arrived: Some(Duration::from_secs(second)),
            from: place(from),
            to: place(to),
            ports: (1, 2),
            fate: Fate::Delivered,
            text: String::new(),
            bytes: 1,
            segments: 1,
            concerns: Vec::new(),
        };
        Vec::from_iter((0..10).filter(|second| cuts.has_dropped(&message(*second))))
    };
    assert_eq!(dropped_at("n5", "n1"), [2, 3, 4, 5, 6, 7]);
    assert_eq!(dropped_at("clients-eu", "n5"), [4, 5, 6, 7]);
    for (from, to) in [("n1", "n2"), ("n1", "clients-eu"), ("judge", "n5")] {
        assert!(dropped_at(from, to).is_empty(), "{from} to {to}");
    }
}

#[test]
fn an_exceeded_ledger_outage_is_listed_as_an_assertion() {
    let mut plan = plan();
    Arc::make_mut(&mut plan.scenario).assertions = vec![crate::assertions::parse("ledger_outage below 1s").unwrap()];
    let verdict = Verdict { ledger_outages: [("eu".to_owned(), Duration::from_secs(9))].into(), ..Verdict::default() };
    let data = data::of(&caption(), &plan, &verdict, &Recording::default(), &Impact::default());
    assert_eq!(data["broken"][0]["what"], "ledger_outage below 1s: is 9s in eu");
    assert_eq!(data["broken"][0]["promise"], "assertion");
}
