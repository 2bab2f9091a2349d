//! The data and the analysis behind `why`, `forecast` and `insights`.
//!
//! `probe` runs the Python package `inspector` on each node, read-only. That package reads the journal, PostgreSQL's
//! statistics, Prometheus, and the history of the `recorder` playbook. The other modules are pure, and combine the
//! responses. All times are Unix times on this machine's clock.

pub(crate) mod availability;
mod cause;
pub(crate) mod event;
pub(crate) mod forecast;
pub(crate) mod incident;
pub(crate) mod insights;
mod lost_commits;
pub(crate) mod probe;
pub(crate) mod runs;
mod support_dates;
pub(crate) mod timeline;
mod trend;

#[cfg(test)]
mod tests;
