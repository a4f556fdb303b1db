//! The tests in Rust: those of `cargo test`, and the slower ones that it leaves out.
//!
//! The slower ones are started without cargo, which would wait for the lock on the target folder while other steps compile.

use std::num::NonZero;
use std::process::Command;
use std::{env, fs, thread};

use crate::lints::cargo_with_clippy;
use crate::{Depth, Trouble, cargo, long_tests, not_run_file, root, run, succeeds, tools};

/// The least number of end-to-end tests that run at a time: most wait for a node more than they compute.
/// More than four on two cores only slow each other down.
const TEST_THREADS_MIN: usize = 4;

/// In the long run, these tests run one at a time, after the others. The first needs both cores of a small machine to keep up with its
/// load, and the second writes over 30 GiB.
const HEAVY_TESTS: [&str; 2] = ["partition::planes::", "partition::sizes::"];

/// A script that runs the program `$0` with a tmpfs as its temporary folder.
const IN_MEMORY: &str = concat!(
    r#"export TMPDIR="$(mktemp -d)"; "#,
    r#"trap 'umount --lazy "$TMPDIR"; rmdir "$TMPDIR"' EXIT; "#,
    r#"mount -t tmpfs tmpfs "$TMPDIR" && "$0" "$@""#,
);

/// A test program that a later step runs.
struct Suite {
    /// The name of its target.
    name: &'static str,
    /// The folder of its package.
    folder: &'static str,
}

const END_TO_END: Suite = Suite { name: "e2e", folder: "tests" };
const SIMULATOR: Suite = Suite { name: "simulator", folder: "sim" };
const GIT: Suite = Suite { name: "git", folder: "crates/scm" };

/// What a newcomer runs, with larger sizes.
pub(crate) fn quick(depth: Depth) -> Result<(), Trouble> {
    let mut cargo = cargo_with_clippy();
    if depth == Depth::Long {
        cargo.env("PLIMSOLL_TEST_LONG", "1");
    }
    run(cargo.args(["test", "--locked", "--no-fail-fast"]))
}

/// Runs the small sizes of the tests, in the build that they share with the demo.
pub(crate) fn plain(_: Depth) -> Result<(), Trouble> {
    run(cargo().env_remove("PLIMSOLL_TEST_FULL_SIZE").args(["test", "--locked", "--no-fail-fast"]))
}

/// Builds all libraries, programs and suites, also those that `cargo test` leaves out.
pub(crate) fn build_command() -> Command {
    let mut build = cargo_with_clippy();
    build.args(["build", "--locked", "--quiet", "--lib", "--bins", "--test", "*"]);
    build
}

/// Builds the programs and the suites, and gives each suite a name without a hash.
pub(crate) fn build(_: Depth) -> Result<(), Trouble> {
    let mut build = build_command();
    run(&mut build)?;
    let failed = |error: std::io::Error| Trouble::Failed(format!("the tests cannot be found: {error}"));
    let messages = build.args(["--message-format", "json"]).output().map_err(failed)?.stdout;
    let messages = String::from_utf8_lossy(&messages);
    for Suite { name, .. } in [END_TO_END, SIMULATOR, GIT] {
        let mut programs = messages.split("\"executable\":\"").skip(1).filter_map(|rest| rest.split('"').next());
        let program = programs.find(|path| path.contains(&format!("/out/{name}-")));
        let program = program.ok_or_else(|| Trouble::Failed(format!("cargo has not built the test {name}")))?;
        let link = tools::built(name);
        let _ = fs::remove_file(&link);
        fs::hard_link(program, link).map_err(failed)?;
    }
    Ok(())
}

pub(crate) fn end_to_end(depth: Depth) -> Result<(), Trouble> {
    install(&[("mkfs.ext4", "e2fsprogs"), ("losetup", "mount"), ("xfs_io", "xfsprogs")]);
    install(&[("ip", "iproute2"), ("iptables", "iptables"), ("/usr/sbin/nginx", "nginx-light")]);
    install(&[("/usr/sbin/sshd", "openssh-server"), ("git-lfs", "git-lfs"), ("curl", "curl")]);
    // `cargo test` has left these out if their programs were not installed yet.
    let of_servers = run(GIT.command().args(["ssh::", "git_lfs"]));
    let tests = || end_to_end_command(depth);
    let of_nodes = match depth {
        Depth::Usual => run(tests().args(skipping(long_tests::END_TO_END))),
        Depth::Long => {
            let light = run(tests().args(skipping(&HEAVY_TESTS)));
            let heavy = run(tests().args(HEAVY_TESTS).arg("--test-threads=1"));
            light.and(heavy)
        }
    };
    of_nodes.and(of_servers)
}

fn end_to_end_command(depth: Depth) -> Command {
    let mut tests = END_TO_END.command_with_own_mounts(depth);
    tests.env("PLIMSOLL_TEST_BINARY", tools::built("plimsoll"));
    tests.env("PLIMSOLL_TEST_CLOCK_LIBRARY", tools::built("libplimsoll_test_clock.so"));
    tests.envs(tools::gitea().map(|program| ("PLIMSOLL_TEST_GITEA", program)));
    if env::var_os("RUST_TEST_THREADS").is_none() {
        let cores = thread::available_parallelism().map_or(1, NonZero::get);
        tests.env("RUST_TEST_THREADS", cores.max(TEST_THREADS_MIN).to_string());
    }
    if depth == Depth::Long {
        tests.env("PLIMSOLL_TEST_ROUNDS", "20");
    }
    tests
}

pub(crate) fn simulator(depth: Depth) -> Result<(), Trouble> {
    install(&[("chromium", "chromium")]);
    let mut tests = SIMULATOR.command();
    if depth == Depth::Usual {
        tests.args(skipping(long_tests::SIMULATOR));
    }
    run(&mut tests)
}

fn skipping<'a>(names: &[&'a str]) -> Vec<&'a str> {
    names.iter().flat_map(|name| ["--skip", name]).collect()
}

/// If that fails, the tests that need the programs report that they have not run.
fn install(programs: &[(&str, &str)]) {
    let _ = tools::programs(programs);
}

impl Suite {
    fn command(&self) -> Command {
        self.in_folder(Command::new(tools::built(self.name)))
    }

    /// A container of a step that runs beside it would inherit its disks, and keep them mounted.
    ///
    /// Its temporary files are in memory: other steps can stall syncs for seconds, and a node then reports that its disk hangs. The long run
    /// writes too much for that, and covers real syncs.
    fn command_with_own_mounts(&self, depth: Depth) -> Command {
        if !succeeds(Command::new("unshare").args(["--mount", "true"])) {
            return self.command();
        }
        let mut unshare = Command::new("unshare");
        unshare.arg("--mount");
        if depth == Depth::Usual {
            unshare.args(["sh", "-c", IN_MEMORY]);
        }
        unshare.arg(tools::built(self.name));
        self.in_folder(unshare)
    }

    fn in_folder(&self, mut command: Command) -> Command {
        command.current_dir(root().join(self.folder)).env("PLIMSOLL_TESTS_NOT_RUN", not_run_file());
        command
    }
}
