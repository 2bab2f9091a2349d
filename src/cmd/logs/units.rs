//! Finds the systemd units and pods of components in the playbooks, including the user's own playbooks.

use std::collections::{BTreeMap, BTreeSet};

use super::journal_reader::LogSource;
use crate::inventory::Inventory;
use crate::pipeline::snapshot::managed_host_names;
use crate::playbook::expand::Resource;
use crate::playbook::resource::Kind;
use crate::report::error::{Failure, Reason};
use crate::workspace::Workspace;

/// The component name that selects the whole journal.
const SYSTEM: &str = "system";
/// The component that is hidden by default, because hacluster's own logins would fill the output.
const SSHD: &str = "sshd";

/// Returns the logs that belong to `components`, each with its host.
pub(super) fn log_sources<'a>(
    workspace: &'a Workspace,
    components: &[String],
) -> Result<Vec<(&'a str, LogSource)>, Failure> {
    let units = units_by_host(workspace, components)?.into_iter();
    let mut sources: Vec<_> = units.map(|(host, units)| (host, LogSource::Units(units))).collect();
    let wanted =
        pod_components(&workspace.inventory).into_iter().filter(|(name, _)| components.contains(name));
    let namespaces: BTreeSet<String> = wanted.map(|(_, namespace)| namespace.to_owned()).collect();
    let nodes = workspace.hosts.iter().filter(|host| host.has("k3s_node") && !namespaces.is_empty());
    sources.extend(nodes.map(|host| (host.name.as_str(), LogSource::Pods(namespaces.clone()))));
    Ok(sources)
}

/// Returns the component names that select pods, each with a namespace.
fn pod_components(inventory: &Inventory) -> Vec<(String, &str)> {
    let has_pods = inventory.k3s.enabled.on() && inventory.has_built_in("app");
    let names = inventory.enabled_tables("app").into_iter().filter(|_| has_pods).map(|app| app.text("name"));
    let ingress = inventory.ingress.enabled.on().then(|| (super::INGRESS_PODS.to_owned(), "ingress"));
    names.flat_map(|name| [("app".to_owned(), name), (format!("app-{name}"), name)]).chain(ingress).collect()
}

/// Returns the units of `components` on each host that has any. An empty set means the whole journal.
fn units_by_host<'a>(
    workspace: &'a Workspace,
    components: &[String],
) -> Result<BTreeMap<&'a str, BTreeSet<String>>, Failure> {
    let logged = |resource: &'a Resource| Some((resource, resource.host()?, logging_unit(resource)?));
    let mut units = Vec::new();
    for (resource, host, unit) in workspace.resources.iter().filter_map(logged) {
        units.extend(application_of(resource, &unit).map(|name| (name, host, unit.clone())));
        units.push((canonical_name(&resource.playbook).to_owned(), host, unit));
    }
    let pods = pod_components(&workspace.inventory);
    let mut known: BTreeSet<&str> =
        units.iter().map(|(component, ..)| &**component).chain([SYSTEM]).collect();
    known.extend(pods.iter().map(|(component, _)| &**component));
    let wanted: Vec<&str> = components.iter().map(|name| canonical_name(name)).collect();
    if let Some(unknown) = wanted.iter().find(|name| !known.contains(**name)) {
        let failure =
            Failure::new(Reason::Usage, format!("no component named {unknown:?} logs to the journal"));
        let known = Vec::from_iter(known).join(", ");
        return Err(failure.hint(format!("choose from {known}; select nodes with --on")));
    }
    if wanted.contains(&SYSTEM) {
        return Ok(managed_host_names(workspace).into_iter().map(|host| (host, BTreeSet::new())).collect());
    }
    let mut by_host = BTreeMap::<_, BTreeSet<_>>::new();
    for (component, host, unit) in units {
        if wanted.contains(&&*component) || (wanted.is_empty() && component != SSHD) {
            by_host.entry(host).or_default().insert(unit);
        }
    }
    Ok(by_host)
}

/// Merges playbooks that operators know as one component. Patroni and PostgreSQL run in the same unit.
fn canonical_name(component: &str) -> &str {
    match component {
        "patroni" => "postgres",
        "app-docker" => "app",
        "edge-certificate" => "edge",
        _ => component,
    }
}

/// Returns `app-NAME` for the units of an application's containers, proxy and jobs.
fn application_of(resource: &Resource, unit: &str) -> Option<String> {
    let is_application = ["app-docker", "job"].contains(&&*resource.playbook) && unit.starts_with("app-");
    unit.split(['.', '@']).next().filter(|_| is_application).map(str::to_owned)
}

/// Returns the unit under which a resource logs. For a timer, that is the service of the same name. The file
/// of a template unit stands for all its instances, because timers start those without a `unit` step.
fn logging_unit(resource: &Resource) -> Option<String> {
    if let Kind::File(file) = &resource.kind {
        let template = file.path.strip_prefix("/etc/systemd/system/")?.strip_suffix("@.service")?;
        return Some(format!("{template}@*.service"));
    }
    let Kind::Unit(unit) = &resource.kind else { return None };
    let name = (!unit.masked).then(|| unit.full_name())?;
    Some(name.strip_suffix(".timer").map_or_else(|| name.clone(), |stem| format!("{stem}.service")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cmd::tests::load_workspace;

    #[test]
    fn components_select_their_units_on_their_hosts() {
        let workspace = load_workspace(concat!(env!("CARGO_MANIFEST_DIR"), "/inventories/lab.toml").into());
        let units = |component: &str| units_by_host(&workspace, &[component.to_owned()]);
        assert_eq!(units("redis").unwrap(), [("node1", ["redis-server.service".to_owned()].into())].into());
        assert!(units("etcd").unwrap()["nas"].contains("etcd-patroni@nas-b.service"));
        assert!(units("etcd").unwrap()["nas"].contains("etcd-patroni@*.service"));
        assert_eq!(units("postgres").unwrap(), units("patroni").unwrap());
        assert!(units("system").unwrap()["node2"].is_empty());
        assert_eq!(units("haproxy").unwrap_err().reason, Reason::Usage);
        let default = &units_by_host(&workspace, &[]).unwrap()["node2"];
        assert!(default.contains("patroni.service") && !default.contains("ssh.service"), "{default:?}");
    }
}
