//! The verbs of `plimsoll cluster`.

use std::path::PathBuf;

use clap::Subcommand;

use crate::bench::BenchArguments;
use crate::cluster::forgetting::ForgetArguments;
use crate::cluster::ledger::{EventsArguments, LedgerCommand};
use crate::cluster::tls::TlsCommand;

#[derive(Debug, Subcommand)]
pub(crate) enum ClusterCommand {
    /// Create a cluster key to authenticate nodes and operators
    ///
    /// Give the same file to each node, in the setting cluster_key_file. Anyone with the key can join and administer the cluster.
    #[command(after_help = "\
Example:
  $ plimsoll cluster key --out cluster.key")]
    Key {
        /// Write the key to this file, readable only by you, instead of printing it. An existing file is never overwritten.
        #[arg(long, value_name = "FILE")]
        out: Option<PathBuf>,
    },
    #[command(flatten)]
    Request(ClusterRequest),
    /// Create and inspect the certificates for TLS between nodes
    #[command(subcommand)]
    Tls(TlsCommand),
    /// Measure the speed of a node
    Bench(BenchArguments),
}

/// The verbs that send requests to a node.
#[derive(Debug, Subcommand)]
pub(crate) enum ClusterRequest {
    /// Start a new cluster and its ledger
    ///
    /// Run this once, on any node, after starting all nodes. If any seed or member does not agree, the command lists it and changes
    /// nothing. The command returns when all members accept writes, and is safe to repeat. Never run it at boot, because nodes that have
    /// all lost their data look like a new cluster. Requires the cluster key or an API token with the admin scope.
    #[command(after_help = "\
Example:
  $ plimsoll cluster init --cluster-key-file cluster.key
  Started a cluster of 3 nodes in 3 regions: lima, paris, tokyo.")]
    Init,
    /// List the members of the cluster with their addresses and versions
    ///
    /// Requires the cluster key or an API token with the admin scope.
    #[command(after_help = "\
Example:
  $ plimsoll cluster members")]
    Members,
    /// Remove a running node from its cluster permanently
    ///
    /// The node stops accepting writes, waits until another member has replicated all its data, and announces its departure. You can then
    /// stop it. It can rejoin only as a new node, with an empty data directory. Requires the cluster key or an API token with the admin
    /// scope.
    #[command(after_help = "\
Example:
  $ plimsoll --url http://lima.example:7171 cluster leave")]
    Leave,
    /// Remove a member that will not come back
    ///
    /// The other members stop contacting it and waiting for it. Data stored only on this member is lost. The member can rejoin only as a
    /// new node. Requires the cluster key or an API token with the admin scope.
    #[command(
        alias = "remove",
        after_help = "\
Examples:
  $ plimsoll cluster forget d2aaf198
  $ plimsoll cluster forget --down-for 1h"
    )]
    Forget(ForgetArguments),
    /// Form and check the ledger
    ///
    /// The ledger stores directives, packages, validation and environments in one total order. These commands need an API token with the
    /// admin scope.
    #[command(subcommand)]
    Ledger(LedgerCommand),
    /// Show the events of the ledger
    ///
    /// Each line shows an event's number, time, type, subject and author. The numbers are the same on all nodes, without gaps.
    #[command(after_help = "\
Examples:
  $ plimsoll cluster events --follow
  $ plimsoll --output json cluster events --event-type v1.directive.written | jq -r .subject_id")]
    Events(EventsArguments),
    /// Remove erased and purged values from the files of all members now
    ///
    /// Each member rewrites the files of its statuses, and keeps serving. The command waits for all of them. It exits with 3 if a member
    /// cannot be reached or fails. Requires the cluster key or an API token with the admin scope.
    #[command(after_help = "\
Example:
  $ plimsoll cluster compact")]
    Compact,
}
