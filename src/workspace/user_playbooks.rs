//! Notes and warnings about custom playbooks: overrides, patches, and playbooks that match no node.

use super::Workspace;
use super::checks::namesakes;
use crate::base::problem::Problem;
use crate::playbook::Playbook;

impl Workspace {
    /// Returns the warnings that the inventory does not acknowledge.
    pub(crate) fn warnings(&self) -> Vec<Problem> {
        let custom = self.playbooks.iter().filter(|playbook| !self.is_built_in(&playbook.name));
        let unused = custom.filter(|playbook| !self.hosts.iter().any(|host| host.has(&playbook.on)));
        let warning = |playbook: &Playbook| {
            let message =
                format!("no node has the role {:?}, so playbook {} never runs", playbook.on, playbook.name);
            let problem = Problem::error(&playbook.source, "HAC-W043", playbook.on_span.clone(), message);
            let help =
                format!("add roles = [{:?}] to a node, or set `on` to a role that a node has", playbook.on);
            problem.warning().help(help)
        };
        let warnings = self.inventory.warnings().iter().cloned().chain(unused.map(warning));
        let warnings = warnings.chain(self.missing_backup_warning());
        let warnings = warnings.chain(self.unused_secret_warnings());
        let warnings = warnings.chain(namesakes::warnings(&self.inventory, &self.playbooks));
        let warnings =
            warnings.chain(crate::project::local_inputs::warnings(&self.renderer, &self.resources));
        warnings.filter(|warning| !self.inventory.acknowledges(warning)).collect()
    }

    /// Returns one line for each custom playbook and each patch.
    pub(crate) fn custom_playbook_notes(&self) -> Vec<String> {
        let custom = self.playbooks.iter().filter(|playbook| !self.is_built_in(&playbook.name));
        let custom =
            custom.map(|playbook| format!("playbook {} comes from {}", playbook.name, playbook.source.name));
        let patches = self.playbooks.iter().flat_map(|playbook| {
            playbook
                .patches
                .iter()
                .map(|patch| format!("playbook {} is patched by {}", playbook.name, patch.name))
        });
        custom.chain(patches).collect()
    }

    /// Returns true if the playbook `name` is a custom one that has a built-in name, but is not a replacement.
    pub(super) fn is_namesake(&self, name: &str) -> bool {
        self.inventory.catalog.namesakes().iter().any(|namesake| namesake.name == name)
    }

    /// Returns true if the playbook `name` is built-in and not overridden.
    pub(crate) fn is_built_in(&self, name: &str) -> bool {
        let of = |playbook: &&Playbook| playbook.name == name;
        self.playbooks.iter().find(of).is_some_and(|playbook| playbook.source.is_built_in)
    }
}
