//! Tools that a check needs beyond the toolchain, installed where that is allowed.

use std::env;
use std::ffi::{OsStr, OsString};
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::{Trouble, cargo, root, run, succeeds};

/// The version of cargo-deny the checks are written for.
const CARGO_DENY: &str = "0.19.0";

/// The version of Gitea the tests are written for.
const GITEA: &str = "gitea=1.25";

/// The Kubernetes that the chart is installed in, and its client.
const KUBERNETES: [&str; 5] =
    ["kubernetes-server=1.34.3", "kubernetes-node=1.34.3", "kubernetes-client=1.34.3", "etcd", "coredns"];

/// A toolchain with the standard library for macOS, and a C compiler for it.
const MACOS: [&str; 3] = ["rust=1.96", "rust-std-aarch64-apple-darwin=1.96", "zig=0.15"];

/// A toolchain that can build its standard library for another target.
const CROSS: [&str; 2] = ["rust=1.96", "rust-src=1.96"];

/// A C compiler and a linker for musl.
const ZIGBUILD: [&str; 2] = ["cargo-zigbuild==0.24.1", "ziglang==0.15.2"];

/// The version of schemathesis the checks are written for.
const SCHEMATHESIS: &str = "schemathesis==4.32.5";

/// Encoders that are not the product's, and what checks the script that uses them.
const ENCODERS: [&str; 5] = ["cbor2==6.3.0", "rfc8785==0.1.4", "blake3==1.0.12", "ruff==0.17.8", "mypy==2.5.0"];

/// What tests and lints the contents of `deploy`.
const DEPLOYMENT_TESTS: [&str; 5] =
    ["pytest==9.2.0", "PyYAML==6.0.5", "kubernetes-validate==1.37.0", "jsonschema==4.26.0", "ruff==0.17.8"];

/// The folder of everything that is built or installed. Cargo has put this program there, wherever it is configured to be.
#[must_use]
pub fn target() -> PathBuf {
    let program = env::current_exe().unwrap_or_default();
    let profile = program.ancestors().find(|folder| folder.ends_with("debug"));
    profile.and_then(Path::parent).map_or_else(|| root().join("target"), Path::to_path_buf)
}

/// A file that the step `build` has made.
#[must_use]
pub fn built(name: &str) -> PathBuf {
    target().join("debug").join(name)
}

/// Where tools are installed: beside the build, never into the user's home.
fn folder() -> PathBuf {
    target().join("tools")
}

/// A `cargo deny` to run: the machine's, that of conda-forge, or else one that is built from source.
///
/// # Errors
/// [`Trouble::NotRun`] where it cannot be installed.
pub fn cargo_deny() -> Result<Command, Trouble> {
    let prefix = folder().join("cargo-deny");
    let installed = prefix.join("bin/cargo-deny");
    if succeeds(Command::new("cargo-deny").arg("--version")) {
        return Ok(Command::new("cargo-deny"));
    }
    if installed.exists() || from_conda_forge(&[&format!("cargo-deny={CARGO_DENY}")], &prefix).is_ok() {
        return Ok(Command::new(installed));
    }
    let mut install = cargo();
    install.args(["install", "cargo-deny", "--locked", "--no-default-features", "--version", CARGO_DENY]);
    install.arg("--root").arg(prefix);
    // It runs for a second: to optimize it takes minutes.
    install.env("CARGO_PROFILE_RELEASE_OPT_LEVEL", "0").env("CARGO_PROFILE_RELEASE_LTO", "off");
    install.env("CARGO_PROFILE_RELEASE_CODEGEN_UNITS", "16").env("CARGO_PROFILE_RELEASE_DEBUG", "false");
    run(&mut install).map_err(|_| Trouble::NotRun("cargo-deny is not there and cannot be installed".into()))?;
    Ok(Command::new(installed))
}

