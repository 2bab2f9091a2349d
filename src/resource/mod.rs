//! Resources: the files, packages, units and other objects that hacluster manages on a host.
//!
//! [`Kind`] holds a resource of any kind. The generic kinds each have a file in this directory, and
//! the kinds for specific services are in `component`. Every kind implements [`ResourceKind`] and
//! [`Removable`], and is listed in `registry::kinds`.
//!
//! A resource first lists the facts that it needs. After the probe, it resolves its templates and
//! secrets through a [`Resolver`]. Comparing its desired fields with its [`ActualState`] yields a
//! [`Change`], which the resource turns into a [`Script`]. Resources never contact a host
//! themselves, and `plan` and `apply` use the same comparison. Secret content appears in fields
//! only as a hash.
//!
//! A resource that is in a host's ledger but no longer in the configuration becomes an [`Orphan`],
//! which is removed, kept or forgotten.

mod apt_repository;
mod assert;
mod block;
mod certificate;
pub(crate) mod change;
mod cluster_files;
mod command;
mod directory;
mod download;
pub(crate) mod file;
mod orphan;
mod group;
mod link;
mod live;
mod resource_kind;
mod package;
pub mod paths;
mod provenance;
mod resolve;
pub(crate) mod removable;
mod script;
mod sysctl;
mod unit;
mod unit_change;
mod unit_live;
mod unit_removal;
mod unit_state;
pub(crate) mod package_update;
mod user;
mod wait;
pub(crate) mod rollback;

pub use apt_repository::AptRepository;
pub use assert::Assert;
pub use block::Block;
pub use certificate::Certificate;
pub use change::{
    ActualState, Change, DiffPart, FieldChange, Fields, is_sensitive_field, parse_pending_action,
    parse_pending_reason,
};
pub use cluster_files::ClusterFiles;
pub use command::Command;
pub use directory::Directory;
pub use download::{Download, PinnedFile, is_sha256};
pub use file::File;
pub(crate) use file::sha256;
pub use group::Group;
pub use link::Link;
pub use live::{LiveQuery, LiveQueryFormat, describe_differences};
pub use orphan::{Orphan, OrphanAction};
pub use package::Package;
pub use removable::{Removable, RemovalPolicy, RemovalStage};
pub use resolve::{ResolveError, Resolver};
pub use resource_kind::{BundleFile, Prerequisite, ResourceKind};
pub use rollback::{ChangeDryRun, Repair, UnverifiedChange, VerificationStatus};
pub use script::{PRELUDE, Script};
pub use sysctl::Sysctl;
pub use unit::Unit;
pub use unit_live::{EFFECTIVE_SETTINGS_FIELD, FILES_READ_FIELD, LIVE_FIELDS, is_runtime_field};
pub use unit_state::{OnChange, UnitState};
pub use user::User;
pub use wait::Wait;

use crate::registry::kinds::each_kind;
use crate::secret::Secret;
use crate::shared::Shared;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

macro_rules! kinds {
    ($($word:ident $kind:ident: $type:ty,)*) => {
        /// A resource of any kind. Hosts with equal resources share one value.
        #[derive(Debug, Clone, Serialize, Deserialize)]
        #[serde(rename_all = "snake_case")]
        pub enum Kind {
            Package(Shared<Package>),
            Sysctl(Shared<Sysctl>),
            $($kind(Shared<$type>),)*
            /// An orphaned resource of any kind.
            #[serde(skip)]
            Gone(Shared<Orphan>),
        }

        impl Kind {
            /// The names of all resource kinds, as written in playbooks.
            pub const WORDS: &[&str] = &[$(stringify!($word),)* "package", "sysctl"];

            pub fn word(&self) -> &'static str {
                match self {
                    Self::Package(_) => "package",
                    Self::Sysctl(_) => "sysctl",
                    $(Self::$kind(_) => stringify!($word),)*
                    Self::Gone(gone) => gone.kind.word(),
                }
            }

            pub fn manage(&self) -> &dyn ResourceKind {
                match self {
                    Self::Package(one) => &**one,
                    Self::Sysctl(one) => &**one,
                    $(Self::$kind(one) => &**one,)*
                    Self::Gone(one) => &**one,
                }
            }

            pub fn manage_mut(&mut self) -> &mut dyn ResourceKind {
                match self {
                    Self::Package(one) => &mut **one,
                    Self::Sysctl(one) => &mut **one,
                    $(Self::$kind(one) => &mut **one,)*
                    Self::Gone(one) => &mut **one,
                }
            }
        }
    };
}
each_kind!(kinds);

impl Kind {
    /// Returns the kind and name as they appear in a resource id, such as `file:/etc/hosts`.
    pub fn label(&self) -> String {
        format!("{}:{}", self.word(), self.manage().name())
    }

    /// Returns the path and the resolved content of a `file` or `block` resource.
    pub(crate) fn path_and_content(&self) -> Option<(&str, &Secret)> {
        match self {
            Self::File(file) => Some((&file.path, file.text.as_ref()?)),
            Self::Block(block) => Some((&block.path, block.text.as_ref()?)),
            _ => None,
        }
    }

    /// Returns the data that the ledger needs to remove this resource after its step is deleted, or
    /// `None` if the resource cannot be removed. File content is omitted because it may contain
    /// secrets.
    pub fn removal_record(&self) -> Option<Value> {
        match self {
            Self::File(file) => {
                Some(json!({ "file": { "path": file.path, "owner": file.owner, "group": file.group } }))
            }
            Self::Block(block) => Some(json!({ "block": { "path": block.path } })),
            Self::Gone(_) => None,
            _ => match self.manage().removal_fields() {
                Some(fields) => Some(json!({ self.word(): fields })),
                None if self.manage().removal_policy() == RemovalPolicy::Never => None,
                None => serde_json::to_value(self).ok(),
            },
        }
    }
}

#[cfg(test)]
mod tests;
