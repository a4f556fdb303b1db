//! `SplitMix64`, the seeded generator by Steele, Lea and Flood: for jitter, ids and benchmarks, never for secrets.
//!
//! It is not taken from a library because its output must never change: nodes of different versions rank their peers by
//! [`mix`], and the seeds of the simulation's regression tests depend on the sequence.

use std::sync::atomic::{AtomicU64, Ordering};

const GOLDEN_GAMMA: u64 = 0x9e37_79b9_7f4a_7c15;

/// A sequence of pseudo-random numbers that depends only on its seed. Threads can share it.
#[derive(Debug)]
pub struct SplitMix64(AtomicU64);

impl SplitMix64 {
    pub const fn new(seed: u64) -> Self {
        Self(AtomicU64::new(seed))
    }

    pub fn draw(&self) -> u64 {
        mix(self.0.fetch_add(GOLDEN_GAMMA, Ordering::Relaxed).wrapping_add(GOLDEN_GAMMA))
    }
}

/// Hashes a number, so that each bit of the input affects all bits of the output.
pub const fn mix(bits: u64) -> u64 {
    let bits = (bits ^ (bits >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let bits = (bits ^ (bits >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    bits ^ (bits >> 31)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_sequence_is_that_of_the_reference_implementation() {
        let numbers = SplitMix64::new(0);
        assert_eq!([numbers.draw(), numbers.draw()], [0xe220_a839_7b1d_cdaf, 0x6e78_9e6a_a1b9_65f4]);
    }
}
