//! Finds the data that a plan would abandon or destroy by other means than the removal of a resource.
//!
//! Each ledger records the stores of its node. Data is abandoned if a recorded path has contents, no store on that
//! node declares it any more, and no other node continues the same data.

use std::collections::{BTreeMap, BTreeSet};

use crate::component::encryption;
use crate::facts::{Fact, Needs};
use crate::plan::ledger::StoreRecord;
use crate::plan::{Assessment, ObservedState};
use crate::playbook::CopyMethod;
use crate::playbook::expand::Store;
use crate::playbook::resource::Kind;
use crate::workspace::Workspace;

impl Workspace {
    /// Returns the ledger records of the stores, by node. Stores that cannot be copied as files are left out,
    /// because their components have guards of their own. The encrypted volume has none once its table is removed.
    pub(crate) fn store_records(&self) -> BTreeMap<String, BTreeSet<StoreRecord>> {
        let mut records: BTreeMap<String, BTreeSet<StoreRecord>> = BTreeMap::new();
        let is_encrypted = self.inventory.has_built_in(encryption::TABLE);
        let is_recorded = |store: &&Store| {
            (store.copy != CopyMethod::None && !store.is_standby)
                || (is_encrypted && store.playbook == encryption::TABLE)
        };
        for store in self.stores.iter().filter(is_recorded) {
            let record = |path: &String| StoreRecord {
                name: store.name.clone(),
                path: path.clone(),
                is_replicated: store.is_replicated,
            };
            records.entry(store.node.clone()).or_default().extend(store.paths.iter().map(record));
        }
        records
    }

    /// Lets the commands that declare `destroys` run.
    pub(super) fn allow_destructive_commands(&mut self) {
        for resource in &mut self.resources {
            if let Kind::Command(command) = &mut resource.kind
                && command.destroys.is_some()
            {
                command.is_destroy_allowed = true;
            }
        }
    }
}

/// Returns the recorded paths that the inventory no longer uses, each with its node.
fn undeclared_paths(workspace: &Workspace, observed: &ObservedState) -> Vec<(String, StoreRecord)> {
    let own_ledgers = observed.ledger_heads().filter(|(_, ledger)| ledger.cluster == workspace.name());
    let recorded: Vec<(&str, &StoreRecord)> = own_ledgers
        .flat_map(|(node, ledger)| ledger.stores.iter().map(move |record| (node, record)))
        .collect();
    let is_continued = |node: &str, record: &StoreRecord| {
        let is_replica = |store: &Store| {
            record.is_replicated && store.name == record.name && recorded.contains(&(&store.node, record))
        };
        let mut holders = workspace.stores.iter().filter(|store| store.contains(&record.path));
        holders.any(|store| store.node == node || is_replica(store))
    };
    let undeclared =
        recorded.iter().filter(|(node, record)| !workspace.is_destroying && !is_continued(node, record));
    undeclared.map(|(node, record)| ((*node).to_owned(), (*record).clone())).collect()
}

/// Adds the probes that show whether an undeclared path has contents.
pub(super) fn add_needs(
    workspace: &Workspace,
    observed: &ObservedState,
    needs: &mut BTreeMap<String, Needs>,
) {
    for (node, record) in undeclared_paths(workspace, observed) {
        needs.entry(node).or_default().entries.insert(record.path);
    }
}

/// Describes the abandoned data, and the data that the commands among `changes` destroy.
pub(super) fn describe<'a>(
    workspace: &Workspace,
    observed: &ObservedState,
    changes: impl Iterator<Item = &'a Assessment>,
) -> Vec<String> {
    let has_contents = |(node, record): &(String, StoreRecord)| match observed
        .facts
        .get(node)
        .and_then(|facts| facts.entries.get(&record.path))
    {
        Some(Fact::Present(names)) => names.lines().any(|name| !matches!(name, "" | "lost+found")),
        Some(Fact::Absent) => false,
        Some(Fact::Unreadable(_)) | None => true,
    };
    let abandoned = undeclared_paths(workspace, observed).into_iter().filter(has_contents).map(|(node, record)| {
        let StoreRecord { name, path, .. } = record;
        format!("the data of {name} in {path} on {node} is abandoned: it stays on the disk, unused and without new backups")
    });
    let destroyed = changes.filter_map(|change| {
        let Kind::Command(command) = &change.kind else { return None };
        let data = command.destroyed_data(observed.facts.get(&*change.host)?)?;
        Some(format!("data is lost on {}: {data}", change.host))
    });
    abandoned.chain(destroyed).collect::<BTreeSet<_>>().into_iter().collect()
}
