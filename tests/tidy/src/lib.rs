//! What `cargo verify` and `cargo tidy-up` share: steps, and the commands they run.
//!
//! Nothing here depends on the rest of the workspace, so that a tree that does not build can still be told why.

mod cross;
mod deployments;
pub mod lints;
mod long_tests;
mod macos;
mod manifests;
mod node;
mod npm;
mod rust_tests;
mod schema_fuzz;
pub mod selection;
mod simulation;
pub mod steps;
pub mod summary;
pub mod tools;

use std::env;
use std::path::{Path, PathBuf};
use std::process::Command;

/// Why a step did not succeed.
#[derive(Debug)]
pub enum Trouble {
    /// It ran, and found something.
    Failed(String),
    /// It could not run here.
    NotRun(String),
}

/// How many seeds and rounds the steps run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Depth {
    /// As many as CI waits for.
    Usual,
    /// `--long`.
    Long,
}

impl Depth {
    /// The flag that selects it.
    #[must_use]
    pub fn flag(self) -> Option<&'static str> {
        (self == Self::Long).then_some("--long")
    }
}

/// The file to which tests that cannot run here add a line each.
#[must_use]
pub fn not_run_file() -> PathBuf {
    tools::target().join("verify/tests-not-run.txt")
}

/// The root of the workspace.
///
/// # Panics
/// Never: this crate lies two folders below it.
#[must_use]
pub fn root() -> PathBuf {
    let here = Path::new(env!("CARGO_MANIFEST_DIR"));
    here.ancestors().nth(2).expect("tests/tidy lies two folders below the root").to_path_buf()
}

/// The files that git tracks or would track, with one of these extensions. Without extensions, all such files.
///
/// # Panics
/// If git cannot list the files.
#[must_use]
pub fn tracked(extensions: &[&str]) -> Vec<String> {
    let root = root();
    let mut git = Command::new("git");
    git.args(["ls-files", "--cached", "--others", "--exclude-standard"]).current_dir(&root);
    let output = git.output().expect("git is installed");
    assert!(output.status.success(), "git ls-files: {}", String::from_utf8_lossy(&output.stderr));
    let mut files: Vec<String> = String::from_utf8_lossy(&output.stdout).lines().map(str::to_owned).collect();
    if !extensions.is_empty() {
        files.retain(|file| extensions.iter().any(|extension| file.ends_with(&format!(".{extension}"))));
    }
    files.retain(|file| root.join(file).is_file());
    files
}

/// Runs a command, by default in the root of the workspace. Its output goes to that of this process.
///
/// # Errors
/// [`Trouble::Failed`] with the command, if it fails or cannot be started.
pub fn run(command: &mut Command) -> Result<(), Trouble> {
    let shown = show(command);
    if command.get_current_dir().is_none() {
        command.current_dir(root());
    }
    match command.status() {
        Ok(status) if status.success() => Ok(()),
        Ok(status) => Err(Trouble::Failed(format!("`{shown}` ended with {status}"))),
        Err(error) => Err(Trouble::Failed(format!("`{shown}` could not be started: {error}"))),
    }
}

/// Whether a command can be run and succeeds; its output is dropped.
#[must_use]
pub fn succeeds(command: &mut Command) -> bool {
    command.current_dir(root()).output().is_ok_and(|output| output.status.success())
}

/// The `cargo` that runs this program.
#[must_use]
pub fn cargo() -> Command {
    let mut cargo = Command::new(env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    // They describe this program. Build scripts that watch them would run again, and their dependants would be compiled again.
    for (name, _) in env::vars_os() {
        if name.to_str().is_some_and(|name| name.starts_with("CARGO_PKG_") || name.starts_with("CARGO_MANIFEST_")) {
            cargo.env_remove(name);
        }
    }
    // `.ci/run` sets it for the tests. Other builds would only repeat the lints.
    cargo.env_remove(lints::WRAPPER);
    cargo
}

fn show(command: &Command) -> String {
    let program = Path::new(command.get_program()).file_name().unwrap_or_default().to_string_lossy();
    let arguments = command.get_args().map(|argument| format!(" {}", argument.to_string_lossy()));
    std::iter::once(program.into_owned()).chain(arguments).collect()
}
