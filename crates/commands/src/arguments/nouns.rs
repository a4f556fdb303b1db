//! The verbs of the nouns that list by themselves: `plimsoll packages` is `plimsoll packages list`.

use clap::Subcommand;

use crate::options::{ConsistencyArguments, PageArguments};
use crate::packages::{ManifestArguments, PackagesArguments, PullArguments, PushArguments};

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
    /// Push a folder as a package
    ///
    /// Only files that are not stored yet are uploaded. The command prints the id of the package and the digest of its manifest, which
    /// identifies its content, and reports when the package expires. After Ctrl-C, the same command continues the upload if the folder is
    /// unchanged.
    ///
    /// Hidden files are pushed too, and only an operator can delete a package before it expires. So the command refuses private files such as
    /// .env and .git until you exclude or include them. It also refuses links that lead out of the folder. Executable files stay
    /// executable, and symbolic links within the folder stay links. Empty folders and other permissions are left out. Warnings go to
    /// standard error, or to `warnings` of the JSON output.
    #[command(after_help = "\
Example:
  $ plimsoll packages push dist --name site --producer ci --subject acme/web@4f1c2e9
  7c1e9a530d2f6f6f blake3:013c…")]
    Push(Box<PushArguments>),
    /// Pull a package into a folder
    ///
    /// Each file is checked against the manifest before it is moved into place, replacing any existing file. Files that are up to date are
    /// not downloaded. A folder that has other files is refused, unless an option says what to do with them.
    ///
    /// Repeat the command to resume after an interruption. Partial downloads
    /// are kept in hidden files named `.plimsoll-…`. Symbolic links that would lead out of the folder are rejected.
    #[command(after_help = "\
Examples:
  $ plimsoll packages pull 7c1e9a530d2f6f6f site
  $ plimsoll packages pull blake3:013c… site")]
    Pull(PullArguments),
    /// Show the files of a package, or compare a folder with them
    #[command(after_help = "\
Examples:
  $ plimsoll packages manifest 7c1e9a530d2f6f6f | jq -r '.files[].relative_path'
  $ plimsoll packages manifest blake3:013c… --verify site")]
    Manifest(ManifestArguments),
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
