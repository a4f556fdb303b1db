//! The buffer of a recording in progress.

use std::collections::{BTreeMap, VecDeque};
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use serde_json::Value;

use super::layer::Fields;
use super::messages::{Ends, Flying, Payload, Segment, Sky, words};
use super::{
    CONCERNS_MAX, FAULTS_MAX, Fate, Happening, Host, HostIndex, IDS_MAX, IdIndex, LINES_MAX, LeftOut, Line,
    MESSAGES_MAX, Message, Recording, WORDS_MAX, Weight, Word,
};
use crate::trace::now;

/// A message is near a fault or a repair if it was sent at most this long before or after it.
const NEAR_FAULT: Duration = Duration::from_secs(2);

/// The rest of [`MESSAGES_MAX`] stays for the end of the run.
const NEAR_FAULTS_MAX: usize = MESSAGES_MAX / 2;

/// The newest of a kind, and how many older ones there were.
#[derive(Debug)]
struct Ring<T> {
    kept: VecDeque<T>,
    left_out: u64,
    most: usize,
}

impl<T> Ring<T> {
    fn of(most: usize) -> Self {
        Self { kept: VecDeque::new(), left_out: 0, most }
    }

    fn push(&mut self, one: T) {
        if self.kept.len() == self.most {
            self.kept.pop_front();
            self.left_out += 1;
        }
        self.kept.push_back(one);
    }
}

/// The events recorded so far.
#[derive(Debug)]
pub(super) struct Tape {
    hosts: Vec<Host>,
    by_name: BTreeMap<String, HostIndex>,
    by_address: BTreeMap<IpAddr, HostIndex>,
    ids: Vec<String>,
    by_id: BTreeMap<String, IdIndex>,
    sky: Sky,
    messages: VecDeque<Message>,
    /// Older messages that are kept, because they show what a fault or its repair did.
    near_faults: Vec<Message>,
    faults: Ring<Happening>,
    words: Ring<Word>,
    lines: Ring<Line>,
    unknown: LeftOut,
}

impl Default for Tape {
    fn default() -> Self {
        Self {
            hosts: Vec::new(),
            by_name: BTreeMap::new(),
            by_address: BTreeMap::new(),
            ids: Vec::new(),
            by_id: BTreeMap::new(),
            sky: Sky::default(),
            messages: VecDeque::new(),
            near_faults: Vec::new(),
            faults: Ring::of(FAULTS_MAX),
            words: Ring::of(WORDS_MAX),
            lines: Ring::of(LINES_MAX),
            unknown: LeftOut::default(),
        }
    }
}

impl Tape {
    fn host(&mut self, name: &str) -> HostIndex {
        if let Some(host) = self.by_name.get(name) {
            return *host;
        }
        self.hosts.push(Host { name: name.to_owned(), region: None });
        self.by_name.insert(name.to_owned(), self.hosts.len() - 1);
        self.hosts.len() - 1
    }

    /// A host is at an address, and in a region.
    pub(super) fn host_at(&mut self, name: &str, address: &str, region: Option<String>) {
        let host = self.host(name);
        if let Ok(address) = address.parse() {
            self.by_address.insert(address, host);
        }
        if region.is_some() {
            self.hosts[host].region = region;
        }
    }

    /// What the world says of a host.
    pub(super) fn host_is(&mut self, mut fields: Fields) {
        if let Some(name) = fields.take("name") {
            let address = fields.take("address").unwrap_or_default();
            self.host_at(&name, &address, fields.take("region"));
        }
    }

    fn id(&mut self, id: &str) -> Option<IdIndex> {
        if let Some(known) = self.by_id.get(id) {
            return Some(*known);
        }
        if self.ids.len() == IDS_MAX {
            self.unknown.ids += 1;
            return None;
        }
        self.ids.push(id.to_owned());
        self.by_id.insert(id.to_owned(), self.ids.len() - 1);
        Some(self.ids.len() - 1)
    }

