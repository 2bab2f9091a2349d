//! Reports whether the cluster can still switch to the copy that an online upgrade keeps.

use serde::Deserialize;

use crate::base::node_package;
use crate::base::printed_command::HACLUSTER;
use crate::component::postgres::extension::UPGRADE_STATE;
use crate::facts::Needs;
use crate::facts::task::Task;
use crate::inventory::{Host, Inventory};
use crate::report::section::{LineSeverity, StatusContext, StatusSection};

/// The output of `upgrade_agent.copy_report`.
#[derive(Deserialize)]
struct CopyReport {
    version: u32,
    #[serde(flatten)]
    state: CopyState,
}

#[derive(Deserialize)]
#[serde(tag = "state", rename_all = "snake_case")]
enum CopyState {
    Streaming { lag_bytes: u64 },
    Stopped { lag_bytes: u64 },
    Changed { names: Vec<String> },
    Unfinished,
    Demoted,
    Lost,
}

fn query(inventory: &Inventory, host: &Host) -> String {
    let port = inventory.postgres.port.to_string();
    node_package::query("upgrade_agent.copy_report", [UPGRADE_STATE, &host.name, &port])
}

pub(super) fn add_needs(inventory: &Inventory, host: &Host, needs: &mut Needs) {
    // Without logical decoding, there can be no copy.
    if inventory.postgres.parameters.contains_key("wal_level") || !inventory.postgres.slot.is_empty() {
        let (query, is_idle) = (query(inventory, host), Task::file_test("!-e", UPGRADE_STATE));
        needs.add_task(query.clone(), is_idle.or(&Task::shell(&query)));
        needs.paths.insert(UPGRADE_STATE.to_owned());
    }
}

pub(super) fn add_state(cluster: &StatusContext<'_>, section: &mut StatusSection) {
    let members =
        || cluster.hosts_with_role("patroni").filter_map(|host| Some((host, cluster.facts.get(&host.name)?)));
    let report = members().find_map(|(host, facts)| {
        let output = facts.query_outputs.get(&query(cluster.inventory, host))?.present()?;
        Some((&host.name, serde_json::from_str::<CopyReport>(output).ok()?))
    });
    let Some((node, report)) = report else {
        if members()
            .any(|(_, facts)| facts.paths.get(UPGRADE_STATE).is_some_and(|path| path.present().is_some()))
        {
            let text = format!(
                "the state of the other version's copy is unknown; `{HACLUSTER} upgrade --discard` removes it"
            );
            section.lines.push(("online upgrade", text, LineSeverity::Warning));
        }
        return;
    };
    add_report(section, node, report);
}

fn add_report(section: &mut StatusSection, node: &str, CopyReport { version, state }: CopyReport) {
    let discard = format!("`{HACLUSTER} upgrade --discard`");
    let (copy, resume) =
        (format!("the copy for PostgreSQL {version} on {node}"), format!("`{HACLUSTER} upgrade --online`"));
    let problem = match state {
        CopyState::Streaming { lag_bytes } => {
            let text = format!(
                "{copy} receives all writes, {} MB behind; run {discard} before a schema migration",
                lag_bytes >> 20
            );
            return section.lines.push(("online upgrade", text, LineSeverity::Normal));
        }
        CopyState::Unfinished => {
            let text = format!("unfinished; unless it is still running, continue with {resume}");
            return section.lines.push(("online upgrade", text, LineSeverity::Warning));
        }
        CopyState::Stopped { lag_bytes } => {
            format!(
                "receives no writes and is {} MB behind; restart it with {resume}, or run",
                lag_bytes >> 20
            )
        }
        CopyState::Changed { names } => {
            format!("lacks the later changes to {}; run", names[..names.len().min(5)].join(", "))
        }
        CopyState::Demoted => {
            format!("receives no writes while {node} is a replica; run `{HACLUSTER} switchover {node}` or")
        }
        CopyState::Lost => "has lost its replication slot; run".to_owned(),
    };
    section.findings.problems.push(format!("{copy} {problem} {discard}"));
}
