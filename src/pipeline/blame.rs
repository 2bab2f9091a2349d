//! Finds the inventory values that cause a planned change.
//!
//! Each value that differs from the last apply is reverted in turn, and the playbooks are expanded
//! again. A value is a cause if reverting it changes the resource's desired state.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use crate::connection::inputs::referenced_names;
use crate::facts::Facts;
use crate::inventory::tables::DeclaredTable;
use crate::plan::ledger::Ledger;
use crate::plan::{Assessment, ObservedState, change_reason};
use crate::playbook::expand::{Resource, expand};
use crate::playbook::resource::{Fields, ResolveError};
use crate::project::secrets_access;
use crate::report::problems::format_location;
use crate::workspace::Workspace;
use crate::workspace::flatten::{ChangedValue, FlatInventory, changed_values, flatten_inventory};

/// The maximum total number of steps that are expanded to find the causes of changes, which is one or two
/// seconds of work. Beyond this limit, causes are inferred from the variables that a step reads.
const MAX_EXPANDED_STEPS: usize = 40_000;

/// The number of causes that are listed by name. The rest are only counted.
const MAX_LISTED_CAUSES: usize = 4;

/// Explains planned changes by comparing the current inventory with copies that have values
/// reverted.
#[derive(Debug)]
pub(crate) struct ChangeExplainer<'a> {
    workspace: &'a Workspace,
    observed: &'a ObservedState,
    flat: FlatInventory,
    reverted_cache: RefCell<BTreeMap<String, Option<Rc<RevertedInventory>>>>,
}

/// A copy of the inventory with some values reverted, and the steps that it expands to.
#[derive(Debug)]
struct RevertedInventory {
    flat: FlatInventory,
    steps: BTreeMap<String, Resource>,
}

impl<'a> ChangeExplainer<'a> {
    pub(crate) fn new(workspace: &'a Workspace, observed: &'a ObservedState) -> Self {
        Self { workspace, observed, flat: workspace.flat_inventory(), reverted_cache: RefCell::default() }
    }

    /// Returns a clause that explains why the resource will change.
    pub(crate) fn reason(&self, assessment: &Assessment, ledger: Option<&Ledger>) -> String {
        let locate = |path: &str| {
            self.workspace.inventory.location_of(path).map(|location| format_location(&location))
        };
        let is_built_image = |path: &str| {
            let inventory = &self.workspace.inventory;
            !inventory.is_written(path)
                && path
                    .strip_suffix(".image")
                    .is_some_and(|app| inventory.is_written(&format!("{app}.build")))
        };
        let describe_path = |path: &String| match locate(path) {
            _ if is_built_image(path) => {
                format!("the source in {}build changed", path.trim_end_matches("image"))
            }
            Some(location) => format!("{path} changed ({location})"),
            None => format!("{path} changed"),
        };
        let causes = |ledger: &Ledger| -> Vec<String> {
            let causes = self.causes(assessment, ledger);
            if causes.is_empty() && self.uses_secret(assessment) {
                return vec!["one of its secrets, its playbook or its template changed".to_owned()];
            }
            let more = causes.len().saturating_sub(MAX_LISTED_CAUSES);
            let more = (more > 0).then(|| format!("{more} more"));
            causes.iter().take(MAX_LISTED_CAUSES).map(describe_path).chain(more).collect()
        };
        change_reason(assessment, ledger, &causes)
    }

    fn uses_secret(&self, assessment: &Assessment) -> bool {
        let content = assessment.kind.path_and_content().map(|(_, text)| text.expose());
        assessment.change.new_value("password").is_some()
            || content.is_some_and(|text| self.workspace.masked(text) != text)
    }

