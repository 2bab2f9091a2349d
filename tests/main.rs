//! The crate that holds all integration tests, with one module per subject.

mod aliases;
mod alone;
mod app_builds;
mod architecture;
mod cases;
mod cli;
mod cli_reference;
mod compat;
mod completions;
mod compose;
mod daily_work;
mod data_stores;
mod environments;
mod explain;
mod exposure;
mod external_secrets;
mod failure_domains;
mod flags;
mod graph;
mod inventory;
mod namesakes;
mod notify;
mod offline;
mod ordinary_input;
mod output;
mod overrides;
mod playbooks;
mod prepare;
mod properties;
mod readme;
mod reference;
mod safe_defaults;
mod secrets;
#[path = "lab/seed.rs"]
mod seed;
mod setting_constraints;
mod ssh;
mod team;
mod tier;
mod error_messages;
mod vagrant;
mod validate;

// The test harness has no `main` of ours.
#[ctor::ctor(unsafe)]
fn register_components() {
    hacluster::component::register();
}
