//! `plimsoll where`.

mod document;
mod goal;
mod spec;
pub(crate) mod subject;

use std::time::Duration;

use clap::Args;
use plimsoll_client::wire::http::v1::{StaleHistory, StepKind, StepState, WhereStep, Whereabouts};
use plimsoll_client::wire::problem::Kind;
use plimsoll_client::{Cause, Client, CommitRef, Consistency, Error, PullRequestName, WhereQuery};

use self::goal::{Goal, Shortfall};
use crate::checkout::resolved;
use crate::failure::Failure;
use crate::gate::{self, Gate, parse_timeout};
use crate::options::ConsistencyArguments;
use crate::printer::age::age;
use crate::printer::table::{table, to_the_second};
use crate::printer::{Lines, Printer, one_line, shell_word};

/// The most releases in the text. In a monorepo, a change is in a release of each package.
const RELEASES_MAX: usize = 5;

/// The arguments of `where`.
#[derive(Debug, Args)]
pub(crate) struct WhereArguments {
    /// The change to look up. Give a pull request as a URL or OWNER/REPO#NUMBER, or as 7, '#7' or '!7' if the node follows one repository.
    /// Give a commit (at least 7 digits), HEAD, tag or branch by itself or as OWNER/REPO@NAME. You can also give an artifact or its
    /// document's path, a directive, or a package's id, digest or name.
    #[arg(value_name = "CHANGE")]
    of: String,
    /// Wait until the change is green in all queues that contain it (green), in one (green:QUEUE), is in a release other than a pre-release
    /// (released), or runs in an environment (running:ENVIRONMENT).
    #[arg(long, value_name = "STEP", value_parser = Goal::parse)]
    pub(crate) wait: Option<Goal>,
    /// For an artifact, such as a spec: show and wait for only its pull requests in this repository.
    #[arg(long, value_name = "OWNER/REPO", conflicts_with = "local")]
    repository: Option<String>,
    /// The total time to wait, such as 90, 90s, 30m or 2h, up to 7 days. Use 0 to check once. Without --wait, this is the timeout of one
    /// attempt, up to 10 seconds.
    // It replaces the global option of the same name, so it needs the same type.
    #[arg(long, value_name = "TIME", default_value = "1h", value_parser = parse_timeout)]
    pub(crate) timeout: Duration,
    /// Stop waiting as soon as the change is red. Without it, the command waits for a fix.
    #[arg(long, requires = "wait")]
    fail_on_red: bool,
    /// Succeed even if the step is uncertain, as in "may be reverted by #9", or if the answer may be stale.
    #[arg(long, requires = "wait")]
    accept_doubts: bool,
    /// Fail if the step is reached but uncertain. This is the default.
    #[arg(long, requires = "wait", conflicts_with = "accept_doubts")]
    strict: bool,
    /// Read the git clone in this folder instead of querying a node. This shows merges and releases, but not verdicts or environments.
    #[arg(long)]
    pub(crate) local: bool,
    #[command(flatten)]
    consistency: ConsistencyArguments,
}

impl WhereArguments {
    async fn ask(&self, client: &Client, of: &str, consistency: Consistency) -> Result<Whereabouts, Error> {
        client.whereabouts(&WhereQuery { of: of.to_owned(), repository: self.repository.clone() }, consistency).await
    }

    fn failure(&self, of: &str, error: Error) -> Failure {
        let tried = format!("find {of:?}");
        if self.repository.is_some() && error.kind() == Some(Kind::BadRequest) {
            let hint = "--repository needs an artifact.";
            return Failure::Request { tried, error: Box::new(error), hint: Some(hint.into()) };
        }
        if self.wait.is_some() { Failure::request(tried)(error) } else { or_local(tried)(error) }
    }
}

pub(crate) async fn run(client: &Client, arguments: &WhereArguments, printer: &mut Printer) -> Result<(), Failure> {
    let WhereArguments { of, wait, timeout, consistency, .. } = arguments;
    let of = &document::from_root(client, resolved(of).await?).await;
    let answer = match wait {
        None => loop {
            let answer =
                arguments.ask(client, of, (*consistency).into()).await.map_err(|error| arguments.failure(of, error))?;
            // The node of `--local` ends with the command, so a second run would get no further. Each request waits for the diffs.
            if !arguments.local || answer.steps.iter().all(|step| !step.provisional) {
                break answer;
            }
            printer.notices().remark("still reading the diffs of later reverts");
        },
        Some(goal) => {
            match gate::wait(*timeout, &printer.notices(), async || check(client, of, arguments, goal).await).await? {
                Gate::Open(answer) => {
                    for doubt in doubt(&answer, goal).into_iter().chain(why_stale(of, &answer, goal)) {
                        printer.remark(format!("{of} is {goal}, with a doubt: {doubt}"));
                    }
                    answer
                }
                Gate::Closed(reason) => {
                    let detail = format!("{of} is not {goal} after {} s: {reason}", timeout.as_secs_f64());
                    return Err(Failure::NotReached { detail });
                }
            }
        }
    };
    printer.answer(&answer, || Lines::of(&text(&answer)))
}

