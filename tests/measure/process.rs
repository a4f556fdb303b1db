//! What a process uses, as Linux counts it.

use std::fs;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// Linux counts processor time in hundredths of a second, whatever its own clock does.
const TICKS_PER_SECOND: f64 = 100.0;

/// Processor time so far, of all its threads.
pub(crate) fn processor(process: u32) -> Duration {
    sum_of_times(process, 11..13)
}

/// The same to the nanosecond, without the threads that have ended.
pub(crate) fn processor_of_threads(process: u32) -> Duration {
    threads(process).filter_map(|thread| time_on_processor(&thread)).sum()
}

/// The same for the thread with this name.
pub(crate) fn processor_of_thread(process: u32, name: &str) -> Duration {
    let has_name = |thread: &PathBuf| fs::read_to_string(thread.join("comm")).is_ok_and(|comm| comm.trim_end() == name);
    threads(process).find(has_name).and_then(|thread| time_on_processor(&thread)).expect("the thread runs")
}

fn threads(process: u32) -> impl Iterator<Item = PathBuf> {
    fs::read_dir(format!("/proc/{process}/task")).expect("the process runs").flatten().map(|thread| thread.path())
}

fn time_on_processor(thread: &Path) -> Option<Duration> {
    let stat = fs::read_to_string(thread.join("schedstat")).ok()?;
    stat.split(' ').next()?.parse().ok().map(Duration::from_nanos)
}

/// Like [`processor`], with that of the child processes that have ended.
pub(crate) fn processor_with_children(process: u32) -> Duration {
    sum_of_times(process, 11..15)
}

fn sum_of_times(process: u32, columns: Range<usize>) -> Duration {
    let stat = fs::read_to_string(format!("/proc/{process}/stat")).expect("the process runs");
    // The name, in parentheses, may have spaces in it.
    let fields: Vec<&str> = stat.rsplit(')').next().unwrap_or_default().split_whitespace().collect();
    let ticks: f64 = fields[columns].iter().map(|ticks| ticks.parse::<f64>().expect("a number")).sum();
    Duration::from_secs_f64(ticks / TICKS_PER_SECOND)
}

/// The most memory it has had resident, in MiB.
pub(crate) fn resident_max_mib(process: u32) -> f64 {
    plimsoll_tests::machine::memory_mib(process, "VmHWM")
}
