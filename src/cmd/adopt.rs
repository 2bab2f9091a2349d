//! Owns `adopt`: a Patroni that somebody else set up makes room for hacluster's, and `PostgreSQL`
//! goes on. Must not know how a host does its part.

use std::time::Duration;

use serde_json::{Value, json};

use super::existing_cluster::{ExistingCluster, connect_for_adoption};
use super::reading::SnapshotOptions;
use super::unlock::SecretsAccess;
use super::world::World;
use super::{apply, block_on, consent, ownership};
use crate::cli::{AllowArgs, ApplyArgs, Globals, SelectArgs};
use crate::component::patroni::adopt;
use crate::component::postgres::facts::PostgresServer;
use crate::error::{Exit, Failure, Reason};
use crate::facts::{Facts, HashCachePolicy};
use crate::graph::Graph;
use crate::report::ui::Ui;
use crate::resource::Kind;
use crate::scram;
use crate::secret::Secret;
use crate::secrets::Secrets;

/// What the former Patroni stands on, or is told of.
/// A copy of the playbook from an earlier release has the assertion under its former name.
const LATER: [&str; 3] = ["assert:no-unmanaged-patroni", "assert:no other Patroni", "unit:etcd.service"];
/// The step that replaces its settings.
const SETTINGS: &str = "patroni/settings";
/// The step that starts ours.
const SERVICE: &str = "patroni/service";
const SHORT: Duration = Duration::from_mins(2);

pub(super) fn run(ui: &Ui, globals: &Globals, confirm: Option<&str>) -> Result<Exit, Failure> {
    let mut world = World::load(globals, SecretsAccess::Required)?;
    super::overrides::check(&world)?;
    let former = block_on(ExistingCluster::inspect(ui, &world))??;
    ui.print(&former.describe_adoption())?;
    consent::confirm_cluster_name(ui, world.name(), confirm)?;
    // All that can be there beside the former one.
    world.resources.retain(|resource| !LATER.iter().any(|id| resource.id.ends_with(id)));
    world.graph = Graph::build(&world.resources, &world.playbooks)?;
    let beside = SelectArgs { exclude: vec![SETTINGS.to_owned()], ..SelectArgs::default() };
    let exit = part(ui, &mut world, beside)?;
    if exit != Exit::Clean {
        return Ok(exit);
    }
    let mut world = World::load(globals, SecretsAccess::Required)?;
    block_on(replace(ui, &world, &former))??;
    // It may have kept a password for us.
    world = World::load(globals, SecretsAccess::Required)?;
    let exit =
        part(ui, &mut world, SelectArgs { target: vec![SERVICE.to_owned()], ..SelectArgs::default() })?;
    if exit != Exit::Clean {
        return Ok(exit);
    }
    block_on(resume(ui, &world, &former.leader))??;
    ui.print_success("hacluster's Patroni looks after PostgreSQL now.\n")?;
    apply::run(ui, globals, &arguments(SelectArgs::default()))
}

fn arguments(select: SelectArgs) -> ApplyArgs {
    let allow = AllowArgs { adopt: vec!["all".to_owned()], ..AllowArgs::default() };
    ApplyArgs { auto_approve: true, no_diff: true, allow, select, ..ApplyArgs::default() }
}

/// Carries out a part of the plan, over what the former one left there.
fn part(ui: &Ui, world: &mut World, select: SelectArgs) -> Result<Exit, Failure> {
    let args = arguments(select);
    let allowed = ownership::plan_permissions(&args.allow);
    ownership::mark_adopted(world, &allowed.adopt)?;
    let asked = SnapshotOptions {
        diff: false,
        trusted: HashCachePolicy::Downloads,
        allowed,
        selection: world.select(&args.select)?,
    };
    block_on(apply::whole(ui, world, &args, asked, None, &|_| Ok(())))?
}

/// The new etcd learns of the data, and the former Patroni leaves.
async fn replace(ui: &Ui, world: &World, former: &ExistingCluster) -> Result<(), Failure> {
    let lacking = || Failure::new(Reason::Secrets, "the cluster's secrets are not there");
    let secrets = world.secrets.as_deref().ok_or_else(lacking)?;
    let (leader, port) = (&former.leader, world.inventory.postgres.port);
    let hosts = connect_for_adoption(ui, world).await?;
    let kept = hosts.run(leader, &adopt::password_script(), SHORT).await?;
    keep(world, kept.trim_end_matches('\n'))?;
    hosts.run(leader, adopt::create_roles_script(&server(world), &roles(secrets)?).expose(), SHORT).await?;
    hosts
        .run(leader, &adopt::seed_script(port, &dcs(world, secrets, leader), &config(world)?), SHORT)
        .await?;
    former.stop_patroni(&hosts, port).await
}

/// Others may take over again.
async fn resume(ui: &Ui, world: &World, leader: &str) -> Result<(), Failure> {
    let resume = "patronictl -c /etc/patroni/config.yml resume --wait";
    connect_for_adoption(ui, world).await?.run(leader, resume, SHORT).await.map(drop)
}

/// Applications may log in as the superuser: its password stays.
fn keep(world: &World, password: &str) -> Result<(), Failure> {
    if scram::check_password(password).is_err() {
        return Ok(());
    }
    let _held = world.store.lock()?;
    let secrets = world.store.load()?;
    let kept = secrets.map(|secrets| secrets.set("postgres.superuser", Secret::new(password)));
    Ok(kept.map_or(Ok(()), |kept| world.store.replace(&kept))?)
}

fn server(world: &World) -> PostgresServer {
    let postgres = &world.inventory.postgres;
    let psql = format!("/usr/lib/postgresql/{}/bin/psql", postgres.version);
    PostgresServer { psql, port: postgres.port.to_string() }
}

/// Those that standbys log in as, with their verifiers.
fn roles(secrets: &Secrets) -> Result<Vec<(&'static str, String)>, Failure> {
    let role = |(name, secret): (&'static str, &str)| {
        let password = secrets.get(secret)?;
        let verifier = scram::desired_verifier(password, name, &secrets.authority.key_pem, None).ok()?;
        Some((name, verifier.expose().to_owned()))
    };
    let all = [("replicator", "postgres.replication"), ("rewind_user", "postgres.rewind")].map(role);
    all.into_iter()
        .collect::<Option<_>>()
        .ok_or_else(|| Failure::new(Reason::Secrets, "its passwords cannot be used"))
}

/// How Patroni reaches etcd.
fn dcs(world: &World, secrets: &Secrets, leader: &str) -> Value {
    json!({
        "scope": world.name(), "namespace": "/hac/", "name": leader, "ttl": 30, "loop_wait": 10, "retry_timeout": 10,
        "etcd3": {
            "hosts": world.inventory.context()["computed"]["etcd_endpoints"], "protocol": "https",
            "cacert": "/etc/patroni/tls/ca.crt", "cert": "/etc/patroni/tls/patroni.crt",
            "key": "/etc/patroni/tls/patroni.key", "username": "patroni",
            "password": secrets.get("etcd.patroni").map(Secret::expose),
        },
    })
}

/// What it keeps there.
fn config(world: &World) -> Result<Value, Failure> {
    let text = world.resources.iter().find_map(|resource| match &resource.kind {
        Kind::PatroniConfig(config) => {
            resource.render(&world.renderer, &config.template, &Facts::default()).ok()
        }
        _ => None,
    });
    let config = text.and_then(|text| serde_json::from_str(&text).ok());
    config.ok_or_else(|| Failure::new(Reason::Internal, "the settings of the cluster cannot be rendered"))
}
