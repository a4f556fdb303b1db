use std::time::Duration;

use serde_json::{Value, json};

use super::super::tests::{lost, sound, tried};
use super::*;
use crate::history::Try;
use crate::history::edits::{RefName, State};

fn name() -> RefName {
    RefName { target_repo: "acme/docs".into(), idempotency_key: "k".into() }
}

/// A post that n1 has accepted with this stamp. Times have one digit here.
fn post(stamp: &str, body: &Value) -> Post {
    Post {
        content: serde_json::from_value(body.clone()).unwrap(),
        occurred_at: body["occurred_at"].as_str().map(str::to_owned),
        attempt: Try { stamp: Some(stamp.into()), ..tried(1, Outcome::Stands) },
    }
}

/// Each post has an id of its own: `t-1`, `t-2` and so on.
fn edited(posts: &[Post]) -> Edited {
    let posts = posts.iter().zip(1..).map(|(post, number)| (format!("t-{number}"), vec![post.clone()])).collect();
    Edited { posts, ..Edited::default() }
}

/// What a correct node shows.
fn shown(edited: &Edited, tombstone: Option<&str>) -> Shown {
    let stored = edited.posts.iter().filter_map(|(id, posts)| joined(id, &Vec::from_iter(posts))).collect();
    let history = fold::visible(stored, tombstone);
    Shown { state: fold::state(&history), history, tombstone: tombstone.map(str::to_owned), ..Shown::default() }
}

fn state_of(posts: &[Post]) -> State {
    shown(&edited(posts), None).state.unwrap()
}

#[test]
fn the_latest_place_gives_each_field() {
    let state = state_of(&[
        post("3/a", &json!({"status": "new", "title": "A", "attributes": {"x": 1, "y": 1}, "removed_refs": [name()]})),
        post("4/a", &json!({"status": "done", "since": "1", "attributes": {"x": null}})),
        post("5/a", &json!({"status": "old", "title": "B", "occurred_at": "2", "restored_refs": [name()]})),
    ]);
    let expected = json!({
        "transition_id": "t-2", "status": "done", "since": "1", "title": "A", "attributes": {"y": 1}, "removed_refs": [name()],
    });
    assert_eq!(state, serde_json::from_value(expected).unwrap());
}

#[test]
fn a_repeat_keeps_the_age_until_another_status_a_since_or_a_deletion() {
    let up = json!({"status": "up"});
    let repeats = [post("2/a", &up), post("3/a", &json!({"title": "A"})), post("5/a", &up), post("7/a", &up)];
    let since_with = |stamp, body| state_of(&[repeats.as_slice(), &[post(stamp, &body)]].concat()).since;
    assert_eq!(state_of(&repeats).since, "2");
    assert_eq!(since_with("8/a", json!({"status": "down", "occurred_at": "4"})), "5");
    assert_eq!(since_with("6/a", json!({"status": "Up"})), "7");
    assert_eq!(since_with("6/a", json!({"status": "up", "since": "4"})), "4");
    assert_eq!(since_with("6/a", json!({"status": "up", "since": "9"})), "6");
    assert_eq!(shown(&edited(&repeats), Some("4/a")).state.unwrap().since, "5");
}

#[test]
fn of_two_resolutions_the_later_stamp_wins_or_under_one_id_the_higher_number() {
    let resolving = |stamp, number| {
        post(stamp, &json!({"status": "new", "produced_refs": [ProducedRef::resolved(name(), number)]}))
    };
    let backdated = Post { occurred_at: Some("1".into()), ..resolving("3/a", 7) };
    let pending = post("4/a", &json!({"status": "new", "produced_refs": [ProducedRef::pending(name())]}));
    assert_eq!(state_of(&[resolving("2/a", 9), backdated.clone(), pending]).produced_refs[0].number(), Some(7));

    let one = joined("t", &[&resolving("2/a", 9), &backdated]).unwrap();
    assert_eq!(one.content.produced_refs[0].number(), Some(9));
    assert_eq!(one.stamp, "2/a");
    assert_eq!(one.occurred_at.as_deref(), Some("1"));
}

