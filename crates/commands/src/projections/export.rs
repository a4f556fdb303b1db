//! `plimsoll artifacts export`: writes what a data directory has as files to import. No node runs on it meanwhile.

use std::path::PathBuf;

use clap::Args;
use plimsoll_node::EngineKind;
use plimsoll_node::export::{self, Authors, ExportError, Exported, lists_of_retired};
use serde_json::json;

use crate::failure::Failure;
use crate::own_files;
use crate::printer::{Lines, Printer};
use crate::runtime::block_on;

/// What `export` takes.
#[derive(Debug, Args)]
pub(crate) struct ExportArguments {
    /// The folder for the files. It is created if it is missing, and must not contain an earlier export.
    #[arg(value_name = "FOLDER")]
    folder: PathBuf,
    /// The data directory. Stop its node first, or use a copy.
    #[arg(long, env = "PLIMSOLL_DATA_DIR", default_value = "plimsoll-data", value_name = "PATH")]
    data_dir: PathBuf,
    /// The directory's expected storage engine: fjall, redb or sled.
    #[arg(long, value_name = "NAME", value_parser = |text: &str| text.parse::<EngineKind>())]
    engine: Option<EngineKind>,
    /// Leave out `author` and `accepted_at`, for programs that refuse unknown fields, such as the batch route of the API.
    #[arg(long)]
    without_authors: bool,
}

/// Exports a data directory.
pub(crate) fn export(arguments: &ExportArguments, printer: &mut Printer) -> Result<(), Failure> {
    let ExportArguments { folder, data_dir, engine, without_authors } = arguments;
    let authors = if *without_authors { Authors::Omitted } else { Authors::Included };
    own_files::keep(data_dir);
    let exporting = async { export::export(data_dir, *engine, folder, authors).await.map_err(|error| failure(&error)) };
    let Exported { transitions, conflicted, files } = block_on(exporting)?;
    let retired =
        lists_of_retired(folder).map_err(|source| failure(&ExportError::Write { path: folder.clone(), source }))?;
    if conflicted > 0 {
        printer.remark(format!(
            "plimsoll: the export drops open conflicts (artifacts with lost decisions: {conflicted}). An import gives each the winning \
             status, and reports no conflict. To settle them first, see `plimsoll artifacts list --conflicted`."
        ));
    }
    let answer =
        json!({"transitions": transitions, "conflicted": conflicted, "files": files, "retired_files": retired});
    printer.answer(&answer, || {
        let listed = |file: &PathBuf| format!("  {}", file.display());
        let mut lines = vec![format!("exported {transitions} transitions")];
        lines.extend(files.iter().map(listed));
        if !retired.is_empty() {
            lines.push(
                "An import deletes nothing. If the destination already has artifacts that are listed here, delete them there:"
                    .to_owned(),
            );
            lines.extend(retired.iter().map(listed));
        }
        lines.into_iter().collect::<Lines>()
    })
}

/// Whatever stands in the way is the operator's to correct: the paths, the engine, the version, a node that runs.
fn failure(error: &ExportError) -> Failure {
    Failure::Config { detail: error.to_string() }
}
