//! The history of some files in a clone: which commits changed them, and how each version begins.
//!
//! A few calls of git answer that, however long the history is. Only commits are read, never the work tree.

mod moves;
mod origin;
mod remote;

use std::ffi::{OsStr, OsString};
use std::path::{Path, PathBuf};

use plimsoll_conventions::tracking::{BlobId, FileChange, FileCommit};
use tokio::sync::mpsc;

pub use self::origin::{CiJob, Origin, Standing};
use crate::command::GitCommand;
use crate::repository::ScmError;

/// Each option that begins with `--no-`, and those after them, overrides a setting with which users change the output.
const LOG_OPTIONS: [&str; 16] = [
    "--first-parent",
    "--raw",
    "-z",
    "--format=%H %ct %P",
    "--no-abbrev",
    "--no-renames",
    "--no-relative",
    "--no-follow",
    "--no-show-signature",
    "--no-notes",
    "--no-color",
    "--no-ext-diff",
    "--root",
    "--diff-merges=first-parent",
    "--encoding=UTF-8",
    "-O/dev/null",
];

const AS_IN_A_PARTIAL_CLONE: &str = "as in a partial clone: clone the repository without --filter";

/// How far git may be ahead of the reader.
const CHUNKS_MAX: usize = 16;

/// The first-parent line of a commit in a repository on this machine.
#[derive(Debug)]
pub struct FileLog {
    folder: PathBuf,
    head: String,
    is_shallow: bool,
}

impl FileLog {
    /// Finds the repository at or above `folder`, and the commit that `revision` names in it.
    ///
    /// # Errors
    /// There is no such folder, repository or commit.
    pub async fn open(folder: &Path, revision: &str) -> Result<Self, ScmError> {
        if !folder.is_dir() {
            return Err(ScmError::failed("there is no such folder"));
        }
        let options = ["--is-shallow-repository", "--verify", "--quiet", "--end-of-options"];
        let asking = GitCommand::new("rev-parse").around(folder).args(options).args([format!("{revision}^{{commit}}")]);
        let output = asking.output().await?;
        match (output.error, output.stdout.lines().collect::<Vec<_>>().as_slice()) {
            (None, [shallow, head]) if !head.starts_with('^') => {
                Ok(Self { folder: folder.to_owned(), head: (*head).to_owned(), is_shallow: *shallow == "true" })
            }
            (Some(error), []) => Err(error),
            _ => Err(ScmError::failed(format!("{revision} names no commit there"))),
        }
    }

    /// Whether the clone lacks old commits.
    pub const fn is_shallow(&self) -> bool {
        self.is_shallow
    }

    /// All commits of the line, oldest first.
    ///
    /// # Errors
    /// The repository is damaged.
    pub async fn line(&self) -> Result<Vec<String>, ScmError> {
        let listed = self.git("rev-list").args(["--first-parent", "--reverse", &self.head, "--"]).run().await?;
        Ok(listed.lines().map(str::to_owned).collect())
    }

    /// The commits that change a matching path, or a path that such a file was moved from, oldest first. Pathspecs are relative to the folder.
    /// `line` is that of [`FileLog::line`].
    ///
    /// # Errors
    /// A pathspec is invalid, or the repository is damaged.
    pub async fn commits(&self, pathspecs: &[OsString], line: &[String]) -> Result<Vec<FileCommit>, ScmError> {
        let matching = self.log(&self.head, pathspecs).await?;
        self.with_moves(matching, line).await
    }

    /// Whether a pathspec matches any file of the history.
    ///
    /// # Errors
    /// It is invalid.
    pub async fn has_match(&self, pathspec: &OsStr) -> Result<bool, ScmError> {
        let options = ["--first-parent", "--max-count=1", &self.head, "--"];
        Ok(!self.git("rev-list").args(options).args([pathspec]).run().await?.is_empty())
    }

    /// The commits of the clone that begin with any of these digits, also those that no branch leads to.
    ///
    /// # Errors
    /// The repository is damaged.
    pub async fn commits_among(&self, digits: impl IntoIterator<Item = &String>) -> Result<Vec<String>, ScmError> {
        let asking = self.git("cat-file").args(["--batch-check=%(objectname) %(objecttype)"]).input(digits);
        Ok(asking.run().await?.lines().filter_map(|line| line.strip_suffix(" commit")).map(str::to_owned).collect())
    }

    /// The commits that a shallow clone lacks, but that its oldest ones name as their parents.
    pub async fn parents_cut_off(&self) -> Vec<String> {
        let oldest = self.answer("rev-list", &["--max-parents=0", "--format=raw", &self.head, "--"]).await;
        oldest.unwrap_or_default().lines().filter_map(|line| line.strip_prefix("parent ")).map(str::to_owned).collect()
    }

