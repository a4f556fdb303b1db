//! Random histories with real files. Each change adds a file, and a commit contains the change if it has that file.

use std::collections::BTreeSet;

use plimsoll_test_size::small_or_full;
use proptest::prelude::*;

use super::super::Doubt;
use super::super::graph::Graph;
use super::comparison::Reported;
use super::{Commits, History, Presence, Repository, id, status, vertex};
use crate::history::{Change, Changes, Direction};

const BRANCHES: [&str; 4] = ["main", "a", "b", "c"];

/// Of commits, or of the files that are named after them: a bit for each.
type Set = u64;

#[derive(Debug, Clone, Copy)]
enum Action {
    Change,
    Squash,
    Branch,
    Merge,
    PullRequest,
    Pick,
    PickWithoutTrailer,
    Revert,
}

#[derive(Debug, Clone, Copy)]
struct Step {
    action: Action,
    branch: usize,
    /// Chooses among the commits that the action can take.
    choice: usize,
    date: u64,
}

struct Model {
    repository: Repository,
    files: Vec<Set>,
    /// A commit is among its own.
    ancestors: Vec<Set>,
    /// Their numbers are their commits.
    pull_requests: Vec<usize>,
    changes: Vec<usize>,
}

fn members(set: Set) -> impl Iterator<Item = usize> {
    (0..64).filter(move |member| set >> member & 1 == 1)
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    use Action::{Branch, Change, Merge, Pick, PickWithoutTrailer, PullRequest, Revert, Squash};
    let actions = vec![Change, Change, Squash, Branch, Merge, PullRequest, Pick, PickWithoutTrailer, Revert, Revert];
    let step = (prop::sample::select(actions), 0..BRANCHES.len(), 0..64_usize, 0..100_u64);
    prop::collection::vec(step.prop_map(|(action, branch, choice, date)| Step { action, branch, choice, date }), 1..50)
}

impl Model {
    fn of(steps: &[Step]) -> Self {
        let (repository, (pull_requests, changes)) = (Repository::new(), Default::default());
        let mut model = Self { repository, files: vec![0], ancestors: vec![1], pull_requests, changes };
        BRANCHES.iter().for_each(|branch| model.repository.branch(branch, 0));
        for step in steps {
            let Some(files) = model.take(*step) else { continue };
            let (commit, written) = (model.files.len(), model.repository.commits.last_mut().unwrap());
            written.committed_at_s = step.date;
            model.ancestors.push(written.parents.iter().fold(1 << commit, |all, one| all | model.ancestors[*one]));
            model.files.push(files);
        }
        model
    }

    /// Returns the files of the new commit, if there is one.
    fn take(&mut self, Step { action, branch, choice, .. }: Step) -> Option<Set> {
        let (branch, new) = (BRANCHES[branch], self.files.len());
        let head = self.repository.head(branch)?;
        let choose = |fits: &dyn Fn(usize) -> Option<Set>| {
            let fitting: Vec<_> = (1..new).rev().filter_map(|commit| Some((commit, fits(commit)?))).collect();
            fitting.get(choice.checked_rem(fitting.len())?).copied()
        };
        match action {
            Action::Change | Action::Squash => {
                let is_squash = matches!(action, Action::Squash);
                let number = if is_squash { format!(" (#{new})") } else { String::new() };
                self.repository.commit(branch, &format!("Add file{new}{number}"));
                self.changes.push(new);
                self.pull_requests.extend(is_squash.then_some(new));
                Some(self.files[head] | 1 << new)
            }
            Action::Branch => {
                self.repository.branch(&format!("old-{head}"), head);
                self.repository.branch(branch, if branch == "main" { head } else { choice % new });
                None
            }
            Action::Merge | Action::PullRequest => {
                let (other, files) = choose(&|other| self.merged(head, other))?;
                let has_number = matches!(action, Action::PullRequest);
                let title = if has_number { format!("pull request #{new} from acme/t") } else { format!("t{new}") };
                self.repository.merge(branch, &[other], &format!("Merge {title}"));
                self.pull_requests.extend(has_number.then_some(new));
                Some(files)
            }
            Action::Pick => {
                let (original, files) = choose(&|commit| self.picked(head, commit))?;
                self.repository.pick(branch, original);
                Some(files)
            }
            Action::PickWithoutTrailer => {
                let (original, files) = choose(&|one| self.picked(head, one).filter(|_| !self.is_merge(one)))?;
                self.repository.commit(branch, &self.repository.commits[original].message.clone());
                self.repository.commits[new].authorship = self.repository.commits[original].authorship.clone();
                Some(files)
            }
            Action::Revert => {
                let diff = |commit| self.diff(commit).filter(|_| self.is_ancestor(commit, head));
                let (target, files) =
                    choose(&|commit| diff(commit).and_then(|(new, old)| self.applied(head, (old, new))))?;
                self.repository.revert(branch, target);
                Some(files)
            }
        }
    }

