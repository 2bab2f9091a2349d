//! Consul, which runs one datacenter in each site.

pub(crate) mod checks;
mod config;
pub(crate) mod losses;
