//! `GET /compare`.

use std::sync::Arc;

use axum::extract::State;
use axum::response::Response;
use futures_util::future::join_all;
use http::request::Parts;
use plimsoll_conventions::history::{Direction, History, Vertex};
use plimsoll_ledger_domain::environments::Objections;
use plimsoll_ledger_wire::http::v1;
use plimsoll_ledger_wire::http::v1::{RepositoryState, SideKind};
use plimsoll_server::http::app::App;
use plimsoll_server::http::error::{ApiError, invalid};
use plimsoll_server::http::extract::Query;
use plimsoll_server::http::page::{self, List, Paging};
use plimsoll_server::parameters;
use plimsoll_wire::problem::Kind;
use tokio::time::Instant;

use super::answer_builder::stale;
use super::comparison::Comparer;
use super::comparisons_in_progress::Differences;
use super::explanation::{missing_diff, objection, pending_diff};
use super::routes::begin;
use super::sides::{Side, Sides, split_kind};
use crate::environments::view::Environments;
use crate::ledger::documented_problems::OfLedgerRead;
use crate::ledger::requests::Reading;
use crate::repositories::followed::{DIFFS_WAIT_MAX, Followed, WAIT_MAX};
use crate::whereabouts::state::WhereState;

const COMPARISON_LIST: List = List::with_letter(b'm');

parameters! {
    pub(super) struct Compared in Query {
        /// The old side: an environment, `green`, a tag, a branch or a commit, tried in this order. The prefixes `environment:`, `tag:`
        /// and `branch:` choose one kind, and `green:QUEUE` a queue.
        #[param(min_length = 1, example = "production")]
        from: String = name,
        /// The new side. The default is what comes before an environment: another one, last green, or the default branch.
        #[param(min_length = 1, example = "staging")]
        to: Option<String> = name,
        /// The repository, if several have both sides.
        #[param(min_length = 1)]
        repository: Option<String> = name,
    }
}

fn name(text: &str) -> Result<String, &'static str> {
    Some(text.trim()).filter(|name| !name.is_empty()).map(str::to_owned).ok_or("must not be empty")
}

/// Compare two environments, tags, branches or commits
///
/// A change is listed exactly if one side contains it and the other does not. So a backport that both sides have is no difference, and
/// neither is a change that arrives together with its revert. The node answers from its own data, also while it is cut off.
#[utoipa::path(
    get,
    path = "/compare",
    tag = "where",
    params(Compared, Paging, Reading),
    responses((status = 200, description = "A page of the changes.", body = v1::Comparison), OfLedgerRead),
)]
pub(super) async fn get_comparison(
    app: App,
    State(state): State<Arc<WhereState>>,
    head: Parts,
) -> Result<Response, ApiError> {
    let reading = begin(&app, &head).await?;
    let Query((asked, paging)) = Query::<(Compared, Paging)>::of(&head.uri)?;
    let search = Search { environments: state.environments.of(&reading.ledger, &reading.tenant)?, asked: &asked };
    let candidates = state.selected(&reading.tenant, asked.repository.as_deref())?;
    let resumed = paging.after(COMPARISON_LIST, Resumption::parse)?;
    let (mut comparer, mut sides, mut diffs) = search.run(candidates).await.map_err(|error| reading.aged(error))?;
    if !diffs.unexamined.is_empty() {
        comparer.repository.examine(&comparer.history, &diffs.unexamined, Instant::now() + DIFFS_WAIT_MAX).await;
        (comparer, sides, diffs) = search.run(candidates).await.map_err(|error| reading.aged(error))?;
    }
    if let Some(resumed) = &resumed {
        if resumed.sides_in(&comparer.history).is_none() {
            // The first page may be from a member that has fetched later.
            comparer.repository.fetch_missing(Instant::now() + WAIT_MAX).await;
            (comparer, sides, diffs) = search.run(candidates).await.map_err(|error| reading.aged(error))?;
        }
        // An environment may have moved on since the first page.
        [sides[0].commit, sides[1].commit] = resumed.sides_in(&comparer.history).ok_or_else(list_has_changed)?;
    }
    let start = resumed.as_ref().map_or(0, |resumed| resumed.start);
    let (ledger, history) = (reading.ledger.ledger(), &comparer.history);
    let commits = [sides[0].commit, sides[1].commit];
    let kept = if start > 0 { state.comparisons.take(history, commits) } else { None };
    let differences = match kept {
        Some(kept) => kept,
        None => {
            let found = comparer.between(ledger, commits[0], commits[1]).await?;
            let found = found.map_err(|limit| ApiError::new(Kind::InvalidField, limit.to_string()).in_field("to"))?;
            Differences::new(history, found)
        }
    };
    if resumed.is_some_and(|resumed| resumed.digest != differences.digest) {
        return Err(list_has_changed());
    }
    let objected = Sides { comparer: &comparer, environments: &search.environments }.objections_to(&sides)?;
    let mut items = Vec::new();
    for difference in differences.all.iter().skip(start).take(paging.limit()) {
        let mut item = comparer.describe(ledger, *difference).await?;
        if item.doubt.is_none() && !objected.is_empty() {
            let containment = difference.change.follow(history);
            item.doubt = objected.iter().find_map(|(side, all)| objection(history, all, &containment, side.commit));
        }
        item.doubt = item.doubt.or_else(|| pending_diff(history, &diffs.unexamined)).or_else(|| diffs.missing.clone());
        items.push(item);
    }
    let [from, to] =
        sides.each_ref().map(|side| v1::ComparisonSide { doubt: doubt_of(side, &objected), ..side.to_json(&comparer) });
    let end = start + items.len();
    let arrives = differences.all.iter().filter(|one| one.direction == Direction::Arrives).count();
    let count = differences.all.len();
    let next = format!("{} {} {end} {}", from.commit, to.commit, differences.digest);
    if end < count {
        state.comparisons.keep(history, commits, differences);
    }
    Ok(reading.answer(&v1::Comparison {
        repository: comparer.repository.name.as_ref().map(ToString::to_string),
        next: (end < count).then(|| page::encode(COMPARISON_LIST, &next)),
        from,
        to,
        arrives: arrives as u64,
        leaves: (count - arrives) as u64,
        items,
        stale_history: stale(&comparer.repository),
    }))
}

