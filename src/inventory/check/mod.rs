//! Validation rules for a parsed inventory.
//!
//! The reader checks each value against its type, and the rules check the values against each other.
//! This directory has the general rules, one module per subject. The rules for a product are in
//! `component::NAME::checks`. `component::registry::checks` lists and runs all rules, so add a new rule there.
//!
//! A rule depends only on the inventory and never contacts a node. An address rule also receives
//! [`free::FreeAddresses`], so that its hint can suggest an unused address.
//!
//! Rules also run after the reader has rejected a value, so they must tolerate missing and default
//! values. One mistake should produce one problem: a rule skips a case that the reader or another
//! rule reports. Every problem has a stable code and a hint. The cases in `tests/cases/inventory`
//! check the messages, and `tests/inventory/hints.rs` applies the hints to check that they work.

pub(crate) mod access;
pub(crate) mod acknowledged;
pub(crate) mod addresses;
pub(crate) mod certificates;
pub(crate) mod cluster;
pub(crate) mod commands;
pub(crate) mod components;
pub(crate) mod connections;
pub(crate) mod destinations;
pub(crate) mod directories;
pub(crate) mod exposure;
pub(crate) mod external_secrets;
pub(crate) mod failure_domains;
pub(crate) mod firewall;
pub(crate) mod free;
pub(crate) mod jump;
pub(crate) mod limits;
pub(crate) mod logins;
pub(crate) mod names;
pub(crate) mod networks;
pub(crate) mod operator_keys;
pub(crate) mod ports;
pub(crate) mod references;
pub(crate) mod sites;
pub(crate) mod ssh_host;
pub(crate) mod timing;
pub(crate) mod tls;
pub(crate) mod unresolved_secrets;
pub(crate) mod unused_keys;
pub(crate) mod vip;

use super::Inventory;
use crate::base::problem::Problem;
use crate::base::registry::Registry;

/// Runs the general rules and those of the components, and returns all errors and warnings.
pub(crate) static RULES: Registry<Rules> = Registry::new();

type Rules = dyn Fn(&Inventory) -> Vec<Problem> + Sync;
