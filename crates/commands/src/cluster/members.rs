//! `plimsoll status`, `members` and `leave`.

use std::collections::BTreeMap;
use std::time::Duration;

use plimsoll_client::Client;
use plimsoll_client::wire::http::v1::{
    ClusterMember, ClusterStatus, LedgerState, LedgerStatus, MemberState, NodeState, OldestRelease,
};
use serde_json::json;
use tokio::time::{Instant, sleep};

use super::{regions, reports, tokens};
use crate::balancer::refuse_balancer;
use crate::failure::Failure;
use crate::printer::age::age;
use crate::printer::table::{NOTHING, table, to_the_second};
use crate::printer::{Format, Lines, Printer, counted};

/// A larger cluster is summarised by region.
const LISTED_MEMBERS_MAX: usize = 10;

/// A cluster of at least this many members has as many voters.
const VOTERS_MIN: usize = 3;

/// How often a status that is watched is asked for.
const WATCH_INTERVAL: Duration = Duration::from_secs(1);

/// With default settings, members report their state within this time. A more recent difference may be a write in flight.
const TELLING: Duration = Duration::from_secs(5);

/// How soon a node is asked again that may be waiting for a write.
const TELLING_INTERVAL: Duration = Duration::from_millis(250);

/// Which members `status` lists.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Listing {
    /// All members of a small cluster, and in a large one those that need attention.
    Short,
    All,
}

pub(crate) async fn status(
    client: &Client,
    is_watched: bool,
    listing: Listing,
    printer: &mut Printer,
) -> Result<(), Failure> {
    let mut differences = Differences::default();
    loop {
        match client.cluster_probed().await {
            Ok(status) => {
                differences.note(&status);
                if differences.are_open() && !is_watched && printer.format() == Format::Text {
                    sleep(TELLING_INTERVAL).await;
                    continue;
                }
                show(&status, &differences, is_watched, listing, printer)?;
            }
            Err(error) if is_watched && error.is_transient() => {
                printer.remark(format!("plimsoll: cannot reach the node at the moment ({error}); still trying"));
            }
            Err(error) => return Err(Failure::request("read the state of the cluster")(error)),
        }
        if !is_watched {
            return Ok(());
        }
        sleep(WATCH_INTERVAL).await;
    }
}

/// `status --wait`: shows the first status without problems, or else the last one.
pub(crate) async fn wait_until_sound(
    client: &Client,
    time_max: Duration,
    size: usize,
    listing: Listing,
    printer: &mut Printer,
) -> Result<(), Failure> {
    let deadline = Instant::now() + time_max;
    let mut facts_min = u64::MAX;
    let mut differences = Differences::default();
    loop {
        match client.cluster_probed().await {
            Ok(status) => {
                differences.note(&status);
                facts_min = facts_min.min(status.facts);
                let obstacle =
                    first_obstacle(&status, &differences, size).or_else(|| member_behind(&status, facts_min));
                if obstacle.is_none() || Instant::now() >= deadline {
                    show(&status, &differences, false, listing, printer)?;
                    let Some(obstacle) = obstacle else { return Ok(()) };
                    return Err(Failure::Passing { detail: format!("after {} s, {obstacle}", time_max.as_secs()) });
                }
            }
            Err(error) if error.is_transient() && Instant::now() < deadline => {}
            Err(error) => return Err(Failure::request("read the state of the cluster")(error)),
        }
        sleep(TELLING_INTERVAL).await;
    }
}

fn first_obstacle(status: &ClusterStatus, differences: &Differences, size: usize) -> Option<String> {
    if let Some(problem) = problems(status, differences).into_iter().next() {
        return Some(problem);
    }
    let present = 1 + status.members.iter().filter(|member| !is_gone(member)).count();
    if present < size {
        return Some(format!("the cluster has only {present} of {size} members"));
    }
    if differences.are_open() {
        return Some("the data of a member differs".to_owned());
    }
    let ledger = status.ledger.as_ref()?;
    let is_sound = match ledger.state() {
        LedgerState::None => true,
        // After a restore, new members get their votes a little later.
        LedgerState::Ready => size < VOTERS_MIN || ledger.voters.len() >= VOTERS_MIN,
        _ => false,
    };
    (!is_sound).then(|| ledger_line(status, ledger))
}

