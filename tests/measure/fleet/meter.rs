//! Measures the processor time of nodes, and their traffic to each other: TCP payload with TLS, as `ss` reports it.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use plimsoll_tests::machine::command;

use super::machines::Fleet;
use crate::process;

/// For each end of a connection, by its two addresses: its process, and the bytes that it has sent.
type SentByConnection = BTreeMap<(String, String), (u32, u64)>;

pub(super) struct Usage {
    pub(super) processor_seconds: f64,
    pub(super) bytes: f64,
}

/// Connections that end before it is read are not counted.
pub(super) struct Meter {
    began: Instant,
    processor: BTreeMap<u32, Duration>,
    sent: SentByConnection,
}

impl Meter {
    pub(super) fn start(fleet: &Fleet) -> Result<Self, String> {
        let sent = sent_by_connection(fleet)?;
        let processor = processes(fleet).map(|id| (id, process::processor(id))).collect();
        Ok(Self { began: Instant::now(), processor, sent })
    }

    /// Returns what each node has used since the start, and the seconds since then.
    pub(super) fn read(self, fleet: &Fleet) -> Result<(Vec<Usage>, f64), String> {
        let seconds = self.began.elapsed().as_secs_f64();
        let used = |id| process::processor(id).saturating_sub(self.processor.get(&id).copied().unwrap_or_default());
        let processor = Vec::from_iter(processes(fleet).map(used));
        let mut bytes: BTreeMap<u32, u64> = BTreeMap::new();
        for (connection, (id, sent)) in sent_by_connection(fleet)? {
            let before = self.sent.get(&connection).map_or(0, |(_, sent)| *sent);
            *bytes.entry(id).or_default() += sent.saturating_sub(before);
        }
        let usage = processes(fleet).zip(processor).map(|(id, processor)| Usage {
            processor_seconds: processor.as_secs_f64(),
            bytes: bytes.get(&id).copied().unwrap_or_default() as f64,
        });
        Ok((usage.collect(), seconds))
    }
}

fn processes(fleet: &Fleet) -> impl Iterator<Item = u32> {
    (0..fleet.size()).map(|number| fleet.node(number).process_id())
}

pub(super) fn sent_by_connection(fleet: &Fleet) -> Result<SentByConnection, String> {
    let listing = command("ss", &["--tcp", "--info", "--numeric", "--processes", "--no-header", "--oneline"])?;
    let parse = |line: &str| {
        let mut addresses = line.split_whitespace().skip(3);
        let (here, there) = (addresses.next()?, addresses.next()?);
        if !fleet.is_peer_address(here) && !fleet.is_peer_address(there) {
            return None;
        }
        let id = number_after(line, "pid=")?.try_into().ok()?;
        Some(((here.to_owned(), there.to_owned()), (id, number_after(line, "bytes_sent:")?)))
    };
    let sent: SentByConnection = listing.lines().filter_map(parse).collect();
    if sent.is_empty() { Err("`ss` lists no connection between the nodes".to_owned()) } else { Ok(sent) }
}

fn number_after(line: &str, label: &str) -> Option<u64> {
    let (_, rest) = line.split_once(label)?;
    rest.split(|character: char| !character.is_ascii_digit()).next()?.parse().ok()
}
