//! Verdicts for projects. Several cases are mistakes that users of `nx affected` have reported.

use super::*;
use Colour::{Green, Red};

pub(super) fn name(project: &str) -> ProjectName {
    ProjectName::parse(project).unwrap()
}

impl Trunk {
    pub(super) fn record(&mut self, build: BuildId, commit: CommitId, listed: &[(&str, f64)], base: Option<char>) {
        self.submit(Action::AddProjects(listed.iter().map(|(project, _)| name(project)).collect())).unwrap();
        let degrees =
            listed.iter().map(|(project, degree)| (self.number(project).unwrap(), Degree::new(*degree).unwrap()));
        let results = NewResults { build, commit, degrees: degrees.collect(), base: base.map(id), error: None };
        self.submit(Action::RecordResults(results)).unwrap();
    }

    pub(super) fn number(&self, project: &str) -> Option<ProjectNumber> {
        self.read().project(&name(project)).unwrap()
    }

    /// A job's report, which is newer than all before it.
    pub(super) fn report(&mut self, letter: char, colour: Colour) -> BuildId {
        self.report_to(&["lint"], (letter, "", colour, self.drawn as u64));
        BuildId::of_report(&id(letter), &self.read().checks(&id(letter)).unwrap().unwrap().results[0])
    }

    fn report_red(&mut self, letter: char, listed: &[(&str, f64)], base: Option<char>) {
        let build = self.report(letter, Red);
        self.record(build, id(letter), listed, base);
    }

    fn report_green(&mut self, letter: char, listed: &[(&str, f64)], base: Option<char>) {
        let build = self.report(letter, Green);
        self.record(build, id(letter), listed, base);
    }

