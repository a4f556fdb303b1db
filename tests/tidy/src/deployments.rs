//! Lints the scripts in `deploy`, and runs the tests of what is there: they need YAML, Helm and Prometheus, and are in `tests/deploy`.

use std::ffi::OsStr;
use std::path::Path;
use std::process::Command;

use crate::tools::Python;
use crate::{Trouble, root, run, tools};

const TESTS: &str = "tests/deploy";

/// Its name does not begin with `test_`, so pytest runs it only if it is named.
const REGIONS: &str = "tests/deploy/long_regions.py";

/// The programs that the tests run, with their Debian packages.
const PROGRAMS: [(&str, &str); 14] = [
    ("shellcheck", "shellcheck"),
    ("prometheus", "prometheus"),
    ("curl", "curl"),
    ("dpkg-shlibdeps", "dpkg-dev"),
    ("ip", "iproute2"),
    ("jq", "jq"),
    ("make", "make"),
    ("openssl", "openssl"),
    ("pgrep", "procps"),
    ("systemd-analyze", "systemd"),
    ("tini", "tini"),
    ("unshare", "util-linux"),
    ("/usr/sbin/nginx", "nginx-light"),
    ("/usr/lib/nginx/modules/ngx_stream_module.so", "libnginx-mod-stream"),
];

/// Checks them with a node of this program.
///
/// # Errors
/// [`Trouble::NotRun`] if a tool cannot be installed; [`Trouble::Failed`], with what was found above it.
pub(crate) fn check(program: &Path) -> Result<(), Trouble> {
    tools::programs(&PROGRAMS)?;
    let (python, path) = (tools::deployment_tests()?, tools::path_with_helm()?);
    let scripts = "git grep --untracked -lE '^#!.*sh$' deploy | xargs shellcheck";
    run(Command::new("sh").args(["-c", scripts]).current_dir(root()))?;
    run(python.program("ruff").args(["check", "--no-cache", TESTS]).current_dir(root()))?;
    run(python.program("ruff").args(["format", "--check", "--no-cache", TESTS]).current_dir(root()))?;
    pytest(&python, TESTS, &path, program)
}

/// Installs the chart in three regions, whose pods run this program.
///
/// # Errors
/// As [`check`].
pub(crate) fn check_regions(program: &Path) -> Result<(), Trouble> {
    tools::programs(&[("ip", "iproute2"), ("openssl", "openssl"), ("unshare", "util-linux")])?;
    pytest(&tools::deployment_tests()?, REGIONS, &tools::path_with_kubernetes()?, program)
}

fn pytest(python: &Python, tests: &str, path: &OsStr, program: &Path) -> Result<(), Trouble> {
    let mut pytest = python.program("pytest");
    pytest.args(["--quiet", "-rs", "-p", "no:cacheprovider", tests]).current_dir(root());
    pytest.env("PYTHONPYCACHEPREFIX", tools::target().join("pycache"));
    run(pytest.env("PATH", path).env("PLIMSOLL_TEST_BINARY", program))
}
