//! Deployments, and the packages that they keep from expiring.

mod timed;

use proptest::prelude::*;

use super::*;
use crate::id::TenantId;
use crate::ledger::packages::{self, CreateDraft, Manifest, PackageId, Retention, Subject, Texts};
use crate::ledger::{
    self, Actor, CommandBody, CommandId, Decision, Digest, Expected, Refusal, Sequence, State, Version, decide, rows,
};
use crate::timestamp::UnixNanos;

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
        let command = ledger::Command { tenant, actor, id: CommandId::Drawn(self.commands), body: body.into() };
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

proptest! {
    #[test]
    fn the_package_that_runs_and_the_two_before_it_do_not_expire(
        steps in prop::collection::vec((0..2_usize, prop::option::weighted(0.9, 0..=5_u64)), 0..20),
    ) {
        let (mut ledger, mut histories) = (Ledger::new(), [Vec::new(), Vec::new()]);
        let mut has_timeline = [false; 2];
        for (environment, package) in steps {
            let to = ["eu", "us"][environment];
            if let Some(package) = package {
                ledger.deploy(to, package).unwrap();
                histories[environment].insert(0, package);
            } else {
                has_timeline[environment] |= ledger.delete(to).is_ok();
                histories[environment].clear();
            }
        }
        for number in 1..=5 {
            // No more than two other packages have run since, not counting one that runs now.
            let is_retained = |takes_back: bool| histories.iter().zip(has_timeline).any(|(history, has_timeline)| {
                let Some(age) = history.iter().position(|package| *package == number) else { return false };
                let kept_at = |moment: usize| {
                    let mut later: Vec<_> = history[moment..age].iter().filter(|package| **package != 0).collect();
                    later.sort_unstable();
                    later.dedup();
                    later.len() < 2 + usize::from(history[moment] != 0)
                };
                if has_timeline && takes_back { kept_at(0) } else { (0..age).all(kept_at) }
            });
            // With a timeline, a repeat takes back a package that was released, if it is one of the latest again.
            let allowed = [false, true].map(|takes_back| is_retained(takes_back).then_some(Refusal::NotDue));
            prop_assert!(allowed.contains(&ledger.expire(number).err()), "{}", number);
        }
    }
}
