//! The artifacts that are listed, and how both systems get them.

use std::fmt::Write as _;
use std::fs::File;
use std::io::{BufWriter, Write as _};
use std::path::Path;
use std::time::Duration;

use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_tests::node::{Node, Start, TOKEN};
use serde_json::{Value, json};

use crate::postgres::Server;

const TENANTS: u32 = 1_000;
const TEAMS: u32 = 50;

/// So many artifacts are blocked, and have a rare word in their titles.
const RARE: u32 = 20;

const BATCH_ARTIFACTS: usize = 2_000;

/// 2020-01-01.
const BEGINNING: Duration = Duration::from_secs(1_577_836_800);

const WORDS: [&str; 16] = [
    "cache", "login", "export", "refund", "search", "import", "quota", "retry", "schema", "upload", "billing",
    "report", "invite", "webhook", "session", "archive",
];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Shape {
    /// Tasks with one of 2,000 owners, one of 1,000 priorities, and two of 16 labels.
    Ordinary,
    /// The ids have about 170 bytes, and differ only at their start and their end.
    LongIds,
    /// Each artifact has an owner, a priority, a label and a word in its title that no other has.
    UniqueValues,
    /// Each artifact has three owners, and ten of 1,016 labels.
    Lists,
    /// Ordinary artifacts, divided among 1,000 tenants.
    SmallTenants,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Data {
    pub(super) shape: Shape,
    /// The number of artifacts in all tenants.
    pub(super) size: u32,
}

struct Artifact {
    id: String,
    status: &'static str,
    since: String,
    title: String,
    attributes: Value,
}

impl Shape {
    pub(super) const ALL: [Self; 5] =
        [Self::Ordinary, Self::LongIds, Self::UniqueValues, Self::Lists, Self::SmallTenants];

    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::Ordinary => "ordinary tasks",
            Self::LongIds => "long ids",
            Self::UniqueValues => "unique values",
            Self::Lists => "lists of values",
            Self::SmallTenants => "1,000 tenants",
        }
    }
}

impl Data {
    pub(super) fn tenants(self) -> u32 {
        if self.shape == Shape::SmallTenants { TENANTS } else { 1 }
    }

    /// The first artifact of each tenant has the tenant's number.
    pub(super) fn id(self, number: u32) -> String {
        let folders =
            if self.shape == Shape::LongIds { "services/payments/decisions/".repeat(5) } else { String::new() };
        format!("team{:02}/{folders}task-{number:07}", number / self.tenants() % TEAMS)
    }

    fn artifact(self, number: u32) -> Artifact {
        let draw = |purpose: u32, choices: u32| scrambled(number, purpose) % choices;
        // The step is odd, so the words of one artifact differ.
        let words = |purpose: u32, count: u32| {
            let (first, step) = (draw(purpose, 16), 2 * draw(purpose + 1, 8) + 1);
            Vec::from_iter((0..count).map(|place| WORDS[((first + place * step) % 16) as usize].to_owned()))
        };
        let owner = |offset: u32| format!("user{:04}", (draw(4, 2_000) + offset) % 2_000);
        let is_rare = number % (self.size / RARE) == 7;
        let (mut title, mut labels) = (words(0, 3), words(2, 2));
        let (mut owners, mut priority) = (json!(owner(0)), draw(5, 1_000));
        match self.shape {
            Shape::UniqueValues => {
                (owners, priority) = (json!(format!("user{number:04}")), scrambled(number, 5) >> 1);
                title.push(format!("{:08x}", scrambled(number, 6)));
                labels.push(format!("build-{number}"));
            }
            Shape::Lists => {
                owners = json!([owner(0), owner(700), owner(1_400)]);
                labels.extend((0..8).map(|place| format!("area-{}", (draw(6, 1_000) + 111 * place) % 1_000)));
            }
            Shape::Ordinary | Shape::LongIds | Shape::SmallTenants => {}
        }
        title.extend(is_rare.then(|| "zeppelin".to_owned()));
        let status = match draw(7, 100) {
            _ if is_rare => "blocked",
            0..70 => "done",
            70..85 => "open",
            85..95 => "review",
            _ => "failed",
        };
        let since = time(1 + draw(8, 100_000_000));
        let attributes = json!({"owner": owners, "priority": priority, "labels": labels});
        Artifact { id: self.id(number), status, since, title: title.join(" "), attributes }
    }

