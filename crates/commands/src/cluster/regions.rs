//! The part of `plimsoll status` that summarises each region of a large cluster.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use plimsoll_client::wire::http::v1::{ClusterMember, ClusterStatus, NodeState};

use crate::printer::age::age;
use crate::printer::table::{NOTHING, table};

#[derive(Default)]
struct Region<'a> {
    members: usize,
    with_problems: usize,
    /// The greatest lag of its members.
    lag_ms: Option<u64>,
    versions: BTreeSet<&'a str>,
}

/// A table of the regions of the asked node and of `members`.
pub(super) fn summary(
    status: &ClusterStatus,
    members: &[&ClusterMember],
    has_problem: impl Fn(&ClusterMember) -> bool,
) -> String {
    let has_own_problem = status.state() != NodeState::Ready || status.trouble.is_some();
    let versions = BTreeSet::from([status.version.as_str()]);
    let own = Region { members: 1, with_problems: has_own_problem.into(), lag_ms: None, versions };
    let mut regions = BTreeMap::from([(status.region.as_str(), own)]);
    for member in members {
        let region = regions.entry(&member.region).or_default();
        region.members += 1;
        region.with_problems += usize::from(has_problem(member));
        region.lag_ms = region.lag_ms.max(member.lag_ms);
        region.versions.insert(&member.version);
    }
    let header = ["region", "members", "with problems", "behind", "versions"].map(str::to_owned);
    table([header].into_iter().chain(regions.into_iter().map(|(name, region)| row(name, region))))
}

fn row(name: &str, region: Region<'_>) -> [String; 5] {
    [
        name.to_owned(),
        region.members.to_string(),
        region.with_problems.to_string(),
        region.lag_ms.map_or_else(|| NOTHING.to_owned(), |lag| age(Duration::from_millis(lag))),
        Vec::from_iter(region.versions).join(", "),
    ]
}
