use plimsoll_domain::id::{ArtifactId, Author, NodeId};
use plimsoll_domain::projection::{Acceptance, Body, Fact, Knowledge, Metadata, Provenance, Transition};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_node::LogPart;

use super::super::tests::lost;
use super::*;
use crate::history::decisions::Recorder;

const ARTIFACT: &str = "docs/a";

/// A write that a node accepts at a second. Its vector is empty, because the judge must not need it.
fn accepted(body: Body, node: u8, second: u64) -> Fact {
    let stamp = Timestamp { time: at(second), node: NodeId::new(node.into()) };
    let acceptance =
        Acceptance { stamp, knowledge: Knowledge::default(), has_won: false, by_person: false, settles: Vec::new() };
    by(&format!("author-{node}"), &Fact { acceptances: [acceptance].into_iter().collect(), ..Fact::new(body, stamp) })
}

fn post(id: &str, status: &str, node: u8, second: u64) -> Fact {
    let transition = Transition::parse(ARTIFACT, id, Some(status), Vec::new(), Metadata::default()).unwrap();
    accepted(Body::Transition(transition), node, second)
}

fn deletion(node: u8, second: u64) -> Fact {
    accepted(Body::Deletion(ArtifactId::parse(ARTIFACT).unwrap()), node, second)
}

fn by(author: &str, fact: &Fact) -> Fact {
    let provenance = Provenance { author: Author::parse(author).unwrap(), previous_tombstone: None };
    Fact { provenance: Some(provenance), ..fact.clone() }
}

fn at(second: u64) -> UnixNanos {
    UnixNanos::new(0).after(Duration::from_secs(second))
}

/// Three nodes, whose logs are written by the test.
#[derive(Default)]
struct Cluster {
    recorders: [Recorder; 3],
    stores: [u64; 3],
    run: Run,
    edits: Edits,
}

impl Cluster {
    /// n1 has approved, and n2 has rejected a second later. Then each has got the decision of the other.
    fn in_conflict() -> (Self, Fact) {
        let mut cluster = Self::default();
        let (approval, rejection) = (post("yes", "approved", 1, 1), post("no", "rejected", 2, 2));
        cluster.log(1, &[&approval, &rejection]).log(2, &[&rejection, &approval]);
        (cluster, approval)
    }

    fn log(&mut self, node: u8, facts: &[&Fact]) -> &mut Self {
        self.log_after_gap(node, 0, facts)
    }

    fn log_after_gap(&mut self, node: u8, gap: u64, facts: &[&Fact]) -> &mut Self {
        let index = usize::from(node) - 1;
        let after = self.recorders[index].sequence() + gap;
        let facts = Vec::from_iter((after + 1..).zip(facts.iter().copied().cloned()));
        let up_to = after + facts.len() as u64;
        let part = LogPart { node: NodeId::new(node.into()), is_whole: false, facts, up_to };
        self.recorders[index].follow((node, self.stores[index]), &part);
        self
    }

    fn sample(&mut self, node: u8, lost: &Fact) -> &mut Self {
        self.recorders[usize::from(node) - 1].sample(ARTIFACT, vec![lost.first]);
        self
    }

    /// The run ends at second 20.
    fn finish(&mut self, node: u8, lost: &[&Fact]) -> &mut Self {
        let lost = [(ARTIFACT.to_owned(), lost.iter().map(|fact| fact.first).collect())];
        self.recorders[usize::from(node) - 1].finish(lost.into(), at(20));
        self
    }

    fn record(&mut self) -> Record {
        self.recorders.iter_mut().map(Recorder::take_record).collect()
    }

    /// The messages, without their nodes and moments.
    fn found(&mut self) -> String {
        let record = self.record();
        let messages = broken(&self.run, &record, &self.edits);
        let parts = messages.iter().map(|message| Vec::from_iter(message.split(": ")));
        Vec::from_iter(parts.map(|parts| format!("{}: {}", parts[0], parts[2]))).join("; ")
    }
}

#[test]
fn a_lost_decision_must_be_reported_by_each_node_in_the_end() {
    let (mut cluster, approval) = Cluster::in_conflict();
    assert_eq!(cluster.sample(1, &approval).finish(1, &[&approval]).finish(2, &[&approval]).found(), "");
    let (mut cluster, approval) = Cluster::in_conflict();
    assert_eq!(cluster.finish(1, &[&approval]).finish(2, &[]).found(), "not reported: yes is lost");
}

#[test]
fn during_the_run_a_report_may_wait_only_for_a_missing_write() {
    let [approval, other, rejection] =
        [post("yes", "approved", 1, 1), post("b", "draft", 2, 2), post("no", "rejected", 2, 3)];
    for (arrived, expected) in [([&rejection].as_slice(), ""), (&[&other, &rejection], "not reported: yes is lost")] {
        let mut cluster = Cluster::default();
        cluster.log(2, &[&other, &rejection]).log(1, &[&approval]).log(1, arrived);
        cluster.recorders[0].sample(ARTIFACT, Vec::new());
        assert_eq!(cluster.found(), expected);
    }
}

#[test]
fn a_report_of_a_settled_decision_is_found() {
    let (mut cluster, approval) = Cluster::in_conflict();
    cluster.log(2, &[&post("again", "rejected", 2, 3)]).finish(2, &[&approval]);
    assert_eq!(cluster.found(), "false report: yes is settled by again");
}

#[test]
fn a_late_post_settles_nothing_and_is_not_lost() {
    let (mut cluster, approval) = Cluster::in_conflict();
    let late = Fact { occurred_at: Some(at(1).after(Duration::from_millis(1))), ..post("late", "draft", 2, 3) };
    cluster.log(2, &[&late]).finish(2, &[&late]);
    assert_eq!(cluster.found(), "false report: late was a late post; not reported: yes is lost");
    assert!(approval.place() < late.place());
}