    /// Creates the tenants, and posts two transitions for each artifact. Returns the header `Authorization` of each tenant.
    pub(super) fn fill_node(self, node: &Node) -> Vec<String> {
        let authorizations =
            Vec::from_iter((0..self.tenants()).map(|tenant| format!("Bearer {}", token(node, tenant))));
        for (tenant, authorization) in (0..).zip(&authorizations) {
            let headers = [("content-type", "application/x-ndjson"), ("authorization", authorization)];
            let numbers = Vec::from_iter((tenant..self.size).step_by(self.tenants() as usize));
            for batch in numbers.chunks(BATCH_ARTIFACTS) {
                let mut lines = String::new();
                for number in batch {
                    let Artifact { id, status, since, title, attributes } = self.artifact(*number);
                    let first = json!({"artifact_id": id, "transition_id": format!("{number}@1"), "status": "new",
                        "occurred_at": time(0), "produced_refs": [], "title": title, "attributes": attributes});
                    let second = json!({"artifact_id": id, "transition_id": format!("{number}@2"), "status": status,
                        "occurred_at": since, "produced_refs": []});
                    writeln!(lines, "{first}\n{second}").expect("a text takes all");
                }
                let answer = node.send("POST", "/projections/transitions/batch", &headers, lines.as_bytes());
                assert_eq!(answer.text.matches(r#""status":201"#).count(), 2 * batch.len(), "{:.500}", answer.text);
            }
        }
        authorizations
    }

    /// Makes a table with the indexes that its owner would create.
    pub(super) fn fill_table(self, server: &Server) -> Result<(), String> {
        let path = server.path("rows");
        let write = || {
            let mut file = BufWriter::new(File::create(&path)?);
            for number in 0..self.size {
                let Artifact { id, status, since, title, attributes } = self.artifact(number);
                writeln!(file, "{}\t{id}\t{status}\t{since}\t{title}\t{attributes}", number % self.tenants())?;
            }
            file.flush()
        };
        write().map_err(|error| error.to_string())?;
        server.execute(
            "CREATE EXTENSION pg_trgm; \
             CREATE TABLE artifacts (tenant int, id text, status text, since timestamptz, title text, attributes jsonb)",
        )?;
        server.execute(&format!("\\copy artifacts FROM '{path}'"))?;
        let tenant = if self.tenants() > 1 { "tenant, " } else { "" };
        let columns =
            ["id", "status, id", "status, since", "(attributes->>'owner'), id", "((attributes->'priority')::int), id"];
        let inverted =
            ["attributes jsonb_path_ops", "title gin_trgm_ops"].map(|column| format!("USING gin ({column})"));
        for index in columns.map(|columns| format!("({tenant}{columns})")).iter().chain(&inverted) {
            server.execute(&format!("CREATE INDEX ON artifacts {index}"))?;
        }
        server.execute("VACUUM ANALYZE")?;
        server.execute("CHECKPOINT").map(drop)
    }
}

/// A node that is not started yet. The token of the harness can create the others.
pub(super) fn node(program: &Path, folder: &Path) -> Start {
    Start::of_program(program, folder).variable("PLIMSOLL_TOKENS", &format!("acme:{TOKEN}:read+write+tokens"))
}

fn token(node: &Node, tenant: u32) -> String {
    if tenant == 0 {
        return TOKEN.to_owned();
    }
    let name = format!("tenant-{tenant}");
    let token = json!({"name": name, "tenant": name, "scopes": ["read", "write"], "new_tenant": true});
    let answer = node.send("POST", "/tokens", &[("content-type", "application/json")], token.to_string().as_bytes());
    assert_eq!(answer.status, 201, "{}", answer.text);
    answer.json()["secret"].as_str().expect("a new token has a secret").to_owned()
}

fn time(seconds: u32) -> String {
    UnixNanos::new(0).after(BEGINNING + Duration::from_secs(seconds.into())).to_text()
}

/// A number that looks random. For one purpose, different numbers give different results.
const fn scrambled(number: u32, purpose: u32) -> u32 {
    let mut bits = number.wrapping_add(purpose.wrapping_mul(0x9e37_79b9));
    bits = (bits ^ (bits >> 16)).wrapping_mul(0x85eb_ca6b);
    bits = (bits ^ (bits >> 13)).wrapping_mul(0xc2b2_ae35);
    bits ^ (bits >> 16)
}
