//! Works an answer out from the events of the ledger and the facts of the feed, with no row and no index.

use std::collections::{BTreeMap, BTreeSet};

use plimsoll_ledger_domain::directives::{self, PullRequestState, PullRequestUrl};
use plimsoll_ledger_domain::packages::{self, PackageId, Retention};
use plimsoll_ledger_domain::validation::{self, AttemptOutcome, Cause, CommitId};
use plimsoll_ledger_domain::{EventBody, Sequence, environments};
use plimsoll_ledger_wire::http::v1::Whereabouts;
use plimsoll_storage::projection::Position;
use plimsoll_wire::record::v1::decode_fact;

use super::history::{History, Style, url_of};

/// An answer without its sentences and times.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Summary {
    /// Kind, state, name, and the first digits of a commit or the number of commits behind.
    steps: Vec<String>,
    /// Kind and name.
    waiting_for: Option<String>,
}

impl Summary {
    pub(super) fn of(answer: Option<&Whereabouts>) -> Self {
        let Some(answer) = answer else { return Self::default() };
        let mut summary = Self::default();
        for step in &answer.steps {
            let (name, commit) = (step.name.as_deref().unwrap_or_default(), step.commit.as_deref().unwrap_or_default());
            match (step.state.as_str(), step.commits_behind) {
                // Which of these it is, is the queue's matter.
                ("red" | "building" | "waiting", _) => summary.add(&step.kind, "not green", name, ""),
                (state, Some(commits)) => summary.add(&step.kind, state, name, &commits.to_string()),
                (state, None) => summary.add(&step.kind, state, name, commit),
            }
        }
        summary.waiting_for = answer
            .waiting_for
            .as_ref()
            .map(|need| format!("{} {}", need.kind, need.name.as_deref().unwrap_or_default()));
        summary
    }

    fn add(&mut self, kind: &str, state: &str, name: &str, detail: &str) {
        self.steps.push(format!("{kind} {state} {name} {detail:.7}"));
    }

    fn runs_somewhere(&self) -> bool {
        self.steps.iter().any(|step| step.starts_with("running running"))
    }

    /// The first call counts.
    fn wait_for(&mut self, kind: &str, name: &str) {
        self.waiting_for.get_or_insert_with(|| format!("{kind} {name}"));
    }
}

#[derive(Default)]
struct Branch {
    line: Vec<CommitId>,
    green: BTreeSet<CommitId>,
}

struct Package {
    id: PackageId,
    name: String,
    digits: String,
    is_visible: bool,
}

pub(super) struct Oracle<'a> {
    history: &'a History,
    directives: BTreeMap<PullRequestUrl, String>,
    states: BTreeMap<PullRequestUrl, PullRequestState>,
    merges: BTreeMap<PullRequestUrl, CommitId>,
    /// The status of each, and the numbers of its pull requests.
    artifacts: BTreeMap<String, (String, BTreeSet<u64>)>,
    branches: BTreeMap<String, Branch>,
    /// Oldest first.
    packages: Vec<Package>,
    /// The digits of the commit that each runs.
    environments: BTreeMap<(Sequence, String), String>,
}

/// A branch that has a change, or had it.
struct Landing<'a> {
    queue: &'a str,
    branch: &'a Branch,
    /// The indexes of the commits that merge and revert it, in turn.
    turns: Vec<usize>,
}

fn digits_of(subject: &str) -> String {
    subject.strip_prefix("acme/web@").unwrap().to_owned()
}

