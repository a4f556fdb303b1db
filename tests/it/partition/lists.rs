//! A client that reads filtered and sorted lists, and counts, while a test does something to the nodes.
//!
//! The expected answers come from plain filters and sorts: of the node's unfiltered list meanwhile, and of its export at the end.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::time::Duration;

use plimsoll_client::UnixNanos;
use plimsoll_tests::cli::{self, text};
use plimsoll_tests::cluster::{BOUND, Cluster};
use plimsoll_tests::history::STAMP_BYTES;
use plimsoll_tests::node::Client;
use serde_json::Value;

use super::load::repeating;
use super::tickets::PREFIX;

const PAUSE: Duration = Duration::from_millis(200);

const PATIENCE: Duration = Duration::from_secs(10);

/// Filters, each with an order. Their number shares no factor with that of the nodes, so each node is asked for each.
const VIEWS: [(&str, &str); 7] = [
    ("", "-since"),
    ("status=approved", "attribute:priority"),
    ("attribute=owner=ann&except_status=draft", "-status"),
    ("attribute=labels=api&except_attribute=owner=bob", "title"),
    ("without_attribute=owner", "-id"),
    ("group=rejected", "since"),
    ("text=sword", "-title"),
];

/// Small, so that the tickets take several pages.
const PAGE_ROWS: usize = 12;

/// The fields of an artifact that lists show, and that follow from its export.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct Row {
    id: String,
    status: String,
    transition: String,
    since: UnixNanos,
    title: Option<String>,
    attributes: BTreeMap<String, Value>,
}

/// Numbers of artifacts by `status=…` and by `labels=…`. An empty label stands for none.
type Counts = BTreeMap<String, u64>;

#[derive(Default)]
pub(super) struct Lists {
    /// The time and node of the latest version that each node has listed for each artifact.
    versions: BTreeMap<(u8, String), String>,
    turns: usize,
    /// The turns in which the node has answered every request.
    answered: usize,
}

impl Lists {
    /// Returns how many times a view was checked.
    pub(super) fn meanwhile(cluster: &Cluster, happens: impl FnOnce()) -> usize {
        let mut lists = Self::default();
        let work = |number| {
            let view = VIEWS[lists.turns % VIEWS.len()];
            lists.turns += 1;
            let reader = Reader { number, node: cluster.client(number, PATIENCE) };
            lists.answered += usize::from(lists.look(&reader, view).is_some());
        };
        repeating(cluster, PAUSE, work, happens);
        assert!(lists.answered > 0, "nothing could be listed");
        lists.answered
    }

    /// `None` if the node fails to answer.
    fn look(&mut self, reader: &Reader, view @ (filter, order): (&str, &str)) -> Option<()> {
        let place = format!("node {}, {view:?}", reader.number);
        let first_page = reader.get(&format!("/projections?{filter}&order={order}&limit=50"))?;
        let rows = self.rows(reader, first_page["items"].as_array().unwrap());
        assert_eq!(rows, select(&rows, view), "{place}: a page does not match its filter or its order");

        // Tickets change between the requests. What the versions show to be unchanged must be exact.
        let all = || reader.list(&format!("prefix={PREFIX}&limit=1000"));
        let before = all()?;
        let listed = reader.list(&format!("prefix={PREFIX}&{filter}&order={order}&limit={PAGE_ROWS}"))?;
        let counted = reader.counts(&format!("prefix={PREFIX}&{filter}"))?;
        let after = all()?;
        let changed = after.iter().filter(|item| !before.contains(item));
        let changed = BTreeSet::from_iter(changed.map(|item| item["artifact_id"].as_str().unwrap()));
        let [_, mut listed, all] = [&before, &listed, &after].map(|items| self.rows(reader, items));

        let mut expected = select(&all, view);
        let counts = counts(&expected);
        for name in counts.keys().chain(counted.keys()) {
            let [one, other] = [&counts, &counted].map(|counts| counts.get(name).copied().unwrap_or(0));
            assert!(one.abs_diff(other) <= changed.len() as u64, "{place}: {counted:?} are not {counts:?}");
        }
        for rows in [&mut listed, &mut expected] {
            rows.retain(|row| !changed.contains(row.id.as_str()));
        }
        assert_eq!(listed, expected, "{place}: the list differs from the unfiltered one");
        Some(())
    }

