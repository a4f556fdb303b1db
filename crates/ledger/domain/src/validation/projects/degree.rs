//! How broken something is.

use crate::validation::commit::Colour;

/// From 0 for green to 1 for fully broken, in billionths: events have no floating-point numbers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Degree(u32);

impl Degree {
    pub const GREEN: Self = Self(0);
    pub const BROKEN: Self = Self(1_000_000_000);

    /// `None` outside of 0 to 1. Rounding never makes a degree green.
    pub fn new(degree: f64) -> Option<Self> {
        let billionths = (degree * f64::from(Self::BROKEN.0)).round() as u32;
        (0.0..=1.0).contains(&degree).then_some(Self(billionths.max((degree > 0.0).into())))
    }

    pub fn from_billionths(billionths: u32) -> Option<Self> {
        (billionths <= Self::BROKEN.0).then_some(Self(billionths))
    }

    pub const fn billionths(self) -> u32 {
        self.0
    }

    pub fn get(self) -> f64 {
        f64::from(self.0) / f64::from(Self::BROKEN.0)
    }

    pub const fn colour(self) -> Colour {
        if self.0 == 0 { Colour::Green } else { Colour::Red }
    }
}