    fn is_ancestor(&self, old: usize, new: usize) -> bool {
        self.ancestors[new] >> old & 1 == 1
    }

    fn is_merge(&self, commit: usize) -> bool {
        self.repository.commits[commit].parents.len() > 1
    }

    fn brought_in(&self, commit: usize) -> Set {
        let before = self.repository.commits[commit].parents.first().map_or(0, |first| self.ancestors[*first]);
        self.ancestors[commit] & !before & !(1 << commit)
    }

    /// The files that a commit adds and removes. `None` for a merge that does less than its commits, as no message tells of that.
    fn diff(&self, commit: usize) -> Option<(Set, Set)> {
        let (before, after) = (self.files[self.repository.commits[commit].parents[0]], self.files[commit]);
        let mut touched = 0;
        for part in members(self.brought_in(commit)).filter(|part| !self.is_merge(*part)) {
            let (added, removed) = self.diff(part)?;
            if touched & (added | removed) != 0 {
                return None;
            }
            touched |= added | removed;
        }
        (!self.is_merge(commit) || touched == before ^ after).then_some((after & !before, before & !after))
    }

    /// `None` unless the diff applies in full, and changes something.
    fn applied(&self, head: usize, (added, removed): (Set, Set)) -> Option<Set> {
        let files = self.files[head];
        (added | removed != 0 && files & (added | removed) == removed).then_some(files ^ added ^ removed)
    }

    fn picked(&self, head: usize, commit: usize) -> Option<Set> {
        self.applied(head, self.diff(commit)?)
    }

    /// `None` if there is nothing to merge, or no single base.
    fn merged(&self, head: usize, other: usize) -> Option<Set> {
        let common = self.ancestors[head] & self.ancestors[other];
        let base = members(common).find(|base| self.ancestors[*base] == common).filter(|base| *base != other)?;
        let [base, ours, theirs] = [base, head, other].map(|commit| self.files[commit]);
        Some(ours & theirs | (ours ^ theirs) & !base)
    }

    /// Each of three fetches brings the parents of its commits, in the order of their wrong dates.
    fn read(&self) -> Commits {
        let all = Vec::from_iter(0..self.files.len());
        all.chunks(all.len().div_ceil(3)).fold(Commits::new(None), |known, fetched| {
            let mut fetched = BTreeSet::from_iter(fetched.iter().copied().chain([0])).into_iter().collect::<Vec<_>>();
            fetched.sort_by_key(|commit| self.repository.commits[*commit].committed_at_s);
            self.repository.append(&known, fetched)
        })
    }

    fn describe(&self) -> String {
        let lines = self.repository.commits.iter().enumerate().map(|(commit, written)| {
            let files = Vec::from_iter(members(self.files[commit]));
            let message =
                (0..commit).fold(written.message.clone(), |text, one| text.replace(id(one).as_str(), &one.to_string()));
            format!("{commit} after {:?} has {files:?}: {message:?} by {}", written.parents, written.authorship)
        });
        Vec::from_iter(lines).join("\n")
    }

    fn check_changes(&self, history: &History) -> Result<(), TestCaseError> {
        for &change in &self.changes {
            let containment = history.follow_commit(vertex(history, change));
            for (at, files) in self.files.iter().enumerate() {
                let found = status(history, &containment, at);
                let is_right = (found.presence == Presence::Present) == (files >> change & 1 == 1)
                    && found.doubt.is_none()
                    && found.has_original == self.is_ancestor(change, at);
                prop_assert!(is_right, "{change} at {at}: {found:?}\n{}", self.describe());
            }
        }
        Ok(())
    }

