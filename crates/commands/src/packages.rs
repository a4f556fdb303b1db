//! `plimsoll packages push`, `pull`, `packages`, `package` and `manifest`.

mod all_cores;
mod content;
mod exclusions;
mod extra;
mod folder;
mod names;
mod places;
mod private;
mod pull;
mod push;
mod sending;
mod verify;
mod warning;

use std::path::PathBuf;

use clap::Args;
use indicatif::ProgressBar;
use plimsoll_client::wire::http::v1::{Package, PackageStatus};
use plimsoll_client::wire::problem::{Kind, Problem};
use plimsoll_client::{Client, Consistency, Digest, PackageQuery};
use plimsoll_ledger_wire::canonical::Value;

use crate::failure::Failure;
use crate::options::{ConsistencyArguments, PageArguments};
use crate::printer::pagination::{Layout, print_pages};
use crate::printer::table::{NOTHING, table};
use crate::printer::{Lines, Printer};

pub(crate) use extra::ExtraFiles;
pub(crate) use pull::{PullArguments, pull, pull_package};
pub(crate) use push::push;
pub(crate) use push::{PushArguments, push_folder};

/// What `packages` takes.
#[derive(Debug, Args)]
pub(crate) struct PackagesArguments {
    /// Only packages with this name.
    #[arg(long)]
    name: Option<String>,
    /// Only packages of this producer.
    #[arg(long)]
    producer: Option<String>,
    /// Only packages for this subject, such as a commit.
    #[arg(long)]
    subject: Option<String>,
    /// Only packages with this status: open or finalized.
    #[arg(long)]
    status: Option<String>,
    /// Only packages with this metadata. Can be given more than once.
    #[arg(long, value_name = "KEY=VALUE", value_parser = entry)]
    metadata: Vec<(String, String)>,
    /// Only packages that expire before this time, such as 2027-01-31T00:00:00Z, the earliest first. Cannot be combined with other filters.
    #[arg(long, value_name = "TIME", conflicts_with_all = ["name", "producer", "subject", "status", "metadata"])]
    expires_before: Option<String>,
    /// Which part of them.
    #[command(flatten)]
    pages: PageArguments,
    /// How new the answer is.
    #[command(flatten)]
    consistency: ConsistencyArguments,
}

/// What `manifest` takes.
#[derive(Debug, Args)]
pub(crate) struct ManifestArguments {
    /// The id of the package, or the digest of its manifest.
    #[arg(value_name = "ID|DIGEST")]
    package: String,
    /// Write canonical CBOR, from which the digest is computed. The default is JSON, in canonical form (RFC 8785) unless on a terminal.
    #[arg(long, conflicts_with = "verify")]
    cbor: bool,
    /// Compare a folder with the package: its files, their executable flags, and its links.
    #[arg(long, value_name = "DIR")]
    verify: Option<PathBuf>,
}

/// Reads `KEY=VALUE`.
pub(crate) fn entry(text: &str) -> Result<(String, String), String> {
    let (key, value) = text.split_once('=').ok_or("must be KEY=VALUE")?;
    if key.is_empty() { Err("must have a key before the =".to_owned()) } else { Ok((key.to_owned(), value.to_owned())) }
}

/// The package that a user names by its id, or by the digest of its manifest.
async fn named(client: &Client, name: &str, consistency: Consistency) -> Result<Package, Failure> {
    let cannot = || Failure::request(format!("find the package {name}"));
    if name.is_empty() {
        let detail = "no package is named: give its id, or the digest of its manifest";
        return Err(Failure::Input(Problem::new(Kind::InvalidField, detail)));
    }
    if !name.starts_with("blake3:") {
        return client.package(name, consistency).await.map_err(cannot());
    }
    let digest: Digest = name.parse().map_err(|_| {
        let rule = "is not the digest of a manifest: `blake3:` and 64 lower-case hex digits";
        Failure::Input(Problem::new(Kind::InvalidField, format!("{name} {rule}")))
    })?;
    if let Some(found) = client.package_by_digest(&digest, consistency).await.map_err(cannot())? {
        return Ok(found);
    }
    // The node tells why: it may have been deleted.
    match client.package(name, consistency).await {
        Err(error) if error.kind() == Some(Kind::NotFound) => {
            let why = error.problem().map(|problem| problem.detail.clone()).unwrap_or_default();
            Err(Failure::Missing { detail: format!("no package has the manifest {name}: {why}") })
        }
        answer => answer.map_err(cannot()),
    }
}

/// The same, to read what is in it. That never changes once the package is closed, so the node need not ask a majority.
async fn closed(client: &Client, name: &str) -> Result<Package, Failure> {
    let is_missing = |failure: &Failure| match failure {
        Failure::Missing { .. } => true,
        Failure::Request { error, .. } => error.kind() == Some(Kind::NotFound),
        _ => false,
    };
    match named(client, name, Consistency::Local).await {
        Ok(package) if package.status == PackageStatus::Finalized => Ok(package),
        Err(failure) if !is_missing(&failure) => Err(failure),
        // It may have been closed elsewhere a moment ago.
        _ => named(client, name, Consistency::Latest).await,
    }
}

