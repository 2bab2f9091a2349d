//! Owns `upgrade`: PostgreSQL's data for another major version. Must not know how `apply` then
//! starts it.

use std::time::{Duration, Instant};

use futures_util::future::try_join_all;
use serde_json::Value;

use super::members::PostgresMembers;
use super::unlock::SecretsAccess;
use super::world::World;
use super::{apply, block_on, consent, reach, status};
use crate::cli::{ApplyArgs, Globals, UpgradeArgs};
use crate::component::patroni::facts::PatroniFact;
use crate::component::postgres::upgrade::{UpgradeMode, upgrade_script};
use crate::error::{Exit, Failure, Reason};
use crate::exec::LockedHosts;
use crate::group::GroupId;
use crate::report::ui::Ui;
use crate::resource::{Kind, Package};
use crate::shell::words;

/// Packages over a slow line, or terabytes of data.
const LONG: Duration = Duration::from_hours(48);
/// A component with a PostgreSQL that Patroni does not run.
const ALONE: &str = "timescaledb";
/// Statistics do not come along: queries are slow until they are there.
const AFTERWARDS: &str = "systemctl reset-failed hacluster-analyze 2>/dev/null\n\
    systemd-run -q --collect --unit=hacluster-analyze --uid=postgres --working-directory=/ vacuumdb --all --analyze-in-stages\n";

pub(super) fn run(ui: &Ui, globals: &Globals, args: &UpgradeArgs) -> Result<Exit, Failure> {
    let world = World::load(globals, SecretsAccess::Required)?;
    super::overrides::check(&world)?;
    if !block_on(take_over(ui, &world, args))?? {
        return Ok(Exit::Clean);
    }
    let all = ApplyArgs { auto_approve: true, no_diff: true, ..ApplyArgs::default() };
    let exit = apply::run(ui, globals, &all)?;
    if exit == Exit::Clean {
        block_on(afterwards(ui, &world))??;
    }
    Ok(exit)
}

/// Whether there is new data now, for which `apply` has to start the new version.
async fn take_over(ui: &Ui, world: &World, args: &UpgradeArgs) -> Result<bool, Failure> {
    let (reached, observed) = reach::connect_and_observe_all(ui, world, &status::group_needs(world)).await?;
    let wanted = *world.inventory.postgres.version;
    let members: Vec<&str> =
        world.hosts.iter().filter(|host| host.has("patroni")).map(|host| host.name.as_str()).collect();
    if let Some(away) = members.iter().find(|name| !reached.ok.contains_key(**name)) {
        let message = format!("{away} does not answer, and all members have to take part");
        return Err(Failure::new(Reason::Unreachable, message));
    }
    let none = || {
        Failure::new(Reason::Unsafe, "nobody leads PostgreSQL now")
            .hint("`hacluster status` shows the members")
    };
    let first = GroupId::PATRONI.leader_host(&observed.view).ok_or_else(none)?;
    let patroni = observed.facts.get(&first).and_then(|facts| facts.services.patroni.as_ref()?.present());
    let now = patroni.and_then(PatroniFact::major_version).ok_or_else(none)?;
    if now == wanted {
        ui.print_success(&format!("PostgreSQL {now} runs already.\n"))?;
        return Ok(false);
    }
    if now > wanted {
        let message = format!("the data is of PostgreSQL {now}, and {wanted} cannot read it");
        return Err(
            Failure::new(Reason::Unsafe, message).hint(format!("write version = {now} in [postgres]"))
        );
    }
    if let Some(failure) = moves_too(world, now) {
        return Err(failure);
    }
    let hosts = LockedHosts::lock(&reached.ok, "upgrade").await.map_err(apply::failure)?;
    let others = members.iter().filter(|name| **name != first).map(|name| (*name).to_owned()).collect();
    let members = PostgresMembers {
        ui,
        hosts,
        primary: first,
        replicas: others,
        rest_port: world.inventory.postgres.rest_port,
    };
    let from_to = format!("PostgreSQL {now} -> {wanted}");
    Upgrade { world, members, from_to, context: world.inventory.context() }.run(args).await
}

/// Data that is not taken over stays with its version, and the file has to say so.
fn moves_too(world: &World, now: u32) -> Option<Failure> {
    let host = world.hosts.iter().find(|host| host.has(ALONE))?;
    if world.inventory.written(&format!("{ALONE}.version")).is_some() {
        return None;
    }
    let message = format!("{ALONE} on {} has data of its own, which stays with PostgreSQL {now}", host.name);
    Some(Failure::new(Reason::Unsafe, message).hint(format!("write version = {now} in [{ALONE}]")))
}

struct Upgrade<'a> {
    world: &'a World,
    members: PostgresMembers<'a>,
    from_to: String,
    /// What templates know.
    context: Value,
}

