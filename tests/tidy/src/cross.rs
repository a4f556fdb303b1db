//! Builds the static programs for x86-64 and ARM on one x86-64 machine, and runs them. A release builds them on native runners instead.

use std::path::{Path, PathBuf};

use crate::{Trouble, deployments, lints, npm, run, tools};

/// Optimised enough to run under emulation, in half the time of a release.
const QUICK_RELEASE: [&str; 5] = [
    "profile.release.lto=\"off\"",
    "profile.release.codegen-units=16",
    "profile.release.package.plimsoll-node.opt-level=0",
    "profile.release.package.plimsoll-console.opt-level=0",
    "profile.release.package.plimsoll-scm.opt-level=0",
];

/// `native` is this machine's own program, which needs glibc.
pub(crate) fn check(native: &Path) -> Result<(), Trouble> {
    if !cfg!(all(target_os = "linux", target_arch = "x86_64")) {
        return Err(Trouble::NotRun("the cross builds need Linux on x86-64".to_owned()));
    }
    let x86_64 = build("x86_64-unknown-linux-musl")?;
    let aarch64 = build("aarch64-unknown-linux-musl")?;
    deployments::check_static_programs(native, &x86_64, &aarch64)?;
    npm::check_packed_program(&x86_64)
}

fn build(target: &str) -> Result<PathBuf, Trouble> {
    let folder = tools::target().join("cross");
    let mut cargo = tools::cargo_zigbuild()?;
    cargo.env_remove(lints::WRAPPER).env("CARGO", "cargo").env("RUSTC", "rustc");
    cargo.env("ZIG_GLOBAL_CACHE_DIR", folder.join("zig")).env("CARGO_ZIGBUILD_CACHE_DIR", folder.join("zigbuild"));
    // conda-forge has no standard library for musl, so it is built from source. Zig brings the C library.
    cargo.env("RUSTC_BOOTSTRAP", "1").env("RUSTFLAGS", "--cfg tokio_unstable -C link-self-contained=no");
    cargo.args(["zigbuild", "-Zbuild-std", "--quiet", "--locked", "--release", "--package", "plimsoll-cli"]);
    // This toolchain comes from conda-forge, and is older than `rust-version`.
    cargo.arg("--ignore-rust-version");
    for setting in QUICK_RELEASE {
        cargo.args(["--config", setting]);
    }
    run(cargo.args(["--target", target, "--target-dir"]).arg(&folder))?;
    Ok(folder.join(target).join("release/plimsoll"))
}