    fn check_pull_requests(&self, history: &History) -> Result<(), TestCaseError> {
        for &merge in &self.pull_requests {
            let Some((added @ 1.., 0)) = self.diff(merge) else { continue };
            let containment =
                history.follow_pull_request(super::number(merge.try_into().unwrap()), vertex(history, merge), &[]);
            let inside = self.brought_in(merge);
            // What a backport has copied is not that backport.
            if members(inside).any(|part| !self.is_merge(part) && !self.changes.contains(&part)) {
                continue;
            }
            // The commits of a merge are not the pull request, so nothing is said of what has got them by another way.
            let is_bypass = |one: usize| {
                inside >> one & 1 == 0 && !self.is_ancestor(merge, one) && self.ancestors[one] & inside != 0
            };
            let counts = |at: &usize| inside >> at & 1 == 0 && !members(self.ancestors[*at]).any(is_bypass);
            for at in (0..self.files.len()).filter(counts) {
                let (found, has) = (status(history, &containment, at), self.files[at] & added);
                let is_right = match found.doubt {
                    Some(Doubt::MayBeReverted(_)) => false,
                    Some(_) => has != 0 && has != added,
                    None => has == if found.presence == Presence::Present { added } else { 0 },
                };
                prop_assert!(is_right, "#{merge} at {at}: {found:?}\n{}", self.describe());
            }
        }
        Ok(())
    }
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: small_or_full(32, 256),
        failure_persistence: None,
        max_shrink_iters: 4_000,
        ..ProptestConfig::default()
    })]

    #[test]
    fn a_commit_contains_a_change_if_it_has_its_file(steps in steps()) {
        let model = Model::of(&steps);
        model.check_changes(&History::new(model.read(), &model.repository.refs, &[], &[]))?;
    }

    #[test]
    fn a_commit_contains_a_pull_request_if_it_has_its_files(steps in steps()) {
        let model = Model::of(&steps);
        model.check_pull_requests(&History::new(model.read(), &model.repository.refs, &[], &[]))?;
    }

    #[test]
    fn a_comparison_lists_the_changes_whose_files_are_on_one_side_only(mut steps in steps(), from in 0..64_usize) {
        // Then each change is one commit and one file, and each copy names its original.
        for step in &mut steps {
            match step.action {
                Action::PullRequest => step.action = Action::Merge,
                Action::PickWithoutTrailer => step.action = Action::Pick,
                _ => {}
            }
        }
        let model = Model::of(&steps);
        let history = &History::new(model.read(), &model.repository.refs, &[], &[]);
        let from = from % model.files.len();
        for (to, files) in model.files.iter().enumerate() {
            let found = Changes { history, reports: &Reported(&[]) }.between(vertex(history, from), vertex(history, to)).unwrap();
            let mut listed = Vec::from_iter(found.iter().map(|one| (history.summary(one.change.commit).to_owned(), one.direction == Direction::Arrives)));
            let mut expected = Vec::from_iter(members(files ^ model.files[from]).map(|file| (format!("Add file{file}"), files >> file & 1 == 1)));
            listed.sort();
            expected.sort();
            prop_assert_eq!(listed, expected, "from {} to {}\n{}", from, to, model.describe());
        }
    }

    #[test]
    fn a_change_is_listed_exactly_if_one_side_contains_it(steps in steps(), from in 0..64_usize) {
        let model = Model::of(&steps);
        let history = &History::new(model.read(), &model.repository.refs, &[], &[]);
        let changes = Changes { history, reports: &Reported(&[]) };
        let commits = Vec::from_iter((0..model.files.len()).map(|commit| vertex(history, commit)));
        let all = BTreeSet::from_iter(commits.iter().flat_map(|head| changes.latest(*head, 64)));
        // A pull request that carries along other changes is not listed for their sake.
        let has_only_own_commits = |change: &Change| {
            let parts = history.commits_of(change.commit, change.number).parts;
            parts.into_iter().all(|part| changes.behind(vec![part]) == BTreeSet::from([*change]))
        };
        let reaches = Vec::from_iter(all.iter().map(|change| (*change, change.follow(history))));
        let from = from % commits.len();
        for to in 0..commits.len() {
            let has = |containment, side| status(history, containment, side).presence == Presence::Present;
            let differing = reaches.iter().filter(|(_, containment)| has(containment, from) != has(containment, to));
            let expected = BTreeSet::from_iter(differing.map(|(change, containment)| (*change, has(containment, to))));
            let found = changes.between(commits[from], commits[to]).unwrap();
            let listed = BTreeSet::from_iter(found.iter().map(|one| (one.change, one.direction == Direction::Arrives)));
            let left_out = expected.difference(&listed).filter(|(change, _)| has_only_own_commits(change));
            let wrong = Vec::from_iter(listed.difference(&expected).chain(left_out));
            prop_assert!(wrong.is_empty(), "{:?} from {} to {}\n{}", wrong, from, to, model.describe());
        }
    }

    #[test]
    fn ancestry_is_what_the_parents_lead_to(steps in steps()) {
        let model = Model::of(&steps);
        let mut graph = Graph::new(model.read());
        model.repository.refs.tips().for_each(|tip| graph.add_tip(tip));
        let vertices = Vec::from_iter((0..model.files.len()).map(|commit| graph.vertex_of(&id(commit)).unwrap()));
        for (new, &vertex) in vertices.iter().enumerate() {
            for (old, &other) in vertices.iter().enumerate() {
                prop_assert_eq!(graph.is_ancestor(other, vertex), model.is_ancestor(old, new));
                let walked = graph.line(vertex).zip(0..).find_map(|(one, steps)| (one == other).then_some(steps));
                prop_assert_eq!(graph.distance(other, vertex), walked);
            }
            let expected = BTreeSet::from_iter(members(model.brought_in(new)).map(|commit| vertices[commit]));
            prop_assert_eq!(graph.brought_in(vertex), Vec::from_iter(expected));
        }
    }
}
