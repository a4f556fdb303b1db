use super::*;

const SECOND: u64 = 1_000_000_000;

fn past(seconds: u64) -> Date {
    Date::Past(UnixNanos::new(seconds * SECOND))
}

/// Each commit is named after its status.
fn whole(changes: &[(&str, Date)]) -> Timeline {
    let change = |(status, date): &(&str, Date)| Change {
        commit: format!("commit-{status}"),
        status: (*status).to_owned(),
        date: *date,
        is_cut_off: false,
    };
    Timeline { artifact: "adr/1".to_owned(), changes: changes.iter().map(change).collect(), is_shallow: false }
}

fn shallow(changes: &[(&str, Date)]) -> Timeline {
    let mut timeline = Timeline { is_shallow: true, ..whole(changes) };
    timeline.changes[0].is_cut_off = true;
    timeline
}

fn store_of(timeline: &Timeline) -> Stored {
    Stored { history: transitions(timeline, None).into_iter().rev().collect(), retired_at: None }
}

fn times(timeline: &Timeline, stored: Option<&Stored>) -> Vec<u64> {
    transitions(timeline, stored).iter().map(|transition| transition.time.get()).collect()
}

#[test]
fn times_rise_even_if_those_of_the_commits_do_not() {
    let future = Date::Future { after: UnixNanos::new(7 * SECOND) };
    let timeline = whole(&[("a", past(5)), ("b", past(5)), ("c", past(3)), ("d", future), ("e", past(9))]);
    assert_eq!(times(&timeline, None), [5 * SECOND, 5 * SECOND + 1, 5 * SECOND + 2, 5 * SECOND + 3, 9 * SECOND]);
    assert_eq!(times(&whole(&[("a", future), ("b", past(8))]), None), [7 * SECOND + 1, 8 * SECOND]);
}

#[test]
fn the_formula_of_ids_stays_as_it_is() {
    let mut timeline = whole(&[("Accepted", past(5))]);
    timeline.changes[0].commit = "0123456789abcdef0123456789abcdef01234567".to_owned();
    assert_eq!(transitions(&timeline, None)[0].id, "track-0123456789ab-e6fad015004b74d9871b9aec49ab428a");
}

#[test]
fn the_first_commit_of_a_shallow_clone_overrides_only_an_older_run() {
    let is_posted = |stored: &Stored| !transitions(&shallow(&[("b", past(5))]), Some(stored)).is_empty();
    assert!(is_posted(&Stored::default()));
    assert!(is_posted(&store_of(&whole(&[("a", past(4))]))));
    assert!(!is_posted(&store_of(&whole(&[("a", past(5))]))));
    assert!(!is_posted(&store_of(&whole(&[("a", past(6))]))));
    assert!(!is_posted(&Stored { history: Vec::new(), retired_at: Some(UnixNanos::new(1)) }));
    let mut same_status = store_of(&whole(&[("b", past(4))]));
    same_status.history[0].id = "track-other".to_owned();
    assert!(!is_posted(&same_status));
    let mut other_writer = store_of(&whole(&[("a", past(4))]));
    other_writer.history[0].id = "by-hand".to_owned();
    assert!(!is_posted(&other_writer));
}

#[test]
fn a_shallow_clone_continues_after_the_stored_times_of_a_rebase() {
    let mut stored = store_of(&whole(&[("a", past(5)), ("b", past(5)), ("c", past(5))]));
    assert_eq!(times(&shallow(&[("b", past(5)), ("c", past(5)), ("d", past(5))]), Some(&stored)), [5 * SECOND + 3]);
    stored.history[0].id = "track-of-a-commit-before-the-cut".to_owned();
    assert_eq!(times(&shallow(&[("c", past(5)), ("d", past(5))]), Some(&stored)), [5 * SECOND + 3]);
}

#[test]
fn the_remedy_depends_on_where_the_winner_is_from() {
    let timeline = whole(&[("a", past(5)), ("b", past(6))]);
    let remedy = |stored: &Stored| difference(&timeline, stored).map(|difference| difference.remedy);
    assert_eq!(remedy(&store_of(&timeline)), None);
    assert!(matches!(remedy(&store_of(&whole(&[("a", past(7))]))), Some(Remedy::Reorder(_))));
    let mut stored = store_of(&whole(&[("c", past(7))]));
    assert!(matches!(remedy(&stored), Some(Remedy::Force(correction)) if correction.time.get() == 7 * SECOND + 1));
    stored.history[0].id = "by-hand".to_owned();
    assert_eq!(remedy(&stored), Some(Remedy::None));
}

#[test]
fn a_shallow_clone_updates_an_artifact_that_was_undeleted() {
    let mut stored = store_of(&whole(&[("a", past(4))]));
    stored.history[0].id = format!("{}0123-1-of-1", undelete::ID_PREFIX);
    assert_eq!(times(&shallow(&[("b", past(5))]), Some(&stored)), [5 * SECOND]);
}

#[test]
fn a_commit_that_was_posted_before_its_date_wins_once_that_has_passed() {
    let mut stored = store_of(&whole(&[("a", past(1)), ("b", Date::Future { after: UnixNanos::new(SECOND) })]));
    let by_hand = Transition {
        id: "by-hand".to_owned(),
        status: "c".to_owned(),
        time: UnixNanos::new(5 * SECOND),
        ..stored.history[0].clone()
    };
    stored.accept(&by_hand);
    let timeline = whole(&[("a", past(1)), ("b", past(6))]);
    let Some(Difference { remedy: Remedy::Reorder(correction), .. }) = difference(&timeline, &stored) else { panic!() };
    stored.accept(&correction);
    assert_eq!((correction.time.get(), difference(&timeline, &stored).is_none()), (6 * SECOND, true));
}
