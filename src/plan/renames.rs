//! The former names of resources, for ledgers and selectors that were written before a rename.
//!
//! A resource id contains its kind and, for some kinds, the name of its step. Renaming either
//! changes the id, although nothing changes on the host.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value as Json;

use crate::base::wildcard;
use crate::inventory::alias::{Aliases, Scope};
use crate::plan::ledger::{Ledger, rename_key};
use crate::playbook::expand::Resource;
use crate::playbook::resource::Kind;

/// Maps former names of the declared resources to their current names.
#[derive(Debug, Clone, Default)]
pub struct Renames {
    aliases: Aliases,
    /// Full resource ids, as ledgers store them.
    ids: BTreeMap<String, String>,
    /// The shorter names that `--target` accepts: `KIND:NAME`, `PLAYBOOK` and `PLAYBOOK/STEP`.
    selectors: BTreeSet<(String, String)>,
}

impl Renames {
    pub fn new(aliases: &Aliases, resources: &[Resource]) -> Self {
        let mut renames = Self { aliases: aliases.clone(), ..Self::default() };
        for resource in resources {
            renames.add_resource(aliases, resource, was_named_after_step(resource, resources));
        }
        renames
    }

    fn add_resource(&mut self, aliases: &Aliases, resource: &Resource, had_step_name: bool) {
        let (playbook, step) = (resource.playbook.as_str(), resource.step.as_str());
        let steps = aliases.former_names(Scope::Step, &format!("{playbook}/"), step);
        for old_playbook in aliases.former_names(Scope::Playbook, "", playbook).into_iter().chain([playbook])
        {
            let paths = steps.iter().chain([&step]).map(|old| format!("{old_playbook}/{old}"));
            let paths = paths.map(|old| (old, format!("{playbook}/{step}")));
            let names = paths.chain([(old_playbook.to_owned(), playbook.to_owned())]);
            self.selectors.extend(names.filter(|(old, new)| old != new));
        }
        let Some((owner, label)) = resource.id.split_once('/') else { return };
        let (kind, name) = (label.split(':').next().unwrap_or_default(), resource.kind.manage().name());
        let mut names = aliases.former_names(Scope::Resource, &format!("{kind}:"), &name);
        names.extend(steps.iter().filter(|_| name == step || had_step_name));
        names.extend(had_step_name.then_some(step));
        names.push(&name);
        for old_kind in aliases.former_names(Scope::Kind, "", kind).into_iter().chain([kind]) {
            for old_name in names.iter().filter(|old_name| old_kind != kind || **old_name != name) {
                let mut old = format!("{old_kind}:{old_name}");
                if let Some(item) = resource.item.as_ref().filter(|item| !old.contains(*item)) {
                    old = format!("{old}@{item}");
                }
                self.ids.insert(format!("{owner}/{old}"), resource.id.to_string());
                self.selectors.insert((old, label.to_owned()));
            }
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
        for owned in ledger.owned.values_mut() {
            self.upgrade_kind(&mut owned.kind);
            if let Some(new) = self.aliases.replacement(Scope::Playbook, &owned.playbook) {
                new.clone_into(&mut owned.playbook);
            }
        }
        let settings = ledger.inventory.into_iter();
        ledger.inventory = settings.map(|(key, value)| self.current_setting(&key, value)).collect();
        ledger
    }

    /// Replaces the deprecated names in one entry of a flattened inventory. `text` is JSON, and may be a
    /// whole list of tables.
    fn current_setting(&self, key: &str, text: String) -> (String, String) {
        let key = self.aliases.current_key(key);
        let Ok(mut value) = serde_json::from_str::<Json>(&text) else { return (key, text) };
        let stored = value.clone();
        for alias in self.aliases.in_scope(Scope::InventoryKey) {
            if let Some(path) = alias.old.strip_prefix(&key).and_then(|rest| rest.strip_prefix('.')) {
                rename_key(&mut value, path, &alias.new);
            }
        }
        let new_name = |old| self.aliases.replacement(Scope::InventoryValue, &format!("{key}={old}"));
        let value = stored.as_str().and_then(new_name).map_or(value, Json::from);
        (key, if value == stored { text } else { value.to_string() })
    }

    fn current_id(&self, id: String) -> String {
        // Translate a renamed resource kind even if no step declares the id, so that an orphaned resource
        // can still be removed.
        let with_current_kind = || {
            let (owner, label) = id.split_once('/')?;
            let (kind, name) = label.split_once(':')?;
            Some(format!("{owner}/{}:{name}", self.aliases.replacement(Scope::Kind, kind)?))
        };
        self.ids.get(&id).cloned().or_else(with_current_kind).unwrap_or(id)
    }

    /// Translates the deprecated names in a resource that a ledger stores. The playbook aliases apply,
    /// because a ledger uses the same keys as a playbook step.
    fn upgrade_kind(&self, kind: &mut Json) {
        for alias in self.aliases.in_scope(Scope::Kind) {
            rename_key(kind, &alias.old, &alias.new);
        }
        for alias in self.aliases.outermost_first(Scope::PlaybookKey) {
            if let Some(path) = alias.old.strip_prefix("step.") {
                rename_key(kind, path, &alias.new);
            }
        }
    }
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
    use crate::inventory::alias::Scope::{InventoryKey, Kind, Playbook, PlaybookKey, Step};
    use crate::plan::ledger::OwnedResource;
    use crate::plan::prune::{DesiredState, orphaned_resources};
    use crate::playbook;
    use crate::playbook::expand::expand;
    use crate::playbook::render::Renderer;
    use serde_json::json;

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
            (Kind, "account", "user"),
            (PlaybookKey, "step.user.login", "name"),
            (Playbook, "store", "shop"),
            (InventoryKey, "shop.loss", "persistence"),
        ]);
        Renames::new(&aliases, &resources())
    }

    fn old_ledger() -> Ledger {
        let mut ledger = Ledger::new("cold", "salt".into());
        for name in ["shop", "intern"] {
            let kind = json!({ "account": { "login": name } });
            ledger.owned.insert(
                format!("n1/account:{name}"),
                OwnedResource { kind, playbook: "store".into(), ..OwnedResource::default() },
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
        let owned = &ledger.owned["n1/user:shop"];
        assert_eq!((&owned.kind, owned.playbook.as_str()), (&json!({ "user": { "name": "shop" } }), "shop"));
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
        assert_eq!(Renames::new(Aliases::built_in(), &[]).upgrade_ledger(old), new);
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
            ("store/first*", "shop/migrate"),
            ("store", "shop"),
            ("command:first start", "command:migrate"),
            ("n1/account:shop", "n1/user:shop"),
        ] {
            assert_eq!(renames.current_names(old), [new], "{old}");
        }
        assert!(renames.current_names("shop/*").is_empty());
        assert_eq!(renames.former_ids("n1/user:shop").collect::<Vec<_>>(), ["n1/account:shop"]);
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
        assert_eq!(renames.current_names("wait:three"), ["wait:ready"]);
    }
}
