//! The binary `plimsoll`. Its commands are in a library, which cargo can compile while `node` is still being optimised.

use std::process::ExitCode;

/// Writing to a node's store is measured to be 1.3 times as fast with it as with the system's allocator.
#[cfg(target_os = "linux")]
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    // In pages of 2 MiB a node takes 30 to 40 MiB more, and is not faster. This covers systems that use them unasked; mimalloc's
    // feature `no_thp` keeps it from asking for them before `main`.
    #[cfg(target_os = "linux")]
    let _ = rustix::thread::disable_transparent_huge_pages(true);
    plimsoll::run()
}