    /// Also checks that no version has gone back.
    fn rows(&mut self, reader: &Reader, items: &[Value]) -> Vec<Row> {
        let row = |item: &Value| {
            let (row, version) = (Row::listed(item), &item["committed_version"].as_str().unwrap()[..STAMP_BYTES]);
            let earlier = self.versions.insert((reader.number, row.id.clone()), version.to_owned());
            assert!(earlier.as_deref() <= Some(version), "node {} has listed {earlier:?}, now {item}", reader.number);
            row
        };
        items.iter().map(row).collect()
    }

    /// Compares each node's lists and counts with its export, for which it kills the nodes. Returns the number of artifacts.
    pub(super) fn check(cluster: &Cluster) -> usize {
        let answers = cluster.at_each(|number| {
            let reader = Reader { number, node: cluster.client(number, BOUND) };
            let read = |(filter, order)| {
                let items = reader.list(&format!("{filter}&order={order}&limit=1000"))?;
                Some((Vec::from_iter(items.iter().map(Row::listed)), reader.counts(filter)?))
            };
            cluster.network.as_client(|| VIEWS.map(|view| read(view).expect("the node answers")))
        });
        let exports = cluster.at_each(|number| export(cluster, number));
        // Equal exports are folded once.
        let mut folds = BTreeMap::new();
        for ((number, answers), export) in cluster.numbers().zip(answers).zip(&exports) {
            let all = folds.entry(export).or_insert_with(|| fold(export));
            for (view, (listed, counted)) in VIEWS.into_iter().zip(answers) {
                let expected = select(all, view);
                let difference = listed.iter().zip(&expected).find(|(listed, expected)| listed != expected);
                assert_eq!(difference, None, "node {number}, {view:?}: the list differs from the export");
                assert_eq!((listed.len(), counted), (expected.len(), counts(&expected)), "node {number}, {view:?}");
            }
        }
        folds[&exports[0]].len()
    }
}

/// Its methods return `None` if the node fails to answer.
struct Reader {
    number: u8,
    node: Client,
}

impl Reader {
    fn get(&self, path: &str) -> Option<Value> {
        let path = path.replace("?&", "?").replace("&&", "&");
        let answer = self.node.get(&path).ok().filter(|answer| answer.status < 500)?;
        assert_eq!(answer.status, 200, "node {}, {path}: {answer:?}", self.number);
        Some(answer.json())
    }

    /// The items of all pages.
    fn list(&self, query: &str) -> Option<Vec<Value>> {
        let (mut items, mut next) = (Vec::new(), String::new());
        loop {
            let mut page = self.get(&format!("/projections?{query}{next}"))?;
            items.append(page["items"].as_array_mut().unwrap());
            let Some(token) = page["next"].as_str() else { return Some(items) };
            next = format!("&page={token}");
        }
    }

    fn counts(&self, query: &str) -> Option<Counts> {
        let groups = self.get(&format!("/status-groups?{query}&limit=1000"))?;
        let labels = self.get(&format!("/attribute-values?{query}&name=labels"))?;
        let mut counts = Counts::new();
        let mut add = |name: String, count: &Value| *counts.entry(name).or_default() += count.as_u64().unwrap();
        for group in groups["items"].as_array().unwrap() {
            add(status_name(group["spellings"][0].as_str().unwrap()), &group["count"]);
        }
        for label in labels["items"].as_array().unwrap() {
            add(format!("labels={}", label["value"].as_str().unwrap()), &label["count"]);
        }
        add("labels=".to_owned(), &labels["without_value"]);
        counts.retain(|_, count| *count > 0);
        Some(counts)
    }
}

impl Row {
    fn listed(item: &Value) -> Self {
        let field = |name: &str| item[name].as_str().map(str::to_owned);
        Self {
            id: field("artifact_id").unwrap(),
            status: field("status").unwrap(),
            transition: field("transition_id").unwrap(),
            since: time(&item["since"]),
            title: field("title"),
            attributes: BTreeMap::from_iter(item["attributes"].as_object().cloned().unwrap_or_default()),
        }
    }

