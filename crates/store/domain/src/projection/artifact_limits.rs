//! The limits on the metadata of one artifact.
//!
//! They apply to posts, and never to a merge, so concurrent posts can exceed them. A post is refused only if it makes that worse.

use super::attribute::{ATTRIBUTES_BYTES_MAX, ATTRIBUTES_MAX};
use super::invalid::{Invalid, Rule};
use super::metadata::Metadata;
use super::place::Place;
use super::registers::Registers;

/// The most names of attributes, including removed ones. The marked refs have the same limit.
pub const REMEMBERED_NAMES_MAX: usize = 256;

/// A cluster has at most this many members, each of which can fill an artifact to its limits during a partition.
const MERGED_FACTOR: usize = 256;

/// The limits that apply to a post.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Limits {
    #[default]
    Usual,
    /// For a copy of a state that a merge has made, as in an import.
    OfMergedState,
}

#[derive(Clone, Copy)]
struct Size {
    values: usize,
    bytes: usize,
    names: usize,
    marks: usize,
}

impl Limits {
    /// Checks what the artifact would have after a post with this place.
    pub(super) fn check(self, registers: &Registers, place: Place, posted: &Metadata) -> Result<(), Invalid> {
        if posted.attributes.is_empty() && posted.ref_marks.is_empty() {
            return Ok(());
        }
        let before = Size::of(registers);
        // Most artifacts are far from their limits, and need no trial merge.
        if self.check_growth(before, before.plus_all_of(posted)).is_ok() {
            return Ok(());
        }
        let mut merged = registers.clone();
        merged.merge(place, posted);
        self.check_growth(before, Size::of(&merged))
    }

    fn check_growth(self, before: Size, after: Size) -> Result<(), Invalid> {
        let factor = if self == Self::OfMergedState { MERGED_FACTOR } else { 1 };
        let check = |field: &str, measure: fn(Size) -> usize, max: usize, unit| {
            let actual = measure(after);
            let max = max * factor;
            if actual > max && actual > measure(before) {
                Err(Invalid::new(field, Rule::ArtifactLimit { max, actual, unit }))
            } else {
                Ok(())
            }
        };
        check("attributes", |size| size.values, ATTRIBUTES_MAX, "names with values")?;
        check("attributes", |size| size.bytes, ATTRIBUTES_BYTES_MAX, "bytes of names and values")?;
        check("attributes", |size| size.names, REMEMBERED_NAMES_MAX, "names, counting removed ones")?;
        check("removed_refs", |size| size.marks, REMEMBERED_NAMES_MAX, "removed or restored refs")
    }
}

impl Size {
    fn of(registers: &Registers) -> Self {
        Self {
            values: registers.values().count(),
            bytes: registers.values().map(|(name, value)| name.bytes_with(Some(value))).sum(),
            names: registers.attributes.len(),
            marks: registers.ref_marks.len(),
        }
    }

    /// An upper bound of the size after a post.
    fn plus_all_of(self, posted: &Metadata) -> Self {
        Self {
            values: self.values + posted.attributes.len(),
            bytes: self.bytes + posted.named_bytes(),
            names: self.names + posted.attributes.len(),
            marks: self.marks + posted.ref_marks.len(),
        }
    }
}
