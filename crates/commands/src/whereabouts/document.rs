//! A node knows a document by its path from the root of the clone, while people type a path from their working directory.

use std::path::Path;

use plimsoll_client::Client;
use plimsoll_ledger_domain::whereabouts::DocumentPath;
use plimsoll_scm::clone_at;

use crate::failure::Failure;
use crate::printer::shell_word;

/// The path from the root of its clone, if the name is a document on this machine and not the id of an artifact. Any other name stays.
pub(super) async fn from_root(client: &Client, name: String) -> String {
    match path_in_clone(&name).await {
        Some(path) if path != name && client.projection(&name).await.is_err() => path,
        _ => name,
    }
}

/// Refuses a path that is only the end of the artifact's id. That artifact may be a document of another repository.
pub(super) fn require_whole_id(name: &str, id: &str) -> Result<(), Failure> {
    let path = DocumentPath::parse(name.strip_prefix("artifact:").unwrap_or(name));
    if path.is_some_and(|path| path.is_end_of(id)) {
        let id = shell_word(id);
        let detail = format!("{name:?} may be a document of another repository: to wait for {id}, name it by that id");
        return Err(Failure::Ambiguous { detail });
    }
    Ok(())
}

async fn path_in_clone(name: &str) -> Option<String> {
    DocumentPath::parse(name)?;
    let file = Path::new(name).canonicalize().ok()?;
    let clone = clone_at(file.parent()?.to_str()?).await?;
    Some(file.strip_prefix(&clone.root).ok()?.to_str()?.to_owned())
}
