//! The `postgres_extension_files` resource kind, which checks that a node has the files of an
//! extension. Replication copies an extension's objects to the replicas, but not its files.

use serde::{Deserialize, Serialize};

use crate::component::postgres::psql::require_fact;
use crate::facts::{Facts, Needs, View};
use crate::playbook::resource::change::{self, ActualState, Change, Fields, fields};
use crate::playbook::resource::{Removable, RemovalPolicy, ResourceKind, Script};

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PostgresExtensionFiles {
    pub name: String,
    /// The directory of the server's control files.
    pub directory: String,
}

impl PostgresExtensionFiles {
    fn control_file(&self) -> String {
        format!("{}/{}.control", self.directory, self.name)
    }
}

impl ResourceKind for PostgresExtensionFiles {
    fn name(&self) -> String {
        self.name.clone()
    }

    fn paths(&self) -> Vec<&str> {
        vec![&self.directory]
    }

    fn add_needs(&self, needs: &mut Needs) {
        needs.add_path(&self.control_file());
    }

    fn desired_state(&self) -> Option<Fields> {
        Some(fields([("available", "yes")]))
    }

    fn actual_state(&self, host: &Facts, _cluster: &View) -> ActualState {
        let path = self.control_file();
        let available = || ActualState::Fields(fields([("available", "yes")]));
        require_fact(host.paths.get(&path), &path).err().unwrap_or_else(available)
    }

    fn diff(&self, host: &Facts, cluster: &View) -> Change {
        match self.actual_state(host, cluster) {
            ActualState::Absent => Change::Refused(format!(
                "the extension {} is not available on this node, because {} is missing: check the name, \
                 and list the extension's package in [postgres.extension_packages] or reinstall the package",
                self.name,
                self.control_file()
            )),
            actual => change::compare(self.desired_state(), actual),
        }
    }

    fn apply_script(&self, _change: &Change) -> Script {
        Script::new("false")
    }

    /// Defers the check only if the files are missing, because a planned package may provide them.
    fn is_waiting_for_server(&self, host: &Facts) -> bool {
        matches!(self.actual_state(host, &View::default()), ActualState::Absent)
    }
}

impl Removable for PostgresExtensionFiles {
    fn removal_policy(&self) -> RemovalPolicy {
        RemovalPolicy::Never
    }
}
