//! The state of pull requests, whatever the order of their reports.

use super::super::directives::{PullRequest, UNNAMED_PULL_REQUESTS_MAX};
use super::*;

const OWN: RepositoryId = RepositoryId::new(4_711);

/// A report of a forge, of that second.
fn seen(number: u64, state: PullRequestState, second: u64) -> Report {
    Report { url: url(number), state, updated_at: Some(UnixNanos::new(second)), repository: Some(OWN) }
}

fn by_hand(number: u64, state: PullRequestState) -> directives::Command {
    directives::Command::RecordPullRequest(Report { updated_at: None, repository: None, ..seen(number, state, 0) })
}

impl Ledger {
    fn record(&mut self, report: Report) -> Sequence {
        self.done(directives::Command::RecordPullRequest(report))
    }

    fn pull_request(&self, number: u64) -> Option<PullRequest> {
        let Ok(pull_request) = rows::pull_request(&self.state, &url(number));
        pull_request
    }

    fn state_of(&self, number: u64) -> PullRequestState {
        self.pull_request(number).unwrap().state
    }
}

#[test]
fn an_older_report_changes_nothing() {
    let mut ledger = Ledger::default();
    ledger.done(put("spec", "text", Some(1), Expected::Absent));
    ledger.record(seen(1, PullRequestState::Open, 5));
    let events = ledger.events.len();
    ledger.record(seen(1, PullRequestState::Closed, 4));
    assert_eq!((ledger.state_of(1), ledger.events.len()), (PullRequestState::Open, events));
    ledger.record(seen(1, PullRequestState::Closed, 5));
    assert_eq!(ledger.state_of(1), PullRequestState::Closed, "of one second, the last to arrive counts");
    // A report by hand has no time. It leaves the one that the forge has told.
    ledger.done(by_hand(1, PullRequestState::Open));
    ledger.record(seen(1, PullRequestState::Closed, 4));
    assert_eq!(ledger.state_of(1), PullRequestState::Open);
}

#[test]
fn an_early_report_applies_once_a_directive_names_the_pull_request() {
    let mut ledger = Ledger::default();
    ledger.record(seen(1, PullRequestState::Merged, 5));
    ledger.done(by_hand(2, PullRequestState::Closed));
    assert_eq!(ledger.refused(report(url(1), PullRequestState::Merged)), Refusal::NotThere, "as before");
    ledger.done(put("spec", "text", Some(1), Expected::Absent));
    ledger.done(raise("spec", 2));
    let directive = ledger.directive("spec");
    assert_eq!((directive.latest_merged, directive.open), (Some(RevisionNumber::new(1)), vec![]));
}

#[test]
fn the_first_of_too_many_that_no_directive_names_is_forgotten() {
    let mut ledger = Ledger::default();
    for number in 1..=UNNAMED_PULL_REQUESTS_MAX {
        let command = Command {
            tenant: TenantId::parse("acme").unwrap(),
            actor: Actor::parse("github").unwrap(),
            id: CommandId::Drawn(u128::MAX - u128::from(number)),
            body: directives::Command::RecordPullRequest(seen(number, PullRequestState::Merged, 5)).into(),
        };
        let Ok(Decision::Event(event)) = decide(&ledger.state, &command, UnixNanos::new(0)) else { panic!("{number}") };
        ledger.state.fold(&event);
        ledger.events.push(event);
    }
    ledger.done(put("spec", "text", Some(1), Expected::Absent));
    for number in 1..=2 {
        assert!(ledger.pull_request(number).is_some());
        ledger.record(seen(UNNAMED_PULL_REQUESTS_MAX + number, PullRequestState::Merged, 5));
    }
    assert!(ledger.pull_request(1).is_some(), "a directive has it");
    assert_eq!(ledger.pull_request(2), None);
    assert!(ledger.pull_request(3).is_some());
}

#[test]
fn another_repository_with_the_same_address_has_other_pull_requests() {
    let mut ledger = Ledger::default();
    ledger.record(seen(1, PullRequestState::Open, 1));
    ledger.record(seen(2, PullRequestState::Merged, 1));
    ledger.done(put("spec", "text", Some(1), Expected::Absent));
    let other = |number| Report { repository: Some(RepositoryId::new(5)), ..seen(number, PullRequestState::Closed, 9) };
    assert_eq!(ledger.refused(directives::Command::RecordPullRequest(other(1))), Refusal::NotThere);
    assert_eq!(ledger.state_of(1), PullRequestState::Open);
    ledger.record(other(2));
    assert_eq!(ledger.state_of(2), PullRequestState::Closed, "no directive has named the merged one");
}

/// Older versions stop following the ledger at a [`directives::Event::PullRequestSeen`].
#[test]
fn older_versions_can_read_reports_without_a_time_and_merges() {
    let mut ledger = Ledger::default();
    ledger.done(put("spec", "text", Some(1), Expected::Absent));
    ledger.done(by_hand(1, PullRequestState::Closed));
    ledger.record(seen(1, PullRequestState::Merged, 9));
    for event in &ledger.events[1..] {
        let body = &event.body;
        assert!(matches!(body, EventBody::Directives(directives::Event::PullRequestReported { .. })), "{body:?}");
    }
    let (old, new) = (report(url(1), PullRequestState::Open), by_hand(1, PullRequestState::Open));
    assert_eq!(CommandBody::from(old).digest(), CommandBody::from(new).digest(), "for retries across an upgrade");
}

/// A pull request is opened, closed and opened again, and perhaps merged at last.
fn history() -> impl Strategy<Value = Vec<Report>> {
    (1..8_u64, any::<bool>()).prop_map(|(length, is_merged)| {
        let state = |second| match second {
            second if second == length && is_merged => PullRequestState::Merged,
            second if second % 2 == 1 => PullRequestState::Open,
            _ => PullRequestState::Closed,
        };
        (1..=length).map(|second| seen(1, state(second), second)).collect()
    })
}

proptest! {
    #[test]
    fn the_latest_report_counts_in_any_order(
        (history, order) in history().prop_flat_map(|history| {
            let twice = (0..history.len()).chain(0..history.len()).collect::<Vec<_>>();
            (Just(history), Just(twice).prop_shuffle())
        }),
        named_after in 0..16_usize,
    ) {
        let mut ledger = Ledger::default();
        let mut latest = 0;
        for (place, index) in order.into_iter().enumerate() {
            if place == named_after {
                ledger.done(put("spec", "text", Some(1), Expected::Absent));
            }
            latest = latest.max(index);
            let told = directives::Command::RecordPullRequest(history[index].clone());
            ledger.tell(CommandId::Drawn(u128::MAX - place as u128), told, 0);
            prop_assert_eq!(ledger.state_of(1), history[latest].state);
        }
    }
}
