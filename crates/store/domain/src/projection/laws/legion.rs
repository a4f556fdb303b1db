//! The merge agrees with a model of legion's rule.

use super::*;

/// Legion's rule, as it is written there: insert if absent, else replace if and only if the effective timestamp, the
/// string maximum of created, updated and deleted, is strictly greater.
#[derive(Debug, Clone, Default, PartialEq)]
struct LegionRow {
    created_at: String,
    updated_at: String,
    deleted_at: String,
    status: String,
}

impl LegionRow {
    fn effective(&self) -> &str {
        [&self.created_at, &self.updated_at, &self.deleted_at].into_iter().max().unwrap()
    }

    fn is_deleted(&self) -> bool {
        !self.deleted_at.is_empty()
    }

    fn from_fact(fact: &Fact) -> Self {
        let at = fact.place().time().to_text();
        match fact.transition() {
            Some(transition) => {
                let created_at = at.clone();
                let status = transition.status.as_ref().unwrap().to_string();
                Self { created_at, updated_at: at, status, ..Self::default() }
            }
            None => Self { deleted_at: at, ..Self::default() },
        }
    }
}

fn legion_apply(row: &mut Option<LegionRow>, arriving: LegionRow) {
    if row.as_ref().is_none_or(|row| arriving.effective() > row.effective()) {
        *row = Some(arriving);
    }
}

proptest! {
    /// Where legion's rule is defined: no exact ties of `updated_at`, and each transition stamped once. Its `updated_at` is
    /// the transition's `occurred_at`, if that has one.
    #[test]
    fn the_outcome_matches_the_merge_rule_of_legion(kinds in prop::collection::vec((any::<bool>(), prop::option::of(1..20_u64)), 1..12), picks in picks()) {
        let facts: Vec<Fact> = kinds
            .iter()
            .enumerate()
            .map(|(at, (retire, earlier))| {
                let id = u8::try_from(at).unwrap();
                // Stamps are 20 ns apart, and each time has a remainder of its own.
                let time = earlier.map(|steps| START + 21 * u64::from(id) + 1 - 20 * steps);
                let act = if *retire { Act::Tombstone } else { Act::Transition { id, variant: 0, refs: vec![], time } };
                fact(at * 40, &act)
            })
            .collect();
        let arrivals = arrivals(&facts, &picks);
        let mut legion = None;
        arrivals.iter().for_each(|fact| legion_apply(&mut legion, LegionRow::from_fact(fact)));
        let ours = Replica::of(&arrivals);
        let legion = legion.unwrap();
        let status = ours.projection.winner.as_ref().map(|winner| winner.status.as_str().to_owned());
        prop_assert_eq!((!legion.is_deleted()).then(|| legion.status.clone()), status);
        let decided_at = ours.projection.winner.as_ref().map(|winner| winner.place).max(ours.projection.floor());
        prop_assert_eq!(decided_at.unwrap().time().to_text(), legion.effective());
        if facts.iter().all(|fact| fact.occurred_at.is_none()) {
            prop_assert_eq!(ours.token().unwrap().updated_at().to_text(), legion.effective());
        }
    }
}