#[test]
fn a_report_that_rests_on_a_missing_write_in_between_is_found() {
    let [first, second, third] = [post("a", "draft", 1, 1), post("b", "review", 2, 2), post("c", "done", 3, 3)];
    let mut cluster = Cluster::default();
    cluster.log(1, &[&first, &third]).log(2, &[&first, &second]).log(3, &[&second, &third]).sample(1, &first);
    assert_eq!(cluster.found(), "false report: a is settled by c");
}

#[test]
fn a_report_that_rests_on_the_missing_acceptance_of_a_retry_is_found() {
    let [original, retry, next] = [post("a", "draft", 1, 1), post("a", "draft", 2, 2), post("b", "done", 2, 3)];
    let mut cluster = Cluster::default();
    cluster.log(1, &[&original, &next]).log(2, &[&retry, &next]).sample(1, &original);
    assert_eq!(cluster.found(), "false report: a is settled by b");

    let [next, retry] = [post("b", "done", 2, 2), post("a", "draft", 3, 3)];
    let mut cluster = Cluster::default();
    cluster.log(1, &[&original]).log(2, &[&original, &next]).log(3, &[&retry, &next]).sample(3, &next);
    assert_eq!(cluster.found(), "false report: b knew the winner, a");
}

#[test]
fn equal_decisions_are_no_conflict() {
    let [one, other] = [post("a", "approved", 1, 1), post("b", "approved", 2, 2)];
    let found = Cluster::default().log(1, &[&one, &other]).log(2, &[&other]).sample(1, &one).found();
    assert_eq!(found, "false report: a has decided the present state");
}

#[test]
fn one_author_has_a_conflict_with_itself_only_as_a_person() {
    let [one, other] = [post("a", "approved", 1, 1), post("b", "rejected", 2, 2)].map(|fact| by("shared", &fact));
    let mut cluster = Cluster::default();
    cluster.log(1, &[&one, &other]).log(2, &[&other]).finish(1, &[&one]);
    assert_eq!(cluster.found(), "false report: a is from the same tool as the winner, b");
    let mut cluster = Cluster::default();
    cluster.edits.of(ARTIFACT).by_people.insert("b".to_owned());
    assert_eq!(cluster.log(1, &[&one, &other]).log(2, &[&other]).finish(1, &[]).found(), "not reported: a is lost");
}

#[test]
fn any_report_for_an_artifact_of_the_tools_is_found() {
    let mut cluster = Cluster::default();
    cluster.recorders[0].sample("a-1", vec![deletion(1, 1).first]);
    assert_eq!(cluster.found(), "false report: only one tool writes this artifact");
}

#[test]
fn a_status_that_has_lost_to_a_deletion_is_reported_until_the_purge_is_due() {
    let [status, deletion] = [post("a", "approved", 1, 1), deletion(2, 2)];
    for (retention, expected) in [(60, "not reported: a is lost"), (5, "")] {
        let mut cluster = Cluster::default();
        cluster.run.retention = Duration::from_secs(retention);
        assert_eq!(cluster.log(1, &[&status, &deletion]).log(2, &[&deletion]).finish(1, &[]).found(), expected);
    }
}

#[test]
fn a_forgotten_decision_is_undecided_from_the_second_write_after_an_old_disk() {
    let [forgotten, first, second] = [post("a", "draft", 1, 1), post("b", "review", 1, 2), post("c", "done", 1, 3)];
    let [forgotten, first] = [by("ann", &forgotten), by("bob", &first)];
    let restored = |later: &[&Fact]| {
        let mut cluster = Cluster::default();
        cluster.log(1, &[&forgotten]).run.losses.push(lost(1, 2));
        cluster.stores[0] = 1;
        cluster.log(1, later).log(1, &[&forgotten]);
        cluster
    };
    assert_eq!(restored(&[&first]).finish(1, &[]).found(), "not reported: a is lost");
    assert_eq!(restored(&[&first, &second]).finish(1, &[]).finish(1, &[&forgotten]).found(), "");
}

#[test]
fn an_artifact_is_undecided_if_a_fact_has_moved_unseen_past_an_acceptance() {
    let [one, other] = [post("a", "approved", 1, 1), post("b", "rejected", 2, 2)];
    let joined = one.join(&post("a", "approved", 3, 3)).fact;
    for (gap, expected) in [(0, "not reported: a is lost"), (1, "")] {
        let mut cluster = Cluster::default();
        assert_eq!(cluster.log(1, &[&one]).log_after_gap(2, gap, &[&other, &joined]).finish(2, &[]).found(), expected);
    }
}

#[test]
fn a_decision_of_the_previous_release_is_never_lost_and_settles_all_before_it() {
    let (mut cluster, approval) = Cluster::in_conflict();
    let old = Fact { acceptances: [].into_iter().collect(), ..post("old", "draft", 3, 3) };
    assert_eq!(cluster.log(3, &[&old, &approval]).sample(3, &approval).found(), "false report: yes is settled by old");
    let mut cluster = Cluster::default();
    let newer = post("new", "done", 1, 4);
    cluster.log(1, &[&newer]).log(3, &[&old, &newer]).sample(3, &old);
    assert_eq!(cluster.found(), "false report: old is from the previous release");
    assert!(unrecorded(&Cluster::default().log(3, &[&old, &post("later", "done", 3, 4)]).record()).is_none());
    assert!(unrecorded(&Cluster::default().log(3, &[&post("earlier", "done", 3, 2), &old]).record()).is_some());
}