/// Until when a package is kept, as people are told.
fn kept_until(package: &Package) -> String {
    let expires_at = package.retention.expires_at.as_deref();
    expires_at
        .map_or_else(|| "forever".to_owned(), |time| format!("until {}", crate::printer::table::to_the_second(time)))
}

/// Lists packages.
pub(crate) async fn list(client: &Client, arguments: &PackagesArguments, printer: &mut Printer) -> Result<(), Failure> {
    let PackagesArguments { name, producer, subject, status, metadata, expires_before, pages, consistency } = arguments;
    let named = [
        ("name", name),
        ("producer", producer),
        ("subject", subject),
        ("status", status),
        ("expires_before", expires_before),
    ];
    let named = named.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value.clone()?)));
    let metadata = metadata.iter().map(|(key, value)| (format!("metadata.{key}"), value.clone()));
    let wanted = PackageQuery { filters: named.chain(metadata).collect() };
    let fetch = async |query: &_| {
        client.packages(&wanted, query, (*consistency).into()).await.map_err(Failure::request("list the packages"))
    };
    let layout = Layout::Table(["package", "status", "created", "files", "name", "producer", "subject"], row);
    print_pages(pages, fetch, |page| (&mut page.items, &page.next), layout, printer).await
}

const fn status(package: &Package) -> &'static str {
    match package.status {
        PackageStatus::Open => "open",
        PackageStatus::Finalized => "finalized",
    }
}

fn row(package: &Package) -> [String; 7] {
    [
        package.id.clone(),
        status(package).to_owned(),
        crate::printer::table::to_the_second(&package.created_at),
        package.file_count.to_string(),
        package.name.clone(),
        package.producer.clone(),
        package.subject.clone(),
    ]
}

/// Shows a package.
pub(crate) async fn show(client: &Client, name: &str, printer: &mut Printer) -> Result<(), Failure> {
    let package = named(client, name, Consistency::Latest).await?;
    printer.answer(&package, || {
        let metadata: Vec<String> = package.metadata.iter().map(|(key, value)| format!("{key}={value}")).collect();
        let or_nothing = |text: &Option<String>| text.clone().unwrap_or_else(|| NOTHING.to_owned());
        Lines::of(&table([
            ["package".to_owned(), package.id.clone()],
            ["name".to_owned(), package.name.clone()],
            ["producer".to_owned(), package.producer.clone()],
            ["subject".to_owned(), package.subject.clone()],
            ["status".to_owned(), status(&package).to_owned()],
            ["manifest".to_owned(), or_nothing(&package.manifest_digest)],
            ["files".to_owned(), format!("{}, {} bytes", package.file_count, package.byte_count)],
            ["kept".to_owned(), kept_until(&package)],
            ["metadata".to_owned(), metadata.join(", ")],
        ]))
    })
}

/// Deletes a package.
pub(crate) async fn delete(client: &Client, name: &str, printer: &mut Printer) -> Result<(), Failure> {
    let package = named(client, name, Consistency::Latest).await?;
    client.delete_package(&package.id).await.map_err(Failure::request(format!("delete the package {name}")))?;
    printer.answer(&serde_json::json!({"id": package.id, "deleted": true}), || {
        format!("deleted {}: {}, {} files", package.id, package.name, package.file_count)
    })
}

/// Shows a manifest, or compares a folder with it.
pub(crate) async fn manifest(
    client: &Client,
    arguments: &ManifestArguments,
    printer: &mut Printer,
) -> Result<(), Failure> {
    let package = closed(client, &arguments.package).await?;
    let bytes = client.manifest(&package).await.map_err(Failure::request("read the manifest"))?;
    if let Some(folder) = &arguments.verify {
        return verify::verify(&bytes, folder, printer);
    }
    if !arguments.cbor {
        let value = Value::from_cbor(&bytes).map_err(|error| Failure::Other(error.into()))?;
        return printer.canonical_json(&value.to_json());
    }
    if printer.is_terminal() {
        let detail = "a terminal cannot show CBOR: redirect the output to a file, or leave out --cbor".to_owned();
        return Err(Failure::Config { detail });
    }
    printer.raw(&bytes)
}

fn newer() -> Failure {
    Failure::Config { detail: "this version of plimsoll cannot read the manifest: upgrade plimsoll".to_owned() }
}

/// How many files travel at a time.
const FILES_AT_ONCE: usize = 16;

/// A progress bar, shown only on a terminal. The printer writes above it.
fn bar(bytes: u64, doing: &'static str, printer: &Printer) -> ProgressBar {
    let bar = printer.progress_bar(Some(bytes), "{msg} {bar:30} {bytes} of {total_bytes}  {bytes_per_sec}  {eta} left");
    bar.set_message(doing);
    bar
}
