//! Lets the components read the local files that the inventory names, before the playbooks are expanded.

use std::path::Path;
use std::sync::Arc;

use super::secrets_access;
use crate::base::problem::{Problem, Severity};
use crate::base::registry::Registry;
use crate::inventory::Inventory;
use crate::playbook::expand::Resource;
use crate::playbook::render::Renderer;
use crate::playbook::{LocalInputs, Playbook};

pub(crate) static LOCAL_READER: Registry<ReadInputs> = Registry::new();

type ReadInputs = dyn Fn(&LocalRequest<'_>) -> LocalInputs + Sync;

#[derive(Debug, Clone, Copy)]
pub(crate) struct LocalRequest<'a> {
    /// The path of the inventory.
    pub(crate) file: &'a Path,
    pub(crate) inventory: &'a Inventory,
    pub(crate) playbooks: &'a [Playbook],
    pub(crate) renderer: &'a Renderer,
}

impl LocalRequest<'_> {
    pub(crate) fn template_context(&self) -> serde_json::Value {
        secrets_access::template_context(self.inventory, None)
    }
}

/// Returns `renderer` with the local inputs. `playbooks` is empty after an error, and nothing is read then.
pub fn read(mut renderer: Renderer, file: &Path, inventory: &Inventory, playbooks: &[Playbook]) -> Renderer {
    if !playbooks.is_empty() {
        renderer.local =
            Arc::new(LOCAL_READER(&LocalRequest { file, inventory, playbooks, renderer: &renderer }));
    }
    renderer
}

pub(crate) fn errors(renderer: &Renderer) -> impl Iterator<Item = Problem> {
    renderer.local.problems.iter().filter(|problem| problem.severity == Severity::Error).cloned()
}

pub(crate) fn warnings(renderer: &Renderer, resources: &[Resource]) -> Vec<Problem> {
    let LocalInputs { problems, needed_paths, .. } = &*renderer.local;
    let managed = || resources.iter().flat_map(|resource| resource.kind.manage().paths());
    let unmanaged =
        needed_paths.iter().filter(|(path, _)| !managed().any(|own| Path::new(own).starts_with(path)));
    let mut warnings: Vec<Problem> =
        problems.iter().filter(|problem| problem.severity == Severity::Warning).cloned().collect();
    for (_, warning) in unmanaged {
        if !warnings.contains(warning) {
            warnings.push(warning.clone());
        }
    }
    warnings
}
