//! Keeps the refs of an artifact in a file while several transitions restore them.
//!
//! The first transition ends the retirement, and a node shows a hidden history only while the artifact is retired. So after an
//! interruption, the other refs could not be read again. A file is harmless in the wrong hands or at the wrong store: the ids of its
//! transitions follow from its content, and the others are posted only if the node already has the first.

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, Write as _};

use plimsoll_client::wire::http::v1::Retirement;
use tempfile::NamedTempFile;

use super::super::retired::Life;
use super::plan::Plan;
use crate::failure::Failure;

const FOLDER: &str = ".";

/// What interrupted runs have left in the current folder: for each artifact, its latest retirement.
pub(super) struct Journal(BTreeMap<String, Life>);

impl Journal {
    /// Files that cannot be read are left out: their artifacts are then reported as incomplete.
    pub(super) fn read() -> Self {
        let entries = fs::read_dir(FOLDER).into_iter().flatten().flatten();
        let files = entries.filter(|entry| entry.file_name().to_string_lossy().starts_with("plimsoll-undelete-"));
        let mut lives: Vec<Life> =
            files.filter_map(|entry| serde_json::from_slice(&fs::read(entry.path()).ok()?).ok()).collect();
        lives.sort_by(|one, other| one.retirement.stamp.cmp(&other.retirement.stamp));
        Self(lives.into_iter().map(|life| (life.retirement.artifact_id.clone(), life)).collect())
    }

    pub(super) fn get(&self, artifact_id: &str) -> Option<&Life> {
        self.0.get(artifact_id)
    }

    pub(super) fn retirements(&self) -> impl Iterator<Item = &Retirement> {
        self.0.values().map(|life| &life.retirement)
    }
}

/// Returns once the whole file is on the disk.
pub(super) fn write(plan: &Plan, life: &Life) -> Result<(), Failure> {
    let write = || -> io::Result<()> {
        let mut new = NamedTempFile::new_in(FOLDER)?;
        new.write_all(&serde_json::to_vec(life)?)?;
        new.as_file().sync_data()?;
        new.persist(file(plan))?;
        fs::File::open(FOLDER)?.sync_all()
    };
    write().map_err(|error| Failure::Config {
        detail: format!(
            "cannot save the refs of {:?} in the current folder: {error}\n  Run the command in a folder that you can write to.",
            life.retirement.artifact_id
        ),
    })
}

pub(super) fn remove(plan: &Plan) -> Result<(), Failure> {
    match fs::remove_file(file(plan)) {
        // Another run may have finished first.
        Err(error) if error.kind() != io::ErrorKind::NotFound => {
            Err(anyhow::Error::new(error).context(format!("cannot remove {}", file(plan))).into())
        }
        _ => Ok(()),
    }
}

fn file(plan: &Plan) -> String {
    format!("plimsoll-{}.json", plan.name)
}
