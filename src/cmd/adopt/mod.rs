//! The `adopt` command, which takes over an unmanaged Patroni cluster or a standalone server.
//!
//! It applies everything that can coexist with the old installation, seeds the new etcd, hands PostgreSQL
//! to the new Patroni, and ends with a full apply. Only a standalone server restarts.

pub(crate) mod args;

use std::time::Duration;

use serde_json::{Value, json};

use super::{apply, consent};
use crate::base::printed_command::HACLUSTER;
use crate::cmd::apply::args::ApplyArgs;
use crate::cmd::runtime::block_on;
use crate::component::patroni::dynamic_config::PatroniConfig;
use crate::component::patroni::operations::adopt;
use crate::component::patroni::operations::existing_cluster::ExistingCluster;
use crate::component::patroni::operations::standalone::server::StandaloneServer;
use crate::connection::checkout::UnlistedPolicy;
use crate::connection::connect;
use crate::connection::unlocked_hosts::UnlockedHosts;
use crate::facts::Facts;
use crate::facts::services::postgres::PostgresServer;
use crate::health;
use crate::inventory::Inventory;
use crate::pipeline::ownership;
use crate::pipeline::snapshot::SnapshotOptions;
use crate::plan::graph::Graph;
use crate::project::cluster::Cluster;
use crate::project::options::{AllowArgs, Globals, SelectArgs};
use crate::project::secrets_access::SecretsAccess;
use crate::report::error::{Exit, Failure, Reason};
use crate::report::ui::Ui;
use crate::secrets::secret::Secret;
use crate::secrets::{Secrets, scram};
use crate::workspace::Workspace;

/// The step that overwrites the old Patroni's configuration.
const SETTINGS_STEP: &str = "patroni/settings";
/// The step that starts the new Patroni.
const SERVICE_STEP: &str = "patroni/service";
/// The roles that replicas connect as, with the names of their secrets.
const REPLICATION_ROLES: [(&str, &str); 2] =
    [("replicator", "postgres.replication"), ("rewind_user", "postgres.rewind")];
const SUPERUSER_SECRET: &str = "postgres.superuser";
const COMMAND_TIMEOUT: Duration = Duration::from_mins(2);

pub(super) fn run(ui: &Ui, globals: &Globals, confirm: Option<&str>) -> Result<Exit, Failure> {
    let workspace = Workspace::load(globals, SecretsAccess::Required)?;
    crate::workspace::checks::overrides::check(&workspace)?;
    crate::workspace::checks::version_pins::check_locked(&workspace, &workspace.resources)?;
    let standalone = block_on(async {
        StandaloneServer::find(&connect_for_adoption(ui, &workspace).await?, &workspace).await
    })??;
    let exit = match standalone {
        Some(server) => adopt_standalone(ui, globals, workspace, &server, confirm)?,
        None => adopt_cluster(ui, globals, workspace, confirm)?,
    };
    if exit != Exit::Clean {
        return Ok(exit);
    }
    ui.print_success("PostgreSQL now runs under the Patroni that hacluster manages.\n")?;
    apply::run(ui, globals, &apply_args(SelectArgs::default()))
}

fn adopt_standalone(
    ui: &Ui,
    globals: &Globals,
    mut workspace: Workspace,
    server: &StandaloneServer,
    confirm: Option<&str>,
) -> Result<Exit, Failure> {
    server
        .check(&workspace, require_secrets(&workspace)?.get(SUPERUSER_SECRET).ok_or_else(missing_secrets)?)?;
    let config = dynamic_config(&workspace)?;
    ui.print(&server.describe_adoption(&config["postgresql"]["parameters"]))?;
    ui.print(&describe_access_rules(&config))?;
    consent::confirm_cluster_name(ui, workspace.name(), confirm)?;
    let coexisting = SelectArgs { exclude: vec![SETTINGS_STEP.to_owned()], ..SelectArgs::default() };
    let exit = apply_selected(ui, &mut workspace, coexisting)?;
    if exit != Exit::Clean {
        return Ok(exit);
    }
    let mut workspace = Workspace::load(globals, SecretsAccess::Required)?;
    block_on(async {
        let hosts = connect_for_adoption(ui, &workspace).await?;
        server.check_replicas(&hosts, &workspace).await?;
        let roles = [&REPLICATION_ROLES[..], &[("postgres", SUPERUSER_SECRET)]].concat();
        register_primary(&hosts, &workspace, &server.host, &roles, &config).await?;
        // Patroni is about to get its configuration, and a reboot must not start it next to Debian's service.
        hosts.run_checked(&server.host, "systemctl -q disable patroni.service", COMMAND_TIMEOUT).await
    })??;
    let configuration = SelectArgs { exclude: vec![SERVICE_STEP.to_owned()], ..SelectArgs::default() };
    let exit = apply_selected(ui, &mut workspace, configuration)?;
    if exit == Exit::Clean {
        ui.note(&format!("Restarting PostgreSQL on {} under Patroni.", server.host));
        block_on(async { server.take_over(&connect_for_adoption(ui, &workspace).await?).await })??;
    }
    Ok(exit)
}

