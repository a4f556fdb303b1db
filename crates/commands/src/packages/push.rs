//! `plimsoll packages push`.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use clap::Args;
use plimsoll_client::wire::http::v1::{FinalizePackage, NewPackageFile, Package, PostPackage};
use plimsoll_client::wire::problem::Kind;
use plimsoll_client::{Client, Consistency, Error, PackageQuery, PageQuery, Texts};
use serde::Serialize;
use unicode_normalization::UnicodeNormalization as _;

use super::all_cores::on_all_cores;
use super::exclusions::Chosen;
use super::names::shown;
use super::sending::{Wanted, add};
use super::warning::{Warning, refuse_any, warnings};
use super::{entry, folder, kept_until, private};
use crate::failure::Failure;
use crate::printer::Printer;
use crate::printer::pagination::all_items;
use crate::whereabouts::subject;

/// How long a package is kept if the user does not say. A build that is deployed is pulled again for weeks: by machines that are added, and
/// to go back to it. Five years would fill the disks with all the builds that are never deployed.
const RETENTION_CLASS: &str = "raw-evidence";

/// What `push` takes.
#[derive(Debug, Args)]
pub(crate) struct PushArguments {
    /// The folder.
    #[arg(value_name = "DIR")]
    folder: PathBuf,
    /// The name of the package. The default is the name of the folder.
    #[arg(long)]
    name: Option<String>,
    /// The producer of the package, such as a CI job.
    #[arg(long)]
    producer: String,
    /// The subject of the package, such as a commit.
    #[arg(long)]
    subject: String,
    /// How long the package is kept. The default is raw-evidence.
    ///
    /// transient is 7 days, raw-evidence 90 days, summary-evidence one year, release-evidence five years, and permanent-record forever.
    /// With the default, you can deploy or roll back to a build for 90 days.
    #[arg(long, value_name = "CLASS")]
    retention_class: Option<String>,
    /// Metadata by which the package can be found. Can be given more than once.
    #[arg(long, value_name = "KEY=VALUE", value_parser = entry)]
    metadata: Vec<(String, String)>,
    /// The origin of the package, for its manifest. Can be given more than once.
    #[arg(long, value_name = "KEY=VALUE", value_parser = entry)]
    provenance: Vec<(String, String)>,
    /// Leave out files that match this pattern, as in a .gitignore file. Can be given more than once.
    #[arg(long, value_name = "PATTERN")]
    exclude: Vec<String>,
    /// Leave out files that the .gitignore files in the folder exclude.
    #[arg(long)]
    gitignore: bool,
    /// Push the private files that match this pattern, such as .env or .git. Can be given more than once.
    #[arg(long, value_name = "PATTERN")]
    include_private: Vec<String>,
    /// Push the folder even if it has no files.
    #[arg(long)]
    allow_empty: bool,
}

impl PushArguments {
    /// Those that a folder needs.
    pub(crate) fn of(folder: &Path, producer: &str, subject: &str) -> Self {
        Self {
            folder: folder.to_path_buf(),
            name: None,
            producer: producer.to_owned(),
            subject: subject.to_owned(),
            retention_class: None,
            metadata: Vec::new(),
            provenance: Vec::new(),
            exclude: Vec::new(),
            gitignore: false,
            include_private: Vec::new(),
            allow_empty: false,
        }
    }
}

/// What came of a push.
#[derive(Serialize)]
pub(crate) struct Pushed {
    /// The package, which is closed.
    #[serde(flatten)]
    pub(crate) package: Package,
    /// How many files had to be sent.
    #[serde(skip)]
    sent: usize,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    warnings: Vec<Warning>,
}

/// Pushes a folder, and tells of the package.
pub(crate) async fn push(client: &Client, arguments: &PushArguments, printer: &mut Printer) -> Result<(), Failure> {
    let pushed = push_folder(client, arguments, printer).await?;
    let Pushed { package, sent, .. } = &pushed;
    let digest = package.manifest_digest.clone().unwrap_or_default();
    printer.answer(&pushed, || format!("{} {digest}", package.id))?;
    printer.flush()?;
    printer.remark(match package.file_count {
        0 => "the folder has no files: the package is empty".to_owned(),
        1 if *sent == 0 => "1 file, which was already stored".to_owned(),
        1 => "1 file, uploaded".to_owned(),
        files => format!("{files} files, {sent} of them uploaded; the others were already stored"),
    });
    if let Some(remark) = subject::remark(client, &package.subject).await {
        printer.remark(remark);
    }
    printer.remark(format!(
        "the package is kept {} (--retention-class {})",
        kept_until(package),
        package.retention_class
    ));
    Ok(())
}

/// Pushes a folder.
pub(crate) async fn push_folder(
    client: &Client,
    arguments: &PushArguments,
    printer: &mut Printer,
) -> Result<Pushed, Failure> {
    let provenance: BTreeMap<String, String> = arguments.provenance.iter().cloned().collect();
    // A node looks at it once all files are there.
    let checked = Texts::parse(provenance.clone());
    checked.map_err(|rule| Failure::Config { detail: format!("--provenance {rule}") })?;
    let chosen = Chosen { excluded: &arguments.exclude, heeds_gitignore: arguments.gitignore };
    let found = folder::files(&arguments.folder, &chosen)?;
    check(&found, arguments)?;
    let warnings = warnings(&found);
    warnings.iter().for_each(|warning| printer.remark(warning.text()));
    let files = on_all_cores(found.files, Wanted::of)?;
    let (package, known) = package(client, arguments, &files).await?;
    let missing = files.iter().filter(|file| !known.contains(&file.file.relative_path)).collect();
    let filled = async {
        let sent = add(client, &package, missing, printer).await?;
        let provenance = Some(provenance).filter(|provenance| !provenance.is_empty());
        Ok((close(client, &package, provenance).await?, sent))
    };
    let (closed, sent) = match filled.await {
        Ok(filled) => filled,
        Err(failure) => {
            let (id, kept) = (&package.id, kept_until(&package));
            printer.remark(format!(
                "the package {id} is incomplete, and is kept {kept}: run the same command to continue"
            ));
            return Err(failure);
        }
    };
    if closed.file_count != files.len() as u64 {
        let detail = format!("the package {} was finalized before it had all files: push again", closed.id);
        return Err(Failure::Passing { detail });
    }
    Ok(Pushed { package: closed, sent, warnings })
}

