//! The arguments of `plimsoll track`.

use std::ffi::OsString;
use std::path::PathBuf;

use clap::Args;
use plimsoll_conventions::documents::{Field, Shape, WantedFields};
use plimsoll_conventions::tracking::Links;
use plimsoll_domain::id::Status;
use plimsoll_domain::projection::{ATTRIBUTES_MAX, AttributeName, AttributeRule};

use crate::failure::Failure;
use crate::options::AckArguments;

#[derive(Debug, Args)]
pub(crate) struct TrackArguments {
    /// The files, as git pathspecs. Quote them so that they also match deleted files.
    #[arg(required = true, value_name = "PATHSPEC")]
    pub(super) pathspecs: Vec<OsString>,
    /// A folder of a clone, or a bare repository. Pathspecs are relative to it.
    #[arg(long, default_value = ".", value_name = "PATH")]
    pub(super) repository: PathBuf,
    /// The branch, tag or commit whose first-parent line is published, even if it is not merged. The default is HEAD, which must be on the
    /// default branch.
    #[arg(long, value_name = "NAME")]
    pub(super) branch: Option<String>,
    /// A prefix for each artifact id, such as web/.
    #[arg(long, value_name = "TEXT")]
    pub(super) prefix: Option<String>,
    /// The name of the field, heading or table row that contains the status. The default is "status", unless more documents use "state" or
    /// "stage".
    #[arg(long, value_name = "NAME", value_parser = Field::parse)]
    pub(super) field: Option<Field>,
    /// The status of the documents that have none, such as proposed. By default they are left out.
    #[arg(long, value_name = "STATUS", value_parser = |text: &str| Status::parse(text))]
    pub(super) default_status: Option<Status>,
    /// The fields of each document's header to post as attributes, such as author,type. By default none are posted.
    #[arg(long, value_name = "NAMES", value_delimiter = ',', value_parser = attribute_name)]
    pub(super) attributes: Vec<AttributeName>,
    /// The fields to post as lists, split at their commas, such as author,topic. Mail addresses after names are dropped. By default, a
    /// field is split if its values look like lists.
    #[arg(long, value_name = "NAMES", value_delimiter = ',', value_parser = attribute_name)]
    pub(super) split: Vec<AttributeName>,
    /// The fields to post as one text, even if their values look like lists, as "Doe, Jane" may.
    #[arg(long, value_name = "NAMES", value_delimiter = ',', value_parser = attribute_name)]
    pub(super) no_split: Vec<AttributeName>,
    /// The URL template for links to files, such as `https://git.example/web/src/{path}`. The default is derived from the clone's remote.
    #[arg(long, value_name = "URL", value_parser = Links::parse)]
    pub(super) link: Option<Links>,
    /// Correct statuses that were posted from a different history or repository: after a force push, a rename of the repository, or a move to
    /// a fork.
    #[arg(long)]
    pub(super) force: bool,
    #[command(flatten)]
    pub(super) replication: AckArguments,
    /// Show the changes without posting them.
    #[arg(long)]
    pub(super) dry_run: bool,
    /// Also list the templates, the files without a status, and the new transitions.
    #[arg(long)]
    pub(super) verbose: bool,
}

impl TrackArguments {
    pub(super) fn wanted_fields(&self) -> Result<WantedFields, Failure> {
        if let Some(name) = self.split.iter().find(|name| self.no_split.contains(name)) {
            return Err(Failure::Config { detail: format!("--split and --no-split both name {:?}", name.as_str()) });
        }
        let as_written = self.attributes.iter().chain(&self.no_split);
        let mut names = WantedFields::from_iter(as_written.map(|name| (name.clone(), Shape::AsWritten)));
        names.extend(self.split.iter().map(|name| (name.clone(), Shape::List)));
        if names.len() > ATTRIBUTES_MAX {
            let detail = format!("--attributes may have at most {ATTRIBUTES_MAX} names, and has {}", names.len());
            return Err(Failure::Config { detail });
        }
        Ok(names)
    }
}

fn attribute_name(text: &str) -> Result<AttributeName, AttributeRule> {
    AttributeName::parse(&text.trim().to_lowercase())
}
