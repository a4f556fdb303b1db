//! The history of a repository at one time, with everything that a question needs.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::iter::successors;

use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_domain::validation::{CommitId, Label};

use super::clue::{Link, Number};
use super::commits::Commits;
use super::containment::{ChangeCommits, Containment, Doubt};
use super::finding::Findings;
use super::graph::{Graph, Vertex};
use super::links::{Effect, Links, in_a_row};
use super::numbers::Numbers;
use super::object_id::ObjectId;
use super::refs::Refs;
use super::releases::{Release, Releases};
use super::title::{authorship_key, plain_title};

/// How many commits of a branch are searched for a rebased copy. A poll reads the merges of 30 days.
const REBASED_WITHIN: usize = 10_000;

/// What a forge or a client has reported of a merged pull request.
#[derive(Debug, Clone)]
pub struct ReportedMerge {
    pub commit: CommitId,
    pub title: Option<Label>,
}

/// It never changes. A [`Vertex`] has a meaning only in the history that it came from.
#[derive(Default)]
pub struct History {
    pub(super) graph: Graph,
    pub(super) numbers: Numbers,
    pub(super) links: Links,
    /// The commits whose diffs are to be examined, newest first.
    pub(super) reverts: Vec<Vertex>,
    releases: Releases,
    default_branch: Option<String>,
    branches: BTreeMap<String, Vertex>,
    tags: BTreeMap<String, Vertex>,
    /// The commits of annotated tags, by the ids of the tags.
    annotated: BTreeMap<String, Vertex>,
    /// The heads of queues that no ref leads to.
    loose_heads: Vec<CommitId>,
    is_shallow: bool,
}

impl History {
    /// Takes the commits that the refs or the heads of queues lead to.
    pub fn new(commits: Commits, refs: &Refs, queue_heads: &[CommitId], release_patterns: &[String]) -> Self {
        Self::with_findings(commits, refs, queue_heads, release_patterns, &Findings::new())
    }

    /// The same, with what the diffs of reverts have shown.
    pub fn with_findings(
        commits: Commits,
        refs: &Refs,
        queue_heads: &[CommitId],
        release_patterns: &[String],
        findings: &Findings,
    ) -> Self {
        let mut graph = Graph::new(commits);
        refs.tips().for_each(|tip| graph.add_tip(tip));
        let loose_heads: Vec<_> = queue_heads.iter().filter(|head| graph.vertex_of(head).is_none()).cloned().collect();
        loose_heads.iter().for_each(|head| graph.add_tip(head));
        let branches = branches(&graph, refs);
        let heads = branches.values().copied().chain(loose_heads.iter().filter_map(|head| graph.vertex_of(head)));
        let numbers = Numbers::new(&graph, heads);
        let tags = || refs.tags.iter().filter_map(|(name, tag)| Some((name, tag, graph.vertex_of(&tag.commit)?)));
        let mut reverts: Vec<_> = graph.vertices().filter(|commit| graph.may_be_revert(*commit)).collect();
        reverts.sort_unstable_by_key(|revert| Reverse((graph.record(*revert).committed_at(), *revert)));
        Self {
            links: Links::new(&graph, &numbers, findings),
            reverts,
            releases: Releases::new(tags().map(|(name, _, commit)| (name, commit)), release_patterns),
            default_branch: refs.default_branch.clone(),
            tags: tags().map(|(name, _, commit)| (name.clone(), commit)).collect(),
            annotated: tags().filter_map(|(_, tag, at)| Some((tag.annotation.as_ref()?.to_string(), at))).collect(),
            is_shallow: !refs.shallow.is_empty(),
            graph,
            numbers,
            branches,
            loose_heads,
        }
    }

    /// Whether it has the same commits as a history that is made with these heads.
    pub fn covers(&self, queue_heads: &[CommitId]) -> bool {
        queue_heads.iter().all(|head| self.graph.vertex_of(head).is_some())
            && self.loose_heads.iter().all(|head| queue_heads.contains(head))
    }

    pub const fn commit_count(&self) -> usize {
        self.graph.len()
    }

    pub fn tag_count(&self) -> usize {
        self.tags.len()
    }

    pub const fn is_shallow(&self) -> bool {
        self.is_shallow
    }

    pub fn default_branch(&self) -> Option<&str> {
        self.default_branch.as_deref()
    }

    pub const fn branches(&self) -> &BTreeMap<String, Vertex> {
        &self.branches
    }

    pub fn branch_head(&self, name: &str) -> Option<CommitId> {
        self.branches.get(name).map(|head| self.id(*head))
    }

