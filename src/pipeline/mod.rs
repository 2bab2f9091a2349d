//! The steps from a workspace to a reviewed plan, shared by `plan`, `apply` and `drift-check`.
//!
//! `snapshot` probes the nodes, adds orphaned resources, runs the planner and the preflight checks.
//! `describe` turns the result into a report, with reasons from `blame` and values from
//! `redacted_fields`. `saved` stores a plan and rejects it once it is stale. All of this is read-only on
//! the nodes.

pub(crate) mod blame;
mod data_loss;
pub(crate) mod describe;
pub(crate) mod likely_causes;
pub(crate) mod ownership;
pub(crate) mod preflight;
pub(crate) mod recorded_pins;
pub(crate) mod redacted_fields;
pub(crate) mod saved;
pub(crate) mod snapshot;
mod outdated_checkout;
