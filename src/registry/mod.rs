//! The only list of the products, and the engine's only path to `component`.
//!
//! Each module lists the products for one layer:
//!
//! | Module | Lists | The engine calls them through |
//! |---|---|---|
//! | `tables`, `defaults`, `config` | the inventory tables and their defaults | the `Table` trait |
//! | `checks` | the inventory rules | function pointers |
//! | `port_map` | the listening ports | `PortRule` values |
//! | `connections` | the connections between components | `Connection` values |
//! | `linters` | the linters of configuration files | the `Lint` enum |
//! | `services` | the probes of one host | `ServiceNeeds` and `ServiceFacts` |
//! | `services_view` | the state of the whole cluster | `ServicesView` |
//! | `kinds` | the resource kinds | the `ResourceKind` trait |
//! | `functions` | the template functions | the template environment |
//! | `groups` | the replicated groups | the `Group` trait |
//! | `planning` | the restart prediction | the `RestartPredictor` trait |
//! | `sections` | the parts of `status` and `explain faults` | function pointers |
//!
//! The lists are closed and known at compile time. To add a product, create its directory in
//! `component` and add it to the lists that apply. The architecture test rejects any import of
//! `component` from the engine.

pub(crate) mod defaults;
pub(crate) mod sections;
pub mod services;
pub mod services_view;
pub(crate) mod functions;
mod groups;
pub(crate) mod kinds;
pub mod linters;
pub(crate) mod planning;
pub(crate) mod port_map;
pub(crate) mod connections;
pub mod tables;
pub(crate) mod checks;
pub(crate) mod config;
