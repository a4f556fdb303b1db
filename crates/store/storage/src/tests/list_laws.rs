//! Lists and counts equal a plain fold of the log, whatever is written between them and however little memory the index has.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use plimsoll_domain::prefixes::Prefixes;
use plimsoll_domain::projection::{
    AttributeFilter, AttributeName, AttributeValue, Conditions, Fact, GroupFilter, LOST_LISTED_MAX, OrderKey,
    Projection, Repair, SearchTerm, SearchText, Selection, SortDirection, SortKey, status_group,
};
use plimsoll_domain::split_mix::mix;
use plimsoll_test_size::small_or_full;
use proptest::prelude::*;
use proptest::sample::select;

use super::repairs::erasure_of;
use super::*;
use crate::projection::{Field, Probe, Series, Summary};

const FOLDERS: [&str; 6] = ["", "a/", "a/x/", "a-b/", "Web/docs/", "é/"];
const STATUSES: [&str; 5] = ["open", "Open.", "done", "In Review", "in_review"];
const TITLES: [&str; 5] = ["Cache 9", "cache 10", "PEP 0572", "Gro\u{308}ße", "A secret plan"];
const NAMES: [&str; 3] = ["owner", "labels", "Owner"];
const VALUES: [&str; 9] =
    [r#""ann""#, r#""Ann""#, r#""secret""#, r#""""#, "2", "10.5", "[]", r#"["ann", "2", "ann"]"#, "null"];
const TEXTS: [&str; 6] = ["ann", "Ann", "secret", "", "2", "nobody"];
const SEARCHES: [&str; 10] = ["cache", "ANN 1", "pep-572", "größe", "secret", "web/d", "a-b", "e", " ", "-"];
const ORDERS: [&str; 6] = ["id", "since", "title", "status", "attribute:owner", "attribute:labels"];

/// From nothing, over room for some parts, to room for all.
const BUDGETS: [u64; 6] = [0, 6_000, 14_000, 40_000, 1 << 20, 1 << 26];

/// The clock advances by this much for each operation.
const TICK_NANOS: u64 = 1_000;

#[derive(Debug, Clone)]
enum Operation {
    /// So many posts, which a seed describes. Some are late.
    Post(u64, u64),
    /// The same from another node, which knows none of the artifacts.
    Concurrent(u64, u64),
    Delete(u64),
    /// Of the posts of an operation that is so many back, or else of all deletions.
    Repair(Repair, Option<u64>),
    Purge,
    Restart,
    Read(Box<ListFilter>, ListOrder, usize),
}

fn id_of(number: u64) -> String {
    format!("{}{}", FOLDERS[(number % 6) as usize], number / 6 % 25)
}

fn name(text: &str) -> AttributeName {
    AttributeName::parse(text).unwrap()
}

fn drafted(operation: u64, number: u64, seed: u64) -> Draft {
    let draw = |purpose: u64, choices: usize| (mix(mix(seed ^ number) ^ purpose) % choices as u64) as usize;
    let attributes = (5..).zip(NAMES).filter_map(|(purpose, name)| {
        Some((name.to_owned(), VALUES.get(draw(purpose, 2 * VALUES.len()))?.parse().unwrap()))
    });
    let late = UnixNanos::new(START + TICK_NANOS * draw(4, operation as usize) as u64);
    Draft {
        status: STATUSES.get(draw(1, 6)).map(ToString::to_string),
        title: TITLES.get(draw(2, 9)).map(ToString::to_string),
        occurred_at: (draw(3, 3) == 0).then(|| late.to_text()),
        attributes: attributes.collect(),
        ..draft(&id_of(draw(0, 150) as u64), &format!("t-{operation}-{number}"), "")
    }
}

fn conditions() -> impl Strategy<Value = Conditions> {
    fn few<Item: Clone + std::fmt::Debug>(item: impl Strategy<Value = Item>) -> impl Strategy<Value = Vec<Item>> {
        prop::option::weighted(0.15, prop::collection::vec(item, 1..3)).prop_map(Option::unwrap_or_default)
    }
    let status = || select(&STATUSES).prop_map(|status| Status::parse(status).unwrap());
    let group = || select(&STATUSES).prop_map(GroupFilter::new);
    let filter = || {
        (select(&NAMES), select(&TEXTS)).prop_map(|(of, value)| AttributeFilter { name: name(of), value: value.into() })
    };
    let of_attributes = (few(prop::collection::vec(filter(), 1..4)), few(filter()), few(select(&NAMES).prop_map(name)));
    ((few(status()), few(status())), (few(group()), few(group())), of_attributes).prop_map(
        |(
            (statuses, except_statuses),
            (groups, except_groups),
            (attributes, except_attributes, without_attributes),
        )| {
            Conditions {
                statuses,
                except_statuses,
                groups,
                except_groups,
                attributes,
                except_attributes,
                without_attributes,
            }
        },
    )
}

fn filters() -> impl Strategy<Value = ListFilter> {
    let prefixes = || select(&["a", "a/", "a/x/1", "Web/", "é", "1"]);
    let time =
        || prop::option::weighted(0.15, (0..30_u64).prop_map(|ticks| UnixNanos::new(START + ticks * TICK_NANOS)));
    let within = prop::option::weighted(0.25, prop::collection::vec(prefixes().prop_map(artifact), 1..4));
    let search = |share| prop::option::weighted(share, select(&SEARCHES));
    let ids = (prop::option::weighted(0.25, prefixes()), within);
    let conflicted = prop::option::weighted(0.4, any::<bool>());
    (ids, conditions(), search(0.3), search(0.1), time(), time(), conflicted).prop_map(
        |((prefix, within), conditions, text, search, since_before, since_after, conflicted)| ListFilter {
            prefix: prefix.unwrap_or_default().into(),
            within: within.map_or(Prefixes::ALL, Prefixes::of),
            conditions,
            text: text.map(SearchTerm::new),
            search: SearchText::new(search),
            since_before,
            since_after,
            conflicted,
            as_of: None,
        },
    )
}

fn operations() -> impl Strategy<Value = Vec<Operation>> {
    let repairs = select(vec![Repair::Undo, Repair::Undo, Repair::Redo, erasure_of("secret")]);
    let order = (select(&["", "-"]), select(&ORDERS)).prop_map(|(sign, key)| ListOrder::parse(&format!("{sign}{key}")));
    let operation = prop_oneof![
        3 => (1..4_u64, any::<u64>()).prop_map(|(count, seed)| Operation::Post(count, seed)),
        3 => (20..120_u64, any::<u64>()).prop_map(|(count, seed)| Operation::Post(count, seed)),
        3 => (20..120_u64, any::<u64>()).prop_map(|(count, seed)| Operation::Concurrent(count, seed)),
        3 => (0..150_u64).prop_map(Operation::Delete),
        3 => (repairs, prop::option::weighted(0.8, 1..8_u64)).prop_map(|(repair, back)| Operation::Repair(repair, back)),
        1 => Just(Operation::Purge),
        1 => Just(Operation::Restart),
        14 => (filters(), order, select(&[1_usize, 3, 20, 1_000]))
            .prop_map(|(filter, order, limit)| Operation::Read(Box::new(filter), order.unwrap(), limit)),
    ];
    prop::collection::vec(operation, 10..50)
}

fn author_of(operation: u64) -> Author {
    Author::parse(format!("job-{operation}")).unwrap()
}

/// The artifacts that the log gives, by id.
async fn fold(store: &Fixture) -> Vec<Summary> {
    let mut by_artifact = BTreeMap::<ArtifactId, Vec<Fact>>::new();
    for stored in store.all().await {
        by_artifact.entry(stored.fact.artifact().clone()).or_default().push(stored.fact);
    }
    let summary = |(artifact, facts): (ArtifactId, Vec<Fact>)| {
        let (projection, _) = Projection::fold(facts.iter());
        let (token, metadata) = (projection.token(&artifact)?, projection.metadata());
        let lost = projection.decisions.lost().iter().take(LOST_LISTED_MAX).cloned().collect();
        Some(Summary { artifact, winner: projection.winner?, metadata, lost, token })
    };
    by_artifact.into_iter().filter_map(summary).collect()
}

fn value_of<'a>(item: &'a Summary, name: &AttributeName) -> Option<&'a AttributeValue> {
    item.metadata.attributes.get(name)?.as_ref()
}

