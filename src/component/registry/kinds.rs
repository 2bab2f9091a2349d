//! The resource kinds of the products, by playbook key.

use crate::component::{etcd, k3s, nomad, patroni, postgres, proxmox};
use crate::playbook::resource::KindDefinition;

pub(super) const KINDS: &[KindDefinition] = &[
    KindDefinition::new::<etcd::member::EtcdMember>("etcd_member"),
    KindDefinition::new::<etcd::members::EtcdMembers>("etcd_members"),
    KindDefinition::new::<etcd::auth::EtcdAuth>("etcd_auth"),
    KindDefinition::new::<etcd::password::EtcdPassword>("etcd_password"),
    KindDefinition::new::<k3s::images::Images>("images"),
    KindDefinition::new::<k3s::manifest::Manifest>("manifest"),
    KindDefinition::new::<k3s::member::K3sMember>("k3s_member"),
    KindDefinition::new::<k3s::members::K3sMembers>("k3s_members"),
    KindDefinition::new::<k3s::token::K3sToken>("k3s_token"),
    KindDefinition::new::<nomad::job::NomadJob>("nomad_job"),
    KindDefinition::new::<proxmox::container::ProxmoxContainer>("proxmox_container"),
    KindDefinition::new::<patroni::dynamic_config::PatroniConfig>("patroni_config"),
    KindDefinition::new::<patroni::restart::PatroniRestart>("patroni_restart"),
    KindDefinition::new::<postgres::password::PostgresPassword>("postgres_password"),
    KindDefinition::new::<postgres::user::PostgresUser>("postgres_user"),
    KindDefinition::new::<postgres::database::PostgresDatabase>("postgres_database"),
    KindDefinition::new::<postgres::extension::PostgresExtension>("postgres_extension"),
    KindDefinition::new::<postgres::extension_files::PostgresExtensionFiles>("postgres_extension_files"),
    KindDefinition::new::<postgres::schema::PostgresSchema>("postgres_schema"),
    KindDefinition::new::<postgres::session_default::SessionDefault>("postgres_setting"),
    KindDefinition::new::<postgres::grant::PostgresGrant>("postgres_grant"),
    KindDefinition::new::<postgres::runtime_config::PostgresRuntimeConfig>("postgres_runtime_config"),
    KindDefinition::new::<postgres::role_audit::PostgresRoleAudit>("postgres_role_audit"),
];