    /// The commit of a tag.
    pub fn tagged(&self, name: &str) -> Option<CommitId> {
        self.tags.get(name).map(|commit| self.id(*commit))
    }

    pub fn is_tagged(&self, commit: Vertex) -> bool {
        self.tags.values().any(|tagged| *tagged == commit)
    }

    /// The commit of the annotated tag whose id begins with these digits.
    pub fn annotated(&self, digits: &str) -> Option<CommitId> {
        let (id, commit) = self.annotated.range(digits.to_owned()..).next()?;
        (digits.len() >= 7 && id.starts_with(digits)).then(|| self.id(*commit))
    }

    /// The commit that these digits name: by its id if exactly one id begins so, or else by the id or the name of a tag.
    pub fn find(&self, digits: &str) -> Option<Vertex> {
        let of_tag = || self.graph.vertex_of(&self.annotated(digits).or_else(|| self.tagged(digits))?);
        self.graph.find(ObjectId::parse(digits)?).or_else(of_tag)
    }

    /// All commits whose ids begin with these digits.
    pub fn starting_with(&self, digits: &str) -> impl Iterator<Item = Vertex> {
        ObjectId::parse(digits).into_iter().flat_map(|prefix| self.graph.starting_with(prefix))
    }

    pub fn id(&self, commit: Vertex) -> CommitId {
        self.graph.record(commit).id.to_commit_id()
    }

    pub fn title(&self, commit: Vertex) -> &str {
        self.graph.title(commit)
    }

    /// The title as the author of a pull request has written it: without its number, and without the words of the forge around it.
    pub fn summary(&self, commit: Vertex) -> &str {
        self.graph.summary(commit)
    }

    pub fn committed_at(&self, commit: Vertex) -> UnixNanos {
        self.graph.record(commit).committed_at()
    }

    /// Whether only the ledger has told of it, without its parents.
    pub fn is_stub(&self, commit: Vertex) -> bool {
        self.graph.record(commit).is_stub
    }

    /// A commit counts as its own ancestor.
    pub fn is_ancestor(&self, old: Vertex, new: Vertex) -> bool {
        self.graph.is_ancestor(old, new)
    }

    pub const fn is_in_default_branch(&self, commit: Vertex) -> bool {
        self.graph.is_in_default_branch(commit)
    }

    /// How many first parents lead from `new` to `old`; `None` if they are not on one line.
    pub fn distance(&self, old: Vertex, new: Vertex) -> Option<u64> {
        self.graph.distance(old, new).map(u64::from)
    }

    /// The commit that has merged a pull request, according to the messages.
    pub fn merge_of(&self, number: Number) -> Option<Vertex> {
        self.numbers.merge_of(&self.graph, number)
    }

    /// The commit that has merged a pull request. A report beats a number in a message, which may come from the upstream of a fork.
    ///
    /// Git may lack the reported commit, as after a rebase of its branch. Then a message counts, unless the report has another title.
    pub fn merge_with_report(&self, number: Number, reported: Option<&ReportedMerge>) -> Option<Vertex> {
        let Some(ReportedMerge { commit, title }) = reported else { return self.merge_of(number) };
        let has_title = |merge: &Vertex| title.as_ref().is_none_or(|title| title.as_str() == self.summary(*merge));
        self.graph.vertex_of(commit).or_else(|| self.merge_of(number).filter(has_title))
    }

    /// Whether a reported merge is the merge that a commit belongs to. For a pull request that a bot has merged, the forge reports its
    /// head, which is inside the bot's merge. Each commit of a rebase may have the number, and the forge reports the last commit.
    pub fn is_same_merge(&self, reported: Vertex, commit: Vertex) -> bool {
        self.graph.merged_by(reported) == Some(commit)
            || in_a_row(&self.graph, &self.numbers, reported).contains(&commit)
    }

    /// Whether only a line `Closes #7` names a number, which may be an issue then.
    pub fn is_only_closed(&self, number: Number) -> bool {
        self.numbers.is_only_closed(number)
    }

    /// The copy that a rebase has made of a commit, on the first-parent line from `head`. `authorship` is as in
    /// [`NewCommit`](super::NewCommit). Without it, the title must be unique.
    pub fn rebased_copy(&self, head: Vertex, title: &str, authorship: Option<&str>) -> Option<Vertex> {
        let key = authorship.map(|authorship| authorship_key(authorship, title));
        let mut copies = self.graph.line(head).take(REBASED_WITHIN).filter(|commit| match key {
            Some(key) => self.graph.record(*commit).authorship == Some(key),
            None => plain_title(self.title(*commit)) == plain_title(title),
        });
        copies.next().filter(|_| copies.next().is_none())
    }