fn texts_of<'a>(item: &'a Summary, field: &Field) -> BTreeSet<&'a str> {
    let texts = |name| value_of(item, name).into_iter().flat_map(AttributeValue::texts);
    match field {
        Field::Status => [item.winner.status.as_str()].into(),
        Field::Attribute(name) => value_of(item, name).into_iter().flat_map(AttributeValue::texts).collect(),
        Field::Names => {
            item.metadata.attributes.keys().filter(|name| texts(name).count() > 0).map(AttributeName::as_str).collect()
        }
    }
}

fn selects(filter: &ListFilter, item: &Summary) -> bool {
    let (id, status, since) = (item.artifact.as_str(), &item.winner.status, item.winner.since());
    let conditions = &filter.conditions;
    let texts = |name: &AttributeName| texts_of(item, &Field::Attribute(name.clone()));
    let has = |wanted: &AttributeFilter| texts(&wanted.name).contains(wanted.value.as_str());
    let is_in = |groups: &[GroupFilter]| groups.iter().any(|wanted| wanted.group == status_group(status.as_str()));
    let title = item.metadata.title.as_ref().map_or("", |title| title.as_str());
    let searched = item.metadata.attributes.keys().flat_map(texts).chain([id, title]);
    id.starts_with(&filter.prefix)
        && filter.within.covers(id)
        && (conditions.statuses.is_empty() || conditions.statuses.contains(status))
        && !conditions.except_statuses.contains(status)
        && (conditions.groups.is_empty() || is_in(&conditions.groups))
        && !is_in(&conditions.except_groups)
        && conditions.attributes.iter().all(|alternatives| alternatives.iter().any(has))
        && !conditions.except_attributes.iter().any(has)
        && conditions.without_attributes.iter().all(|name| texts(name).is_empty())
        && filter.text.as_ref().is_none_or(|text| text.matches(searched))
        && filter.search.matches(id)
        && filter.since_before.is_none_or(|before| since < before)
        && filter.since_after.is_none_or(|after| since > after)
        && filter.conflicted.is_none_or(|conflicted| conflicted != item.lost.is_empty())
}

