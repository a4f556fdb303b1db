//! `plimsoll packages manifest --verify`.

use std::fs;
use std::path::Path;

use plimsoll_client::{ManifestFile, SYMBOLIC_LINK, manifest_files};
use serde_json::json;

use super::content::Content;
use super::exclusions::Chosen;
use super::names::shown;
use super::pull::has_programs;
use super::{folder, newer};
use crate::exit::Exit;
use crate::failure::Failure;
use crate::printer::Printer;

/// Compares a folder with a manifest, and tells of each difference.
pub(super) fn verify(manifest: &[u8], folder: &Path, printer: &mut Printer) -> Result<(), Failure> {
    let files = manifest_files(manifest).ok_or_else(newer)?;
    let mut there = folder::files(folder, &Chosen::default())?.files;
    let keeps_modes = has_programs(&files);
    let mut differing = 0;
    let mut tell = |path: &str, finding: &str| {
        differing += 1;
        let value = json!({"relative_path": path, "finding": finding});
        printer.answer(&value, || format!("{path} {finding}"))
    };
    for file in &files {
        let finding = match there.remove(&file.path) {
            Some(content) => difference(file, &content, keeps_modes)?,
            // It may be a link that leads out of the folder.
            None if fs::symlink_metadata(folder.join(file.path.as_str())).is_ok() => Some("differs"),
            None => Some("is missing"),
        };
        finding.map_or(Ok(()), |finding| tell(file.path.as_str(), finding))?;
    }
    there.keys().try_for_each(|path| tell(path.as_str(), "is not in the package"))?;
    if differing > 0 {
        printer.flush()?;
        printer.remark(format!("{} does not match the manifest", shown(folder)));
        return Err(Failure::Lines(Exit::Conflict));
    }
    let equal = json!({"files": files.len(), "equal": true});
    printer.answer(&equal, || format!("all {} files match the manifest", files.len()))
}

/// What is different about a file that is there; `None` if all is well.
fn difference(file: &ManifestFile, there: &Content, keeps_modes: bool) -> Result<Option<&'static str>, Failure> {
    let is_link = file.media_type == SYMBOLIC_LINK;
    Ok(match there {
        Content::File { .. } if is_link => Some("is a file, and not a link"),
        Content::Link { .. } if !is_link => Some("is a link, and not a file"),
        _ if there.digest()? != (file.digest, file.size) => Some("differs"),
        _ if keeps_modes && file.executable && !there.is_program() => Some("is not executable"),
        _ if keeps_modes && !file.executable && there.is_program() => Some("is executable, and should not be"),
        _ => None,
    })
}
