//! `plimsoll deployed`, `environments` and `environment`.

use std::time::Duration;

use clap::Args;
use plimsoll_client::wire::http::v1::{Deployment, Environment, PutEnvironment};
use plimsoll_client::{Client, Consistency, PageQuery};
use serde_json::json;
use tokio::time::timeout;

use crate::failure::Failure;
use crate::options::{ConsistencyArguments, PageArguments};
use crate::printer::pagination::{Layout, print_pages};
use crate::printer::table::{NOTHING, short, table, to_the_second};
use crate::printer::{Lines, Printer};
use crate::whereabouts::subject;

/// How long `deployed` waits for the history, which it needs only for a remark.
const HISTORY_TIMEOUT: Duration = Duration::from_secs(5);

/// The arguments of `deployed`.
#[derive(Debug, Args)]
pub(crate) struct DeployedArguments {
    /// The digest or the id of a package. Or a commit or tag whose build is not a package, best as OWNER/REPO@COMMIT.
    #[arg(value_name = "DIGEST|ID|COMMIT|TAG")]
    what: String,
    /// The environment. It is created if it is new.
    #[arg(long, value_name = "ENVIRONMENT")]
    to: String,
    /// Where people find the environment.
    #[arg(long, value_name = "URL")]
    link: Option<String>,
    /// Report only if the environment still has this version.
    #[arg(long, value_name = "VERSION")]
    if_match: Option<u64>,
}

/// The arguments of `environment`.
#[derive(Debug, Args)]
pub(crate) struct EnvironmentArguments {
    /// The environment.
    name: String,
    /// List what ran there, newest first.
    #[arg(long)]
    history: bool,
    /// Delete an environment that is gone, such as a preview. Its packages can expire again, and its history stays.
    #[arg(long, conflicts_with = "history")]
    delete: bool,
    #[command(flatten)]
    pages: PageArguments,
    #[command(flatten)]
    consistency: ConsistencyArguments,
}

pub(crate) async fn deployed(
    client: &Client,
    arguments: &DeployedArguments,
    printer: &mut Printer,
) -> Result<(), Failure> {
    let DeployedArguments { what, to, link, if_match } = arguments;
    let mut put = PutEnvironment { url: link.clone(), ..PutEnvironment::default() };
    let field = match what.trim() {
        digest if digest.starts_with("blake3:") => &mut put.manifest_digest,
        id if id.len() == 16 && id.bytes().all(|byte| byte.is_ascii_hexdigit()) => &mut put.package_id,
        _ => &mut put.commit,
    };
    *field = Some(what.trim().to_owned());
    let environment = client.put_environment(to, &put, *if_match).await;
    let environment = environment.map_err(Failure::request(format!("report that {to:?} runs {what}")))?;
    if environment.current.commit.is_none() {
        printer.remark("The subject of this package does not end in a commit, so `plimsoll where` cannot tell which changes it has.");
    }
    if environment.current.package_id.is_none()
        && let Some(remark) = doubt_about_commit(what.trim(), environment.current.commit.as_deref().unwrap_or_default())
    {
        printer.remark(remark);
    }
    if let Some(remark) = surprise(client, &environment).await {
        printer.remark(remark);
    }
    if let Some(remark) = subject::remark(client, environment.current.commit.as_deref().unwrap_or_default()).await {
        printer.remark(remark);
    }
    printer.answer(&environment, || {
        let Deployment { package_name, commit, version, .. } = &environment.current;
        let what: Vec<&str> = [package_name, commit].into_iter().flatten().map(String::as_str).collect();
        format!("{to} runs {} (environment version {version})", what.join(" of "))
    })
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

/// What a typo in a name, or two services with one name, would show as. The report is stored, so a failure to read is ignored.
async fn surprise(client: &Client, Environment { name, current, .. }: &Environment) -> Option<String> {
    let query = PageQuery { limit: Some(2), page: None };
    let history =
        timeout(HISTORY_TIMEOUT, client.environment_history(name, &query, Consistency::Local)).await.ok()?.ok()?;
    let repository = |deployment: &Deployment| Some(deployment.commit.as_ref()?.rsplit_once('@')?.0.to_owned());
    match &history.items[..] {
        [first] if first == current => Some(format!("{name} is a new environment.")),
        [_, before] => {
            let (before, now) = repository(before).zip(repository(current)).filter(|(before, now)| before != now)?;
            Some(format!(
                "{name} ran {before} until now, and no longer counts for it. If {now} runs beside it, give each its own environment."
            ))
        }
        _ => None,
    }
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
        let Deployment { package_name, deployed_at, deployed_by, .. } = &one.current;
        let package = or_nothing(package_name.as_ref());
        [one.name.clone(), package, short_commit(&one.current), to_the_second(deployed_at), deployed_by.clone()]
    });
    print_pages(pages, fetch, |page| (page.items, page.next), layout, printer).await
}

pub(crate) async fn run(
    client: &Client,
    arguments: &EnvironmentArguments,
    printer: &mut Printer,
) -> Result<(), Failure> {
    let EnvironmentArguments { name, history, delete, pages, consistency } = arguments;
    if *delete {
        client
            .delete_environment(name, None)
            .await
            .map_err(Failure::request(format!("delete the environment {name:?}")))?;
        return printer.answer(&json!({"name": name, "deleted": true}), || format!("deleted {name}"));
    }
    let failed = || Failure::request(format!("read the environment {name:?}"));
    if *history {
        let fetch =
            async |query: &_| client.environment_history(name, query, (*consistency).into()).await.map_err(failed());
        let layout = Layout::Table(["deployed", "package", "id", "commit", "by"], history_row);
        return print_pages(pages, fetch, |page| (page.items, page.next), layout, printer).await;
    }
    let environment = client.environment(name, (*consistency).into()).await.map_err(failed())?;
    printer.answer(&environment, || details(&environment))
}

fn details(Environment { name, current, retained_package_ids }: &Environment) -> Lines {
    let package = current.package_name.as_ref().zip(current.package_id.as_ref());
    let rows = [
        ("environment", Some(name.clone())),
        ("version", Some(current.version.to_string())),
        ("package", package.map(|(name, id)| format!("{name} {id}"))),
        ("digest", current.manifest_digest.clone()),
        ("commit", current.commit.clone()),
        ("url", current.url.clone()),
        ("since", Some(format!("{}, by {}", to_the_second(&current.deployed_at), current.deployed_by))),
        ("retains", Some(retained_package_ids.join(" ")).filter(|ids| !ids.is_empty())),
    ];
    Lines::of(&table(rows.into_iter().filter_map(|(label, text)| Some([label.to_owned(), text?]))))
}

fn history_row(deployment: &Deployment) -> [String; 5] {
    let Deployment { package_name, package_id, deployed_at, deployed_by, .. } = deployment;
    let (name, id) = (or_nothing(package_name.as_ref()), or_nothing(package_id.as_ref()));
    [to_the_second(deployed_at), name, id, short_commit(deployment), deployed_by.clone()]
}

fn short_commit(deployment: &Deployment) -> String {
    let commit = deployment.commit.as_deref().unwrap_or(NOTHING);
    commit
        .rsplit_once('@')
        .map_or_else(|| short(commit).to_owned(), |(repository, id)| format!("{repository}@{}", short(id)))
}

fn or_nothing(text: Option<&String>) -> String {
    text.map_or(NOTHING, String::as_str).to_owned()
}
