//! Scenarios that come with the program, by name.

/// A scenario file that is part of the program.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Ready {
    /// Its name, which is also the name in it.
    pub name: &'static str,
    /// The file.
    pub text: &'static str,
}

/// All of them.
pub const READY: [Ready; 35] = [
    Ready { name: "three-regions", text: include_str!("../../scenarios/three-regions.toml") },
    Ready { name: "region-loss", text: include_str!("../../scenarios/region-loss.toml") },
    Ready { name: "flapping-link", text: include_str!("../../scenarios/flapping-link.toml") },
    Ready { name: "clock-storm", text: include_str!("../../scenarios/clock-storm.toml") },
    Ready { name: "wrong-clock", text: include_str!("../../scenarios/wrong-clock.toml") },
    Ready { name: "unnoticed-clock", text: include_str!("../../scenarios/unnoticed-clock.toml") },
    Ready { name: "stepped-clocks", text: include_str!("../../scenarios/stepped-clocks.toml") },
    Ready { name: "missing-link", text: include_str!("../../scenarios/missing-link.toml") },
    Ready { name: "slow-syncs", text: include_str!("../../scenarios/slow-syncs.toml") },
    Ready { name: "unreachable-member", text: include_str!("../../scenarios/unreachable-member.toml") },
    Ready { name: "ahead-at-the-start", text: include_str!("../../scenarios/ahead-at-the-start.toml") },
    Ready { name: "two-clusters", text: include_str!("../../scenarios/two-clusters.toml") },
    Ready { name: "full-roster", text: include_str!("../../scenarios/full-roster.toml") },
    Ready { name: "failing-disks", text: include_str!("../../scenarios/failing-disks.toml") },
    Ready { name: "away-too-long", text: include_str!("../../scenarios/away-too-long.toml") },
    Ready { name: "changing-leaders", text: include_str!("../../scenarios/changing-leaders.toml") },
    Ready { name: "founder-dies", text: include_str!("../../scenarios/founder-dies.toml") },
    Ready { name: "jumping-clocks", text: include_str!("../../scenarios/jumping-clocks.toml") },
    Ready { name: "packages", text: include_str!("../../scenarios/packages.toml") },
    Ready { name: "validation", text: include_str!("../../scenarios/validation.toml") },
    Ready { name: "where", text: include_str!("../../scenarios/where.toml") },
    Ready { name: "leaves", text: include_str!("../../scenarios/leaves.toml") },
    Ready { name: "late-bytes", text: include_str!("../../scenarios/late-bytes.toml") },
    Ready { name: "old-copies", text: include_str!("../../scenarios/old-copies.toml") },
    Ready { name: "operator-slips", text: include_str!("../../scenarios/operator-slips.toml") },
    Ready { name: "wrong-boots", text: include_str!("../../scenarios/wrong-boots.toml") },
    Ready { name: "rolling-upgrade", text: include_str!("../../scenarios/rolling-upgrade.toml") },
    Ready { name: "laptop-legion", text: include_str!("../../scenarios/laptop-legion.toml") },
    Ready { name: "concurrent-inits", text: include_str!("../../scenarios/concurrent-inits.toml") },
    Ready { name: "init-after-wipe", text: include_str!("../../scenarios/init-after-wipe.toml") },
    Ready { name: "revocations", text: include_str!("../../scenarios/revocations.toml") },
    Ready { name: "untended", text: include_str!("../../scenarios/untended.toml") },
    Ready { name: "churn", text: include_str!("../../scenarios/churn.toml") },
    Ready { name: "repairs", text: include_str!("../../scenarios/repairs.toml") },
    Ready { name: "purged-repairs", text: include_str!("../../scenarios/purged-repairs.toml") },
];

/// The one of a name.
#[must_use]
pub fn named(name: &str) -> Option<Ready> {
    READY.into_iter().find(|ready| ready.name == name)
}

impl Ready {
    /// What it is of, in a line: the first line of the file, which is a comment.
    #[must_use]
    pub fn meaning(&self) -> &'static str {
        self.text.lines().next().unwrap_or_default().trim_start_matches('#').trim()
    }
}
