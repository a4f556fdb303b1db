//! File descriptors: as many as the system gives, and enough of them for the node itself.
//!
//! Each connection takes one. A node whose clients have them all cannot open the files of its own store.

use plimsoll_node::config::Config;
use rustix::process::{Resource, getrlimit, setrlimit};

use crate::failure::Failure;

/// Descriptors reserved for the engine's files, some of which are open only while it merges, and the connections of peers.
const KEPT: u64 = 512;

/// With fewer there is no use in starting.
const LIMIT_MIN: u64 = 128;

/// Raises the limit of the process as far as it may, and has the node serve no more connections than that allows.
pub(crate) fn provide(config: &mut Config) -> Result<(), Failure> {
    let mut limit = getrlimit(Resource::Nofile);
    if limit.current != limit.maximum {
        limit.current = limit.maximum;
        if let Err(error) = setrlimit(Resource::Nofile, limit) {
            tracing::warn!(%error, "cannot raise the limit of open files");
        }
    }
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
    fn clients_never_get_all_descriptors() {
        assert_eq!(connections(65_536, 4_096), 4_096);
        assert_eq!(connections(1_024, 4_096), 512, "the usual limit");
        assert_eq!(connections(300, 4_096), 150);
        assert_eq!(connections(LIMIT_MIN, 10), 10);
    }
}