/// Refuses a folder whose package would leak files, or lack some.
fn check(found: &folder::Folder, arguments: &PushArguments) -> Result<(), Failure> {
    private::check(found, &arguments.include_private)?;
    refuse_any(
        "nothing was pushed, because a package cannot have links that are absolute or lead out of the folder",
        found.links_out.iter().map(|place| shown(place.strip_prefix(&arguments.folder).unwrap_or(place))),
        "Replace them with copies, or leave them out with --exclude PATTERN",
    )?;
    if found.files.is_empty() && !arguments.allow_empty {
        let folder = shown(&arguments.folder);
        let detail = format!("{folder} has no files to push. For an empty package, add --allow-empty");
        return Err(Failure::Refused { detail });
    }
    Ok(())
}

async fn close(
    client: &Client,
    package: &Package,
    provenance: Option<BTreeMap<String, String>>,
) -> Result<Package, Failure> {
    let closed = match client.finalize_package(&package.id, &FinalizePackage { provenance }).await {
        // By the same push elsewhere.
        Err(error) if error.kind() == Some(Kind::PackageFinalized) => {
            client.package(&package.id, Consistency::Latest).await
        }
        closed => closed,
    };
    closed.map_err(Failure::request("finalize the package"))
}

/// What the package is called, if the user does not say: as the folder is.
fn name_of(folder: &Path) -> Result<String, Failure> {
    let folder = folder.canonicalize().unwrap_or_else(|_| folder.to_path_buf());
    // The root has no name.
    let Some(name) = folder.file_name() else { return Ok("files".to_owned()) };
    let name = name.to_str().map(|name| name.nfc().collect());
    name.ok_or_else(|| Failure::Config {
        detail: format!("the name of {} is not UTF-8: give one with --name", shown(&folder)),
    })
}

/// The package to fill: the one that an earlier push of the same files has left open, or a new one.
///
/// The request has a name that is made of all that is pushed. So it is the same package until it is closed, and never that of other files.
/// Returns the paths, too, that the package has already.
async fn package(
    client: &Client,
    arguments: &PushArguments,
    files: &[Wanted],
) -> Result<(Package, BTreeSet<String>), Failure> {
    let name = arguments.name.clone().map_or_else(|| name_of(&arguments.folder), Ok)?;
    let post = PostPackage {
        name,
        producer: arguments.producer.clone(),
        subject: arguments.subject.clone(),
        retention_class: arguments.retention_class.clone().unwrap_or_else(|| RETENTION_CLASS.to_owned()),
        metadata: Some(arguments.metadata.iter().cloned().collect()),
    };
    let filter = |name: &str, value: &str| (name.to_owned(), value.to_owned());
    let filters = vec![
        filter("status", "finalized"),
        filter("name", &post.name),
        filter("producer", &post.producer),
        filter("subject", &post.subject),
    ];
    let first = PageQuery { limit: Some(1), page: None };
    let closed = client.packages(&PackageQuery { filters }, &first, Consistency::Latest).await;
    let closed = closed.map_err(Failure::request("look for earlier packages"))?.items.pop();
    let mut hasher = blake3::Hasher::new();
    let mut add = |text: &str| {
        hasher.update(&(text.len() as u64).to_be_bytes());
        hasher.update(text.as_bytes());
    };
    // After an equal one that is closed there comes another.
    add(&closed.map(|closed| closed.id).unwrap_or_default());
    add(&serde_json::to_string(&post).unwrap_or_default());
    arguments.provenance.iter().for_each(|(key, value)| add(&format!("{key}={value}")));
    for file in files {
        let NewPackageFile { relative_path, media_type, content_address, executable } = &file.file;
        [relative_path, media_type, content_address].into_iter().for_each(|text| add(text));
        if *executable {
            add("executable");
        }
    }
    loop {
        let key = format!("push-{}", hasher.finalize().to_hex());
        let package = client.create_package(&post, &key).await.map_err(Failure::request("create a package"))?;
        match files_of(client, &package).await {
            // The one that had the name has expired meanwhile.
            Err(error) if error.kind() == Some(Kind::NotFound) => drop(hasher.update(package.id.as_bytes())),
            known => return Ok((package, known.map_err(Failure::request("list the files of a package"))?)),
        }
    }
}

/// The paths of the files that a package has. It does no harm if some are missing: adding them again changes nothing.
async fn files_of(client: &Client, package: &Package) -> Result<BTreeSet<String>, Error> {
    match files_as_of(client, package, Consistency::Local).await {
        // Another node may have created the package.
        Err(error) if error.kind() == Some(Kind::NotFound) => files_as_of(client, package, Consistency::Latest).await,
        files => files,
    }
}

async fn files_as_of(client: &Client, package: &Package, consistency: Consistency) -> Result<BTreeSet<String>, Error> {
    let fetch = async |query: &_| {
        let page = client.package_files(&package.id, query, consistency).await?;
        Ok((page.items.into_iter().map(|file| file.relative_path).collect(), page.next))
    };
    all_items(Some(1_000), fetch).await.map(BTreeSet::from_iter)
}
