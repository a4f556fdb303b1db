//! A runner for tests and demos, which builds nothing.

use std::fmt;
use std::time::Duration;

use async_trait::async_trait;
use plimsoll_ledger_domain::validation::{AttemptOutcome, Label, Run};
use plimsoll_storage::options::WallClock;

use crate::validation::runner::{Build, RunStatus, Runner, RunnerError};

const SLOW_BUILD: Duration = Duration::from_secs(3);

/// Takes the outcome from a marker in the title of the commit, such as `buildrunner-fake=build-fail`. It has no state, so any node
/// answers for any run.
///
/// | marker | the build |
/// |---|---|
/// | none | succeeds |
/// | `build-fail` | fails |
/// | `build-flaky` | fails in the first attempt, and then succeeds |
/// | `build-slow` | succeeds after three seconds |
/// | `build-hang` | runs until its deadline |
/// | `build-cancel` | is cancelled |
/// | `build-error` | is lost |
/// | `trigger-error` | does not start |
pub struct FakeRunner(WallClock);

impl FakeRunner {
    /// A runner that times slow builds by this clock.
    #[must_use]
    pub fn new(clock: WallClock) -> Self {
        Self(clock)
    }
}

impl fmt::Debug for FakeRunner {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("FakeRunner")
    }
}

fn marker(build: &Build) -> &str {
    let rest = build.title.as_str().split_once("buildrunner-fake=").map_or("", |(_, rest)| rest);
    rest.split(|letter: char| !letter.is_ascii_lowercase() && letter != '-').next().unwrap_or_default()
}

#[async_trait]
impl Runner for FakeRunner {
    fn name(&self) -> &'static str {
        "fake"
    }

    fn poll_interval(&self) -> Duration {
        Duration::from_millis(200)
    }

    async fn start(&self, build: &Build) -> Result<Option<Run>, RunnerError> {
        self.find(build).await?.map(Some).ok_or_else(|| RunnerError::Refused(Label::new(marker(build))))
    }

    async fn find(&self, build: &Build) -> Result<Option<Run>, RunnerError> {
        Ok((marker(build) != "trigger-error").then(|| Run { id: Label::new(&build.mark.to_string()), url: None }))
    }

    async fn status(&self, build: &Build, _: &Run) -> Result<RunStatus, RunnerError> {
        let outcome = match marker(build) {
            "build-hang" => return Ok(RunStatus::Running),
            "build-slow" if (self.0)().since(build.taken_at) < SLOW_BUILD => return Ok(RunStatus::Running),
            "build-flaky" if build.attempt == 1 => AttemptOutcome::Failed,
            "build-fail" => AttemptOutcome::Failed,
            "build-cancel" => AttemptOutcome::Cancelled,
            "build-error" => AttemptOutcome::Lost,
            _ => AttemptOutcome::Succeeded,
        };
        Ok(RunStatus::Ended(outcome, Label::new(marker(build))))
    }

    async fn cancel(&self, _: &Run) -> Result<(), RunnerError> {
        Ok(())
    }

    async fn log(&self, _: &Build, _: &Run) -> Result<String, RunnerError> {
        Ok(String::new())
    }
}
