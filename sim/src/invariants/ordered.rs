//! The status is git's: whatever the order, the node, the repetition and the time of the posts, the latest commit gives the status, no
//! callback changes it, and no replay undoes a retirement (*Ordered*). The same holds for the title, the URL and each attribute.
//!
//! The oracle is the log and the answers that the tracker got, and never a stamp. While commits are missing, the latest that a node has
//! must win. Once the judge has replayed the log, its head must.

use std::time::Duration;

use serde_json::Value;

use super::Run;
use crate::history::Outcome;
use crate::history::git_log::{Age, Commit, Dating, GitLog, GitLogs, Request, Shown, Stage};

/// The clocks of two hosts advance in steps, so they may differ by this much although both are right.
const GRAIN: Duration = Duration::from_millis(50);

/// Artifacts that a node shows otherwise than their logs have them.
pub(crate) fn broken(run: &Run, logs: &GitLogs) -> Vec<String> {
    let mut broken = Vec::new();
    for (log, view) in logs.viewed() {
        let is_replayed = view.stage == Stage::Replayed;
        if !is_replayed && !log.commits.iter().all(|commit| has_its_time(run, log, commit)) {
            continue;
        }
        let wrong = match (&view.shown, log.commits.last()) {
            (Some(shown), _) => wrong_in(run, log, shown, view.stage),
            (None, Some(head)) if is_replayed && !may_be_hidden(run, log, head) => {
                Some(format!("as missing, and git has {}", head.status()))
            }
            (None, _) => None,
        };
        let when = if is_replayed { "after a replay, " } else { "" };
        broken.extend(wrong.map(|wrong| format!("{when}n{} shows {} {wrong}", view.node, log.artifact)));
    }
    broken
}

fn wrong_in(run: &Run, log: &GitLog, shown: &Shown, stage: Stage) -> Option<String> {
    let listed: Vec<&Commit> = shown.history.iter().filter_map(|(id, _)| log.commit(id)).collect();
    let is_listed = |commit: &Commit| listed.iter().any(|other| other.id == commit.id);
    let is_due = |commit: &&Commit| is_listed(commit) || (stage == Stage::Replayed && !may_be_hidden(run, log, commit));
    let due: Vec<&Commit> = log.commits.iter().rev().filter(is_due).collect();
    if let Some(commit) = listed.iter().find(|commit| must_be_hidden(run, log, commit)) {
        return Some(format!("with {}, which is from before its deletion", commit.id));
    }
    let status = due.first().map_or_else(|| "none".to_owned(), |latest| latest.status());
    if shown.status != status {
        return Some(format!("as {}, and git has {status}", shown.status));
    }
    let url = due.iter().find_map(|commit| commit.url());
    if shown.url != url {
        return Some(format!("with the URL {:?}, and git has {url:?}", shown.url));
    }
    if let Some(wrong) = wrong_title(run, log, shown, stage).or_else(|| wrong_attribute(run, log, shown, stage)) {
        return Some(wrong);
    }
    let [listed, due] =
        [listed, due].map(|commits| Vec::from_iter(commits.iter().map(|commit| commit.id.as_str())).join(" "));
    (listed != due).then(|| format!("with the history {listed}, and git has {due}"))
}

/// A title has a transition of its own, which can arrive without the status of its commit.
fn wrong_title(run: &Run, log: &GitLog, shown: &Shown, stage: Stage) -> Option<String> {
    let is_listed = |commit: &&Commit| shown.lists(&commit.title_id());
    if let Some(commit) = log.commits.iter().filter(is_listed).find(|commit| must_be_hidden(run, log, commit)) {
        return Some(format!("with the title of {}, which is from before its deletion", commit.id));
    }
    let is_due = |commit: &&Commit| is_listed(commit) || (stage == Stage::Replayed && !may_be_hidden(run, log, commit));
    let title = log.commits.iter().rev().filter(is_due).find_map(Commit::title);
    (shown.title != title).then(|| format!("with the title {:?}, and git has {title:?}", shown.title))
}

/// Each attribute has the value of the latest commit that sets it, even when later commits set other attributes.
fn wrong_attribute(run: &Run, log: &GitLog, shown: &Shown, stage: Stage) -> Option<String> {
    let is_due = |commit: &&Commit| {
        shown.lists(&commit.attributes_id()) || (stage == Stage::Replayed && !may_be_hidden(run, log, commit))
    };
    let due: Vec<&Commit> = log.commits.iter().rev().filter(is_due).collect();
    let text = |value: Option<&Value>| value.map_or_else(|| "none".to_owned(), Value::to_string);
    let mut names = due.iter().flat_map(|commit| commit.attributes.keys()).chain(shown.attributes.keys());
    names.find_map(|name| {
        let in_git = due.iter().find_map(|commit| commit.attributes.get(name)).filter(|value| !value.is_null());
        let at_node = shown.attributes.get(name);
        (at_node != in_git)
            .then(|| format!("with the attribute {name} as {}, and git has {}", text(at_node), text(in_git)))
    })
}

