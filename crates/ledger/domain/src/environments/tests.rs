//! Deployments, and the packages that they keep from expiring.

mod timed;

use std::collections::BTreeSet;

use plimsoll_domain::digest::Digest;
use plimsoll_domain::id::{Actor, TenantId};
use plimsoll_domain::timestamp::UnixNanos;
use proptest::prelude::*;

use super::*;
use crate::packages::{self, CreateDraft, Manifest, PackageId, Retention, Subject, Texts};
use crate::{CommandBody, CommandId, Decision, Expected, Refusal, Sequence, State, Version, decide, rows};

/// A tenant's ledger with the packages 1 to 5, whose time is over.
struct Ledger {
    state: State,
    commands: u128,
}

fn name(text: &str) -> EnvironmentName {
    EnvironmentName::parse(text).unwrap()
}

impl Ledger {
    fn new() -> Self {
        let mut ledger = Self { state: State::default(), commands: 0 };
        for number in 1..=5 {
            let (package, manifest) =
                (ledger.create(number), Manifest { digest: Digest::of(b"m"), size: 1, whole: None });
            let (provenance, version) = (Texts::default(), Version::new(1));
            ledger.submit(packages::Command::Finalize { package, provenance, version, manifest }).unwrap();
        }
        ledger
    }

    fn submit(&mut self, body: impl Into<CommandBody>) -> Result<Sequence, Refusal> {
        self.commands += 1;
        let (tenant, actor) = (TenantId::parse("acme").unwrap(), Actor::parse("ci").unwrap());
        let command = crate::Command { tenant, actor, id: CommandId::Drawn(self.commands), body: body.into() };
        match decide(&self.state, &command, UnixNanos::new(100)).unwrap() {
            Decision::Event(event) => {
                self.state.fold(&event);
                self.state.check();
                Ok(event.sequence)
            }
            Decision::Done { by } => Ok(by),
            Decision::Refused(refusal) => Err(refusal),
        }
    }

    fn create(&mut self, number: u64) -> PackageId {
        let text = || Some("text".to_owned());
        let draft =
            CreateDraft { name: text(), producer: text(), subject: text(), retention_class: text(), metadata: None };
        let (id, content) = (PackageId::new(number), draft.into_content().unwrap());
        self.submit(packages::Command::Create { id, content, expires_at: Some(UnixNanos::new(10)) }).unwrap();
        id
    }

    /// Package 0 stands for a commit.
    fn deploy_if(&mut self, to: &str, package: u64, expected: Expected) -> Result<Sequence, Refusal> {
        let target = match package {
            0 => Target::Commit(Subject::parse("4f1c2e9").unwrap()),
            number => Target::Package(PackageId::new(number)),
        };
        self.submit(Command::Deploy { name: name(to), target, url: None, expected, timing: None })
    }

    fn deploy(&mut self, to: &str, package: u64) -> Result<Sequence, Refusal> {
        self.deploy_if(to, package, Expected::Unsaid)
    }

    fn delete(&mut self, environment: &str) -> Result<Sequence, Refusal> {
        self.submit(Command::Delete { name: name(environment), expected: Expected::Unsaid, keeps_time: true })
    }

    fn retained(&self, environment: &str) -> Vec<u64> {
        let environment = rows::environment(&self.state, &name(environment)).unwrap().unwrap();
        environment.retained.iter().map(|package| package.number()).collect()
    }

    fn expire(&mut self, number: u64) -> Result<Sequence, Refusal> {
        let change = Retention::Expired { files_until: UnixNanos::new(200) };
        self.submit(packages::Command::ChangeRetention { package: PackageId::new(number), change })
    }
}

