//! `plimsoll deployed` and `environments`.

use std::time::Duration;

use clap::Args;
use plimsoll_client::wire::http::v1::{Deployment, DeploymentReceipt, DeploymentReport, Environment};
use plimsoll_client::{Client, CommitRef, Consistency, ImageRef, PageQuery, Recording};
use serde_json::json;
use tokio::time::timeout;

use crate::checkout;
use crate::failure::Failure;
use crate::options::{ConsistencyArguments, PageArguments};
use crate::printer::pagination::{Layout, print_pages};
use crate::printer::table::{NOTHING, table, to_the_second};
use crate::printer::{Lines, Printer};

/// How long `deployed` waits for the history, which it needs only for a remark.
const HISTORY_TIMEOUT: Duration = Duration::from_secs(5);

/// The arguments of `deployed`.
#[derive(Debug, Args)]
pub(crate) struct DeployedArguments {
    /// A package's digest or id, an image as NAME:TAG, or a commit or tag whose build is not a package (preferably as OWNER/REPO@COMMIT).
    /// The default is the commit that is checked out here.
    #[arg(value_name = "DIGEST|ID|COMMIT|TAG|IMAGE")]
    what: Option<String>,
    /// The environment. It is created if it is new.
    #[arg(long, value_name = "ENVIRONMENT")]
    to: String,
    /// The environment's URL.
    #[arg(long, value_name = "URL")]
    link: Option<String>,
    /// Report only if the environment still has this version.
    #[arg(long, value_name = "VERSION")]
    if_match: Option<u64>,
    /// When it was deployed, such as 2026-12-24T18:30:00Z. If a newer deployment exists, the report is only added to the history.
    #[arg(long, value_name = "TIME")]
    at: Option<String>,
    /// Succeed even without a quorum. The node stores the report on disk and submits it later.
    #[arg(long, conflicts_with = "if_match")]
    or_later: bool,
    /// Report even if the environment runs another repository or image, as when a service has moved.
    #[arg(long)]
    replace_repository: bool,
}

pub(crate) async fn deployed(
    client: &Client,
    arguments: &DeployedArguments,
    printer: &mut Printer,
) -> Result<(), Failure> {
    let DeployedArguments { what, to, link, if_match, at, or_later, replace_repository } = arguments;
    let what = checkout::named_or_checked_out(what.as_deref()).await?;
    let mut report = DeploymentReport::default();
    report.url.clone_from(link);
    report.deployed_at.clone_from(at);
    report.replace_repository = *replace_repository;
    let field = match what.as_str() {
        digest if digest.starts_with("blake3:") => &mut report.manifest_digest,
        id if id.len() == 16 && id.bytes().all(|byte| byte.is_ascii_hexdigit()) => &mut report.package_id,
        image if image.contains(':') && ImageRef::parse(image).is_some() && CommitRef::parse(image).is_none() => {
            &mut report.image
        }
        _ => &mut report.commit,
    };
    *field = Some(what.clone());
    let recording =
        if *or_later { Recording::NowOrLater } else { if_match.map_or(Recording::Now, Recording::IfVersion) };
    let receipt = client.report_deployment(to, &report, recording).await;
    let receipt = receipt.map_err(Failure::request(format!("report that {to:?} runs {what}")))?;
    for remark in remarks(client, &what, &receipt).await {
        printer.remark(remark);
    }
    printer.answer(&receipt, || {
        let Deployment { package_name, commit, image, version, pending, .. } = &receipt.environment.current;
        let runs: Vec<&str> = [package_name, commit, image].into_iter().flatten().map(String::as_str).collect();
        match (receipt.current, pending) {
            (false, _) => {
                format!("{what} is only in the history of {to}: a later report, or a deletion, counts instead")
            }
            (true, true) => format!("{to} runs {} (pending)", runs.join(" of ")),
            (true, false) => format!("{to} runs {} (environment version {version})", runs.join(" of ")),
        }
    })
}

async fn remarks(client: &Client, what: &str, receipt: &DeploymentReceipt) -> Vec<String> {
    let DeploymentReceipt { environment, current, warning } = receipt;
    let Deployment { commit, package_id, pending, .. } = &environment.current;
    let commit = commit.as_deref().unwrap_or_default();
    let mut remarks = Vec::new();
    if *pending {
        remarks.push(
            "The node has no quorum, and keeps the report on its disk. Other nodes show it once that is over."
                .to_owned(),
        );
    } else if *current {
        remarks.extend(doubt_about_commit(what, commit).filter(|_| package_id.is_none()).map(str::to_owned));
        remarks.extend(surprise(client, environment).await);
    }
    remarks
        .extend(warning.as_ref().map(|cause| format!("`plimsoll where` cannot tell which changes this has: {cause}.")));
    remarks
}

