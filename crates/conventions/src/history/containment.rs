//! Follows one change through the graph, to tell for every commit whether it contains the change.
//!
//! Ancestry does not tell that: a cherry-pick has the change without descending from it, and a revert descends from it without having it.
//! In this graph, `M` merges the pull request that is followed, `R` reverts `M`, and `P` and `Q` are cherry-picks of `p` and `q`.
//!
//! ```text
//! 1.x          P---x---Q
//!             /
//! main   ----a-------M---b---c---R---d
//!            |\     /     \
//! topic      | p---q       \
//!             \             \
//! docs         e-------------f
//! ```
//!
//! - The *parts* of the change are the commits that it consists of: `p` and `q`. Each part is copied and reverted on its own.
//! - Its *events* are the few commits that add or remove parts, or may do so: the head `q`, the merge `M`, and `R`, `P` and `Q`.
//! - A *region* is the commits that descend from the same events and have the same parts. They all have the same [`ChangeStatus`]:
//!
//!   | region | events | parts | presence |
//!   |---|---|---|---|
//!   | `a p e` | | | absent |
//!   | `q` | `q` | `p q` | present |
//!   | `M b c f` | `q M` | `p q` | present |
//!   | `R d` | `q M R` | | reverted |
//!   | `P x` | `P` | `p` | absent, with the doubt that it is partly copied |
//!   | `Q` | `P Q` | `p q` | present |
//!
//! - A *stretch* is the commits of a region that first parents connect. `M b c` is a stretch, and `f` is another, since its first parent
//!   `e` is in another region. Each stretch knows the stretch before it, so a branch is walked by stretches instead of commits.
//! - A *turn* is a commit at which a first-parent line gains or loses the change: `M` and `R` on `main`, `f` on `docs`, and `Q` on `1.x`.
//!
//! One sweep over the commits, from the first event on and parents first, assigns the stretches. Most commits just inherit the stretch of
//! their parent. Where a merge joins two regions, the side that differs from their common ancestors wins, as in git's merge of files.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

use super::commits::small;
use super::graph::{BLOCK, Graph, Vertex};
use super::links::{Effect, Links};
use super::relatives::{Kinship, Relatives};

/// A set of the parts of a change, a bit for each part.
type Parts = u128;

/// A merge with more commits is followed as a whole.
const COMMITS_OF_A_MERGE_MAX: usize = 10_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Presence {
    Present,
    Reverted,
    Absent,
}

/// Why a [`Presence`] may be wrong, with the commit that causes the doubt.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Doubt {
    MayBeReverted(Vertex),
    PartlyReverted(Vertex),
    PartlyCopied(Vertex),
    /// The copy has the title of the change, and no other trace of it.
    OnlySameTitle(Vertex),
    /// The change was reverted, and this later commit has its title.
    MayBeBackAs(Vertex),
    /// The change is absent, but the commit from which it was picked to the default branch is there.
    HasOnlySource(Vertex),
    /// This commit has squashed the branch that the change was merged into. Git no longer has the later commits of that branch.
    MayBeMissingFrom(Vertex),
    /// An unrelated commit has the same number, as in a fork.
    SharesNumber(Vertex),
    /// The commit is from before the repository began to count from #1 again.
    NumberOfFormerProject,
    /// A commit has the number, but the forge says that the pull request was closed without a merge.
    ClosedWithoutMerge,
    /// Only a line `Closes #7` has the number, and the forge has reported no merge.
    MergeNotReported,
}

/// What a commit has of a change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ChangeStatus {
    pub presence: Presence,
    /// The change itself, or the copy or revert that decides.
    pub cause: Option<Vertex>,
    /// Whether the commit descends from the change itself.
    pub has_original: bool,
    pub doubt: Option<Doubt>,
}

/// Which commits of a history contain one change.
#[derive(Debug)]
pub struct Containment {
    /// The commit of the change.
    pub origin: Vertex,
    /// The events that add parts of the change, and those that may remove some.
    pub(super) added_by: Vec<Vertex>,
    pub(super) doubted_by: Vec<Vertex>,
    /// The first event. No earlier commit has anything of the change.
    start: usize,
    /// By vertex from `start` on: an index into `stretches`.
    stretch_of: Vec<u32>,
    stretches: Vec<Stretch>,
    regions: Vec<Region>,
    all_parts: Parts,
    /// The events that count as copies by their title alone, each with its index.
    namesakes: Vec<(usize, Vertex)>,
    relatives: Relatives,
    /// Why the change that is followed may be the wrong change. Each status without a doubt of its own has this doubt.
    identity_doubt: Option<Doubt>,
}

