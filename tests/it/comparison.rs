//! How `measure` tells a regression from noise.

use plimsoll_tests::comparison::{Better, Figure, compare};

/// Returns whether the figure has regressed, and how many runs that took.
fn judge(better: Better, current: &[f64], previous: &[f64]) -> (bool, usize) {
    let figure = Figure { what: String::new(), better, value: current[0] };
    let (mut current, mut previous) = (current[1..].iter().copied(), previous.iter().copied());
    let comparisons =
        compare(vec![figure], || Vec::from_iter(current.next()), || Vec::from_iter(previous.next())).unwrap();
    (comparisons[0].looks_worse(), comparisons[0].current.len() + comparisons[0].previous.len())
}

#[test]
fn a_figure_that_is_worse_in_all_rounds_is_a_regression() {
    assert_eq!(judge(Better::Lower, &[13.0; 9], &[10.0; 9]), (true, 10));
    assert_eq!(judge(Better::Higher, &[10.0; 9], &[13.0; 9]), (true, 10));
}

#[test]
fn a_figure_that_is_better_or_within_the_tolerance_needs_one_round() {
    assert_eq!(judge(Better::Lower, &[11.0; 9], &[10.0; 9]), (false, 2));
    assert_eq!(judge(Better::Higher, &[50.0; 9], &[10.0; 9]), (false, 2));
}

#[test]
fn an_outlier_of_either_program_is_no_regression() {
    assert_eq!(judge(Better::Lower, &[50.0, 10.0], &[10.0, 10.0]), (false, 4));
    assert_eq!(judge(Better::Lower, &[10.0, 10.0], &[2.0, 10.0]), (false, 4));
}

#[test]
fn a_failure_of_this_build_in_a_later_round_is_an_error() {
    let figure = Figure { what: String::new(), better: Better::Lower, value: 50.0 };
    assert!(compare(vec![figure], Vec::new, || vec![10.0]).is_err());
}

#[test]
fn a_figure_that_the_previous_release_lacks_is_no_regression() {
    assert_eq!(judge(Better::Lower, &[50.0], &[]), (false, 1));
}