#[test]
fn a_wrong_state_or_history_is_detected() {
    let edited = edited(&[post("1/a", &json!({"status": "new"})), post("2/a", &json!({"title": "A"}))]);
    let with = |change: fn(&mut Shown)| {
        let mut shown = shown(&edited, None);
        change(&mut shown);
        check(&sound(), &edited, &shown)
    };
    assert_eq!(with(|_| {}), Ok(()));
    assert!(with(|shown| shown.state = None).is_err());
    assert!(with(|shown| shown.state.as_mut().unwrap().since = "2".into()).is_err());
    assert!(with(|shown| shown.state.as_mut().unwrap().removed_refs.push(name())).is_err());
    assert!(with(|shown| shown.history.reverse()).is_err());
    assert!(with(|shown| shown.history[0].stamp = "3/a".into()).is_err());
}

#[test]
fn a_post_without_an_answer_may_count_but_a_refused_one_may_not() {
    let mut edited = edited(&[post("1/a", &json!({"status": "new"}))]);
    let with_it = shown(&edited, None);
    let mut check_after = |outcome, shown: &Shown| {
        edited.posts.get_mut("t-1").unwrap()[0].attempt = tried(1, outcome);
        check(&sound(), &edited, shown)
    };
    assert_eq!(check_after(Outcome::Unknown, &with_it), Ok(()));
    assert_eq!(check_after(Outcome::Unknown, &Shown::default()), Ok(()));
    let refused = Outcome::Refused { problem: "412 projection-moved".into(), is_final: true };
    assert!(check_after(refused, &with_it).unwrap_err().contains("which no node has accepted"));
}

#[test]
fn a_lost_post_is_detected_unless_its_disk_was_lost() {
    let mut edited = edited(&[post("1/a", &json!({"status": "new"}))]);
    let posts = edited.posts.get_mut("t-1").unwrap();
    posts.push(Post { attempt: tried(2, Outcome::Unknown), ..posts[0].clone() });
    assert_eq!(check(&sound(), &edited, &Shown::default()).unwrap_err(), "without t-1, which was acknowledged");
    assert_eq!(check(&Run { losses: vec![lost(1, 5)], ..sound() }, &edited, &Shown::default()), Ok(()));
}

#[test]
fn a_lost_or_invented_deletion_is_detected() {
    let mut edited = edited(&[post("2/a", &json!({"status": "new"}))]);
    let is_sound = |edited: &Edited, tombstone| check(&sound(), edited, &shown(edited, tombstone)).is_ok();
    assert!(!is_sound(&edited, Some("3/a")));
    edited.deletions.push(Try { asked: Duration::from_secs(3), ..tried(1, Outcome::Stands) });
    assert!(is_sound(&edited, Some("3/a")));
    assert!(!is_sound(&edited, Some("1/a")));
    assert!(!is_sound(&edited, None));
    let still_alive = Shown { tombstone: Some("3/a".into()), ..shown(&edited, None) };
    assert!(check(&sound(), &edited, &still_alive).is_err());
}

#[test]
fn a_refusal_without_a_reason_is_detected() {
    let mut refused = post("1/a", &json!({"status": "new"}));
    refused.attempt.outcome = Outcome::Refused { problem: "409 transition-conflict".into(), is_final: true };
    let broken = refused_without_reason(&sound(), &edited(&[refused]));
    assert_eq!(broken, ["n1 refused t-1 for good: 409 transition-conflict"]);
}

#[test]
fn an_artifact_with_two_contents_only_has_to_converge() {
    let mut edits = Edits::default();
    *edits.of("a") = Edited { has_two_contents: true, ..edited(&[post("1/a", &json!({"status": "new"}))]) };
    edits.views = [1, 2].map(|node| View { node, artifact: "a".into(), shown: Shown::default() }).into();
    assert_eq!(broken(&sound(), &edits), [""; 0]);
    assert_eq!(diverged(&edits.views), [""; 0]);
    edits.views[1].shown = shown(&edits.artifacts["a"], None);
    assert_eq!(diverged(&edits.views), ["n1 and n2 show a differently"]);
}
