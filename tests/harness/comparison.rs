//! Compares the figures of a benchmark with those of the previous release.
//!
//! One run says little, because some latencies vary fivefold. So the two programs take turns for as long as a figure looks worse. It is a
//! regression only if, after the last round, each of its values is clearly worse than each of the previous release's. For two equal programs,
//! the chance of that is below 1 in 250.

const ROUNDS_MAX: usize = 5;

/// A figure is clearly worse if it is off by more than this factor.
const TOLERANCE: f64 = 1.2;

/// A result that depends on the machine. It has no fixed limit, and is compared with the previous release.
#[derive(Debug, Clone)]
pub struct Figure {
    pub what: String,
    pub better: Better,
    pub value: f64,
}

#[derive(Debug, Clone, Copy)]
pub enum Better {
    Lower,
    Higher,
}

/// The values of one figure in all rounds so far.
pub struct Comparison {
    pub figure: Figure,
    pub current: Vec<f64>,
    /// Empty if the previous release fails before it comes to this figure.
    pub previous: Vec<f64>,
}

impl Comparison {
    #[must_use]
    pub fn looks_worse(&self) -> bool {
        let is_worse = |current: f64, previous: f64| match self.figure.better {
            Better::Lower => current > previous * TOLERANCE,
            Better::Higher => current < previous / TOLERANCE,
        };
        let is_worse_than_all = |current: &f64| self.previous.iter().all(|previous| is_worse(*current, *previous));
        !self.previous.is_empty() && self.current.iter().all(is_worse_than_all)
    }
}

/// `figures` are from a first run of the current program. A run that fails returns only the values that it has found until then.
///
/// # Errors
/// If a later run of the current program fails.
pub fn compare(
    figures: Vec<Figure>,
    mut run_current: impl FnMut() -> Vec<f64>,
    mut run_previous: impl FnMut() -> Vec<f64>,
) -> Result<Vec<Comparison>, &'static str> {
    let begin = |figure: Figure| Comparison { current: vec![figure.value], previous: Vec::new(), figure };
    let mut comparisons = Vec::from_iter(figures.into_iter().map(begin));
    for round in 1..=ROUNDS_MAX {
        for (comparison, value) in comparisons.iter_mut().zip(run_previous()) {
            comparison.previous.push(value);
        }
        if round == ROUNDS_MAX || !comparisons.iter().any(Comparison::looks_worse) {
            break;
        }
        let values = run_current();
        if values.len() != comparisons.len() {
            return Err("This build has failed in a later round.");
        }
        for (comparison, value) in comparisons.iter_mut().zip(values) {
            comparison.current.push(value);
        }
    }
    Ok(comparisons)
}