/// Like [`Failure::request`]. If there is no node, it names the way without one.
pub(crate) fn or_local(tried: impl Into<String>) -> impl FnOnce(Error) -> Failure {
    move |error| {
        let hint = matches!(error.cause(), Cause::Connect(_))
            .then(|| "In a git clone, --local answers without a node.".into());
        Failure::Request { tried: tried.into(), error: Box::new(error), hint }
    }
}

/// Each check needs a quorum: a node that is cut off could miss a revert or a rollback.
async fn check(
    client: &Client,
    of: &str,
    arguments: &WhereArguments,
    goal: &Goal,
) -> Result<Gate<Whereabouts>, Failure> {
    if let Goal::Green(Some(queue)) = goal {
        client
            .validation_queue(queue, Consistency::Local)
            .await
            .map_err(Failure::request(format!("read the queue {queue:?}")))?;
    }
    let answer = match arguments.ask(client, of, Consistency::Latest).await {
        Ok(answer) => answer,
        Err(error) if matches!(error.kind(), Some(Kind::NotFound | Kind::NotReady)) => {
            return Ok(Gate::Closed(error.to_string()));
        }
        Err(error) => return Err(arguments.failure(of, error)),
    };
    if answer.artifact.is_none() && !answer.matches.is_empty() {
        let some: Vec<&str> = answer.matches.iter().take(3).map(|one| one.of.as_str()).collect();
        return Err(Failure::Ambiguous {
            detail: format!("several things match {of:?}: name one, such as {}", some.join(" or ")),
        });
    }
    let shortfall = match &answer.artifact {
        Some(artifact) => {
            document::require_whole_id(of, &artifact.artifact_id)?;
            spec::shortfall(artifact, &answer.refs, goal)
        }
        None => goal.shortfall(&answer),
    };
    let Some(Shortfall { reason, is_withdrawn, is_red }) = shortfall else {
        return if arguments.accept_doubts { Ok(Gate::Open(answer)) } else { unless_doubted(of, answer, goal) };
    };
    let detail = format!("{of} is not {goal}: {reason}");
    let lacks_step = answer.artifact.is_none() && goal.steps(&answer).next().is_none();
    match goal {
        _ if is_withdrawn => Err(Failure::Withdrawn { detail }),
        _ if is_red && arguments.fail_on_red => Err(Failure::Red { detail }),
        // Its first deployment may be on the way.
        Goal::Running(name) if lacks_step && is_unknown(client, name).await => {
            Ok(Gate::Closed(format!("there is no environment {name} yet")))
        }
        _ => Ok(Gate::Closed(match &answer.stale_history {
            // Without the age, which would make each check a new reason.
            Some(stale) => format!("{reason}. {}", trouble(stale)),
            None => reason,
        })),
    }
}

/// A doubt about the change needs a person, so it ends the wait. Staleness passes by itself.
fn unless_doubted(of: &str, answer: Whereabouts, goal: &Goal) -> Result<Gate<Whereabouts>, Failure> {
    let advice = |doubt| format!("{doubt}. To pass anyway, add --accept-doubts");
    if let Some(doubt) = doubt(&answer, goal) {
        return Err(Failure::Doubted { detail: format!("{of} is {goal}, with a doubt: {}", advice(doubt)) });
    }
    Ok(why_stale(of, &answer, goal).map_or(Gate::Open(answer), |cause| Gate::Closed(advice(cause))))
}

fn doubt(answer: &Whereabouts, goal: &Goal) -> Option<String> {
    if answer.artifact.is_some() { spec::doubt(answer, goal) } else { goal.doubt(answer) }
}

/// Why the node may lack something that would keep the change from the goal: a link of an artifact, or a revert.
fn why_stale(of: &str, answer: &Whereabouts, goal: &Goal) -> Option<String> {
    // What a deployed commit contains never changes. But a branch or a tag may name another change by now.
    let is_fixed = answer.artifact.is_some() || PullRequestName::typed(of).is_some() || CommitRef::parse(of).is_some();
    let history = answer.stale_history.as_ref().filter(|_| !(is_fixed && matches!(goal, Goal::Running(_))));
    answer.artifact.as_ref().and_then(|artifact| artifact.doubt.clone()).or_else(|| history.map(trouble))
}

async fn is_unknown(client: &Client, environment: &str) -> bool {
    client.environment(environment, Consistency::Local).await.is_err_and(|error| error.kind() == Some(Kind::NotFound))
}

