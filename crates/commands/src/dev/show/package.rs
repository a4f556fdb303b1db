//! A folder is pushed at one node, which dies, and pulled at another one.

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::Path;

use anyhow::Context as _;
use plimsoll_client::wire::http::v1::NewTransition;
use serde_json::json;
use tokio::time::Instant;

use super::{Stage, TRACE, Tour, together};
use crate::dev::order::Condition;
use crate::failure::Failure;
use crate::packages::{ExtraFiles, PushArguments, pull_package, push_folder};
use crate::printer::{Format, Printer};

/// How many files the folder has.
const FILES: usize = 40;

impl Stage<'_> {
    pub(super) async fn show_package(&mut self) -> Result<(), Failure> {
        let folder = tempfile::tempdir().context("cannot create a folder")?;
        let (pushed, pulled) = (folder.path().join("history"), folder.path().join("pulled"));
        write_history(&pushed).context("cannot write to the folder")?;
        let (first, other) = (0, 1);
        let arguments = PushArguments::of(&pushed, "plimsoll dev", "uber/submitqueue");
        let mut silent = Printer::new(Format::Text, io::sink(), io::sink());
        let package = push_folder(&self.sites[first].client, &arguments, &mut silent).await?.package;
        if self.tour == Tour::Short {
            return Ok(());
        }
        let digest = package.manifest_digest.unwrap_or_default();

        self.control.set_condition(first, Condition::Stopped).await?;
        let killed = Instant::now();
        let files = pull_package(&self.sites[other].client, &digest, &pulled, ExtraFiles::Refuse, &silent).await?.files;
        let after = killed.elapsed().as_millis();
        let (first_region, other) = (self.sites[first].region.clone(), self.sites[other].region.clone());
        let value = json!({
            "shows": "package", "id": package.id, "manifest_digest": digest, "files": files, "pushed_at": first_region,
            "pulled_at": other, "after_ms": u64::try_from(after).unwrap_or(u64::MAX),
        });
        self.say(&value, || {
            format!(
                "8. Push a folder as a package in {first_region}, and kill that node.\n   \
                 {after} ms later {other} has pulled its {files} files, and checked their digests."
            )
        })?;
        self.control.set_condition(first, Condition::Running).await?;
        together::joined(&self.sites).await
    }
}

/// A file for each of some artifacts of the trace, with its transitions.
fn write_history(folder: &Path) -> io::Result<()> {
    let mut files: BTreeMap<String, String> = BTreeMap::new();
    for line in TRACE.lines() {
        let transition: NewTransition = serde_json::from_str(line)?;
        if files.len() < FILES || files.contains_key(&transition.artifact_id) {
            *files.entry(transition.artifact_id).or_default() += &format!("{line}\n");
        }
    }
    for (artifact, lines) in files {
        let file = folder.join(format!("{artifact}.ndjson"));
        file.parent().map_or(Ok(()), fs::create_dir_all)?;
        fs::write(file, lines)?;
    }
    Ok(())
}
