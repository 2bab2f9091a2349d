//! Finds the external secrets that nothing reads. If such a name is misspelled, hacluster generates a value for
//! the intended secret instead of reading it from its source.

use std::collections::BTreeSet;

use crate::base::problem::Problem;
use crate::inventory::{ExternalSecret, nearest};
use crate::project::external_secrets::{SUDO_PASSWORD, source_of};
use crate::workspace::Workspace;

/// Returns true if a template or playbook may read the secret `name`, including by a name that it builds.
fn may_read(text: &str, name: &str) -> bool {
    let builds_name =
        |call: &str| call.split(')').next().is_some_and(|argument| argument.contains(['~', '+']));
    text.contains(name) || text.split("secret(").skip(1).any(builds_name)
}

impl Workspace {
    pub(crate) fn unused_secret_warnings(&self) -> Vec<Problem> {
        let inventory = &self.inventory;
        if inventory.secrets.external.is_empty() {
            return Vec::new();
        }
        let used: BTreeSet<String> =
            inventory.secrets_referred().into_iter().map(|secret| secret.name).collect();
        let playbooks =
            self.playbooks.iter().flat_map(|playbook| playbook.patches.iter().chain([&playbook.source]));
        let templates = self.renderer.overrides().map(|(_, source)| source);
        let own: Vec<_> = playbooks.chain(templates).filter(|source| !source.is_built_in).collect();
        let problem = |(index, secret): (usize, &ExternalSecret)| {
            let name = &*secret.name;
            if name == SUDO_PASSWORD
                || used.contains(name)
                || own.iter().any(|source| may_read(&source.text, name))
            {
                return None;
            }
            let stored =
                used.iter().map(String::as_str).filter(|other| source_of(inventory, other).is_none());
            let help = match nearest(name, stored.chain([SUDO_PASSWORD])) {
                Some(near) => format!("did you mean \"{near}\"?"),
                None => format!("refer to it as \"secret://{name}\", or remove this table"),
            };
            let message = format!("nothing uses the external secret {name}");
            Some(
                inventory
                    .problem("HAC-W418", &format!("secrets.external[{index}].name"), message)
                    .warning()
                    .help(help),
            )
        };
        inventory.secrets.external.iter().enumerate().filter_map(problem).collect()
    }
}
