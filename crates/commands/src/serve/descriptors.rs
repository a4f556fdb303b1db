//! File descriptors: as many as the system gives, and enough of them for the node itself.
//!
//! Each connection takes one. A node whose clients have them all cannot open the files of its own store.

use plimsoll_node::config::Config;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

use crate::failure::Failure;

/// Descriptors reserved for the engine's files, some of which are open only while it merges, and the connections of peers.
const KEPT: u64 = 512;

/// With fewer there is no use in starting.
const LIMIT_MIN: u64 = 128;

/// Raises the limit of the process as far as it may, and has the node serve no more connections than that allows.
pub(crate) fn provide(config: &mut Config) -> Result<(), Failure> {
    raise_limit();
    let Some(limit) = getrlimit(Resource::Nofile).current else { return Ok(()) };
    if limit < LIMIT_MIN {
        let detail = format!("the limit of open files is {limit}, and a node needs {LIMIT_MIN}: {WAY_OUT}");
        return Err(Failure::Config { detail });
    }
    let connections = connections(limit, config.connections_max);
    if connections < config.connections_max {
        tracing::warn!(
            limit,
            connections,
            connections_max = config.connections_max,
            "the limit of open files is too low for connections_max, so fewer connections are served at once: {WAY_OUT}"
        );
        config.connections_max = connections;
    }
    Ok(())
}

pub(crate) fn raise_limit() {
    let limit = getrlimit(Resource::Nofile);
    let mut refusal = None;
    for wanted in higher_limits(&limit) {
        match setrlimit(Resource::Nofile, Rlimit { current: Some(wanted), ..limit }) {
            Ok(()) => return,
            Err(error) => refusal = Some(error),
        }
    }
    if let Some(error) = refusal {
        tracing::warn!(%error, "cannot raise the limit of open files");
    }
}

/// The soft limits to try, the highest first. The hard limit of macOS is infinite, but what it accepts depends on its version.
fn higher_limits(limit: &Rlimit) -> Vec<u64> {
    const OF_MACOS: [u64; 2] = [24_576, 10_240];
    let mut limits = Vec::from_iter(limit.maximum);
    limits.extend(OF_MACOS.into_iter().filter(|known| limit.maximum.is_none_or(|maximum| *known < maximum)));
    limits.retain(|wanted| limit.current.is_some_and(|current| current < *wanted));
    limits
}

const WAY_OUT: &str = "raise it (LimitNOFILE of systemd, `ulimit -n` of a shell)";

/// How many connections a limit allows, of those that are wanted.
fn connections(limit: u64, wanted: usize) -> usize {
    let allowed = limit - KEPT.min(limit / 2);
    usize::try_from(allowed).map_or(wanted, |allowed| allowed.min(wanted))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_limit_is_raised_to_what_the_system_accepts_and_never_lowered() {
        let tried = |current, maximum| higher_limits(&Rlimit { current: Some(current), maximum });
        assert_eq!(tried(256, None), [24_576, 10_240]);
        assert_eq!(tried(256, Some(1_024)), [1_024]);
        assert_eq!(tried(1_024, Some(524_288)), [524_288, 24_576, 10_240]);
        assert!(tried(65_536, None).is_empty());
    }

    #[test]
    fn clients_never_get_all_descriptors() {
        assert_eq!(connections(65_536, 4_096), 4_096);
        assert_eq!(connections(1_024, 4_096), 512, "the usual limit");
        assert_eq!(connections(300, 4_096), 150);
        assert_eq!(connections(LIMIT_MIN, 10), 10);
    }
}
