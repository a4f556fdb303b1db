//! Reports that have a time. The leader's clock stands at 100.

use super::*;
use crate::Row;

impl Ledger {
    fn report_from(&mut self, source: Source, package: u64, at: u64, expected: Expected) -> Result<Sequence, Refusal> {
        let (target, at) = (Target::Package(PackageId::new(package)), UnixNanos::new(at));
        self.submit(Command::Deploy { name: name("eu"), target, url: None, expected, timing: None }.timed(
            source,
            at,
            Some(at),
        ))
    }

    fn report(&mut self, package: u64, at: u64) -> Sequence {
        self.report_from(Source::Job, package, at, Expected::Unsaid).unwrap()
    }

    fn environment(&self) -> Option<Environment> {
        rows::environment(&self.state, &name("eu")).unwrap()
    }

    fn running(&self) -> Option<(u64, u64)> {
        self.environment().map(|environment| package_and_time(&environment.current))
    }

    /// Oldest first.
    fn history(&self) -> Vec<(u64, u64)> {
        let mut history: Vec<_> = self.state.rows().cloned().filter_map(Row::into_deployment).collect();
        history.sort_by_key(Deployment::place);
        history.iter().map(package_and_time).collect()
    }
}

fn package_and_time(deployment: &Deployment) -> (u64, u64) {
    (deployment.package.as_ref().unwrap().id.number(), deployment.deployed_at.get())
}

#[test]
fn a_rollback_is_recognized_when_the_deployment_before_it_is_reported_last() {
    let mut ledger = Ledger::new();
    let version = ledger.report(1, 10);
    ledger.report(1, 30);
    assert_eq!(ledger.history(), [(1, 10)]);
    ledger.report(2, 20);
    assert_eq!((ledger.running(), ledger.history()), (Some((1, 30)), vec![(1, 10), (2, 20), (1, 30)]));
    assert_eq!(ledger.environment().unwrap().current.sequence, version);
}

#[test]
fn a_late_report_fails_a_precondition_and_does_not_bring_a_deleted_environment_back() {
    let mut ledger = Ledger::new();
    let present = Version::new(ledger.deploy("eu", 1).unwrap().number());
    assert_eq!(ledger.report_from(Source::Job, 2, 50, Expected::Present), Err(Refusal::OtherVersion { present }));
    ledger.delete("eu").unwrap();
    ledger.report(2, 50);
    assert_eq!((ledger.running(), ledger.history()), (None, vec![(2, 50), (1, 100)]));
    ledger.report(3, 101);
    assert_eq!(ledger.environment().unwrap().retained, [PackageId::new(3)]);
}

#[test]
fn a_report_without_a_time_replaces_one_from_a_clock_that_is_ahead_and_confirms_what_runs() {
    let mut ledger = Ledger::new();
    ledger.report(1, 10);
    ledger.deploy("eu", 1).unwrap();
    ledger.report(2, 50);
    assert_eq!(ledger.running(), Some((1, 100)));
    ledger.report(3, 9_999);
    ledger.deploy("eu", 4).unwrap();
    assert_eq!(ledger.running(), Some((4, 102)));
}

#[test]
fn an_old_report_does_not_release_the_packages_of_newer_ones_without_a_time() {
    let mut ledger = Ledger::new();
    for package in 1..=3 {
        ledger.deploy("eu", package).unwrap();
    }
    ledger.report(4, 50);
    assert_eq!(ledger.environment().unwrap().retained, [3, 2, 1].map(PackageId::new));
}

#[test]
fn the_report_of_a_job_outranks_those_of_a_forge_whichever_comes_first() {
    for reports in [[(Source::Job, 1, 10), (Source::Github, 2, 11)], [(Source::Github, 2, 11), (Source::Job, 1, 10)]] {
        let mut ledger = Ledger::new();
        for (source, package, at) in reports {
            ledger.report_from(source, package, at, Expected::Unsaid).unwrap();
        }
        assert_eq!((ledger.running(), ledger.history()), (Some((1, 10)), vec![(1, 10)]));
    }
}

#[test]
fn many_repeats_neither_fill_the_history_nor_move_the_start() {
    let mut ledger = Ledger::new();
    ledger.report(2, 5);
    for at in 10..90 {
        ledger.report(1, at);
    }
    ledger.report(3, 7);
    assert_eq!((ledger.running(), ledger.history()), (Some((1, 10)), vec![(2, 5), (3, 7), (1, 10)]));
    assert_eq!(Timeline::of(&ledger.state, &name("eu")).unwrap().reports.len(), 50);
}

proptest! {
    #[test]
    fn any_order_and_repetition_of_reports_gives_the_same_environment_and_history(
        packages in prop::collection::vec(1..=4_u64, 12),
        arrivals in prop::collection::vec(0..12_usize, 1..24),
    ) {
        let mut ledger = Ledger::new();
        let mut expected: Vec<(u64, u64)> = arrivals.iter().map(|&at| (packages[at], at as u64)).collect();
        for &(package, at) in &expected {
            let before = ledger.environment().map(|environment| environment.current);
            ledger.report(package, at);
            let after = ledger.environment().unwrap().current;
            prop_assert!(before.is_none_or(|before| (before.package == after.package) == (before.sequence == after.sequence)));
        }
        expected.sort_by_key(|(_, at)| *at);
        expected.dedup_by_key(|(package, _)| *package);
        prop_assert_eq!((ledger.running(), ledger.history()), (expected.last().copied(), expected.clone()));
        let mut seen = BTreeSet::new();
        let newest = expected.iter().rev().map(|(package, _)| PackageId::new(*package)).filter(|id| seen.insert(*id));
        prop_assert_eq!(ledger.environment().unwrap().retained, newest.take(3).collect::<Vec<_>>());
    }
}
