//! The folder and the variables that a build and its analysis run with.

use std::path::Path;

use plimsoll_client::wire::http::v1::Assignment;
use plimsoll_node::config::{SETTINGS, Setting};
use plimsoll_scm::REMOVED_VARIABLES;
use serde_json::json;
use tokio::process::Command;

use super::work_tree::WorkTree;

pub(super) fn build_command(program: &Path, work_tree: &WorkTree, assignment: &Assignment) -> Command {
    let folder = &work_tree.path;
    // Platforms differ in whether a relative path begins at the old working directory or at the new one.
    let mut command = Command::new(if is_path(program) { folder.join(program) } else { program.into() });
    command
        .current_dir(folder)
        .env("PWD", folder)
        .env("STOVEPIPE_HEAD_URI", &assignment.head)
        .env("STOVEPIPE_BASE_URI", assignment.base.as_deref().unwrap_or_default())
        .env("STOVEPIPE_QUEUE", &assignment.queue)
        .env("STOVEPIPE_METADATA", json!(assignment.metadata).to_string())
        .env("STOVEPIPE_RESULTS", work_tree.results_file())
        .env_remove("PLIMSOLL_TOKEN")
        .env_remove("PLIMSOLL_TOKEN_FILE")
        .env_remove("GIT_DIR");
    // A setting without a flag is a secret, which a worker inherits if it shares a shell with a node.
    let secrets = SETTINGS.iter().filter(|setting| !setting.has_flag).map(Setting::variable);
    for name in secrets.chain(REMOVED_VARIABLES.map(str::to_owned)) {
        command.env_remove(name);
    }
    command
}

/// Whether a program is not looked for in the `PATH`.
pub(super) fn is_path(program: &Path) -> bool {
    program.as_os_str().as_encoded_bytes().contains(&b'/')
}
