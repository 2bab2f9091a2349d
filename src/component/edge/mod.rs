//! The HTTPS edge outside Kubernetes, and the routes that it serves.
//!
//! `playbooks/edge.toml` installs the proxy, and the program `edge.main` loads its routes and
//! reads them back.

pub(crate) mod checks;
pub(crate) mod filters;
pub(crate) mod options;
pub(crate) mod status;
