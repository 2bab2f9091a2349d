//! The inventory tables of the built-in products, with their defaults, ports and connections.
//!
//! These are plain data that every later layer may read. The rules that validate them are in `component`.

pub mod postgres_settings;
pub mod tables;
pub(crate) mod defaults;
pub(crate) mod port_map;
pub(crate) mod connections;
pub(crate) mod destinations;
pub(crate) mod app;
pub(crate) mod app_files;
pub(crate) mod built_image;
pub mod cloudflare;
pub(crate) mod dr;
pub(crate) mod edge;
pub mod etcd;
pub mod ingress;
pub mod k3s;
pub mod metallb;
pub(crate) mod ledger_names;
pub(crate) mod native_settings;
pub(crate) mod overlay;
pub mod postgres;
pub(crate) mod processes;
pub(crate) mod proxmox;
pub(crate) mod vip_provider;
