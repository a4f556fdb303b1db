//! Random bytes for secrets. The seed of a platform has only 64 bits, and ids that clients see follow from it.

use plimsoll_domain::split_mix::SplitMix64;

/// Where the secrets of managed API tokens come from.
#[derive(Debug, Default)]
pub struct Entropy {
    /// `None` stands for the operating system.
    simulated: Option<SplitMix64>,
}

impl Entropy {
    /// Secrets that follow from a seed, so that anybody can guess them. This is only for simulations.
    #[must_use]
    pub fn predictable(seed: u64) -> Self {
        Self { simulated: Some(SplitMix64::new(seed)) }
    }

    pub(crate) fn draw(&self) -> Result<[u8; 32], getrandom::Error> {
        let mut bytes = [0; 32];
        match &self.simulated {
            Some(random) => bytes.fill_with(|| random.draw().to_le_bytes()[0]),
            None => getrandom::fill(&mut bytes)?,
        }
        Ok(bytes)
    }
}