    /// Calls `each` for each blob, with up to `bytes_max` of its start.
    ///
    /// # Errors
    /// The repository lacks a blob.
    pub async fn read_tops<'a>(
        &self,
        blobs: impl IntoIterator<Item = &'a BlobId>,
        bytes_max: usize,
        mut each: impl FnMut(BlobId, &[u8]),
    ) -> Result<(), ScmError> {
        let cat = self.git("cat-file").args(["--batch", "--buffer"]).input(blobs.into_iter().map(|blob| &blob.0));
        let mut batch = Batch { bytes_max, kept: Vec::new(), state: State::Header, missing: None };
        let result = read(cat, |chunk| batch.push(chunk, &mut each)).await;
        match batch.missing {
            Some(blob) => Err(ScmError::failed(format!("the blob {blob} is missing, {AS_IN_A_PARTIAL_CLONE}"))),
            None => result,
        }
    }

    /// The commits up to `head` that change a matching path, oldest first, without moves.
    async fn log(&self, head: &str, pathspecs: &[OsString]) -> Result<Vec<FileCommit>, ScmError> {
        let output = read_all(self.git("log").args(LOG_OPTIONS).args([head, "--"]).args(pathspecs)).await?;
        self.parse(&output).ok_or_else(|| ScmError::failed("git log: its output has an unknown form"))
    }

    fn git(&self, subcommand: &'static str) -> GitCommand {
        GitCommand::new(subcommand).around(&self.folder)
    }

    /// `None` if git says no.
    async fn answer(&self, subcommand: &'static str, arguments: &[&str]) -> Option<String> {
        self.git(subcommand).args(arguments).run().await.ok().map(|output| output.trim().to_owned())
    }

    /// NUL ends each field: the line of a commit, or `:MODE MODE BLOB BLOB LETTER` and then a path.
    fn parse(&self, output: &[u8]) -> Option<Vec<FileCommit>> {
        let mut commits: Vec<FileCommit> = Vec::new();
        let mut fields = output.split(|byte| *byte == 0);
        while let Some(field) = fields.next() {
            let mut words = str::from_utf8(field).ok()?.trim_start_matches('\n').split(' ');
            match words.next()? {
                "" => {}
                old_mode if old_mode.starts_with(':') => {
                    let (mode, blob) = (words.next()?, words.nth(1)?);
                    let blob = mode.starts_with("100").then(|| BlobId(blob.to_owned()));
                    let (path, is_added) = (fields.next()?.to_vec(), words.next()? == "A");
                    commits.last_mut()?.changes.push(FileChange {
                        path,
                        blob,
                        is_added,
                        moved_from: None,
                        is_matched: true,
                    });
                }
                id => {
                    let committed_at_s = words.next()?.parse().unwrap_or(0);
                    let parent = words.next().filter(|parent| !parent.is_empty()).map(str::to_owned);
                    let is_cut_off = self.is_shallow && parent.is_none();
                    commits.push(FileCommit {
                        id: id.to_owned(),
                        parent,
                        committed_at_s,
                        is_cut_off,
                        changes: Vec::new(),
                    });
                }
            }
        }
        commits.reverse();
        Some(commits)
    }
}

async fn read_all(command: GitCommand) -> Result<Vec<u8>, ScmError> {
    let mut output = Vec::new();
    read(command, |chunk| output.extend_from_slice(chunk)).await?;
    Ok(output)
}

/// Runs git, and passes on its output as bytes while it runs.
async fn read(command: GitCommand, mut each: impl FnMut(&[u8])) -> Result<(), ScmError> {
    let (sender, mut chunks) = mpsc::channel::<Vec<u8>>(CHUNKS_MAX);
    let reading = async {
        while let Some(chunk) = chunks.recv().await {
            each(&chunk);
        }
    };
    tokio::join!(command.stream(sender).run(), reading).0.map(drop)
}

/// Cuts the output of `git cat-file --batch` into blobs: a line `ID blob SIZE`, the content, and a line feed.
struct Batch {
    bytes_max: usize,
    /// The header so far, or the start of the content.
    kept: Vec<u8>,
    state: State,
    /// A blob that git does not have.
    missing: Option<String>,
}

enum State {
    Header,
    /// `bytes_left` counts the line feed after the content.
    Content {
        blob: BlobId,
        size: usize,
        bytes_left: usize,
    },
}

impl Batch {
    fn push(&mut self, mut chunk: &[u8], each: &mut impl FnMut(BlobId, &[u8])) {
        while !chunk.is_empty() {
            match &mut self.state {
                State::Header => {
                    let Some(end) = chunk.iter().position(|byte| *byte == b'\n') else {
                        return self.kept.extend_from_slice(chunk);
                    };
                    self.kept.extend_from_slice(&chunk[..end]);
                    chunk = &chunk[end + 1..];
                    self.end_header();
                }
                State::Content { blob, size, bytes_left } => {
                    let (content, rest) = chunk.split_at(chunk.len().min(*bytes_left));
                    let room = self.bytes_max.min(*size) - self.kept.len();
                    self.kept.extend_from_slice(&content[..content.len().min(room)]);
                    *bytes_left -= content.len();
                    chunk = rest;
                    if *bytes_left == 0 {
                        each(blob.clone(), &self.kept);
                        self.kept.clear();
                        self.state = State::Header;
                    }
                }
            }
        }
    }

    fn end_header(&mut self) {
        let header = String::from_utf8_lossy(&self.kept);
        let mut words = header.split(' ');
        let blob = words.next().unwrap_or_default().to_owned();
        match words.nth(1).and_then(|size| size.parse().ok()) {
            Some(size) => self.state = State::Content { blob: BlobId(blob), size, bytes_left: size + 1 },
            None => self.missing = Some(blob),
        }
        self.kept.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn blobs_are_cut_to_their_tops_wherever_the_chunks_end() {
        let output = b"a blob 7\none\ntwo\nb blob 0\n\nc missing\nd blob 2\nx\n\n";
        for chunk_bytes in 1..=output.len() {
            let mut batch = Batch { bytes_max: 5, kept: Vec::new(), state: State::Header, missing: None };
            let mut tops = Vec::new();
            for chunk in output.chunks(chunk_bytes) {
                batch.push(chunk, &mut |blob, top| tops.push(format!("{}={}", blob.0, top.escape_ascii())));
            }
            assert_eq!(tops, ["a=one\\nt", "b=", "d=x\\n"]);
            assert_eq!(batch.missing.as_deref(), Some("c"));
        }
    }
}
