use proptest::prelude::*;

use super::*;
use crate::skew::Offset;

const HOURS_2: i64 = 7_200_000;
const START_MS: u64 = 1_776_000_000_000;

const fn skew(millis: i64) -> Skew {
    Skew(millis * 1_000_000)
}

const fn steady(millis: u64) -> SteadyNanos {
    SteadyNanos((START_MS + millis) * 1_000_000)
}

const fn moment(millis: u64, wall_ahead_ms: i64) -> Moment {
    Moment { steady: steady(millis), wall_ahead: skew(wall_ahead_ms) }
}

/// A step that was seen at the start.
const fn step(millis: i64) -> Step {
    Step { size: skew(millis), seen_at: steady(0) }
}

/// A member whose time is so far ahead, and whose wall clock was not stepped.
const fn member(ahead_ms: i64) -> Reading {
    measured(ahead_ms, 10)
}

const fn measured(ahead_ms: i64, error_ms: u64) -> Reading {
    let time = Offset { skew: skew(ahead_ms), error: Duration::from_millis(error_ms) };
    Reading { time, step: None, right_since: Some(steady(0)), taken_at: steady(0) }
}

/// A member with this node's time, whose wall clock was stepped.
const fn stepped(millis: i64) -> Reading {
    Reading { step: Some(step(millis)), ..member(0) }
}

fn after(seconds: u64, others: usize, readings: &[Reading]) -> Comparison {
    let (now, drift_max) = (steady(seconds * 1_000), Duration::from_millis(500));
    let readings = readings.iter().map(|reading| Reading { taken_at: now, ..*reading }).collect();
    Comparison { now, readings, others, drift_max }
}

fn any_step_ms() -> impl Strategy<Value = i64> {
    prop_oneof![-100..100_i64, -2_000..2_000_i64, -3_000_000_000..3_000_000_000_i64]
}

proptest! {
    #[test]
    fn no_sequence_of_steps_moves_the_time_by_itself(steps in prop::collection::vec(any_step_ms(), 1..40)) {
        let (mut clock, mut wall_ahead) = (CheckedClock::default(), 0);
        for (second, size) in (1..).zip(steps) {
            wall_ahead += size;
            let now = moment(second * 1_000, wall_ahead);
            prop_assert!(Skew::between(clock.read(now), now.steady).abs() <= STEP_MIN);
            prop_assert_eq!(clock.step().is_some(), now.wall_ahead.abs() > STEP_MIN);
        }
    }

    /// All nodes had the right time. One member is cut off, or its clock was left alone.
    #[test]
    fn one_member_with_the_old_time_holds_back_any_step(
        own in any_step_ms().prop_filter("over the drift", |size| size.abs() > 500),
        others in prop::collection::vec(prop::option::of(any_step_ms()), 0..6),
        is_cut_off: bool,
        seconds in 0..1_000_u64,
    ) {
        let mut readings: Vec<Reading> = others.iter().map(|size| stepped(size.unwrap_or(own))).collect();
        readings.extend((!is_cut_off).then(|| member(0)));
        let comparison = after(seconds, others.len() + 1, &readings);
        prop_assert!(!comparison.approves(step(own)));
        prop_assert!(!matches!(comparison.verdict(), Verdict::Wrong(_)));
    }

    #[test]
    fn only_the_minority_with_a_wrong_time_is_wrong(
        right in prop::collection::vec(-100_i64..100, 2..6),
        wrong_ms in prop_oneof![Just(-5_000_i64), Just(5_000)],
    ) {
        let all: Vec<i64> = right.iter().copied().chain(right.iter().skip(1).map(|_| wrong_ms)).collect();
        for (at, own) in all.iter().enumerate() {
            let others = all.iter().enumerate().filter(|(other, _)| *other != at);
            let readings: Vec<Reading> = others.map(|(_, time)| member(time - own)).collect();
            let verdict = after(0, readings.len(), &readings).verdict();
            prop_assert_eq!(verdict == Verdict::Right, at < right.len());
            prop_assert_eq!(matches!(verdict, Verdict::Wrong(_)), at >= right.len());
        }
    }
}

#[test]
fn a_followed_step_becomes_the_time_unless_the_clock_has_moved_again() {
    let mut clock = CheckedClock::default();
    clock.read(moment(0, HOURS_2));
    let first = clock.step().unwrap();
    clock.read(moment(10, 5_000));
    assert!(!clock.follow(first));
    assert!(clock.follow(clock.step().unwrap()));
    assert_eq!(clock.read(moment(20, 5_000)).get(), steady(5_020).0);
    assert_eq!(clock.step(), None);
}

