//! All replicas come to the same state (*Converge*). That their digests are the same is *live*: until they are, the
//! judge waits.

use std::collections::BTreeMap;

use super::Run;
use crate::history::git_log::GitLogs;

/// Nodes that show something else than the first does.
#[must_use]
pub fn broken(run: &Run) -> Vec<String> {
    let Some((first, others)) = run.copies.split_first() else { return Vec::new() };
    let mut broken = Vec::new();
    for other in others {
        if other.artifacts != first.artifacts {
            let differs = |id: &&String| other.artifacts.get(*id) != first.artifacts.get(*id);
            let ids = first.artifacts.keys().chain(other.artifacts.keys());
            let id = ids.filter(differs).min().map_or("", String::as_str);
            broken.push(format!("n{} and n{} show {id} differently", first.node, other.node));
        }
    }
    broken
}

/// The same for the artifacts that follow git logs.
pub(super) fn broken_in_logs(logs: &GitLogs) -> Vec<String> {
    let mut firsts = BTreeMap::new();
    let mut broken = Vec::new();
    for view in &logs.views {
        let first = *firsts.entry((view.stage, &view.artifact)).or_insert(view);
        if first.shown != view.shown {
            broken.push(format!("n{} and n{} show {} differently", first.node, view.node, view.artifact));
        }
    }
    broken
}

#[cfg(test)]
mod tests {
    use super::super::ordered::tests::{followed, shown};
    use super::super::tests::sound;
    use super::*;
    use crate::history::git_log::View;

    #[test]
    fn diverged_tokens_are_detected() {
        let mut run = sound();
        run.copies[1].artifacts.get_mut("a").unwrap().token = "1/1/y".into();
        assert_eq!(broken(&run), ["n1 and n2 show a differently"]);
    }

    #[test]
    fn diverged_artifacts_of_a_git_log_are_detected() {
        let mut logs = followed();
        logs.views.push(View { node: 2, ..logs.views[0].clone() });
        assert_eq!(broken_in_logs(&logs), [""; 0]);
        shown(&mut logs).token = "1/1/y".into();
        assert_eq!(broken_in_logs(&logs), ["n1 and n2 show g differently"]);
    }
}