/// The answer for people. Users' texts in it are escaped.
pub(crate) fn text(answer: &Whereabouts) -> String {
    let Whereabouts { of, title, steps, waiting_for, matches, staleness_ms, cut_off, .. } = answer;
    let mut lines = Vec::new();
    if let Some(artifact) = answer.artifact.as_ref().filter(|_| answer.only_pull_request().is_none()) {
        lines.extend(spec::lines(artifact, &answer.refs));
    } else if matches.is_empty() {
        lines.push(one_line(&title.as_ref().map_or_else(|| of.clone(), |title| format!("{title}  {of}"))));
        let row = |step: &WhereStep| {
            [
                format!("  {:<11}", label(step)),
                step.message.clone(),
                step.at.as_deref().map(to_the_second).unwrap_or_default(),
            ]
        };
        let (shown, more) = with_few_releases(steps);
        lines.push(table(shown.into_iter().map(row)));
        lines.extend((more > 0).then(|| format!("  and {more} more of its releases: see them with --output json")));
    } else {
        lines.push(one_line(&format!("Several things match {of}. Ask for one of them:")));
        let rows = matches
            .iter()
            .map(|one| [format!("  {}", shell_word(&one.of)), one.kind.replace('_', " "), one.message.clone()]);
        lines.push(table(rows));
    }
    let awaited = match &answer.artifact {
        Some(artifact) => artifact.waiting_for.as_ref(),
        None => waiting_for.as_ref().map(|next| &next.message),
    };
    lines.extend(awaited.map(|awaited| one_line(&format!("→ waiting for  {awaited}"))));
    let doubt = answer.artifact.as_ref().and_then(|artifact| artifact.doubt.as_ref());
    lines.extend(doubt.map(|doubt| one_line(&format!("The artifact has a doubt: {doubt}."))));
    if *cut_off {
        let age = staleness_ms.map_or_else(|| "of any age".to_owned(), |age| format!("{} s old", age.div_ceil(1_000)));
        lines.push(format!("This node is cut off from the quorum: what it shows may be {age}."));
    }
    lines.extend(
        answer.stale_history.iter().map(|stale| one_line(&format!("{}. {}.", trouble(stale), staleness(stale)))),
    );
    lines.join("\n")
}

/// The steps without the releases after the first few, and how many those are. A tag that reverts a release stays with that release.
fn with_few_releases(steps: &[WhereStep]) -> (Vec<&WhereStep>, usize) {
    let mut releases = 0;
    let shown = steps.iter().filter(|step| {
        let is_tag = step.kind() == StepKind::Released;
        releases += usize::from(is_tag && step.state() != StepState::Reverted);
        !is_tag || releases <= RELEASES_MAX
    });
    (shown.collect(), releases.saturating_sub(RELEASES_MAX))
}

/// Which repository is not current, and why.
pub(crate) fn trouble(StaleHistory { repository, error, .. }: &StaleHistory) -> String {
    let repository = repository.as_deref().unwrap_or("the repository");
    match error {
        Some(error) => format!("This node cannot read {repository}: {}", error.trim_end().trim_end_matches('.')),
        None => format!("This node is still reading {repository}"),
    }
}

fn staleness(stale: &StaleHistory) -> String {
    match stale.age_ms.map(Duration::from_millis) {
        Some(old) => format!("The history in this answer is {} old", age(old)),
        None => "Commits and tags may be missing from this answer".to_owned(),
    }
}

fn label(step: &WhereStep) -> String {
    match (step.kind(), step.state()) {
        (StepKind::Running, StepState::Behind | StepState::Reverted) => "not running".to_owned(),
        (StepKind::Released, StepState::PreRelease) => "pre-release".to_owned(),
        (StepKind::Merged | StepKind::Validated | StepKind::Released | StepKind::Running, _) => {
            step.state.replace('_', " ")
        }
        _ => step.kind.replace('_', " "),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_release_is_labelled_by_its_state() {
        let step = |state: &str| WhereStep { kind: "released".into(), state: state.into(), ..WhereStep::default() };
        let labels = ["released", "pre_release", "reverted"].map(|state| label(&step(state)));
        assert_eq!(labels, ["released", "pre-release", "reverted"]);
    }

    #[test]
    fn an_answer_from_an_old_history_says_why_and_how_old() {
        let last_line = |stale| {
            let text = text(&Whereabouts { stale_history: Some(stale), ..Whereabouts::default() });
            text.lines().last().unwrap().to_owned()
        };
        let (repository, error) = (Some("acme/web".into()), Some("no route.".into()));
        assert_eq!(
            last_line(StaleHistory { repository, error, fetched_at: None, age_ms: Some(300_000) }),
            "This node cannot read acme/web: no route. The history in this answer is 5 min old."
        );
        assert_eq!(
            last_line(StaleHistory::default()),
            "This node is still reading the repository. Commits and tags may be missing from this answer."
        );
    }
}