/// Under load the data is never equal. So a member has caught up once it has as many facts as the node had when the wait began.
fn member_behind(status: &ClusterStatus, facts_min: u64) -> Option<String> {
    let behind = status.members.iter().find(|member| !is_gone(member) && member.facts < Some(facts_min))?;
    Some(format!("{} is still fetching data", behind.name()))
}

/// The members that have other data than the node that is asked.
#[derive(Default)]
struct Differences(BTreeMap<String, Difference>);

struct Difference {
    digest: Option<String>,
    /// Since when the member has had this.
    since: Instant,
    /// Whether it had something else before: it gets on.
    has_changed: bool,
}

impl Differences {
    fn note(&mut self, status: &ClusterStatus) {
        let differs = |member: &&ClusterMember| member.silent_ms.is_none() && data(member, &status.digest) == "differs";
        let differing = status.members.iter().filter(differs).map(|member| {
            let digest = member.digest.clone();
            let now = |has_changed| Difference { digest: digest.clone(), since: Instant::now(), has_changed };
            let difference = match self.0.remove(&member.node_id) {
                Some(before) if before.digest == digest => before,
                before => now(before.is_some()),
            };
            (member.node_id.clone(), difference)
        });
        self.0 = differing.collect();
    }

    /// Whether it is not known yet if a member gets on.
    fn are_open(&self) -> bool {
        self.0.values().any(|difference| !difference.has_changed && difference.since.elapsed() < TELLING)
    }

    /// How the data of a member compares with that of the node that is asked.
    fn describe(&self, member: &ClusterMember, status: &ClusterStatus) -> &'static str {
        let is_in_transit = self.0.contains_key(&member.node_id) && !self.lasts(member);
        if is_in_transit { "in transit" } else { data(member, &status.digest) }
    }

    fn lasts(&self, member: &ClusterMember) -> bool {
        self.0.get(&member.node_id).is_some_and(|difference| difference.since.elapsed() >= TELLING)
    }
}

fn show(
    status: &ClusterStatus,
    differences: &Differences,
    is_watched: bool,
    listing: Listing,
    printer: &mut Printer,
) -> Result<(), Failure> {
    if is_watched {
        printer.begin_screen()?;
    }
    printer.answer(status, || {
        let ledger = status.ledger.as_ref().map(|ledger| {
            // Its cluster may have a ledger, so it must not be told to form one.
            let is_joining = matches!(status.state(), NodeState::Starting | NodeState::CatchingUp);
            if ledger.state() == LedgerState::None && (is_joining || !status.unreachable_seeds.is_empty()) {
                return "\nno ledger at this node yet".to_owned();
            }
            format!("\n{}{}", ledger_line(status, ledger), github_line(ledger))
        });
        let summary = summary(status, differences);
        let seeds = seed_lines(status);
        let advice = status.advice.as_ref().map(|advice| format!("\n{advice}")).unwrap_or_default();
        Lines::of(&format!(
            "{}\n\n{summary}{seeds}{advice}{}{}{}{}",
            tables(status, differences, listing),
            ledger
                .as_deref()
                .unwrap_or("\nthis node runs without the ledger: it has --only projections, or its log says why"),
            release_line(status),
            reports::text(status),
            tokens::text(status)
        ))
    })?;
    // Show each update at once.
    printer.flush()
}

pub(crate) async fn members(client: &Client, printer: &mut Printer) -> Result<(), Failure> {
    let status = client.cluster_probed().await.map_err(Failure::request("list the members"))?;
    printer.answer(&status, || Lines::of(&members_table(&status)))
}

/// Which of several nodes is the nearest is no way to choose one that leaves for good.
pub(crate) async fn leave(client: &Client, printer: &mut Printer) -> Result<(), Failure> {
    let mut urls = client.urls();
    let (Some(url), None) = (urls.next(), urls.next()) else {
        return Err(Failure::Config { detail: "one node leaves at a time: give only its URL, with --url".to_owned() });
    };
    refuse_balancer(client, "cluster leave").await?;
    client.leave().await.map_err(Failure::request("leave the cluster"))?;
    printer.answer(&json!({"url": url, "left": true}), || {
        format!(
            "{url} has left the cluster for good. Stop it now. It can rejoin only as a new node, with an empty data directory"
        )
    })
}

