//! The client for browsers and Node.js: its lints, its types, what users install, and its tests against real nodes.

use std::fs;
use std::io;
use std::path::Path;
use std::process::Command;

use crate::{Trouble, root, run, tools};

const PACKAGE: &str = "crates/client/npm";

/// What the package is made of beside its own folder: the types of its calls come from the API.
const OTHERS: [&str; 2] = ["docs/openapi.json", "LICENSE"];

/// What developers have made there.
const MADE: [&str; 3] = ["node_modules", "dist", "generated"];

/// Checks a copy below the target folder, so that nothing is written beside the source.
///
/// # Errors
/// [`Trouble::NotRun`] without npm, its registry or a browser; [`Trouble::Failed`], with what was found above it.
pub fn check(program: &Path) -> Result<(), Trouble> {
    tools::programs(&[("npm", "npm"), ("chromium", "chromium")])?;
    let copy = tools::folder().with_file_name("npm-client");
    let package = copy.join(PACKAGE);
    let copied = replace(&root().join(PACKAGE), &package).and_then(|()| {
        fs::create_dir_all(copy.join("docs"))?;
        OTHERS.iter().try_for_each(|file| fs::copy(root().join(file), copy.join(file)).map(drop))
    });
    copied.map_err(|error| Trouble::Failed(format!("the package cannot be copied: {error}")))?;
    let npm = |arguments: &[&str]| {
        let mut npm = Command::new("npm");
        npm.arg("--prefix").arg(&package).args(arguments).env("PLIMSOLL_TEST_BINARY", program);
        run(&mut npm)
    };
    npm(&["ci", "--no-audit", "--no-fund", "--loglevel=error"])
        .map_err(|_| Trouble::NotRun("the packages that its tests need cannot be installed".into()))?;
    npm(&["run", "lint"])?;
    npm(&["run", "build"])?;
    npm(&["run", "lint:package"])?;
    npm(&["test"])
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