/// The linter of workflows: the machine's, or else that of conda-forge.
pub(crate) fn actionlint() -> Result<Command, Trouble> {
    if succeeds(Command::new("actionlint").arg("-version")) {
        return Ok(Command::new("actionlint"));
    }
    let prefix = folder().join("actionlint");
    let installed = prefix.join("bin/actionlint");
    if !installed.exists() {
        from_conda_forge(&["actionlint=1.7"], &prefix)
            .map_err(|_| Trouble::NotRun("actionlint is not there, and micromamba cannot install it".into()))?;
    }
    Ok(Command::new(installed))
}

fn from_conda_forge(packages: &[&str], prefix: &Path) -> Result<(), Trouble> {
    let mut install = Command::new("micromamba");
    run(install.args(["create", "--yes", "--quiet", "--channel", "conda-forge", "--prefix"]).arg(prefix).args(packages))
}

/// Python programs in an environment of their own.
pub struct Python(PathBuf);

impl Python {
    /// Those of these packages, which are installed where they are not there yet.
    fn with(name: &str, packages: &[&str]) -> Result<Self, Trouble> {
        let python = Self(folder().join(name));
        let installed = python.0.join("installed");
        if fs::read_to_string(&installed).is_ok_and(|installed| installed == packages.concat()) {
            return Ok(python);
        }
        let lacking = |what: &str| Trouble::NotRun(format!("{name} needs {what}"));
        run(Command::new("python3").args(["-m", "venv"]).arg(&python.0))
            .map_err(|_| lacking("python3 with its venv module"))?;
        // Python compiles the few modules that are used when it imports them.
        let install = ["install", "--quiet", "--disable-pip-version-check", "--no-compile"];
        run(python.program("pip").args(install).args(packages))
            .map_err(|_| lacking("a Python package index that can be reached"))?;
        // Half an installation is done again.
        fs::write(&installed, packages.concat()).map_err(|error| Trouble::Failed(error.to_string()))?;
        Ok(python)
    }

    /// One of them.
    #[must_use]
    pub fn program(&self, name: &str) -> Command {
        Command::new(self.0.join("bin").join(name))
    }
}

/// A `schemathesis` to run.
///
/// # Errors
/// [`Trouble::NotRun`] where it cannot be installed.
pub fn schemathesis() -> Result<Command, Trouble> {
    Ok(Python::with("schemathesis", &[SCHEMATHESIS])?.program("schemathesis"))
}

/// What encodes manifests anew.
///
/// # Errors
/// [`Trouble::NotRun`] where it cannot be installed.
pub fn encoders() -> Result<Python, Trouble> {
    Python::with("encoders", &ENCODERS)
}

/// What tests the contents of `deploy`.
///
/// # Errors
/// [`Trouble::NotRun`] where it cannot be installed.
pub fn deployment_tests() -> Result<Python, Trouble> {
    Python::with("deployments", &DEPLOYMENT_TESTS)
}

/// A `PATH` that has `helm`. Debian has no package of it, so it comes from conda-forge where `micromamba` is installed.
///
/// # Errors
/// [`Trouble::NotRun`] where it is missing and cannot be installed.
pub fn path_with_helm() -> Result<OsString, Trouble> {
    let prefix = folder().join("helm");
    let mut path = env::var_os("PATH").unwrap_or_default();
    path.extend([OsStr::new(":"), prefix.join("bin").as_os_str()]);
    if !succeeds(Command::new("helm").env("PATH", &path).arg("version")) {
        from_conda_forge(&["kubernetes-helm"], &prefix)
            .map_err(|_| Trouble::NotRun("helm is not there, and micromamba cannot install it".into()))?;
    }
    Ok(path)
}