    /// The values of an attribute that has texts.
    fn values(&self, name: &str) -> Vec<&str> {
        match self.attributes.get(name) {
            Some(Value::Array(values)) => values.iter().filter_map(Value::as_str).collect(),
            value => value.and_then(Value::as_str).into_iter().collect(),
        }
    }

    /// The statuses here are their own groups, and only titles have the words that are searched for.
    fn matches(&self, condition: &str) -> bool {
        match Vec::from_iter(condition.split('='))[..] {
            [""] => true,
            ["status" | "group", status] => self.status == status,
            ["except_status", status] => self.status != status,
            ["attribute", name, value] => self.values(name).contains(&value),
            ["except_attribute", name, value] => !self.values(name).contains(&value),
            ["without_attribute", name] => self.values(name).is_empty(),
            ["text", word] => self.title.as_ref().is_some_and(|title| title.contains(word)),
            _ => panic!("{condition} is not modelled"),
        }
    }

    /// A text that sorts as the order does.
    fn key(&self, order: &str) -> Option<String> {
        match order {
            "id" => Some(self.id.clone()),
            "since" => Some(format!("{:020}", self.since.get())),
            "status" => Some(self.status.clone()),
            "title" => self.title.as_deref().map(str::to_lowercase),
            "attribute:priority" => Some(format!("{:020}", self.attributes.get("priority")?.as_u64().unwrap())),
            _ => panic!("{order} is not modelled"),
        }
    }
}

fn time(text: &Value) -> UnixNanos {
    UnixNanos::parse(text.as_str().unwrap()).unwrap()
}

fn select(rows: &[Row], (filter, order): (&str, &str)) -> Vec<Row> {
    let matching = rows.iter().filter(|row| filter.split('&').all(|condition| row.matches(condition)));
    let mut keyed = Vec::from_iter(matching.map(|row| (row.key(order.trim_start_matches('-')), row)));
    keyed.sort_by(|(one_key, one), (other_key, other)| {
        let by_key = if order.starts_with('-') { other_key.cmp(one_key) } else { one_key.cmp(other_key) };
        one_key.is_none().cmp(&other_key.is_none()).then(by_key).then(one.id.cmp(&other.id))
    });
    keyed.into_iter().map(|(_, row)| row.clone()).collect()
}

fn counts(rows: &[Row]) -> Counts {
    let mut counts = Counts::new();
    for row in rows {
        let labels = Some(row.values("labels")).filter(|labels| !labels.is_empty()).unwrap_or(vec![""]);
        for name in labels.iter().map(|label| format!("labels={label}")).chain([status_name(&row.status)]) {
            *counts.entry(name).or_default() += 1;
        }
    }
    counts
}

/// The numbered statuses of the load count as one.
fn status_name(status: &str) -> String {
    format!("status={}", status.split('-').next().unwrap())
}

fn export(cluster: &Cluster, number: u8) -> String {
    cluster.kill(number);
    let (data, folder) = (cluster.data(number), cluster.folder().join(format!("exported-{number}")));
    let exported = cli::run(&cluster.url(number), &["artifacts", "export", "--data-dir", text(&data), text(&folder)]);
    assert_eq!(exported.code, 0, "{exported:?}");
    fs::read_to_string(folder.join("acme.ndjson")).unwrap()
}

/// No post of the test has a time of its own, so the lines are in the order of their places. Each has a status.
fn fold(export: &str) -> Vec<Row> {
    let mut rows = BTreeMap::<String, Row>::new();
    for line in export.lines().map(|line| serde_json::from_str::<Value>(line).unwrap()) {
        let field = |name: &str| line[name].as_str().map(str::to_owned);
        let (id, status) = (field("artifact_id").unwrap(), field("status").unwrap());
        let row = rows.entry(id.clone()).or_insert_with(|| Row { id, ..Row::default() });
        if row.status != status {
            (row.status, row.since) = (status, time(&line["occurred_at"]));
        }
        row.transition = field("transition_id").unwrap();
        row.title = field("title").or(row.title.take());
        row.attributes.extend(line["attributes"].as_object().cloned().unwrap_or_default());
        row.attributes.retain(|_, value| !value.is_null());
    }
    rows.into_values().collect()
}
