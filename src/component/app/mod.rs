//! Applications: the `[[app]]` table, on Kubernetes or on Docker nodes.
//!
//! With `[k3s]`, `playbooks/app.toml` applies Kubernetes objects. Otherwise `playbooks/app-docker.toml`
//! runs containers on the nodes, which the program `app.main` releases and supervises.

pub(crate) mod checks;
pub(crate) mod environment;
pub(crate) mod files;
pub(crate) mod image;
pub(crate) mod impact;
pub(crate) mod operations;
pub(crate) mod progress;
pub(crate) mod releases;
pub(crate) mod rotation;
pub(crate) mod status;