#[test]
fn the_same_report_again_changes_nothing_and_a_version_is_never_repeated() {
    let mut ledger = Ledger::new();
    let first = ledger.deploy("eu", 1).unwrap();
    assert_eq!(ledger.deploy("eu", 1), Ok(first));
    let is_first = || Expected::OneOf(vec![Version::new(first.number())]);
    let second = ledger.deploy_if("eu", 2, is_first()).unwrap();
    let other_version = |event: Sequence| Err(Refusal::OtherVersion { present: Version::new(event.number()) });
    assert_eq!(ledger.deploy_if("eu", 3, is_first()), other_version(second));
    ledger.delete("eu").unwrap();
    assert_eq!(ledger.delete("eu"), Err(Refusal::NotThere));
    let again = ledger.deploy_if("eu", 1, Expected::Absent).unwrap();
    assert_eq!(ledger.deploy_if("eu", 3, is_first()), other_version(again));
}

#[test]
fn only_a_finalised_package_that_exists_can_run() {
    let mut ledger = Ledger::new();
    ledger.create(6);
    ledger.expire(1).unwrap();
    assert_eq!(ledger.deploy("eu", 6), Err(Refusal::PackageOpen));
    assert_eq!([ledger.deploy("eu", 1), ledger.deploy("eu", 7)], [const { Err(Refusal::NoSuchPackage) }; 2]);
}

#[test]
fn a_package_that_runs_can_be_deleted_on_purpose() {
    let mut ledger = Ledger::new();
    ledger.deploy("eu", 1).unwrap();
    let package = PackageId::new(1);
    ledger.submit(packages::Command::Delete(package)).unwrap();
    ledger.submit(packages::Command::DropFiles { package, paths: [].into() }).unwrap();
    assert_eq!(rows::package(&ledger.state, package), Ok(None));
    ledger.delete("eu").unwrap();
}

#[test]
fn a_released_package_is_retained_again_when_it_is_among_the_latest_unless_it_has_expired() {
    for has_timeline in [false, true] {
        for (has_expired, expected) in [(false, &[3, 2, 1][..]), (true, &[3, 2])] {
            let mut ledger = Ledger::new();
            if has_timeline {
                ledger.deploy("eu", 5).unwrap();
                ledger.delete("eu").unwrap();
            }
            for package in [1, 2, 3, 0] {
                ledger.deploy("eu", package).unwrap();
            }
            assert_eq!(ledger.retained("eu"), [3, 2]);
            if has_expired {
                ledger.expire(1).unwrap();
            }
            ledger.deploy("eu", 3).unwrap();
            assert_eq!(ledger.retained("eu"), expected, "with a timeline: {has_timeline}");
        }
    }
}

#[test]
fn packages_stay_retained_after_more_deployments_of_commits_than_a_timeline_holds() {
    let mut ledger = Ledger::new();
    ledger.deploy("eu", 1).unwrap();
    ledger.deploy("eu", 2).unwrap();
    for number in 0..60 {
        let target = Target::Commit(Subject::parse(format!("4f1c2e9{number}")).unwrap());
        let expected = Expected::Unsaid;
        ledger.submit(Command::Deploy { name: name("eu"), target, url: None, expected, timing: None }).unwrap();
    }
    ledger.deploy("eu", 3).unwrap();
    assert_eq!(ledger.retained("eu"), [3, 2, 1]);
}

proptest! {
    #[test]
    fn the_package_that_runs_and_the_two_before_it_do_not_expire(
        steps in prop::collection::vec((0..2_usize, prop::option::weighted(0.9, 0..=5_u64)), 0..20),
    ) {
        let (mut ledger, mut histories) = (Ledger::new(), [Vec::new(), Vec::new()]);
        for (environment, package) in steps {
            let to = ["eu", "us"][environment];
            if let Some(package) = package {
                ledger.deploy(to, package).unwrap();
                histories[environment].insert(0, package);
            } else {
                prop_assert_eq!(ledger.delete(to).is_ok(), !histories[environment].is_empty());
                histories[environment].clear();
            }
        }
        for number in 1..=5 {
            // Fewer than two other packages have run since, not counting a package that runs now.
            let is_retained = histories.iter().any(|history| {
                let Some(age) = history.iter().position(|package| *package == number) else { return false };
                let later: BTreeSet<_> = history[..age].iter().filter(|package| ![0, history[0]].contains(package)).collect();
                later.len() < 2
            });
            prop_assert_eq!(ledger.expire(number).err(), is_retained.then_some(Refusal::NotDue), "{}", number);
        }
    }
}
