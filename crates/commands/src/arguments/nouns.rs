//! The verbs of the nouns that list by themselves: `plimsoll packages` is `plimsoll packages list`.

use clap::Subcommand;

use crate::options::{ConsistencyArguments, PageArguments};
use crate::packages::PackagesArguments;

#[derive(Debug, Subcommand)]
pub(crate) enum EnvironmentsCommand {
    /// List the environments, with what runs in each
    #[command(after_help = "\
Example:
  $ plimsoll environments list")]
    List {
        #[command(flatten)]
        pages: PageArguments,
        #[command(flatten)]
        consistency: ConsistencyArguments,
    },
    /// Show what runs in an environment
    #[command(
        alias = "show",
        after_help = "\
Example:
  $ plimsoll environments get eu-production"
    )]
    Get {
        /// The environment.
        name: String,
        #[command(flatten)]
        consistency: ConsistencyArguments,
    },
    /// List what ran in an environment, newest first
    #[command(after_help = "\
Example:
  $ plimsoll environments history eu-production --limit 3")]
    History {
        /// The environment.
        name: String,
        #[command(flatten)]
        pages: PageArguments,
        #[command(flatten)]
        consistency: ConsistencyArguments,
    },
    /// Delete an environment that no longer exists, such as a preview
    ///
    /// Its packages can expire again, and its history stays.
    #[command(after_help = "\
Example:
  $ plimsoll environments delete preview-7")]
    Delete {
        /// The environment.
        name: String,
    },
}

#[derive(Debug, Subcommand)]
pub(crate) enum PackagesCommand {
    /// List packages, newest first
    #[command(after_help = "\
Examples:
  $ plimsoll packages list --name site --status finalized --limit 10
  $ plimsoll packages list --subject acme/web@4f1c2e9")]
    List(Box<PackagesArguments>),
    /// Show a package
    #[command(
        alias = "show",
        after_help = "\
Example:
  $ plimsoll packages get 7c1e9a530d2f6f6f"
    )]
    Get {
        /// The id of the package, or the digest of its manifest.
        #[arg(value_name = "ID|DIGEST")]
        package: String,
    },
    /// Delete a package that was pushed by mistake
    ///
    /// Its files are removed from all nodes at once, unless other packages contain them too. Requires an API token with the admin scope.
    #[command(after_help = "\
Example:
  $ plimsoll packages delete 7c1e9a530d2f6f6f")]
    Delete {
        /// The id of the package, or the digest of its manifest.
        #[arg(value_name = "ID|DIGEST")]
        package: String,
    },
}

#[derive(Debug, Subcommand)]
pub(crate) enum RepositoriesCommand {
    /// List the repositories that a node follows, and whether it can read them
    ///
    /// The state is "reading" until the first fetch ends, and then "ready" or "failing". Each node fetches independently.
    #[command(after_help = "\
Example:
  $ plimsoll repositories list")]
    List {
        #[command(flatten)]
        pages: PageArguments,
    },
}
