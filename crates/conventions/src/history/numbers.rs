//! Which commit has merged the pull request with a number.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use super::clue::{Link, Number, RepositoryHash, Sign, Target};
use super::graph::{Graph, Vertex};
use super::title::plain_title;

/// The fewest trailers that make another name an alias of the repository. Fewer may be mistakes.
const TRAILERS_OF_AN_ALIAS_MIN: usize = 20;

/// After a restart of the numbering, this many pull requests in a row have less than a tenth of the number before it.
const NUMBERS_AFTER_A_RESTART: usize = 10;

/// About how many pull requests are open, or were merged without a trace, beyond the highest number in a history.
const NUMBERS_AHEAD: u32 = 100;

#[derive(Default)]
pub(super) struct Numbers {
    /// The commits that give a number as their own, sorted.
    claims: Vec<(Number, Vertex)>,
    /// The commits of branches that say `Closes #7`, sorted.
    closings: Vec<(Number, Vertex)>,
    /// Other names of the repository, as before a rename or at a mirror.
    aliases: BTreeSet<RepositoryHash>,
    /// The standing of each vertex.
    standings: Vec<Standing>,
    restart: Option<Restart>,
}

/// Where the trunk has begun to count from #1 again, as a fork does: `#8999`, `#9000`, `#2`, `#3`.
#[derive(Clone, Copy)]
struct Restart {
    /// The last commit with a number of the former project.
    last_old: Vertex,
    /// The highest number on the trunk since.
    highest: u32,
}

/// Of several commits with one number, the commit with the highest standing has merged it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Standing {
    /// It came with the history of another repository, and has its numbers.
    Imported,
    /// Only a tag, or a merge outside the default branch, leads to it.
    Elsewhere,
    /// A merge has brought it into the default branch.
    InsideMerge,
    /// It is on the first-parent line of another branch, as a backport on `1.x` is.
    OnBranch,
    /// It is on the first-parent line of the default branch.
    OnTrunk,
}

impl Numbers {
    pub(super) fn new(graph: &Graph, branch_heads: impl Iterator<Item = Vertex>) -> Self {
        let mut numbers =
            Self { aliases: aliases(graph), standings: standings(graph, branch_heads), ..Self::default() };
        numbers.claims = numbers.all(graph, Link::Merges);
        // At GitLab, merge requests are `!7`, and `#7` is always an issue.
        if numbers.claims.iter().all(|(number, _)| number.sign != Sign::Bang) {
            numbers.closings = numbers.all(graph, Link::Closes);
        }
        numbers.closings.retain(|(_, vertex)| numbers.standings[vertex.index()] >= Standing::OnBranch);
        numbers.restart = numbers.find_restart(graph);
        numbers
    }

    /// The numbers that commits name with a link, sorted.
    fn all(&self, graph: &Graph, link: Link) -> Vec<(Number, Vertex)> {
        let of_commit = |vertex| self.named_by(graph, vertex, link).map(move |number| (number, vertex));
        let mut all = Vec::with_capacity(graph.vertices().flat_map(of_commit).count());
        all.extend(graph.vertices().flat_map(of_commit));
        all.sort_unstable();
        all.dedup();
        all
    }

    /// A mistyped number is no restart: in `#500`, `#50100`, `#502`, the trunk goes on where it was.
    fn find_restart(&self, graph: &Graph) -> Option<Restart> {
        let trunk = graph.vertices().filter(|vertex| graph.is_on_trunk(*vertex));
        let numbered: Vec<_> =
            trunk.filter_map(|vertex| Some((self.claimed_by(graph, vertex).next()?.value, vertex))).collect();
        let is_last_old = |place: &usize| {
            let (before, last, after) = (numbered[place - 1].0, numbered[*place].0, &numbered[place + 1..]);
            after[0].0 <= before / 2 && after.iter().take(NUMBERS_AFTER_A_RESTART).all(|(next, _)| *next < last / 10)
        };
        let place = (1..numbered.len().saturating_sub(2)).rfind(is_last_old)?;
        let highest = numbered[place + 1..].iter().map(|(value, _)| *value).max()?;
        Some(Restart { last_old: numbered[place].1, highest })
    }

    /// Whether a commit has a number of the repository itself, and not of the project that it was forked from.
    fn is_after_restart(&self, graph: &Graph, vertex: Vertex) -> bool {
        self.restart.is_none_or(|Restart { last_old, .. }| vertex != last_old && graph.is_ancestor(last_old, vertex))
    }

    /// Whether a commit has its number from before a restart, and the repository may have used that number again.
    pub(super) fn may_be_reused(&self, graph: &Graph, number: Number, merge: Vertex) -> bool {
        self.restart.is_some_and(|restart| number.value <= restart.highest.saturating_add(NUMBERS_AHEAD))
            && !self.is_after_restart(graph, merge)
    }

    /// The number in a target, unless it belongs to another repository.
    pub(super) fn own(&self, target: Target) -> Option<Number> {
        let Target::Number { number, other_repository } = target else { return None };
        other_repository.is_none_or(|hash| self.aliases.contains(&hash)).then_some(number)
    }

