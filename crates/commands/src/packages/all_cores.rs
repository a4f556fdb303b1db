//! Work on many files at once.

use std::num::NonZero;
use std::panic::resume_unwind;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::{iter, thread};

use parking_lot::Mutex;

use crate::failure::Failure;

/// Works on files with all cores, up to the first failure. What is made of them is in their order.
pub(super) fn on_all_cores<File: Send, Made: Send>(
    files: impl IntoIterator<Item = File, IntoIter: Send>,
    work: impl Fn(File) -> Result<Made, Failure> + Sync,
) -> Result<Vec<Made>, Failure> {
    let left = Mutex::new(files.into_iter().enumerate().fuse());
    let has_failed = AtomicBool::new(false);
    let take = || left.lock().next().filter(|_| !has_failed.load(Relaxed));
    let one_by_one = || {
        let work = |(place, file)| {
            let made = work(file);
            has_failed.fetch_or(made.is_err(), Relaxed);
            (place, made)
        };
        iter::from_fn(take).map(work).collect::<Vec<_>>()
    };
    let cores = thread::available_parallelism().map_or(1, NonZero::get);
    let mut made: Vec<_> = thread::scope(|scope| {
        let threads: Vec<_> = (0..cores).map(|_| scope.spawn(one_by_one)).collect();
        threads.into_iter().flat_map(|thread| thread.join().unwrap_or_else(|panic| resume_unwind(panic))).collect()
    });
    made.sort_unstable_by_key(|(place, _)| *place);
    made.into_iter().map(|(_, made)| made).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parallel_work_keeps_its_order_and_stops_at_the_first_failure() {
        let doubled = on_all_cores(0..1_000, |number| Ok(2 * number)).unwrap();
        assert_eq!(doubled, (0..1_000).map(|number| 2 * number).collect::<Vec<_>>());
        let fail = |number: u32| match number {
            7 => Err(Failure::Missing { detail: number.to_string() }),
            // The others would never end.
            _ => Ok(number),
        };
        let failed = on_all_cores(0.., fail).map(drop).unwrap_err();
        assert!(matches!(failed, Failure::Missing { detail } if detail == "7"));
    }
}