#[test]
fn a_node_that_slept_follows_its_wall_clock_at_once_even_with_a_member_down() {
    assert!(after(0, 2, &[member(HOURS_2)]).approves(step(HOURS_2)));
}

#[test]
fn a_wrong_node_follows_the_correction_by_ntp() {
    assert!(after(0, 2, &[member(-HOURS_2), member(-HOURS_2 - 300)]).approves(step(-HOURS_2)));
}

#[test]
fn of_three_nodes_two_that_slept_follow_the_third() {
    assert!(after(0, 2, &[stepped(HOURS_2), member(HOURS_2)]).approves(step(HOURS_2)));
}

#[test]
fn a_neighbour_that_started_with_the_wrong_time_confirms_no_step() {
    assert!(!after(0, 2, &[member(HOURS_2), member(0)]).approves(step(HOURS_2)));
    assert!(!after(0, 4, &[member(HOURS_2)]).approves(step(HOURS_2)));
}

#[test]
fn a_member_that_restarts_during_a_step_of_all_clocks_does_not_confirm_it() {
    for right_since in [None, Some(steady(5_000))] {
        let restarted = Reading { right_since, ..member(HOURS_2) };
        assert!(!after(10, 2, &[stepped(HOURS_2), restarted]).approves(step(HOURS_2)));
    }
}

#[test]
fn a_member_with_a_small_step_of_its_own_confirms_a_sleep() {
    let witness = Reading { step: Some(step(300)), ..member(HOURS_2) };
    assert!(after(0, 2, &[witness]).approves(step(HOURS_2)));
}

#[test]
fn nodes_that_booted_with_different_times_follow_the_correction_although_a_member_is_dead() {
    let corrected = Reading { step: Some(step(HOURS_2 - 9_000)), right_since: None, ..member(9_000) };
    assert_eq!([59, 60].map(|seconds| after(seconds, 2, &[corrected]).approves(step(HOURS_2))), [false, true]);
}

#[test]
fn a_full_link_does_not_make_a_step_of_one_clock_a_step_of_all() {
    assert!(!after(90, 2, &[measured(0, 2_000); 2]).approves(step(1_500)));
}

#[test]
fn a_member_that_has_stopped_answering_holds_back_a_step_of_all_clocks() {
    let mut comparison = after(60, 2, &[stepped(HOURS_2); 2]);
    assert!(comparison.approves(step(HOURS_2)));
    comparison.readings[0].taken_at = steady(55_000);
    assert!(!comparison.approves(step(HOURS_2)));
}

#[test]
fn a_step_within_the_error_of_the_measurement_is_not_confirmed() {
    let far = measured(140, 150);
    assert!(!after(0, 2, &[far, far]).approves(step(200)));
}

#[test]
fn a_step_of_all_clocks_is_followed_a_minute_after_the_last() {
    let late = Reading { step: Some(Step { seen_at: steady(20_000), ..step(HOURS_2) }), ..member(0) };
    let is_followed = |seconds| after(seconds, 2, &[stepped(HOURS_2), late]).approves(step(HOURS_2));
    assert_eq!([0, 79, 80].map(is_followed), [false, false, true]);
}

#[test]
fn the_first_node_to_follow_a_step_of_all_clocks_is_not_wrong() {
    let behind = Reading { step: Some(step(HOURS_2)), ..member(-HOURS_2) };
    assert_eq!(after(60, 2, &[behind, behind]).verdict(), Verdict::Right);
    assert!(matches!(after(5, 2, &[behind, behind]).verdict(), Verdict::Wrong(_)));
}

#[test]
fn a_node_without_members_follows_after_a_minute() {
    assert_eq!([59, 60].map(|seconds| after(seconds, 0, &[]).approves(step(-HOURS_2))), [false, true]);
}

#[test]
fn an_offset_within_its_error_is_not_wrong() {
    let queued = |error_ms| measured(-1_000, error_ms);
    assert_eq!(after(0, 2, &[queued(1_000); 2]).verdict(), Verdict::Right);
    assert_eq!(after(0, 2, &[queued(400); 2]).verdict(), Verdict::Wrong(skew(-600)));
}

#[test]
fn neither_one_member_nor_a_minority_decides() {
    assert_eq!(after(0, 2, &[member(5_000)]).verdict(), Verdict::Unknown);
    assert_eq!(after(0, 6, &[member(0), member(0)]).verdict(), Verdict::Unknown);
}

