//! The demo: shows requests and responses, with real clients and real nodes.

mod backport;
mod documents;
mod late_post;
mod ledger;
mod package;
mod partition;
mod samples;
mod together;
mod validation;
mod whereabouts;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use bytes::Bytes;
use futures_util::future::join_all;
use plimsoll_client::wire::http::v1::{LostDecision, NewTransition, ProducedRef};
use plimsoll_client::{CursorQuery, CursorState, PostOptions, Posted};
use serde_json::{Value, json};

use self::together::Equal;
use super::node_control::NodeControl;
use super::nodes::{SECRET, Site};
use super::partition::Regions;
use super::repository::Repository;
use crate::failure::Failure;
use crate::printer::{Format, Lines, Printer, shell_word};
use crate::projections::conflicts;

/// 848 transitions of a real repository's pull requests, in time order.
const TRACE: &str = include_str!("../../data/submitqueue.ndjson");

/// The artifact the show is about.
const ARTIFACT: &str = "spec-login-flow";

/// How long a node may take to hear of a transition: far longer than it does on one machine.
const PATIENCE: Duration = Duration::from_secs(30);

/// The steps on the ledger need a quorum that survives the loss of a node.
pub(super) const LEDGER_NODES_MIN: usize = 3;

/// Both tours leave the same data for the console.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Tour {
    /// The two endpoints, a late post, the partition with its conflict, and one `where`.
    Short,
    Full,
}

/// The stage. It is never without a site.
pub(super) struct Stage<'a> {
    sites: Vec<Site>,
    control: &'a NodeControl,
    /// `None` without git, or with too few nodes.
    repository: Option<Repository>,
    tour: Tour,
    printer: &'a mut Printer,
}

impl<'a> Stage<'a> {
    pub(super) fn new(
        sites: Vec<Site>,
        control: &'a NodeControl,
        repository: Option<Repository>,
        tour: Tour,
        printer: &'a mut Printer,
    ) -> Self {
        assert!(!sites.is_empty(), "a show has a node");
        Self { sites, control, repository, tour, printer }
    }

    /// The whole show. `place` tells where the data is.
    pub(super) async fn play(mut self, place: &str) -> Result<(), Failure> {
        self.introduce(place)?;
        together::joined(&self.sites).await?;
        self.import().await?;
        let opened = self.opening().await?;
        self.show_one_node(&opened).await?;
        if self.sites.len() > 1 {
            self.show_each_node(&opened.transition_id).await?;
        }
        self.show_late_post(&opened.transition_id).await?;
        if self.sites.len() > 1 {
            self.show_partition(&opened.transition_id).await?;
        }
        if self.sites.len() >= LEDGER_NODES_MIN {
            // A node is cut off next, which leaves a quorum only once three nodes vote.
            self.leader().await?;
            samples::write_directives(&self.first().client)
                .await
                .map_err(Failure::request("write the sample directives"))?;
            self.show_validation().await?;
            self.show_whereabouts().await?;
            if let Some(repository) = &self.repository {
                backport::deploy(self.first(), repository).await.context("cannot deploy a backport")?;
            }
            self.show_ledger().await?;
            self.show_package().await?;
        }
        if self.sites.len() > 1 {
            // Only now, or a visitor's cut would get in the way of the tour's.
            let regions = Regions::at(self.sites.iter().map(|site| (site.region.clone(), site.url.clone())))?;
            self.control.offer_trial(Arc::new(regions)).await?;
        }
        self.leave_open()
    }

    fn first(&self) -> &Site {
        &self.sites[0]
    }

    fn say(&mut self, value: &Value, text: impl FnOnce() -> String) -> Result<(), Failure> {
        self.printer.answer(value, || Lines::of(&text()))?;
        self.printer.flush()
    }

    fn say_in_full_tour(&mut self, value: &Value, text: impl FnOnce() -> String) -> Result<(), Failure> {
        if self.tour == Tour::Full { self.say(value, text) } else { Ok(()) }
    }