impl<'a> Oracle<'a> {
    pub(super) async fn replay(history: &'a History) -> Self {
        let (directives, states, merges, artifacts, branches, packages, environments) = Default::default();
        let mut oracle = Self { history, directives, states, merges, artifacts, branches, packages, environments };
        let all =
            history.consensus.ledger().events(&history.tenant, Sequence::default(), (usize::MAX, usize::MAX), |_| true);
        for event in all.unwrap().events {
            match event.event().unwrap().body {
                EventBody::Directives(event) => oracle.add_directives(event),
                EventBody::Validation(event) => oracle.add_validation(*event),
                EventBody::Packages(event) => oracle.add_packages(event),
                EventBody::Environments(environments::Event::Deployed(environment)) => {
                    oracle.environments.insert(
                        (environment.created_by, environment.name.to_string()),
                        digits_of(environment.current.subject.as_str()),
                    );
                }
                EventBody::Environments(environments::Event::Deleted(name, _)) => {
                    oracle.environments.retain(|(_, other), _| other != name.as_str());
                }
                EventBody::Announcements(_)
                | EventBody::EpochBegun { .. }
                | EventBody::FoundDone { .. }
                | EventBody::Environments(environments::Event::Reported(..) | environments::Event::Objected(_)) => {}
            }
        }
        let start = Position { sequence: 0, ..history.projections.position() };
        for (_, bytes) in history.projections.facts(start, usize::MAX, |_| true).await.unwrap().unwrap().facts {
            let fact = decode_fact(&bytes).unwrap().fact;
            if let Some(transition) = fact.transition() {
                let (status, numbers) = oracle.artifacts.entry(transition.artifact.to_string()).or_default();
                *status = transition.status.as_ref().unwrap().to_string();
                numbers.extend(transition.refs().iter().map(|produced| produced.resolution.as_ref().unwrap().number));
            } else {
                oracle.artifacts.remove(fact.artifact().as_str());
            }
        }
        oracle
    }

    fn add_directives(&mut self, event: directives::Event) {
        match event {
            directives::Event::Written { directive, .. } => {
                let url = directive.pull_request.unwrap();
                self.directives.insert(url.clone(), directive.id.to_string());
                self.states.entry(url).or_insert(PullRequestState::Open);
            }
            directives::Event::PullRequestReported { url, state } => drop(self.states.insert(url, state)),
            directives::Event::MergeReported { url, commit } => drop(self.merges.insert(url, commit)),
            other => panic!("no operation leads to {other:?}"),
        }
    }

    fn add_validation(&mut self, event: validation::Event) {
        let branch = self.branches.entry(event.name.to_string()).or_default();
        if let Cause::LineUpdated(update) = event.cause {
            let length = event.queue.line.map_or(0, |line| line.last.number() - line.first.number() + 1);
            branch.line.truncate(usize::try_from(length).unwrap() - update.commits.len());
            branch.line.extend(update.commits.into_iter().map(|commit| commit.id));
        }
        for request in event.requests {
            if request
                .attempts
                .iter()
                .flat_map(|attempt| &attempt.end)
                .any(|end| end.outcome == AttemptOutcome::Succeeded)
            {
                branch.green.insert(request.commit);
            }
        }
    }

    fn add_packages(&mut self, event: packages::Event) {
        let (id, is_visible) = match event {
            packages::Event::Created(new) => {
                let (name, digits) = (new.name.to_string(), digits_of(new.subject.as_str()));
                return self.packages.push(Package { id: new.id, name, digits, is_visible: false });
            }
            packages::Event::Finalized { package, .. } => (package, true),
            packages::Event::RetentionChanged { package, change } => {
                (package, !matches!(change, Retention::Expired { .. }))
            }
            packages::Event::Deleted(deleted) => (deleted.id, false),
            other => panic!("no operation leads to {other:?}"),
        };
        self.packages.iter_mut().find(|package| package.id == id).unwrap().is_visible = is_visible;
    }

    pub(super) fn answer(&self, number: u64) -> Summary {
        let (url, mut summary) = (url_of(number), Summary::default());
        if let Some(directive) = self.directives.get(&url) {
            summary.add("asked_for", "frozen", directive, "");
        }
        for (id, (status, _)) in self.artifacts.iter().filter(|(_, (_, numbers))| numbers.contains(&number)) {
            summary.add("tracked", status, id, "");
        }
        let (merge, landings) = (self.merges.get(&url), self.landings(number));
        match (merge, self.states.get(&url)) {
            _ if !landings.is_empty() => {}
            (Some(commit), _) => {
                summary.add("merged", "merged", "", commit.as_str());
                summary.wait_for("validation", "main");
            }
            (None, Some(PullRequestState::Closed)) => summary.add("merged", "closed", "", ""),
            (None, Some(_)) => {
                summary.add("merged", "open", "", "");
                summary.wait_for("merge", "");
            }
            (None, None) if summary.steps.is_empty() => {}
            (None, None) => summary.wait_for("merge", ""),
        }
        let not_green = add_landings(&landings, &mut summary);
        let elsewhere = self.add_delivery(&landings, merge, &mut summary);
        if !summary.runs_somewhere() {
            not_green.into_iter().for_each(|queue| summary.wait_for("validation", queue));
        }
        elsewhere.into_iter().for_each(|environment| summary.wait_for("environment", environment));
        summary
    }

