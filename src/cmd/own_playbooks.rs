//! Owns what is said of the user's own playbooks: which are read in the place of others,
//! and which run nowhere. Must not know their steps.

use super::overrides;
use super::world::World;
use crate::playbook::Playbook;
use crate::problem::Problem;

impl World {
    /// What is worth a word and no error.
    pub(super) fn warnings(&self) -> Vec<Problem> {
        let own = self.playbooks.iter().filter(|playbook| !self.is_built_in(&playbook.name));
        let idle = own.filter(|playbook| !self.hosts.iter().any(|host| host.has(&playbook.on)));
        let warning = |playbook: &Playbook| {
            let message =
                format!("no host has the role {:?}, so no step of {} runs", playbook.on, playbook.name);
            let problem = Problem::error(&playbook.source, "HAC-W043", playbook.on_place.clone(), message);
            let help = format!("write roles = [{:?}] at a host, or name a role that hosts have", playbook.on);
            problem.warning().help(help)
        };
        let warnings = self.inventory.warnings().iter().cloned().chain(idle.map(warning));
        let warnings = warnings.chain(overrides::outdated_copies(self));
        warnings.filter(|warning| !self.inventory.acknowledges(warning)).collect()
    }

    /// What the user replaces, a sentence each.
    pub(super) fn own_playbooks(&self) -> Vec<String> {
        let own = self.playbooks.iter().filter(|playbook| !self.is_built_in(&playbook.name));
        let own =
            own.map(|playbook| format!("playbook {} comes from {}", playbook.name, playbook.source.name));
        let patches = self.playbooks.iter().flat_map(|playbook| {
            playbook
                .patches
                .iter()
                .map(|patch| format!("playbook {} is patched by {}", playbook.name, patch.name))
        });
        own.chain(patches).collect()
    }

    /// Whether a playbook came with the program.
    pub(super) fn is_built_in(&self, name: &str) -> bool {
        let of = |playbook: &&Playbook| playbook.name == name;
        self.playbooks.iter().find(of).is_some_and(|playbook| playbook.source.is_built_in)
    }
}