/// Commits of one region that follow each other on first-parent lines.
#[derive(Debug)]
struct Stretch {
    region: usize,
    first: Vertex,
    /// The index of the stretch that contains the first parent of `first`.
    before: u32,
}

#[derive(Debug, Clone, Default)]
struct Region {
    /// The events that its commits descend from, a bit for each event.
    events: Vec<u64>,
    present: Parts,
    reverted: Parts,
    cause: Option<Vertex>,
    has_original: bool,
    doubt: Option<Vertex>,
}

/// What a commit does to each part.
#[derive(Debug, Clone, Copy, Default)]
struct Event {
    adds: Parts,
    removes: Parts,
    doubts: Parts,
}

type Effects = BTreeMap<Vertex, Effect>;

/// The regions with each set of events. A set has several regions only if the order of merges decides whether a revert holds.
type ByEvents = BTreeMap<Vec<u64>, Vec<usize>>;

/// The commits that a change consists of.
pub(super) struct ChangeCommits {
    pub(super) origin: Vertex,
    /// The commit that has all parts before their merge.
    pub(super) head: Option<Vertex>,
    /// The parts, sorted.
    pub(super) parts: Vec<Vertex>,
    /// Commits that act on the whole change, and that the links lack: they name the number of a merge that was only reported, have
    /// squashed the branch that the change was merged into, or revert a merge of which the branch already had a part.
    pub(super) named: Vec<(Vertex, Effect)>,
}

impl ChangeCommits {
    /// Whether any commit copies or reverts the change, or may do so.
    pub(super) fn is_linked(&self, links: &Links) -> bool {
        self.parts.iter().any(|part| !effects(links, *part, &self.named).is_empty())
    }

    /// What a [`Containment`] finds for a change that is not linked.
    pub(super) fn by_ancestry(&self, graph: &Graph, at: Vertex) -> ChangeStatus {
        let cause = self.head.into_iter().chain([self.origin]).find(|whole| graph.is_ancestor(*whole, at));
        let presence = if cause.is_some() { Presence::Present } else { Presence::Absent };
        let has_original = cause.is_some() && graph.is_ancestor(self.origin, at);
        ChangeStatus { presence, cause, has_original, doubt: None }
    }
}

impl Containment {
    pub(super) fn new(graph: &Graph, links: &Links, commits: &ChangeCommits) -> Self {
        let &ChangeCommits { origin, head, ref parts, ref named } = commits;
        let of_parts =
            |parts: &[Vertex]| parts.iter().map(|part| effects(links, *part, named)).collect::<BTreeSet<_>>();
        // Parts with the same copies and reverts share a bit. If the bits do not suffice, the merge is followed as a whole.
        let groups = Some(&parts[..]).filter(|parts| parts.len() <= COMMITS_OF_A_MERGE_MAX).map(of_parts);
        let groups =
            groups.filter(|groups| groups.len() <= Parts::BITS as usize).unwrap_or_else(|| of_parts(&[origin]));
        let mut events = BTreeMap::<Vertex, Event>::new();
        for (bit, effects) in groups.iter().enumerate() {
            for (vertex, effect) in effects.iter().filter(|(vertex, _)| parts.binary_search(vertex).is_err()) {
                let event = events.entry(*vertex).or_default();
                *match effect {
                    Effect::Copies => &mut event.adds,
                    Effect::Reverts => &mut event.removes,
                    Effect::Doubts => &mut event.doubts,
                } |= 1 << bit;
            }
        }
        let all_parts = Parts::MAX >> (Parts::BITS as usize - groups.len());
        for whole in [origin].into_iter().chain(head) {
            events.insert(whole, Event { adds: all_parts, ..Event::default() });
        }
        let start = events.first_key_value().map_or(0, |(first, _)| first.index());
        let is_namesake = |one: &Vertex| links.namesakes.contains(one) && *one != origin && Some(*one) != head;
        let mut containment = Self {
            origin,
            added_by: events.iter().filter(|(_, event)| event.adds != 0).map(|(at, _)| *at).collect(),
            doubted_by: events.iter().filter(|(_, event)| event.doubts != 0).map(|(at, _)| *at).collect(),
            start,
            stretch_of: Vec::with_capacity(graph.len() - start),
            stretches: vec![Stretch { region: 0, first: Vertex(0), before: 0 }],
            regions: vec![Region { events: vec![0; events.len().div_ceil(64)], ..Region::default() }],
            all_parts,
            namesakes: events.keys().copied().enumerate().filter(|(_, event)| is_namesake(event)).collect(),
            relatives: Relatives::of(graph, links, origin, parts, |commit| events.contains_key(&commit)),
            identity_doubt: None,
        };
        containment.sweep(graph, &events);
        containment
    }

