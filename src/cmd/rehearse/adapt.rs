//! Adapts an inventory to the sandbox, whose hosts have no Internet access and run no containers.

use toml::{Table, Value};

use super::shared::local_error;
use crate::base::plain_file::without_bom;
use crate::cmd::rehearse::sandbox::CACHE;
use crate::inventory::{Host, Inventory};
use crate::report::error::Failure;

/// The tables that require an outside service, a download from a vendor, or nested containers.
const OMITTED_TABLES: &str = "app backup_copy cloudflare cloudflare_dns compose consul coolify data_backup dns docker dr edge \
    encryption gdnsd geodns grafana ingress job k3s kamal logs manifests metallb monitoring nomad packages pgcat \
    pihole proxmox receiver route route53 s3 tailscale traces vip_provider wireguard";

/// The keys that describe the real machines, or depend on an omitted table or on a real credential.
const OMITTED_KEYS: [(&str, &str); 9] = [
    ("network", "interface proxy ntp_servers"),
    ("site", "interface"),
    ("node", "ssh_host port user jump interface container"),
    ("truenas", "ssh_host port user jump interface runs_on dataset snapshot_retention_days"),
    ("vip", "ingress edge kubernetes"),
    ("postgres", "watchdog tls_ca tls_certificate tls_key"),
    ("firewall", "ssh_from admin_from lan restrict"),
    ("backup", "repository user offsite offsite_retention_days"),
    ("dumps", "offsite"),
];

fn parse(inventory: &Inventory) -> Result<Table, Failure> {
    without_bom(&inventory.standalone_text()).parse().map_err(local_error)
}

/// Returns the table `name`, or the entries of the list `name`.
fn tables<'t>(document: &'t mut Table, name: &str) -> Vec<&'t mut Table> {
    match document.get_mut(name) {
        Some(Value::Table(table)) => vec![table],
        Some(Value::Array(list)) => list.iter_mut().filter_map(Value::as_table_mut).collect(),
        _ => Vec::new(),
    }
}

/// Returns the enabled tables of `inventory` that a rehearsal leaves out.
pub(super) fn omitted_tables(inventory: &Inventory) -> Result<Vec<&'static str>, Failure> {
    let mut document = parse(inventory)?;
    let is_enabled = |table: &&mut Table| table.get("enabled") != Some(&Value::Boolean(false));
    Ok(OMITTED_TABLES.split(' ').filter(|name| tables(&mut document, name).iter().any(is_enabled)).collect())
}

/// Returns the text of the inventory for the sandbox.
pub(super) fn sandbox_inventory(inventory: &Inventory) -> Result<String, Failure> {
    let (mut document, hosts) = (parse(inventory)?, inventory.hosts());
    document.retain(|name, _| name != "secrets" && !is_omitted(name));
    for (name, keys) in OMITTED_KEYS {
        for table in tables(&mut document, name) {
            table.retain(|key, _| keys.split(' ').all(|omitted| omitted != key));
        }
    }
    document.iter_mut().for_each(|(key, value)| replace_omitted_roles(key, value, &hosts));
    let ssh = [("key", format!("{CACHE}/id_ed25519")), ("known_hosts", format!("{CACHE}/known_hosts"))];
    document.insert(
        "ssh".to_owned(),
        Value::Table(ssh.into_iter().map(|(key, path)| (key.to_owned(), path.into())).collect()),
    );
    // Without its table, the component would follow [backup].
    document
        .insert("data_backup".to_owned(), Table::from_iter([("enabled".to_owned(), false.into())]).into());
    // The copy keeps its backups on a node, whatever the type of the real repository.
    let keepers: Vec<&str> = hosts.iter().filter(|host| host.has("backup")).map(|host| &*host.name).collect();
    for backup in tables(&mut document, "backup") {
        if !backup.get("host").and_then(Value::as_str).is_some_and(|host| keepers.contains(&host)) {
            backup.extend(keepers.last().map(|host| ("host".to_owned(), Value::from(*host))));
        }
    }
    toml::to_string(&document).map_err(local_error)
}

/// Returns whether a table or role belongs to an omitted component.
fn is_omitted(name: &str) -> bool {
    let component = name.trim_end_matches("_server").trim_end_matches("_agent");
    OMITTED_TABLES.split(' ').any(|table| table == component)
}

/// Removes the roles of omitted components, and replaces a selector such as `@k3s` with the nodes that it selects.
fn replace_omitted_roles(key: &str, value: &mut Value, hosts: &[Host]) {
    let replace = |item: Value| match item.as_str() {
        Some(role) if key == "roles" && is_omitted(role.trim_start_matches(['-', '+'])) => Vec::new(),
        Some(selector) if selector.strip_prefix('@').is_some_and(is_omitted) => hosts
            .iter()
            .filter(|host| host.is_selected_by(selector))
            .map(|host| host.name.clone().into())
            .collect(),
        _ => vec![item],
    };
    match value {
        Value::Table(table) => {
            table.iter_mut().for_each(|(key, value)| replace_omitted_roles(key, value, hosts));
        }
        Value::Array(list) => {
            *list = list.drain(..).flat_map(replace).collect();
            for item in list {
                replace_omitted_roles(key, item, hosts);
            }
        }
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::cmd::tests::load_workspace;
    use crate::inventory::{Catalog, load};

    #[test]
    fn every_example_keeps_its_database_nodes_and_needs_no_download() {
        let dir = tempfile::tempdir().unwrap();
        let examples = fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/inventories")).unwrap();
        let examples = examples.map(|entry| entry.unwrap().path());
        let members = |hosts: &[Host]| -> Vec<_> {
            hosts
                .iter()
                .filter(|host| host.has("patroni") || host.has("etcd"))
                .map(|host| host.address)
                .collect()
        };
        for path in examples.filter(|path| path.extension().is_some_and(|ending| ending == "toml")) {
            let real = load(&path, Catalog::built_in()).unwrap();
            let file = dir.path().join(path.file_name().unwrap());
            fs::write(&file, sandbox_inventory(&real).unwrap()).unwrap();
            let copy = load_workspace(file);
            assert_eq!(members(&copy.hosts), members(&real.hosts()), "{path:?}");
            assert!(
                copy.hosts.iter().all(|host| !host.has_own_ssh_host() && host.ssh_jump.is_empty()),
                "{path:?}"
            );
            let is_download = |word| ["download", "images", "apt_repository"].contains(&word);
            assert!(!copy.resources.iter().any(|resource| is_download(resource.kind.word())), "{path:?}");
            assert!(copy.inventory.secrets_given().is_empty(), "{path:?}");
        }
    }
}
