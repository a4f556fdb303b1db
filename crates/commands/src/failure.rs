//! Why a command failed: what was tried, why it failed, what to do.

use plimsoll_client::wire::problem::{Kind, Problem};
use plimsoll_client::{Cause, ConfigError, Error, Outcome};
use serde_json::{Value, json};

use crate::exit::Exit;
use crate::options::TokenFileError;
use crate::printer::one_line;

/// A command that failed.
#[derive(Debug)]
pub(crate) enum Failure {
    /// A request failed.
    Request {
        /// What was tried, to stand after "cannot".
        tried: String,
        /// Why it failed.
        error: Box<Error>,
        /// What to do, where the command knows more than the error.
        hint: Option<Box<str>>,
    },
    /// What the user gave cannot work.
    Config {
        /// What is wrong with it.
        detail: String,
    },
    /// A node cannot start now, for a reason that may pass by itself.
    Passing {
        /// Why.
        detail: String,
    },
    /// A repair has done what it can during a partition. Another command finishes it.
    Partial { detail: String },
    /// An input was refused before it was sent.
    Input(Problem),
    /// What was asked for is not done, as it could do harm.
    Refused {
        /// What, and why.
        detail: String,
    },
    /// A repair has done what it can, and has named what it has left.
    Incomplete { detail: String },
    /// What the user names is not there.
    Missing { detail: String },
    /// The commit that a script waits for is red.
    Red {
        /// Why.
        detail: String,
    },
    /// The commit that a script waits for has not become green in time.
    NotGreen {
        /// Why.
        detail: String,
    },
    /// The change that a script waits for has not reached its step in time.
    NotReached {
        /// Why.
        detail: String,
    },
    /// A deployment would take out changes that were not reverted.
    Undoes {
        /// Which.
        detail: String,
    },
    /// The change that a script waits for was closed or reverted.
    Withdrawn {
        /// Which of the two.
        detail: String,
    },
    /// The change that a script waits for has reached its step, but with a doubt.
    Doubted {
        /// Which doubt.
        detail: String,
    },
    /// A script needs one change, and several match.
    Ambiguous {
        /// Which ones.
        detail: String,
    },
    /// Some lines of an import were refused, or some artifacts were not restored, as was reported already.
    Lines(Exit),
    /// A server to measure cannot be reached, or stopped answering.
    Unreachable(Unreachable),
    /// The reader of the output has closed the pipe. This is no error.
    ClosedPipe,
    /// The world failed: a disk, a terminal.
    Other(anyhow::Error),
}

impl From<ConfigError> for Failure {
    fn from(error: ConfigError) -> Self {
        Self::Config { detail: error.to_string() }
    }
}

impl From<TokenFileError> for Failure {
    fn from(error: TokenFileError) -> Self {
        Self::Config { detail: error.to_string() }
    }
}

impl From<anyhow::Error> for Failure {
    fn from(error: anyhow::Error) -> Self {
        error.downcast().map_or_else(Self::Other, Self::Unreachable)
    }
}

/// A server that cannot be reached, or that stopped answering; a part of [`Failure`] that can travel in an
/// [`anyhow::Error`].
#[derive(Debug, thiserror::Error)]
#[error("{detail}")]
pub(crate) struct Unreachable {
    /// Which one, and how it failed.
    pub(crate) detail: String,
}

impl Failure {
    /// Makes a failure of a request's error.
    pub(crate) fn request(tried: impl Into<String>) -> impl FnOnce(Error) -> Self {
        let tried = tried.into();
        move |error| Self::Request { tried, error: Box::new(error), hint: None }
    }

