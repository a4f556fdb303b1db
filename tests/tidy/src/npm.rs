//! The checks that need Node.js and a browser: of the client for browsers, and of the console. Both run against real nodes.

use std::fs;
use std::io;
use std::path::Path;
use std::process::Command;

use crate::{Trouble, root, run, tools};

/// What developers have made there.
const MADE: [&str; 3] = ["node_modules", "dist", "generated"];

const CLIENT: &str = "crates/client/npm";

/// The types of its calls come from the API.
const READ_BY_CLIENT: [&str; 2] = ["docs/openapi.json", "LICENSE"];

/// Checks the client for browsers and Node.js: its lints, its types, what users install, and its tests.
///
/// # Errors
/// [`Trouble::NotRun`] without npm, its registry, a browser or nginx; [`Trouble::Failed`], with what was found above it.
pub(crate) fn check_client(program: &Path) -> Result<(), Trouble> {
    tools::programs(&[("/usr/sbin/nginx", "nginx-light")])?;
    check(CLIENT, &READ_BY_CLIENT, &["lint", "build", "lint:package", "test"], program)
}

/// Packs this program for npm, installs it into an empty project, and runs the tests of the example there.
pub(crate) fn check_packed_program(program: &Path) -> Result<(), Trouble> {
    check(CLIENT, &READ_BY_CLIENT, &["build", "test:packed"], program)
}

/// Lints the console's script and stylesheet, and runs its tests in Chromium.
///
/// # Errors
/// Like [`check_client`], but for nginx.
pub(crate) fn check_console(program: &Path) -> Result<(), Trouble> {
    check("tests/console", &["crates/console/src/assets"], &["lint", "test"], program)
}

/// Runs scripts in a copy of a package and of the `others` that it reads, so that nothing is written beside the source.
fn check(package: &str, others: &[&str], scripts: &[&str], program: &Path) -> Result<(), Trouble> {
    let copy = tools::target().join("npm");
    tools::programs(&[("npm", "npm"), ("chromium", "chromium")])?;
    for path in others.iter().chain([&package]) {
        let (from, to) = (root().join(path), copy.join(path));
        let copied = fs::create_dir_all(to.parent().unwrap_or(&copy))
            .and_then(|()| if from.is_dir() { replace(&from, &to) } else { fs::copy(&from, &to).map(drop) });
        copied.map_err(|error| Trouble::Failed(format!("{path} cannot be copied: {error}")))?;
    }
    let npm = |arguments: &[&str]| {
        run(Command::new("npm")
            .arg("--prefix")
            .arg(copy.join(package))
            .args(arguments)
            .env("PLIMSOLL_TEST_BINARY", program))
    };
    npm(&["ci", "--no-audit", "--no-fund", "--loglevel=error"])
        .map_err(|_| Trouble::NotRun("the packages that its tests need cannot be installed".into()))?;
    scripts.iter().try_for_each(|script| npm(&["run", script]))
}

/// Puts the files of a folder in the place of those of another one, apart from what was made there.
fn replace(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir_all(to)?;
    let is_made = |name: &std::ffi::OsStr| MADE.iter().any(|made| name == *made);
    for old in fs::read_dir(to)? {
        let old = old?;
        if !is_made(&old.file_name()) && !from.join(old.file_name()).exists() {
            if old.file_type()?.is_dir() { fs::remove_dir_all(old.path())? } else { fs::remove_file(old.path())? }
        }
    }
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let name = entry.file_name();
        match entry.file_type()? {
            _ if is_made(&name) => {}
            kind if kind.is_dir() => replace(&entry.path(), &to.join(name))?,
            _ => fs::copy(entry.path(), to.join(name)).map(drop)?,
        }
    }
    Ok(())
}
