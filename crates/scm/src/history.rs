//! Reads commits from the mirror. The number of processes does not depend on the number of commits.

use std::collections::HashMap;

use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_domain::validation::{Commit, CommitId, LINE_COMMITS_MAX, Label, MERGED_COMMITS_MAX};
use tokio::task::spawn_blocking;

use crate::local::LocalRepository;
use crate::replaced_bytes::ReplacedBytes;
use crate::repository::ScmError;

/// Id, parents, date, author and message. Git never prints a NUL inside a field.
const FORMAT: &str = "--format=%x00%H%x00%P%x00%ct%x00%an%x00%B%x00";

/// Far more than is kept of a title. Whole messages can add up to gigabytes.
const FIELD_BYTES_MAX: usize = 2 << 10;

/// The first-parent line from `head` on. It is empty if the mirror does not have `head`.
pub(crate) async fn first_parents(
    mirror: &LocalRepository,
    head: &CommitId,
    limit: usize,
) -> Result<Vec<CommitId>, ScmError> {
    let count = format!("--max-count={}", i32::try_from(limit).unwrap_or(i32::MAX));
    let list = mirror.git("rev-list").args(["--ignore-missing", "--first-parent", &count, head.as_str(), "--"]);
    Ok(parse_ids(&list.run().await?))
}

/// Describes consecutive commits of a first-parent line, newest first.
pub(crate) async fn describe(mirror: &LocalRepository, line: &[CommitId]) -> Result<Vec<Commit>, ScmError> {
    let options = ["--ignore-missing", "--no-walk=unsorted", "--encoding=UTF-8", FORMAT, "--stdin"];
    let listed = mirror.git("rev-list").args(options).field_bytes_max(FIELD_BYTES_MAX).input(line).run().await?;
    let fields: Vec<&str> = listed.split('\0').collect();
    let mut found: HashMap<_, _> = fields.as_chunks().0.iter().map(|fields| (fields[1], fields)).collect();
    let (mut commits, mut has_merges, mut base) = (Vec::new(), false, None);
    for id in line {
        let fields = found.remove(id.as_str()).ok_or_else(|| ScmError::CommitNotFound(id.clone()))?;
        let [_header, _id, parents, date, author, message] = fields;
        let parents = parse_ids(parents);
        has_merges |= parents.len() > 1;
        base = parents.into_iter().next();
        commits.push(Commit {
            id: id.clone(),
            title: Label::new(message.trim_start().lines().next().unwrap_or_default()),
            author: Label::new(author),
            committed_at: parse_date(date),
            merged: Vec::new(),
        });
    }
    report_replaced_bytes(&commits);
    if !has_merges {
        return Ok(commits);
    }
    let graph = graph(mirror, &line[0], base.as_ref()).await?;
    let commits = spawn_blocking(move || with_merged(commits, &graph)).await;
    commits.map_err(|error| ScmError::failed(format!("cannot list the merged commits: {error}")))
}

fn report_replaced_bytes(commits: &[Commit]) {
    let mut replaced = ReplacedBytes::default();
    for Commit { id, title, author, .. } in commits {
        if [title, author].iter().any(|label| label.as_str().contains(char::REPLACEMENT_CHARACTER)) {
            replaced.add(id.as_str());
        }
    }
    replaced.report();
}

/// The commits of `base..head`, newest first. Each line has a commit and its parents.
async fn graph(mirror: &LocalRepository, head: &CommitId, base: Option<&CommitId>) -> Result<String, ScmError> {
    // Git ends its walk by dates. If only `base` were excluded, one wrong date would make older commits of the line look merged.
    let older = match base {
        Some(base) => first_parents(mirror, base, LINE_COMMITS_MAX).await?,
        None => Vec::new(),
    };
    let list = mirror.git("rev-list").args(["--parents", "--date-order", "--stdin"]);
    list.input([head]).input(older.iter().map(|id| format!("^{id}"))).run().await
}

/// Assigns each commit of the graph to the oldest commit of the line that leads to it.
fn with_merged(mut line: Vec<Commit>, graph: &str) -> Vec<Commit> {
    let rows = graph.lines().map(|row| row.split_once(' ').unwrap_or((row, "")));
    let mut unassigned: HashMap<_, _> = rows.enumerate().map(|(age, (id, parents))| (id, (age, parents))).collect();
    for commit in line.iter_mut().rev() {
        let (mut reached, mut pending) = (Vec::new(), vec![commit.id.as_str()]);
        while let Some(id) = pending.pop() {
            if let Some((age, parents)) = unassigned.remove(id) {
                reached.push((age, id));
                pending.extend(parents.split_whitespace());
            }
        }
        reached.sort_unstable();
        // The newest is the commit itself.
        let merged = reached.into_iter().skip(1).take(MERGED_COMMITS_MAX);
        commit.merged = merged.filter_map(|(_, id)| CommitId::parse(id).ok()).collect();
    }
    line
}

fn parse_ids(text: &str) -> Vec<CommitId> {
    text.split_whitespace().filter_map(|id| CommitId::parse(id).ok()).collect()
}

/// A date that is malformed, before 1970 or after 2262 becomes 1970.
fn parse_date(seconds: &str) -> UnixNanos {
    let nanos = seconds.parse::<i64>().ok().and_then(|seconds| seconds.checked_mul(1_000_000_000));
    UnixNanos::new(nanos.and_then(|nanos| nanos.try_into().ok()).unwrap_or(0))
}
