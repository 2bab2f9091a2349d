//! Connects the launchers of each node with its `programs` resource.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use super::Resource;
use crate::base::node_package::{LIBRARY, launcher, link_name};
use crate::playbook::resource::Kind;

/// Fills in the launchers and their links. A node without a launcher does not get the package.
pub(super) fn attach(resources: &mut Vec<Resource>) {
    let library_of = |resource: &Resource| match &resource.kind {
        Kind::Programs(programs) => Some((resource.hosts.clone(), programs.path.clone())),
        _ => None,
    };
    let libraries: BTreeMap<_, _> = resources.iter().filter_map(library_of).collect();
    let (mut links, mut known) = (BTreeMap::<_, BTreeSet<String>>::new(), HashMap::new());
    for resource in resources.iter_mut() {
        let Kind::File(file) = &mut resource.kind else { continue };
        let Some(program) = file.program.clone() else { continue };
        let library = libraries.get(&resource.hosts).map_or(LIBRARY, String::as_str);
        let link = known.entry(program.clone()).or_insert_with(|| link_name(&program));
        file.content = Some(launcher(&format!("{library}/programs/{link}"), &program));
        links.entry(resource.hosts.clone()).or_default().insert(link.clone());
    }
    resources.retain_mut(|resource| {
        let Kind::Programs(programs) = &mut resource.kind else { return true };
        programs.links = links.remove(&resource.hosts).unwrap_or_default();
        !programs.links.is_empty()
    });
}
