//! The checks of PostgreSQL in a plan: what the nodes must provide, and the changes that would lose or strand its data.

use std::collections::BTreeMap;
use std::future::ready;

use futures_util::FutureExt as _;
use futures_util::future::LocalBoxFuture;

use super::extension::UPGRADE_STATE;
use super::operations::unlogged_tables;
use super::server_certificate::{self, ServerCertificate};
use super::systems::SystemCompatibility;
use crate::base::printed_command::HACLUSTER;
use crate::base::problem::{Problem, Problems};
use crate::component::plan_checks::{Findings, PlanChecks, ProposedChanges};
use crate::facts::Needs;
use crate::facts::services::patroni::PatroniFact;
use crate::inventory::Inventory;
use crate::inventory::product::postgres::Watchdog;
use crate::plan::ledger::Ledger;
use crate::plan::{Assessment, ObservedState, disruption};
use crate::playbook::group::GroupId;
use crate::playbook::resource::{Change, Kind};
use crate::project::cluster::Cluster;
use crate::report::error::Failure;
use crate::report::problems::format_location;
use crate::workspace::Workspace;

pub(crate) struct PostgresChecks;

impl PlanChecks for PostgresChecks {
    fn add_needs(&self, workspace: &Workspace, needs: &mut BTreeMap<String, Needs>) {
        for host in &workspace.hosts {
            if let Some(needs) = needs.get_mut(&host.name) {
                server_certificate::add_needs(host, needs);
                if host.has("patroni") {
                    needs.paths.insert(UPGRADE_STATE.to_owned());
                }
            }
        }
    }

    fn check_nodes<'a>(
        &self,
        workspace: &'a Workspace,
        observed: &'a ObservedState,
    ) -> LocalBoxFuture<'a, Result<(), Failure>> {
        let mut problems = SystemCompatibility::new(workspace, observed).errors();
        problems.extend(missing_watchdogs(workspace, observed));
        ready(Problems::check(problems).map(drop).map_err(Failure::from)).boxed_local()
    }

    fn check_secrets(&self, workspace: &Workspace, observed: &ObservedState) -> Vec<Problem> {
        let secrets = workspace.secrets.iter().filter(|_| workspace.inventory.postgres.enabled.on());
        let certificates = secrets.map(|secrets| ServerCertificate::new(&workspace.inventory, secrets));
        certificates
            .filter_map(|certificate| certificate.problem(&observed.facts, observed.view.now))
            .collect()
    }

    fn review<'a>(&self, proposed: ProposedChanges<'a>) -> LocalBoxFuture<'a, Findings> {
        let ProposedChanges { workspace, observed, probers, changes } = proposed;
        Box::pin(async move {
            let mut refusals = Vec::from_iter(lost_timescaledb_extension(&workspace.inventory, observed));
            refusals.extend(major_version_mismatch(workspace, observed, changes.iter().copied()));
            refusals.extend(removed_upgrade_copy(workspace, observed, changes.iter().copied()));
            if disruption::moves_leader(GroupId::PATRONI, &workspace.resources, changes, &observed.view) {
                refusals.extend(unlogged_tables::check_move(workspace, &observed.view, probers).await.err());
            }
            Findings { refusals, ..Findings::default() }
        })
    }
}

/// Returns a refusal if Patroni has selected changes and the data belongs to another PostgreSQL
/// major version. `apply` would start a server that cannot read the data.
fn major_version_mismatch<'a>(
    workspace: &Workspace,
    observed: &ObservedState,
    mut chosen: impl Iterator<Item = &'a Assessment>,
) -> Option<String> {
    let wanted = *workspace.inventory.postgres.version;
    if !chosen.any(|assessment| workspace.resources[assessment.index].playbook == "patroni") {
        return None;
    }
    let members = || workspace.hosts.iter().filter(|host| host.has("patroni")).map(|host| &host.name);
    let patroni = |host: &String| observed.facts.get(host)?.services.patroni.as_ref()?.present();
    let running_version =
        members().filter_map(patroni).filter_map(PatroniFact::major_version).find(|served| *served != wanted);
    // If all PostgreSQL servers are stopped, use the last applied version from the ledgers, unless a data
    // directory for the new version already exists.
    let has_new_data = members().any(|host| patroni(host).is_some_and(|patroni| patroni.has_data));
    let applied = |(_, ledger): (&str, Ledger)| {
        let version =
            ledger.inventory.get("postgres.version").filter(|_| ledger.has_label("unit:patroni.service"));
        version?.parse().ok()
    };
    let before = || observed.ledgers().filter_map(applied).find(|before| *before != wanted);
    let data_version = running_version.or_else(|| if has_new_data { None } else { before() })?;
    let location = workspace
        .inventory
        .location_of("postgres.version")
        .map_or_default(|location| format_location(&location));
    Some(format!(
        "the data is from PostgreSQL {data_version}, but the inventory has version = {wanted} ({location}); run `{HACLUSTER} upgrade` to upgrade it"
    ))
}