    pub(crate) fn exit(&self) -> Exit {
        match self {
            Self::Request { error, .. } => Exit::of_error(error),
            Self::Config { .. } => Exit::Config,
            Self::Input(problem) => Exit::of_problem(problem),
            Self::Missing { .. } | Self::Refused { .. } | Self::Ambiguous { .. } => Exit::Refused,
            Self::Incomplete { .. } => Exit::Incomplete,
            Self::Lines(exit) => *exit,
            Self::Red { .. } | Self::Withdrawn { .. } | Self::Undoes { .. } | Self::Doubted { .. } => Exit::Conflict,
            Self::Passing { .. }
            | Self::Partial { .. }
            | Self::NotGreen { .. }
            | Self::NotReached { .. }
            | Self::Unreachable(_) => Exit::Transient,
            Self::ClosedPipe => Exit::Done,
            Self::Other(_) => Exit::Other,
        }
    }

    /// What to tell a person; `None` where all is said. Any line may have a user's text, so each is escaped as a whole.
    pub(crate) fn text(&self) -> Option<String> {
        let lines = match self {
            Self::Request { tried, error, hint } => {
                let mut lines = vec![format!("cannot {tried}: {}", source_chain(error.cause()))];
                if let Some(problem) = error.problem() {
                    lines.extend(problem.field.iter().map(|field| format!("field: {field}")));
                    lines.push(format!("problem: {} ({})", problem.kind, problem.status));
                }
                lines.extend(error.url().map(|url| format!("node: {url}")));
                lines.extend(error.retry_after().map(|after| format!("try again after {} s", after.as_secs())));
                let applied = (error.outcome() == Outcome::Applied).then_some(APPLIED);
                lines.extend(hint.as_deref().or(applied).into_iter().chain(hints(error)).map(str::to_owned));
                lines
            }
            Self::Config { detail } => vec![detail.clone(), "See: plimsoll --help".to_owned()],
            Self::Input(problem) => vec![problem.detail.clone(), format!("problem: {}", problem.kind)],
            Self::Partial { detail } => {
                vec![
                    detail.clone(),
                    "Use that command. Repeating this one could also take back later corrections.".to_owned(),
                ]
            }
            Self::Passing { detail } => vec![detail.clone(), "This can be temporary: try again.".to_owned()],
            Self::Missing { detail }
            | Self::Refused { detail }
            | Self::Incomplete { detail }
            | Self::Red { detail }
            | Self::NotGreen { detail }
            | Self::NotReached { detail }
            | Self::Withdrawn { detail }
            | Self::Undoes { detail }
            | Self::Doubted { detail }
            | Self::Ambiguous { detail } => vec![detail.clone()],
            Self::Unreachable(unreachable) => vec![unreachable.to_string()],
            Self::Lines(_) | Self::ClosedPipe => return None,
            Self::Other(error) => vec![format!("{error:#}")],
        };
        Some(Vec::from_iter(lines.iter().map(|line| one_line(line))).join("\n  "))
    }

    /// One line without advice, for a command that goes on.
    pub(crate) fn summary(&self) -> String {
        match self {
            Self::Request { tried, error, .. } => {
                let node = error.url().map(|url| format!(" at {url}")).unwrap_or_default();
                format!("cannot {tried}{node}: {}", source_chain(error.cause()))
            }
            _ => self.text().unwrap_or_default().lines().take(1).collect(),
        }
    }

