//! Decides how many backups a folder or a bucket keeps.
//!
//! Each manifest records the number, so that a run by hand without `--keep` removes nothing that a timer keeps.

use std::num::NonZeroUsize;
use std::str::FromStr;

use plimsoll_client::wire::backup::{Manifest, Retention};

use super::repository::is_complete;

const KEEP_DEFAULT: NonZeroUsize = NonZeroUsize::new(7).expect("seven is not zero");

/// The value of `--keep`. The default has a name, because a unit of systemd cannot leave an option out.
#[derive(Debug, Clone, Copy)]
pub(super) enum Keep {
    Remembered,
    Count(NonZeroUsize),
}

impl Keep {
    pub(super) const fn given(self) -> Option<NonZeroUsize> {
        match self {
            Self::Remembered => None,
            Self::Count(count) => Some(count),
        }
    }
}

impl FromStr for Keep {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text {
            "remembered" => Ok(Self::Remembered),
            count => count.parse().map(Self::Count).map_err(|_| "must be a number from 1 up, or `remembered`"),
        }
    }
}

/// The retention for a new backup of the cluster `origin`. `earlier` has the destination's backups, newest first.
///
/// `None` if the number is unknown: an earlier release, which records none, has evidently been told to keep more.
pub(super) fn choose(given: Option<NonZeroUsize>, earlier: &[Manifest], origin: &str) -> Option<Retention> {
    let of_any_cluster = last_recorded(earlier);
    let run = of_any_cluster.map_or(0, |last| last.run).saturating_add(1);
    if let Some(keep) = given {
        return Some(Retention { keep, run });
    }
    let own: Vec<&Manifest> = earlier.iter().filter(|manifest| manifest.point.origin() == origin).collect();
    let recorded = last_recorded(own.iter().copied()).or(of_any_cluster);
    let keep = recorded.map_or(KEEP_DEFAULT, |recorded| recorded.keep);
    let is_unrecorded = own.first().is_some_and(|newest| newest.retention.is_none());
    let present = own.iter().filter(|manifest| is_complete(manifest)).count();
    if is_unrecorded && present > keep.get() { None } else { Some(Retention { keep, run }) }
}

fn last_recorded<'a>(manifests: impl IntoIterator<Item = &'a Manifest>) -> Option<Retention> {
    manifests.into_iter().filter_map(|manifest| manifest.retention).max_by_key(|retention| retention.run)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// `retention` has the number to keep and the run.
    fn backup(cluster: &str, retention: Option<(usize, u64)>) -> Manifest {
        let point = json!({
            "time": "", "node_id": "", "cluster_id": cluster, "position": "", "facts": 0, "facts_digest": "", "ledger": "",
            "tenants": [], "warning": null,
        });
        let retention = retention.map(|(keep, run)| json!({"keep": keep, "run": run}));
        let manifest = json!({"format": 1, "point": point, "facts": [], "tenants": [], "retention": retention});
        serde_json::from_value(manifest).unwrap()
    }

    fn kept(given: Option<usize>, earlier: &[Manifest]) -> Option<usize> {
        choose(given.and_then(NonZeroUsize::new), earlier, "own").map(|retention| retention.keep.get())
    }

    #[test]
    fn the_last_run_decides_even_if_the_clock_of_an_earlier_one_was_ahead() {
        let earlier = [backup("own", Some((3, 1))), backup("own", Some((30, 2)))];
        assert_eq!(kept(None, &earlier), Some(30));
        assert_eq!(choose(None, &earlier, "own").unwrap().run, 3);
        assert_eq!(kept(Some(2), &earlier), Some(2));
    }

    #[test]
    fn a_cluster_has_its_own_number_and_a_restored_one_inherits_it() {
        let other = backup("other", Some((30, 2)));
        assert_eq!(kept(None, &[other.clone(), backup("own", Some((10, 1)))]), Some(10));
        assert_eq!(kept(None, &[other]), Some(30));
        assert_eq!(kept(None, &[]), Some(7));
    }

    #[test]
    fn the_number_is_unknown_if_an_earlier_release_has_kept_more() {
        let of_earlier_release = |count| vec![backup("own", None); count];
        assert_eq!(kept(None, &of_earlier_release(7)), Some(7));
        assert_eq!(kept(None, &of_earlier_release(8)), None);
        assert_eq!(kept(Some(3), &of_earlier_release(8)), Some(3));
        let after_rollback = [of_earlier_release(3), vec![backup("own", Some((2, 1)))]].concat();
        assert_eq!(kept(None, &after_rollback), None);
    }
}
