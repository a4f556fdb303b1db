//! Reads that do not compare commits with what is deployed. That is most of their cost, and some pages of the console do not show it.

tokio::task_local! {
    static BRIEF: ();
}

/// Runs a read in which `/where` has no steps for packages and environments, and `/rollout/environments` has no gaps.
pub async fn briefly<Answer>(read: impl Future<Output = Answer>) -> Answer {
    BRIEF.scope((), read).await
}

/// Whether the present task runs such a read.
pub fn is_brief() -> bool {
    BRIEF.try_with(|()| ()).is_ok()
}
