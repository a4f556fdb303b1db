//! The first-parent line of a branch in memory, and which of its commits contain a change.

use std::collections::BTreeMap;

use super::title::reverts;
use crate::ledger::validation::{CommitId, Label, LinePosition};
use crate::timestamp::UnixNanos;

/// A commit of the line, without the commits that it merged.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LineCommit {
    pub position: LinePosition,
    pub id: CommitId,
    /// The first line of its message.
    pub title: Label,
    /// The committer's date.
    pub committed_at: UnixNanos,
}

/// Consecutive commits of a first-parent line.
#[derive(Debug, Default)]
pub struct CommitLine {
    /// Oldest first.
    commits: Vec<LineCommit>,
    /// Indexes into `commits`, in the order of the ids.
    by_id: Vec<usize>,
}

/// The commits at which a change has entered a line and left it, in turn. It has at least one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Presence(Vec<Turn>);

#[derive(Debug, Clone, PartialEq, Eq)]
struct Turn {
    commit: LineCommit,
    has_change: bool,
}

impl CommitLine {
    /// Takes commits with consecutive positions, oldest first.
    pub fn new(commits: Vec<LineCommit>) -> Self {
        let mut by_id: Vec<usize> = (0..commits.len()).collect();
        by_id.sort_unstable_by_key(|index| &commits[*index].id);
        Self { commits, by_id }
    }

    /// All commits, oldest first.
    pub fn commits(&self) -> &[LineCommit] {
        &self.commits
    }

    /// The commit whose id begins with these digits, if there is exactly one.
    pub fn find(&self, digits: &str) -> Option<&LineCommit> {
        let first = self.by_id.partition_point(|index| self.commits[*index].id.as_str() < digits);
        let candidates = self.by_id[first..].iter().map(|index| &self.commits[*index]);
        let mut found = candidates.take_while(|commit| commit.id.as_str().starts_with(digits));
        found.next().filter(|_| found.next().is_none())
    }

    /// Follows a change through reverts and repeated merges. It enters at `merged_at`, or else with the first commit that `merges_it`.
    /// `carried` has the merges of other branches that bring the change (`true`) or its revert. `None` if it is not on the line.
    pub fn presence(
        &self,
        merged_at: Option<LinePosition>,
        carried: &BTreeMap<LinePosition, bool>,
        merges_it: impl Fn(&LineCommit) -> bool,
    ) -> Option<Presence> {
        let start = self.commits.partition_point(|commit| merged_at.is_some_and(|at| commit.position < at));
        let mut turns = Vec::new();
        let mut latest_turn = None;
        let mut was_present = false;
        for (index, commit) in self.commits.iter().enumerate().skip(start) {
            let is_present = match carried.get(&commit.position) {
                Some(has_it) => *has_it,
                None if latest_turn.is_some_and(|latest| self.is_revert_of(index, latest)) => !was_present,
                None => was_present || Some(commit.position) == merged_at || merges_it(commit),
            };
            if is_present != was_present {
                turns.push(Turn { commit: commit.clone(), has_change: is_present });
                latest_turn = Some(index);
                was_present = is_present;
            }
        }
        (!turns.is_empty()).then_some(Presence(turns))
    }

    /// Of several commits with the title that a revert quotes, it reverts the newest.
    fn is_revert_of(&self, index: usize, target: usize) -> bool {
        let is_quoted =
            |earlier: &LineCommit| reverts(self.commits[index].title.as_str(), earlier.title.as_str(), &earlier.id);
        is_quoted(&self.commits[target]) && !self.commits[target + 1..index].iter().any(is_quoted)
    }
}

impl Presence {
    /// Each commit, with whether it has the change.
    pub fn turns(&self) -> impl Iterator<Item = (&LineCommit, bool)> {
        self.0.iter().map(|turn| (&turn.commit, turn.has_change))
    }

    /// The commit that first merged the change.
    pub fn first(&self) -> &LineCommit {
        &self.0[0].commit
    }

    /// The commit that last merged or reverted it.
    pub fn last(&self) -> &LineCommit {
        &self.0[self.0.len() - 1].commit
    }

    /// Whether the head lacks it.
    pub fn is_reverted(&self) -> bool {
        self.0.last().is_some_and(|turn| !turn.has_change)
    }

    /// Whether the commit at a position has the change.
    pub fn is_at(&self, position: LinePosition) -> bool {
        self.0.iter().rfind(|turn| turn.commit.position <= position).is_some_and(|turn| turn.has_change)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::whereabouts::mentions;

    fn line(titles: &[&str]) -> CommitLine {
        let commit = |(number, title): (u64, &&str)| LineCommit {
            position: LinePosition::new(number),
            id: CommitId::parse(&format!("{:a>8}{:0>32}", 9 - number, "")).unwrap(),
            title: Label::new(title),
            committed_at: UnixNanos::default(),
        };
        CommitLine::new((1..).zip(titles).map(commit).collect())
    }

    /// One character for each commit: `x` if it has pull request 7.
    fn has_seven(titles: &[&str], merged_at: Option<u64>) -> String {
        let line = line(titles);
        let merges_it = |commit: &LineCommit| mentions(commit.title.as_str()).any(|mention| mention.number == 7);
        let presence = line.presence(merged_at.map(LinePosition::new), &BTreeMap::new(), merges_it);
        let has_it = |commit: &LineCommit| presence.as_ref().is_some_and(|presence| presence.is_at(commit.position));
        line.commits().iter().map(|commit| if has_it(commit) { 'x' } else { '.' }).collect()
    }

    #[test]
    fn a_change_is_followed_through_reverts() {
        for (titles, expected) in [
            (&["A (#6)", "B (#7)", "C (#8)"][..], ".xx"),
            (&["A (#6)", "Fix #7"], ".."),
            (&["B (#7)", "Revert \"B\" (#8)", "C (#9)"], "x.."),
            (&["B (#7)", "Revert \"B (#7)\"", "Reapply \"B (#7)\"", "Revert \"Reapply \"B (#7)\"\""], "x.x."),
            (&["B (#7)", "Revert \"B\" (#8)", "B (#7) (#9)"], "x.x"),
            (&["Update (#7)", "Update (#8)", "Revert \"Update\" (#9)"], "xxx"),
            (&["Update (#7)", "Update (#8)", "Revert \"Update (#7)\" (#9)"], "xx."),
        ] {
            assert_eq!(has_seven(titles, None), expected, "{titles:?}");
        }
    }

    #[test]
    fn a_reported_merge_commit_goes_before_titles() {
        assert_eq!(has_seven(&["Prepare (#7)", "Rebased", "Next"], Some(2)), ".xx");
    }

    #[test]
    fn digits_find_one_commit_or_none() {
        let line = line(&["A", "B", "C"]);
        assert_eq!(line.find("aaaaaaa7").unwrap().title.as_str(), "B");
        assert_eq!([line.find("aaaaaaa"), line.find("aaaaaaa1"), line.find("bbbbbbb")], [None; 3]);
    }
}
