//! Histories that are written by hand or at random, and what they contain.

mod changes;
mod comparison;
mod duplicates;
mod model;
mod numbers;
mod releases;
mod reverts;

use plimsoll_ledger_domain::validation::CommitId;
use plimsoll_ledger_domain::whereabouts::RepositoryName;

use super::{ChangeStatus, Commits, Containment, History, NewCommit, Number, Presence, Refs, Sign, TagTarget, Vertex};

/// A repository `acme/web`. A commit is its index.
#[derive(Debug, Default)]
struct Repository {
    commits: Vec<Written>,
    refs: Refs,
}

#[derive(Debug)]
struct Written {
    parents: Vec<usize>,
    message: String,
    authorship: String,
    committed_at_s: u64,
}

/// The first eight digits are decimal, and differ.
fn id(commit: usize) -> CommitId {
    CommitId::parse(&format!("{}{}", 92_384_291 + commit * 101, "ab".repeat(16))).unwrap()
}

const fn number(value: u32) -> Number {
    Number { value, sign: Sign::Hash }
}

fn vertex(history: &History, commit: usize) -> Vertex {
    history.find(id(commit).as_str()).unwrap()
}

fn follow(history: &History, pull_request: u32) -> Containment {
    history.follow_number(number(pull_request)).unwrap()
}

fn status(history: &History, containment: &Containment, commit: usize) -> ChangeStatus {
    containment.at(vertex(history, commit))
}

/// What each commit has of a change, which must be beyond doubt.
#[track_caller]
fn presences<const N: usize>(history: &History, containment: &Containment, commits: [usize; N]) -> [Presence; N] {
    let statuses = commits.map(|commit| status(history, containment, commit));
    assert!(statuses.iter().all(|status| status.doubt.is_none()), "{statuses:?}");
    statuses.map(|status| status.presence)
}

impl Repository {
    /// It has one commit, on `main`.
    fn new() -> Self {
        let mut repository = Self::default();
        repository.refs.default_branch = Some("main".to_owned());
        repository.commit("main", "Begin");
        repository
    }

    fn head(&self, branch: &str) -> Option<usize> {
        let head = self.refs.branches.get(branch)?;
        (0..self.commits.len()).rfind(|commit| id(*commit) == *head)
    }

    fn branch(&mut self, name: &str, commit: usize) {
        self.refs.branches.insert(name.to_owned(), id(commit));
    }

    fn tag(&mut self, name: &str, commit: usize) {
        self.refs.tags.insert(name.to_owned(), TagTarget { commit: id(commit), annotation: None });
    }

    /// On a branch that does not exist, it is a root.
    fn commit(&mut self, branch: &str, message: &str) -> usize {
        self.merge(branch, &[], message)
    }

    fn merge(&mut self, branch: &str, others: &[usize], message: &str) -> usize {
        let commit = self.commits.len();
        self.commits.push(Written {
            parents: self.head(branch).into_iter().chain(others.iter().copied()).collect(),
            message: message.to_owned(),
            authorship: format!("ada@example.com {commit}"),
            committed_at_s: 1_000 + commit as u64,
        });
        self.branch(branch, commit);
        commit
    }

    /// Makes commits on a new branch from `main`, merges and deletes that, and returns the merge.
    fn pull_request(&mut self, number: u32, messages: &[&str]) -> usize {
        self.branch("topic", self.head("main").unwrap());
        let commits: Vec<_> = messages.iter().map(|message| self.commit("topic", message)).collect();
        self.refs.branches.remove("topic");
        self.merge("main", &commits[commits.len() - 1..], &format!("Merge pull request #{number} from acme/topic"))
    }

    fn title(&self, commit: usize) -> &str {
        self.commits[commit].message.lines().next().unwrap()
    }

    /// The message that `git revert` writes.
    fn reverting(&self, commit: usize) -> String {
        let title = self.title(commit);
        let title = match title.strip_prefix("Revert \"") {
            Some(rest) if !rest.starts_with("Revert \"") => format!("Reapply \"{rest}"),
            _ => format!("Revert \"{title}\""),
        };
        let end = match self.commits[commit].parents[..] {
            [first, _, ..] => format!(", reversing\nchanges made to {}", id(first)),
            _ => String::new(),
        };
        format!("{title}\n\nThis reverts commit {}{end}.", id(commit))
    }

    fn revert(&mut self, branch: &str, commit: usize) -> usize {
        self.commit(branch, &self.reverting(commit))
    }

    /// Picks with `-x`.
    fn pick(&mut self, branch: &str, commit: usize) -> usize {
        self.commit(branch, &format!("{}\n\n(cherry picked from commit {})", self.commits[commit].message, id(commit)))
    }

    fn append(&self, commits: &Commits, new: impl IntoIterator<Item = usize>) -> Commits {
        let mut appender = commits.appender();
        for commit in new {
            let Written { parents, message, authorship, committed_at_s } = &self.commits[commit];
            let parents = &Vec::from_iter(parents.iter().map(|parent| id(*parent).to_string())).join(" ");
            let (id, committed_at_s) = (id(commit), *committed_at_s);
            appender.add(&NewCommit { id: id.as_str(), parents, committed_at_s, authorship, message }).unwrap();
        }
        appender.finish()
    }

    fn read(&self) -> Commits {
        self.append(&Commits::new(Some(RepositoryName::new("acme/web"))), (0..self.commits.len()).rev())
    }

    fn history(&self) -> History {
        History::new(self.read(), &self.refs, &[], &[])
    }
}