    /// People get one line, and programs get the body too.
    fn print_response(&mut self, title: &str, status: u16, body: &Value) -> Result<(), Failure> {
        let value = json!({"shows": title, "status": status, "body": body});
        let problem = body["type"].as_str().and_then(|kind| kind.rsplit(':').next());
        let problem = problem.map(|name| format!(": {name}")).unwrap_or_default();
        self.say(&value, || format!("   {status}  {title}{problem}"))
    }

    /// A line for people only.
    fn heading(&mut self, text: &str) -> Result<(), Failure> {
        if self.printer.format() == Format::Json { Ok(()) } else { self.say(&Value::Null, || text.to_owned()) }
    }

    fn introduce(&mut self, place: &str) -> Result<(), Failure> {
        let node = |site: &Site| json!({"region": site.region, "url": site.url, "engine": site.engine.name()});
        let nodes: Vec<Value> = self.sites.iter().map(node).collect();
        let value = json!({"url": self.first().url, "token": SECRET, "data": place, "nodes": nodes});
        let text = match self.sites.as_slice() {
            [only] => format!("A node is running at {}, with its data in {place}.", only.url),
            sites => {
                let nodes: Vec<String> =
                    sites.iter().map(|site| format!("{} ({})", site.region, site.engine)).collect();
                format!("{} nodes form a cluster, with their data in {place}: {}.", sites.len(), nodes.join(", "))
            }
        };
        let console = format!("{}/console", self.first().url);
        self.say(&value, || format!("The console is at {console}, and needs no sign-in.\n{text}"))
    }

    async fn import(&mut self) -> Result<(), Failure> {
        let parts = parts(&documents::dated(TRACE)?, self.sites.len())?;
        let posts = self.sites.iter().zip(&parts).map(|(site, lines)| site.client.post_batch(lines));
        let mut statuses = Vec::new();
        for posted in join_all(posts).await {
            let answers = posted.map_err(|failure| Failure::request("import the trace")(failure.error))?;
            statuses.extend(answers.iter().map(|answer| answer.status));
        }
        documents::post(&self.first().client, TRACE).await?;
        let with = |status: u16| statuses.iter().filter(|with| **with == status).count();
        let (accepted, repeated) = (with(201), with(200));
        let counts = json!({"accepted": accepted, "repeated": repeated});
        let text = || {
            format!(
                "The sample data are a shop's specs, and {} transitions from a public repository's pull requests.\n",
                accepted + repeated
            )
        };
        if self.sites.len() == 1 {
            return self.say(&json!({"imported": counts}), text);
        }
        let equal = together::equal(&self.sites).await?;
        self.say(&json!({"imported": counts, "equal": equal.value()}), text)
    }

    async fn show_one_node(&mut self, opened: &NewTransition) -> Result<(), Failure> {
        self.heading("1. Post a transition at one node, and read its cursor at any node.")?;
        self.post(&format!("POST /projections/transitions: {ARTIFACT} is in review"), opened).await?;
        if self.tour == Tour::Full {
            self.show_retry_and_refusal(opened).await?;
        }
        if let Some(cursor) = cursor(self.first(), &CursorQuery::default()).await? {
            self.print_response(&format!("GET /projections/{ARTIFACT}/cursor"), 200, &cursor)?;
        }
        Ok(())
    }

    async fn show_retry_and_refusal(&mut self, opened: &NewTransition) -> Result<(), Failure> {
        self.post("the same again, as after a lost response: nothing changes", opened).await?;
        let mut unknown = opened.clone().with_refs(vec![ProducedRef::Resolved {
            target_repo: "acme/web".to_owned(),
            idempotency_key: "nobody-opened-this".to_owned(),
            number: 96,
            url: "https://forge.example/acme/web/pull/96".to_owned(),
            created_at: "2026-04-22T18:04:11Z".to_owned(),
        }]);
        unknown.transition_id.push_str("-unknown");
        self.post("a pull request that no transition has announced", &unknown).await
    }

