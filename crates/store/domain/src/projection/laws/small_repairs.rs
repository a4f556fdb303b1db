//! Every short history of one transition at two nodes, with retries, deletions, purges and repairs.

use super::repairs::{deletion, signed};
use super::*;

/// A transition with a title.
const POSTED: Act = act(2, Vec::new());

#[derive(Debug, Clone, Copy)]
enum Action {
    Post,
    Undo,
    Redo,
    Erase,
    Delete,
    UndoDeletion,
    /// Of everything that is deleted by now, however recently.
    Purge,
    Fetch,
}

const ACTIONS: [Action; 8] = [
    Action::Post,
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
        if self.replica.known(fact).is_some() || !self.replica.projection.purges(fact, self.purged_until) {
            self.replica.receive(fact);
        }
    }

    fn fetch(&mut self, other: &Self) {
        other.replica.facts().for_each(|fact| self.receive(fact));
    }

    fn purge(&mut self, until: UnixNanos) {
        let Replica { transitions, projection, .. } = &mut self.replica;
        transitions.retain(|_, fact| !projection.purges(fact, until));
        self.purged_until = until;
    }

    fn transition(&self) -> Option<&Fact> {
        self.replica.transitions.values().next()
    }
}

#[derive(Debug, Clone, Default)]
struct World {
    nodes: [Node; 2],
    done: Vec<(usize, Action)>,
    is_erased: bool,
    /// The latest of undo and redo.
    is_undone: Option<bool>,
}

impl World {
    /// `None` if the node would refuse the action, or if it changes no fact.
    fn after(&self, node: usize, action: Action) -> Option<Self> {
        let at = 2 * self.done.len();
        let stamp = fact(at, &Act::Tombstone).first;
        let own = &self.nodes[node];
        let repaired = |fact: &Fact, repair: Repair| {
            (repair.effect_on(fact, stamp.time) == Effect::Changes).then(|| signed(fact, &repair, stamp))
        };
        let new = match action {
            Action::Post if own.transition().is_none() => Some(fact(at, &POSTED)),
            Action::Undo => Some(repaired(own.transition()?, Repair::Undo)?),
            Action::Redo => Some(repaired(own.transition()?, Repair::Redo)?),
            Action::Erase => {
                let erasure = Erasure { fields: [Field::Title].into(), containing: None };
                Some(repaired(own.transition()?, Repair::Erase(erasure))?)
            }
            Action::Delete if own.replica.projection.is_visible() => Some(deletion(&own.replica, stamp)),
            Action::UndoDeletion => Some(repaired(own.replica.tombstone.as_ref()?, Repair::Undo)?),
            Action::Post | Action::Delete => return None,
            Action::Purge | Action::Fetch => None,
        };
        let mut world = self.clone();
        world.done.push((node, action));
        match action {
            Action::Purge => world.nodes[node].purge(stamp.time),
            Action::Fetch => world.nodes[node].fetch(&self.nodes[1 - node]),
            Action::Erase => world.is_erased = true,
            Action::Undo | Action::Redo => world.is_undone = Some(matches!(action, Action::Undo)),
            Action::Post | Action::Delete | Action::UndoDeletion => {}
        }
        new.inspect(|fact| world.nodes[node].receive(fact));
        (world.nodes[node].replica != own.replica).then_some(world)
    }

    /// Heals the partition, and checks the result.
    fn check(&self) {
        let [mut left, mut right] = self.nodes.clone();
        let until = left.purged_until.max(right.purged_until);
        for _ in 0..3 {
            left.fetch(&right);
            right.fetch(&left);
            left.purge(until);
            right.purge(until);
        }
        let done = &self.done;
        assert_eq!(left, right, "{done:?}");
        if self.is_erased {
            assert_eq!(left.transition().and_then(Fact::transition).unwrap().metadata.title, None, "{done:?}");
            assert_eq!(left.replica.projection.metadata().title, None, "{done:?}");
        }
        if let Some(is_undone) = self.is_undone {
            assert_eq!(left.transition().map(Fact::is_undone), Some(is_undone), "{done:?}");
            assert!(!(is_undone && left.replica.projection.is_visible()), "{done:?}");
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
    let histories = posted.search(small_or_full(4, 6));
    assert!(histories > small_or_full(500, 10_000), "{histories}");
}