    /// Returns the paths of the inventory values that make the resource differ from the state in
    /// `ledger`.
    fn causes(&self, assessment: &Assessment, ledger: &Ledger) -> Vec<String> {
        let mut changes = changed_values(&ledger.inventory, &self.flat);
        // Skip defaults that an older release did not record: the user has not changed them.
        changes.retain(|change| {
            change.before.is_some() || self.workspace.inventory.written(&change.path).is_some()
        });
        // Ignore changed defaults of disabled components. Reverting such a default would add the
        // component's table, which enables the component and changes unrelated files.
        changes.retain(|change| !stays_disabled(&change.path, &ledger.inventory, &self.flat));
        let variables = referenced_names(self.workspace, assessment.index);
        let is_referenced = |change: &ChangedValue| {
            variables.iter().any(|name| is_within(&change.path, name) || is_within(name, &change.path))
        };
        // Check that the value was really reverted, because reverting can miss a removed key whose name
        // contains a dot.
        let is_reverted = |change: &ChangedValue, reverted: &RevertedInventory| {
            !self::changed_values(&ledger.inventory, &reverted.flat).contains(change)
        };
        let is_cause = |change: &&ChangedValue| match self.reverted_inventory(std::slice::from_ref(*change)) {
            Some(reverted) if is_reverted(change, &reverted) => {
                self.step_differs(assessment, &reverted).unwrap_or_else(|| is_referenced(change))
            }
            _ => is_referenced(change),
        };
        let mut causes: Vec<&ChangedValue> = changes.iter().filter(is_cause).collect();
        // Several values together may cause a change that none of them causes alone.
        if causes.is_empty()
            && self.reverted_inventory(&changes).and_then(|all| self.step_differs(assessment, &all))
                == Some(true)
        {
            causes = changes.iter().filter(|change| is_referenced(change)).collect();
        }
        let is_derived =
            |change: &ChangedValue| causes.iter().any(|other| self.is_derived_from(change, other, ledger));
        causes.iter().filter(|change| !is_derived(change)).map(|one| one.path.clone()).collect()
    }

    /// Returns whether `change` is a computed default that changed only because the value `other` changed.
    fn is_derived_from(&self, change: &ChangedValue, other: &ChangedValue, ledger: &Ledger) -> bool {
        let is_reverted_by = |value: &ChangedValue, with: &ChangedValue| {
            let reverted = self.reverted_inventory(std::slice::from_ref(with));
            reverted.is_some_and(|former| !changed_values(&ledger.inventory, &former.flat).contains(value))
        };
        change != other && is_reverted_by(change, other) && !is_reverted_by(other, change)
    }

    /// Returns whether the step's desired state differs under the reverted inventory, or `None` if
    /// that cannot be determined.
    fn step_differs(&self, assessment: &Assessment, reverted: &RevertedInventory) -> Option<bool> {
        let Some(step) = reverted.steps.get(&*assessment.id) else { return Some(true) };
        let facts = self.observed.facts.get(&*assessment.host)?;
        let current = self.desired_fields(&self.workspace.resources[assessment.index], facts).ok()?;
        match self.desired_fields(step, facts) {
            Ok(wanted) => Some(wanted != current),
            // The template fails with the old value on this host, so the value does affect the step.
            Err(ResolveError::Render(_)) => Some(true),
            Err(_) => None,
        }
    }

    fn desired_fields(&self, step: &Resource, facts: &Facts) -> Result<Option<Fields>, ResolveError> {
        let (renderer, secrets) = (&self.workspace.renderer, self.workspace.secrets.as_deref());
        let kind = step.resolve_in(renderer, secrets, facts, &self.observed.view)?;
        Ok(kind.manage().desired_state())
    }

    /// Returns a cached copy of the inventory with `values` reverted, or `None` if the copy is invalid or
    /// `MAX_EXPANDED_STEPS` has been reached.
    fn reverted_inventory(&self, values: &[ChangedValue]) -> Option<Rc<RevertedInventory>> {
        let key = format!("{values:?}");
        if let Some(cached) = self.reverted_cache.borrow().get(&key) {
            return cached.clone();
        }
        let spent = self.reverted_cache.borrow().len() * self.workspace.resources.len();
        let reverted =
            if spent < MAX_EXPANDED_STEPS { self.expand_reverted(values).map(Rc::new) } else { None };
        self.reverted_cache.borrow_mut().insert(key, reverted.clone());
        reverted
    }

    fn expand_reverted(&self, values: &[ChangedValue]) -> Option<RevertedInventory> {
        let values = values.iter().rev().map(|change| (change.path.as_str(), change.before.as_ref()));
        let mut inventory = self.workspace.inventory.with(values)?;
        for build in &self.workspace.builds {
            let is_unpinned = |app: &DeclaredTable<'_>| {
                app.text("name") == build.app && !inventory.is_written(&app.path_of("image"))
            };
            if inventory.enabled_tables("app").iter().any(is_unpinned) {
                inventory.set_built_image(&build.app, &build.image);
            }
        }
        let context = secrets_access::template_context(&inventory, self.workspace.secrets.as_deref());
        let steps = expand(&self.workspace.playbooks, &context, &self.workspace.renderer).ok()?;
        let steps = steps.into_iter().map(|step| (step.id.to_string(), step)).collect();
        Some(RevertedInventory { flat: flatten_inventory(&inventory), steps })
    }
}