fn members_table(status: &ClusterStatus) -> String {
    let peer = status.peer.clone().unwrap_or_else(|| NOTHING.to_owned());
    let here = [
        status.node_id.clone(),
        status.region.clone(),
        peer,
        "this node".to_owned(),
        status.state.clone(),
        status.version.clone(),
    ];
    let member = |member: &ClusterMember| {
        let ClusterMember { node_id, region, peer, http, version, .. } = member.clone();
        [node_id, region, peer, http, state(member).to_owned(), version]
    };
    let header = ["node", "region", "peer", "http", "state", "version"].map(str::to_owned);
    table([header, here].into_iter().chain(status.members.iter().map(member)))
}

fn tables(status: &ClusterStatus, differences: &Differences, listing: Listing) -> String {
    let mut members = Vec::from_iter(&status.members);
    if listing == Listing::All {
        members.sort_by_key(|member| (is_gone(member), &member.region));
        return status_table(status, &members, differences);
    }
    members.retain(|member| !is_gone(member));
    if members.len() < LISTED_MEMBERS_MAX {
        return status_table(status, &members, differences);
    }
    let has_problem = |member: &ClusterMember| what_is_wrong(member, status, differences).is_some();
    let by_region = regions::summary(status, &members, has_problem);
    members.retain(|member| has_problem(member));
    let listed = status_table(status, &members, differences);
    format!("{by_region}\n\n{listed}\nOther members have no problems, and are not listed. Use --all to see them.")
}

fn status_table(status: &ClusterStatus, members: &[&ClusterMember], differences: &Differences) -> String {
    let header = ["node", "region", "state", "http", "version", "behind", "clock", "last seen", "data"];
    let here = [
        status.node_id.clone(),
        status.region.clone(),
        status.state.clone(),
        "this node".to_owned(),
        status.version.clone(),
        NOTHING.to_owned(),
        NOTHING.to_owned(),
        NOTHING.to_owned(),
        counted(status.facts, "write"),
    ];
    let members = members.iter().map(|member| status_row(member, differences.describe(member, status)));
    table([header.map(str::to_owned), here].into_iter().chain(members))
}

fn status_row(member: &ClusterMember, data: &str) -> [String; 9] {
    let or_nothing = |text: Option<String>| text.unwrap_or_else(|| NOTHING.to_owned());
    [
        member.node_id.clone(),
        member.region.clone(),
        state(member).to_owned(),
        member.http.clone(),
        member.version.clone(),
        behind(member),
        or_nothing(member.clock_offset_ms.map(clock)),
        or_nothing(member.last_seen.as_deref().map(to_the_second)),
        data.to_owned(),
    ]
}

/// The failure detector takes longer than probes to give a member up.
fn state(member: &ClusterMember) -> &str {
    if member.silent_ms.is_some() && member.state() != MemberState::Down { "silent" } else { &member.state }
}

/// How much of a member is not here yet, and how long ago all of it was.
fn behind(member: &ClusterMember) -> String {
    let facts = member.lag_facts.map(|facts| counted(facts, "write"));
    let age = member.lag_ms.map(Duration::from_millis).map(age);
    let parts: Vec<String> = [facts, age].into_iter().flatten().collect();
    if parts.is_empty() { NOTHING.to_owned() } else { parts.join(", ") }
}

/// How far a clock is ahead.
fn clock(millis: i64) -> String {
    if millis == 0 { "0 ms".to_owned() } else { format!("{millis:+} ms") }
}

fn data(member: &ClusterMember, digest: &str) -> &'static str {
    match &member.digest {
        _ if is_gone(member) => NOTHING,
        _ if member.silent_ms.is_some() => "unknown",
        None => "unknown",
        Some(reported) if reported == digest => "equal",
        Some(_) => "differs",
    }
}

fn is_gone(member: &ClusterMember) -> bool {
    member.state() == MemberState::Gone
}

/// `tokyo (d2aaf198)`, or the id if the node is no known member.
pub(super) fn name_of(status: &ClusterStatus, node_id: &str) -> String {
    status.names().find(|name| name.node_id == node_id).map_or_else(|| node_id.to_owned(), |name| name.to_string())
}

fn release_line(status: &ClusterStatus) -> String {
    let Some(OldestRelease { version }) = &status.oldest_release else { return String::new() };
    format!("\nthe oldest release that can read the data is {version}")
}