    /// The pull request that this very commit has merged.
    pub fn merged_with(&self, commit: Vertex) -> Option<Number> {
        let is_its_merge = |number: &Number| {
            self.merge_of(*number).is_some_and(|merge| in_a_row(&self.graph, &self.numbers, merge).contains(&commit))
        };
        let closed = self.numbers.named_by(&self.graph, commit, Link::Closes);
        self.numbers.claimed_by(&self.graph, commit).chain(closed).find(is_its_merge)
    }

    /// A commit, the merge that has brought it in, the merge that has brought that in, and so on.
    pub fn with_merges(&self, commit: Vertex) -> impl Iterator<Item = Vertex> {
        successors(Some(commit), |commit| self.graph.merged_by(*commit))
    }

    /// The release that a commit is.
    pub fn release_name(&self, commit: Vertex) -> Option<&str> {
        self.releases.name_of(commit)
    }

    pub fn releases(&self, containment: &Containment) -> Vec<Release<'_>> {
        self.releases.of(containment)
    }

    pub fn follow_commit(&self, commit: Vertex) -> Containment {
        Containment::new(&self.graph, &self.links, &self.commits_of(commit, None))
    }

    /// Follows a pull request by its reported merge. `carriers` are the commits that have squashed its base branch into another branch.
    pub fn follow_pull_request(&self, number: Number, merge: Vertex, carriers: &[Vertex]) -> Containment {
        let mut commits = self.commits_of(merge, Some(number));
        commits.named.extend(carriers.iter().map(|carrier| (*carrier, Effect::Copies)));
        Containment::new(&self.graph, &self.links, &commits)
    }

    /// Follows a pull request that only messages name. That has a doubt if the number may mean another change.
    pub fn follow_number(&self, number: Number) -> Option<Containment> {
        let Self { graph, numbers, links, .. } = self;
        let merge = self.merge_of(number)?;
        let row = in_a_row(graph, numbers, merge);
        let is_unrelated = |rival: &Vertex| {
            !row.contains(rival)
                && !graph.is_revert(*rival)
                && plain_title(self.summary(*rival)) != plain_title(self.summary(merge))
                && links.originals.of(*rival).next().is_none()
                && self.with_merges(*rival).all(|outer| outer != merge)
        };
        let rival = numbers.rivals(graph, number, merge).find(is_unrelated).map(Doubt::SharesNumber);
        let reused = || numbers.may_be_reused(graph, number, merge).then_some(Doubt::NumberOfFormerProject);
        Some(self.follow_pull_request(number, merge, &[]).with_doubt(rival.or_else(reused)))
    }

    /// The commits of a change: of a single commit, or with a number of the whole pull request that the commit has merged.
    pub(super) fn commits_of(&self, merge: Vertex, number: Option<Number>) -> ChangeCommits {
        let Self { graph, numbers, links, .. } = self;
        let reverts = links.reverts_keeping_duplicates.of(merge);
        let mut named: Vec<_> = reverts.map(|revert| (revert, Effect::Reverts)).collect();
        let Some(number) = number else {
            return ChangeCommits { origin: merge, head: None, parts: links.parts(graph, merge), named };
        };
        if self.merge_of(number) != Some(merge) {
            named.extend(links.naming(graph, numbers, number, merge));
        }
        let row = in_a_row(graph, numbers, merge);
        let mut parts: Vec<_> = row.iter().flat_map(|one| links.parts(graph, *one)).collect();
        parts.sort_unstable();
        // A hotfix is merged into two branches. The trunk is not the change of a pull request that merges it somewhere.
        let head = match graph.parents(merge) {
            [_, head] if row.len() == 1 && !graph.is_on_trunk(*head) => Some(*head),
            _ => None,
        };
        ChangeCommits { origin: merge, head, parts, named }
    }
}

/// In a clone, the branch of `origin` counts unless the local branch is ahead of it.
fn branches(graph: &Graph, refs: &Refs) -> BTreeMap<String, Vertex> {
    let mut branches = BTreeMap::new();
    for (name, head) in refs.origin_branches.iter().chain(&refs.branches) {
        let Some(head) = graph.vertex_of(head) else { continue };
        let known = branches.entry(name.clone()).or_insert(head);
        if graph.is_ancestor(*known, head) {
            *known = head;
        }
    }
    branches
}
