//! Checks the versions pinned in the inventory against the packages and downloads in the playbooks.

use std::collections::BTreeSet;

use crate::expand::Resource;
use crate::inventory::{Inventory, nearest};
use crate::problem::Problem;
use crate::resource::Kind;
use crate::span::Place;

/// Returns a problem for each entry of `packages.versions` whose package no step installs.
pub(super) fn unused(inventory: &Inventory, resources: &[Resource]) -> Vec<Problem> {
    let package = |resource: &Resource| match &resource.kind {
        Kind::Package(package) => Some(package.name.clone()),
        _ => None,
    };
    let known: BTreeSet<String> = resources.iter().filter_map(package).collect();
    let unknown = inventory.packages.versions.keys().filter(|name| !known.contains(*name));
    let problem = |name: &String| {
        let path = format!("packages.versions.{name}");
        let place = inventory.name_of(&path, name)?;
        let message = format!("`{path}` has no effect: no step installs {name:?}");
        let help = match nearest(name, known.iter().map(String::as_str)) {
            Some(near) => format!("did you mean {near:?}?"),
            None => format!("the playbooks install these packages: {}", known.iter().cloned().collect::<Vec<_>>().join(", ")),
        };
        Some(Problem::error(&place.source, "HAC-E043", place.span, message).help(help))
    };
    unknown.filter_map(problem).collect()
}

/// Returns a problem for each requested version that has no pinned download, once per inventory
/// key.
pub(super) fn unpinned(inventory: &Inventory, resources: &[Resource]) -> Vec<Problem> {
    let mut told = BTreeSet::new();
    let problem = |resource: &Resource| {
        let Kind::Download(download) = &resource.kind else { return None };
        let (asked, path) = (&download.version, format!("{}.version", resource.playbook));
        if download.needed().next().is_some() || !told.insert(path.clone()) {
            return None;
        }
        let place = inventory.written(&path).unwrap_or_else(|| Place::clone(&resource.place));
        let mut there: Vec<&str> = download.files.iter().map(|file| &*file.version).collect();
        there.dedup();
        let message = format!("cannot download version {asked}: step \"{}\" has no pinned checksum for it", resource.step);
        let help = format!("use one of {}, or add this version's SHA-256 to the playbook", there.join(", "));
        Some(Problem::error(&place.source, "HAC-E099", place.span, message).help(help))
    };
    resources.iter().filter_map(problem).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::expand::expand;
    use crate::render::Renderer;
    use crate::{inventory, playbook};

    fn read(versions: &str) -> (Inventory, Vec<Resource>) {
        let text = format!("{}{versions}", include_str!("../../inventories/lab.toml"));
        let inventory = inventory::parse("cluster.toml", text.as_bytes()).unwrap();
        let renderer = Renderer::new(None, None);
        let resources = expand(&playbook::built_in().unwrap(), &inventory.context(), &renderer).unwrap();
        (inventory, resources)
    }

    #[test]
    fn a_version_of_what_nobody_installs_is_a_slip() {
        let (inventory, resources) =
            read("postgresql-17 = \"17.6-0+deb13u1\"\n\"etcd-sever\" = \"3.5.16-4\"\n");
        let [slip] = &unused(&inventory, &resources)[..] else { panic!("not one problem") };
        insta::assert_snapshot!(slip, @r#"cluster.toml:121:2: error[HAC-E043]: `packages.versions.etcd-sever` has no effect: no step installs "etcd-sever""#);
        assert_eq!(slip.help.as_deref(), Some("did you mean \"etcd-server\"?"));
        let pinned = |r: &&Resource| matches!(&r.kind, Kind::Package(p) if p.version.as_deref() == Some("17.6-0+deb13u1"));
        let found: Vec<&str> = resources.iter().filter(pinned).map(|r| r.id.as_str()).collect();
        let hosts = ["node1", "node2", "node3", "nas"].map(|host| format!("{host}/package:postgresql-17"));
        assert_eq!(found, hosts);
    }
}
