//! The clock of a machine whose clock is off, and the syncs of a slow disk, for one process.
//!
//! A test preloads this library (`LD_PRELOAD`) into an unmodified binary. The library answers its calls for the wall-clock
//! time, offset from the machine's time by the number of nanoseconds that a file holds at that
//! moment, which may be negative. Durations use the monotonic clock and are unaffected, just as when
//! an operator sets the clock.
//!
//! Whatever is wrong ends the process: a test must not run with a clock that is right after all.

#![cfg(target_os = "linux")]

use std::ffi::{c_int, c_long};
use std::time::Duration;
use std::{fs, thread};

use libc::{CLOCK_REALTIME, clockid_t, timespec};

/// The variable that names the file. Writers replace the file atomically, so that a partial number is never read.
const FILE: &str = "PLIMSOLL_TEST_CLOCK";

/// The nanoseconds of a second.
const SECOND: i128 = 1_000_000_000;

/// `clock_gettime` of the C library, for callers that resolve the symbol after this library was loaded.
///
/// # Safety
/// As of that function: `time` is null, or a `timespec` may be written there.
#[expect(
    unsafe_code,
    reason = "it has the name and the signature of a function of C, and asks the system in its place"
)]
#[unsafe(no_mangle)]
pub unsafe extern "C" fn clock_gettime(clock: clockid_t, time: *mut timespec) -> c_int {
    // SAFETY: the system call has these two arguments, and asks of them what this function asks of its caller. It refuses
    // a null pointer, and the C library, which would come back here, is not in between.
    let answer = unsafe { libc::syscall(libc::SYS_clock_gettime, c_long::from(clock), time) };
    if answer != 0 {
        return -1;
    }
    if clock == CLOCK_REALTIME {
        // SAFETY: the call has succeeded, so it has written a whole `timespec` there; it is the caller's, who waits.
        let time = unsafe { &mut *time };
        *time = later(*time, nanos_ahead());
    }
    0
}

/// `fsync` of the C library, after the delay that the test has set.
#[expect(unsafe_code, reason = "it has the name of a function of C")]
#[unsafe(no_mangle)]
pub extern "C" fn fsync(descriptor: c_int) -> c_int {
    sync_slowly(libc::SYS_fsync, descriptor)
}

/// The same for `fdatasync`.
#[expect(unsafe_code, reason = "it has the name of a function of C")]
#[unsafe(no_mangle)]
pub extern "C" fn fdatasync(descriptor: c_int) -> c_int {
    sync_slowly(libc::SYS_fdatasync, descriptor)
}

/// The delay in milliseconds is in a file beside that of the clock, if there is one.
#[expect(unsafe_code, reason = "it asks the system in place of the C library")]
fn sync_slowly(call: c_long, descriptor: c_int) -> c_int {
    let file = std::env::var_os(FILE).map(|file| std::path::Path::new(&file).with_extension("sync"));
    let delay_ms = file.and_then(|file| fs::read_to_string(file).ok()?.trim().parse().ok());
    thread::sleep(Duration::from_millis(delay_ms.unwrap_or(0)));
    // SAFETY: both calls take one descriptor, refuse a wrong one, and touch no memory of the process.
    if unsafe { libc::syscall(call, c_long::from(descriptor)) } == 0 { 0 } else { -1 }
}

/// How far the clock is to be ahead now. None of what this calls asks for the time on the wall.
fn nanos_ahead() -> i128 {
    let file = std::env::var_os(FILE).expect("PLIMSOLL_TEST_CLOCK names the offset file");
    let text = fs::read_to_string(file).expect("the file is there");
    text.trim().parse().expect("it says a number of nanoseconds")
}

fn later(time: timespec, nanos: i128) -> timespec {
    let nanos = i128::from(time.tv_sec) * SECOND + i128::from(time.tv_nsec) + nanos;
    let (seconds, nanos) = (nanos.div_euclid(SECOND), nanos.rem_euclid(SECOND));
    let number = |number: i128| number.try_into().expect("the time is one of this age");
    timespec { tv_sec: number(seconds), tv_nsec: number(nanos) }
}