impl Upgrade<'_> {
    async fn run(&self, args: &UpgradeArgs) -> Result<bool, Failure> {
        let (ui, first, started) = (self.members.ui, &self.members.primary, Instant::now());
        let untouched =
            |failure: Failure| failure.hint("PostgreSQL runs as before, and its data is untouched");
        self.install().await.map_err(untouched)?;
        self.data(UpgradeMode::Check).await.map_err(untouched)?;
        self.members.report_done(&format!("{}: the data fits", self.from_to), started)?;
        if args.check {
            return Ok(false);
        }
        ui.print(&format!(
            "\nNobody can read or write while {first} copies its data and the others copy it from there.\n\
             The old data stays on every host. All else that `hacluster plan` shows is done, too.\n"
        ))?;
        consent::confirm_cluster_name(ui, self.world.name(), args.confirm.as_deref())?;
        let started = Instant::now();
        self.members.stop().await?;
        if let Err(failure) = self.data(UpgradeMode::Upgrade).await {
            self.members.start("true").await?;
            return Err(failure.hint("the old version runs again, with all its data"));
        }
        self.members.report_done(&format!("{}: the data is taken over", self.from_to), started)?;
        self.tell_repository().await;
        Ok(true)
    }

    /// Backups of the old version stay, and PostgreSQL may hand over what is of the new one. It
    /// has to start in any case.
    async fn tell_repository(&self) {
        let words = words([self.world.name(), &self.members.primary, self.folder()]);
        let script = format!(
            "[ ! -x /etc/pgbackrest/backup ] || runuser -u postgres -- /etc/pgbackrest/backup upgraded {words}"
        );
        for host in &self.world.hosts {
            if let Err(failure) = self.on(host.name.clone(), script.clone()).await {
                let message = failure.message;
                self.members.ui.print_error(&format!(
                    "{message}\nThere are no backups until you run this there: {script}"
                ));
            }
        }
    }

    fn folder(&self) -> &str {
        self.context["postgres"]["data"].as_str().unwrap_or_default()
    }

    /// The new programs come beside the old ones.
    async fn install(&self) -> Result<(), Failure> {
        let members = self.members.replicas.iter().chain([&self.members.primary]);
        let proxy = self.world.inventory.network.proxy.as_deref();
        let install = |host: &String| {
            let of =
                self.world.resources.iter().filter(|resource| {
                    resource.playbook == "postgres" && resource.host() == Some(host.as_str())
                });
            let packages: Vec<&Package> = of
                .filter_map(|resource| match &resource.kind {
                    Kind::Package(package) => Some(&**package),
                    _ => None,
                })
                .collect();
            let script = Package::install_script(&packages, &[]);
            self.on(host.clone(), script.standalone(proxy))
        };
        try_join_all(members.map(install)).await.map(drop)
    }

    async fn data(&self, act: UpgradeMode) -> Result<(), Failure> {
        let script = upgrade_script(act, self.folder(), *self.world.inventory.postgres.version);
        self.on(self.members.primary.clone(), script).await
    }

    async fn on(&self, host: String, script: String) -> Result<(), Failure> {
        let failed = |why: String| Failure::new(Reason::Host, format!("{host}: {why}"));
        let output = self.members.hosts.run(&host, &script, LONG).await.map_err(failed)?;
        if output.success() { Ok(()) } else { Err(failed(output.redacted_stderr())) }
    }
}

/// Statistics of the new data.
async fn afterwards(ui: &Ui, world: &World) -> Result<(), Failure> {
    let (reached, observed) = reach::connect_and_observe_all(ui, world, &status::group_needs(world)).await?;
    let Some(leader) = GroupId::PATRONI.leader_host(&observed.view) else { return Ok(()) };
    let hosts = LockedHosts::lock(&reached.ok, "upgrade").await.map_err(apply::failure)?;
    let failed = |why: String| {
        Failure::new(Reason::Host, format!("PostgreSQL runs, and {leader} says: {why}"))
            .hint("queries are slow until you run `vacuumdb --all --analyze-in-stages` there, as postgres")
    };
    let output = hosts.run(&leader, AFTERWARDS, LONG).await.map_err(failed)?;
    if !output.success() {
        return Err(failed(output.redacted_stderr()));
    }
    ui.print_success("Statistics are gathered in the background: `journalctl -u hacluster-analyze`.\n")?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cmd::tests::load_workspace;

    #[test]
    fn timescaledb_keeps_its_version() {
        let dir = tempfile::tempdir().unwrap();
        let refused = |table: &str| {
            let file = dir.path().join("cluster.toml");
            let text = include_str!("../../inventories/lab.toml").replace("[timescaledb]", table);
            std::fs::write(&file, text).unwrap();
            let failure = moves_too(&load_workspace(file), 15)?;
            Some((failure.message, failure.hints))
        };
        assert!(refused("[timescaledb]\nenabled = false").is_none());
        assert!(refused("[timescaledb]\nversion = 15").is_none());
        let (message, hint) = refused("[timescaledb]").unwrap();
        assert_eq!(message, "timescaledb on node1 has data of its own, which stays with PostgreSQL 15");
        assert_eq!(hint, ["write version = 15 in [timescaledb]"]);
    }
}
