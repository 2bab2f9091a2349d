//! The list of resource kinds, from which `Kind` and the step syntax of playbooks are generated.

/// Invokes a macro with the playbook key, the `Kind` variant and the type of each kind. Packages
/// and sysctls are excluded because a step declares them as lists.
macro_rules! each_kind {
    ($then:ident) => {
        $then! {
            file File: $crate::resource::File,
            directory Directory: $crate::resource::Directory,
            download Download: $crate::resource::Download,
            apt_repository AptRepository: $crate::resource::AptRepository,
            block Block: $crate::resource::Block,
            link Link: $crate::resource::Link,
            user User: $crate::resource::User,
            group Group: $crate::resource::Group,
            unit Unit: $crate::resource::Unit,
            certificate Certificate: $crate::resource::Certificate,
            cluster_files ClusterFiles: $crate::resource::ClusterFiles,
            command Command: $crate::resource::Command,
            assert Assert: $crate::resource::Assert,
            wait Wait: $crate::resource::Wait,
            etcd_member EtcdMember: $crate::component::etcd::member::EtcdMember,
            etcd_members EtcdMembers: $crate::component::etcd::members::EtcdMembers,
            etcd_auth EtcdAuth: $crate::component::etcd::auth::EtcdAuth,
            etcd_password EtcdPassword: $crate::component::etcd::password::EtcdPassword,
            images Images: $crate::component::k3s::images::Images,
            manifest Manifest: $crate::component::k3s::manifest::Manifest,
            k3s_member K3sMember: $crate::component::k3s::member::K3sMember,
            k3s_members K3sMembers: $crate::component::k3s::members::K3sMembers,
            k3s_token K3sToken: $crate::component::k3s::token::K3sToken,
            nomad_job NomadJob: $crate::component::nomad::job::NomadJob,
            proxmox_container ProxmoxContainer: $crate::component::proxmox::container::ProxmoxContainer,
            patroni_config PatroniConfig: $crate::component::patroni::dynamic_config::PatroniConfig,
            patroni_restart PatroniRestart: $crate::component::patroni::restart::PatroniRestart,
            postgres_password PostgresPassword: $crate::component::postgres::password::PostgresPassword,
            postgres_user PostgresUser: $crate::component::postgres::user::PostgresUser,
            postgres_database PostgresDatabase: $crate::component::postgres::database::PostgresDatabase,
            postgres_extension PostgresExtension: $crate::component::postgres::extension::PostgresExtension,
            postgres_extension_files PostgresExtensionFiles: $crate::component::postgres::extension_files::PostgresExtensionFiles,
            postgres_schema PostgresSchema: $crate::component::postgres::schema::PostgresSchema,
            postgres_setting PostgresSetting: $crate::component::postgres::session_default::SessionDefault,
            postgres_grant PostgresGrant: $crate::component::postgres::grant::PostgresGrant,
            postgres_runtime_config PostgresRuntimeConfig: $crate::component::postgres::runtime_config::PostgresRuntimeConfig,
            postgres_role_audit PostgresRoleAudit: $crate::component::postgres::role_audit::PostgresRoleAudit,
        }
    };
}
pub(crate) use each_kind;
