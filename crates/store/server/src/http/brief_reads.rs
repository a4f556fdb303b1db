//! Reads that leave out the most expensive part of their answer, for the pages of the console that do not show it.

tokio::task_local! {
    static BRIEF: ();
}

/// Runs a read in which `/where` has no steps for packages and environments, `/rollout/environments` has no gaps, and the explanation of
/// an artifact has only the refs of its latest write.
pub async fn briefly<Answer>(read: impl Future<Output = Answer>) -> Answer {
    BRIEF.scope((), read).await
}

/// Whether the present task runs such a read.
pub fn is_brief() -> bool {
    BRIEF.try_with(|()| ()).is_ok()
}
