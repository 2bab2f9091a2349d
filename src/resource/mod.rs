//! Owns what one host must hold: the list of kinds, a row and a file each. Must not know
//! how a script reaches a host, nor in which order.

mod assert;
mod block;
mod certificate;
pub(crate) mod change;
mod cluster_files;
mod command;
mod directory;
mod download;
pub(crate) mod file;
mod gone;
mod group;
mod joint;
mod link;
mod live;
mod manage;
mod package;
pub mod paths;
mod resolve;
pub(crate) mod retire;
mod script;
mod sysctl;
mod unit;
mod unit_change;
mod unit_live;
mod unit_retire;
mod unit_state;
pub(crate) mod update;
mod user;
mod wait;
pub(crate) mod way_back;

pub use crate::component::etcd::auth::EtcdAuth;
pub use crate::component::etcd::member::EtcdMember;
pub use crate::component::etcd::members::EtcdMembers;
pub use crate::component::etcd::password::EtcdPassword;
pub use crate::component::k3s::images::{ARCHITECTURES, Images, archive};
pub use crate::component::k3s::manifest::Manifest;
pub use crate::component::k3s::member::K3sMember;
pub use crate::component::k3s::members::K3sMembers;
pub use crate::component::k3s::token::K3sToken;
pub use crate::component::patroni::config::PatroniConfig;
pub use crate::component::patroni::restart::PatroniRestart;
pub use crate::component::postgres::database::PostgresDatabase;
pub use crate::component::postgres::extension::PostgresExtension;
pub use crate::component::postgres::grant::PostgresGrant;
pub use crate::component::postgres::in_force::PostgresInForce;
pub use crate::component::postgres::password::PostgresPassword;
pub use crate::component::postgres::powers::PostgresPowers;
pub use crate::component::postgres::restart_settings::{binding_default, needs_restart};
pub use crate::component::postgres::user::PostgresUser;
pub use assert::Assert;
pub use block::Block;
pub use certificate::Certificate;
pub use change::{Change, Field, Fields, Have, Part, owed, owed_for, sealed};
pub use cluster_files::ClusterFiles;
pub use command::Command;
pub use directory::Directory;
pub use download::{Download, Pinned};
pub use file::File;
pub(crate) use file::sha256;
pub use gone::{Fate, Gone};
pub use group::Group;
pub use joint::Joint;
pub use link::Link;
pub use live::{Form, Live, differences};
pub use manage::{Manage, Packed, Prerequisite};
pub use package::Package;
pub use resolve::{ResolveError, Resolver};
pub use retire::{Removal, Retire, Turn};
pub use script::{PRELUDE, Script};
pub use sysctl::Sysctl;
pub use unit::Unit;
pub use unit_live::{IN_FORCE, LIVE, READ, runs_otherwise};
pub use unit_state::{OnChange, State};
pub use user::User;
pub use wait::Wait;
pub use way_back::{Cure, Standing, Trial, Unproved};

use crate::secret::Secret;
use crate::shared::Shared;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// Hands all kinds to a macro: the word in a playbook and the type. A step has lists of
/// packages and sysctls, so those two stand apart.
macro_rules! each_kind {
    ($then:ident) => {
        $then! {
            file File,
            directory Directory,
            download Download,
            block Block,
            link Link,
            user User,
            group Group,
            unit Unit,
            certificate Certificate,
            cluster_files ClusterFiles,
            command Command,
            assert Assert,
            wait Wait,
            etcd_member EtcdMember,
            etcd_members EtcdMembers,
            etcd_auth EtcdAuth,
            etcd_password EtcdPassword,
            images Images,
            manifest Manifest,
            k3s_member K3sMember,
            k3s_members K3sMembers,
            k3s_token K3sToken,
            patroni_config PatroniConfig,
            patroni_restart PatroniRestart,
            postgres_password PostgresPassword,
            postgres_user PostgresUser,
            postgres_database PostgresDatabase,
            postgres_extension PostgresExtension,
            postgres_grant PostgresGrant,
            postgres_in_force PostgresInForce,
            postgres_powers PostgresPowers,
        }
    };
}
pub(crate) use each_kind;

macro_rules! kinds {
    ($($word:ident $kind:ident,)*) => {
        /// One resource of one kind; hosts that have it alike share it.
        #[derive(Debug, Clone, Serialize, Deserialize)]
        #[serde(rename_all = "snake_case")]
        pub enum Kind {
            Package(Shared<Package>),
            Sysctl(Shared<Sysctl>),
            $($kind(Shared<$kind>),)*
            /// What is no more asked for, of any kind.
            #[serde(skip)]
            Gone(Shared<Gone>),
        }

        impl Kind {
            /// As playbooks write them.
            pub const WORDS: &[&str] = &[$(stringify!($word),)* "package", "sysctl"];

            pub fn word(&self) -> &'static str {
                match self {
                    Self::Package(_) => "package",
                    Self::Sysctl(_) => "sysctl",
                    $(Self::$kind(_) => stringify!($word),)*
                    Self::Gone(gone) => gone.kind.word(),
                }
            }

            pub fn manage(&self) -> &dyn Manage {
                match self {
                    Self::Package(one) => &**one,
                    Self::Sysctl(one) => &**one,
                    $(Self::$kind(one) => &**one,)*
                    Self::Gone(one) => &**one,
                }
            }

            pub fn manage_mut(&mut self) -> &mut dyn Manage {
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
    /// Kind and name as they stand in a resource's id: `file:/etc/hosts`.
    pub fn label(&self) -> String {
        format!("{}:{}", self.word(), self.manage().name())
    }

    /// A path and the text that is to be there, whole or as a part.
    pub(crate) fn text(&self) -> Option<(&str, &Secret)> {
        match self {
            Self::File(file) => Some((&file.path, file.text.as_ref()?)),
            Self::Block(block) => Some((&block.path, block.text.as_ref()?)),
            _ => None,
        }
    }

    /// What a ledger must hold to undo it without its step; `None` for what nothing can
    /// undo. No content of a file: it may hold secrets.
    pub fn undo(&self) -> Option<Value> {
        match self {
            Self::File(file) => {
                Some(json!({ "file": { "path": file.path, "owner": file.owner, "group": file.group } }))
            }
            Self::Block(block) => Some(json!({ "block": { "path": block.path } })),
            // Its objects are written down in the cluster.
            Self::Manifest(manifest) => Some(json!({ "manifest": { "name": manifest.name } })),
            Self::Gone(_) => None,
            _ if self.manage().removal() == Removal::Never => None,
            _ => serde_json::to_value(self).ok(),
        }
    }
}

#[cfg(test)]
mod tests;