fn seed_lines(status: &ClusterStatus) -> String {
    let lines = status
        .unreachable_seeds
        .iter()
        .map(|seed| format!("\nno connection to the seed {}: {}", seed.address, seed.reason));
    Vec::from_iter(lines).concat()
}

/// How the ledger is, in a line.
pub(crate) fn ledger_line(status: &ClusterStatus, ledger: &LedgerStatus) -> String {
    let id = ledger.id.as_deref().unwrap_or(NOTHING);
    let LedgerStatus { applied, leader, voters, absent_voters, .. } = ledger;
    let events = counted(*applied, "event");
    let voters = counted(voters.len() as u64, "voter");
    let absent = match Vec::from_iter(absent_voters.iter().map(|voter| name_of(status, voter))).join(", ") {
        ids if ids.is_empty() => ids,
        ids => format!("; down, or without the ledger: {ids}"),
    };
    let led =
        leader.as_ref().map_or_else(|| "no leader".to_owned(), |leader| format!("leader {}", name_of(status, leader)));
    match ledger.state() {
        LedgerState::None => {
            "no ledger yet, so only statuses can be written: form one with `plimsoll cluster init`".to_owned()
        }
        LedgerState::Ready => format!("ledger {id}: {events}, {led}, {voters}{absent}"),
        LedgerState::Forming => {
            format!("ledger {id}: this node or other voters are still joining it; {events} so far")
        }
        LedgerState::NoMajority => {
            format!(
                "ledger {id}: read-only, with {events}, because no quorum (a majority of the {voters}) can be reached, \
                 or this node's disk is full{absent}"
            )
        }
        LedgerState::UpgradeNeeded => format!("ledger {id}: it has events of a newer version; upgrade this node"),
        LedgerState::Failed => {
            format!("ledger {id}: the disk of this node failed; check the log, repair any damage, and restart the node")
        }
        LedgerState::Diverged => {
            format!(
                "ledger {id}: the state on this node differs from that of the other members, so the node does not serve it"
            )
        }
        _ => format!("ledger {id}: {}", ledger.state),
    }
}

/// For whom GitHub is asked, where the ledger is in use.
fn github_line(ledger: &LedgerStatus) -> String {
    if ledger.applied == 0 || ledger.github_tenants.is_empty() {
        return String::new();
    }
    format!("\nGitHub is polled for pull requests of these tenants only: {}", ledger.github_tenants.join(", "))
}

/// Whether all is well, in a line; what is not, in a line each.
fn summary(status: &ClusterStatus, differences: &Differences) -> String {
    let present: Vec<&ClusterMember> = status.members.iter().filter(|member| !is_gone(member)).collect();
    let wrong = problems(status, differences);
    let id = status.cluster_id.as_ref().map(|id| format!(" ({id})")).unwrap_or_default();
    let size = match (present.len() + 1, &status.cluster) {
        (_, None) => "a single node, started without --peer-listen".to_owned(),
        (1, Some(cluster)) => format!("1 member of the cluster {cluster}{id}"),
        (size, Some(cluster)) => format!("{size} members of the cluster {cluster}{id}"),
    };
    match (wrong.as_slice(), present.len()) {
        ([], 0) => size,
        ([], _) if !differences.0.is_empty() => format!("{size}, with changes in transit"),
        ([], _) => format!("{size}, all equal"),
        _ if status.state() == NodeState::Leaving => {
            format!("{size}; this node is leaving, or has left. Stop it when `plimsoll cluster leave` has finished")
        }
        ([_], _) if status.state() == NodeState::CatchingUp => {
            format!("{size}; this node has just started, and is downloading data from the others")
        }
        (wrong, _) => format!("{size}, with problems:\n  {}", wrong.join("\n  ")),
    }
}

fn problems(status: &ClusterStatus, differences: &Differences) -> Vec<String> {
    let here = (status.state() != NodeState::Ready).then(|| format!("this node is {}", status.state));
    let trouble = status.trouble.as_ref().map(|trouble| format!("this node: {trouble}"));
    let present = status.members.iter().filter(|member| !is_gone(member));
    let others = present.filter_map(|member| what_is_wrong(member, status, differences));
    let files = (status.files_short_of_copies > 0).then(|| {
        let files = counted(status.files_short_of_copies, "file");
        format!("too few copies of {files} of packages are on living members: do not stop another node")
    });
    here.into_iter().chain(trouble).chain(files).chain(others).collect()
}