/// Takes items by id.
fn sort(items: &mut [&Summary], ListOrder { key, direction }: &ListOrder) {
    let of_texts = |texts: &[&str]| SortKey::of_texts(texts, *direction);
    match (key, direction) {
        (OrderKey::Id, SortDirection::Ascending) => {}
        (OrderKey::Id, SortDirection::Descending) => items.reverse(),
        (OrderKey::Since, SortDirection::Ascending) => items.sort_by_key(|item| item.winner.since()),
        (OrderKey::Since, SortDirection::Descending) => items.sort_by_key(|item| Reverse(item.winner.since())),
        (OrderKey::Title, _) => items
            .sort_by_cached_key(|item| of_texts(item.metadata.title.as_ref().map(|title| title.as_str()).as_slice())),
        (OrderKey::Status, _) => items.sort_by_cached_key(|item| {
            of_texts(&[&status_group(item.winner.status.as_str()), item.winner.status.as_str()])
        }),
        (OrderKey::Attribute(name), _) => items.sort_by_cached_key(|item| match value_of(item, name) {
            Some(AttributeValue::Number(number)) => SortKey::of_number(number.as_str(), *direction),
            value => of_texts(&Vec::from_iter(value.into_iter().flat_map(AttributeValue::texts))),
        }),
    }
}