    /// A transition that this store has not seen: a kept data directory has seen those of earlier shows.
    async fn opening(&self) -> Result<NewTransition, Failure> {
        let before = cursor(self.first(), &CursorQuery::default()).await?;
        let after = before.as_ref().and_then(|cursor| cursor["committed_version"].as_str()).map(str::to_owned);
        let show = after.as_deref().map_or("first", |token| token.get(..29).unwrap_or(token));
        let pending =
            ProducedRef::Pending { target_repo: "acme/web".to_owned(), idempotency_key: format!("open-{show}") };
        let mut transition = NewTransition::new(ARTIFACT, format!("show-{show}"), "in_review").with_refs(vec![pending]);
        transition.committed_version = after;
        Ok(transition)
    }

    async fn post(&mut self, title: &str, transition: &NewTransition) -> Result<(), Failure> {
        match self.first().client.post(transition, &PostOptions::default()).await {
            Ok(Posted::Accepted(body)) => self.print_response(title, 201, &json!(body)),
            Ok(Posted::Repeated(body)) => self.print_response(title, 200, &json!(body)),
            Err(error) => match error.problem() {
                Some(problem) => self.print_response(title, problem.status, &json!(problem)),
                None => Err(Failure::request("post a transition")(error)),
            },
        }
    }

    /// The cursor at each node, once the transition is there.
    async fn show_each_node(&mut self, transition_id: &str) -> Result<(), Failure> {
        let mut rows = Vec::with_capacity(self.sites.len());
        for site in &self.sites {
            rows.push(row(site, transition_id).await?);
        }
        self.say_rows("the same version at each node", &rows, None)
    }

    /// Prints one line for each group of nodes that agree.
    fn say_rows(&mut self, title: &str, rows: &[Row], equal: Option<&Equal>) -> Result<(), Failure> {
        let nodes: Vec<Value> = rows.iter().map(Row::value).collect();
        let mut value = json!({"shows": title, "nodes": nodes});
        if let Some(equal) = equal {
            value["equal"] = equal.value();
        }
        let lines: Vec<String> = rows.chunk_by(|one, next| one.token == next.token).map(Row::line).collect();
        self.say(&value, || lines.join("\n"))
    }

    fn leave_open(&mut self) -> Result<(), Failure> {
        let (url, other) = (self.first().url.clone(), &self.last().url);
        let curl = format!("curl -H 'Authorization: Bearer {SECRET}'");
        let program = program(std::env::args().next(), std::env::current_exe().ok());
        let plimsoll = format!("{program} --url {url} --token {SECRET}");
        let mut tries = vec![format!("{plimsoll} list --group 'in review'")];
        if self.sites.len() > 1 {
            tries.push(format!("{plimsoll} dev cut {}", self.last().region));
            tries.push(format!("{plimsoll} dev heal"));
        }
        if self.repository.is_some() {
            tries.push(format!("{plimsoll} where {ARTIFACT}"));
        }
        tries.push(format!("{curl} {other}/projections/{ARTIFACT}/cursor"));
        tries.push(format!("{curl} -N {url}/projections/changes"));
        let urls: Vec<&str> = self.sites.iter().map(|site| site.url.as_str()).collect();
        let (docs, console) = (format!("{url}/docs"), format!("{url}/console"));
        let value = json!({"url": url, "urls": urls, "token": SECRET, "docs": docs, "console": console, "try": tries});
        let page = match self.sites.len() {
            1 => format!("See it all in a browser: {console}"),
            _ => format!("Try a partition in a browser: {console}/cluster"),
        };
        let text = format!(
            "\nServing until Ctrl-C at {}\nThe API token is {SECRET}. Try:\n  {}\nThe API is described at {docs}\n{page}",
            urls.join(" "),
            tries.join("\n  ")
        );
        self.say(&value, || text)
    }
}

/// How a shell calls this program, wherever it is: by its name where that was enough, else by its path.
fn program(called: Option<String>, path: Option<PathBuf>) -> String {
    let called = called.unwrap_or_else(|| "plimsoll".to_owned());
    let path = path.filter(|_| called.contains('/')).map_or(called, |path| path.display().to_string());
    shell_word(&path)
}