fn adopt_cluster(
    ui: &Ui,
    globals: &Globals,
    mut workspace: Workspace,
    confirm: Option<&str>,
) -> Result<Exit, Failure> {
    let existing = block_on(async {
        ExistingCluster::inspect(&connect_for_adoption(ui, &workspace).await?, &workspace).await
    })??;
    ui.print(&existing.describe_adoption())?;
    ui.print(&describe_access_rules(&dynamic_config(&workspace)?))?;
    consent::confirm_cluster_name(ui, workspace.name(), confirm)?;
    // First apply everything that can coexist with the old Patroni.
    // These steps conflict with the old Patroni, or affect its etcd.
    workspace.resources.retain(|resource| {
        !resource.is_step("patroni", "no-unmanaged-patroni") && !resource.is_step("etcd", "mask-debian-unit")
    });
    workspace.graph = Graph::build(&workspace.resources, &workspace.playbooks)?;
    let coexisting = SelectArgs { exclude: vec![SETTINGS_STEP.to_owned()], ..SelectArgs::default() };
    let exit = apply_selected(ui, &mut workspace, coexisting)?;
    if exit != Exit::Clean {
        return Ok(exit);
    }
    let mut workspace = Workspace::load(globals, SecretsAccess::Required)?;
    block_on(replace_patroni(ui, &workspace, &existing))??;
    // Reload the workspace, because the superuser password may have been added to the secrets.
    workspace = Workspace::load(globals, SecretsAccess::Required)?;
    let exit = apply_selected(
        ui,
        &mut workspace,
        SelectArgs { target: vec![SERVICE_STEP.to_owned()], ..SelectArgs::default() },
    )?;
    if exit != Exit::Clean {
        return Ok(exit);
    }
    block_on(resume_failover(ui, &workspace, &existing.leader))??;
    Ok(Exit::Clean)
}

/// Lists the new `pg_hba.conf`, whose default rules can admit clients that the old file did not.
fn describe_access_rules(config: &Value) -> String {
    let rules = config["postgresql"]["pg_hba"].as_array().into_iter().flatten().filter_map(Value::as_str);
    rules.fold("pg_hba.conf will have only these rules:\n".to_owned(), |text, rule| text + "  " + rule + "\n")
}

fn apply_args(select: SelectArgs) -> ApplyArgs {
    let allow = AllowArgs { adopt: vec!["all".to_owned()], ..AllowArgs::default() };
    ApplyArgs { auto_approve: true, no_diff: true, allow, select, ..ApplyArgs::for_command("adopt") }
}

/// Applies the selected resources, overwriting files of the old installation.
fn apply_selected(ui: &Ui, workspace: &mut Workspace, select: SelectArgs) -> Result<Exit, Failure> {
    let args = apply_args(select);
    let allowed = ownership::plan_permissions(&args.allow);
    ownership::mark_adopted(workspace, &allowed.adopt)?;
    let options = SnapshotOptions { diff: false, allowed, selection: workspace.select(&args.select)? };
    block_on(apply::plan_and_apply(ui, workspace, &args, options, None, &|_| Ok(())))?
}

/// Registers the existing data in the new etcd, and stops the old Patroni.
async fn replace_patroni(ui: &Ui, workspace: &Workspace, existing: &ExistingCluster) -> Result<(), Failure> {
    let (leader, port) = (&existing.leader, workspace.inventory.postgres.port);
    let hosts = connect_for_adoption(ui, workspace).await?;
    let kept = hosts.run_checked(leader, &adopt::password_script(), COMMAND_TIMEOUT).await?;
    store_superuser_password(workspace, kept.trim_end_matches('\n'))?;
    let mut config = dynamic_config(workspace)?;
    config["pause"] = true.into();
    register_primary(&hosts, workspace, leader, &REPLICATION_ROLES, &config).await?;
    existing.stop_patroni(&hosts, port).await
}