    /// What to tell a program: a problem document. Problems that are the client's own have no status.
    pub(crate) fn document(&self) -> Option<Value> {
        let own = |name: &str, title: &str, detail: String| json!({"type": format!("urn:plimsoll:client:{name}"), "title": title, "detail": detail});
        Some(match self {
            Self::Request { error, .. } => match error.cause() {
                _ if error.follows_lost_attempt() => json!(Problem::new(Kind::OutcomeUnknown, error.to_string())),
                Cause::Problem(problem) => json!(problem),
                cause @ Cause::InvalidArgument { .. } => {
                    own("invalid-argument", "An argument is invalid", cause.to_string())
                }
                cause if cause.lacks_token() => own("not-now", NOT_NOW, cause.to_string()),
                cause @ Cause::Connect(_) => own("unreachable", UNREACHABLE, source_chain(cause)),
                cause @ Cause::Timeout { .. } => own("timeout", "The node did not answer in time", cause.to_string()),
                cause @ Cause::Dropped(_) => own("connection-lost", "The connection was lost", source_chain(cause)),
                cause @ (Cause::UnexpectedAnswer { .. } | Cause::AnswerTooLarge { .. }) => {
                    own("unexpected-answer", "The response is not from Plimsoll", cause.to_string())
                }
                cause @ Cause::FeedMoved { .. } => {
                    own("feed-moved", "The change feed continues at another node", cause.to_string())
                }
            },
            Self::Config { detail } => own("config", "The configuration is invalid", detail.clone()),
            Self::Passing { detail } | Self::Partial { detail } => own("not-now", NOT_NOW, detail.clone()),
            Self::Input(problem) => json!(problem),
            Self::Refused { detail } => own("refused", "The command was rejected as unsafe", detail.clone()),
            Self::Incomplete { detail } => own("incomplete", "The repair has left something", detail.clone()),
            Self::Red { detail } => own("red", "The commit is red", detail.clone()),
            Self::NotGreen { detail } => own("not-green", "The commit has not become green in time", detail.clone()),
            Self::NotReached { detail } => {
                own("not-reached", "The change has not reached the step in time", detail.clone())
            }
            Self::Undoes { detail } => {
                own("changes-missing", "The new side lacks changes of the old one", detail.clone())
            }
            Self::Withdrawn { detail } => own("withdrawn", "The change was closed or reverted", detail.clone()),
            Self::Doubted { detail } => own("doubted", "The change may not be in the step", detail.clone()),
            Self::Ambiguous { detail } => own("ambiguous", "Several changes match", detail.clone()),
            Self::Missing { detail } => own("missing", "Not found", detail.clone()),
            Self::Unreachable(unreachable) => own("unreachable", UNREACHABLE, unreachable.to_string()),
            Self::Lines(_) | Self::ClosedPipe => return None,
            Self::Other(error) => own("failed", "The command failed", format!("{error:#}")),
        })
    }
}

const UNREACHABLE: &str = "The node cannot be reached";

const NOT_NOW: &str = "The command cannot run at the moment";

const APPLIED: &str = "The transition is accepted, and replication continues. It is safe to post it again.";

fn source_chain(cause: &Cause) -> String {
    match cause {
        _ if cause.lacks_token() => cause.to_string(),
        Cause::Connect(source) | Cause::Dropped(source) => format!("{cause}: {source}"),
        _ => cause.to_string(),
    }
}

/// What to do about an error, one sentence each.
fn hints(error: &Error) -> Vec<&'static str> {
    let mut hints = Vec::new();
    if error.outcome() == Outcome::Unknown {
        hints.push("The request may have been applied: the node did not say.");
    }
    if let Some(advice) = error.cause().tls_advice() {
        hints.push(advice);
        return hints;
    }
    match error.cause() {
        cause if cause.lacks_token() => {}
        Cause::Connect(source) if source.to_string().contains("HTTPS_PROXY") => {
            hints.push("Check the proxy, or add the node to NO_PROXY.");
        }
        Cause::Connect(_) => hints.push("Is a node running there? Set its address with --url or PLIMSOLL_URL."),
        Cause::UnexpectedAnswer { status, .. } if matches!(status.as_u16(), 502..=504) => {
            hints.push("A proxy or a load balancer there has reached no node.");
        }
        Cause::UnexpectedAnswer { .. } => hints.push("Is a Plimsoll node running there? Check --url."),
        _ => {}
    }
    hints.extend(hint_for_kind(error));
    hints
}