/// What a node says of the artifact.
struct Row {
    region: String,
    url: String,
    status: String,
    token: String,
    lost: Vec<LostDecision>,
}

impl Row {
    fn value(&self) -> Value {
        let Self { region, url, status, token, lost } = self;
        json!({"region": region, "url": url, "status": status, "committed_version": token, "lost": lost})
    }

    /// One line for nodes that have the same version, and another for its lost decisions.
    fn line(agreeing: &[Self]) -> String {
        let regions: Vec<&str> = agreeing.iter().map(|row| row.region.as_str()).collect();
        let Self { status, token, lost, .. } = &agreeing[0];
        let line = format!("   {:<8}  {status:<17}  {token}", regions.join(" "));
        if lost.is_empty() { line } else { format!("{line}\n   {:<8}  lost: {}", "", conflicts::names(lost)) }
    }
}

/// What a node says of the artifact once it has a transition.
async fn row(site: &Site, transition_id: &str) -> Result<Row, Failure> {
    let query = CursorQuery { wait: PATIENCE, contains: Some(transition_id.to_owned()), ..CursorQuery::default() };
    cursor(site, &query).await?;
    let projection = site.client.projection(ARTIFACT).await.map_err(Failure::request(format!("read {ARTIFACT}")))?;
    Ok(Row {
        region: site.region.clone(),
        url: site.url.clone(),
        status: projection.status,
        token: projection.committed_version,
        lost: projection.lost,
    })
}

/// The artifact's cursor; `None` where it is not projected.
async fn cursor(site: &Site, query: &CursorQuery) -> Result<Option<Value>, Failure> {
    match site.client.cursor(ARTIFACT, query).await {
        Ok(CursorState::Current(cursor)) => Ok(Some(json!(cursor))),
        Ok(CursorState::Unchanged) => Ok(None),
        Err(error) if error.problem().is_some_and(|problem| problem.status == 404) => Ok(None),
        Err(error) => Err(Failure::request(format!("read the cursor of {ARTIFACT}"))(error)),
    }
}

/// The lines of a trace in `count` parts. Those of one artifact stay in one part, in their order: of two transitions the later decides the
/// status, and a ref is opened before it is resolved.
fn parts(trace: &str, count: usize) -> Result<Vec<Vec<Bytes>>, Failure> {
    let mut parts = vec![Vec::new(); count];
    let mut places: BTreeMap<String, usize> = BTreeMap::new();
    for line in trace.lines() {
        let transition: NewTransition =
            serde_json::from_str(line).context("a line of the trace is not a transition")?;
        let next = places.len() % count;
        let place = *places.entry(transition.artifact_id).or_insert(next);
        parts[place].push(Bytes::copy_from_slice(line.as_bytes()));
    }
    Ok(parts)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    fn artifact(line: &Bytes) -> String {
        serde_json::from_slice::<NewTransition>(line).unwrap().artifact_id
    }

    #[test]
    fn the_trace_is_split_across_all_nodes_by_artifact() {
        for count in [1, 2, 3, 9] {
            let parts = parts(TRACE, count).unwrap();
            assert_eq!(parts.iter().map(Vec::len).sum::<usize>(), 848);
            let artifacts: Vec<BTreeSet<String>> =
                parts.iter().map(|part| part.iter().map(artifact).collect()).collect();
            assert!(artifacts.iter().all(|part| !part.is_empty()));
            let all: BTreeSet<&String> = artifacts.iter().flatten().collect();
            assert_eq!(artifacts.iter().map(BTreeSet::len).sum::<usize>(), all.len(), "in {count} parts");
        }
    }

    #[test]
    fn the_lines_of_an_artifact_keep_their_order() {
        let order = |lines: &[Bytes], of: &str| -> Vec<Bytes> {
            lines.iter().filter(|line| artifact(line) == of).cloned().collect()
        };
        let whole = parts(TRACE, 1).unwrap().remove(0);
        for part in parts(TRACE, 3).unwrap() {
            let first = artifact(&part[0]);
            assert_eq!(order(&part, &first), order(&whole, &first));
        }
    }
}
