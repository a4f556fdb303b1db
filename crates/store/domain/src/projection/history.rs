//! How a merge reads the stored facts of an artifact.

use super::fact::Fact;
use super::place::Place;

/// The stored facts of one artifact. They are read as they are taken.
pub trait History {
    type Error;

    /// The facts whose places are after `after` and before `before`, the greatest place first.
    fn between(&self, after: Option<Place>, before: Option<Place>) -> impl Iterator<Item = Result<Fact, Self::Error>>;

    /// The facts whose places are after this one, the least place first.
    fn after(&self, place: Place) -> impl Iterator<Item = Result<Fact, Self::Error>>;
}
