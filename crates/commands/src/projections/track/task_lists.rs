//! Finds the task lists to suggest when the documents themselves have no status.

use std::collections::BTreeSet;
use std::path::Path;

use plimsoll_conventions::documents::{Document, Field, Format, READ_BYTES_MAX, is_template};
use plimsoll_conventions::tracking::{BlobId, FileCommit, current_files};
use plimsoll_scm::{FileLog, ScmError};

/// The paths of the task lists that give a status, and are in the folder of a document. `commits` are those of the documents.
pub(super) async fn beside(log: &FileLog, line: &[String], commits: &[FileCommit]) -> Result<Vec<String>, ScmError> {
    let documents = current_files(commits);
    let folders: BTreeSet<&str> = documents.keys().filter_map(|path| str::from_utf8(path).ok()).map(parent).collect();
    let commits_of_lists = log.commits(&[":(top,glob)**/tasks.md".into()], line).await?;
    let lists: Vec<(&str, &BlobId)> = current_files(&commits_of_lists)
        .into_iter()
        .filter(|(path, _)| !documents.contains_key(*path))
        .filter_map(|(path, blob)| Some((str::from_utf8(path).ok()?, blob)))
        .filter(|(path, _)| folders.contains(parent(path)) && !is_template(path))
        .collect();
    let mut with_status = BTreeSet::new();
    let read = |blob: BlobId, bytes: &[u8]| {
        if Document::read(bytes, Format::TaskList, &Field::status()).status.is_some() {
            with_status.insert(blob);
        }
    };
    let blobs: Vec<&BlobId> = lists.iter().map(|(_, blob)| *blob).collect();
    log.read_tops(blobs, READ_BYTES_MAX, read).await?;
    Ok(lists.into_iter().filter(|(_, blob)| with_status.contains(*blob)).map(|(path, _)| path.to_owned()).collect())
}

/// A pathspec for these lists, and for those of later specs beside them. It works in the folder `repository`.
pub(super) fn pathspec(paths: &[String], repository: &Path) -> Option<String> {
    let mut common = parent(parent(paths.first()?)).trim_end_matches("/archive");
    let is_above_all = |folder: &str| paths.iter().all(|path| Path::new(parent(parent(path))).starts_with(folder));
    while !is_above_all(common) || common.contains(['*', '?', '[', '\\']) {
        common = parent(common);
    }
    let top = if repository.join(".git").exists() { "" } else { ":/" };
    Some(if !common.is_empty() {
        format!("{top}{common}/*/tasks.md")
    } else if paths.iter().all(|path| path.contains('/')) {
        format!("{top}*/tasks.md")
    } else {
        format!("{top}*tasks.md")
    })
}

/// Empty for the top of the repository.
fn parent(path: &str) -> &str {
    path.rsplit_once('/').map_or("", |(folder, _)| folder)
}
