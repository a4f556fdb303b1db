//! `GET /directives/{id}/compare/{a}...{b}`.

use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::extract::State;
use axum::response::{IntoResponse, Response};
use http::{HeaderMap, HeaderValue, header};
use plimsoll_domain::digest::Digest;
use plimsoll_domain::id::TenantId;
use plimsoll_ledger_domain::Text;
use plimsoll_ledger_domain::directives::DirectiveId;
use plimsoll_ledger_storage::Ledger;
use plimsoll_ledger_wire::http::v1::{DirectiveComparison, Hunk, HunkLine, LinePart};
use plimsoll_server::http::error::ApiError;
use plimsoll_server::http::extract::{NoQuery, accepted, any_text};
use plimsoll_server::http::freshness::STALENESS_MS;
use plimsoll_server::parameters;
use plimsoll_wire::problem::Kind;
use similar::{ChangeTag, TextDiff};

use super::directive::{DirectivePath, active};
use super::revisions::named;
use crate::directives::comparison_cache::{CachedComparison, ComparisonCache};
use crate::ledger::documented_problems::OfLedgerRead;
use crate::ledger::requests::{Reading, to_json};

/// Lines around each difference.
const CONTEXT_LINES: usize = 3;

/// More lines than anybody reads. Each has a hundred bytes of its own, whatever it says.
const HUNK_LINES_MAX: usize = 20_000;

/// How many revisions are read to find the previous merged one.
const UNMERGED_MAX: usize = 1_000;

/// After this time the rest of the diff may not be minimal.
const COMPARING_TIME_MAX: Duration = Duration::from_secs(2);

/// A text, and what the answer calls it.
type NamedText = (String, Text);

parameters! {
    pub(super) struct TextsPath in Path {
        /// Two texts with `...` between them. Each is the number of a revision, `latest`, `latest-merged`, or `current` for the current
        /// text. The first can also be `previous-merged`: the latest merged revision before the second.
        #[param(example = "latest-merged...current")]
        texts: String = any_text,
    }
}

/// Compare two texts of a directive
///
/// Compares two revisions, or a revision with the current text. `Accept: text/plain` returns only the unified diff.
#[utoipa::path(
    get,
    path = "/directives/{id}/compare/{texts}",
    params(DirectivePath, TextsPath, Reading),
    responses(
        (status = 200, description = "The differences.", content(
            (DirectiveComparison = "application/json"),
            (String = "text/plain"),
        )),
        OfLedgerRead,
    ),
)]
pub(super) async fn compare(
    State(cache): State<Arc<ComparisonCache>>,
    reading: Reading,
    DirectivePath { id }: DirectivePath,
    TextsPath { texts }: TextsPath,
    _: NoQuery,
    headers: HeaderMap,
) -> Result<Response, ApiError> {
    let rule = "must be two texts with ... between them, as latest-merged...current";
    let (from, to) = texts.split_once("...").ok_or_else(|| ApiError::bad_request("texts", rule))?;
    let ledger = reading.ledger.ledger();
    let from = match from {
        "previous-merged" => previous_merged(ledger, &reading.tenant, &id, to),
        from => text(ledger, &reading.tenant, &id, from),
    };
    let from = from.map_err(|error| reading.aged(error))?;
    let to = text(ledger, &reading.tenant, &id, to).map_err(|error| reading.aged(error))?;
    let key = (reading.tenant.clone(), [&from, &to].map(|(name, text)| (name.clone(), digest(text))));
    let compared = cache.get(&key, compute(&cache, &reading, from, to)).await?;
    if accepted(&headers).first().is_none_or(|range| range != "text/plain") {
        return Ok(reading.answer_ready(compared.json));
    }
    let content_type = HeaderValue::from_static("text/plain; charset=utf-8");
    let headers = [(header::CONTENT_TYPE, content_type), (STALENESS_MS, reading.age)];
    Ok((headers, compared.unified).into_response())
}

async fn compute(
    cache: &ComparisonCache,
    reading: &Reading,
    from: NamedText,
    to: NamedText,
) -> Result<CachedComparison, ApiError> {
    let permit = cache.limit.acquire()?;
    let read = |(name, text): NamedText| reading.ledger.ledger().text(&reading.tenant, &text).map(|text| (name, text));
    let from = read(from)?;
    let to = read(to)?;
    let comparing = tokio::task::spawn_blocking(move || {
        // The work holds the permit, because the client may disconnect meanwhile.
        let compared = comparison(from, to);
        drop(permit);
        CachedComparison { json: to_json(&compared).into(), unified: compared.unified.into() }
    });
    comparing.await.map_err(|error| {
        tracing::error!(%error, "cannot compare two texts");
        ApiError::new(Kind::Internal, "the texts cannot be compared")
    })
}

fn digest(text: &Text) -> Digest {
    match text {
        Text::Within(text) => Digest::of(text.as_bytes()),
        Text::Apart { digest, .. } => *digest,
    }
}

