//! The former names of resources, for ledgers and selectors that were written before a rename.
//!
//! The id of some resources contains the name of their step. Renaming the step changes the id, although nothing
//! changes on the host.

use std::collections::{BTreeMap, BTreeSet};

use crate::base::wildcard;
use crate::inventory::alias::{Aliases, Scope};
use crate::plan::ledger::Ledger;
use crate::plan::ledger_migration::{current_setting, with_current_kind, with_stored_names};
use crate::playbook::expand::Resource;
use crate::playbook::resource::Kind;

/// Maps former names of the declared resources to their current names.
#[derive(Debug, Clone, Default)]
pub struct Renames {
    /// The aliases of playbooks, and the names that only ledgers contain.
    stored_names: Aliases,
    stored_ids: BTreeMap<String, String>,
    /// The full resource ids that follow from the aliases of playbooks.
    ids: BTreeMap<String, String>,
    /// The shorter names that `--target` accepts: `KIND:NAME` and `PLAYBOOK/STEP`.
    selectors: BTreeSet<(String, String)>,
}

impl Renames {
    pub fn new(aliases: &Aliases, resources: &[Resource]) -> Self {
        let mut renames = Self { stored_names: with_stored_names(aliases), ..Self::default() };
        for resource in resources {
            renames.add_resource(aliases, resource, was_named_after_step(resource, resources));
        }
        renames
    }

    fn add_resource(&mut self, aliases: &Aliases, resource: &Resource, had_step_name: bool) {
        let (playbook, step) = (&resource.playbook, &resource.step);
        for old in aliases.former_names(Scope::Step, &format!("{playbook}/"), step) {
            self.selectors.insert((format!("{playbook}/{old}"), format!("{playbook}/{step}")));
        }
        let Some((owner, label)) = resource.id.split_once('/') else { return };
        for old in former_labels(aliases, resource, false) {
            self.ids.insert(format!("{owner}/{old}"), resource.id.to_string());
            self.selectors.insert((old, label.to_owned()));
        }
        for old in former_labels(&self.stored_names, resource, had_step_name) {
            self.stored_ids.insert(format!("{owner}/{old}"), resource.id.to_string());
        }
    }

    /// Returns the current names of the resources that `pattern` matches only by a former name.
    pub fn current_names(&self, pattern: &str) -> Vec<&str> {
        let only_old = |(old, new): &(&String, &String)| {
            wildcard::matches(pattern, old) && !wildcard::matches(pattern, new)
        };
        let selectors = self.selectors.iter().map(|(old, new)| (old, new));
        let mut names: BTreeSet<&str> = selectors.filter(only_old).map(|(_, new)| new.as_str()).collect();
        if names.is_empty() {
            names.extend(self.ids.iter().filter(only_old).map(|(_, new)| new.as_str()));
        }
        names.into_iter().collect()
    }

    /// Returns the former ids of the resource with this id.
    pub fn former_ids<'a>(&'a self, id: &'a str) -> impl Iterator<Item = &'a str> {
        self.ids.iter().filter(move |(_, new)| *new == id).map(|(old, _)| old.as_str())
    }

    /// Translates every name in a ledger to its current name.
    pub fn upgrade_ledger(&self, mut ledger: Ledger) -> Ledger {
        ledger.resources =
            ledger.resources.into_iter().map(|(id, fields)| (self.current_id(id), fields)).collect();
        ledger.owned = ledger.owned.into_iter().map(|(id, owned)| (self.current_id(id), owned)).collect();
        let settings = ledger.inventory.into_iter();
        ledger.inventory =
            settings.map(|(key, value)| current_setting(&self.stored_names, &key, value)).collect();
        ledger
    }

    fn current_id(&self, id: String) -> String {
        let id = with_current_kind(id);
        self.stored_ids.get(&id).cloned().unwrap_or(id)
    }
}

/// Returns the former ids of a resource, without the host.
fn former_labels(aliases: &Aliases, resource: &Resource, had_step_name: bool) -> Vec<String> {
    let label = resource.id.split_once('/').map_or("", |(_, label)| label);
    let (kind, name) = (label.split(':').next().unwrap_or_default(), resource.kind.manage().name());
    let mut names = aliases.former_names(Scope::Resource, &format!("{kind}:"), &name);
    if name == *resource.step || had_step_name {
        names.extend(aliases.former_names(Scope::Step, &format!("{}/", resource.playbook), &resource.step));
    }
    names.extend(had_step_name.then_some(resource.step.as_str()));
    let with_item = |label: String| match resource.item.as_ref().filter(|item| !label.contains(*item)) {
        Some(item) => format!("{label}@{item}"),
        None => label,
    };
    names.into_iter().map(|old| with_item(format!("{kind}:{old}"))).collect()
}