/// Why a side may be any other commit. No item can tell that, as the changes of that commit are unknown.
fn doubt_of(side: &Side, objected: &[(&Side, Objections)]) -> Option<String> {
    let (_, objections) = objected.iter().find(|(own, _)| own.kind == side.kind && own.name == side.name)?;
    objections.withdrawn.as_ref().filter(|one| one.is_to_any_commit()).map(|one| one.reason.to_string())
}

/// Where a later page goes on.
struct Resumption {
    /// The commits of the sides at the first page.
    commits: [String; 2],
    start: usize,
    digest: String,
}

impl Resumption {
    fn parse(text: &str) -> Option<Self> {
        let mut parts = text.split(' ').map(str::to_owned);
        Some(Self {
            commits: [parts.next()?, parts.next()?],
            start: parts.next()?.parse().ok()?,
            digest: parts.next()?,
        })
    }

    fn sides_in(&self, history: &History) -> Option<[Vertex; 2]> {
        Some([history.find(&self.commits[0])?, history.find(&self.commits[1])?])
    }
}

fn list_has_changed() -> ApiError {
    let detail =
        "this node knows other commits or merges than the node of the first page did: begin with the first page";
    ApiError::new(Kind::PositionGone, detail)
}

/// Looks for the one repository that has both sides.
struct Search<'a> {
    environments: Environments<'a>,
    asked: &'a Compared,
}

/// The repository, the two sides, and the reverts between them that are not examined yet.
type Found = (Comparer, [Side; 2], LackingDiffs);

/// The diffs that the node lacks of the reverts between two sides.
struct LackingDiffs {
    unexamined: Vec<Vertex>,
    /// The doubt of all changes, if a diff cannot be fetched.
    missing: Option<String>,
}

impl Search<'_> {
    async fn run(&self, candidates: &[Arc<Followed>]) -> Result<Found, ApiError> {
        let deadline = Instant::now() + WAIT_MAX;
        if let Ok(found) = self.as_fetched(candidates, deadline).await? {
            return Ok(found);
        }
        join_all(candidates.iter().map(|repository| repository.fetch_missing(deadline))).await;
        // Read before the history, as the first reading may end in between.
        let unread = candidates
            .iter()
            .map(|repository| repository.status())
            .find(|status| status.state != RepositoryState::Ready);
        self.as_fetched(candidates, deadline).await?.map_err(|cause| match unread.map(|status| status.error) {
            None => ApiError::new(Kind::NotFound, cause),
            Some(Some(error)) => {
                ApiError::new(Kind::NotFound, format!("{cause}. A repository cannot be read: {error}"))
            }
            Some(None) => ApiError::not_ready("this node is still reading the history"),
        })
    }

    /// The inner error says what is not found.
    async fn as_fetched(
        &self,
        candidates: &[Arc<Followed>],
        deadline: Instant,
    ) -> Result<Result<Found, String>, ApiError> {
        let mut found = None;
        let mut cause = None;
        for repository in candidates {
            let view = repository.view(deadline).await?;
            let comparer = Comparer { repository: Arc::clone(repository), history: Arc::clone(&view.history) };
            let sides = Sides { comparer: &comparer, environments: &self.environments };
            let Some(from) = sides.find(&self.asked.from).await? else {
                cause.get_or_insert(why_unknown(&sides, &self.asked.from)?);
                continue;
            };
            let to = match &self.asked.to {
                Some(text) => sides.find(text).await?.ok_or(why_unknown(&sides, text)?),
                None => {
                    let upstream = sides.upstream_of(&from, &sides.all_environments().await?).await?;
                    upstream.ok_or_else(|| {
                        format!("what comes before {} is no known commit: name the other side", from.name)
                    })
                }
            };
            match to {
                Ok(_) if found.is_some() => {
                    return Err(invalid("repository", "must be given, as several have both sides"));
                }
                Ok(to) => {
                    let reverts = || view.history.reverts_between(from.commit, to.commit);
                    let unexamined = repository.unexamined(&view, reverts());
                    let diffs = LackingDiffs { unexamined, missing: missing_diff(&view, reverts()) };
                    found = Some((comparer, [from, to], diffs));
                }
                Err(unknown) => cause = Some(unknown),
            }
        }
        Ok(found.ok_or_else(|| {
            cause.unwrap_or_else(|| "no repository is followed: add one to `[[repositories]]`".to_owned())
        }))
    }
}

fn why_unknown(sides: &Sides<'_>, text: &str) -> Result<String, ApiError> {
    let (kind, name) = split_kind(text);
    Ok(match (kind, sides.environments_named(name)?.first()) {
        (None | Some(SideKind::Environment), Some(environment)) => {
            format!(
                "{} runs {}, which is no known commit of the repository",
                environment.name, environment.current.subject
            )
        }
        _ if kind == Some(SideKind::Green) || text == "green" => {
            format!("{text} names no queue of the repository that has a green commit")
        }
        (Some(kind), _) => format!("there is no {kind} {name}"),
        (None, None) => format!("there is no environment, tag, branch or commit {name}"),
    })
}
