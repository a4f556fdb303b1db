//! Reads whole messages from a mirror. They can add up to gigabytes, so only one is in memory at a time.

use std::collections::BTreeSet;

use plimsoll_conventions::history::{Appender, Commits, NewCommit, Refs, TooManyCommits};
use plimsoll_domain::text::{Decoded, decode_lossy};
use tokio::sync::mpsc;
use tokio::task::spawn_blocking;

use crate::local::LocalRepository;
use crate::replaced_bytes::ReplacedBytes;
use crate::repository::ScmError;

/// Id, parents, date, authorship and message. Git never prints a NUL inside a field.
const FORMAT: &str = "--format=%x00%H%x00%P%x00%ct%x00%ae %at%x00%B%x00";

/// Those of the format, after the header that git puts before it.
const FIELDS: usize = 6;

/// Of a longer message, the start has the title and the end has the trailers.
const FIELD_BYTES_MAX: usize = 8 << 20;

/// How far git may be ahead of the thread that reads.
const CHUNKS_MAX: usize = 16;

/// Adds all that `refs` lead to. `commits` has all that `known` leads to already.
pub(crate) async fn read_new(
    mirror: &LocalRepository,
    refs: &Refs,
    known: &Refs,
    commits: Commits,
) -> Result<Commits, ScmError> {
    let wanted: BTreeSet<_> = refs.tips().filter(|tip| !commits.contains(tip)).collect();
    if wanted.is_empty() {
        return Ok(commits);
    }
    let excluded: BTreeSet<_> = known.tips().filter(|tip| commits.contains(tip)).collect();
    let (sender, chunks) = mpsc::channel(CHUNKS_MAX);
    // A mirror that was fetched again lacks the known tips that were deleted or overwritten.
    let list = mirror.git("rev-list").args(["--ignore-missing", "--encoding=UTF-8", FORMAT, "--stdin"]);
    let list = list.input(&wanted).input(excluded.iter().map(|id| format!("^{id}"))).stream(sender);
    let appending = spawn_blocking(move || append(commits.appender(), chunks));
    let listed = list.run().await;
    let failed = |error| ScmError::failed(format!("cannot read the commits: {error}"));
    // If the thread gives up, git fails too, but only the thread knows why.
    let appender = appending.await.map_err(failed)?.map_err(|error| ScmError::failed(error.to_string()))?;
    listed?;
    let commits = spawn_blocking(move || appender.finish()).await.map_err(failed)?;
    match wanted.into_iter().find(|tip| !commits.contains(tip)) {
        Some(tip) => Err(ScmError::CommitNotFound(tip.clone())),
        None => Ok(commits),
    }
}

fn append(mut appender: Appender, mut chunks: mpsc::Receiver<Vec<u8>>) -> Result<Appender, TooManyCommits> {
    let (mut fields, mut place) = (<[Field; FIELDS]>::default(), 0);
    let mut replaced = ReplacedBytes::default();
    while let Some(chunk) = chunks.blocking_recv() {
        for part in chunk.split_inclusive(|byte| *byte == 0) {
            let text = part.strip_suffix(&[0]).unwrap_or(part);
            fields[place].push(text);
            place += part.len() - text.len();
            if place == FIELDS {
                let [_header, id, parents, date, authorship, message] = fields.each_mut().map(Field::text);
                if authorship.has_replaced_bytes || message.has_replaced_bytes {
                    replaced.add(&id.text);
                }
                appender.add(&NewCommit {
                    id: &id.text,
                    parents: &parents.text,
                    committed_at_s: date.text.parse().unwrap_or(0),
                    authorship: &authorship.text,
                    message: &message.text,
                })?;
                fields.iter_mut().for_each(|field| field.0.clear());
                place = 0;
            }
        }
    }
    replaced.report();
    Ok(appender)
}

#[derive(Default)]
struct Field(Vec<u8>);

impl Field {
    fn push(&mut self, bytes: &[u8]) {
        self.0.extend_from_slice(bytes);
        // To cut for each chunk would move megabytes each time.
        if self.0.len() > 2 * FIELD_BYTES_MAX {
            self.cut_middle();
        }
    }

    /// Leaves a line break between the start and the end.
    fn cut_middle(&mut self) {
        let half = FIELD_BYTES_MAX / 2;
        self.0.drain(half..self.0.len() - half);
        self.0[half - 1] = b'\n';
    }

    fn text(&mut self) -> Decoded<'_> {
        if self.0.len() > FIELD_BYTES_MAX {
            self.cut_middle();
        }
        decode_lossy(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_field_keeps_its_start_and_its_end() {
        for megabytes in [9, 40] {
            let mut field = Field::default();
            field.push(b"title\n");
            (0..megabytes).for_each(|_| field.push(&vec![b'x'; 1 << 20]));
            field.push(b"\ntrailer");
            let text = field.text().text;
            assert!(text.starts_with("title\nx") && text.ends_with("x\ntrailer"));
            assert_eq!(text.len(), FIELD_BYTES_MAX);
        }
    }
}
