//! Random histories of all products: after each step, the answer equals the answer from the raw events.

mod history;
mod oracle;

use std::sync::Arc;

use plimsoll_ledger_wire::http::v1::{StepKind, Whereabouts};
use plimsoll_server::http::brief_reads::briefly;
use plimsoll_test_size::small_or_long;
use proptest::prelude::*;

use self::history::{History, Operation, PULL_REQUESTS, Style, url_of};
use self::oracle::{Oracle, Summary};
use super::lookup::Indexes;

fn operation() -> impl Strategy<Value = Operation> {
    let (number, queue, index) = (|| PULL_REQUESTS, || prop_oneof![3 => Just(0), 1 => Just(1)], || 0..4_usize);
    let style = prop::sample::select(vec![Style::Squash, Style::MergeCommit, Style::Rebase]);
    prop_oneof![
        1 => number().prop_map(Operation::Direct),
        1 => (0..3_u8, number()).prop_map(|(artifact, number)| Operation::Track { artifact, number }),
        1 => (0..3_u8).prop_map(Operation::Retire),
        1 => number().prop_map(Operation::Close),
        4 => (number(), queue(), style).prop_map(|(number, queue, style)| Operation::Merge { number, queue, style }),
        2 => number().prop_map(Operation::ReportMerge),
        2 => (number(), queue(), any::<bool>())
            .prop_map(|(number, queue, by_forge)| Operation::Revert { number, queue, by_forge }),
        1 => (queue(), 0..3_usize).prop_map(|(queue, dropped)| Operation::Push { queue, dropped }),
        5 => (queue(), prop::bool::weighted(0.7)).prop_map(|(queue, is_green)| Operation::Build { queue, is_green }),
        3 => (0..2_u8, index(), 7..=40_usize).prop_map(|(name, age, digits)| Operation::Package { name, age, digits }),
        1 => index().prop_map(Operation::Expire),
        1 => index().prop_map(Operation::Restore),
        1 => index().prop_map(Operation::DeletePackage),
        3 => (0..2_u8, index(), any::<bool>())
            .prop_map(|(environment, age, is_package)| Operation::Deploy { environment, age, is_package }),
        1 => (0..2_u8).prop_map(Operation::DeleteEnvironment),
    ]
}

async fn check(operations: Vec<Operation>) -> Result<(), TestCaseError> {
    let (mut history, indexes) = (History::start().await, Indexes::default());
    for operation in operations {
        history.apply(operation).await;
        let oracle = Oracle::replay(&history).await;
        for number in PULL_REQUESTS {
            let answer = history.ask(&indexes, url_of(number).as_str()).await;
            prop_assert_eq!(Summary::of(answer.as_ref()), oracle.answer(number), "#{}: {:#?}", number, answer);
            let by_name = history.ask(&indexes, &format!("acme/web#{number}")).await;
            prop_assert_eq!(Summary::of(by_name.as_ref()), Summary::of(answer.as_ref()));
        }
    }
    // A node that has just started answers like a node that has followed every step.
    for url in PULL_REQUESTS.map(url_of) {
        prop_assert_eq!(
            history.ask(&Indexes::default(), url.as_str()).await,
            history.ask(&indexes, url.as_str()).await
        );
        let steps = |answer: Option<Whereabouts>| answer.unwrap_or_default().steps;
        let mut earlier = steps(history.ask(&indexes, url.as_str()).await);
        earlier.retain(|step| !matches!(step.kind(), StepKind::Packaged | StepKind::Running));
        prop_assert_eq!(steps(briefly(history.ask(&indexes, url.as_str())).await), earlier);
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn the_list_of_environments_and_the_version_of_the_merges_outlast_other_events() {
    let mut history = History::start().await;
    let deploy = |environment| Operation::Deploy { environment, age: 0, is_package: false };
    let merges_as_of = |history: &History| history.consensus.ledger().merges_as_of(&history.tenant).unwrap();
    history.apply(Operation::Merge { number: 1, queue: 0, style: Style::Squash }).await;
    history.apply(deploy(0)).await;
    let (listed, merges) = (history.environments().await, merges_as_of(&history));

    history.apply(Operation::Direct(2)).await;
    assert_eq!(merges_as_of(&history), merges);
    history.apply(Operation::ReportMerge(1)).await;
    assert_ne!(merges_as_of(&history), merges);
    assert!(Arc::ptr_eq(&history.environments().await, &listed));

    history.apply(deploy(1)).await;
    assert_eq!([listed.len(), history.environments().await.len()], [1, 2]);
}

proptest! {
    #![proptest_config(ProptestConfig { cases: small_or_long(6, 64), ..ProptestConfig::default() })]

    #[test]
    fn the_answer_is_the_one_that_the_raw_events_give(operations in prop::collection::vec(operation(), 1..50)) {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build().unwrap();
        runtime.block_on(Box::pin(check(operations)))?;
    }
}
