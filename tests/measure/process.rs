//! What a process uses, as Linux counts it.

use std::fs;
use std::ops::Range;
use std::time::Duration;

/// Linux counts processor time in hundredths of a second, whatever its own clock does.
const TICKS_PER_SECOND: f64 = 100.0;

/// Processor time so far, of all its threads.
pub(crate) fn processor(process: u32) -> Duration {
    sum_of_times(process, 11..13)
}

/// The same to the nanosecond, without the threads that have ended.
pub(crate) fn processor_of_threads(process: u32) -> Duration {
    let threads = fs::read_dir(format!("/proc/{process}/task")).expect("the process runs").flatten();
    let stats = threads.filter_map(|thread| fs::read_to_string(thread.path().join("schedstat")).ok());
    Duration::from_nanos(stats.filter_map(|stat| stat.split(' ').next()?.parse::<u64>().ok()).sum())
}

/// The same, with that of the child processes that have ended.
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
