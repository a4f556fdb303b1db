//! Verdicts that a team's own CI reports.

use proptest::prelude::*;

use super::*;
use Colour::{Green, Red};

const CHECKS: [&str; 2] = ["build", "lint"];

impl Trunk {
    pub(super) fn external(line: &str) -> Self {
        let mut trunk = Self::with_slots(1);
        trunk.update_line(None, line.chars().map(commit).collect());
        trunk
    }

    pub(super) fn report_to(&mut self, required: &[&str], (letter, check, colour, at): (char, &str, Colour, u64)) {
        let result = CheckResult { check: Label::new(check), colour, at: UnixNanos::new(at), id: 0, link: None };
        let required = required.iter().copied().map(Label::new).collect();
        self.submit(Action::Report { commit: id(letter), result, required }).unwrap();
    }

    fn colour(&self, letter: char) -> Option<Colour> {
        Some(self.read().commit_requests(&id(letter)).unwrap()?.verdict?.colour)
    }
}

#[test]
fn a_commit_is_green_only_when_all_checks_have_passed_and_why_names_the_missing_one() {
    let mut trunk = Trunk::external("A");
    trunk.report_to(&CHECKS, ('A', "build", Green, 1));
    trunk.report_to(&CHECKS, ('A', "optional", Red, 2));
    let why = why(&trunk.read(), Builder::External(&[]), &id('A'), None, None).unwrap();
    assert_eq!((why.reason, why.sentence.as_str()), (Reason::WaitingForReport, "4141414 has no result from lint yet."));
    trunk.report_to(&CHECKS, ('A', "lint", Green, 3));
    assert_eq!(trunk.last_green(), Some(id('A')));
}

#[test]
fn the_verdict_of_a_job_overrides_the_checks_unless_one_fails_after_it() {
    let mut trunk = Trunk::external("A");
    for (at, (check, colour, verdict)) in
        (1..).zip([("", Red, Red), ("build", Green, Red), ("", Green, Green), ("build", Red, Red), ("", Green, Green)])
    {
        trunk.report_to(&["build"], ('A', check, colour, at));
        assert_eq!(trunk.colour('A'), Some(verdict), "at {at}");
    }
}

#[test]
fn only_a_changed_verdict_is_a_new_request() {
    let mut trunk = Trunk::external("A");
    for (colour, at) in [(Green, 1), (Green, 3), (Red, 2), (Red, 4), (Red, 4)] {
        trunk.report_to(&[], ('A', "", colour, at));
    }
    assert_eq!((trunk.request('A').number.number(), trunk.colour('A')), (2, Some(Red)));
}

#[test]
fn a_check_that_is_required_later_leaves_green_commits_green_and_a_mended_typo_counts() {
    let mut trunk = Trunk::external("AB");
    trunk.report_to(&["build"], ('A', "build", Green, 1));
    trunk.report_to(&CHECKS, ('A', "build", Green, 1));
    trunk.report_to(&["build", "lnit"], ('B', "build", Green, 2));
    trunk.report_to(&CHECKS, ('B', "lint", Green, 2));
    assert_eq!(['A', 'B'].map(|letter| trunk.colour(letter)), [Some(Green); 2]);
}

#[test]
fn a_check_that_a_green_commit_was_excused_from_takes_green_back_when_it_runs_after_all() {
    let mut trunk = Trunk::external("ABC");
    for letter in ['A', 'B', 'C'] {
        trunk.report_to(&["build"], (letter, "build", Green, 1));
    }
    trunk.report_to(&CHECKS, ('C', "lint", Red, 2));
    trunk.submit(Action::Require { commit: id('B'), check: Label::new("lint") }).unwrap();
    assert_eq!(['A', 'B', 'C'].map(|letter| trunk.colour(letter)), [Some(Green), None, Some(Red)]);
    assert_eq!(trunk.last_green(), Some(id('A')));
    trunk.report_to(&CHECKS, ('B', "lint", Green, 3));
    assert_eq!(trunk.last_green(), Some(id('B')));
}

#[test]
fn the_requests_of_a_former_runner_are_cancelled() {
    let mut trunk = Trunk::with_slots(1);
    trunk.push("A");
    let attempt = trunk.take('A');
    trunk.push("AB");
    trunk.report_to(&[], ('B', "", Green, 1));
    assert_eq!((trunk.request('A').state, trunk.last_green()), (RequestState::Cancelled, Some(id('B'))));
    assert_eq!(trunk.finish(attempt, AttemptOutcome::Succeeded), Err(Refusal::LeaseLost));
}

proptest! {
    #[test]
    fn the_newest_result_of_each_check_counts_in_any_order_of_arrival(
        arrivals in prop::collection::vec((prop::char::range('A', 'D'), 0..2_usize, prop::bool::weighted(0.3), 0..6_u64), 0..30),
    ) {
        // D reaches the line only after its results.
        let mut trunk = Trunk::external("ABC");
        for &(letter, check, is_red, at) in &arrivals {
            trunk.report_to(&CHECKS, (letter, CHECKS[check], if is_red { Red } else { Green }, at));
        }
        trunk.update_line(Some(LinePosition::new(3)), vec![commit('D')]);
        let expected = |letter: char| {
            let of = |check| arrivals.iter().filter(move |one| (one.0, one.1) == (letter, check));
            let are_red = [0, 1].map(|check| of(check).map(|one| (one.3, one.2)).max().map(|(_, is_red)| is_red));
            if are_red.contains(&Some(true)) { Some(Red) } else { (!are_red.contains(&None)).then_some(Green) }
        };
        for letter in 'A'..='D' {
            prop_assert_eq!(trunk.colour(letter), expected(letter));
        }
        prop_assert_eq!(trunk.last_green(), ('A'..='D').rfind(|letter| expected(*letter) == Some(Green)).map(id));
        prop_assert_eq!(trunk.queue().colour(), ('A'..='D').rev().find_map(expected));
    }
}
