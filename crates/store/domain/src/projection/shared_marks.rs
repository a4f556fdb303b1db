//! Several writers may link one pull request, each under a key of its own. The latest removal or restoration under any of these keys holds
//! for all of them.
//!
//! This is derived on reading. The stored marks and the versions stay as every release has them.

use std::collections::BTreeMap;

use super::metadata::RefMark;
use super::place::Place;
use super::produced_refs::{RefKey, Resolution};

/// A text that is equal for the URLs of one pull request.
pub fn comparable_url(url: &str) -> String {
    url.trim_end_matches('/').to_lowercase()
}

/// Gives each resolved ref the mark that decides it. `rank` tells the place and the kind of a mark.
pub(super) fn share<'a, Mark: Clone>(
    marks: &mut BTreeMap<RefKey, Mark>,
    resolved: impl Iterator<Item = (&'a RefKey, &'a Resolution)>,
    rank: impl Fn(&Mark) -> (Place, RefMark),
) {
    if marks.is_empty() {
        return;
    }
    let mut keys_by_url = BTreeMap::<String, Vec<&RefKey>>::new();
    for (key, resolution) in resolved {
        keys_by_url.entry(comparable_url(&resolution.url)).or_default().push(key);
    }
    for keys in keys_by_url.into_values() {
        // Within one transition, a removal wins.
        let order = |mark: &&Mark| {
            let (place, kind) = rank(mark);
            (place, kind == RefMark::Removed)
        };
        if let Some(latest) = keys.iter().filter_map(|key| marks.get(*key)).max_by_key(order).cloned() {
            marks.extend(keys.into_iter().map(|key| (key.clone(), latest.clone())));
        }
    }
}
