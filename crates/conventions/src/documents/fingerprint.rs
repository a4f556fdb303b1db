//! What tells a document from others that were written from the same template.

use std::sync::Arc;

use plimsoll_domain::id::Title;

use super::fields::{Field, Found};
use super::header::Header;
use super::markup::without_bullets;
use super::vocabulary::{has, lower_words};
use super::written::Written;
use super::{tasks, wording};

/// Words in titles and file names that do not say what a document is about.
const GENERIC_WORDS: &str = "a add adr an architecture bug change context data decision dep description design doc draft feature for in index \
    issue kep metadata model name new nnnn notes of prd product proposal quickstart readme record report request requirements research rfc \
    spec specification status story summary technical template the ticket title untitled use user with x xxxx anforderungen spezifikation \
    exigences spécification especificación requisitos 仕様書 要件定義書 設計書 设计文档 需求文档";

/// Further down, a status counts as text, which saves parsing each line.
const STATUS_LINES_MAX: usize = 20;

/// A longer line is more than a status.
const STATUS_BYTES_MAX: usize = 24;

const EVIDENT_LINES_MIN: usize = 5;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Fingerprint {
    /// The field `id`, in lower case.
    pub(crate) id: Option<String>,
    /// The sorted hashes of its lines. Title, id, status, ticks and numbers are left out, because they often change with a move.
    lines: Arc<[u32]>,
}

impl Fingerprint {
    pub(super) fn of(text: &str, header: &Header, title: Option<&Title>, labels: &[Field]) -> Self {
        let id = match header.get("id") {
            Some(Written::Text(id)) if !id.is_empty() => Some(id.to_lowercase()),
            _ => None,
        };
        let is_status = |line: &str| match Found::at(line, &[]) {
            Some(found) => labels.iter().any(|label| label.is(found.name)),
            None => {
                line.len() <= STATUS_BYTES_MAX && line.starts_with(char::is_uppercase) && wording::is_known_status(line)
            }
        };
        let title = title.map_or("", Title::as_str);
        let id_line = id.as_ref().map(|id| format!("id: {id}")).unwrap_or_default();
        let left_out = [hash(""), hash(title), hash(&format!("title: {title}")), hash(&id_line)];
        let top = text.lines().take(STATUS_LINES_MAX).filter(|line| !is_status(line));
        let mut lines: Vec<u32> = top.chain(text.lines().skip(STATUS_LINES_MAX)).map(without_box).map(hash).collect();
        lines.retain(|line| !left_out.contains(line));
        lines.sort_unstable();
        lines.dedup();
        Self { id, lines: lines.into() }
    }

    /// Whether a later version still has each line. One changed line can be all that differs between two uses of a template.
    pub(crate) fn is_kept_in(&self, later: &Self) -> bool {
        self.count_lost_in(later) == 0
    }

    /// Whether a later version lacks at most one line in ten. A short text is no evidence.
    pub(crate) fn is_nearly_kept_in(&self, later: &Self) -> bool {
        self.lines.len() >= EVIDENT_LINES_MIN && self.count_lost_in(later) <= self.lines.len().div_ceil(10)
    }

    fn count_lost_in(&self, later: &Self) -> usize {
        self.lines.iter().filter(|line| later.lines.binary_search(line).is_err()).count()
    }
}

/// The words of a title or a name that say what the document is about, in lower case.
pub(crate) fn specific_words(text: &str) -> Vec<String> {
    lower_words(text).into_iter().filter(|word| !has(GENERIC_WORDS, word) && !tasks::is_generic(word)).collect()
}

fn without_box(line: &str) -> &str {
    let boxed = without_bullets(line).strip_prefix('[').and_then(|rest| rest.split_once("] "));
    boxed.map_or(line, |(_, task)| task)
}

/// FNV-1a of the letters.
fn hash(line: &str) -> u32 {
    let letters = line.bytes().filter(|byte| byte.is_ascii_alphabetic() || !byte.is_ascii());
    letters.fold(0x811c_9dc5, |hash, byte| (hash ^ u32::from(byte.to_ascii_lowercase())).wrapping_mul(0x0100_0193))
}
