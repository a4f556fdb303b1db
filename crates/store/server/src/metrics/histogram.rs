//! A histogram of durations, in fixed buckets.
//!
//! It keeps no samples, so its memory is bounded even if the node is never scraped. Recording takes two additions.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use super::text_format::write_line;

/// Upper bounds of the buckets. A cursor from memory takes about 100 µs under load, a write one sync, a wait up to a minute.
const BOUNDS_MICROS: [u64; 15] = [
    100, 250, 500, 1_000, 2_500, 5_000, 10_000, 25_000, 50_000, 100_000, 250_000, 500_000, 1_000_000, 10_000_000,
    60_000_000,
];

/// The counts of the buckets, and the sum of all durations.
#[derive(Debug, Default)]
pub(crate) struct Histogram {
    /// How many fell into each bucket; the last is for what exceeds every bound.
    counts: [AtomicU64; BOUNDS_MICROS.len() + 1],
    sum_nanos: AtomicU64,
}

impl Histogram {
    pub(crate) fn record(&self, duration: Duration) {
        let nanos = u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX);
        let bucket = BOUNDS_MICROS.iter().position(|bound| nanos <= bound * 1_000).unwrap_or(BOUNDS_MICROS.len());
        self.counts[bucket].fetch_add(1, Ordering::Relaxed);
        self.sum_nanos.fetch_add(nanos, Ordering::Relaxed);
    }

    /// Writes the series of this histogram; nothing where nothing was recorded. `labels` are as in the text format,
    /// without braces.
    pub(crate) fn render(&self, name: &str, labels: &str, text: &mut String) {
        let counts: Vec<u64> = self.counts.iter().map(|count| count.load(Ordering::Relaxed)).collect();
        let total: u64 = counts.iter().sum();
        if total == 0 {
            return;
        }
        let mut below = 0;
        for (bound, count) in BOUNDS_MICROS.into_iter().zip(&counts) {
            let bound = Duration::from_micros(bound).as_secs_f64();
            below += count;
            write_line(text, format_args!("{name}_bucket{{{labels},le=\"{bound}\"}} {below}"));
        }
        let seconds = Duration::from_nanos(self.sum_nanos.load(Ordering::Relaxed)).as_secs_f64();
        write_line(text, format_args!("{name}_bucket{{{labels},le=\"+Inf\"}} {total}"));
        write_line(text, format_args!("{name}_sum{{{labels}}} {seconds}"));
        write_line(text, format_args!("{name}_count{{{labels}}} {total}"));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn buckets_are_cumulative() {
        let histogram = Histogram::default();
        for millis in [0, 1, 2, 70_000] {
            histogram.record(Duration::from_millis(millis));
        }
        let mut text = String::new();
        histogram.render("x", "a=\"b\"", &mut text);
        for line in [
            "x_bucket{a=\"b\",le=\"0.0001\"} 1",
            "x_bucket{a=\"b\",le=\"0.001\"} 2",
            "x_bucket{a=\"b\",le=\"0.0025\"} 3",
            "x_bucket{a=\"b\",le=\"60\"} 3",
            "x_bucket{a=\"b\",le=\"+Inf\"} 4",
            "x_sum{a=\"b\"} 70.003",
            "x_count{a=\"b\"} 4",
        ] {
            assert!(text.lines().any(|found| found == line), "{line} is not in\n{text}");
        }
    }

    #[test]
    fn bucket_bounds_ascend_and_are_labelled_in_seconds() {
        assert!(BOUNDS_MICROS.is_sorted_by(|a, b| a < b));
        let histogram = Histogram::default();
        let mut text = String::new();
        histogram.record(Duration::ZERO);
        histogram.render("x", "a=\"b\"", &mut text);
        let labels: Vec<_> = text.lines().filter_map(|line| line.split('"').nth(3)).collect();
        assert_eq!(
            labels.join(" "),
            "0.0001 0.00025 0.0005 0.001 0.0025 0.005 0.01 0.025 0.05 0.1 0.25 0.5 1 10 60 +Inf"
        );
    }
}