    fn landings(&self, number: u64) -> Vec<Landing<'_>> {
        let mut landings = Vec::new();
        for (queue, branch) in &self.branches {
            let mut turns = Vec::new();
            for (index, id) in branch.line.iter().enumerate() {
                let Some(intent) = self.history.intents.get(id).filter(|intent| intent.number == number) else {
                    continue;
                };
                let counts = match intent.style {
                    Some(Style::Rebase) => self.merges.get(&url_of(number)) == Some(id),
                    Some(Style::Squash | Style::MergeCommit) => true,
                    None => turns.len() % 2 == 1,
                };
                turns.extend(counts.then_some(index));
            }
            landings.extend((!turns.is_empty()).then_some(Landing { queue, branch, turns }));
        }
        landings
    }

    /// Returns the environments that run another branch.
    fn add_delivery(&self, landings: &[Landing<'_>], merge: Option<&CommitId>, summary: &mut Summary) -> Vec<&str> {
        let is_merge = |digits: &str| merge.is_some_and(|commit| commit.as_str().starts_with(digits));
        // On each branch that has the commit: how many turns it includes, and how far it is behind the first.
        let places = |digits: &str| -> Vec<(usize, usize)> {
            let place = |Landing { branch, turns, .. }: &Landing<'_>| {
                let at = branch.line.iter().position(|id| id.as_str().starts_with(digits))?;
                Some((turns.iter().filter(|turn| **turn <= at).count(), turns[0].saturating_sub(at)))
            };
            landings.iter().filter_map(place).collect()
        };
        let contains = |digits: &str| is_merge(digits) || places(digits).iter().any(|(turns, _)| turns % 2 == 1);

        let (visible, mut names) = (|| self.packages.iter().filter(|package| package.is_visible), BTreeSet::new());
        for package in visible().filter(|package| contains(&package.digits) && names.insert(&package.name)) {
            summary.add("packaged", "finalized", &package.name, &package.digits);
        }
        let runs_somewhere = self.environments.values().any(|digits| contains(digits));
        if !landings.is_empty() && visible().next().is_some() && names.is_empty() && !runs_somewhere {
            summary.wait_for("package", "");
        }
        let is_overtaken = |need: &mut String| {
            need.starts_with("validation")
                || self.environments.values().all(|digits| contains(digits) || landings.is_empty())
        };
        summary.waiting_for.take_if(|need| runs_somewhere && is_overtaken(need));
        let mut elsewhere = Vec::new();
        for ((_, name), digits) in &self.environments {
            match places(digits).into_iter().map(|(_, behind)| behind).min() {
                _ if contains(digits) => summary.add("running", "running", name, digits),
                _ if landings.is_empty() => {}
                None => {
                    let mut known = self.branches.values().flat_map(|branch| &branch.line);
                    let is_known = known.any(|id| id.as_str().starts_with(digits.as_str()));
                    summary.add("running", if is_known { "behind" } else { "unknown" }, name, digits);
                    elsewhere.push(name.as_str());
                }
                Some(behind) => {
                    let (state, detail) =
                        if behind == 0 { ("reverted", digits.clone()) } else { ("behind", behind.to_string()) };
                    summary.add("running", state, name, &detail);
                    summary.wait_for("environment", name);
                }
            }
        }
        elsewhere
    }
}

/// Returns the queues in which the change is not green.
fn add_landings<'a>(landings: &[Landing<'a>], summary: &mut Summary) -> Vec<&'a str> {
    let has_it = |landing: &&Landing<'_>| landing.turns.len() % 2 == 1;
    for Landing { queue, branch, turns } in landings {
        for (turn, state) in turns.iter().zip(["merged", "reverted"].into_iter().cycle()) {
            summary.add("merged", state, queue, branch.line[*turn].as_str());
        }
    }
    let (present, mut not_green) = (landings.iter().filter(has_it).count(), Vec::new());
    for Landing { queue, branch, turns } in landings.iter().filter(has_it) {
        let green = branch.line[turns[turns.len() - 1]..].iter().find(|id| branch.green.contains(id));
        summary.add("validated", green.map_or("not green", |_| "green"), queue, green.map_or("", CommitId::as_str));
        not_green.extend(green.is_none().then_some(*queue));
    }
    match not_green.first() {
        None if present == 0 && !landings.is_empty() => summary.wait_for("merge", ""),
        Some(queue) if not_green.len() == present => summary.wait_for("validation", queue),
        _ => {}
    }
    not_green
}
