//! The limit on the memory that a user's template builds up in variables.
//!
//! The template engine cannot be interrupted, so a watching thread reports the template and ends the process.

use std::sync::{Arc, Mutex, Once, OnceLock, PoisonError};
use std::time::Duration;

use crate::base::problem::Problem;
use crate::base::span::SourceLocation;

const MAX_GROWTH: usize = 256 << 20;
const INTERVAL: Duration = Duration::from_millis(10);

/// Reports the problem and exits. Without it, there is no limit.
pub(crate) static ON_EXCESS: OnceLock<Box<dyn Fn(Problem) + Send + Sync>> = OnceLock::new();

/// The renderings in progress, each with the memory of the process when the watcher first saw it.
static ACTIVE: Mutex<Vec<(Arc<SourceLocation>, Option<usize>)>> = Mutex::new(Vec::new());

/// Runs `render`, which evaluates the text at `at`.
pub(super) fn limited<T>(at: &SourceLocation, render: impl FnOnce() -> T) -> T {
    static WATCHER: Once = Once::new();
    if at.source.is_built_in {
        return render();
    }
    WATCHER.call_once(|| drop(std::thread::spawn(watch)));
    let (own, active) = (Arc::new(at.clone()), || ACTIVE.lock().unwrap_or_else(PoisonError::into_inner));
    active().push((Arc::clone(&own), None));
    let result = render();
    active().retain(|(other, _)| !Arc::ptr_eq(other, &own));
    result
}

fn watch() {
    while let Some(report) = ON_EXCESS.get() {
        std::thread::sleep(INTERVAL);
        for (at, first) in ACTIVE.lock().unwrap_or_else(PoisonError::into_inner).iter_mut() {
            let used = memory_stats::memory_stats().map_or(0, |memory| memory.physical_mem);
            if used > *first.get_or_insert(used) + MAX_GROWTH {
                let message = format!("the template uses more than {} MiB of memory", MAX_GROWTH >> 20);
                let problem = Problem::error(&at.source, "HAC-E080", at.span.clone(), message);
                report(problem.help("look for a loop or a macro that keeps extending a variable"));
            }
        }
    }
}