fn text(ledger: &Ledger, tenant: &TenantId, id: &DirectiveId, name: &str) -> Result<NamedText, ApiError> {
    if name != "current" {
        let revision = named(ledger, tenant, id, name)?;
        return Ok((revision.number.to_string(), revision.content));
    }
    Ok((name.to_owned(), active(ledger, tenant, id)?.goal))
}

/// The latest merged revision before the text `to`.
fn previous_merged(ledger: &Ledger, tenant: &TenantId, id: &DirectiveId, to: &str) -> Result<NamedText, ApiError> {
    let before = (to != "current").then(|| named(ledger, tenant, id, to)).transpose()?.map(|revision| revision.number);
    let latest = named(ledger, tenant, id, "latest-merged")?;
    let found = match before.filter(|before| *before <= latest.number) {
        Some(before) => ledger.merged_before(tenant, id, before, UNMERGED_MAX)?,
        None => Some(latest),
    };
    let found = found.ok_or_else(|| {
        ApiError::new(Kind::NotFound, format!("none of up to {UNMERGED_MAX} revisions before {to} was merged"))
    })?;
    Ok((found.number.to_string(), found.content))
}

fn comparison((from, old): (String, Arc<str>), (to, new): (String, Arc<str>)) -> DirectiveComparison {
    let deadline = Instant::now() + COMPARING_TIME_MAX;
    let differences = TextDiff::configure().deadline(deadline).diff_lines(&*old, &*new);
    let unified = differences.unified_diff().context_radius(CONTEXT_LINES).header(&from, &to).to_string();
    let mut left = HUNK_LINES_MAX;
    let hunks = differences.grouped_ops(CONTEXT_LINES).into_iter().filter_map(|group| {
        if left == 0 {
            return None;
        }
        let first = group.first()?;
        let changes = group.iter().flat_map(|change| differences.iter_inline_changes_deadline(change, Some(deadline)));
        let lines = changes.map(|change| HunkLine {
            change: match change.tag() {
                ChangeTag::Equal => "same",
                ChangeTag::Delete => "removed",
                ChangeTag::Insert => "added",
            }
            .to_owned(),
            parts: change
                .iter_strings_lossy()
                .map(|(changed, text)| LinePart { text: text.trim_end_matches('\n').to_owned(), changed })
                .filter(|part| !part.text.is_empty())
                .collect(),
        });
        let lines: Vec<HunkLine> = lines.take(left).collect();
        left -= lines.len();
        Some(Hunk { from_line: first.old_range().start as u64 + 1, to_line: first.new_range().start as u64 + 1, lines })
    });
    let hunks = hunks.collect();
    DirectiveComparison { from, to, hunks, is_cut: left == 0, unified }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn compare(old: &str, new: &str) -> DirectiveComparison {
        comparison(("1".to_owned(), old.into()), ("current".to_owned(), new.into()))
    }

    #[test]
    fn words_that_differ_are_marked() {
        let compared = compare("one\ntwo words here\nthree\n", "one\ntwo letters here\nthree\n");
        let unified = "--- 1\n+++ current\n@@ -1,3 +1,3 @@\n one\n-two words here\n+two letters here\n three\n";
        assert_eq!(compared.unified, unified);
        let [hunk] = &compared.hunks[..] else { panic!("{compared:?}") };
        assert_eq!((hunk.from_line, hunk.to_line, hunk.lines.len()), (1, 1, 4));
        let changed = |line: &HunkLine| -> String {
            line.parts.iter().filter(|part| part.changed).map(|part| part.text.as_str()).collect()
        };
        let lines: Vec<(&str, String)> = hunk.lines.iter().map(|line| (line.change.as_str(), changed(line))).collect();
        let expected = [("same", ""), ("removed", "words"), ("added", "letters"), ("same", "")];
        assert_eq!(lines, expected.map(|(change, text)| (change, text.to_owned())));
    }

    #[test]
    fn equal_texts_have_no_hunks() {
        let compared = compare("one\n", "one\n");
        assert!(compared.hunks.is_empty() && compared.unified.is_empty(), "{compared:?}");
    }

    /// Every line differs: the worst that two texts can do.
    #[test]
    fn the_longest_texts_are_compared_in_time() {
        let text = |step: usize| -> String { (0..90_000).map(|line| format!("{}\n", line * step)).collect() };
        let begun = Instant::now();
        let compared = compare(&text(7), &text(11));
        assert!(compared.is_cut);
        assert_eq!(compared.hunks.iter().map(|hunk| hunk.lines.len()).sum::<usize>(), HUNK_LINES_MAX);
        assert!(compared.unified.lines().count() > 8 * HUNK_LINES_MAX, "it has all");
        assert!(begun.elapsed() < COMPARING_TIME_MAX * 10, "{:?}", begun.elapsed());
    }
}
