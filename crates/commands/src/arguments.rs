//! The command line.

mod artifacts;
mod cluster;
mod data;
mod groups;
mod guesses;
#[cfg(test)]
mod manual;
mod nouns;
#[cfg(test)]
mod reference;
mod secrets;

use std::path::PathBuf;

use clap::{Parser, Subcommand};
use clap_complete::Shell;

use crate::backup::{BackupArguments, RestoreArguments};
use crate::dev::DevArguments;
use crate::exit;
use crate::options::Global;
use crate::serve::ServeArguments;

pub(crate) use artifacts::{ArtifactsCommand, ArtifactsRequest};
pub(crate) use cluster::{ClusterCommand, ClusterRequest};
pub(crate) use data::DataCommand;
pub(crate) use groups::{command, parse};
pub(crate) use nouns::{EnvironmentsCommand, PackagesCommand, RepositoriesCommand};

/// A multi-region store for the status of specs, where every region keeps reading and writing during a partition.
///
/// Commands connect to the node in --url or PLIMSOLL_URL, using the API token in PLIMSOLL_TOKEN. Given several nodes of one cluster, they
/// use the nearest and fail over to the others.
#[derive(Debug, Parser)]
#[command(name = "plimsoll", version = crate::version::text(), arg_required_else_help = true, after_help = exit::TABLE, after_long_help = long_help())]
pub(crate) struct Arguments {
    /// The options of every command.
    #[command(flatten)]
    pub(crate) global: Global,
    /// The command.
    #[command(subcommand)]
    pub(crate) command: Command,
}

const EXAMPLES: &str = "\
Examples:
  Try it, with three nodes on this machine:
    $ plimsoll dev

  Post the statuses of documents in a git repository, and list them:
    $ plimsoll track 'docs/adr/*.md'
    $ plimsoll list

  Disconnect a region of the demo, and reconnect it:
    $ plimsoll dev cut ap
    $ plimsoll dev heal

  Link a pull request to a spec, and follow it to production:
    $ plimsoll set docs/adr/0002-queue-jobs --pull-request https://github.com/acme/web/pull/3
    $ plimsoll where docs/adr/0002-queue-jobs

  Use the nearest of three nodes, and another one if it fails:
    $ export PLIMSOLL_URL=http://tokyo:7171,http://paris:7171,http://lima:7171
    $ plimsoll get spec-login-flow

  List all artifacts in review, for a script:
    $ plimsoll --output json list --all --status in_review | jq -r .artifact_id";

fn long_help() -> String {
    format!("{EXAMPLES}\n\n{}", exit::TABLE)
}

/// A top-level command. [`groups`] gives each its place in the help.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Start a cluster on this machine, with a guided tour
    ///
    /// The cluster consists of three nodes in three regions, with sample data and a console. The tour posts a transition and reads its
    /// cursor, causes and heals a partition, and follows a change to production. The nodes run until Ctrl-C.
    ///
    /// With --repository, the command starts one node that follows your own repository, for `plimsoll where`.
    #[command(after_help = "\
Examples:
  $ plimsoll dev
  $ plimsoll dev run -- npm test
  $ plimsoll dev --repository .
  $ plimsoll dev --full-tour
  $ plimsoll dev --nodes 1
  $ plimsoll dev --data-dir ./plimsoll-dev --engine redb")]
    Dev(DevArguments),
    /// Run a node
    ///
    /// The node serves the HTTP API until SIGTERM or SIGINT. Then it finishes open requests and syncs all data to the disk. An option
    /// overrides its environment variable, and the variable overrides the configuration file.
    #[command(after_help = "\
Examples:
  $ export PLIMSOLL_TOKENS=default:$(openssl rand -hex 32)
  $ plimsoll serve --data-dir /var/lib/plimsoll
  $ plimsoll serve --config /etc/plimsoll/plimsoll.toml
  $ plimsoll serve --cluster-key-file cluster.key --region tokyo --advertise tokyo.example --seed paris.example,lima.example")]
    Serve(ServeArguments),
    /// Post, watch, explain, delete, repair, import, export or mirror artifacts
    #[command(subcommand)]
    Artifacts(ArtifactsCommand),
    /// Form a cluster, manage its members and ledger, or benchmark a node
    #[command(subcommand)]
    Cluster(ClusterCommand),
    /// Back up a running node: statuses, ledger and files of all tenants
    ///
    /// Every node stores all of its cluster's data. Backups to a folder or bucket are incremental, and old ones are removed. All written
    /// data is read back and verified. Requires the cluster key or an API token with the backup scope.
    #[command(after_help = "\