    /// Says why the change that is followed may be the wrong change.
    #[must_use]
    pub fn with_doubt(self, identity_doubt: Option<Doubt>) -> Self {
        Self { identity_doubt, ..self }
    }

    pub fn at(&self, vertex: Vertex) -> ChangeStatus {
        let status = self.status(self.stretches[self.stretch(vertex) as usize].region);
        let of_relative = match status.presence {
            Presence::Present => None,
            Presence::Reverted => self.relatives.at(vertex, Kinship::SecondAttempt).map(Doubt::MayBeBackAs),
            Presence::Absent => self.relatives.at(vertex, Kinship::Source).map(Doubt::HasOnlySource),
        };
        ChangeStatus { doubt: status.doubt.or(of_relative), ..status }
    }

    /// The commits of a first-parent line at which the change has come or gone, oldest first.
    pub fn turns(&self, head: Vertex) -> Vec<(Vertex, ChangeStatus)> {
        let mut turns = Vec::new();
        let mut index = self.stretch(head);
        while index != 0 {
            let Stretch { region, first, before } = self.stretches[index as usize];
            let status = self.status(region);
            let had_it = self.status(self.stretches[before as usize].region).presence == Presence::Present;
            if had_it != (status.presence == Presence::Present) {
                turns.push((first, status));
            }
            index = before;
        }
        turns.reverse();
        turns
    }

    fn stretch(&self, vertex: Vertex) -> u32 {
        vertex.index().checked_sub(self.start).map_or(0, |index| self.stretch_of[index])
    }

    fn status(&self, region: usize) -> ChangeStatus {
        let Region { present, reverted, cause, has_original, doubt, ref events } = self.regions[region];
        let namesake =
            self.namesakes.iter().find(|(bit, _)| !has_original && events[bit / 64] & (1 << (bit % 64)) != 0);
        let only_title = namesake.map(|(_, copy)| Doubt::OnlySameTitle(*copy));
        let (presence, doubt) = match (present, reverted) {
            (0, 0) => (Presence::Absent, None),
            (0, _) => (Presence::Reverted, None),
            _ if present == self.all_parts => (Presence::Present, doubt.map(Doubt::MayBeReverted).or(only_title)),
            _ if present | reverted == self.all_parts => (Presence::Present, cause.map(Doubt::PartlyReverted)),
            _ => (Presence::Absent, cause.map(Doubt::PartlyCopied)),
        };
        let matters = |doubt: &Doubt| presence == Presence::Present || !matches!(doubt, Doubt::MayBeMissingFrom(_));
        ChangeStatus { presence, cause, has_original, doubt: doubt.or(self.identity_doubt.filter(matters)) }
    }

    /// Assigns a stretch to each vertex from the first event on.
    fn sweep(&mut self, graph: &Graph, events: &BTreeMap<Vertex, Event>) {
        let mut by_events = ByEvents::from([(self.regions[0].events.clone(), vec![0])]);
        let mut events = events.iter().enumerate().peekable();
        // The *run* is the latest vertices in a row that share a stretch: all from `run_start` on are in the stretch `run`.
        let mut run_start = Vertex(0);
        let mut run = 0;
        while self.start + self.stretch_of.len() < graph.len() {
            let vertex = Vertex(small(self.start + self.stretch_of.len()));
            if let Some(last) = self.stretch_of.last().filter(|last| **last != run) {
                run_start = Vertex(vertex.0 - 1);
                run = *last;
            }
            // Far from the events, whole blocks have no parent outside the run, and so belong to it.
            if vertex.index().is_multiple_of(BLOCK) && graph.oldest_parent_in_block(vertex) >= Some(run_start) {
                let end = graph.len().min(vertex.index() + BLOCK);
                if events.peek().is_none_or(|(_, (at, _))| at.index() >= end) {
                    self.stretch_of.resize(end - self.start, run);
                    continue;
                }
            }
            let parents = graph.parents(vertex);
            let before = parents.first().map_or(0, |first| self.stretch(*first));
            let event = events.next_if(|(_, (at, _))| **at == vertex);
            if parents.len() < 2 && event.is_none() {
                self.stretch_of.push(before);
                continue;
            }
            let inherited = self.stretches[before as usize].region;
            let mut region = inherited;
            for parent in parents.iter().skip(1) {
                let is_shared = |old| graph.is_ancestor(old, parents[0]) && graph.is_ancestor(old, *parent);
                let other = self.stretches[self.stretch(*parent) as usize].region;
                region = self.merged(region, other, is_shared, &mut by_events);
            }
            if let Some((bit, (_, event))) = event {
                let mut after = self.regions[region].after(vertex, *event, bit);
                after.has_original |= vertex == self.origin;
                region = self.intern(after, &mut by_events);
            }
            self.stretch_of.push(if region == inherited { before } else { small(self.stretches.len()) });
            self.stretches.extend((region != inherited).then_some(Stretch { region, first: vertex, before }));
        }
    }

