//! Resources: the files, packages, units and other objects that hacluster manages on a host.
//!
//! [`Kind`] holds a resource of any kind. The generic kinds each have a file in this directory, and
//! the kinds for specific services are in `component`. Every kind implements [`ResourceKind`] and
//! [`Removable`].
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
mod comments;
mod component_kind;
mod directory;
mod download;
pub(crate) mod file;
mod orphan;
mod ownership;
mod group;
mod link;
mod live;
mod resource_kind;
mod package;
pub mod paths;
mod pending_action;
mod programs;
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
pub use change::{ActualState, Change, DiffPart, FieldChange, Fields, is_sensitive_field};
pub use cluster_files::ClusterFiles;
pub use command::Command;
pub use component_kind::ComponentKind;
pub(crate) use component_kind::{COMPONENT_KINDS, KindDefinition};
pub use directory::Directory;
pub use download::{Download, PinnedFile, is_sha256};
pub use file::File;
pub(crate) use file::sha256;
pub use group::Group;
pub use link::Link;
pub use live::{LiveQuery, LiveQueryFormat, describe_differences};
pub use orphan::{Orphan, OrphanAction};
pub use package::Package;
pub use pending_action::{PendingAction, RestartReason, ServiceAction};
pub use programs::Programs;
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

use crate::base::shared::Shared;
use crate::secrets::secret::Secret;
use serde::de::{self, MapAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer, ser};
use serde_json::{Value, json};
use std::any::Any;

/// Invokes a macro with the playbook key, the `Kind` variant and the type of each generic kind.
/// Packages and sysctls are excluded because a step declares them as lists.
macro_rules! each_kind {
    ($then:ident) => {
        $then! {
            file File: $crate::playbook::resource::File,
            directory Directory: $crate::playbook::resource::Directory,
            download Download: $crate::playbook::resource::Download,
            apt_repository AptRepository: $crate::playbook::resource::AptRepository,
            block Block: $crate::playbook::resource::Block,
            link Link: $crate::playbook::resource::Link,
            user User: $crate::playbook::resource::User,
            group Group: $crate::playbook::resource::Group,
            unit Unit: $crate::playbook::resource::Unit,
            certificate Certificate: $crate::playbook::resource::Certificate,
            cluster_files ClusterFiles: $crate::playbook::resource::ClusterFiles,
            programs Programs: $crate::playbook::resource::Programs,
            command Command: $crate::playbook::resource::Command,
            assert Assert: $crate::playbook::resource::Assert,
            wait Wait: $crate::playbook::resource::Wait,
        }
    };
}
pub(crate) use each_kind;

macro_rules! kinds {
    ($($word:ident $kind:ident: $type:ty,)*) => {
        /// A resource of any kind. Hosts with equal resources share one value.
        #[derive(Debug, Clone)]
        pub enum Kind {
            Package(Shared<Package>),
            Sysctl(Shared<Sysctl>),
            $($kind(Shared<$type>),)*
            Component(Shared<ComponentKind>),
            /// An orphaned resource of any kind.
            Gone(Shared<Orphan>),
        }

        impl Kind {
            /// Returns the names of all resource kinds, as written in playbooks.
            pub fn words() -> Vec<&'static str> {
                let components = COMPONENT_KINDS.iter().map(|kind| kind.word);
                [$(stringify!($word),)*].into_iter().chain(components).chain(["package", "sysctl"]).collect()
            }

            pub fn word(&self) -> &'static str {
                match self {
                    Self::Package(_) => "package",
                    Self::Sysctl(_) => "sysctl",
                    $(Self::$kind(_) => stringify!($word),)*
                    Self::Component(one) => one.word,
                    Self::Gone(gone) => gone.kind.word(),
                }
            }

            pub fn manage(&self) -> &dyn ResourceKind {
                match self {
                    Self::Package(one) => &**one,
                    Self::Sysctl(one) => &**one,
                    $(Self::$kind(one) => &**one,)*
                    Self::Component(one) => &*one.resource,
                    Self::Gone(one) => &**one,
                }
            }

            pub fn manage_mut(&mut self) -> &mut dyn ResourceKind {
                match self {
                    Self::Package(one) => &mut **one,
                    Self::Sysctl(one) => &mut **one,
                    $(Self::$kind(one) => &mut **one,)*
                    Self::Component(one) => &mut *one.resource,
                    Self::Gone(one) => &mut **one,
                }
            }
        }

        /// A resource is stored as an object whose only key is the name of its kind.
        impl Serialize for Kind {
            fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                let word = self.word();
                match self {
                    Self::Package(one) => serializer.collect_map([(word, one)]),
                    Self::Sysctl(one) => serializer.collect_map([(word, one)]),
                    $(Self::$kind(one) => serializer.collect_map([(word, one)]),)*
                    Self::Component(one) => {
                        serializer.collect_map([(word, one.resource.to_json().map_err(ser::Error::custom)?)])
                    }
                    Self::Gone(_) => Err(ser::Error::custom("an orphaned resource cannot be stored")),
                }
            }
        }

        impl<'de> Visitor<'de> for KindVisitor {
            type Value = Kind;

            fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.write_str("one resource")
            }

            fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Kind, A::Error> {
                match map.next_key::<String>()?.unwrap_or_default().as_str() {
                    "package" => map.next_value().map(Kind::Package),
                    "sysctl" => map.next_value().map(Kind::Sysctl),
                    $(stringify!($word) => map.next_value().map(Kind::$kind),)*
                    word => {
                        let unknown = || de::Error::custom(format!("unknown resource kind `{word}`"));
                        let kind = KindDefinition::named(word).ok_or_else(unknown)?;
                        kind.read_json(map.next_value()?).map(Kind::Component).map_err(de::Error::custom)
                    }
                }
            }
        }
    };
}
each_kind!(kinds);

struct KindVisitor;

impl<'de> Deserialize<'de> for Kind {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(KindVisitor)
    }
}

impl Kind {
    /// Returns the resource if it is of the kind `T` of a component.
    pub fn downcast<T: ResourceKind + Any>(&self) -> Option<&T> {
        let Self::Component(one) = self else { return None };
        (&*one.resource as &dyn Any).downcast_ref()
    }

    pub fn downcast_mut<T: ResourceKind + Any>(&mut self) -> Option<&mut T> {
        // Mutable access copies a shared resource, so check the type first.
        self.downcast::<T>()?;
        let Self::Component(one) = self else { return None };
        (&mut *one.resource as &mut dyn Any).downcast_mut()
    }

    pub fn is<T: ResourceKind + Any>(&self) -> bool {
        self.downcast::<T>().is_some()
    }

    /// Returns the kind and name as they appear in a resource id, such as `file:/etc/hosts`.
    pub fn label(&self) -> String {
        format!("{}:{}", self.word(), self.manage().name())
    }

    /// Returns the path and the resolved content of a `block` resource or a text file.
    pub(crate) fn path_and_content(&self) -> Option<(&str, &Secret)> {
        match self {
            Self::File(file) if !file.base64 => Some((&file.path, file.text.as_ref()?)),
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
                let mut record = json!({ "path": file.path, "owner": file.owner, "group": file.group });
                if let Some(command) = &file.on_remove {
                    record["on_remove"] = json!(command);
                }
                if file.keep {
                    record["keep"] = json!(true);
                }
                Some(json!({ "file": record }))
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
