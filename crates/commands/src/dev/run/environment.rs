//! The variables that lead the user's command to the nodes of this run, and to no other cluster.

use std::os::unix::fs::symlink;
use std::path::Path;
use std::{env, fs};

use anyhow::Context as _;
use tokio::process::Command;

use super::cluster::{Cluster, READ_SECRET};
use super::control::{self, Control};
use crate::dev::nodes::SECRET;

pub(super) fn set(command: &mut Command, cluster: &Cluster, control: &Control, folder: &Path) -> anyhow::Result<()> {
    for (name, _) in env::vars_os() {
        if name.to_str().is_some_and(is_of_another_cluster) {
            command.env_remove(name);
        }
    }
    for region in cluster.regions() {
        command.env(format!("PLIMSOLL_URL_{}", region.name.to_uppercase()), &region.url);
    }
    command.env("PLIMSOLL_URL", &cluster.regions()[0].url);
    command.env("PLIMSOLL_TOKEN", SECRET);
    command.env("PLIMSOLL_READ_TOKEN", READ_SECRET);
    command.env(control::VARIABLE, control.name());
    bypass_proxies(command);
    put_program_on_path(command, folder).context("cannot add plimsoll to the PATH of the command")
}

fn is_of_another_cluster(name: &str) -> bool {
    match name {
        "PLIMSOLL_TOKEN_FILE" | "PLIMSOLL_CLUSTER_KEY_FILE" => true,
        "PLIMSOLL_URL_ORDER" => false,
        _ => name.starts_with("PLIMSOLL_URL_"),
    }
}

/// curl and Python send even requests for a loopback address to a proxy. Programs differ in which spelling they prefer.
fn bypass_proxies(command: &mut Command) {
    let read = |name| env::var(name).ok().filter(|hosts| !hosts.is_empty());
    for (name, other_spelling) in [("no_proxy", "NO_PROXY"), ("NO_PROXY", "no_proxy")] {
        let hosts = match read(name).or_else(|| read(other_spelling)) {
            // The wildcard counts only if it stands alone.
            Some(hosts) if hosts == "*" => hosts,
            Some(hosts) => format!("{hosts},127.0.0.1"),
            None => "127.0.0.1".to_owned(),
        };
        command.env(name, hosts);
    }
}

/// Uses a link, because the program's own folder may have other programs, which would hide those of the user.
fn put_program_on_path(command: &mut Command, folder: &Path) -> anyhow::Result<()> {
    let programs = folder.join("bin");
    fs::create_dir(&programs)?;
    symlink(env::current_exe()?, programs.join("plimsoll"))?;
    let inherited = env::var_os("PATH").unwrap_or_else(|| "/usr/bin:/bin".into());
    command.env("PATH", env::join_paths([programs].into_iter().chain(env::split_paths(&inherited)))?);
    Ok(())
}
