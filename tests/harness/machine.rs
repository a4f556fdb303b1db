//! What a test may need of the machine, and how it says that it did not get it.

use std::env;
use std::fs::OpenOptions;
use std::io::Write;
use std::net::{Ipv4Addr, TcpListener};
use std::process::Command;
use std::sync::atomic::{AtomicU8, Ordering};
use std::time::Duration;

/// How often a crash test crashes: `PLIMSOLL_TEST_ROUNDS` times, or twice by default.
#[must_use]
pub fn rounds() -> u32 {
    env::var("PLIMSOLL_TEST_ROUNDS").ok().and_then(|rounds| rounds.parse().ok()).unwrap_or(2)
}

/// How long a soak test runs: `PLIMSOLL_TEST_MINUTES`. Without that it runs its [`rounds`].
#[must_use]
pub fn soak_time() -> Option<Duration> {
    env::var("PLIMSOLL_TEST_MINUTES").ok()?.parse().ok().map(Duration::from_mins)
}

/// A line of a process's status in MiB, such as `VmHWM`.
///
/// # Panics
/// If the process has ended.
#[must_use]
pub fn memory_mib(process: u32, name: &str) -> f64 {
    let status = std::fs::read_to_string(format!("/proc/{process}/status")).expect("the process runs");
    let line = status.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':')).expect("Linux tells it");
    line.trim().trim_end_matches(" kB").parse::<f64>().expect("a number") / 1_024.0
}

/// From this number of rounds on, tests may take minutes. `cargo verify --long` sets this number.
const LONG_ROUNDS: u32 = 20;

/// Whether a test may take minutes.
#[must_use]
pub fn takes_long() -> bool {
    rounds() >= LONG_ROUNDS
}

/// A free port at an address of loopback that belongs to this process, so that it stays free while its server is down.
///
/// # Panics
/// If loopback has no such address.
#[must_use]
pub fn free_address() -> String {
    own_listener().local_addr().expect("it is bound").to_string()
}

/// Listens at such an address. Binding a [`free_address`] at once could fail: a child that is being started may still hold its socket.
pub(crate) fn own_listener() -> TcpListener {
    static TAKEN: AtomicU8 = AtomicU8::new(0);
    let [.., high, low] = std::process::id().to_be_bytes();
    // Tests that choose their own address take it from 127.0.0.0/16.
    let host = Ipv4Addr::new(127, 1 + TAKEN.fetch_add(1, Ordering::Relaxed) % 254, high, low);
    TcpListener::bind((host, 0)).expect("a port is free")
}

/// Says that a test did not run here, and why: `cargo verify` lists it.
///
/// # Panics
/// Where the report cannot be written: a check must not be skipped in silence.
pub fn not_run(test: &str, why: &str) {
    // Written at once: another test may say the same at this moment.
    let line = format!("{test}: {}\n", why.replace('\n', " "));
    match env::var_os("PLIMSOLL_TESTS_NOT_RUN") {
        None => assert!(write!(std::io::stderr(), "NOT RUN {line}").is_ok(), "the report cannot be written"),
        Some(path) => {
            let report = OpenOptions::new().create(true).append(true).open(path);
            report.and_then(|mut report| report.write_all(line.as_bytes())).expect("the report can be written");
        }
    }
}

/// Runs a command; its output on success.
///
/// # Errors
/// What it printed on its error output, or why it could not be started.
pub fn command(program: &str, arguments: &[&str]) -> Result<String, String> {
    let output = Command::new(program).args(arguments).output().map_err(|error| format!("{program}: {error}"))?;
    if output.status.success() {
        return Ok(String::from_utf8_lossy(&output.stdout).trim().to_owned());
    }
    Err(format!("{program} {}: {}", arguments.join(" "), String::from_utf8_lossy(&output.stderr).trim()))
}
