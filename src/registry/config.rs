//! The product settings that the engine needs for template variables, secret references, drafts and
//! package sources.

pub(crate) use crate::component::app::config::{DockerApp, cron_jobs, ingress_apps};
pub(crate) use crate::component::dr::config::{
    is_region_file, region_files, region_slot, region_sources, region_variables,
};
pub(crate) use crate::component::edge::config::Route;
pub(crate) use crate::component::ingress::config::Certificate;
pub(crate) use crate::component::k3s::config::pinned_images::image_digests;
pub(crate) use crate::component::k3s::config::reserved_memory::reserved_memory;
pub(crate) use crate::component::overlay::config::{JOINED_MARKER, Overlay};
pub(crate) use crate::component::postgres::config::Packages;
pub(crate) use crate::component::postgres::config::contents::Contents;
pub(crate) use crate::component::postgres::config::existing::ExistingSettings;
pub(crate) use crate::component::postgres::config::objects::{
    PostgresInstance, PostgresUser, default_password_name,
};
pub(crate) use crate::component::postgres::config::server::Server;
pub(crate) use crate::component::postgres::config::sizing::NodeSizing;
pub(crate) use crate::component::proxmox::config::{Guest, HYPERVISOR, hypervisors};
