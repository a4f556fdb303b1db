//! Lints the scripts in `deploy` and `.ci`, and runs the tests of what is there: they need YAML, Helm and Prometheus, and are in `tests/deploy`.

use std::ffi::OsStr;
use std::fs;
use std::path::Path;
use std::process::Command;

use crate::tools::Python;
use crate::{Depth, Trouble, root, run, tools};

const TESTS: &str = "tests/deploy";

/// Only the long run has these tests and files. The first two take over a minute, and the last matters only for a release.
const LONG_TESTS: [&str; 3] =
    ["test_a_cluster_goes_from_installation_to_restore", "test_each_fault_is_reported_once", "test_publishing.py"];

/// Its name does not begin with `test_`, so pytest runs it only if it is named.
const REGIONS: &str = "tests/deploy/long_regions.py";

/// Like [`REGIONS`], it runs only if it is named.
const KUBERNETES: &str = "tests/deploy/long_kubernetes.py";

/// Like [`REGIONS`], it runs only if it is named.
const PLATFORMS: &str = "tests/deploy/long_platforms.py";

/// The programs that real kubelets and their pods need, with their Debian packages.
const LAB_PROGRAMS: [(&str, &str); 9] = [
    ("containerd", "containerd"),
    ("runc", "runc"),
    ("/usr/lib/cni/bridge", "containernetworking-plugins"),
    ("conntrack", "conntrack"),
    ("ip", "iproute2"),
    ("iptables", "iptables"),
    ("openssl", "openssl"),
    ("tini", "tini"),
    ("unshare", "util-linux"),
];

/// The programs that the tests run, with their Debian packages.
const PROGRAMS: [(&str, &str); 19] = [
    ("file", "file"),
    ("fuser", "psmisc"),
    ("shellcheck", "shellcheck"),
    ("prometheus", "prometheus"),
    ("prometheus-alertmanager", "prometheus-alertmanager"),
    ("curl", "curl"),
    ("dpkg-shlibdeps", "dpkg-dev"),
    ("ip", "iproute2"),
    ("jq", "jq"),
    ("make", "make"),
    ("npm", "npm"),
    ("openssl", "openssl"),
    ("pgrep", "procps"),
    ("systemd-analyze", "systemd"),
    ("tini", "tini"),
    ("unshare", "util-linux"),
    ("unzip", "unzip"),
    ("/usr/sbin/nginx", "nginx-light"),
    ("/usr/lib/nginx/modules/ngx_stream_module.so", "libnginx-mod-stream"),
];

/// Checks them with a node of this program.
///
/// # Errors
/// [`Trouble::NotRun`] if a tool cannot be installed; [`Trouble::Failed`], with what was found above it.
pub(crate) fn check(program: &Path, depth: Depth) -> Result<(), Trouble> {
    tools::programs(&PROGRAMS)?;
    let (python, path) = (tools::deployment_tests()?, tools::path_with_helm()?);
    let scripts = "git grep --untracked -lE '^#!.*sh$' .ci deploy tests/deploy | xargs shellcheck";
    run(Command::new("sh").args(["-c", scripts]).current_dir(root()))?;
    run(tools::actionlint()?.current_dir(root()))?;
    run(python.program("ruff").args(["check", "--no-cache", TESTS]).current_dir(root()))?;
    run(python.program("ruff").args(["format", "--check", "--no-cache", TESTS]).current_dir(root()))?;
    let mut pytest = pytest(&python, TESTS, &path, program);
    if depth == Depth::Usual {
        pytest.args(["-k", &format!("not ({})", LONG_TESTS.join(" or "))]);
    }
    run(&mut pytest)
}

/// Installs the chart in three regions, whose pods run this program.
///
/// # Errors
/// As [`check`].
pub(crate) fn check_regions(program: &Path) -> Result<(), Trouble> {
    tools::programs(&[("ip", "iproute2"), ("openssl", "openssl"), ("unshare", "util-linux")])?;
    run_with_kubernetes(REGIONS, program)
}

/// Takes the chart through upgrades and outages under real kubelets.
///
/// # Errors
/// As [`check`], and [`Trouble::NotRun`] where containerd cannot run a container.
pub(crate) fn check_kubernetes(program: &Path) -> Result<(), Trouble> {
    tools::programs(&LAB_PROGRAMS)?;
    run_with_kubernetes(KUBERNETES, program)
}

/// Runs the static programs without glibc, under emulation, and in one cluster with `native`.
pub(crate) fn check_static_programs(native: &Path, x86_64: &Path, aarch64: &Path) -> Result<(), Trouble> {
    if !tools::is_root() {
        return Err(Trouble::NotRun("a root without glibc needs root".to_owned()));
    }
    tools::programs(&[("qemu-aarch64-static", "qemu-user-static"), ("busybox", "busybox-static"), ("zsh", "zsh")])?;
    let path = std::env::var_os("PATH").unwrap_or_default();
    let mut pytest = pytest(&tools::deployment_tests()?, PLATFORMS, &path, native);
    run(pytest.env("PLIMSOLL_TEST_STATIC_X86_64", x86_64).env("PLIMSOLL_TEST_STATIC_AARCH64", aarch64))
}

/// All tests of such a file are skipped if their cluster cannot run here, and pytest then exits with 0.
fn run_with_kubernetes(tests: &str, program: &Path) -> Result<(), Trouble> {
    let report = tools::target().join("verify/pytest.xml");
    let mut pytest = pytest(&tools::deployment_tests()?, tests, &tools::path_with_kubernetes()?, program);
    run(pytest.arg("--junit-xml").arg(&report))?;
    let report = fs::read_to_string(report)
        .map_err(|error| Trouble::Failed(format!("cannot read the report of pytest: {error}")))?;
    reason_for_skipping(&report).map_or(Ok(()), |reason| Err(Trouble::NotRun(reason)))
}

fn reason_for_skipping(report: &str) -> Option<String> {
    let (_, skipped) = report.split_once("<skipped ")?;
    let (_, message) = skipped.split_once("message=\"")?;
    message.split('"').next().map(|reason| reason.replace("&quot;", "\""))
}

fn pytest(python: &Python, tests: &str, path: &OsStr, program: &Path) -> Command {
    let mut pytest = python.program("pytest");
    pytest.args(["--quiet", "-rs", "-p", "no:cacheprovider", tests]).current_dir(root());
    pytest.env("PYTHONPYCACHEPREFIX", tools::target().join("pycache"));
    pytest.env("PATH", path).env("PLIMSOLL_TEST_BINARY", program);
    pytest
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_reason_of_a_skipped_test_is_found_in_the_report() {
        let skipped =
            r#"<testcase name="a"><skipped type="pytest.skip" message="pods need root">…</skipped></testcase>"#;
        assert_eq!(reason_for_skipping(skipped).as_deref(), Some("pods need root"));
        assert_eq!(reason_for_skipping(r#"<testsuite skipped="0"><testcase name="a" /></testsuite>"#), None);
    }
}
