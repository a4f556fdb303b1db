//! `plimsoll where`.

mod goal;
pub(crate) mod subject;

use std::time::Duration;

use clap::Args;
use plimsoll_client::wire::http::v1::{StepKind, StepState, WhereStep, Whereabouts};
use plimsoll_client::wire::problem::Kind;
use plimsoll_client::{Client, Consistency};

use self::goal::Goal;
use crate::failure::Failure;
use crate::gate::{self, Gate, parse_timeout};
use crate::options::ConsistencyArguments;
use crate::printer::table::{table, to_the_second};
use crate::printer::{Lines, Printer, one_line, shell_word};

/// The arguments of `where`.
#[derive(Debug, Args)]
pub(crate) struct WhereArguments {
    /// A pull request as its URL or OWNER/REPO#NUMBER, a commit or 7 or more of its first digits, an artifact, a directive, or the id,
    /// digest or name of a package.
    #[arg(value_name = "CHANGE")]
    of: String,
    /// Wait until the change is green in all queues that have it (green), in one (green:QUEUE), or runs in an environment
    /// (running:ENVIRONMENT).
    #[arg(long, value_name = "STEP", value_parser = Goal::parse)]
    pub(crate) wait: Option<Goal>,
    /// How long to wait in all, such as 90, 90s, 30m or 2h: up to 7 days. 0 checks once. Without --wait, the timeout of one
    /// attempt, up to 10 seconds.
    // It replaces the global option of the same name, so it needs the same type.
    #[arg(long, value_name = "TIME", default_value = "1h", value_parser = parse_timeout)]
    pub(crate) timeout: Duration,
    /// Stop waiting as soon as the change is red. Without it, the command waits for a fix.
    #[arg(long, requires = "wait")]
    fail_on_red: bool,
    #[command(flatten)]
    consistency: ConsistencyArguments,
}

pub(crate) async fn run(client: &Client, arguments: &WhereArguments, printer: &mut Printer) -> Result<(), Failure> {
    let WhereArguments { of, wait, timeout, consistency, .. } = arguments;
    let answer = match wait {
        None => {
            client.whereabouts(of, (*consistency).into()).await.map_err(Failure::request(format!("find {of:?}")))?
        }
        Some(goal) => {
            match gate::wait(*timeout, &printer.notices(), async || check(client, arguments, goal).await).await? {
                Gate::Open(answer) => answer,
                Gate::Closed(reason) => {
                    let detail = format!("{of} is not {goal} after {} s: {reason}", timeout.as_secs_f64());
                    return Err(Failure::NotReached { detail });
                }
            }
        }
    };
    printer.answer(&answer, || Lines::of(&text(&answer)))
}

/// Each check needs a quorum: a node that is cut off could miss a revert or a rollback.
async fn check(client: &Client, arguments: &WhereArguments, goal: &Goal) -> Result<Gate<Whereabouts>, Failure> {
    let of = &arguments.of;
    if let Goal::Green(Some(queue)) = goal {
        client
            .validation_queue(queue, Consistency::Local)
            .await
            .map_err(Failure::request(format!("read the queue {queue:?}")))?;
    }
    let answer = match client.whereabouts(of, Consistency::Latest).await {
        Ok(answer) => answer,
        Err(error) if error.kind() == Some(Kind::NotFound) => {
            return Ok(Gate::Closed(format!("nothing matches {of:?} yet")));
        }
        Err(error) => return Err(Failure::request(format!("find {of:?}"))(error)),
    };
    if !answer.matches.is_empty() {
        let some: Vec<&str> = answer.matches.iter().take(3).map(|one| one.of.as_str()).collect();
        return Err(Failure::Ambiguous {
            detail: format!("several things match {of:?}: name one, such as {}", some.join(" or ")),
        });
    }
    if goal.is_reached(&answer) {
        return Ok(Gate::Open(answer));
    }
    let reason = goal.obstacle(&answer);
    let is_red = arguments.fail_on_red && goal.is_red(&answer);
    let detail = format!("{of} is not {goal}: {reason}");
    match goal {
        _ if goal::is_withdrawn(&answer) => Err(Failure::Withdrawn { detail }),
        _ if is_red => Err(Failure::Red { detail }),
        // Its first deployment may be on the way.
        Goal::Running(name) if is_unknown(client, name).await => {
            Ok(Gate::Closed(format!("there is no environment {name} yet")))
        }
        _ => Ok(Gate::Closed(reason)),
    }
}

async fn is_unknown(client: &Client, environment: &str) -> bool {
    client.environment(environment, Consistency::Local).await.is_err_and(|error| error.kind() == Some(Kind::NotFound))
}

/// The answer for people. Users' texts in it are escaped.
pub(crate) fn text(answer: &Whereabouts) -> String {
    let Whereabouts { of, title, steps, waiting_for, matches, staleness_ms, cut_off, .. } = answer;
    let mut lines = Vec::new();
    if matches.is_empty() {
        lines.push(one_line(&title.as_ref().map_or_else(|| of.clone(), |title| format!("{title}  {of}"))));
        let row = |step: &WhereStep| {
            [
                format!("  {:<11}", label(step)),
                step.message.clone(),
                step.at.as_deref().map(to_the_second).unwrap_or_default(),
            ]
        };
        lines.push(table(steps.iter().map(row)));
    } else {
        lines.push(one_line(&format!("Several things match {of}. Ask for one of them:")));
        let rows = matches
            .iter()
            .map(|one| [format!("  {}", shell_word(&one.of)), one.kind.replace('_', " "), one.message.clone()]);
        lines.push(table(rows));
    }
    lines.extend(waiting_for.iter().map(|waiting_for| one_line(&format!("→ waiting for  {}", waiting_for.message))));
    if *cut_off {
        let age = staleness_ms.map_or_else(|| "of any age".to_owned(), |age| format!("{} s old", age.div_ceil(1_000)));
        lines.push(format!("This node is cut off from the quorum: what it shows may be {age}."));
    }
    lines.join("\n")
}

fn label(step: &WhereStep) -> String {
    match (step.kind(), step.state()) {
        (StepKind::Running, StepState::Behind | StepState::Reverted) => "not running".to_owned(),
        (StepKind::Merged | StepKind::Validated | StepKind::Running, _) => step.state.replace('_', " "),
        _ => step.kind.replace('_', " "),
    }
}