/// How far the time of a node without members is off its wall clock in each second. `wall_ahead_ms` takes the second.
fn errors_alone(seconds: u64, wall_ahead_ms: impl Fn(i64) -> i64) -> Vec<Duration> {
    let mut clock = CheckedClock::default();
    let error_at = |second: u64| {
        let now = moment(second * 1_000, wall_ahead_ms(second.cast_signed()));
        clock.read(now);
        if let Some(step) = clock.step().filter(|step| after(second, 0, &[]).approves(*step)) {
            clock.follow(step);
        }
        (Skew::between(clock.read(now), now.steady) - now.wall_ahead).abs()
    };
    (0..seconds).map(error_at).collect()
}

fn is_right(errors: &[Duration]) -> bool {
    errors.iter().all(|error| *error <= STEP_MIN)
}

/// The seconds between two corrections, and their size in milliseconds.
fn any_corrections() -> impl Strategy<Value = (i64, i64)> {
    let per_mille = prop_oneof![-100..=-5_i64, 5..=100_i64];
    (1..=40_i64, per_mille).prop_map(|(interval, per_mille)| (interval, interval * per_mille))
}

proptest! {
    #[test]
    fn corrections_that_keep_coming_are_followed_even_after_a_break((interval, size) in any_corrections()) {
        let corrected_for = |second: i64| second.min(300) + (second - 600).max(0);
        let errors = errors_alone(900, |second| corrected_for(second) / interval * size);
        prop_assert!(is_right(&errors[121..]));
    }

    /// Its steady clock drifts, and each correction gives its wall clock the time of the others.
    #[test]
    fn one_corrected_machine_among_sound_ones_follows_each_correction_at_once((interval, size) in any_corrections()) {
        let mut clock = CheckedClock::default();
        for count in 1..100 {
            let second = (count * interval).cast_unsigned();
            let now = moment(second * 1_000, count * size);
            clock.read(now);
            let Some(step) = clock.step() else { continue };
            let others = [member(step.size.0 / 1_000_000); 2];
            prop_assert!(after(second, 2, &others).approves(step), "at {second} s");
            clock.follow(step);
        }
    }

    #[test]
    fn a_jump_among_corrections_is_followed_after_a_minute_and_no_sooner(
        (interval, size) in any_corrections(),
        jump in prop_oneof![Just(-HOURS_2), Just(30_000), Just(HOURS_2)],
    ) {
        let errors = errors_alone(600, |second| second / interval * size + if second >= 300 { jump } else { 0 });
        prop_assert!(errors[300..360].iter().all(|error| error.as_secs() >= 15));
        prop_assert!(is_right(&errors[400..]));
    }
}

#[test]
fn a_bad_step_of_some_seconds_is_no_correction() {
    // Again and again on a sound machine, and once among tiny corrections.
    for (per_mille, period) in [(0, 200), (5, 1_000)] {
        let bad_step = |second: i64| if (170..200).contains(&(second % period)) { 3_000 } else { 0 };
        let errors = errors_alone(1_000, |second| second * per_mille + bad_step(second));
        for (second, error) in (0..).zip(errors) {
            assert_eq!(error.as_secs() >= 2, bad_step(second) > 0, "at {second} s with a drift of {per_mille}");
        }
    }
}

#[test]
fn a_second_step_of_a_similar_size_waits_for_its_own_minute() {
    let errors = errors_alone(140, |second| if second < 70 { 2_000 } else { 5_000 });
    assert_eq!([69, 70, 129, 130].map(|second| errors[second].as_secs()), [0, 3, 3, 0]);
}

#[test]
fn tiny_corrections_do_not_explain_a_jump_of_seconds() {
    let mut clock = CheckedClock::default();
    for second in 0..200_u64 {
        let jump = if second < 100 { 0 } else { 4_000 };
        clock.read(moment(second * 1_000, second.cast_signed() * 5 + jump));
        assert_eq!(clock.is_being_corrected(), (33..100).contains(&second), "at {second} s");
    }
}

#[test]
fn tiny_and_large_corrections_may_alternate() {
    assert!(is_right(&errors_alone(900, |second| second * 20 + second / 30 * 700)[100..]));
}

#[test]
fn a_wall_clock_that_stands_still_is_not_followed() {
    assert_eq!(errors_alone(601, |second| second * -1_000)[600].as_secs(), 600);
}

#[test]
fn corrections_need_no_other_member_but_most_can_contradict_them() {
    assert_eq!([59, 60].map(|seconds| after(seconds, 2, &[]).approves_corrections(step(700))), [false, true]);
    assert!(after(60, 2, &[member(0), stepped(700)]).approves_corrections(step(700)));
    assert!(!after(60, 2, &[member(0), member(0)]).approves_corrections(step(700)));
}
