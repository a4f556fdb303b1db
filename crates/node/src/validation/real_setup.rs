//! Makes real repositories and runners from the configuration.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fs, io};

use plimsoll_scm::{Git, Repository};

use super::options::{GitOptions, QueueOptions, RunnerOptions};
use super::runner::Runner;
use super::runners::fake::FakeRunner;
use super::setup::{QueueSetup, ValidationSetup};
use crate::config::Config;
use crate::environment::system_time;
use crate::error::StartError;

/// The folder of the mirrors within the data directory.
const MIRRORS: &str = "mirrors";

impl ValidationSetup {
    /// The queues of the configuration. No repository is contacted yet, so a node starts while its forge is down.
    pub async fn real(config: &Config) -> Result<Self, StartError> {
        Ok(Self { queues: queues(&config.validation.queues, &config.data_dir.join(MIRRORS))? })
    }
}

fn queues(options: &[QueueOptions], mirrors: &Path) -> Result<Vec<QueueSetup>, StartError> {
    let mut sources = BTreeMap::<_, Arc<dyn Repository>>::new();
    let mut queues = Vec::new();
    for QueueOptions { settings, git, runner } in options {
        let setting = |key: &str| format!("queue {:?}: {key}", settings.name.as_str());
        if let Some(path) = &git.token_file {
            check_secret_file(setting("git_token_file"), path)?;
        }
        let open = || Arc::new(Git::new(&git.location, mirror(mirrors, git), git.token_file.clone())) as _;
        let runner: Option<Arc<dyn Runner>> = match runner {
            RunnerOptions::Worker => None,
            RunnerOptions::Fake => Some(Arc::new(FakeRunner::new(Arc::new(system_time)))),
        };
        queues.push(QueueSetup::new(settings.clone(), Arc::clone(sources.entry(git).or_insert_with(open)), runner));
    }
    Ok(queues)
}

/// The name does not depend on the queues, so a mirror is kept when they are renamed.
fn mirror(mirrors: &Path, git: &GitOptions) -> PathBuf {
    let token_file = git.token_file.as_deref().map(Path::as_os_str).unwrap_or_default();
    let digest = blake3::hash(&[git.location.as_bytes(), token_file.as_encoded_bytes()].join(&0));
    mirrors.join(format!("{}.git", &digest.to_hex()[..32]))
}

/// The file is read again at each use. Without this check, a mistake would show only when this node becomes the leader.
fn check_secret_file(setting: String, path: &Path) -> Result<(), StartError> {
    let source = match fs::read_to_string(path) {
        Ok(secret) if !secret.trim().is_empty() => return Ok(()),
        Ok(_) => io::Error::other("it is empty"),
        Err(error) => error,
    };
    Err(StartError::SecretFile { setting, source })
}