/// Returns whether `path` belongs to a component that is disabled and was not enabled `before`.
fn stays_disabled(path: &str, before: &FlatInventory, now: &FlatInventory) -> bool {
    let key = format!("{}.enabled", path.split('.').next().unwrap_or_default());
    now.get(&key).is_some_and(|value| value == "false")
        && before.get(&key).is_none_or(|value| value == "false")
}

/// Returns whether `path` is `table` or a key or element inside it.
fn is_within(path: &str, table: &str) -> bool {
    path.strip_prefix(table).is_some_and(|rest| rest.is_empty() || rest.starts_with(['.', '[']))
}

#[cfg(test)]
mod tests {
    use serde_json::Value as Json;

    use super::*;
    use crate::cmd::tests::{TestProject, load_workspace};
    use crate::facts::{HostIdentity, Interface};

    fn lab_workspace() -> Workspace {
        load_workspace(concat!(env!("CARGO_MANIFEST_DIR"), "/inventories/lab.toml").into())
    }

    /// Ledgers store inventory values including defaults, so writing any stored value into the inventory must
    /// change nothing.
    #[test]
    fn every_value_can_be_written_back() {
        let workspace = lab_workspace();
        let now = workspace.flat_inventory();
        for (path, text) in &now {
            let value: Json = serde_json::from_str(text).unwrap();
            let same = workspace.inventory.with([(path.as_str(), Some(&value))]).unwrap();
            assert_eq!(changed_values(&now, &flatten_inventory(&same)), [], "{path} = {value}");
        }
    }

    /// Returns the causes reported for step `id` on an empty host that was last applied with
    /// `edits`.
    fn causes(id: &str, edits: &[(&str, Json)]) -> Vec<String> {
        let workspace = lab_workspace();
        let mut ledger = Ledger::new("lab", "salt".into());
        let before =
            workspace.inventory.with(edits.iter().map(|(path, value)| (*path, Some(value)))).unwrap();
        ledger.inventory = flatten_inventory(&before);
        let index = workspace.resources.iter().position(|resource| resource.id == id).unwrap();
        let host = &*workspace.resources[index].hosts[0];
        let address = workspace.hosts.iter().find(|one| one.name == host).unwrap().address.to_string();
        let interfaces = vec![Interface { name: "eth0".into(), addresses: vec![address] }];
        let identity = HostIdentity { interfaces, ..HostIdentity::default() };
        let facts = [(host.to_owned(), Facts { identity, ..Facts::default() })].into();
        let observed = ObservedState::new(facts, BTreeMap::new(), 1_790_000_000);
        let assessment = workspace.planner().assess(index, host, &observed).unwrap();
        ChangeExplainer::new(&workspace, &observed).causes(&assessment, &ledger)
    }

    #[test]
    fn only_values_that_affect_the_step_are_causes() {
        let edits = [
            ("postgres.parameters.max_connections", Json::from(77)),
            ("node[1].address", "192.168.15.99".into()),
            ("vip.database", "192.168.15.201".into()),
        ];
        assert_eq!(causes("node1/block:/etc/hosts", &edits), ["node[1].address", "vip.database"]);
        assert_eq!(
            causes("node1/file:/etc/keepalived/keepalived.conf", &edits),
            ["node[1].address", "vip.database"]
        );
        assert_eq!(causes("node1/file:/etc/security/limits.d/60-hacluster.conf", &edits), [""; 0]);
    }

    /// A removed key with a dot in its name cannot be reverted, so the cause is found through the table that
    /// the template reads.
    #[test]
    fn removed_key_with_a_dot_is_a_cause() {
        let edits = [("postgres.parameters", serde_json::json!({ "pg_stat_statements.max": 7000 }))];
        let workspace = lab_workspace();
        let reads = |one: &&Resource| one.kind.manage().templates().contains(&"patroni/dcs.json.j2");
        let id = &workspace.resources.iter().find(reads).unwrap().id;
        assert_eq!(causes(id, &edits), ["postgres.parameters.pg_stat_statements.max"]);
    }

    #[test]
    fn changed_default_of_a_disabled_component_is_not_a_cause() {
        let workspace = TestProject::new().with_secrets().workspace();
        let (mut before, now) = (workspace.flat_inventory(), workspace.flat_inventory());
        assert!(stays_disabled("backup.differential", &before, &now));
        assert!(!stays_disabled("network.gateway", &before, &now));
        before.insert("backup.enabled".into(), "true".into());
        assert!(!stays_disabled("backup.enabled", &before, &now));
    }
}