/// Whether the commit has its own time wherever it is stored: it was never posted without, or a later post has repaired that.
fn has_its_time(run: &Run, log: &GitLog, commit: &Commit) -> bool {
    let posts = |dating| {
        let wanted = Request::Transition(commit.id.clone(), dating);
        log.unrefused().filter(move |(request, _)| *request == wanted).map(|(_, one)| one)
    };
    // A purge can take the repaired transition away before a late post without a time arrives.
    let is_repaired = !log.may_be_retired() && posts(Dating::Timed).any(|one| run.is_kept(one));
    is_repaired || posts(Dating::Untimed).next().is_none()
}

/// Whether an acknowledged retirement is certainly later than the commit.
fn must_be_hidden(run: &Run, log: &GitLog, commit: &Commit) -> bool {
    log.tries.iter().any(|(request, one)| {
        let Request::Retirement(sent) = request else { return false };
        let is_later = run.right_clocks.contains(&one.store.0) && commit.time.after(GRAIN) < *sent;
        run.is_kept(one) && (log.age == Age::Old || is_later)
    })
}

/// Whether any retirement can be later than the commit. One without an answer can arrive at any time, and one fast clock can move the
/// stamps of all nodes.
fn may_be_hidden(run: &Run, log: &GitLog, commit: &Commit) -> bool {
    let are_clocks_right = run.copies.iter().all(|copy| run.right_clocks.contains(&copy.node));
    log.unrefused().any(|(request, one)| {
        let Request::Retirement(sent) = request else { return false };
        let is_earlier = sent.after(one.told - one.asked + GRAIN) < commit.time;
        !(one.outcome == Outcome::Stands && are_clocks_right && is_earlier)
    })
}

#[cfg(test)]
pub(crate) mod tests {
    use std::collections::BTreeMap;

    use plimsoll_domain::timestamp::UnixNanos;
    use serde_json::{Map, json};

    use super::super::tests::{lost, sound, tried};
    use super::*;
    use crate::history::git_log::View;

    const fn second(second: u64) -> UnixNanos {
        UnixNanos::new(second * 1_000_000_000)
    }

    /// Two commits, of the seconds 10 and 20. Both are acknowledged with their times, and n1 shows them.
    pub(crate) fn followed() -> GitLogs {
        let commits = [("c-1", 10), ("c-2", 20)].map(|(id, time)| Commit {
            id: id.into(),
            time: second(time),
            opens_ref: id == "c-1",
            sets_title: false,
            sets_url: false,
            attributes: Map::new(),
        });
        let post = |commit: &Commit| (Request::Transition(commit.id.clone(), Dating::Timed), tried(1, Outcome::Stands));
        let shown = Shown {
            token: "1/1/x".into(),
            status: "s-c-2".into(),
            history: commits.iter().rev().map(|commit| (commit.id.clone(), Some(commit.time))).collect(),
            refs: BTreeMap::from([("c-1".into(), false)]),
            ..Shown::default()
        };
        let tries = commits.iter().map(post).collect();
        let log = GitLog { artifact: "g".into(), age: Age::Live, commits: commits.into(), tries };
        let view = View { stage: Stage::Settled, node: 1, artifact: "g".into(), shown: Some(shown) };
        GitLogs { logs: BTreeMap::from([("g".into(), log)]), views: vec![view] }
    }

    pub(crate) fn shown(logs: &mut GitLogs) -> &mut Shown {
        logs.views[0].shown.as_mut().unwrap()
    }

    pub(crate) fn log(logs: &mut GitLogs) -> &mut GitLog {
        logs.logs.get_mut("g").unwrap()
    }

    fn with_right_clocks() -> Run {
        Run { right_clocks: [1, 2].into(), ..sound() }
    }

    #[test]
    fn the_status_of_an_earlier_commit_is_found() {
        let mut logs = followed();
        assert_eq!(broken(&sound(), &logs), [""; 0]);
        shown(&mut logs).status = "s-c-1".into();
        assert_eq!(broken(&sound(), &logs), ["n1 shows g as s-c-1, and git has s-c-2"]);
    }

    #[test]
    fn the_title_or_the_url_of_an_earlier_commit_is_found() {
        let mut logs = followed();
        for commit in &mut log(&mut logs).commits {
            (commit.sets_title, commit.sets_url) = (true, true);
        }
        shown(&mut logs).history.extend([("c-2-title".into(), None), ("c-1-title".into(), None)]);
        let mut found = |title: &str, url: &str| {
            shown(&mut logs).title = Some(format!("Title of {title}"));
            shown(&mut logs).url = Some(format!("https://forge.example/{url}"));
            broken(&sound(), &logs).concat()
        };
        assert_eq!(found("c-2", "c-2"), "");
        assert!(found("c-1", "c-2").contains("with the title"));
        assert!(found("c-2", "c-1").contains("with the URL"));
    }

