//! What was acknowledged is there, at every node, as it was posted (*Keep*).

use super::{Run, is_retired};
use crate::history::git_log::{CallbackForm, Dating, GitLog, GitLogs, Request, Shown};

/// Acknowledged transitions that a node does not show, or shows otherwise. Those of artifacts that are retired are another matter
/// ([`super::gone`]).
#[must_use]
pub fn broken(run: &Run) -> Vec<String> {
    let mut broken = Vec::new();
    for (id, posted) in &run.seen.posted {
        if is_retired(posted.artifact()) || !run.is_promised(posted) {
            continue;
        }
        let status = posted.transition["status"].as_str().unwrap_or_default();
        for copy in &run.copies {
            if copy.shown(posted.artifact(), id).is_none_or(|shown| shown.status != status) {
                broken.push(format!("{id} was acknowledged, and n{} does not show it", copy.node));
            }
        }
    }
    broken
}

/// Acknowledged commits, times and callbacks that a node does not show. Artifacts that may be retired are a matter of *ordered*.
pub(super) fn broken_in_logs(run: &Run, logs: &GitLogs) -> Vec<String> {
    let nothing = Shown::default();
    let mut broken = Vec::new();
    for (log, view) in logs.viewed().filter(|(log, _)| !log.may_be_retired()) {
        let shown = view.shown.as_ref().unwrap_or(&nothing);
        let kept = log.tries.iter().filter(|(_, one)| run.is_kept(one));
        let missing = kept.filter_map(|(request, _)| missing_of(request, log, shown));
        broken.extend(missing.map(|what| format!("{what} was acknowledged, and n{} does not show it", view.node)));
    }
    broken.sort_unstable();
    broken.dedup();
    broken
}

fn missing_of(request: &Request, log: &GitLog, shown: &Shown) -> Option<String> {
    let (id, dating) = match request {
        Request::Callback(id, _) if shown.refs.get(id) != Some(&true) => return Some(format!("the callback of {id}")),
        Request::Transition(id, dating) | Request::Callback(id, CallbackForm::SameId(dating)) => (id, *dating),
        // Without a status, no reader finds the artifact.
        Request::Title(id) if !shown.history.is_empty() && !shown.lists(&log.commit(id)?.title_id()) => {
            return Some(format!("the title of {id}"));
        }
        Request::Title(_) | Request::Callback(_, CallbackForm::NewId) | Request::Retirement(_) => return None,
    };
    let commit = log.commit(id)?;
    match shown.history.iter().find(|(listed, _)| listed == id) {
        None => Some(id.clone()),
        Some((_, time)) if dating == Dating::Timed && *time != Some(commit.time) => Some(format!("the time of {id}")),
        Some(_) => (commit.opens_ref && !shown.refs.contains_key(id)).then(|| format!("the ref of {id}")),
    }
}

#[cfg(test)]
mod tests {
    use super::super::ordered::tests::{followed, log, shown};
    use super::super::tests::{lost, sound, tried};
    use super::*;
    use crate::history::Outcome;

    #[test]
    fn a_lost_or_changed_write_is_detected_only_if_it_was_acknowledged() {
        let mut run = sound();
        run.copies[1].artifacts.clear();
        let missing = ["t-1 was acknowledged, and n2 does not show it"];
        assert_eq!(broken(&run), missing);
        run.losses = vec![lost(1, 9)];
        assert_eq!(broken(&run), [""; 0], "its disk is gone");
        run.losses.clear();
        assert_eq!(broken(&run), missing);
        run.seen.posted.get_mut("t-1").unwrap().tries[0].outcome = Outcome::Unknown;
        assert_eq!(broken(&run), [""; 0], "it was never acknowledged");
        let mut run = sound();
        run.copies[0].artifacts.get_mut("a").unwrap().transitions[0].status = "old".into();
        assert_eq!(broken(&run).len(), 1);
    }

    #[test]
    fn a_lost_commit_time_or_callback_is_detected() {
        let mut logs = followed();
        assert_eq!(broken_in_logs(&sound(), &logs), [""; 0]);
        shown(&mut logs).history = vec![("c-1".into(), None)];
        log(&mut logs).tries.push((Request::Callback("c-1".into(), CallbackForm::NewId), tried(1, Outcome::Stands)));
        let missing = ["c-2", "the callback of c-1", "the time of c-1"];
        let missing = missing.map(|what| format!("{what} was acknowledged, and n1 does not show it"));
        assert_eq!(broken_in_logs(&sound(), &logs), missing);
        assert_eq!(broken_in_logs(&Run { losses: vec![lost(1, 9)], ..sound() }, &logs), [""; 0], "its disk is gone");
    }
}