    /// The region of a merge of two regions. `is_shared` tells whether a commit is an ancestor of both parents.
    fn merged(
        &mut self,
        first: usize,
        second: usize,
        is_shared: impl Fn(Vertex) -> bool,
        by_events: &mut ByEvents,
    ) -> usize {
        let (ours, theirs) = (&self.regions[first], &self.regions[second]);
        let pairs = || ours.events.iter().zip(&theirs.events);
        // A side that has seen all events of the other side decides: a merge of `d` and `f` in the drawing has the revert.
        if pairs().all(|(ours, theirs)| theirs & !ours == 0) {
            return first;
        }
        if pairs().all(|(ours, theirs)| ours & !theirs == 0) {
            return second;
        }
        // Each side has events of its own, so the base is the region with their common events. For `d` and `Q` that is the region of `a`,
        // which lacks the parts. `Q` differs from it and wins, so a merge of `1.x` brings the change back to `main`.
        // A criss-cross merge has no single base. Then a part that one side has reverted stays out.
        let common: Vec<u64> = pairs().map(|(ours, theirs)| ours & theirs).collect();
        let base = match by_events.get(&common).map(Vec::as_slice) {
            None => None,
            Some([only]) => Some(*only),
            Some(several) => {
                let is_base = |one: &&Stretch| several.contains(&one.region) && is_shared(one.first);
                self.stretches.iter().find(is_base).map(|one| one.region)
            }
        };
        let base = base.map_or(ours.reverted | theirs.reverted, |base| self.regions[base].present);
        let present = (ours.present & theirs.present) | ((ours.present ^ theirs.present) & !base);
        let winner = if present == ours.present && ours.cause.is_some() { ours } else { theirs };
        let region = Region {
            events: pairs().map(|(ours, theirs)| ours | theirs).collect(),
            present,
            reverted: (ours.reverted | theirs.reverted) & !present,
            cause: winner.cause,
            has_original: ours.has_original || theirs.has_original,
            doubt: ours.doubt.or(theirs.doubt),
        };
        self.intern(region, by_events)
    }

    /// The index of a region, which is added unless a region has the same events and parts.
    fn intern(&mut self, region: Region, by_events: &mut ByEvents) -> usize {
        let known = by_events.entry(region.events.clone()).or_default();
        known.iter().copied().find(|one| self.regions[*one].present == region.present).unwrap_or_else(|| {
            known.push(self.regions.len());
            self.regions.push(region);
            self.regions.len() - 1
        })
    }
}

impl Region {
    /// The region that begins with an event, whose index is `bit`.
    fn after(&self, vertex: Vertex, Event { adds, removes, doubts }: Event, bit: usize) -> Self {
        let present = (self.present | adds) & !removes;
        let mut after = Self { present, reverted: (self.reverted | self.present) & !present, ..self.clone() };
        after.events[bit / 64] |= 1 << (bit % 64);
        if present != self.present {
            after.cause = Some(vertex);
            after.doubt = None;
        } else if doubts & present != 0 {
            after.doubt = Some(vertex);
        }
        after
    }
}

/// The commits that bring a part in, take it out, or may take it out. The revert of a revert is a copy, and the copy of a revert a revert.
fn effects(links: &Links, part: Vertex, named: &[(Vertex, Effect)]) -> Effects {
    let mut pending = VecDeque::from([(part, Effect::Copies)]);
    pending.extend(named);
    // A revert that was picked after a backport names the original.
    pending.extend(links.originals.of(part).flat_map(|one| links.reverts.of(one)).map(|one| (one, Effect::Reverts)));
    let (mut effects, mut doubts) = (Effects::new(), Vec::new());
    while let Some((vertex, effect)) = pending.pop_front() {
        if effect == Effect::Doubts {
            doubts.push(vertex);
        } else if let Entry::Vacant(entry) = effects.entry(vertex) {
            entry.insert(effect);
            let opposite = if effect == Effect::Copies { Effect::Reverts } else { Effect::Copies };
            pending.extend(links.reverts.of(vertex).map(|revert| (revert, opposite)));
            pending.extend(links.copies.of(vertex).map(|copy| (copy, effect)));
            doubts.extend(links.doubts.of(vertex).filter(|_| effect == Effect::Copies));
        }
    }
    for vertex in doubts {
        effects.entry(vertex).or_insert(Effect::Doubts);
    }
    effects.remove(&part);
    effects
}
