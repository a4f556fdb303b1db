//! What the users of each region saw over time.
//!
//! A run is divided into a bounded number of intervals, so a band does not grow with the run. An interval keeps its greatest
//! staleness and counts every failure, so a short spike stays visible.

use std::time::Duration;

use serde::Serialize;

use crate::impact::{INFINITE, RegionImpact, Wait};

/// An interval is then at least two pixels wide on a laptop.
const INTERVALS_MAX: u64 = 500;

/// A post is slow if its acknowledgement takes longer, which a round trip between continents does not. `users.js` names this bound.
const SLOW_POST: Duration = Duration::from_secs(1);

pub(super) fn micros(time: Duration) -> u64 {
    u64::try_from(time.as_micros()).unwrap_or(u64::MAX)
}

/// The intervals of a run, in microseconds.
#[derive(Debug, Clone, Copy)]
pub(super) struct Intervals {
    pub(super) length: u64,
    end: u64,
}

/// The series of one region, with a value for each interval. A request counts in the interval in which it began.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Band<'a> {
    name: &'a str,
    /// The age of the oldest post that a node of the region lacks. `None` if no post had to reach the region.
    staleness_ms: Option<Vec<u64>>,
    refused_posts: Vec<u64>,
    slow_posts: Vec<u64>,
    failed_reads: Vec<u64>,
    /// These count at the time of their acknowledgement.
    lost_posts: Vec<u64>,
    /// 1 for each interval that an outage touches, else 0.
    without_ledger: Vec<u64>,
}

impl Intervals {
    pub(super) fn of(lasted: Duration) -> Self {
        let end = micros(lasted).max(1);
        let mut round_lengths = (4..18).flat_map(|power| [1, 2, 5].map(|digit| digit * 10_u64.pow(power)));
        let length = round_lengths.find(|length| end.div_ceil(*length) <= INTERVALS_MAX).unwrap_or(end);
        Self { length, end }
    }

    pub(super) fn band(self, region: &RegionImpact) -> Band<'_> {
        let has_failed = |request: &&Wait| request.end == INFINITE;
        let is_slow = |post: &&Wait| !has_failed(post) && post.end > post.start + SLOW_POST;
        Band {
            name: &region.name,
            staleness_ms: (!region.lags.is_empty()).then(|| self.staleness_ms(&region.lags)),
            refused_posts: self.count(region.posts.iter().filter(has_failed).map(|post| post.start)),
            slow_posts: self.count(region.posts.iter().filter(is_slow).map(|post| post.start)),
            failed_reads: self.count(region.reads.iter().filter(has_failed).map(|read| read.start)),
            lost_posts: self.count(region.lost.iter().map(|(_, acknowledged)| *acknowledged)),
            without_ledger: self.touched_by(region.ledger_outages.as_deref().unwrap_or_default()),
        }
    }

    /// A time at or after the end of the run belongs to the last interval.
    fn index(self, time: u64) -> usize {
        usize::try_from(time.min(self.end - 1) / self.length).expect("the number of intervals is bounded")
    }

    fn zeros(self) -> Vec<u64> {
        vec![0; self.index(self.end) + 1]
    }

    fn count(self, times: impl Iterator<Item = Duration>) -> Vec<u64> {
        let mut counts = self.zeros();
        for time in times {
            counts[self.index(micros(time))] += 1;
        }
        counts
    }

    fn touched_by(self, periods: &[Wait]) -> Vec<u64> {
        let mut touched = self.zeros();
        for period in periods.iter().filter(|period| micros(period.start) < micros(period.end)) {
            touched[self.index(micros(period.start))..=self.index(micros(period.end) - 1)].fill(1);
        }
        touched
    }

    fn staleness_ms(self, lags: &[Wait]) -> Vec<u64> {
        let mut greatest = self.zeros();
        for lag in lags {
            let acknowledged = micros(lag.start);
            let arrived = micros(lag.end).min(self.end);
            let mut time = acknowledged;
            while time < arrived {
                let index = self.index(time);
                time = (time + 1).next_multiple_of(self.length).min(arrived);
                greatest[index] = greatest[index].max((time - acknowledged) / 1_000);
            }
        }
        greatest
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FIVE_SECONDS: Intervals = Intervals { length: 1_000_000, end: 5_000_000 };

    const fn ms(millis: u64) -> Duration {
        Duration::from_millis(millis)
    }

    #[test]
    fn staleness_is_the_age_of_the_oldest_missing_post() {
        let lags = [ms(2_000)..ms(4_000), ms(500)..ms(2_700), ms(600)..ms(700)];
        assert_eq!(FIVE_SECONDS.staleness_ms(&lags), [500, 1_500, 2_200, 2_000, 0]);
    }

    #[test]
    fn a_post_that_never_arrives_ages_until_the_end_of_the_run() {
        assert_eq!(FIVE_SECONDS.staleness_ms(&[ms(2_500)..INFINITE, ms(9)..ms(9)]), [0, 0, 500, 1_500, 2_500]);
    }

    #[test]
    fn each_failure_counts_once_also_at_the_ends_of_the_run() {
        let region = RegionImpact {
            posts: vec![ms(0)..INFINITE, ms(999)..INFINITE, ms(1_000)..ms(2_000), ms(2_000)..ms(3_001)],
            reads: vec![ms(0)..ms(3_000), ms(5_000)..INFINITE],
            ledger_outages: Some(vec![ms(500)..ms(2_000), ms(3_000)..INFINITE]),
            lost: vec![("u1-3".into(), ms(2_000))],
            ..RegionImpact::default()
        };
        let band = FIVE_SECONDS.band(&region);
        assert_eq!(band.refused_posts, [2, 0, 0, 0, 0]);
        assert_eq!(band.slow_posts, [0, 0, 1, 0, 0]);
        assert_eq!(band.failed_reads, [0, 0, 0, 0, 1]);
        assert_eq!(band.lost_posts, [0, 0, 1, 0, 0]);
        assert_eq!(band.without_ledger, [1, 1, 0, 1, 1]);
        assert_eq!(band.staleness_ms, None, "a figure that was not measured is not zero");
    }

    #[test]
    fn the_band_of_a_day_is_small_and_keeps_a_short_spike() {
        let mut lags: Vec<Wait> = (0..86_400).map(|second| ms(second * 1_000)..ms(second * 1_000 + 40)).collect();
        lags.push(ms(7_777)..ms(8_677));
        let region = RegionImpact { lags, ..RegionImpact::default() };
        let band = Intervals::of(Duration::from_hours(24)).band(&region);
        assert!(serde_json::to_string(&band).unwrap().len() < 8_000);
        assert_eq!(band.staleness_ms.unwrap()[..2], [900, 40]);
    }

    #[test]
    fn a_run_that_ended_at_once_has_one_interval() {
        assert_eq!(Intervals::of(Duration::ZERO).count([ms(3)].into_iter()), [1]);
    }
}
