//! The ten reads of a board, as requests and as SQL.

use plimsoll_tests::node::{Answer, Node};
use serde_json::Value;

use super::data::{Data, Shape};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Page,
    Search,
    Count,
}

pub(super) struct Read {
    pub(super) name: &'static str,
    pub(super) kind: Kind,
    path: &'static str,
    /// The SQL before `WHERE`. Its first column is the id, or the count.
    select: &'static str,
    condition: &'static str,
    /// The SQL after the condition.
    rest: &'static str,
}

const BY_ID: &str = "ORDER BY id LIMIT 100";

const fn page(name: &'static str, path: &'static str, condition: &'static str, rest: &'static str) -> Read {
    let select = "SELECT id, status, since, title, attributes FROM artifacts";
    Read { name, kind: Kind::Page, path, select, condition, rest }
}

const fn count(name: &'static str, path: &'static str, condition: &'static str) -> Read {
    let (select, rest) = ("SELECT count(*), status FROM artifacts", "GROUP BY 2 ORDER BY 1 DESC LIMIT 100");
    Read { name, kind: Kind::Count, path, select, condition, rest }
}

pub(super) fn of(shape: Shape) -> [Read; 10] {
    let owner = if shape == Shape::Lists {
        r#"attributes @> '{"owner": ["user0042"]}'"#
    } else {
        "attributes->>'owner' = 'user0042'"
    };
    [
        page("the first 100 by id", "/projections", "true", BY_ID),
        page("the 20 that are blocked", "/projections?status=blocked", "status = 'blocked'", BY_ID),
        page("one owner's", "/projections?attribute=owner=user0042", owner, BY_ID),
        page(
            "failed, with two labels",
            "/projections?status=failed&attribute=labels=cache&attribute=labels=retry",
            r#"status = 'failed' AND attributes @> '{"labels": ["cache", "retry"]}'"#,
            BY_ID,
        ),
        page(
            "longest in review",
            "/projections?status=review&order=since",
            "status = 'review'",
            "ORDER BY since, id LIMIT 100",
        ),
        page(
            "sorted by priority",
            "/projections?order=attribute:priority",
            "true",
            "ORDER BY (attributes->'priority')::int, id LIMIT 100",
        ),
        Read {
            kind: Kind::Search,
            ..page("a word in the title", "/projections?text=zeppelin", "title ILIKE '%zeppelin%'", BY_ID)
        },
        count("counts by status", "/status-groups", "true"),
        count("one team's counts", "/status-groups?prefix=team07/", "id LIKE 'team07/%'"),
        Read {
            select: "SELECT count(*), label FROM artifacts, jsonb_array_elements_text(attributes->'labels') label",
            ..count("counts by label, if open", "/attribute-values?name=labels&status=open", "status = 'open'")
        },
    ]
}

impl Read {
    pub(super) fn send(&self, node: &Node, authorization: &str) -> Answer {
        let answer = node.send("GET", self.path, &[("authorization", authorization)], &[]);
        assert_eq!(answer.status, 200, "{}: {}", self.path, answer.text);
        answer
    }

    pub(super) fn sql(&self, data: Data, tenant: u32) -> String {
        format!("{} WHERE {}{} {}", self.select, tenant_condition(data, tenant), self.condition, self.rest)
    }

    /// What the first column of the SQL has to be.
    pub(super) fn column(&self, answer: &Answer) -> Vec<String> {
        let field = if self.kind == Kind::Count { "count" } else { "artifact_id" };
        let text = |item: &Value| item[field].as_str().map_or_else(|| item[field].to_string(), str::to_owned);
        answer.json()["items"].as_array().expect("a list has items").iter().map(text).collect()
    }
}

/// The start of a condition. A table for one tenant needs none.
pub(super) fn tenant_condition(data: Data, tenant: u32) -> String {
    if data.tenants() > 1 { format!("tenant = {tenant} AND ") } else { String::new() }
}
