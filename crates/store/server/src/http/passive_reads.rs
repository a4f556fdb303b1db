//! Reads that start no work in the background. An open page of the console repeats its reads every few seconds.

tokio::task_local! {
    static PASSIVE: ();
}

/// Runs a read that starts nothing, such as a fetch, for what it misses.
pub async fn passively<Answer>(read: impl Future<Output = Answer>) -> Answer {
    PASSIVE.scope((), read).await
}

/// Whether the present task runs such a read.
pub fn is_passive() -> bool {
    PASSIVE.try_with(|()| ()).is_ok()
}