    pub(super) fn claimed_by(&self, graph: &Graph, vertex: Vertex) -> impl Iterator<Item = Number> {
        self.named_by(graph, vertex, Link::Merges)
    }

    pub(super) fn named_by(&self, graph: &Graph, vertex: Vertex, link: Link) -> impl Iterator<Item = Number> {
        graph.clues(vertex).iter().filter(move |clue| clue.link == link).filter_map(|clue| self.own(clue.target))
    }

    /// Whether no commit has a number as its own, and some commit says that it closes it.
    pub(super) fn is_only_closed(&self, wanted: Number) -> bool {
        meaning(&self.claims, wanted).next().is_none() && meaning(&self.closings, wanted).next().is_some()
    }

    /// The commits of the default branch and of first-parent lines that have the same number as a merge. Imported commits are left out.
    pub(super) fn rivals(&self, graph: &Graph, wanted: Number, merge: Vertex) -> impl Iterator<Item = Vertex> {
        let own = self.claimed_by(graph, merge).find(|own| wanted.means(*own));
        let claims = own.into_iter().flat_map(|own| meaning(&self.claims, own)).map(|(_, vertex)| vertex);
        claims.filter(move |vertex| *vertex != merge && self.standings[vertex.index()] >= Standing::InsideMerge)
    }

    pub(super) fn is_imported(&self, vertex: Vertex) -> bool {
        self.standings[vertex.index()] == Standing::Imported
    }

    /// The commit that has merged a number. `!7` goes before `#7`, and a fork's own number before a number of its former project. Then
    /// the standing decides, and then a revert loses. `Closes #7` is read only if no commit has the number as its own.
    ///
    /// Among equals the newest commit wins. Commits with its number and its title are one change, also across a restart, and the
    /// first merge of that change wins.
    pub(super) fn merge_of(&self, graph: &Graph, wanted: Number) -> Option<Vertex> {
        let claims = meaning(if self.is_only_closed(wanted) { &self.closings } else { &self.claims }, wanted);
        let merit = |vertex: Vertex| (self.standings[vertex.index()], Reverse(graph.is_revert(vertex)));
        let (number, best) = claims.clone().max_by_key(|&(number, vertex)| {
            let is_own = self.standings[vertex.index()] >= Standing::OnBranch && self.is_after_restart(graph, vertex);
            (number.sign == Sign::Bang, is_own, merit(vertex), vertex)
        })?;
        let is_same_change = |&(other, vertex): &(Number, Vertex)| {
            (other.sign == Sign::Bang) == (number.sign == Sign::Bang)
                && plain_title(graph.title(vertex)) == plain_title(graph.title(best))
        };
        claims.filter(is_same_change).map(|(_, vertex)| vertex).max_by_key(|&vertex| (merit(vertex), Reverse(vertex)))
    }
}

/// The entries of a sorted list that a number can mean.
fn meaning(sorted: &[(Number, Vertex)], wanted: Number) -> impl Iterator<Item = (Number, Vertex)> + Clone {
    let from = sorted.partition_point(|(number, _)| number.value < wanted.value);
    let with_value = sorted[from..].iter().take_while(move |(number, _)| number.value == wanted.value);
    with_value.filter(move |(number, _)| wanted.means(*number)).copied()
}

/// The other names of the repository. After a rename, many trailers on the trunk name `acme/old-name`. A security fork such as
/// `acme/web-private` has numbers of its own, and few trailers. So another name counts if it has a tenth of all merges.
fn aliases(graph: &Graph) -> BTreeSet<RepositoryHash> {
    let mut counts = BTreeMap::<Option<RepositoryHash>, usize>::new();
    for clue in graph.vertices().filter(|vertex| graph.is_on_trunk(*vertex)).flat_map(|vertex| graph.clues(vertex)) {
        if let (Link::Merges, Target::Number { other_repository, .. }) = (clue.link, clue.target) {
            *counts.entry(other_repository).or_default() += 1;
        }
    }
    let has_full_name = graph.commits.repository().is_some_and(|name| name.as_str().contains('/'));
    let count_min = (counts.values().sum::<usize>() / 10).max(if has_full_name { TRAILERS_OF_AN_ALIAS_MIN } else { 1 });
    counts.into_iter().filter(|(_, count)| *count >= count_min).filter_map(|(hash, _)| hash).collect()
}

fn standings(graph: &Graph, branch_heads: impl Iterator<Item = Vertex>) -> Vec<Standing> {
    let mut standings = Vec::with_capacity(graph.len());
    for vertex in graph.vertices() {
        let first_parent = graph.parents(vertex).first().map(|parent| standings[parent.index()]);
        standings.push(match first_parent {
            _ if graph.is_on_trunk(vertex) => Standing::OnTrunk,
            _ if !graph.is_in_default_branch(vertex) => Standing::Elsewhere,
            None | Some(Standing::Imported) => Standing::Imported,
            Some(_) => Standing::InsideMerge,
        });
    }
    for vertex in branch_heads.collect::<BTreeSet<_>>() {
        for vertex in graph.line(vertex) {
            match &mut standings[vertex.index()] {
                standing @ (Standing::Elsewhere | Standing::InsideMerge) => *standing = Standing::OnBranch,
                _ => break,
            }
        }
    }
    standings
}