    fn with_project<Value>(&self, project: &str, read: impl Fn(&ProjectVerdicts<'_>) -> Value) -> Value {
        read(&ProjectVerdicts::new(&self.read(), &ProjectIndex::read(&self.read()).unwrap(), &name(project)).unwrap())
    }

    fn degree(&self, letter: char, project: &str) -> Option<f64> {
        self.with_project(project, |verdicts| verdicts.degree(&id(letter)).map(Degree::get))
    }

    fn why_for(&self, letter: char, project: &str) -> String {
        let why =
            |verdicts: &ProjectVerdicts<'_>| why(&self.read(), Builder::Runner, &id(letter), None, Some(verdicts));
        self.with_project(project, why).unwrap().sentence
    }
}

#[test]
fn a_broken_project_stays_red_while_later_builds_leave_it_out() {
    let mut trunk = Trunk::external("ABC");
    trunk.report_green('A', &[("checkout", 0.0)], None);
    trunk.report_red('B', &[("search", 0.25)], Some('A'));
    trunk.report_red('C', &[("cart", 0.0)], Some('B'));
    assert_eq!(
        trunk.why_for('C', "search"),
        "4343434 is red for search, which has been unaffected since 4242424, with degree 0.25."
    );
    assert_eq!(trunk.degree('C', "checkout"), Some(0.0));
}

#[test]
fn a_base_that_is_unknown_or_unbuilt_or_the_commit_itself_makes_nothing_green() {
    for base in [None, Some('\0'), Some('B'), Some('C')] {
        let mut trunk = Trunk::external("ABC");
        trunk.report_green('A', &[("cart", 0.0)], None);
        trunk.report_red('C', &[], base);
        assert_eq!(trunk.degree('C', "cart"), None, "{base:?}");
        assert_eq!(trunk.with_project("cart", |verdicts| verdicts.queue().colour()), None);
        assert!(trunk.why_for('C', "cart").contains("has no verdict for cart: its results leave the project out"));
    }
}

#[test]
fn a_base_that_a_force_push_has_removed_still_counts() {
    let mut trunk = Trunk::external("AB");
    trunk.report_red('B', &[("cart", 0.0), ("search", 1.0)], None);
    trunk.update_line(Some(LinePosition::new(1)), vec![commit('C')]);
    trunk.report_red('C', &[], Some('B'));
    assert_eq!(["cart", "search"].map(|project| trunk.degree('C', project)), [Some(0.0), Some(1.0)]);
}

#[test]
fn the_results_of_a_green_report_do_not_cover_a_check_that_fails_later() {
    for (colour, expected) in [(Green, None), (Red, Some(0.0))] {
        let mut trunk = Trunk::external("A");
        let build = trunk.report('A', colour);
        trunk.record(build, id('A'), &[("cart", 0.0)], None);
        trunk.report_to(&["lint"], ('A', "lint", Red, 1_000));
        assert_eq!(trunk.degree('A', "cart"), expected);
    }
}

#[test]
fn the_second_attempt_counts_and_a_project_that_only_passes_there_is_flaky() {
    let mut trunk = Trunk::with_slots(1);
    trunk.push("A");
    for listed in [[("cart", 1.0), ("search", 0.0)], [("cart", 0.0), ("search", 1.0)]] {
        let attempt = trunk.take('A');
        trunk.record(BuildId::of_attempt(attempt.mark), id('A'), &listed, None);
        assert_eq!(trunk.degree('A', "search"), None, "the repository has no verdict yet");
        trunk.finish(attempt, AttemptOutcome::Failed).unwrap();
    }
    assert!(trunk.why_for('A', "cart").contains("is green for cart, although the repository is red; cart is flaky"));
    assert_eq!(trunk.degree('A', "search"), Some(1.0));
}

#[test]
fn a_flaky_project_is_named_also_if_the_second_build_is_green() {
    let mut trunk = Trunk::with_slots(1);
    trunk.push("A");
    for (degree, outcome) in [(1.0, AttemptOutcome::Failed), (0.0, AttemptOutcome::Succeeded)] {
        let attempt = trunk.take('A');
        trunk.record(BuildId::of_attempt(attempt.mark), id('A'), &[("cart", degree), ("search", 0.0)], None);
        trunk.finish(attempt, outcome).unwrap();
    }
    assert!(trunk.why_for('A', "cart").ends_with("; cart is flaky: it was broken in the first build."));
    assert!(!trunk.why_for('A', "search").contains("search is flaky"));
}

#[test]
fn a_red_repository_has_the_share_of_its_broken_projects_and_never_0() {
    let mut trunk = Trunk::external("A");
    for (degree, share) in [(0.1, 0.5), (0.0, 1.0)] {
        trunk.report_red('A', &[("cart", 0.0), ("search", degree)], None);
        assert_eq!(trunk.read().degree(trunk.request('A').verdict().unwrap()), Ok(share));
    }
}

#[test]
fn an_old_degree_is_found_behind_several_pages_of_changes() {
    let mut trunk = Trunk::external("AB");
    trunk.report_red('A', &[("cart", 0.75)], None);
    for change in 1..=140 {
        trunk.report_red('B', &[("cart", f64::from(change) / 1_000.0)], None);
    }
    assert_eq!(['A', 'B'].map(|letter| trunk.degree(letter, "cart")), [Some(0.75), Some(0.14)]);
}

#[test]
fn a_name_has_no_verdict_until_results_list_it() {
    let mut trunk = Trunk::external("AB");
    trunk.report_green('A', &[("search", 0.0)], None);
    assert_eq!(trunk.with_project("cart", |verdicts| verdicts.queue().last_green), None);
    assert_eq!(
        trunk.why_for('A', "cart"),
        "4141414 has passed, but has no verdict for cart: no results have listed that name."
    );
    trunk.report_red('B', &[("cart", 0.0)], Some('A'));
    assert_eq!(["cart", "search", "crat"].map(|project| trunk.degree('B', project)), [Some(0.0), Some(0.0), None]);
}

#[test]
fn a_project_that_a_green_build_lists_as_broken_is_red_until_it_is_tested_again() {
    let mut trunk = Trunk::external("ABC");
    trunk.report_green('A', &[("cart", 0.5), ("search", 0.0)], None);
    trunk.report_green('B', &[], Some('A'));
    assert_eq!(trunk.with_project("cart", |verdicts| verdicts.queue().last_green), None);
    assert!(trunk.why_for('A', "cart").ends_with("is red for cart, with degree 0.5, although its build has passed."));
    assert_eq!(["cart", "search"].map(|project| trunk.degree('B', project)), [Some(0.5), Some(0.0)]);
    trunk.report_green('C', &[("cart", 0.0)], Some('B'));
    assert_eq!(trunk.degree('C', "cart"), Some(0.0));
}