/// A `PATH` that has `helm`, and begins with the programs of Kubernetes, etcd and CoreDNS from conda-forge.
///
/// # Errors
/// [`Trouble::NotRun`] where they are missing and cannot be installed.
pub fn path_with_kubernetes() -> Result<OsString, Trouble> {
    let prefix = folder().join("kubernetes");
    if !["kube-apiserver", "kubelet", "coredns"].iter().all(|program| prefix.join("bin").join(program).exists()) {
        from_conda_forge(&KUBERNETES, &prefix)
            .map_err(|_| Trouble::NotRun("Kubernetes is not there, and micromamba cannot install it".into()))?;
    }
    let mut path = prefix.join("bin").into_os_string();
    path.extend([OsStr::new(":"), &path_with_helm()?]);
    Ok(path)
}

/// A `PATH` that begins with a `cargo` and a `zig` that compile for macOS.
///
/// # Errors
/// [`Trouble::NotRun`] where they are missing and cannot be installed.
pub fn path_with_macos_toolchain() -> Result<OsString, Trouble> {
    let prefix = folder().join("macos");
    if !prefix.join("bin/zig").exists() {
        from_conda_forge(&MACOS, &prefix)
            .map_err(|_| Trouble::NotRun("micromamba cannot install the toolchain for macOS".into()))?;
    }
    let mut path = prefix.join("bin").into_os_string();
    path.extend([OsStr::new(":"), &env::var_os("PATH").unwrap_or_default()]);
    Ok(path)
}

/// A `cargo-zigbuild` whose `PATH` begins with the toolchains that it needs.
pub(crate) fn cargo_zigbuild() -> Result<Command, Trouble> {
    let prefix = folder().join("cross");
    if !prefix.join("bin/cargo").exists() {
        from_conda_forge(&CROSS, &prefix)
            .map_err(|_| Trouble::NotRun("micromamba cannot install the toolchain for cross builds".into()))?;
    }
    let python = Python::with("zigbuild", &ZIGBUILD)?;
    let mut path = prefix.join("bin").into_os_string();
    path.extend([OsStr::new(":"), &env::var_os("PATH").unwrap_or_default()]);
    let mut command = python.program("cargo-zigbuild");
    command.env("PATH", path).env("CARGO_ZIGBUILD_PYTHON_PATH", python.0.join("bin/python3"));
    // `cargo run` has set it to the machine's own toolchain, whose libraries have the same names.
    command.env_remove("LD_LIBRARY_PATH");
    Ok(command)
}

/// The program `gitea` of conda-forge; `None` where it cannot be installed.
#[must_use]
pub fn gitea() -> Option<PathBuf> {
    let prefix = folder().join("gitea");
    let program = prefix.join("bin/gitea");
    (program.exists() || from_conda_forge(&[GITEA], &prefix).is_ok()).then_some(program)
}

/// Makes sure the programs of Debian packages are there, installing the packages where this process may.
///
/// # Errors
/// [`Trouble::NotRun`] where a program is missing and cannot be installed.
pub fn programs(wanted: &[(&str, &str)]) -> Result<(), Trouble> {
    let missing = |program: &str| !succeeds(Command::new("sh").args(["-c", &format!("command -v {program}")]));
    let packages: Vec<&str> =
        wanted.iter().filter(|(program, _)| missing(program)).map(|(_, package)| *package).collect();
    if packages.is_empty() {
        return Ok(());
    }
    let lacking = || Trouble::NotRun(format!("missing, and could not be installed: {}", packages.join(", ")));
    if !is_root() {
        return Err(lacking());
    }
    // Steps run side by side, and apt fails if another one has its lock.
    let lock = File::create(target().join("verify/apt.lock")).map_err(|_| lacking())?;
    lock.lock().map_err(|_| lacking())?;
    run(Command::new("apt-get").args(["-qq", "update"])).map_err(|_| lacking())?;
    run(Command::new("apt-get").args(["-qq", "install", "-y", "--no-install-recommends"]).args(&packages))
        .map_err(|_| lacking())
}

/// Whether this process may mount file systems and make network namespaces.
pub(crate) fn is_root() -> bool {
    Command::new("id").arg("-u").output().is_ok_and(|output| output.stdout.trim_ascii() == b"0")
}