/// The most frequent first.
fn counted<Text: Ord>(texts: impl Iterator<Item = Text>) -> Vec<(Text, u64)> {
    let mut counts = BTreeMap::new();
    texts.for_each(|text| *counts.entry(text).or_default() += 1);
    let mut counts = Vec::from_iter(counts);
    counts.sort_by_key(|(_, count)| Reverse(*count));
    counts
}

async fn check_pages(store: &Fixture, filter: &Arc<ListFilter>, mut request: PageRequest, expected: &[&Summary]) {
    let mut rest = expected;
    // A purge removes stamps from the log, and leaves the version as it was.
    let shown = |Summary { artifact, winner, metadata, lost, token }: &Summary| {
        (artifact.clone(), winner.clone(), metadata.clone(), lost.clone(), token.digest)
    };
    for _ in 0..8 {
        let page = store.projections.list(&store.tenant, filter, request.clone()).await.unwrap();
        let on_page = rest.split_off(..request.limit.min(rest.len())).unwrap();
        let found = Vec::from_iter(page.items.iter().map(|row| shown(row)));
        assert_eq!(found, Vec::from_iter(on_page.iter().map(|item| shown(item))));
        assert_eq!(page.next.is_none(), rest.is_empty());
        request.after = page.next;
        if rest.is_empty() {
            return;
        }
    }
}

async fn check_statuses(store: &Fixture, filter: &Arc<ListFilter>, limit: usize, selected: &[&Summary]) {
    let census = store.projections.count_statuses(&store.tenant, filter, limit).await.unwrap();
    let group_of = |item: &Summary| status_group(item.winner.status.as_str());
    let groups = counted(selected.iter().map(|item| group_of(item)));
    assert_eq!((census.total, census.distinct), (selected.len() as u64, groups.len() as u64));
    assert_eq!(census.groups.len(), groups.len().min(limit));
    for (found, (group, count)) in census.groups.iter().zip(groups) {
        let members = || selected.iter().filter(|item| group_of(item) == group);
        let spellings = counted(members().map(|item| item.winner.status.to_string()));
        assert_eq!((&found.group, found.count), (&group, count));
        assert_eq!(Some(found.oldest), members().map(|item| item.winner.since()).min());
        assert_eq!(found.spellings, Vec::from_iter(spellings.into_iter().map(|(status, _)| status)));
    }
    let ids = || selected.iter().map(|item| item.artifact.as_str());
    let folders_of = |id: &str| Vec::from_iter(id.match_indices('/').map(|(slash, _)| id[..=slash].to_owned()));
    let paths = ids().filter_map(|id| folders_of(id).into_iter().find(|path| path.len() > filter.prefix.len()));
    let folders = BTreeSet::from_iter(paths).into_iter().map(|path| {
        let inside = || ids().filter(|id| id.starts_with(&path));
        let deepest =
            folders_of(inside().next().unwrap()).into_iter().rfind(|one| inside().all(|id| id.starts_with(one)));
        (path, deepest.unwrap())
    });
    let found = census.folders.into_iter().map(|folder| (folder.path, folder.deepest));
    assert_eq!(Vec::from_iter(found), Vec::from_iter(folders));
}

async fn check_texts(store: &Fixture, filter: &Arc<ListFilter>, field: Field, limit: usize, selected: &[&Summary]) {
    let mut counts = counted(selected.iter().flat_map(|item| texts_of(item, &field)).map(str::to_owned));
    let without = selected.iter().filter(|item| texts_of(item, &field).is_empty()).count();
    let census = store.projections.count_texts(&store.tenant, filter, field, limit).await.unwrap();
    assert_eq!((census.distinct, census.without_text), (counts.len() as u64, without as u64));
    counts.truncate(limit);
    assert_eq!(census.texts, counts);
}

