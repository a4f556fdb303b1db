//! Every short history of one transition at two nodes, with retries, a repeat of its status, deletions, purges and repairs.

use super::repairs::{deletion, signed};
use super::*;

/// A transition with a title.
const POSTED: Act = act(2, Vec::new());

const REPEAT: Act = act(0, Vec::new());

#[derive(Debug, Clone, Copy)]
enum Action {
    Post,
    /// Another transition with the same status.
    Repeat,
    Undo,
    Redo,
    Erase,
    Delete,
    /// The latest that applies at the node.
    UndoDeletion,
    /// Of everything that is deleted by now, however recently.
    Purge,
    Fetch,
}

const ACTIONS: [Action; 9] = [
    Action::Post,
    Action::Repeat,
    Action::Undo,
    Action::Redo,
    Action::Erase,
    Action::Delete,
    Action::UndoDeletion,
    Action::Purge,
    Action::Fetch,
];

#[derive(Debug, Clone, Default, PartialEq)]
struct Node {
    replica: Replica,
    purged_until: UnixNanos,
}

impl Node {
    fn receive(&mut self, fact: &Fact) {
        self.replica.receive_after_purge(fact, self.purged_until);
    }

    fn fetch(&mut self, other: &Self) {
        other.replica.facts().for_each(|fact| self.receive(fact));
    }

    fn purge(&mut self, until: UnixNanos) {
        self.replica.purge(until);
        self.purged_until = until;
    }

    fn transition(&self) -> Option<&Fact> {
        self.replica.transitions.get(&TransitionId::parse("t-2").unwrap())
    }
}

#[derive(Debug, Clone, Default)]
struct World {
    nodes: [Node; 2],
    done: Vec<(usize, Action)>,
    is_erased: bool,
    /// The latest of undo and redo.
    is_undone: Option<bool>,
    /// The deletions that nobody has undone.
    deletions: Vec<Timestamp>,
    /// Every state that a node has had.
    old_disks: Vec<Replica>,
}

impl World {
    /// `None` if the node would refuse the action, or if it changes no fact.
    fn after(&self, node: usize, action: Action) -> Option<Self> {
        let at = 2 * self.done.len();
        let stamp = fact(at, &Act::Tombstone).first;
        let own = &self.nodes[node];
        let repaired = |fact: &Fact, repair: Repair| {
            (!fact.is_remainder && repair.effect_on(fact, stamp.time) == Effect::Changes)
                .then(|| signed(fact, &repair, stamp))
        };
        let is_shown_or_undone =
            |fact: &Fact| fact.posted_status().is_some() && !own.replica.projection.hides(fact.place());
        let new = match action {
            Action::Post if own.transition().is_none() => Some(fact(at, &POSTED)),
            Action::Repeat if !self.done.iter().any(|(_, done)| matches!(done, Action::Repeat)) => {
                Some(fact(at, &REPEAT))
            }
            Action::Undo => Some(repaired(own.transition()?, Repair::Undo)?),
            Action::Redo => Some(repaired(own.transition()?, Repair::Redo)?),
            Action::Erase => {
                let erasure = Erasure { fields: [Field::Title].into(), containing: None };
                Some(repaired(own.transition()?, Repair::Erase(erasure))?)
            }
            Action::Delete if own.replica.facts().any(is_shown_or_undone) => Some(deletion(stamp)),
            Action::UndoDeletion => {
                Some(repaired(own.replica.deletions.get(&own.replica.projection.tombstone)?, Repair::Undo)?)
            }
            Action::Post | Action::Repeat | Action::Delete => return None,
            Action::Purge | Action::Fetch => None,
        };
        let mut world = self.clone();
        world.done.push((node, action));
        world.old_disks.push(own.replica.clone());
        match action {
            Action::Purge => world.nodes[node].purge(stamp.time),
            Action::Fetch => world.nodes[node].fetch(&self.nodes[1 - node]),
            Action::Erase => world.is_erased = true,
            Action::Undo | Action::Redo => world.is_undone = Some(matches!(action, Action::Undo)),
            Action::Delete => world.deletions.push(stamp),
            Action::UndoDeletion => {
                world.deletions.retain(|deletion| Some(*deletion) != own.replica.projection.tombstone);
            }
            Action::Post | Action::Repeat => {}
        }
        new.inspect(|fact| world.nodes[node].receive(fact));
        (world.nodes[node].replica != own.replica).then_some(world)
    }

    /// Heals the partition, and checks the result, also after all old disks have returned.
    fn check(&self) {
        let [mut left, mut right] = self.nodes.clone();
        self.check_healed(&mut left, &mut right);
        for disk in &self.old_disks {
            disk.facts().for_each(|fact| right.receive(fact));
        }
        self.check_healed(&mut left, &mut right);
    }

    fn check_healed(&self, left: &mut Node, right: &mut Node) {
        let until = left.purged_until.max(right.purged_until);
        for _ in 0..3 {
            left.fetch(right);
            right.fetch(left);
            left.purge(until);
            right.purge(until);
        }
        let done = &self.done;
        assert_eq!(left, right, "{done:?}");
        let projection = &left.replica.projection;
        assert_eq!(*projection, Projection::fold(left.replica.facts()).0, "{done:?}");
        assert_eq!(projection.tombstone, self.deletions.last().copied(), "{done:?}");
        if !projection.is_visible() && projection.tombstone.is_some_and(|deletion| deletion.time <= until) {
            let is_kept = |fact: &&Fact| projection.hides(fact.place()) && !fact.amendments.is_empty();
            assert!(left.replica.transitions.values().filter(is_kept).all(|fact| fact.is_remainder), "{done:?}");
        }
        if self.is_erased {
            assert_eq!(left.transition().and_then(Fact::transition).unwrap().metadata.title, None, "{done:?}");
            assert_eq!(left.replica.projection.metadata().title, None, "{done:?}");
        }
        if let Some(is_undone) = self.is_undone {
            assert_eq!(left.transition().map(Fact::is_undone), Some(is_undone), "{done:?}");
            let winner = projection.winner.as_ref().map(|winner| winner.transition.as_str());
            assert!(!(is_undone && winner == Some("t-2")), "{done:?}");
        }
    }

    /// Returns how many histories it has checked.
    fn search(&self, steps_left: usize) -> usize {
        self.check();
        if steps_left == 0 {
            return 1;
        }
        let choices = [0, 1].into_iter().flat_map(|node| ACTIONS.map(|action| (node, action)));
        let worlds = choices.filter_map(|(node, action)| self.after(node, action));
        1 + worlds.map(|world| world.search(steps_left - 1)).sum::<usize>()
    }
}

#[test]
fn in_every_short_history_the_nodes_converge_and_no_repair_is_lost() {
    let posted = World::default().after(0, Action::Post).unwrap();
    let histories = posted.search(small_or_full(4, 5));
    assert!(histories > small_or_full(500, 10_000), "{histories}");
}