    fn known<'a>(&self, words: impl Iterator<Item = &'a str>) -> Vec<IdIndex> {
        let mut known: Vec<IdIndex> = Vec::new();
        for id in words.filter_map(|word| self.by_id.get(word)) {
            if known.len() < CONCERNS_MAX && !known.contains(id) {
                known.push(*id);
            }
        }
        known
    }

    /// A segment was sent.
    pub(super) fn sent(&mut self, from: SocketAddr, to: SocketAddr, payload: &Payload) {
        let concerns = self.known(payload.words());
        let (hash, bytes, text) = (payload.hash(), payload.bytes(), payload.text());
        let flying = Flying { sent: now(), fate: Fate::Delivered, hash, bytes, text, concerns };
        if !self.sky.send((from, to), flying) {
            self.unknown.messages += 1;
        }
    }

    /// Something became of a segment.
    pub(super) fn moved(&mut self, from: SocketAddr, to: SocketAddr, hash: u64, what: Segment) {
        let ends = (from, to);
        match what {
            Segment::Sent => {}
            Segment::Delivered => {
                if let Some(flying) = self.sky.land(ends, hash) {
                    self.message(ends, flying, Some(now()));
                }
            }
            Segment::Held | Segment::Dropped => {
                let fate = if what == Segment::Held { Fate::Held } else { Fate::Lost };
                if let Some(flying) = self.sky.newest(ends).filter(|flying| flying.hash == hash) {
                    flying.fate = fate;
                }
            }
        }
    }

    fn host_of(&mut self, address: IpAddr) -> HostIndex {
        self.by_address.get(&address).copied().unwrap_or_else(|| {
            let host = self.host(&address.to_string());
            self.by_address.insert(address, host);
            host
        })
    }

    fn message(&mut self, (from, to): Ends, flying: Flying, arrived: Option<Duration>) {
        let Flying { sent, fate, bytes, text, concerns, .. } = flying;
        let ports = (from.port(), to.port());
        let (from, to) = (self.host_of(from.ip()), self.host_of(to.ip()));
        let message = Message { sent, arrived, from, to, ports, fate, text, bytes, segments: 1, concerns };
        let is_near = |other: &&mut Message| other.arrived == arrived && other.sent == sent;
        // What arrives in one tick is at the end, all connections of it.
        let newest = self.messages.iter_mut().rev().take(32).filter(is_near);
        match { newest }.find(|other| other.is_of_one_with(&message)) {
            Some(other) => other.take_up(message),
            None => self.keep(message),
        }
    }

    fn keep(&mut self, message: Message) {
        self.messages.push_back(message);
        while self.messages.len() + self.near_faults.len() > MESSAGES_MAX
            && let Some(oldest) = self.messages.pop_front()
        {
            if self.near_faults.len() < NEAR_FAULTS_MAX && self.is_near_fault(oldest.sent) {
                self.near_faults.push(oldest);
            } else {
                self.unknown.messages += 1;
            }
        }
    }

    fn is_near_fault(&self, time: Duration) -> bool {
        let faults = &self.faults.kept;
        let next = faults.partition_point(|fault| fault.at + NEAR_FAULT < time);
        faults.get(next).is_some_and(|fault| fault.at <= time + NEAR_FAULT)
    }

    /// Something went wrong, or was mended.
    pub(super) fn fault(&mut self, text: String) {
        self.faults.push(Happening { at: now(), text });
    }

    /// A client has said something.
    pub(super) fn word(&mut self, host: Option<String>, fields: Fields) {
        let posted: Value =
            fields.get("transition").and_then(|text| serde_json::from_str(text).ok()).unwrap_or_default();
        let of_transition = |field: &str| posted[field].as_str().map(ToOwned::to_owned);
        let text_of = |name: &str| fields.get(name).map(ToOwned::to_owned);
        let artifact = text_of("artifact").or_else(|| of_transition("artifact_id")).or_else(|| artifact_in(&fields));
        let id = text_of("id").or_else(|| of_transition("transition_id"));
        let node = text_of("node").or_else(|| text_of("host"));
        let node = node.map(|node| if node.starts_with('n') { node } else { format!("n{node}") });
        let word = Word {
            at: now(),
            host: host.map(|host| self.host(&host)),
            id: id.and_then(|id| self.id(&id)),
            artifact: artifact.and_then(|artifact| self.id(&artifact)),
            node: node.map(|node| self.host(&node)),
            outcome: text_of("outcome"),
            text: fields.text(),
            name: fields.message,
        };
        self.words.push(word);
    }

    /// A node has logged something.
    pub(super) fn line(&mut self, host: Option<String>, weight: Weight, target: &str, fields: &Fields) {
        let text = format!("{}: {}", target.trim_start_matches("plimsoll_"), fields.text());
        let concerns = self.known(words(text.as_bytes()));
        let host = host.map(|host| self.host(&host));
        self.lines.push(Line { at: now(), host, weight, text, concerns });
    }

    /// The run has ended.
    pub(super) fn ended(mut self) -> Recording {
        for (ends, mut flying) in std::mem::take(&mut self.sky).into_all() {
            if flying.fate == Fate::Delivered {
                flying.fate = Fate::Open;
            }
            self.message(ends, flying, None);
        }
        let left_out = LeftOut {
            messages: self.unknown.messages,
            faults: self.faults.left_out,
            words: self.words.left_out,
            lines: self.lines.left_out,
            ids: self.unknown.ids,
        };
        let mut messages = self.near_faults;
        messages.extend(self.messages);
        messages.sort_by_key(|message| message.sent);
        Recording {
            hosts: self.hosts,
            ids: self.ids,
            messages,
            faults: self.faults.kept.into(),
            words: self.words.kept.into(),
            lines: self.lines.kept.into(),
            left_out,
        }
    }
}

