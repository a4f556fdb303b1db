//! The settings of a simulated node.

use plimsoll_domain::id::{NodeId, Region};
use plimsoll_node::config::{Config, SEEDS_MAX, SETTINGS, Sources};
use plimsoll_wire::peer::v1::{Member, RosterEntry, SPOKEN};

use super::SPY;
use crate::client::{TOKEN, token_of};
use crate::history::edits::AUTHORS;
use crate::history::repairs::author_near;
use crate::net::{HTTP_PORT, PEER_PORT, address_of};
use crate::scenario::Scenario;

/// Members that never respond.
pub(super) fn dead_members(count: u8) -> impl Iterator<Item = RosterEntry> {
    let member = |number| Member {
        node: NodeId::new(number),
        incarnation: number,
        generation: number,
        region: Region::parse("gone-away").expect("a region"),
        peer: address_of(u8::MAX, PEER_PORT).to_string(),
        http: address_of(u8::MAX, HTTP_PORT).to_string(),
        software: String::new(),
        versions: SPOKEN,
    };
    (1..=u64::from(count)).map(move |number| RosterEntry { member: member(number), gone: false })
}

/// What the node of a host is told.
pub(super) fn config(number: u8, region: &str, scenario: &Scenario) -> anyhow::Result<Config> {
    let here = scenario.region_of(number);
    let is_told = |other: &u8| *other != number && (!here.is_apart || scenario.region_of(*other).is_apart);
    let others = (1..=scenario.nodes()).filter(is_told);
    let seeds: Vec<String> = others.map(|other| address_of(other, PEER_PORT).to_string()).take(SEEDS_MAX).collect();
    let mut flags = vec![
        ("peer_listen", address_of(number, PEER_PORT).to_string()),
        ("seed", seeds.join(",")),
        ("region", region.to_owned()),
        // What it is without being said depends on the data directory of this machine.
        ("cache_mib", CACHE_MIB.to_owned()),
    ];
    if here.is_unreachable {
        flags.push(("advertise", address_of(number, UNHEARD_PORT).to_string()));
    }
    for setting in SETTINGS {
        if let Some(value) = scenario.settings.product.get(setting.key) {
            flags.push((setting.key, value.clone()));
        }
    }
    let scopes = if scenario.workload.tokens > 0.0 { "read+write+admin+tokens" } else { "read+write+admin" };
    let mut tokens = vec![format!("acme:{TOKEN}:{scopes}"), format!("spy:{SPY}:read+write")];
    let mut authors = Vec::from(AUTHORS.map(str::to_owned));
    if scenario.workload.repairs > 0.0 {
        authors.extend((1..=scenario.nodes()).map(author_near));
    }
    tokens.extend(authors.iter().map(|author| format!("acme:{}:{scopes}:{author}", token_of(author))));
    let variables = vec![("PLIMSOLL_TOKENS".to_owned(), tokens.join(","))];
    Ok(Config::load(&Sources { file: None, variables, flags })?)
}

/// A port without a listener.
const UNHEARD_PORT: u16 = PEER_PORT + 1;

/// What a node has for caches, if the scenario does not say. It does not follow the defaults, so that a seed keeps its run.
const CACHE_MIB: &str = "96";
