//! Titles and attributes when the runs for several commits overlap, or finish out of order.

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::{Index, select};
use serde_json::Value;

use super::*;

/// What a run posts for `a`, if the node had accepted these transitions when the run read them.
fn plan(run: &Run, accepted: &[MetadataTransition]) -> Vec<MetadataTransition> {
    let Some(timeline) = run.timelines().artifacts.pop() else { return Vec::new() };
    let mut stored = Stored::default();
    for status in transitions(&timeline, None) {
        stored.accept(&status);
    }
    stored.visible.metadata = latest_first(accepted);
    let mut planned = attribute_transitions(&timeline, &stored, &run.line(), run.force);
    planned.extend(metadata_transition(&timeline, &stored, &run.line(), run.links.as_ref(), run.force));
    planned
}

/// Of two transitions with the same time, the one that was accepted last wins.
fn latest_first(accepted: &[MetadataTransition]) -> Vec<MetadataTransition> {
    let mut history = accepted.to_vec();
    history.sort_by_key(|transition| transition.time);
    history.reverse();
    history
}

fn title(accepted: &[MetadataTransition]) -> Option<String> {
    latest_first(accepted).into_iter().find_map(|transition| transition.title)
}

fn owner(accepted: &[MetadataTransition]) -> Value {
    let history = latest_first(accepted);
    history.iter().find_map(|transition| transition.attributes.get("owner")).cloned().unwrap_or_default()
}

/// Commits that share seconds, go back in time, and revert each other.
fn history() -> impl Strategy<Value = Vec<Step<'static>>> {
    let second = select(&[1, 2, 3, NOW_S + 1][..]);
    let change = select(&["a=draft/Old", "a=final/Old", "a=draft/New", "a=draft", "a-"][..]);
    vec((second, change), 1..7)
}

proptest! {
    #[test]
    fn runs_in_any_order_end_at_the_newest_commit(steps in history(), runs in vec(any::<(Index, Index)>(), 1..7)) {
        let mut accepted = Vec::new();
        let mut newest = 0;
        for (commit, seen) in runs {
            let commit = commit.index(steps.len());
            let seen = seen.index(accepted.len() + 1);
            accepted.extend(plan(&whole(&steps[..=commit]), &accepted[..seen]));
            newest = newest.max(commit);
        }

        let (_, change) = steps[newest];
        if let Some((_, expected)) = change.split_once('/') {
            prop_assert_eq!(title(&accepted), Some(expected.to_owned()));
            prop_assert_eq!(owner(&accepted), expected);
        } else if change == "a=draft" {
            prop_assert_eq!(owner(&accepted), Value::Null);
        }
        prop_assert_eq!(plan(&whole(&steps[..=newest]), &accepted), []);
    }
}

#[test]
fn the_newer_commit_of_one_second_wins_even_when_neither_run_sees_the_other() {
    let steps = [(5, "a=draft/Old"), (5, "a=draft/New")];
    let accepted = [plan(&whole(&steps), &[]), plan(&whole(&steps[..1]), &[])].concat();
    assert_eq!(title(&accepted).unwrap(), "New");
    assert_eq!(owner(&accepted), "New");
}

#[test]
fn an_old_checkout_with_a_later_date_changes_nothing() {
    let steps = [(5, "a=draft/Old"), (3, "a=draft/New")];
    let accepted = plan(&whole(&steps), &[]);
    assert_eq!(plan(&whole(&steps[..1]), &accepted), []);
}

#[test]
fn an_old_checkout_does_not_override_a_shallow_clone_of_the_same_second() {
    let steps = [(5, "a=draft/First"), (5, "a=draft/Old"), (5, "a=draft/New")];
    let accepted = plan(&shallow(&steps, 1), &[]);
    assert_eq!(plan(&whole(&steps[..2]), &accepted), []);
}

#[test]
fn the_date_of_an_unrelated_edit_does_not_delay_a_title_or_an_attribute() {
    let planned = plan(&whole(&[(1, "a=draft/Old"), (9, "a=final/Old"), (2, "a=final/New")]), &[]);
    let times = Vec::from_iter(planned.iter().map(|transition| transition.time.get()));
    assert_eq!(times, [2 * SECOND, 2 * SECOND]);
}

#[test]
fn a_new_title_does_not_repeat_the_link() {
    let steps = [(1, "a=draft/Old"), (2, "a=draft/New")];
    let with_link = |steps| Run { links: Links::parse("https://a.example/{path}").ok(), ..whole(steps) };
    let accepted = plan(&with_link(&steps[..1]), &[]);
    let planned = plan(&with_link(&steps), &accepted);
    assert_eq!(title(&planned).unwrap(), "New");
    assert!(planned.iter().all(|transition| transition.url.is_none()));
}