/// Returns a refusal if the selected changes delete the data of a version that an online upgrade still replicates to.
/// Its server would keep running, and its slots would keep WAL on the primary.
fn removed_upgrade_copy<'a>(
    workspace: &Workspace,
    observed: &ObservedState,
    mut chosen: impl Iterator<Item = &'a Assessment>,
) -> Option<String> {
    let has_copy = |host: &str| {
        observed.facts.get(host).and_then(|facts| facts.paths.get(UPGRADE_STATE)?.present()).is_some()
    };
    let removes_copy = |change: &Assessment| {
        let resource = &workspace.resources[change.index];
        let is_data = matches!(&resource.kind, Kind::Gone(orphan) if matches!(&orphan.kind, Kind::Directory(directory) if directory.data));
        is_data
            && resource.playbook == "postgres"
            && matches!(change.change, Change::Remove)
            && has_copy(&change.host)
    };
    (!workspace.is_destroying && chosen.any(removes_copy)).then(|| {
        format!(
            "an online upgrade still uses the other version's data; run `{HACLUSTER} upgrade --discard` first"
        )
    })
}

/// Returns a refusal if `apply` would stop loading the TimescaleDB extension.
///
/// In the first release, `[timescaledb]` could install the extension in the cluster. That table now describes
/// a separate server.
fn lost_timescaledb_extension(inventory: &Inventory, observed: &ObservedState) -> Option<String> {
    let had_extension = |(_, ledger): (&str, Ledger)| {
        let has = |key: &str, value: &str| ledger.inventory.get(key).is_some_and(|stored| stored == value);
        has("timescaledb.enabled", "true") && has("timescaledb.mode", "\"cluster\"")
    };
    // Only ledgers from the first release have the old `timescaledb` keys. Check the ledger headers first,
    // because that is much cheaper than parsing whole ledgers.
    let is_first_release = observed.ledger_heads().any(|(_, header)| header.version < 3);
    let is_lost =
        is_first_release && !inventory.postgres.timescaledb && observed.ledgers().any(had_extension);
    is_lost.then(|| {
        "the cluster uses the TimescaleDB extension, but [timescaledb] now describes a separate server; \
         replace the table with `timescaledb = true` in [postgres]"
            .to_owned()
    })
}

