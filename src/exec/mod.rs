//! The executor: probes hosts and applies a plan to them.
//!
//! `connect` and `probe_all` collect the facts that a plan is computed from. `Apply` then carries
//! out a confirmed plan and returns a `RunSummary`. This module prints nothing: progress is sent as
//! `Event`s to an `EventSink`.
//!
//! A run has three phases:
//!
//! 1. Preparation locks every reachable host, waits for batches that an interrupted run left
//!    behind, checks that the plan is still current and opens the journal.
//! 2. The main loop takes `Work` from the `Schedule` and passes it to the `Worker`. The schedule
//!    decides what may start and does no I/O. The worker combines the steps of one host into a
//!    batch, which is a shell script that runs detached from the SSH connection and reports a
//!    `StepResult` for each step.
//! 3. The last phase probes the hosts again, reports resources that still differ and writes the
//!    ledgers.
//!
//! The executor maintains these invariants:
//!
//! - A host runs one batch at a time, and each batch is recorded in the journal before it is sent.
//! - A step counts as changed only if a new probe shows no difference. The first start of a group
//!   member is verified by the group's health instead.
//! - Batches and ledger writes check the host's fencing token, so a run that has lost its lock to
//!   another run cannot start further changes.
//! - Members of a formed group are restarted one at a time, normally with the leader last, and only
//!   after a fresh probe shows that the group can tolerate the restart.

mod announce;
mod batch;
mod prepare;
mod schedule;
mod step_action;
mod run_loop;
mod deadline;
mod delivery;
mod error;
mod event;
mod freshness;
mod gather;
mod history;
mod journal;
mod connections;
mod listen;
pub mod lock;
mod locked_hosts;
mod majority;
mod mutex;
mod run;
mod operation;
mod provenance;
mod upload;
mod summary;
mod worker;
#[cfg(test)]
mod tests;

pub(crate) use batch::compose::held_units;
pub(crate) use deadline::Deadline;
pub use delivery::Delivery;
pub use error::{ApplyError, HostError, LockConflict};
pub use event::{Event, EventSink, Outcome};
pub use gather::{HostResults, classify_unreachable, connect, probe_all, with_more_time};
pub use history::{PastRun, check_journal_formats, history, last_applied_inventory};
pub use journal::{InterruptedRun, replay};
pub use listen::{Listener, ReceivedLine};
pub(crate) use lock::own_holder;
pub use locked_hosts::{DetachedStep, LockedHosts};
pub use operation::{Operation, OperationOutcome, operations};
pub use provenance::Provenance;
pub use run::Apply;
pub use run_loop::{StopSignals, listen_for_stop_signals, wait_for_signals};
pub use schedule::task::Parallelism;
pub use step_action::StepAction;
pub use summary::{RunSummary, now};
pub(crate) use upload::upload_file;