Examples:
  $ plimsoll backup /var/backups/plimsoll
  $ plimsoll backup plimsoll.tar
  $ AWS_ACCESS_KEY_ID=… AWS_SECRET_ACCESS_KEY=… plimsoll backup s3://backups/plimsoll --keep 30")]
    Backup(BackupArguments),
    /// Restore a backup into an empty data directory
    ///
    /// Use the restored directory for a single node, or for the first node of a new cluster whose other nodes start empty. To replace a
    /// node of a running cluster, start it with an empty data directory instead.
    #[command(after_help = "\
Examples:
  $ plimsoll restore s3://backups/plimsoll --data-dir /var/lib/plimsoll
  $ plimsoll restore /var/backups/plimsoll --list
  $ plimsoll restore plimsoll.tar --check --compare http://tokyo.example:7171")]
    Restore(RestoreArguments),
    /// Commands that send requests to a node.
    #[command(flatten)]
    Data(DataCommand),
    /// Print completions for a shell
    #[command(after_help = "\
Examples:
  $ plimsoll completions bash > ~/.local/share/bash-completion/completions/plimsoll
  $ plimsoll completions fish > ~/.config/fish/completions/plimsoll.fish")]
    Completions {
        /// The shell.
        #[arg(value_enum)]
        shell: Shell,
    },
    /// Write manual pages, one for each command
    #[command(after_help = "\
Example:
  $ plimsoll man ~/.local/share/man/man1
  $ man plimsoll-track")]
    Man {
        /// The folder for the pages. It is created if it is missing.
        folder: PathBuf,
    },
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::printer::Format;

    #[test]
    fn the_command_line_is_consistent() {
        command().debug_assert();
    }

    #[test]
    fn the_long_help_shows_the_table_of_exit_codes() {
        assert!(command().render_long_help().to_string().contains(exit::TABLE));
    }

    #[test]
    fn debug_output_redacts_the_token() {
        let arguments = parse(["plimsoll", "list", "--token", "sesame"]).unwrap();
        let printed = format!("{arguments:?}");
        assert!(printed.contains("redacted") && !printed.contains("sesame"), "{printed}");
    }

    #[test]
    fn global_options_stand_before_or_after_the_command() {
        for line in [
            ["plimsoll", "--output", "json", "list", "--timeout", "0.5"],
            ["plimsoll", "list", "--output", "json", "--timeout", "0.5"],
        ] {
            let arguments = parse(line).unwrap();
            assert_eq!(arguments.global.output, Format::Json);
            assert_eq!(arguments.global.timeout, Duration::from_millis(500));
        }
    }

    #[test]
    fn several_nodes_are_named_by_commas_or_by_repetition() {
        for line in [
            &["plimsoll", "list", "--url", "http://a,http://b"][..],
            &["plimsoll", "--url", "http://a", "--url", "http://b", "list"],
        ] {
            assert_eq!(parse(line).unwrap().global.url, ["http://a", "http://b"]);
        }
    }

    #[test]
    fn invalid_arguments_are_refused_with_exit_code_2() {
        for line in [
            &["plimsoll", "artifacts", "cursor", "a", "--wait", "61"][..],
            &["plimsoll", "list", "--timeout", "0"],
            &["plimsoll", "list", "--limit", "0"],
            &["plimsoll", "artifacts", "post", "f", "--if-match", "t", "--if-not-projected"],
            &["plimsoll", "cluster", "tls"],
            &["plimsoll", "cluster", "tls", "ca", "--out", "d", "--days", "0"],
            &["plimsoll", "cluster", "tls", "node", "--ca", "d", "--out", "d"],
            &["plimsoll", "launch"],
        ] {
            assert_eq!(parse(line).unwrap_err().exit_code(), 2, "{line:?}");
        }
    }
}
