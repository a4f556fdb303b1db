//! The runtime of commands that are clients.

use anyhow::Context as _;

use crate::failure::Failure;

/// Runs a command on a runtime with one thread.
pub(crate) fn block_on<Value>(command: impl Future<Output = Result<Value, Failure>>) -> Result<Value, Failure> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    runtime.context("cannot start the runtime")?.block_on(command)
}