async fn check_probes(store: &Fixture, filter: &ListFilter, all: &[Summary]) {
    let owner = || Field::Attribute(name("owner"));
    let probes = [(owner(), "secret"), (owner(), "ANN"), (Field::Names, "OWNER"), (Field::Status, "done")];
    let probes = Vec::from_iter(probes.map(|(field, text)| Probe { field, text: text.into() }));
    let findings = store.projections.probe(&store.tenant, filter, probes.clone()).await.unwrap();
    for (Probe { field, text }, finding) in probes.iter().zip(findings) {
        let in_prefixes = all.iter().filter(|item| selects(&filter.only_prefixes(), item));
        let texts = BTreeSet::from_iter(in_prefixes.flat_map(|item| texts_of(item, field)));
        let is_found = texts.contains(text.as_str());
        let similar = texts.iter().copied().find(|other| !is_found && other.eq_ignore_ascii_case(text));
        assert_eq!((finding.is_found, finding.is_field_used), (is_found, !texts.is_empty()));
        assert_eq!(finding.similar.as_deref(), similar);
    }
}

async fn check_read(store: &Fixture, filter: ListFilter, order: ListOrder, limit: usize) {
    let all = fold(store).await;
    let filter = Arc::new(filter);
    let mut selected = Vec::from_iter(all.iter().filter(|item| selects(&filter, item)));
    check_statuses(store, &filter, limit, &selected).await;
    for field in [Field::Names, Field::Attribute(name("labels"))] {
        check_texts(store, &filter, field, limit, &selected).await;
    }
    check_probes(store, &filter, &all).await;
    sort(&mut selected, &order);
    check_pages(store, &filter, PageRequest { order, after: None, limit }, &selected).await;
}

async fn post_all(store: &Fixture, operation: u64, count: u64, seed: u64) {
    let posts = (0..count).filter_map(|one| Submission::parse(drafted(operation, one, seed)).ok()).collect();
    let (author, series) = (author_of(operation), Series::default());
    store.projections.enqueue(&store.tenant, &author, posts, &series).await.unwrap().outcomes().await;
}

async fn play(operations: Vec<Operation>, budget: u64) {
    let disk = Memory::new();
    let open = || Fixture::with(Arc::new(disk.clone()), |options| options.index_bytes = budget);
    let mut store = open();
    for (number, operation) in (1..).zip(operations) {
        store.now.store(START + number * TICK_NANOS, Ordering::SeqCst);
        match operation {
            Operation::Post(count, seed) => post_all(&store, number, count, seed).await,
            Operation::Concurrent(count, seed) => {
                let other = Fixture::named(Arc::new(Memory::new()), 100 + number, |_| {});
                other.now.store(START + number * TICK_NANOS, Ordering::SeqCst);
                post_all(&other, number, count, seed).await;
                store.projections.absorb(other.all().await).await.unwrap();
                other.close();
            }
            Operation::Delete(first) => {
                for id in (first..first + 8).map(id_of) {
                    drop(store.projections.retire(&store.tenant, artifact(&id), Expectation::Any, author()).await);
                }
            }
            Operation::Repair(repair, back) => {
                let author = back.map(|back| author_of(number.saturating_sub(back)));
                store
                    .repair(repair, Selection { author, is_only_deletions: back.is_none(), ..Selection::default() })
                    .await;
            }
            Operation::Purge => store.projections.purge(store.moment()).await.unwrap(),
            Operation::Restart => {
                store.close();
                disk.crash();
                store = open();
            }
            Operation::Read(filter, order, limit) => check_read(&store, *filter, order, limit).await,
        }
        let statistics = store.projections.index_statistics();
        assert!(statistics.bytes <= budget, "{statistics:?}");
        assert!(budget < 1 << 20 || statistics.scans == 0, "{statistics:?}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(small_or_full(8, 48)))]

    #[test]
    fn lists_and_counts_equal_a_plain_fold_of_the_log(operations in operations(), budget in select(&BUDGETS)) {
        block_on(play(operations, budget));
    }
}