fn hint_for_kind(error: &Error) -> Option<&'static str> {
    Some(match error.kind() {
        Some(Kind::Unauthenticated) => {
            "Set PLIMSOLL_TOKEN to an API token of this node, or to a current JWT. For a token that is renewed, use --token-file. \
             `plimsoll tokens create` makes a token. PLIMSOLL_CLUSTER_KEY_FILE works only for commands that manage members, the ledger, \
             tokens or backups, and not for reading the data or events of a tenant."
        }
        Some(Kind::Forbidden) => {
            "Give PLIMSOLL_TOKEN or --token-file a token with the required scope or prefix. A JWT gets both from the node's [[issuers]]. \
             To manage members, the ledger, tokens or backups, you can unset the token to use the cluster key."
        }
        Some(Kind::NotProjected) => "List the artifacts on this node: plimsoll list",
        Some(Kind::ProjectionMoved) => "Read the artifact again before you post: plimsoll get ID",
        Some(Kind::TransitionConflict) => "Use a new transition_id for different content.",
        Some(Kind::UnknownPendingRef) => {
            "Post the ref as pending first, with the same idempotency_key. A deletion hides the refs before it."
        }
        Some(Kind::PositionGone) => {
            "Start again without the position. After `plimsoll artifacts watch` has begun, read the list with --position."
        }
        Some(Kind::UnderReplicated) if error.outcome() == Outcome::Applied => {
            "Without --ack, the command succeeds even if no other member confirms the write."
        }
        Some(Kind::UnderReplicated) => "See which members the node can reach: plimsoll status",
        Some(Kind::NoSuchMember) => "List the members: plimsoll cluster members",
        Some(Kind::MemberConnected) => {
            "Run plimsoll cluster leave on that node, or stop it first. A stopped node counts as down after about 35 s."
        }
        Some(Kind::VersionRequired) => "Read it with plimsoll directives get, then give its version with --if-match.",
        Some(Kind::OtherVersion) => "Its version is not the one that you gave: read it again before you replace it.",
        Some(Kind::LedgerNotFormed) => "Form it once, on any node: plimsoll cluster init",
        Some(Kind::UpgradeNeeded) => {
            "Upgrade all members, and forget those that will not come back. List them: plimsoll cluster members"
        }
        Some(Kind::AheadOfClock) => {
            "Compare the clocks of the writer and the node. The same command succeeds once that time has come."
        }
        Some(Kind::NoMajority | Kind::QuorumAtRisk) => "See which members are missing: plimsoll status",
        Some(Kind::ProductUnavailable) => "Try another node with --url. plimsoll status shows what this one runs.",
        Some(Kind::NotReady) => "The same command may succeed later; plimsoll status shows the reason.",
        Some(Kind::NotYetReplicated) => "Wait longer: --wait accepts up to 60 seconds.",
        _ if error.is_transient() => "The same command may succeed later.",
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refused_input_is_reported_as_its_problem_document() {
        let failure = Failure::Input(Problem::new(Kind::NotJson, "line 3 is cut off"));
        assert_eq!(failure.exit(), Exit::Refused);
        assert_eq!(failure.document().unwrap()["type"], "urn:plimsoll:problem:not-json");
        assert!(failure.text().unwrap().starts_with("line 3 is cut off"));
    }

    #[test]
    fn a_text_of_a_user_begins_no_line() {
        let detail = || "x\n::error::forged".to_owned();
        for failure in [
            Failure::NotReached { detail: detail() },
            Failure::Config { detail: detail() },
            anyhow::anyhow!(detail()).into(),
        ] {
            assert!(failure.text().unwrap().lines().next().unwrap().ends_with("::error::forged"), "{failure:?}");
        }
    }

    #[test]
    fn a_closed_pipe_says_nothing_and_is_no_failure() {
        assert_eq!(Failure::ClosedPipe.exit(), Exit::Done);
        assert_eq!(Failure::ClosedPipe.text(), None);
        assert_eq!(Failure::ClosedPipe.document(), None);
    }

    #[test]
    fn an_unusable_url_is_a_configuration_error() {
        let failure = Failure::from(ConfigError::HttpsNotSupported { url: "https://a".to_owned() });
        assert_eq!(failure.exit(), Exit::Config);
        assert_eq!(failure.document().unwrap()["type"], "urn:plimsoll:client:config");
    }
}