/// Returns whether an older ledger may list this resource under its step's name. Earlier releases ignored
/// the `name` of a command, assert or wait. The result is false if a resource of the same kind has the
/// step's name now.
fn was_named_after_step(resource: &Resource, all: &[Resource]) -> bool {
    let has_step_name = |other: &Resource| {
        other.kind.word() == resource.kind.word() && other.kind.manage().name() == *resource.step
    };
    matches!(resource.kind, Kind::Command(_) | Kind::Assert(_) | Kind::Wait(_))
        && !has_step_name(resource)
        && !all.iter().any(has_step_name)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::span::Source;
    use crate::inventory::alias::Scope::{InventoryKey, Step};
    use crate::plan::ledger::OwnedResource;
    use crate::plan::prune::{DesiredState, orphaned_resources};
    use crate::playbook;
    use crate::playbook::expand::expand;
    use crate::playbook::render::Renderer;
    use serde_json::{Value as Json, json};

    const PLAYBOOK: &str = r#"
[playbook]
name = "shop"
title = "a shop"
on = "base"

[aliases]
steps."how it tunes" = "kernel"

[[step]]
name = "migrate"
command = { run = "migrate", creates = "/srv/migrated" }

[[step]]
name = "account"
user = { name = "shop" }

[[step]]
name = "kernel"
sysctl = { "vm.swappiness" = "1" }
"#;

    fn resources() -> Vec<Resource> {
        let playbook = playbook::parse(&Source::new("shop.toml", PLAYBOOK)).unwrap();
        let context = json!({ "hosts": [{ "name": "n1", "roles": ["base"] }] });
        expand(&[playbook], &context, &Renderer::new(None, None)).unwrap()
    }

    fn renames() -> Renames {
        let aliases = Aliases::new(&[
            (Step, "shop/first start", "migrate"),
            (InventoryKey, "shop.loss", "persistence"),
        ]);
        Renames::new(&aliases, &resources())
    }

    fn old_ledger() -> Ledger {
        let mut ledger = Ledger::new("cold", "salt".into());
        for name in ["shop", "intern"] {
            let kind = json!({ "user": { "name": name } });
            ledger.owned.insert(
                format!("n1/user:{name}"),
                OwnedResource { kind, playbook: "shop".into(), ..OwnedResource::default() },
            );
        }
        ledger.resources.insert("n1/command:first start".into(), [("done".into(), "yes".into())].into());
        ledger.inventory.insert("shop.loss".into(), "\"1s\"".into());
        ledger
    }

    #[test]
    fn an_old_ledger_is_read_with_current_names() {
        let ledger = renames().upgrade_ledger(old_ledger());
        assert_eq!(ledger.resources["n1/command:migrate"]["done"], "yes");
        assert_eq!(ledger.inventory.keys().collect::<Vec<_>>(), ["shop.persistence"]);
        assert_eq!(renames().upgrade_ledger(ledger.clone()), ledger);
    }

    #[test]
    fn stored_inventory_values_get_their_current_names() {
        let ledger = |settings: &[(&str, Json)]| Ledger {
            inventory: settings.iter().map(|(key, value)| ((*key).to_owned(), value.to_string())).collect(),
            ..Ledger::default()
        };
        let old = ledger(&[
            ("postgres.preset", json!("norm")),
            ("postgres.user", json!([{ "name": "norm", "of": "cluster" }])),
            ("s3.folder", json!("norm")),
        ]);
        let new = ledger(&[
            ("postgres.preset", json!("normal")),
            ("postgres.user", json!([{ "name": "norm", "instance": "cluster" }])),
            ("s3.prefix", json!("norm")),
        ]);
        assert_eq!(Renames::new(&Aliases::default(), &[]).upgrade_ledger(old), new);
    }

    #[test]
    fn only_real_orphans_are_removed_after_a_rename() {
        let (resources, inventory) = (resources(), BTreeMap::new());
        let wanted = DesiredState {
            cluster: "cold",
            resources: &resources,
            playbooks: &[],
            inventory: &inventory,
            is_destroying_cluster: false,
        };
        let removed =
            orphaned_resources(&wanted, [("n1", renames().upgrade_ledger(old_ledger()))].into_iter(), false);
        assert_eq!(
            removed.iter().map(|resource| resource.id.as_str()).collect::<Vec<_>>(),
            ["n1/user:intern"]
        );
    }

    #[test]
    fn a_renamed_sysctl_step_keeps_its_file() {
        let file = "n1/file:/etc/sysctl.d/60-hacluster-shop-how-it-tunes.conf";
        assert!(resources().iter().any(|resource| resource.id == file));
    }

    #[test]
    fn former_selectors_map_to_current_names() {
        let renames = renames();
        for (old, new) in [
            ("shop/first start", "shop/migrate"),
            ("shop/first*", "shop/migrate"),
            ("command:first start", "command:migrate"),
            ("n1/command:first start", "n1/command:migrate"),
        ] {
            assert_eq!(renames.current_names(old), [new], "{old}");
        }
        assert_eq!(renames.current_names("shop/*"), [""; 0]);
        assert_eq!(renames.former_ids("n1/command:migrate").collect::<Vec<_>>(), ["n1/command:first start"]);
    }

    #[test]
    fn an_explicit_name_is_kept_and_the_step_name_becomes_a_former_name() {
        let steps = r#"
            playbook = { name = "shop", title = "a shop", on = "base" }
            step = [
                { name = "one", command = { name = "migrate", run = "true", creates = "/srv/x" } },
                { name = "two", assert = { name = "mounted", check = "true", message = "no" } },
                { name = "three", wait = { name = "ready", run = "true" } },
            ]"#;
        let playbooks = [playbook::parse(&Source::new("shop.toml", steps)).unwrap()];
        let context = json!({ "hosts": [{ "name": "n1", "roles": ["base"] }] });
        let resources = expand(&playbooks, &context, &Renderer::new(None, None)).unwrap();
        let ids: Vec<&str> = resources.iter().map(|resource| resource.id.as_str()).collect();
        assert_eq!(ids, ["n1/command:migrate", "n1/assert:mounted", "n1/wait:ready"]);
        let renames = Renames::new(&Aliases::default(), &resources);
        assert_eq!(renames.current_id("n1/command:one".to_owned()), "n1/command:migrate");
        assert_eq!(renames.current_names("wait:three"), [""; 0]);
    }
}