/// Bare hex digits that were taken for a commit may have been meant as the digest of a package.
fn doubt_about_commit(what: &str, stored: &str) -> Option<&'static str> {
    match what.len() {
        // A tag is stored as its commit.
        _ if !what.eq_ignore_ascii_case(stored) || what.contains('@') => None,
        40 => None,
        64 => Some("No package has this digest, so it was taken for a commit of a repository that uses SHA-256."),
        _ => Some("These digits were taken for the start of a commit. A package needs its whole digest, or its id."),
    }
}

/// What a typo in a name would show as. The report is stored, so a failure to read is ignored.
async fn surprise(client: &Client, Environment { name, current, .. }: &Environment) -> Option<String> {
    let query = PageQuery { limit: Some(2), page: None };
    let history =
        timeout(HISTORY_TIMEOUT, client.environment_history(name, &query, Consistency::Local)).await.ok()?.ok()?;
    matches!(&history.items[..], [first] if first == current).then(|| format!("{name} is a new environment."))
}

pub(crate) async fn list(
    client: &Client,
    pages: &PageArguments,
    consistency: ConsistencyArguments,
    printer: &mut Printer,
) -> Result<(), Failure> {
    let fetch = async |query: &_| {
        client.environments(query, consistency.into()).await.map_err(Failure::request("list the environments"))
    };
    let layout = Layout::Table(["environment", "package", "commit", "since", "by"], |one: &Environment| {
        let Deployment { package_name, deployed_at, deployed_by, doubt, .. } = &one.current;
        let package = or_nothing(package_name.as_ref());
        let name = if one.current.pending { format!("{} (pending)", one.name) } else { one.name.clone() };
        let by = doubt.as_ref().map_or_else(|| deployed_by.clone(), |doubt| format!("{deployed_by} ({doubt})"));
        [name, package, short_commit(&one.current), to_the_second(deployed_at), by]
    });
    print_pages(pages, fetch, |page| (&mut page.items, &page.next), layout, printer).await
}

pub(crate) async fn show(
    client: &Client,
    name: &str,
    consistency: ConsistencyArguments,
    printer: &mut Printer,
) -> Result<(), Failure> {
    let environment = client.environment(name, consistency.into()).await;
    let environment = environment.map_err(Failure::request(format!("read the environment {name:?}")))?;
    printer.answer(&environment, || details(&environment))
}

pub(crate) async fn history(
    client: &Client,
    name: &str,
    pages: &PageArguments,
    consistency: ConsistencyArguments,
    printer: &mut Printer,
) -> Result<(), Failure> {
    let fetch = async |query: &_| {
        let page = client.environment_history(name, query, consistency.into()).await;
        page.map_err(Failure::request(format!("read the environment {name:?}")))
    };
    let layout = Layout::Table(["deployed", "package", "id", "commit", "by"], history_row);
    print_pages(pages, fetch, |page| (&mut page.items, &page.next), layout, printer).await
}

pub(crate) async fn delete(client: &Client, name: &str, printer: &mut Printer) -> Result<(), Failure> {
    client
        .delete_environment(name, None)
        .await
        .map_err(Failure::request(format!("delete the environment {name:?}")))?;
    printer.answer(&json!({"name": name, "deleted": true}), || format!("deleted {name}"))
}

fn details(Environment { name, current, retained_package_ids }: &Environment) -> Lines {
    let package = current.package_name.as_ref().zip(current.package_id.as_ref());
    let rows = [
        ("environment", Some(name.clone())),
        ("version", Some(current.version.to_string())),
        ("package", package.map(|(name, id)| format!("{name} {id}"))),
        ("digest", current.manifest_digest.clone()),
        ("commit", current.commit.clone()),
        ("doubt", current.doubt.clone()),
        ("image", current.image.clone()),
        ("url", current.url.clone()),
        ("source", current.source.clone()),
        ("pending", current.pending.then(|| "only this node has the report, until it has a quorum".to_owned())),
        ("since", Some(format!("{}, by {}", to_the_second(&current.deployed_at), current.deployed_by))),
        ("retains", Some(retained_package_ids.join(" ")).filter(|ids| !ids.is_empty())),
    ];
    Lines::of(&table(rows.into_iter().filter_map(|(label, text)| Some([label.to_owned(), text?]))))
}

fn history_row(deployment: &Deployment) -> [String; 5] {
    let Deployment { package_name, package_id, deployed_at, deployed_by, .. } = deployment;
    let (name, id) = (or_nothing(package_name.as_ref()), or_nothing(package_id.as_ref()));
    let mark = if deployment.pending { " (pending)" } else { "" };
    [to_the_second(deployed_at) + mark, name, id, short_commit(deployment), deployed_by.clone()]
}

fn short_commit(deployment: &Deployment) -> String {
    match deployment.commit.as_deref().and_then(CommitRef::parse) {
        Some(commit) => match &commit.repository {
            Some(repository) => format!("{repository}@{}", commit.short()),
            None => commit.short().to_owned(),
        },
        None => or_nothing(deployment.image.as_ref()),
    }
}

fn or_nothing(text: Option<&String>) -> String {
    text.map_or(NOTHING, String::as_str).to_owned()
}
