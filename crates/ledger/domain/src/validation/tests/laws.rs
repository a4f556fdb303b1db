//! Random histories. Each step also checks the invariants of all rows.

use std::collections::BTreeSet;

use plimsoll_test_size::small_or_full;
use proptest::prelude::*;
use proptest::sample::{Index, select};

use super::*;

/// The branches of a small repository with two roots.
pub(super) const LINES: [&str; 10] = ["A", "AB", "ABC", "ABCD", "ABCDE", "ABF", "ABFG", "AH", "Y", "YZ"];

#[derive(Debug, Clone)]
enum Operation {
    Push(&'static str),
    Force,
    Submit(Action),
    Take(Index),
    /// Reports for one of the latest attempts, which may have ended.
    Finish(usize, AttemptOutcome),
}

fn operations() -> impl Strategy<Value = Vec<Operation>> {
    let outcome = prop_oneof![select(&AttemptOutcome::ALL[..2]), select(&AttemptOutcome::ALL[..])];
    let operation = prop_oneof![
        4 => select(&LINES[..]).prop_map(Operation::Push),
        1 => Just(Operation::Force),
        1 => (1..4_u32).prop_map(|slots| Operation::Submit(Action::Configure { slots })),
        1 => prop::bool::weighted(0.2).prop_map(|is_paused| Operation::Submit(Action::Pause(is_paused))),
        6 => any::<Index>().prop_map(Operation::Take),
        8 => (0..3_usize, outcome).prop_map(|(back, outcome)| Operation::Finish(back, outcome)),
    ];
    prop::collection::vec(operation, 0..120)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(small_or_full(64, 256)))]

    #[test]
    fn last_green_is_the_newest_commit_of_the_branch_that_passed_a_build(operations in operations()) {
        let (mut trunk, mut line) = (Trunk::with_slots(1), "A");
        trunk.push(line);
        let (mut attempts, mut ended, mut passed) = (Vec::<AttemptId>::new(), BTreeSet::new(), BTreeSet::new());
        for operation in operations {
            let before = trunk.queue().processing;
            match operation {
                Operation::Push(pushed) => (line, _) = (pushed, trunk.push(pushed)),
                Operation::Force => drop(trunk.force()),
                Operation::Submit(action) => drop(trunk.submit(action).unwrap()),
                Operation::Take(_) if before.is_empty() => {}
                Operation::Take(which) => attempts.extend(trunk.take_with(*which.get(&before), &trunk.drawn.to_be_bytes())),
                Operation::Finish(back, outcome) => {
                    let Some(attempt) = attempts.iter().nth_back(back) else { continue };
                    drop(trunk.finish(*attempt, outcome));
                    if ended.insert(attempt.mark) && outcome == AttemptOutcome::Succeeded {
                        passed.insert(trunk.read().known_request(attempt.request).unwrap().commit);
                    }
                }
            }
            prop_assert_eq!(trunk.last_green(), line.chars().map(id).rfind(|commit| passed.contains(commit)));
            let queue = trunk.queue();
            let has_admitted = queue.processing.iter().any(|number| !before.contains(number));
            prop_assert!(!has_admitted || (!queue.is_paused && queue.processing.len() <= queue.slots as usize));
            prop_assert_ne!(trunk.request(line.chars().next_back().unwrap()).state, RequestState::Superseded);
        }
    }
}