/// A transition that was cut short is no JSON any more. Its artifact is named first.
fn artifact_in(fields: &Fields) -> Option<String> {
    let (_, after) = fields.get("transition")?.split_once(r#""artifact_id":""#)?;
    after.split_once('"').map(|(artifact, _)| artifact.to_owned())
}

impl Message {
    /// Whether both are of one connection, and of one fate.
    fn is_of_one_with(&self, other: &Self) -> bool {
        let of = |message: &Self| (message.from, message.to, message.ports, message.fate);
        of(self) == of(other)
    }

    fn take_up(&mut self, other: Self) {
        self.bytes += other.bytes;
        self.segments += other.segments;
        if self.text.is_empty() {
            self.text = other.text;
        }
        for id in other.concerns {
            if self.concerns.len() < CONCERNS_MAX && !self.concerns.contains(&id) {
                self.concerns.push(id);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The milliseconds whose messages are kept, of a run of 100 s with one in each.
    fn kept(fault_seconds: impl IntoIterator<Item = u64>) -> Vec<u128> {
        let mut tape = Tape::default();
        for second in fault_seconds {
            tape.faults.push(Happening { at: Duration::from_secs(second), text: "cut n1 n2".into() });
        }
        let address = SocketAddr::from(([192, 168, 0, 1], 1));
        for sent in (0..100_000).map(Duration::from_millis) {
            let flying =
                Flying { sent, fate: Fate::Delivered, hash: 0, bytes: 1, text: String::new(), concerns: Vec::new() };
            tape.message((address, address), flying, Some(sent));
        }
        let recording = tape.ended();
        assert_eq!(recording.left_out.messages, 50_000);
        recording.messages.iter().map(|message| message.sent.as_millis()).collect()
    }

    #[test]
    fn a_long_run_keeps_the_messages_around_its_faults_and_at_its_end() {
        assert!(kept([10]).into_iter().eq((8_000..=12_000).chain(54_001..100_000)));
        assert!(kept(0..100).into_iter().eq((0..25_000).chain(75_000..100_000)));
    }
}
