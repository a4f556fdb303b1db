//! Which commit has merged the pull request with a number.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use super::clue::{Link, Number, RepositoryHash, Sign, Target};
use super::graph::{Graph, Vertex};
use super::message::plain_title;

/// The fewest trailers that make another name an alias of the repository. Fewer may be mistakes.
const TRAILERS_OF_AN_ALIAS_MIN: usize = 20;

#[derive(Default)]
pub(super) struct Numbers {
    /// The commits that give a number as their own, sorted.
    claims: Vec<(Number, Vertex)>,
    /// Other names of the repository, as before a rename or at a mirror.
    aliases: BTreeSet<RepositoryHash>,
    /// The standing of each vertex.
    standings: Vec<Standing>,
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
            Self { claims: Vec::new(), aliases: aliases(graph), standings: standings(graph, branch_heads) };
        let of_commit = |vertex| numbers.claimed_by(graph, vertex).map(move |number| (number, vertex));
        let mut claims = Vec::with_capacity(graph.vertices().flat_map(of_commit).count());
        claims.extend(graph.vertices().flat_map(of_commit));
        claims.sort_unstable();
        claims.dedup();
        numbers.claims = claims;
        numbers
    }

    /// The number in a target, unless it belongs to another repository.
    pub(super) fn own(&self, target: Target) -> Option<Number> {
        let Target::Number { number, other_repository } = target else { return None };
        other_repository.is_none_or(|hash| self.aliases.contains(&hash)).then_some(number)
    }

    pub(super) fn claimed_by(&self, graph: &Graph, vertex: Vertex) -> impl Iterator<Item = Number> {
        graph.clues(vertex).iter().filter(|clue| clue.link == Link::Merges).filter_map(|clue| self.own(clue.target))
    }

    pub(super) fn is_imported(&self, vertex: Vertex) -> bool {
        self.standings[vertex.index()] == Standing::Imported
    }

    /// The commit that has merged a number. `!7` goes before `#7`, then the standing decides, and then a revert loses.
    ///
    /// Among equals the newest commit counts, since a fork counts from #1 again. If the same title was merged twice, the first merge counts.
    pub(super) fn merge_of(&self, graph: &Graph, wanted: Number) -> Option<Vertex> {
        let from = self.claims.partition_point(|(number, _)| number.value < wanted.value);
        let claims = self.claims[from..].iter().take_while(|(number, _)| number.value == wanted.value);
        let claims = claims.filter(|(number, _)| wanted.means(*number)).map(|&(number, vertex)| {
            let is_revert = graph.clues(vertex).iter().any(|clue| matches!(clue.link, Link::Reverts(_)));
            ((number.sign == Sign::Bang, self.standings[vertex.index()], Reverse(is_revert)), vertex)
        });
        let (best, newest) = claims.clone().max()?;
        let title = plain_title(graph.title(newest));
        let same = claims.filter(|(rank, vertex)| *rank == best && plain_title(graph.title(*vertex)) == title);
        same.map(|(_, vertex)| vertex).min()
    }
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