/// Sets up `roles` on the existing primary, and stores its identity and `config` in the new etcd, so that no
/// member creates an empty cluster.
async fn register_primary(
    hosts: &UnlockedHosts,
    workspace: &Workspace,
    primary: &str,
    roles: &[(&'static str, &str)],
    config: &Value,
) -> Result<(), Failure> {
    let secrets = require_secrets(workspace)?;
    let create_roles =
        adopt::create_roles_script(&server(&workspace.inventory), &role_verifiers(secrets, roles)?);
    hosts.run_checked(primary, create_roles.expose(), COMMAND_TIMEOUT).await?;
    let seed = adopt::seed_script(
        workspace.inventory.postgres.port,
        &dcs_config(workspace, secrets, primary),
        config,
    );
    hosts.run_checked(primary, &seed, COMMAND_TIMEOUT).await.map(drop)
}

fn require_secrets(workspace: &Workspace) -> Result<&Secrets, Failure> {
    workspace.secrets.as_deref().ok_or_else(missing_secrets)
}

fn missing_secrets() -> Failure {
    Failure::new(Reason::Secrets, "the cluster's secrets are not available")
}

/// Connects to all hosts. The connections close when the async runtime that opened them ends.
async fn connect_for_adoption(ui: &Ui, workspace: &Workspace) -> Result<UnlockedHosts, Failure> {
    let (reached, _) =
        connect::connect_and_observe_all(ui, workspace, &health::group_needs(workspace)).await?;
    // A member that is not adopted yet may have another name and address than its node.
    UnlockedHosts::new(ui, workspace, reached.ok, "adopt", UnlistedPolicy::Warn).await
}

/// Resumes Patroni's automatic failover at the end of the adoption.
async fn resume_failover(ui: &Ui, workspace: &Workspace, leader: &str) -> Result<(), Failure> {
    let resume = "patronictl -c /etc/patroni/config.yml resume --wait";
    let output =
        connect_for_adoption(ui, workspace).await?.run_checked(leader, resume, COMMAND_TIMEOUT).await?;
    // patronictl exits with status 0 if Patroni rejects the request.
    match output.lines().find(|line| line.starts_with("Failed")) {
        Some(cause) => Err(Failure::new(Reason::Host, format!("cannot enable failover: {cause}"))
            .hint(format!("run `{HACLUSTER} maintenance off`"))),
        None => Ok(()),
    }
}

/// Stores the existing superuser password, because applications may log in with it.
fn store_superuser_password(workspace: &Workspace, password: &str) -> Result<(), Failure> {
    if scram::check_password(password).is_err() {
        return Ok(());
    }
    let _lock = workspace.store.lock()?;
    let secrets = workspace.store.load()?;
    let kept = secrets.map(|secrets| secrets.set(SUPERUSER_SECRET, Secret::new(password)));
    Ok(kept.map_or(Ok(()), |kept| workspace.store.replace(&kept))?)
}

fn server(inventory: &Inventory) -> PostgresServer {
    let postgres = &inventory.postgres;
    let psql = format!("/usr/lib/postgresql/{}/bin/psql", postgres.version);
    PostgresServer { psql, port: postgres.port.to_string() }
}

/// Returns each role with the SCRAM verifier of its secret.
fn role_verifiers(
    secrets: &Secrets,
    roles: &[(&'static str, &str)],
) -> Result<Vec<(&'static str, String)>, Failure> {
    let role = |(name, secret): (&'static str, &str)| {
        let password = secrets.get(secret)?;
        let verifier = scram::desired_verifier(password, name, &secrets.authority.key_pem, None).ok()?;
        Some((name, verifier.expose().to_owned()))
    };
    roles.iter().copied().map(role).collect::<Option<_>>().ok_or_else(|| {
        Failure::new(Reason::Secrets, "the superuser, replication or rewind password is missing or invalid")
    })
}

/// Returns the Patroni configuration for connecting to etcd.
fn dcs_config(cluster: &Cluster, secrets: &Secrets, leader: &str) -> Value {
    json!({
        "scope": cluster.name(), "namespace": "/hac/", "name": leader, "ttl": 30, "loop_wait": 10, "retry_timeout": 10,
        "etcd3": {
            "hosts": cluster.inventory.context()["computed"]["etcd_endpoints"], "protocol": "https",
            "cacert": "/etc/patroni/tls/ca.crt", "cert": "/etc/patroni/tls/patroni.crt",
            "key": "/etc/patroni/tls/patroni.key", "username": "patroni",
            "password": secrets.get("etcd.patroni").map(Secret::expose),
        },
    })
}

/// Renders Patroni's dynamic configuration, which is stored in etcd.
fn dynamic_config(workspace: &Workspace) -> Result<Value, Failure> {
    let text = workspace.resources.iter().find_map(|resource| {
        let config = resource.kind.downcast::<PatroniConfig>()?;
        resource.render(&workspace.renderer, &config.template, &Facts::default()).ok()
    });
    let config = text.and_then(|text| serde_json::from_str(&text).ok());
    config.ok_or_else(|| Failure::new(Reason::Internal, "cannot render Patroni's dynamic configuration"))
}