/// Reports the members that lack a required watchdog, because Patroni never promotes them.
fn missing_watchdogs(cluster: &Cluster, observed: &ObservedState) -> Option<Problem> {
    if cluster.inventory.postgres.watchdog != Watchdog::Required {
        return None;
    }
    let lacks_watchdog = |name: &str| observed.facts.get(name).is_some_and(|facts| !facts.identity.watchdog);
    let members = cluster.hosts.iter().filter(|host| host.has("patroni") && lacks_watchdog(&host.name));
    let names: Vec<&str> = members.map(|host| host.name.as_str()).collect();
    let location = cluster.inventory.location_of("postgres.watchdog").filter(|_| !names.is_empty())?;
    let message = format!(
        "`postgres.watchdog` is \"required\", but /dev/watchdog is missing on {}; Patroni never promotes a node without it",
        names.join(", ")
    );
    let help = "run `modprobe softdog nowayout=0` there (after `apply`, the module is loaded at every boot), or set watchdog = \"automatic\"";
    Some(Problem::error(&location.source, "HAC-E052", location.span, message).help(help))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cmd::tests::load_workspace;
    use crate::facts::{Fact, Facts, Interface};

    /// A server of the new PostgreSQL version could not read the old data and would start with an empty
    /// database.
    #[test]
    fn data_of_another_major_version_is_not_started() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("cluster.toml");
        std::fs::write(&file, include_str!("../../../inventories/lab.toml")).unwrap();
        let workspace = load_workspace(file);
        let refused = |served: Option<u32>, applied: &str, taken_over: bool| {
            let member = served.map(|major| serde_json::json!({ "server_version": major * 10_000 + 20 }));
            let patroni = PatroniFact { has_data: taken_over, member, ..PatroniFact::default() };
            let mut ledger = Ledger::new("cold", "salt".into());
            ledger.inventory.insert("postgres.version".to_owned(), applied.to_owned());
            ledger.resources.insert("node1/unit:patroni.service".to_owned(), BTreeMap::new());
            let mut facts = Facts { ledger: serde_json::to_string(&ledger).ok(), ..Facts::default() };
            facts.services.patroni = Some(Fact::Present(patroni));
            facts.identity.interfaces =
                vec![Interface { name: "eth0".into(), addresses: vec!["192.168.15.101".into()] }];
            let observed = ObservedState::new([("node1".to_owned(), facts)].into(), BTreeMap::new(), 1);
            let plan = workspace.planner().plan(&observed).unwrap();
            major_version_mismatch(&workspace, &observed, plan.changes())
        };
        let why = refused(Some(15), "15", false).unwrap();
        assert!(
            why.starts_with("the data is from PostgreSQL 15, but the inventory has version = 17 ("),
            "{why}"
        );
        assert!(refused(None, "15", false).is_some(), "all servers are stopped");
        assert_eq!(refused(None, "15", true), None, "`upgrade` took it over");
        assert_eq!(refused(Some(17), "17", true), None);
    }

    #[test]
    fn the_timescaledb_extension_of_the_first_release_is_not_dropped() {
        let refusal = |mode: &str, setting: &str| {
            let dir = tempfile::tempdir().unwrap();
            let file = dir.path().join("cluster.toml");
            let text = include_str!("../../../inventories/lab.toml");
            std::fs::write(&file, text.replace("[postgres]\n", &format!("[postgres]\n{setting}\n"))).unwrap();
            let ledger = include_str!("../../../tests/compat/d008000/ledger.json").replace("separate", mode);
            let facts = Facts { ledger: Some(ledger), ..Facts::default() };
            let observed = ObservedState::new([("node1".to_owned(), facts)].into(), BTreeMap::new(), 1);
            lost_timescaledb_extension(&load_workspace(file).inventory, &observed)
        };
        assert!(refusal("cluster", "").is_some());
        assert_eq!(refusal("cluster", "timescaledb = true"), None);
        assert_eq!(refusal("separate", ""), None);
    }

    #[test]
    fn a_missing_required_watchdog_is_an_error() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("cluster.toml");
        let text = include_str!("../../../inventories/lab.toml");
        std::fs::write(&file, text.replace("[postgres]\n", "[postgres]\nwatchdog = \"required\"\n")).unwrap();
        let workspace = load_workspace(file);
        let host = |name: &str, watchdog: bool| {
            let mut facts = Facts::default();
            facts.identity.watchdog = watchdog;
            (name.to_owned(), facts)
        };
        let facts = [host("node1", true), host("node2", false), host("nas", false)];
        let observed = ObservedState::new(facts.into(), BTreeMap::new(), 1);
        let problem = missing_watchdogs(&workspace, &observed).unwrap();
        let dir_prefix = format!("{}/", dir.path().display());
        let message = problem.to_string().replace(&dir_prefix, "");
        assert_eq!(
            message,
            "cluster.toml:44:12: error[HAC-E052]: `postgres.watchdog` is \"required\", but /dev/watchdog is missing on \
             node2, nas; Patroni never promotes a node without it"
        );
        let all = ObservedState::new([host("node1", true)].into(), BTreeMap::new(), 1);
        assert_eq!(missing_watchdogs(&workspace, &all), None);
    }
}
