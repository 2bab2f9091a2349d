//! Separation of the built-in playbooks from the custom playbooks that have their names.

use toml::Spanned;

use super::model::Playbook;
use crate::inventory::namesake::{BuiltInKind, Namesake, coexisting_name};

/// Leaves the name to the custom playbook. The built-in playbook is removed if it has a table, and renamed
/// otherwise. No built-in playbook runs on the role of the custom playbook.
pub(super) fn separate(playbooks: &mut Vec<Playbook>, namesake: &Namesake) {
    let name = namesake.name.as_str();
    if namesake.built_in == BuiltInKind::Component {
        playbooks.retain(|playbook| !playbook.source.is_built_in || playbook.name != name);
    }
    for playbook in playbooks.iter_mut().filter(|playbook| playbook.source.is_built_in) {
        if playbook.name == name {
            playbook.name = coexisting_name(name).into();
        }
        if namesake.has_table && playbook.on == name {
            playbook.when = Some(Spanned::new(playbook.on_span.clone(), "false".to_owned()));
        }
        let Some(index) = playbook.needs.iter().position(|need| need == name) else { continue };
        // A custom table satisfies the `needs` of a built-in component, which must then run after it.
        let is_required = namesake.has_table && !playbook.after.iter().any(|other| other == name);
        if namesake.built_in == BuiltInKind::Playbook {
            playbook.needs[index] = coexisting_name(name);
        } else if !is_required {
            playbook.needs.remove(index);
            playbook.need_spans.remove(index);
        }
    }
}