/// What is wrong with a member, by name; `None` if all is well.
fn what_is_wrong(member: &ClusterMember, status: &ClusterStatus, differences: &Differences) -> Option<String> {
    let presence = match (member.state(), member.silent_ms) {
        (MemberState::Down, Some(silent_ms)) => {
            Some(format!("is down: no contact for {}", age(Duration::from_millis(silent_ms))))
        }
        (_, Some(silent_ms)) => Some(format!("is silent: no contact for {}", age(Duration::from_millis(silent_ms)))),
        (MemberState::Alive, None) if member.connected => None,
        (MemberState::Alive, None) => Some("is not connected".to_owned()),
        (_, None) => Some(format!("is {}", member.state)),
    };
    let data = match &member.digest {
        _ if member.silent_ms.is_some() => None,
        None => Some("has not reported its data yet".to_owned()),
        Some(digest) if *digest != status.digest && differences.lasts(member) => Some("has different data".to_owned()),
        Some(_) => None,
    };
    let found = Vec::from_iter(presence.into_iter().chain(data).chain(member.problems_of_settings())).join("; ");
    let name = member.name();
    // The trouble is a sentence of its own.
    match (found.as_str(), &member.trouble) {
        ("", None) => None,
        ("", Some(trouble)) => Some(format!("{name}: {trouble}")),
        (found, None) => Some(format!("{name} {found}")),
        (found, Some(trouble)) => Some(format!("{name} {found}; {trouble}")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn member(node_id: &str) -> ClusterMember {
        ClusterMember {
            different_settings: Vec::new(),
            failed_reloads: Vec::new(),
            node_id: node_id.to_owned(),
            region: "us".to_owned(),
            state: "alive".to_owned(),
            http: "us.example:7171".to_owned(),
            peer: "us.example:7172".to_owned(),
            version: "0.1.0".to_owned(),
            connected: true,
            silent_ms: None,
            lag_facts: Some(0),
            lag_ms: Some(120),
            clock_offset_ms: Some(-3),
            last_seen: Some("2026-04-22T18:04:11.123456789+00:00".to_owned()),
            facts: Some(7),
            digest: Some("d".to_owned()),
            trouble: None,
        }
    }

    fn status(members: Vec<ClusterMember>) -> ClusterStatus {
        ClusterStatus {
            unreachable_seeds: Vec::new(),
            files_short_of_copies: 0,
            oldest_release: None,
            sources: Vec::new(),
            backlog: None,
            issuers: Vec::new(),
            refused_tokens: Vec::new(),
            node_id: "n-1".to_owned(),
            region: "eu".to_owned(),
            state: "ready".to_owned(),
            facts: 7,
            digest: "d".to_owned(),
            cluster: Some("c".to_owned()),
            cluster_id: None,
            trouble: None,
            advice: None,
            cut: false,
            peer: Some("eu.example:7172".to_owned()),
            version: "0.1.0".to_owned(),
            ledger: None,
            members,
        }
    }

    #[test]
    fn columns_are_as_wide_as_their_widest_cell() {
        let rows = [["a", "größe", ""], ["long", "b", "c"]].map(|row| row.map(str::to_owned));
        assert_eq!(table(rows), "a     größe\nlong  b      c");
    }

    #[test]
    fn this_node_is_the_first_line_and_each_member_has_its_own() {
        let unheard = ClusterMember {
            state: "down".to_owned(),
            connected: false,
            lag_facts: None,
            lag_ms: None,
            clock_offset_ms: None,
            last_seen: None,
            digest: None,
            ..member("n-3")
        };
        let expected = "\
node  region  state  http             version  behind            clock  last seen             data
n-1   eu      ready  this node        0.1.0    -                 -      -                     7 writes
n-2   us      alive  us.example:7171  0.1.0    0 writes, 120 ms  -3 ms  2026-04-22T18:04:11Z  equal
n-3   us      down   us.example:7171  0.1.0    -                 -      -                     unknown";
        assert_eq!(tables(&status(vec![member("n-2"), unheard]), &Differences::default(), Listing::Short), expected);
    }

    #[test]
    fn a_large_cluster_has_a_line_for_each_region_and_for_each_member_with_a_problem() {
        let mut members = Vec::from_iter((2..=12).map(|number| member(&format!("n-{number}"))));
        members[0].region = "eu".to_owned();
        members[1].version = "0.2.0".to_owned();
        members[2].lag_ms = Some(2_500);
        members[3].silent_ms = Some(3_000);
        members[4].state = "gone".to_owned();
        let status = status(members);
        let expected = "\
region  members  with problems  behind  versions
eu      2        0              120 ms  0.1.0
us      9        1              2.5 s   0.1.0, 0.2.0

node  region  state   http             version  behind            clock  last seen             data
n-1   eu      ready   this node        0.1.0    -                 -      -                     7 writes
n-5   us      silent  us.example:7171  0.1.0    0 writes, 120 ms  -3 ms  2026-04-22T18:04:11Z  unknown
Other members have no problems, and are not listed. Use --all to see them.";
        assert_eq!(tables(&status, &Differences::default(), Listing::Short), expected);
        assert_eq!(tables(&status, &Differences::default(), Listing::All).lines().count(), 13);
    }

    #[test]
    fn the_members_table_shows_addresses_and_versions() {
        let expected = "\
node  region  peer             http             state  version
n-1   eu      eu.example:7172  this node        ready  0.1.0
n-2   us      us.example:7172  us.example:7171  alive  0.1.0";
        assert_eq!(members_table(&status(vec![member("n-2")])), expected);
    }

    #[test]
    fn the_summary_says_whether_all_is_well() {
        let gone = ClusterMember { state: "gone".to_owned(), connected: false, digest: None, ..member("n-4") };
        let summary = |status: ClusterStatus| summary(&status, &Differences::default());
        assert_eq!(summary(status(vec![member("n-2"), member("n-3"), gone])), "3 members of the cluster c, all equal");
        let with_id = ClusterStatus { cluster_id: Some("00ff".to_owned()), ..status(Vec::new()) };
        assert_eq!(summary(with_id), "1 member of the cluster c (00ff)");
        let alone = ClusterStatus { cluster: None, peer: None, ..status(Vec::new()) };
        assert_eq!(summary(alone), "a single node, started without --peer-listen");
    }

    #[test]
    fn the_summary_says_what_is_wrong() {
        let summary = |status: &ClusterStatus| summary(status, &Differences::default());
        let wrong = |member: ClusterMember| summary(&status(vec![member])).lines().nth(1).unwrap().trim().to_owned();
        let trouble = Some("no answer".to_owned());
        let down = ClusterMember { state: "down".to_owned(), connected: false, trouble, ..member("n-2") };
        assert_eq!(wrong(down), "us (n-2) is down; no answer");
        let silent = ClusterMember { silent_ms: Some(4_200), ..member("n-2") };
        assert_eq!(wrong(silent), "us (n-2) is silent: no contact for 4.2 s");
        assert_eq!(wrong(ClusterMember { connected: false, ..member("n-2") }), "us (n-2) is not connected");
        assert_eq!(wrong(ClusterMember { digest: None, ..member("n-2") }), "us (n-2) has not reported its data yet");
        let fenced = ClusterStatus { state: "clock_fenced".to_owned(), ..status(Vec::new()) };
        assert!(summary(&fenced).ends_with("with problems:\n  this node is clock_fenced"));
        let unheard = ClusterStatus { trouble: Some("nobody hears it".to_owned()), ..status(Vec::new()) };
        assert!(summary(&unheard).ends_with("with problems:\n  this node: nobody hears it"));
    }

    #[tokio::test(start_paused = true)]
    async fn a_digest_mismatch_is_reported_only_when_it_persists() {
        let told = |digest: &str| ClusterMember { digest: Some(digest.to_owned()), ..member("n-2") };
        let mut differences = Differences::default();
        let mut see = |digest| {
            let status = status(vec![told(digest)]);
            differences.note(&status);
            summary(&status, &differences)
        };
        assert_eq!(see("e"), "2 members of the cluster c, with changes in transit");
        sleep(TELLING / 2).await;
        assert_eq!(see("f"), "2 members of the cluster c, with changes in transit", "it gets on");
        sleep(TELLING).await;
        assert!(see("f").ends_with("us (n-2) has different data"));
        assert_eq!(see("d"), "2 members of the cluster c, all equal");
    }

    #[test]
    fn a_clock_is_ahead_behind_or_neither() {
        assert_eq!([3, 0, -3].map(clock), ["+3 ms", "0 ms", "-3 ms"]);
    }
}
