//! The async runtime in which a command works on the nodes.

use std::mem::ManuallyDrop;

use tokio::runtime::{Builder, Runtime};

use crate::report::error::{Failure, Reason};

/// Runs `future` on a multi-threaded runtime.
pub(super) fn block_on<T>(future: impl Future<Output = T>) -> Result<T, Failure> {
    Ok(runtime(Builder::new_multi_thread())?.block_on(future))
}

/// Runs `future` on the current thread, which saves the memory that each worker thread would retain. Use this
/// only for commands that do not prompt while connected, and that exit after printing a report.
pub(super) fn block_on_this_thread<T>(future: impl Future<Output = T>) -> Result<T, Failure> {
    // Leak the runtime, so that the report does not wait for the connections to close.
    Ok(ManuallyDrop::new(runtime(Builder::new_current_thread())?).block_on(future))
}

fn runtime(mut builder: Builder) -> Result<Runtime, Failure> {
    let runtime = builder.enable_all().build();
    runtime
        .map_err(|error| Failure::new(Reason::Internal, format!("cannot start the async runtime: {error}")))
}