    fn with_attributes(of_commits: [Value; 2]) -> GitLogs {
        let mut logs = followed();
        for (commit, attributes) in log(&mut logs).commits.iter_mut().zip(of_commits) {
            commit.attributes = serde_json::from_value(attributes).unwrap();
        }
        logs
    }

    /// The violation if n1 shows these attributes.
    fn found_with(logs: &mut GitLogs, attributes: Value) -> String {
        shown(logs).attributes = serde_json::from_value(attributes).unwrap();
        broken(&sound(), logs).concat().replace("n1 shows g with the attribute ", "")
    }

    #[test]
    fn a_lost_outdated_or_foreign_attribute_is_found() {
        let logs = &mut with_attributes([json!({"size": 8, "rank": 1}), json!({"rank": 2})]);
        assert_eq!(found_with(logs, json!({"size": 8, "rank": 2})), "");
        assert_eq!(found_with(logs, json!({"rank": 2})), "size as none, and git has 8");
        assert_eq!(found_with(logs, json!({"size": 8, "rank": 1})), "rank as 1, and git has 2");
        assert_eq!(found_with(logs, json!({"size": 8, "rank": 2, "age": 3})), "age as 3, and git has none");
    }

    #[test]
    fn a_removed_attribute_that_comes_back_is_found() {
        let logs = &mut with_attributes([json!({"rank": 1}), json!({"rank": null})]);
        assert_eq!(found_with(logs, json!({})), "");
        assert_eq!(found_with(logs, json!({"rank": 1})), "rank as 1, and git has none");
        assert_eq!(found_with(logs, json!({"rank": null})), "rank as null, and git has none");
    }

    #[test]
    fn attributes_that_are_posted_with_a_title_count_once_it_has_arrived() {
        let logs = &mut with_attributes([json!({"rank": 1}), json!({"rank": 2})]);
        log(logs).commits[1].sets_title = true;
        assert_eq!(found_with(logs, json!({"rank": 1})), "");
        shown(logs).history.push(("c-2-title".into(), None));
        shown(logs).title = Some("Title of c-2".into());
        assert_eq!(found_with(logs, json!({"rank": 1})), "rank as 1, and git has 2");
    }

    #[test]
    fn a_history_out_of_order_is_found() {
        let mut logs = followed();
        shown(&mut logs).history.reverse();
        assert_eq!(broken(&sound(), &logs), ["n1 shows g with the history c-1 c-2, and git has c-2 c-1"]);
    }

    #[test]
    fn a_commit_without_a_time_may_win_until_it_is_repaired() {
        let mut logs = followed();
        shown(&mut logs).status = "s-c-1".into();
        log(&mut logs).tries[0].0 = Request::Transition("c-1".into(), Dating::Untimed);
        assert_eq!(broken(&sound(), &logs), [""; 0]);
        log(&mut logs).tries.push((Request::Transition("c-1".into(), Dating::Timed), tried(2, Outcome::Stands)));
        assert_eq!(broken(&sound(), &logs).len(), 1);
        assert_eq!(broken(&Run { losses: vec![lost(2, 5)], ..sound() }, &logs), [""; 0], "the repair may be lost");
    }

    #[test]
    fn after_a_replay_the_head_must_win() {
        let mut logs = followed();
        shown(&mut logs).status = "s-c-1".into();
        shown(&mut logs).history.remove(0);
        assert_eq!(broken(&sound(), &logs), [""; 0]);
        logs.views[0].stage = Stage::Replayed;
        assert_eq!(broken(&sound(), &logs), ["after a replay, n1 shows g as s-c-1, and git has s-c-2"]);
    }

    #[test]
    fn a_retired_artifact_that_a_replay_brings_back_is_found() {
        let mut logs = followed();
        log(&mut logs).tries.push((Request::Retirement(second(30)), tried(1, Outcome::Stands)));
        assert_eq!(broken(&with_right_clocks(), &logs), ["n1 shows g with c-2, which is from before its deletion"]);
        assert_eq!(broken(&sound(), &logs), [""; 0], "a slow clock may have stamped the retirement");
        log(&mut logs).age = Age::Old;
        assert_eq!(broken(&sound(), &logs).len(), 1);
    }

    #[test]
    fn a_commit_after_the_retirement_must_bring_the_artifact_back() {
        let mut logs = followed();
        (logs.views[0].stage, logs.views[0].shown) = (Stage::Replayed, None);
        log(&mut logs).tries.push((Request::Retirement(second(15)), tried(1, Outcome::Stands)));
        let missing = ["after a replay, n1 shows g as missing, and git has s-c-2"];
        assert_eq!(broken(&with_right_clocks(), &logs), missing);
        log(&mut logs).tries[2].1.outcome = Outcome::Unknown;
        assert_eq!(broken(&with_right_clocks(), &logs), [""; 0], "the retirement may have arrived late");
    }
}
